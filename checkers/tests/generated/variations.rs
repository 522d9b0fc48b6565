//! Checks random variations of the golden cases, which lie near the boundaries of each model's rules.

use std::path::Path;

use hearsay_checkers::{Case, CheckOptions, checkers, dsl, judge};

use super::edits::{edit_case, pick};
use super::snapshot::Snapshot;

const VARIATIONS_PER_MODEL: u64 = 100;

/// Returns the cases of a golden file, without their comments and expectations.
fn golden_inputs(model: &str) -> Vec<String> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("golden/{model}.txt"));
    let input = |case: &str| {
        let lines = case.lines().take_while(|line| !line.starts_with("=>"));
        lines.filter(|line| !line.starts_with('#')).collect::<Vec<_>>().join("\n")
    };
    std::fs::read_to_string(path).unwrap().split("\n---\n").map(input).collect()
}

/// Returns `None` if an edit has made the case invalid.
fn parse(text: &str) -> Option<(Case, CheckOptions)> {
    let (options, lines): (Vec<&str>, Vec<&str>) = text.lines().partition(|line| line.starts_with("options "));
    let options = options.first().map_or("{}", |line| line.trim_start_matches("options "));
    Some((dsl::case(&lines.join("\n")).ok()?, serde_json::from_str(options).ok()?))
}

#[test]
fn variations_of_the_golden_cases_keep_their_verdicts() {
    let mut snapshot = Snapshot::new();
    for checker in checkers() {
        let inputs = golden_inputs(checker.name);
        for number in 0..VARIATIONS_PER_MODEL {
            let mut seed = number;
            let text = (0..=number % 3).fold(pick(&mut seed, &inputs), |text, _| edit_case(&mut seed, &text));
            let Some((case, options)) = parse(&text) else { continue };

            snapshot.note("histories", &text);
            snapshot.add(&judge(&case, &[checker.name], &options).unwrap()[0]);
        }
    }

    snapshot.assert_unchanged("variations");
}
