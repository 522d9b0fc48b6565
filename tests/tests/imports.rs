//! No folder of the harness is in a circle of imports. Between crates Cargo sees to that; within one, only this does.
//!
//! It reads paths that begin with `crate::` or `super::`, and follows a name that a module hands on from one of its children.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// The names from the root of a crate to a module.
type Module = Vec<String>;
/// The shipped code of each module, without comments.
type Modules = BTreeMap<Module, String>;

fn below(module: &[String], name: &str) -> Module {
    [module, &[name.to_owned()]].concat()
}

fn read_modules(folder: &Path, module: &[String], modules: &mut Modules) {
    for path in fs::read_dir(folder).expect("a folder of code").flatten().map(|entry| entry.path()) {
        let name = path.file_stem().expect("it has a name").to_string_lossy();
        if name.ends_with("tests") {
            continue;
        }
        if path.is_dir() {
            read_modules(&path, &below(module, &name), modules);
        } else if path.extension().is_some_and(|ending| ending == "rs") {
            let text = fs::read_to_string(&path).expect("a file of code");
            let shipped = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
            let code =
                shipped.lines().map(|line| line.split("//").next().unwrap_or_default()).collect::<Vec<_>>().join("\n");
            modules.insert(if name == "mod" || name == "lib" { module.to_vec() } else { below(module, &name) }, code);
        }
    }
}

fn is_in_path(letter: char) -> bool {
    letter.is_alphanumeric() || "_:".contains(letter)
}

/// The module in which a path ends that is written in `module`.
fn resolve(modules: &Modules, module: &[String], path: &str) -> Module {
    let mut at = module.to_vec();
    for name in path.split("::") {
        match name {
            "crate" => at.clear(),
            "super" => drop(at.pop()),
            _ if modules.contains_key(&below(&at, name)) => at.push(name.to_owned()),
            _ => {
                let uses =
                    modules[&at].split("use ").skip(1).filter_map(|rest| rest.split(';').next()?.split_once("::"));
                let mut giving =
                    uses.filter(|(_, names)| names.split(|c| !is_in_path(c) || c == ':').any(|it| it == name));
                return giving
                    .find_map(|(child, _)| Some(below(&at, child)).filter(|it| modules.contains_key(it)))
                    .unwrap_or(at);
            }
        }
    }
    at
}

/// Imports between modules that have the same parent, each standing for all that is below it.
fn imports(modules: &Modules) -> BTreeSet<(Module, Module)> {
    let mut found = BTreeSet::new();
    for (module, code) in modules {
        for (at, _) in code.match_indices("crate::").chain(code.match_indices("super::")) {
            if code[..at].ends_with(is_in_path) {
                continue;
            }
            let (path, rest) = code[at..].split_at(code[at..].find(|c| !is_in_path(c)).unwrap_or(code.len() - at));
            let list = rest.strip_prefix('{').filter(|_| path.ends_with("::")).and_then(|rest| rest.split('}').next());
            for name in list.unwrap_or_default().split(',') {
                let other =
                    resolve(modules, module, &format!("{path}{}", name.split_whitespace().next().unwrap_or_default()));
                if let Some(parted) = module.iter().zip(&other).position(|(one, other)| one != other) {
                    found.insert((module[..=parted].to_vec(), other[..=parted].to_vec()));
                }
            }
        }
    }
    found
}

/// The imports of folders that lead back to them.
fn circles(modules: &Modules) -> Vec<String> {
    let imports = imports(modules);
    let leads = |from: &Module, to: &Module| {
        let (mut seen, mut open) = (BTreeSet::new(), vec![from]);
        while let Some(module) = open.pop() {
            open.extend(
                imports.iter().filter(|(one, other)| one == module && seen.insert(other)).map(|(_, other)| other),
            );
        }
        seen.contains(to)
    };
    let is_folder = |module: &Module| modules.keys().any(|other| other.starts_with(module) && other != module);
    let circling = imports.iter().filter(|(one, other)| is_folder(one) && leads(other, one));
    circling.map(|(one, other)| format!("{} -> {}", one.join("/"), other.join("/"))).collect()
}

#[test]
fn no_folder_of_the_harness_is_in_a_circle() {
    let harness = Path::new(env!("CARGO_MANIFEST_DIR")).join("../harness");
    let crates = fs::read_dir(&harness).expect("the harness").flatten().map(|entry| entry.path().join("src"));
    let mut found = Vec::new();
    for source in crates.chain([harness.join("src")]).filter(|source| source.is_dir()) {
        let mut modules = Modules::new();
        read_modules(&source, &[], &mut modules);
        found.extend(circles(&modules));
    }
    // The list of the kinds calls a macro, whose file goes on with the types that it has made. No file of a kind imports it.
    assert_eq!(found, ["kinds -> registry"]);
}

#[test]
fn a_circle_is_found_through_a_name_that_is_handed_on() {
    let modules = |of_outer: &str| {
        let files = [
            ("", "pub use outer::{Other, Thing};"),
            ("outer", of_outer),
            ("folder", ""),
            ("folder/inner", "use crate::Thing;"),
        ];
        let module = |path: &str| path.split_terminator('/').map(str::to_owned).collect();
        Modules::from(files.map(|(path, code)| (module(path), code.to_owned())))
    };
    assert_eq!(circles(&modules("use super::{Other, folder::inner};")), ["folder -> outer"]);
    assert_eq!(circles(&modules("use super::Other;")), [""; 0]);
}
