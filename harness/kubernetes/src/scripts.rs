//! Guesses which files and environment variables a script needs.
//!
//! The guess is textual, so it can include too much, and it misses names that the script computes.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Component, Path, PathBuf};
use std::process::{Command, Stdio};

const EXTENSIONS: [&str; 11] = ["bash", "cjs", "js", "lua", "mjs", "php", "pl", "py", "rb", "sh", "ts"];
/// Only this many bytes at the start of a script are searched.
const SEARCHED_BYTES_MAX: u64 = 1 << 20;
/// The files that make a directory a Python package.
const PACKAGE_FILES: [&str; 2] = ["__init__.py", "__main__.py"];
/// The variables that describe a machine or a shell, and must therefore differ in a pod.
const LOCAL_VARIABLES: &str = "CI HOME HOSTNAME JAVA_HOME KUBECONFIG LANG LC_ALL LD_LIBRARY_PATH LOGNAME OLDPWD PATH PWD \
                               SHELL SHLVL TERM TMPDIR USER VIRTUAL_ENV _";
/// The text before the name of a variable, as in `$A`, `${A}`, `getenv("A")` and `process.env.A`.
const VARIABLE_PREFIXES: [&str; 6] = ["$", "{", "\"", "'", "env.", "printenv "];

/// Returns the text of a script, or `None` if the file is not a script.
pub(crate) fn read(path: &Path) -> io::Result<Option<String>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(SEARCHED_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok((has_script_extension(path) || bytes.starts_with(b"#!")).then(|| String::from_utf8_lossy(&bytes).into_owned()))
}

/// Returns the files that the `text` of a script names relative to its own directory or its working
/// `directory`. A directory stands for the files directly in it.
pub(crate) fn named_files(script: &Path, text: &str, directory: &Path) -> Vec<PathBuf> {
    let extension = script.extension().and_then(|it| it.to_str()).filter(|it| !it.ends_with("sh")).unwrap_or("py");
    let parent = script.parent().unwrap_or(directory);

    let mut paths = Vec::new();
    for name in possible_names(text, extension) {
        for path in [parent.join(&name), directory.join(&name)] {
            paths.extend(if name.ends_with('/') { entries(&path) } else { vec![path] });
        }
    }

    // A Python package travels with all of its modules and subpackages.
    if PACKAGE_FILES.iter().any(|name| script.ends_with(name)) {
        let modules = entries(parent).into_iter().flat_map(|path| [path.join(PACKAGE_FILES[0]), path]);
        paths.extend(modules.filter(|path| has_script_extension(path)));
    }
    paths.retain(|path| path.is_file());
    paths
}

/// Returns whether a file that a script names is hidden or ignored by Git, as files with secrets are.
/// The directories of the script do not count, so a project may itself be in a hidden or ignored directory.
pub(crate) fn may_be_secret(path: &Path, script: &Path, directory: &Path) -> bool {
    let relative = script.parent().into_iter().chain([directory]).find_map(|base| path.strip_prefix(base).ok());
    let is_hidden = |part| matches!(part, Component::Normal(name) if name.as_encoded_bytes().starts_with(b"."));
    relative.unwrap_or(path).components().any(is_hidden) || (is_ignored_by_git(path) && !is_ignored_by_git(script))
}

/// Returns `false` if Git is not installed, or if the file is in no repository.
fn is_ignored_by_git(path: &Path) -> bool {
    let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else { return false };
    let mut git = Command::new("git");
    git.current_dir(Path::new(".").join(parent)).args(["check-ignore", "--quiet", "--"]).arg(Path::new(".").join(name));
    git.stdin(Stdio::null()).stderr(Stdio::null()).status().is_ok_and(|status| status.success())
}

/// Returns the variables of this process that a script names.
pub(crate) fn named_variables(text: &str) -> impl Iterator<Item = &str> {
    let starts = VARIABLE_PREFIXES.iter().flat_map(|prefix| text.split(prefix).skip(1));
    let names = starts.filter_map(|rest| rest.split(|it: char| !it.is_ascii_alphanumeric() && it != '_').next());
    names.filter(|name| std::env::var_os(name).is_some() && !LOCAL_VARIABLES.split(' ').any(|local| local == *name))
}

/// Returns the relative paths at which a module such as `a.b` may be.
pub(crate) fn module_files(module: &str, extension: &str) -> Vec<String> {
    let path = module.replace('.', "/");
    let packages = Path::new(path.trim_start_matches('/')).ancestors().filter(|it| *it != Path::new(""));
    let packages = packages.flat_map(|package| PACKAGE_FILES.map(|name| package.join(name).display().to_string()));
    packages.chain([module, path.trim_start_matches('/')].map(|stem| format!("{stem}.{extension}"))).collect()
}

pub(crate) fn has_script_extension(path: &Path) -> bool {
    path.extension().is_some_and(|extension| EXTENSIONS.iter().any(|known| extension == *known))
}

/// Returns the relative paths that a script may mean. Those of directories end with a slash.
fn possible_names(text: &str, extension: &str) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for line in text.lines() {
        let is_import = ["import", "require", " -m "].iter().any(|keyword| line.contains(keyword));
        for word in line.split(|letter: char| !letter.is_alphanumeric() && !"._-/".contains(letter)) {
            // In `$HERE/start.sh`, the path follows the first slash.
            names.extend(word.split_once('/').map(|(_, rest)| rest).into_iter().chain([word]).map(str::to_owned));
            if is_import {
                names.extend(module_files(word, extension));
            }
        }
        // A string can be one part of a path, as in `join("conf", name)`.
        names.extend(line.split(['"', '\'']).skip(1).step_by(2).map(|quoted| format!("{quoted}/")));
    }

    names.retain(|name| {
        !name.starts_with('/') && matches!(Path::new(name).components().next_back(), Some(Component::Normal(_)))
    });
    names
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(Path::new(".").join(directory)).into_iter().flatten().flatten();
    let mut paths = Vec::from_iter(entries.map(|entry| directory.join(entry.file_name())));
    paths.sort();
    paths
}
