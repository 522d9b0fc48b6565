//! Golden tests of every model's verdicts and exact explanations, on small readable cases.
//!
//! `tests/golden` has one file per checker, in the format of `hearsay_checkers::dsl`. Each case
//! ends with the expected result (`=> holds`) and explanation. A line `options {..}` sets options.

use std::fmt::Write as _;
use std::path::Path;

use hearsay_checkers::{CheckOptions, Judgement, Reason, checkers, dsl, judge};

/// Returns the file with each case's expectation replaced by the checker's actual output.
fn actual_output(model: &str, text: &str) -> String {
    let mut out = String::new();
    for (number, case) in text.split("\n---\n").enumerate() {
        let input = case.split("\n=>").next().unwrap();
        let (options, lines): (Vec<&str>, Vec<&str>) = input.lines().partition(|line| line.starts_with("options "));
        let options = options.first().map_or_else(CheckOptions::default, |line| {
            serde_json::from_str(line.trim_start_matches("options ")).unwrap_or_else(|error| panic!("{line}: {error}"))
        });
        let case = dsl::case(&lines.join("\n")).unwrap_or_else(|error| panic!("case {number}: {error}\n{input}"));
        let verdict = judge(&case, &[model], &options).unwrap().remove(0);
        let of_kinds: u64 = verdict.kinds.iter().map(|kind| kind.count).sum();
        let violated = verdict.judgement == Judgement::Violated;
        assert!((1..=verdict.violations).contains(&of_kinds) == violated, "{:?}\n{input}", verdict.kinds);
        // An unknown verdict has exactly one reason, and a definite verdict has none.
        let reasons = verdict.evidence.keys().filter(|name| Reason::find(name).is_some()).count();
        let unknown = verdict.judgement == Judgement::Unknown;
        assert!((reasons, verdict.reason().is_some()) == (usize::from(unknown), unknown), "{verdict:?}\n{input}");
        if number > 0 {
            out.push_str("\n---\n");
        }
        let liveness = if verdict.liveness { " (liveness)" } else { "" };
        write!(out, "{input}\n=> {}{liveness}, {} found", verdict.judgement, verdict.violations).unwrap();
        for sentence in &verdict.explanation {
            write!(out, "\n   {sentence}").unwrap();
        }
    }
    out + "\n"
}

/// The models that the registry must contain.
const MODELS: &str = "read-your-writes monotonic-reads monotonic-writes writes-follow-reads pram monotonic-quorum-reads \
    causal causal-convergence causal-memory sequential regular safe linearizable two-atomic staleness convergence \
    acknowledged-writes set set-full counter queue total-queue unique-ids bank long-fork broadcast views availability \
    read-uncommitted read-committed read-atomic snapshot-isolation serializable strict-serializable";

#[test]
fn every_required_model_and_golden_file_has_a_checker() {
    let known: Vec<&str> = checkers().iter().map(|checker| checker.name).collect();
    for model in MODELS.split_whitespace() {
        assert!(known.contains(&model), "{model} has no checker");
    }
    for entry in std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("golden")).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        assert!(known.contains(&name), "{} belongs to no checker", path.display());
    }
    let mut once = known.clone();
    once.sort_unstable();
    once.dedup();
    assert_eq!(once.len(), known.len(), "a name is registered twice");
}

#[test]
fn every_checker_matches_its_golden_file() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("golden");
    for checker in checkers() {
        let is_sentence = |text: &str| text.len() > 20 && text.ends_with('.');
        let is_source = |text: &str| text.contains("Jepsen") || text.contains("19") || text.contains("20");
        assert!(is_sentence(checker.meaning), "{}: `{}` is not a definition", checker.name, checker.meaning);
        assert!(is_source(checker.source), "{}: `{}` is not a source", checker.name, checker.source);
        let path = directory.join(checker.name).with_extension("txt");
        let expected = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        for judgement in ["=> holds", "=> violated", "=> unknown"] {
            assert!(expected.contains(judgement), "{}: no case for `{judgement}`", path.display());
        }
        let actual = actual_output(checker.name, expected.trim_end());
        if std::env::var_os("UPDATE_GOLDEN").is_some() {
            std::fs::write(&path, &actual).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
            continue;
        }
        let difference =
            expected.lines().zip(actual.lines()).zip(1..).find(|((expected, actual), _)| expected != actual);
        if let Some(((expected, actual_line), line)) = difference {
            panic!(
                "{}:{line}\nexpected: {expected}\nsaid:     {actual_line}\n\nall it says:\n{actual}",
                path.display()
            );
        }
        assert_eq!(expected, actual, "{}", path.display());
    }
}
