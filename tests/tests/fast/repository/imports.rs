//! Checks that no source directory is part of an import cycle.
//!
//! Cargo forbids cycles between crates, but it allows them between the modules of one crate. This
//! test reads every path that begins with `crate::` or `super::` and follows re-exports to the
//! module that defines the item. It compares siblings at every level, and a directory stands for all
//! the files in it. A cycle is allowed if it consists only of files in one directory.
//!
//! Test code is ignored.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use proc_macro2::{Delimiter, TokenStream, TokenTree};

/// The segments of a path. The path of a module starts at the crate root, which is the empty path.
type Segments = Vec<String>;

/// The paths that one source file contains.
#[derive(Default)]
struct Module {
    /// The paths that begin with `crate` or `super`.
    paths: Vec<Segments>,
    /// The paths of the top-level `use` declarations, which other modules may import through.
    uses: Vec<Segments>,
}

type Modules = BTreeMap<Segments, Module>;

const CHECKERS: [&str; 4] = ["checkers", "checkers/history", "checkers/import", "checkers/models"];

/// The longest chain of re-exports that is followed.
const REEXPORTS_MAX: usize = 8;

fn child(parent: &[String], name: &str) -> Segments {
    [parent, &[name.to_owned()]].concat()
}

fn is_punct(token: &TokenTree, character: char) -> bool {
    matches!(token, TokenTree::Punct(punct) if punct.as_char() == character)
}

/// Parses the path at the start of `tokens`. A path that ends in `{a, b}` expands to several paths.
fn expand(prefix: &[String], tokens: &[TokenTree]) -> Vec<Segments> {
    match tokens {
        [TokenTree::Ident(name), first, second, rest @ ..] if is_punct(first, ':') && is_punct(second, ':') => {
            expand(&child(prefix, &name.to_string()), rest)
        }
        [TokenTree::Ident(name), ..] if name != "self" => vec![child(prefix, &name.to_string())],
        [TokenTree::Group(group), ..] if group.delimiter() == Delimiter::Brace => {
            let tokens: Vec<TokenTree> = group.stream().into_iter().collect();
            let entries = tokens.split(|token| is_punct(token, ',')).filter(|entry| !entry.is_empty());
            entries.flat_map(|entry| expand(prefix, entry)).collect()
        }
        _ => vec![prefix.to_vec()],
    }
}

fn collect_paths(stream: TokenStream, is_top_level: bool, module: &mut Module) {
    let tokens: Vec<TokenTree> = stream.into_iter().collect();
    for (index, token) in tokens.iter().enumerate() {
        let continues_a_path = index >= 2 && tokens[index - 2..index].iter().all(|token| is_punct(token, ':'));
        match token {
            TokenTree::Group(group)
                if index >= 2 && matches!(&tokens[index - 2], TokenTree::Ident(word) if word == "mod") =>
            {
                // In an inline module, the first `super` is the file's own module.
                let outer = module.paths.len();
                collect_paths(group.stream(), false, module);
                for path in module.paths[outer..].iter_mut().filter(|path| path[0] == "super") {
                    path[0] = "self".to_owned();
                }
            }
            TokenTree::Group(group) => collect_paths(group.stream(), false, module),
            TokenTree::Ident(name) if name == "use" && is_top_level => {
                module.uses.extend(expand(&[], &tokens[index + 1..]));
            }
            TokenTree::Ident(name) if (name == "crate" || name == "super") && !continues_a_path => {
                // The `crate` in `pub(crate)` is not an import.
                module.paths.extend(expand(&[], &tokens[index..]).into_iter().filter(|path| path.len() > 1));
            }
            _ => {}
        }
    }
}

fn parse(source: &str) -> Module {
    let without_tests = source.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let mut module = Module::default();
    collect_paths(without_tests.parse().expect("the source is valid Rust"), true, &mut module);
    module
}

fn read_modules(directory: &Path, parent: &[String], modules: &mut Modules) {
    for path in fs::read_dir(directory).expect("the directory can be read").flatten().map(|entry| entry.path()) {
        let name = path.file_stem().expect("the entry has a name").to_string_lossy();
        if name.ends_with("tests") || (parent.is_empty() && name == "main") {
            continue;
        }
        if path.is_dir() {
            read_modules(&path, &child(parent, &name), modules);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let module = if name == "mod" || name == "lib" { parent.to_vec() } else { child(parent, &name) };
            modules.insert(module, parse(&fs::read_to_string(&path).expect("the file can be read")));
        }
    }
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn read_crate(directory: &Path) -> Modules {
    let mut modules = Modules::new();
    read_modules(&directory.join("src"), &[], &mut modules);
    modules
}

/// Returns the module that defines the item at `path`, where the path is written in module `from`.
fn resolve(modules: &Modules, from: &[String], path: &[String], reexports_left: usize) -> Segments {
    let mut current = from.to_vec();
    for (index, name) in path.iter().enumerate() {
        match name.as_str() {
            "crate" => current.clear(),
            "super" => drop(current.pop()),
            "self" => {}
            _ if modules.contains_key(&child(&current, name)) => current.push(name.clone()),
            _ => {
                let mut uses = modules.get(&current).into_iter().flat_map(|module| &module.uses);
                return match uses.find(|used| used.last() == Some(name)) {
                    Some(used) if reexports_left > 0 => {
                        resolve(modules, &current, &[used, &path[index + 1..]].concat(), reexports_left - 1)
                    }
                    _ => current,
                };
            }
        }
    }
    current
}

/// Returns the imports between sibling modules. Each module stands for itself and its descendants.
fn sibling_imports(modules: &Modules) -> BTreeSet<(Segments, Segments)> {
    let mut imports = BTreeSet::new();
    for (importer, module) in modules {
        for path in &module.paths {
            let imported = resolve(modules, importer, path, REEXPORTS_MAX);
            if let Some(level) = importer.iter().zip(&imported).position(|(left, right)| left != right) {
                imports.insert((importer[..=level].to_vec(), imported[..=level].to_vec()));
            }
        }
    }
    imports
}

/// Returns every import by a directory that leads back to that directory, as `importer -> imported`.
fn cycles(modules: &Modules) -> Vec<String> {
    let imports = sibling_imports(modules);
    let reaches = |start: &Segments, goal: &Segments| {
        let mut visited = BTreeSet::new();
        let mut pending = vec![start];
        while let Some(module) = pending.pop() {
            let next = imports.iter().filter(|(importer, imported)| importer == module && visited.insert(imported));
            pending.extend(next.map(|(_, imported)| imported));
        }
        visited.contains(goal)
    };
    let is_directory = |module: &Segments| modules.keys().any(|other| other.starts_with(module) && other != module);
    let cyclic = imports.iter().filter(|(importer, imported)| is_directory(importer) && reaches(imported, importer));
    cyclic.map(|(importer, imported)| format!("{} -> {}", importer.join("/"), imported.join("/"))).collect()
}

#[test]
fn the_checkers_have_no_directory_cycles() {
    for directory in CHECKERS {
        assert_eq!(cycles(&read_crate(&repository().join(directory))), [""; 0], "{directory}");
    }
}

#[test]
fn the_node_core_has_no_directory_cycles() {
    assert_eq!(cycles(&read_crate(&repository().join("node/core"))), [""; 0]);
}

#[test]
fn the_harness_has_no_directory_cycles() {
    let harness = repository().join("harness");
    let members = fs::read_dir(&harness).expect("the directory can be read").flatten().map(|entry| entry.path());
    let crates = members.chain([harness.clone()]).filter(|directory| directory.join("src").is_dir());
    let found: Vec<String> = crates.flat_map(|directory| cycles(&read_crate(&directory))).collect();
    assert_eq!(found, [""; 0]);
}

/// The engine's stages, and the other stages that each may import. Every stage may import the shared modules.
const STAGES: [(&str, &[&str]); 5] = [
    ("recheck", &["record", "judgment", "report"]),
    ("execution", &["record"]),
    ("record", &[]),
    ("judgment", &["record", "report"]),
    ("report", &["record"]),
];

#[test]
fn the_stages_of_the_engine_import_in_one_direction() {
    let modules = read_crate(&repository().join("harness/engine"));
    assert!(modules.keys().filter(|name| name.len() == 1).count() <= 12, "the engine has too many top-level modules");
    assert!(STAGES.iter().all(|(stage, _)| modules.contains_key(&[stage.to_string()][..])));

    let stage = |module: &Segments| STAGES.iter().find(|(stage, _)| module[..] == [*stage]);
    for (importer, imported) in sibling_imports(&modules) {
        let Some((target, _)) = stage(&imported) else { continue };
        let allowed = stage(&importer).map_or(&[][..], |(_, allowed)| allowed);
        assert!(allowed.contains(target), "`{}` must not import `{target}`", importer.join("/"));
    }
}

#[test]
fn judgment_uses_no_files_and_no_clock() {
    let modules = read_crate(&repository().join("harness/engine"));
    assert!(!sibling_imports(&modules).contains(&(vec!["judgment".to_owned()], vec!["store".to_owned()])));

    let sources = repository().join("harness/engine/src");
    for name in modules.keys().filter(|name| name.first().is_some_and(|stage| stage == "judgment")) {
        let path = sources.join(name.join("/"));
        let text = fs::read_to_string(path.with_extension("rs")).or_else(|_| fs::read_to_string(path.join("mod.rs")));
        let text = text.expect("the module has a file");
        for word in ["std::fs", "std::env", "std::process", "Instant", "SystemTime"] {
            assert!(!text.contains(word), "{} uses `{word}`", name.join("/"));
        }
    }
}

/// An import through the crate root would hide which directory a file depends on.
#[test]
fn the_models_do_not_import_through_the_crate_root() {
    let modules = read_crate(&repository().join("checkers/models"));
    for (name, module) in &modules {
        for path in module.paths.iter().filter(|path| path[0] == "crate") {
            assert!(
                modules.contains_key(&path[1..2]),
                "{} imports `{}`: import the item from the module that defines it",
                name.join("/"),
                path.join("::")
            );
        }
    }
}

/// Returns the cycles of a small crate in which `directory/inner` imports from `outer` through a
/// re-export, and `outer` has the given source.
fn cycles_with(outer: &str) -> Vec<String> {
    let files = [
        ("", "pub use outer::{Other, Thing};"),
        ("outer", outer),
        ("directory", ""),
        ("directory/inner", "use crate::Thing;"),
    ];
    let segments = |path: &str| path.split_terminator('/').map(str::to_owned).collect();
    cycles(&Modules::from(files.map(|(path, source)| (segments(path), parse(source)))))
}

#[test]
fn a_cycle_is_found_in_every_form_of_import() {
    for outer in [
        "use super::{Other, directory::inner};",
        "use crate::{outer::{Other, Thing}, directory::{self}};",
        "use crate::directory::*;",
        "fn run(value:crate::directory::inner::Value) {}",
    ] {
        assert_eq!(cycles_with(outer), ["directory -> outer"], "{outer}");
    }
}

#[test]
fn comments_strings_and_tests_are_not_imports() {
    for outer in [
        "use super::Other; // crate::directory",
        "pub(crate) const TEXT: &str = \"crate::directory\";",
        "#[cfg(test)]\nmod tests { use crate::directory; }",
    ] {
        assert_eq!(cycles_with(outer), [""; 0], "{outer}");
    }
}
