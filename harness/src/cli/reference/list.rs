//! `hearsay list`: the built-in campaigns, subjects, models, faults and workloads.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;

use hearsay_faults::{KINDS, KindDoc};
use hearsay_plan::campaign::parse;
use hearsay_plan::{LinkScope, PartitionShape, subject};
use hearsay_workloads::WorkloadSpec;
use serde::Serialize;

use crate::cli::output::{print, print_json};

/// The width that all lines fit into.
const WIDTH: usize = 100;
/// The column at which descriptions start.
const DESCRIPTION_COLUMN: usize = 27;
/// The campaigns for Hearsay's own node that a new user should try first.
const STARTER_CAMPAIGNS: [&str; 6] = ["quickstart", "stale-reads", "lost-updates", "hints", "power-cuts", "broadcasts"];

/// A topic to list in detail.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Topic {
    /// Every shipped campaign
    Campaigns,
    /// Every built-in description of another system
    Subjects,
    /// Every model, with its source
    Models,
    /// Every fault, with the keys that it takes in a campaign
    Faults,
    /// Every workload
    Workloads,
}

/// Arguments of `hearsay list`.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct ListArgs {
    /// List only this topic, in detail
    #[arg(value_name = "TOPIC")]
    what: Option<Topic>,
    /// List every campaign, and describe every model, fault and workload
    #[arg(long, conflicts_with = "what")]
    all: bool,
    /// Print the complete list as one JSON object
    #[arg(long, conflicts_with = "what")]
    json: bool,
}

/// Everything that has a name, as `--json` prints it.
#[derive(Serialize)]
struct Catalog {
    campaigns: Vec<Entry>,
    checkers: Vec<Entry>,
    faults: Vec<Entry>,
    workloads: Vec<Entry>,
    subjects: Vec<Entry>,
}

/// One item of the list, with its name and description.
#[derive(Serialize)]
struct Entry {
    name: &'static str,
    about: String,
    /// The publication that defines a model.
    #[serde(skip_serializing_if = "Option::is_none")]
    source: Option<&'static str>,
    /// A fault's campaign keys and their descriptions.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    keys: BTreeMap<&'static str, &'static str>,
}

impl Entry {
    fn new(name: &'static str, about: impl Into<String>) -> Entry {
        Entry { name, about: about.into(), source: None, keys: BTreeMap::new() }
    }
}

/// Collects all built-in items.
fn listed() -> Catalog {
    let checkers = hearsay_checkers::checkers().iter();
    Catalog {
        campaigns: hearsay_workloads::all_campaigns()
            .iter()
            .map(|&(name, text)| Entry::new(name, about(name, text)))
            .collect(),
        checkers: checkers
            .map(|checker| Entry { source: Some(checker.source), ..Entry::new(checker.name, checker.meaning) })
            .collect(),
        faults: KINDS
            .iter()
            .map(|kind| Entry { keys: kind.keys.iter().copied().collect(), ..Entry::new(kind.name, kind.about) })
            .collect(),
        workloads: WorkloadSpec::all().map(|(name, meaning)| Entry::new(name, meaning)).collect(),
        subjects: hearsay_workloads::subjects()
            .iter()
            .map(|&(name, _)| Entry::new(name, about_subject(name)))
            .collect(),
    }
}

/// Returns a campaign's description, or its errors if it is invalid.
fn about(name: &str, text: &str) -> String {
    parse(name, text).map_or_else(|mistakes| mistakes.to_string(), |campaign| campaign.about)
}

/// Returns a shipped subject's description, or its errors if it is invalid.
fn about_subject(name: &str) -> String {
    subject::load(name, Path::new("")).map_or_else(|error| error.to_string(), |subject| subject.about)
}

/// Prints the list.
pub(crate) fn run(args: &ListArgs) -> ExitCode {
    if args.json {
        print_json(&listed());
        return ExitCode::SUCCESS;
    }
    let rows = |entries: Vec<Entry>| entries.iter().map(row_with_details).collect::<String>();
    print(&match args.what {
        Some(Topic::Campaigns) => rows(listed().campaigns),
        Some(Topic::Subjects) => rows(listed().subjects),
        Some(Topic::Models) => rows(listed().checkers),
        Some(Topic::Workloads) => rows(listed().workloads),
        Some(Topic::Faults) => faults(),
        None => text(args.all),
    });
    ExitCode::SUCCESS
}

/// Appends `text` to `first`, wrapped at [`WIDTH`]. Further lines are indented by `indent` columns.
fn wrap_text(first: &str, indent: usize, text: &str) -> String {
    let indent = " ".repeat(indent);
    let options = textwrap::Options::new(WIDTH).initial_indent(first).subsequent_indent(&indent);
    let options = options.break_words(false).word_splitter(textwrap::WordSplitter::NoHyphenation);
    textwrap::fill(&Vec::from_iter(text.split_whitespace()).join(" "), options).trim_end().to_owned()
        + "
"
}

/// A name with its description.
fn format_row(name: &str, description: &str) -> String {
    wrap_text(&format!("  {name:<0$} ", DESCRIPTION_COLUMN - 3), DESCRIPTION_COLUMN, description)
}

fn section(title: &str, rows: impl IntoIterator<Item = String>) -> String {
    format!("{title}\n{}", rows.into_iter().collect::<String>())
}

/// Every fault with its keys.
fn faults() -> String {
    let fault = |kind: &KindDoc| {
        let keys: String = kind.keys.iter().map(|(name, meaning)| format_row(name, meaning)).collect();
        wrap_text(&format!("{}: ", kind.name), 4, kind.about) + &keys
    };
    KINDS.iter().map(fault).collect::<Vec<_>>().join("\n")
}

/// The overview, or with `all` the complete list.
fn text(all: bool) -> String {
    let Catalog { campaigns, checkers, faults, workloads, subjects } = listed();
    let described = |entry: &Entry| format_row(entry.name, &entry.about);
    let starters = STARTER_CAMPAIGNS.iter().filter_map(|name| campaigns.iter().find(|entry| entry.name == *name));
    let mut sections =
        vec![section("Starter campaigns, for Hearsay's own node (hearsay run NAME)", starters.map(described))];

    let mut by_system: BTreeMap<String, Vec<&Entry>> = BTreeMap::new();
    let mut others = Vec::new();
    for campaign in campaigns.iter().filter(|campaign| !STARTER_CAMPAIGNS.contains(&campaign.name)) {
        match system_of(campaign.name) {
            Some(system) => by_system.entry(system).or_default().push(campaign),
            None => others.push(campaign),
        }
    }

    for (system, campaigns) in by_system {
        sections.push(section(&format!("Campaigns for {system}"), campaigns.into_iter().map(described)));
    }
    if all {
        sections.push(section("More campaigns for Hearsay's own node", others.iter().copied().map(described)));
    }

    let topics = [
        ("Subjects: built-in descriptions of other systems (hearsay subject check NAME)", subjects),
        ("Models (hearsay check PATH --model NAME)", checkers),
        ("Faults (`hearsay list faults` shows their keys)", faults),
        ("Workloads", workloads),
    ];
    for (title, entries) in topics {
        sections.push(if all {
            section(title, entries.iter().map(row_with_details))
        } else {
            let names: Vec<&str> = entries.iter().map(|entry| entry.name).collect();
            section(title, [wrap_text("  ", 2, &names.join(", "))])
        });
    }

    if !all {
        sections.push(format!(
            "`hearsay list --all` adds {} more campaigns and all descriptions.\n\
             `hearsay init` creates the files to test your own system.\n",
            others.len()
        ));
    }
    sections.join("\n")
}

/// A row that also shows the source of a checker, or the variants of a fault.
fn row_with_details(entry: &Entry) -> String {
    let details = match (entry.source, entry.name) {
        (Some(source), _) => format!("[{source}]"),
        (None, "partition") => format!("shapes: {}", PartitionShape::ALL.map(|shape| shape.to_string()).join(", ")),
        (None, "links") => format!("between: {}", LinkScope::ALL.map(|scope| scope.to_string()).join(", ")),
        (None, _) => return format_row(entry.name, &entry.about),
    };
    format_row(entry.name, &entry.about) + &format_row("", &details)
}

/// The third-party system that a built-in campaign tests. Subjects such as `redis` and
/// `redis-sentinel` are configurations of one system.
fn system_of(campaign: &str) -> Option<String> {
    let subject = parse(campaign, hearsay_workloads::campaign(campaign)?).ok()?.subject?;
    subject.name.split('-').next().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn has_row(text: &str, name: &str) -> bool {
        text.contains(&format!("\n  {name} "))
    }

    fn unwrapped(text: &str) -> String {
        text.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn the_overview_has_the_starter_campaigns_and_the_other_systems() {
        let overview = text(false);
        let mut shown = 0;
        let all = hearsay_workloads::all_campaigns();
        for &(name, source) in all {
            let is_wanted = STARTER_CAMPAIGNS.contains(&name) || parse(name, source).unwrap().subject.is_some();
            assert_eq!(has_row(&overview, name), is_wanted, "{name} in:\n{overview}");
            shown += usize::from(is_wanted);
        }
        assert!(STARTER_CAMPAIGNS.iter().all(|name| has_row(&overview, name)), "{overview}");
        assert!(overview.contains(&format!("adds {} more campaigns", all.len() - shown)), "{overview}");
        let redis = overview.split("\n\n").find(|section| section.starts_with("Campaigns for redis\n")).unwrap();
        assert!(has_row(redis, "redis-failover") && !has_row(redis, "etcd-power"), "{redis}");
    }

    #[test]
    fn the_complete_list_has_everything_that_json_has() {
        let listed = serde_json::to_value(listed()).unwrap();
        let text = text(true);
        let flat = unwrapped(&text);
        for section in ["campaigns", "checkers", "faults", "workloads", "subjects"] {
            let entries = listed[section].as_array().unwrap();
            assert!(!entries.is_empty(), "{section}");
            for entry in entries {
                assert!(has_row(&text, entry["name"].as_str().unwrap()), "{entry}");
                for field in ["about", "source"].into_iter().filter_map(|field| entry[field].as_str()) {
                    assert!(flat.contains(&unwrapped(field)), "{entry}");
                }
            }
        }
        assert_eq!(listed["campaigns"].as_array().unwrap().len(), hearsay_workloads::all_campaigns().len());
        assert!(!listed["faults"][0]["keys"].as_object().unwrap().is_empty());
        assert!(!text.contains("help:"), "a built-in campaign or subject is invalid:\n{text}");
    }

    #[test]
    fn every_fault_is_listed_with_its_keys() {
        let faults = faults();
        for kind in KINDS {
            let section = faults.split("\n\n").find(|section| section.starts_with(&format!("{}: ", kind.name)));
            assert!(kind.keys.iter().all(|(key, _)| has_row(section.unwrap(), key)), "{}", kind.name);
        }
    }

    #[test]
    fn every_line_fits_the_width() {
        for text in [text(false), text(true), faults()] {
            assert_eq!(text.lines().find(|line| line.chars().count() > 100), None);
        }
    }
}
