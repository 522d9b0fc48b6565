//! The rules of the house, enforced. Every rule says why it is there.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

fn top() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the tests live in a folder of the workspace").to_path_buf()
}

/// Every file below `folder` with that ending, without build output and stored runs.
fn files(folder: &Path, ending: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders = vec![folder.to_path_buf()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).expect("the folder can be read").flatten() {
            let path = entry.path();
            let name = entry.file_name().to_string_lossy().into_owned();
            if path.is_dir() {
                if !["target", "store", ".git"].contains(&name.as_str()) {
                    folders.push(path);
                }
            } else if name.ends_with(ending) {
                found.push(path);
            }
        }
    }
    found.sort();
    found
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn relative(path: &Path) -> String {
    path.strip_prefix(top()).unwrap_or(path).display().to_string()
}

/// The crates of this workspace that a manifest names, outside of its dev-dependencies when `shipped_only`.
fn imports(manifest: &str, shipped_only: bool) -> BTreeSet<String> {
    let mut section = String::new();
    let mut found = BTreeSet::new();
    for line in manifest.lines() {
        if line.starts_with('[') {
            section = line.trim_matches(|c| c == '[' || c == ']').to_string();
        } else if section.ends_with("dependencies") && !(shipped_only && section.starts_with("dev-")) {
            let name: String = line.chars().take_while(|c| c.is_alphanumeric() || *c == '-').collect();
            if name == "hearsay" || name.starts_with("hearsay-") {
                found.insert(name);
            }
        }
    }
    found
}

#[test]
fn the_architecture_shows_in_the_folder_list() {
    let allowed: BTreeSet<&str> =
        ["Cargo.toml", "Cargo.lock", "LICENSE", "README.md", "checkers", "harness", "node", "tests", "workloads"]
            .into();
    // Made by running the commands of the README, and ignored by git.
    let made = ["target", "store"];
    for entry in fs::read_dir(top()).expect("the top can be read").flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') || made.contains(&name.as_str()) {
            continue;
        }
        assert!(allowed.contains(name.as_str()), "`{name}` at the top: put it into the room it belongs to");
    }
    for name in allowed {
        assert!(top().join(name).exists(), "`{name}` is missing at the top");
    }
}

#[test]
fn rooms_import_in_one_direction() {
    let rules: [(&str, &[&str]); 14] = [
        // The oracle shares no code with what it judges.
        ("checkers", &[]),
        ("workloads", &["checkers"]),
        ("node/core", &[]),
        ("node/config", &["core"]),
        ("node", &["core", "node-config"]),
        ("harness/faults", &["checkers", "core", "workloads"]),
        ("harness/plan", &["checkers", "core", "faults", "workloads"]),
        ("harness/engine", &["checkers", "core", "faults", "plan", "workloads"]),
        ("harness/sandbox", &["checkers", "core", "engine", "faults", "node", "plan", "workloads"]),
        ("harness/subjects", &["checkers", "core", "engine", "faults", "plan", "sandbox", "workloads"]),
        // Only to print what its tests found.
        ("harness/sim", &["checkers", "core", "engine", "faults", "plan", "report", "workloads"]),
        ("harness/report", &["checkers", "engine", "workloads"]),
        // Only for the frame of its pictures.
        ("harness/overlay", &["checkers", "core"]),
        (
            "harness",
            &[
                "checkers",
                "core",
                "engine",
                "faults",
                "node",
                "overlay",
                "plan",
                "report",
                "sandbox",
                "sim",
                "subjects",
                "workloads",
            ],
        ),
    ];
    for (room, allowed) in rules {
        let allowed: BTreeSet<String> = allowed.iter().map(|name| format!("hearsay-{name}")).collect();
        let found = imports(&read(&top().join(room).join("Cargo.toml")), false);
        assert!(found.is_subset(&allowed), "{room} imports {found:?}, allowed is {allowed:?}");
    }
}

/// Folders and files of the binary's crate: each may import those before it. Circles would make it one piece that nobody can take apart.
const HARNESS: &[&str] = &[
    "cores",
    "history_file",
    "model_program",
    "overlay_moments",
    "shrink",
    "trace",
    "planted",
    "bench",
    "claims",
    "promises",
    "cli",
    "former_paths",
];

#[test]
fn rooms_of_the_harness_import_in_one_direction() {
    let source = top().join("harness/src");
    for path in files(&source, ".rs") {
        let below = path.strip_prefix(&source).expect("a file of the harness").display().to_string();
        let room = below.split('/').next().unwrap_or_default().trim_end_matches(".rs").to_owned();
        if ["lib", "main"].contains(&room.as_str()) || below.contains("test") {
            continue;
        }
        let place = |name: &str| HARNESS.iter().position(|known| *known == name);
        let own = place(&room).unwrap_or_else(|| panic!("{room} has no place in the order of the harness"));
        let text = read(&path);
        let code = text.split("#[cfg(test)]\nmod ").next().unwrap_or_default();
        for line in code.lines().map(|line| line.split("//").next().unwrap_or("")) {
            for import in line.split("crate::").skip(1) {
                let name: String = import.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
                // What has no place there is another crate's.
                assert!(
                    place(&name).is_none_or(|other| other <= own),
                    "{below} imports {name}, which comes after {room}"
                );
            }
        }
    }
}

#[test]
fn the_node_core_has_no_operating_system() {
    let root = read(&top().join("node/core/src/lib.rs"));
    assert!(root.contains("#![no_std]"), "no_std is what keeps clocks, sockets and threads out of the core");
    let manifest = read(&top().join("node/core/Cargo.toml"));
    for crate_name in ["tokio", "quinn", "rustls", "nix", "redb", "getrandom", "std"] {
        let named = manifest
            .lines()
            .any(|line| line.starts_with(&format!("{crate_name}.")) || line.starts_with(&format!("{crate_name} ")));
        assert!(!named, "the core names `{crate_name}`");
    }
    for path in files(&top().join("node/core/src"), ".rs") {
        let text = read(&path);
        // A test may use the standard library; what ships may not bring it back.
        for (number, line) in text.lines().enumerate() {
            assert!(
                !line.trim_start().starts_with("extern crate std")
                    || number > 0 && text.lines().nth(number - 1).is_some_and(|l| l.contains("cfg(test)")),
                "{}:{}: std comes back into the core",
                relative(&path),
                number + 1
            );
        }
    }
}

#[test]
fn deterministic_rooms_take_time_and_chance_as_input() {
    // Written apart so that this file does not name them itself.
    let forbidden = [
        "Instant::",
        "SystemTime::",
        "thread_rng",
        "rand::rng(",
        "HashMap",
        "HashSet",
        "tokio::",
        "std::env",
        "std::thread",
    ];
    for room in [
        "node/core/src",
        "checkers/src",
        "workloads/src",
        "harness/faults/src",
        "harness/plan/src",
        "harness/engine/src",
        "harness/sim/src",
        "harness/overlay/src",
    ] {
        for path in files(&top().join(room), ".rs") {
            let text = read(&path);
            let shipped = text.split("#[cfg(test)]\nmod ").next().unwrap_or("");
            if relative(&path).contains("/tests") {
                continue;
            }
            // Keys are judged side by side in one file, whose results are in the order of the keys whatever thread was faster.
            let side_by_side = relative(&path) == "checkers/src/parallel.rs";
            for (number, line) in shipped.lines().enumerate() {
                let code = line.split("//").next().unwrap_or("");
                for word in forbidden {
                    let excused = side_by_side && word == "std::thread";
                    assert!(
                        excused || !code.contains(word),
                        "{}:{}: `{word}` in a deterministic room",
                        relative(&path),
                        number + 1
                    );
                }
            }
        }
    }
}

#[test]
fn every_file_says_what_it_is_for_and_stays_readable() {
    for path in files(&top(), ".rs") {
        let text = read(&path);
        assert!(
            text.starts_with("//!"),
            "{}: a file begins with a header: purpose, source, invariants",
            relative(&path)
        );
        let lines = text.lines().count();
        let most = if relative(&path).starts_with("harness/") { 600 } else { 800 };
        assert!(lines <= most, "{}: {lines} lines; split it, one concept a file", relative(&path));
        for (number, line) in text.lines().enumerate() {
            let mark = ["todo", "unimplemented", "dbg"].iter().find(|m| line.contains(&format!("{m}!(")));
            assert!(mark.is_none(), "{}:{}: unfinished mark", relative(&path), number + 1);
        }
    }
}

/// The part of a file that only tests have, with the number of its first line: all of it, what follows the first `cfg(test)`, or nothing.
fn test_code<'a>(name: &str, text: &'a str) -> (usize, &'a str) {
    if name.contains("/tests/") || name.ends_with("tests.rs") {
        return (1, text);
    }
    let begins = text.find("#[cfg(test)]\nmod ").unwrap_or(text.len());
    (text[..begins].lines().count() + 1, &text[begins..])
}

#[test]
fn tests_wait_for_states_not_for_time() {
    for path in files(&top(), ".rs") {
        let (name, text) = (relative(&path), read(&path));
        let (first, tests) = test_code(&name, &text);
        for (number, line) in (first..).zip(tests.lines()) {
            let ignored = line.trim_start().starts_with(concat!("#[", "ignore"));
            assert!(!ignored, "{name}:{number}: an ignored test proves nothing");
            let excused = line.contains("// poll") || line.contains("// the case itself");
            let sleeps = line.contains(concat!("sleep", "(")) && !excused;
            assert!(!sleeps, "{name}:{number}: poll with a deadline, and mark the pause between polls with `// poll`");
        }
    }
}

/// Looking for examples takes half a second a crate, so those that have none say so.
#[test]
fn every_example_in_a_docstring_is_run() {
    for manifest in files(&top(), "Cargo.toml").into_iter().filter(|path| read(path).contains("doctest = false")) {
        for path in files(&manifest.with_file_name("src"), ".rs") {
            let text = read(&path);
            let docs = text.lines().filter_map(|line| line.trim().strip_prefix("///").or(line.strip_prefix("//!")));
            for language in docs.filter_map(|line| line.trim().strip_prefix("```")).step_by(2) {
                let is_rust = ["", "rust", "no_run", "should_panic", "compile_fail"].contains(&language);
                assert!(!is_rust, "{}: take `doctest = false` out of {}", relative(&path), relative(&manifest));
            }
        }
    }
}

/// Where the files of tests make up one binary, cargo looks for no others.
#[test]
fn every_file_of_tests_is_run() {
    for manifest in files(&top(), "Cargo.toml") {
        let text = read(&manifest);
        if !text.contains("autotests = false") {
            continue;
        }
        let folder = manifest.parent().expect("a manifest is in a folder").join("tests");
        let main = read(&folder.join("main.rs"));
        for entry in fs::read_dir(&folder).expect("it has tests").flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            let Some(module) = name.strip_suffix(".rs").filter(|module| *module != "main") else { continue };
            let is_run = main.contains(&format!("\nmod {module};\n")) || text.contains(&format!("\"tests/{name}\""));
            assert!(is_run, "{}: no binary has it: name it in main.rs", relative(&entry.path()));
        }
    }
}

#[test]
fn unsafe_code_stays_forbidden() {
    let workspace = read(&top().join("Cargo.toml"));
    assert!(workspace.contains("unsafe_code = \"forbid\""));
    for path in files(&top(), "Cargo.toml") {
        if path != top().join("Cargo.toml") {
            let manifest = read(&path);
            assert!(
                manifest.contains("[lints]\nworkspace = true"),
                "{}: does not take the shared lints",
                relative(&path)
            );
        }
    }
}

#[test]
fn the_text_speaks_of_the_project_alone() {
    // Written apart so that this file does not trip over itself.
    let words =
        [["crates", ".io"], ["deb.", "debian"], ["pypi", ".org"], ["/wo", "rk/"], ["/fa", "rm/"]].map(|w| w.concat());
    for ending in [".rs", ".md", ".toml", ".yaml", "run"] {
        for path in files(&top(), ending) {
            for (number, line) in read(&path).lines().enumerate() {
                for word in &words {
                    assert!(!line.contains(word.as_str()), "{}:{}: `{word}`", relative(&path), number + 1);
                }
            }
        }
    }
}

#[test]
fn planted_bugs_are_only_in_builds_of_tests_and_those_that_ask_for_them() {
    for path in files(&top(), "Cargo.toml") {
        let mut section = String::new();
        for line in read(&path).lines() {
            if line.starts_with('[') {
                section = line.to_owned();
            }
            let is_optional = match section.as_str() {
                "[features]" => !line.starts_with("default"),
                section => section == "[dev-dependencies]",
            };
            let asks = line.contains("planted-bugs") && !line.starts_with('#');
            assert!(!asks || is_optional, "{}: `{line}` plants bugs in every build", relative(&path));
        }
    }
}
