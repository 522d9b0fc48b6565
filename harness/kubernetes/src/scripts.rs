//! Guesses which other scripts a script runs or imports.
//!
//! The guess is textual, so it can include a script that is not needed. It never includes a data file.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

const EXTENSIONS: [&str; 11] = ["bash", "cjs", "js", "lua", "mjs", "php", "pl", "py", "rb", "sh", "ts"];
/// Only this many bytes at the start of a script are searched.
const SEARCHED_BYTES_MAX: u64 = 1 << 20;
const PYTHON_PACKAGE: &str = "__init__.py";

/// Returns the scripts that `script` names relative to its own directory or its working `directory`.
pub(crate) fn named_by(script: &Path, directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut bytes = Vec::new();
    File::open(script)?.take(SEARCHED_BYTES_MAX).read_to_end(&mut bytes)?;
    if !has_script_extension(script) && !bytes.starts_with(b"#!") {
        return Ok(Vec::new());
    }

    let extension = script.extension().and_then(|extension| extension.to_str()).unwrap_or("py");
    let names = possible_names(&String::from_utf8_lossy(&bytes), extension);
    let parent = script.parent().unwrap_or(directory);
    let mut paths: Vec<PathBuf> = names.iter().flat_map(|name| [parent.join(name), directory.join(name)]).collect();

    // A Python package travels with all of its modules and subpackages.
    if script.ends_with(PYTHON_PACKAGE) {
        for entry in fs::read_dir(Path::new(".").join(parent))? {
            let path = parent.join(entry?.file_name());
            paths.extend([path.join(PYTHON_PACKAGE), path]);
        }
    }

    paths.retain(|path| has_script_extension(path) && path.is_file());
    Ok(paths)
}

/// Returns the words of a script, and the file names of the modules that it may import.
fn possible_names(text: &str, extension: &str) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for line in text.lines() {
        let is_import = ["import", "require"].iter().any(|keyword| line.contains(keyword));
        let words = line.split(|letter: char| !letter.is_alphanumeric() && !"._-/".contains(letter));

        // In `"$(dirname "$0")/start.sh"`, the name begins with a slash.
        for word in words.map(|word| word.trim_start_matches('/')).filter(|word| !word.is_empty()) {
            names.insert(word.to_owned());
            if is_import {
                let module = word.replace('.', "/");
                let module = module.trim_start_matches('/');
                let package = Path::new(module.split('/').next().unwrap_or_default()).join(PYTHON_PACKAGE);
                names.extend([format!("{word}.{extension}"), format!("{module}.{extension}")]);
                names.insert(package.display().to_string());
            }
        }
    }
    names
}

fn has_script_extension(path: &Path) -> bool {
    path.extension().is_some_and(|extension| EXTENSIONS.iter().any(|known| extension == *known))
}
