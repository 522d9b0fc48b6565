//! Validates the campaigns and the `hearsay run` commands of the manual without running them.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Parser;
use hearsay_batch::{Variation, choose_all};
use pulldown_cmark::{Event, Options, Tag, TagEnd};
use walkdir::WalkDir;

use crate::cli::{Cli, Command};

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Returns every code block and code span of the manual, each with the path of its page.
fn code() -> Vec<(PathBuf, String)> {
    let files = WalkDir::new(repository().join("docs")).into_iter().map(|entry| entry.unwrap().into_path());
    let pages = files.filter(|path| path.extension().is_some_and(|extension| extension == "md"));

    let mut all = Vec::new();
    for page in pages.chain([repository().join("README.md")]) {
        let markdown = fs::read_to_string(&page).unwrap();
        let mut block = String::new();
        for event in pulldown_cmark::Parser::new_ext(&markdown, Options::ENABLE_TABLES) {
            match event {
                Event::Start(Tag::CodeBlock(_)) => block.clear(),
                Event::Text(text) => block.push_str(&text),
                Event::End(TagEnd::CodeBlock) => all.push((page.clone(), block.clone())),
                Event::Code(span) => all.push((page.clone(), span.to_string())),
                _ => {}
            }
        }
    }
    all
}

/// Parses the arguments of `hearsay run`, and loads every configuration of their campaigns.
fn validate(arguments: &str) -> Result<(), String> {
    let words = shlex::split(&format!("hearsay run {arguments}")).ok_or("a quote is not closed")?;
    let Command::Run(args) = Cli::try_parse_from(words).map_err(|error| error.to_string())?.command else {
        unreachable!("the command is `run`")
    };
    args.check_shard()?;
    args.stop_on.as_deref().and_then(hearsay_batch::seeds::stop_on_warning).map_or(Ok(()), Err)?;

    // Other paths name the reader's own files and runs.
    let locate = |name: &String| match name.split('/').next() {
        Some("harness" | "workloads" | "tests") => Some(repository().join(name).display().to_string()),
        _ => (!name.contains(['.', '/']) && name != "latest").then(|| name.clone()),
    };
    let names: Vec<String> = args.campaign.iter().chain(&args.more).filter_map(locate).collect();
    let chosen = choose_all(&names, Variation::new(&args.set, &args.matrix, args.swarm));

    let chosen = chosen.map_err(|error| error.to_string())?;
    if !args.sim {
        return Ok(());
    }
    let mut campaigns = chosen.into_iter().filter_map(|it| it.campaign);
    campaigns.try_for_each(|campaign| super::check_simulated(&args.plan_of(&campaign, 1)))
}

#[test]
fn every_run_command_is_valid() {
    let mut count = 0;
    let mut errors = Vec::new();
    for (page, text) in code() {
        for line in text.replace("\\\n", " ").lines() {
            let arguments =
                ["hearsay run ", "cargo run --release -- run "].iter().find_map(|run| line.strip_prefix(run));

            // Capitals are placeholders. Without a campaign, the command needs a stored plan or only names an option.
            let is_complete = |arguments: &&str| !arguments.contains(char::is_uppercase) && !arguments.starts_with('-');
            let Some(arguments) = arguments.filter(is_complete) else { continue };
            errors.extend(validate(arguments).err().map(|error| format!("{}: {line}\n{error}", page.display())));
            count += 1;
        }
    }

    assert!(errors.is_empty(), "{}", errors.join("\n\n"));
    assert!(count >= 30, "only {count} commands were found");
}

#[test]
fn invalid_run_commands_are_noticed() {
    for arguments in ["quikstart", "quickstart --sead 1", "quickstart --matrix between=1s,60s", "etcd --sim"] {
        assert!(validate(arguments).is_err(), "{arguments}");
    }
}

#[test]
fn every_complete_campaign_is_valid() {
    let directory = tempfile::tempdir().unwrap();
    for (example, name) in [("python.yaml", "subject.yaml"), ("unsynced-subject.yaml", "unsynced-subject.yaml")] {
        fs::copy(repository().join("harness/subjects/examples").join(example), directory.path().join(name)).unwrap();
    }

    for name in ["carts.yaml", "carts.cql"] {
        fs::copy(repository().join("tests/systems/cassandra").join(name), directory.path().join(name)).unwrap();
    }

    let mut blocks = code();
    blocks.retain(|(_, text)| text.ends_with('\n') && text.lines().any(|line| line.starts_with("campaign: ")));
    assert!(blocks.len() >= 5, "only {} campaigns were found", blocks.len());

    for (page, text) in blocks {
        let mut path = repository().join("harness/subjects/examples/payments/campaign.yaml");
        if fs::read_to_string(&path).unwrap() != text {
            path = directory.path().join("campaign.yaml");
            fs::write(&path, text).unwrap();
        }
        hearsay_plan::campaign::load(path.to_str().unwrap())
            .unwrap_or_else(|error| panic!("{}: {error}", page.display()));
    }
}
