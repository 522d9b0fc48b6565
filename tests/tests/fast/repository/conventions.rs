//! Repository conventions: the dependencies between crates, and rules for sources and tests.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use hearsay_tests::repository::{files, read, relative, top};

/// Lists the workspace crates that a manifest depends on. `shipped_only` excludes dev-dependencies.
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
fn crates_depend_only_on_the_allowed_crates() {
    let rules: &[(&str, &[&str])] = &[
        // The checkers share no code with the system that they check.
        ("checkers", &["history", "import", "models", "support"]),
        ("checkers/history", &["support"]),
        ("checkers/import", &["history", "models", "support"]),
        // Only the examples in the documentation of the models use the facade.
        ("checkers/models", &["checkers", "history", "support"]),
        ("support", &[]),
        ("workloads", &["checkers", "support", "yaml"]),
        // Only the tests of the core use `support`, which needs the standard library.
        ("node/core", &["support"]),
        ("node", &["commit", "core", "support"]),
        ("harness/yaml", &[]),
        ("harness/faults", &["core", "workloads", "yaml"]),
        ("harness/plan", &["checkers", "core", "faults", "workloads", "yaml"]),
        ("harness/engine", &["checkers", "commit", "core", "faults", "plan", "workloads"]),
        ("harness/sandbox", &["checkers", "core", "engine", "faults", "node", "plan", "machine", "workloads"]),
        ("harness/subjects", &["checkers", "core", "engine", "faults", "plan", "sandbox", "workloads"]),
        // The simulator uses `report` only to print failures in its tests.
        ("harness/sim", &["checkers", "core", "engine", "faults", "plan", "report", "workloads"]),
        ("harness/report", &["checkers", "engine", "workloads"]),
        ("harness/inputs", &["checkers", "engine", "machine", "workloads"]),
        ("harness/analysis", &["checkers", "core", "engine", "plan", "machine", "sim", "support", "workloads"]),
        ("harness/machine", &[]),
        ("harness/compose", &["plan"]),
        (
            "harness/batch",
            &["analysis", "checkers", "core", "engine", "faults", "plan", "machine", "report", "sim", "workloads"],
        ),
        ("harness/kubernetes", &["batch", "engine", "plan", "report", "workloads"]),
        ("harness/runs", &["analysis", "checkers", "engine", "plan", "report", "workloads"]),
        (
            "harness/lab",
            &[
                "analysis",
                "checkers",
                "core",
                "engine",
                "faults",
                "node",
                "plan",
                "sandbox",
                "sim",
                "support",
                "workloads",
            ],
        ),
    ];
    for (package, allowed) in rules {
        // Any crate may use `soak` in its tests, and the harness may use `support`.
        let common: &[&str] = if package.starts_with("harness/") { &["soak", "support"] } else { &["soak"] };
        let allowed: BTreeSet<String> = allowed.iter().chain(common).map(|name| format!("hearsay-{name}")).collect();
        let found = imports(&read(&top().join(package).join("Cargo.toml")), false);
        assert!(found.is_subset(&allowed), "{package} depends on {found:?}, but may depend only on {allowed:?}");
    }
}

#[test]
fn the_node_core_does_not_use_the_operating_system() {
    let root = read(&top().join("node/core/src/lib.rs"));
    assert!(root.contains("#![no_std]"), "node/core must be no_std, which keeps clocks, sockets and threads out");
    let manifest = read(&top().join("node/core/Cargo.toml"));
    assert_eq!(imports(&manifest, true), BTreeSet::new(), "only the tests of node/core may use other workspace crates");
    for crate_name in ["tokio", "quinn", "rustls", "nix", "redb", "getrandom", "std"] {
        let named = manifest
            .lines()
            .any(|line| line.starts_with(&format!("{crate_name}.")) || line.starts_with(&format!("{crate_name} ")));
        assert!(!named, "node/core must not depend on `{crate_name}`");
    }
    for path in files(&top().join("node/core/src"), ".rs") {
        let text = read(&path);
        // Only tests may link the standard library.
        for (number, line) in text.lines().enumerate() {
            assert!(
                !line.trim_start().starts_with("extern crate std")
                    || number > 0 && text.lines().nth(number - 1).is_some_and(|l| l.contains("cfg(test)")),
                "{}:{}: node/core may use std only under cfg(test)",
                relative(&path),
                number + 1
            );
        }
    }
}

#[test]
fn every_source_file_has_a_header_and_a_limited_length() {
    for path in files(&top(), ".rs") {
        let text = read(&path);
        assert!(
            text.starts_with("//!"),
            "{}: start the file with a `//!` comment that states its purpose",
            relative(&path)
        );

        let lines = text.lines().filter(|line| !line.is_empty()).count();
        let limit = if relative(&path).starts_with("harness/") { 600 } else { 800 };
        assert!(
            lines <= limit,
            "{}: {lines} lines, but the limit is {limit}: split the file by concept",
            relative(&path)
        );
    }
}

/// Returns the test code of a file and the number of its first line. The result is empty if the
/// file has no tests.
fn test_code<'a>(name: &str, text: &'a str) -> (usize, &'a str) {
    if name.contains("/tests/") || name.ends_with("tests.rs") {
        return (1, text);
    }
    let begins = text.find("#[cfg(test)]\nmod ").unwrap_or(text.len());
    (text[..begins].lines().count() + 1, &text[begins..])
}

#[test]
fn tests_are_not_ignored_and_poll_instead_of_sleeping() {
    for path in files(&top(), ".rs") {
        let name = relative(&path);
        let text = read(&path);
        let (first, tests) = test_code(&name, &text);
        for (number, line) in (first..).zip(tests.lines()) {
            let ignored = line.trim_start().starts_with(concat!("#[", "ignore"));
            assert!(!ignored, "{name}:{number}: tests must not be ignored");
            let is_exempt = line.contains("// poll") || line.contains("// the case itself");
            let sleeps = line.contains(concat!("sleep", "(")) && !is_exempt;
            assert!(!sleeps, "{name}:{number}: poll with a deadline, and mark the pause between polls with `// poll`");
        }
    }
}

/// Crates without examples set `doctest = false` to save time. That setting must not hide an
/// example.
#[test]
fn every_doc_example_is_run() {
    for manifest in files(&top(), "Cargo.toml").into_iter().filter(|path| read(path).contains("doctest = false")) {
        for path in files(&manifest.with_file_name("src"), ".rs") {
            let text = read(&path);
            let docs = text.lines().filter_map(|line| line.trim().strip_prefix("///").or(line.strip_prefix("//!")));
            for language in docs.filter_map(|line| line.trim().strip_prefix("```")).step_by(2) {
                let is_rust = ["", "rust", "no_run", "should_panic", "compile_fail"].contains(&language);
                assert!(
                    !is_rust,
                    "{} has an example: remove `doctest = false` from {}",
                    relative(&path),
                    relative(&manifest)
                );
            }
        }
    }
}

/// With `autotests = false`, Cargo silently ignores a test file that no binary includes.
#[test]
fn every_test_file_is_run() {
    for manifest in files(&top(), "Cargo.toml").into_iter().filter(|path| read(path).contains("autotests = false")) {
        for path in files(&manifest.with_file_name("tests"), ".rs") {
            assert!(is_target(&path) || is_module(&path), "{} is never run: declare it as a module", relative(&path));
        }
    }
}

#[test]
fn a_nightly_part_runs_every_campaign_of_another_system() {
    let systems = top().join("tests/systems");
    for path in files(&systems, ".yaml")
        .into_iter()
        .filter(|path| read(path).contains("\ncampaign: ") || read(path).starts_with("campaign: "))
    {
        let system = path.strip_prefix(&systems).unwrap().iter().next().unwrap();
        let cases = systems.join(system).join("expected.tsv");
        let list = if cases.exists() { cases } else { top().join(".ci").join(system) };
        let name = path.file_stem().unwrap().to_str().unwrap();
        assert!(read(&list).contains(name), "{} is never run: add it to {}", relative(&path), relative(&list));
    }
}

/// Returns true if a manifest names this source file.
fn is_target(path: &Path) -> bool {
    path.ancestors().any(|package| {
        let name = path.strip_prefix(package).expect("an ancestor is a prefix");
        contains(&package.join("Cargo.toml"), &format!("path = {name:?}"))
    })
}

/// Returns true if the parent module declares this source file.
fn is_module(path: &Path) -> bool {
    let module = if path.ends_with("mod.rs") { path.parent().expect("a file is in a directory") } else { path };
    let directory = module.parent().expect("a module is in a directory");
    let declaration = format!("mod {};", module.file_stem().expect("a module has a name").display());
    let parents = [directory.join("main.rs"), directory.join("mod.rs"), directory.with_extension("rs")];
    parents.iter().any(|parent| contains(parent, &declaration))
}

fn contains(path: &Path, part: &str) -> bool {
    fs::read_to_string(path).is_ok_and(|text| text.contains(part))
}

#[test]
fn unsafe_code_stays_forbidden() {
    let workspace = read(&top().join("Cargo.toml"));
    assert!(workspace.contains("unsafe_code = \"forbid\""));
    for path in files(&top(), "Cargo.toml") {
        let manifest = read(&path);
        // The root of a workspace, such as the separate one for the fuzz targets, has no lints to
        // inherit.
        if !manifest.lines().any(|line| line == "[workspace]") {
            assert!(
                manifest.contains("[lints]\nworkspace = true"),
                "{} does not inherit the workspace lints",
                relative(&path)
            );
        }
    }
}

#[test]
fn planted_bugs_are_enabled_only_in_tests_or_on_request() {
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
            let enables_bugs = line.contains("planted-bugs") && !line.starts_with('#');
            assert!(
                !enables_bugs || is_optional,
                "{}: `{line}` enables the planted bugs in every build",
                relative(&path)
            );
        }
    }
}
