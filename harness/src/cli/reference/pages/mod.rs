//! Generates the pages in `docs/reference` from the definitions that the program uses, and tests
//! that they are current.

mod commands;
mod key_pages;
mod markdown;
mod node_keys;
mod parser_tests;
mod verdict_pages;

use std::path::Path;

const REGENERATE: &str = "UPDATE_REFERENCE=1 cargo test --workspace --lib reference_page";

#[test]
fn reference_pages_are_current() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference");
    let pages = [
        ("commands.md", commands::page()),
        ("campaign-keys.md", key_pages::campaign_page()),
        ("subject-keys.md", key_pages::subject_page()),
        ("faults.md", key_pages::faults_page()),
        ("node-settings.md", key_pages::node_page()),
        ("models.md", verdict_pages::models_page()),
        ("rules.md", verdict_pages::rules_page()),
        ("exit-codes.md", verdict_pages::exit_codes_page()),
    ];
    let mut stale = Vec::new();
    for (name, body) in pages {
        let page = format!("<!-- Generated file. To update it, run: {REGENERATE} -->\n\n{}\n", body.trim_end());
        let path = directory.join(name);
        if std::env::var_os("UPDATE_REFERENCE").is_some() {
            std::fs::create_dir_all(&directory).unwrap();
            std::fs::write(&path, &page).unwrap();
        }
        if std::fs::read_to_string(&path).ok() != Some(page) {
            stale.push(name);
        }
    }
    assert!(stale.is_empty(), "stale pages in docs/reference: {}\nhelp: run `{REGENERATE}`", stale.join(", "));
}
