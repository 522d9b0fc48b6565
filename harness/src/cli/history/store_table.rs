//! `hearsay check STORE`: checks every test in a store of Jepsen or Maelstrom, and prints one row
//! for each. A test that cannot be read does not stop the others.

use std::path::Path;
use std::process::ExitCode;

use hearsay_checkers::{Judgement, UnknownChecker, find};
use hearsay_engine::exit::{EXIT_USAGE, Outcome};
use hearsay_report::counted;
use serde::Serialize;

use super::check::CheckArgs;
use super::check_file;
use super::jepsen_store::{Comparison, Listing, StoredTest, has_history};
use crate::cli::output::{announce, announce_wrapped, print_json, print_result, report_usage_error};

/// The result, as `--json` prints it.
#[derive(Debug, Serialize)]
struct Table {
    found: Judgement,
    exit_code: u8,
    notes: Vec<String>,
    stores: Vec<Row>,
}

/// The result for one test.
#[derive(Debug, Serialize)]
struct Row {
    path: String,
    found: Judgement,
    exit_code: u8,
    /// The models that were required. Of models that are ordered, only the strongest is listed.
    models: Vec<String>,
    stored: Option<Comparison>,
    /// The reason why the history was not checked.
    error: Option<String>,
}

impl Row {
    fn check(args: &CheckArgs, test: &Path) -> Row {
        let args = CheckArgs { paths: vec![test.to_owned()], json: false, ..args.clone() };
        let path = test.display().to_string();
        let checked = if has_history(test) {
            check_file::check_one_of_many(&args).map_err(|error| (EXIT_USAGE, error))
        } else {
            Err((Outcome::Unknown.exit_code(), "The history is missing or empty.".to_owned()))
        };

        match checked {
            Ok(result) => {
                let models = result.required_models();
                Row {
                    path,
                    found: result.found,
                    exit_code: result.exit_code,
                    models,
                    stored: result.stored,
                    error: None,
                }
            }
            Err((exit_code, error)) => {
                let stored = StoredTest::of(&args.paths).and_then(|test| test.compare(None));
                Row { path, found: Judgement::Unknown, exit_code, models: Vec::new(), stored, error: Some(error) }
            }
        }
    }

    fn label(&self) -> String {
        if self.exit_code == EXIT_USAGE { "unreadable".to_owned() } else { self.found.to_string() }
    }

    fn difference(&self) -> Option<&str> {
        self.stored.as_ref()?.difference.as_deref()
    }

    /// The first line of the error without the directory, or else the difference.
    fn remark(&self) -> Option<&str> {
        let Some(error) = &self.error else { return self.difference() };
        error.strip_prefix(&self.path).unwrap_or(error).trim_start_matches(['/', '\\']).lines().next()
    }
}

/// Checks the tests, and prints each row as soon as it is known.
pub(super) fn run(args: &CheckArgs, listing: &Listing) -> ExitCode {
    if let Err(error) = validate(args, listing) {
        return report_usage_error(&error);
    }

    let print_row = |[ours, stored, models, test]: [&str; 4]| {
        announce(&format!("{ours:<10}  {stored:<10}  {models:<25}  {}\n", test.replace('\n', "\\n")));
    };
    announce(&format!(
        "hearsay check of {}, commit {}\n\n",
        counted(listing.tests.len() as u64, "test"),
        hearsay_engine::commit()
    ));
    print_row(["verdict", "stored", "models", "test"]);

    let mut rows = Vec::new();
    let mut footnotes = Vec::new();
    for test in &listing.tests {
        let row = Row::check(args, test);
        let reference = row.remark().map_or_else(String::new, |text| format!(" [{}]", footnote(&mut footnotes, text)));
        let models = if row.models.is_empty() { "-".to_owned() } else { row.models.join(",") };
        let stored = row.stored.as_ref().map_or("-", Comparison::label);
        print_row([&row.label(), stored, &models, &format!("{}{reference}", row.path)]);
        rows.push(row);
    }

    let table = Table::new(rows, listing.runs);
    if args.json {
        print_json(&table);
    } else {
        let footnotes = footnotes.iter().zip(1..).map(|(text, number)| format!("[{number}] {text}"));
        announce("\n");
        for line in footnotes.chain(table.notes.iter().cloned()) {
            announce_wrapped(&format!("{line}\n"));
        }
        print_result(&table.summary());
    }
    ExitCode::from(table.exit_code)
}

/// Refuses the options that would fail for every test, or that concern a single history.
fn validate(args: &CheckArgs, listing: &Listing) -> Result<(), String> {
    if args.models.strongest || args.models.svg.is_some() || args.html.is_some() || args.known.is_some() {
        return Err(format!(
            "--strongest, --svg, --html and --known do not apply to a directory of tests\nhelp: name one test, such as {}",
            listing.tests[0].display()
        ));
    }
    match args.model.iter().find(|name| find(name).is_none()) {
        Some(name) => Err(UnknownChecker { name: name.clone() }.to_string()),
        None => Ok(()),
    }
}

/// Returns the number of the footnote with this text, and adds the footnote if it is new.
fn footnote(footnotes: &mut Vec<String>, text: &str) -> usize {
    1 + footnotes.iter().position(|known| known == text).unwrap_or_else(|| {
        footnotes.push(text.to_owned());
        footnotes.len() - 1
    })
}

impl Table {
    /// Combines the rows. A violation outranks an unreadable history, which outranks `unknown`.
    fn new(stores: Vec<Row>, skipped_runs: u64) -> Table {
        let worst = stores.iter().max_by_key(|row| (row.found == Judgement::Violated, row.exit_code));
        let Row { found, exit_code, .. } = *worst.expect("a listing without tests has no table");

        let skipped =
            format!("Skipped {} that Hearsay stored. Use `hearsay runs` to list runs.", counted(skipped_runs, "run"));
        Table { found, exit_code, notes: Vec::from_iter((skipped_runs > 0).then_some(skipped)), stores }
    }

    fn summary(&self) -> String {
        let counts = ["holds", "violated", "unknown", "unreadable"]
            .map(|label| format!("{label} {}", self.stores.iter().filter(|row| row.label() == label).count()));
        let differing = self.stores.iter().filter(|row| row.difference().is_some()).count();
        format!(
            "Tests: {}. Differences from the stored verdict: {differing}.\nverdict: {} (exit code {}); check one test to see \
             its explanation\n",
            counts.join(", "),
            self.found,
            self.exit_code
        )
    }
}
