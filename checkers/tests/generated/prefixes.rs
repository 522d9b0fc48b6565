//! Checks that more operations never turn a violation into a pass.
//!
//! An operation that is open at the end of a prefix is indeterminate there, so a later event can only narrow the
//! executions that explain the prefix. The models in [`EXCEPTIONS`] judge the end of a history instead.

use hearsay_checkers::{Case, CheckOptions, Judgement, doubt_fencing_tokens, dsl, judge, models_of};

/// The models whose violations a longer history can withdraw, each with the reason.
pub(super) const EXCEPTIONS: [(&str, &str); 7] = [
    ("sequential", "without real time, a later write can precede an earlier read"),
    ("set-full", "an element that seems lost is only stale if a later read has it"),
    ("set", "only the last read counts"),
    ("eventual", "only the last read of each node counts"),
    ("total-queue", "a later dequeue can return a missing element"),
    ("convergence", "it examines the final state"),
    ("acknowledged-writes", "it examines the final state"),
];
/// The number of prefixes that are checked for each history.
const CUTS: usize = 4;

fn judgement(case: &Case, model: &str, options: &CheckOptions) -> Judgement {
    judge(case, &[model], options).unwrap()[0].judgement
}

/// Returns the prefixes of a history whose events are sorted by time. No prefix ends between tied events.
fn prefixes(text: &str) -> Vec<String> {
    let lines = Vec::from_iter(text.lines());
    let time = |line: &str| line.strip_prefix("{:time ")?.split(' ').next().map(str::to_owned);
    let ends = Vec::from_iter(
        (1..lines.len()).filter(|end| time(lines[end - 1]).is_some_and(|it| Some(it) != time(lines[*end]))),
    );
    let chosen = ends.iter().rev().step_by(ends.len().div_ceil(CUTS).max(1));
    chosen.map(|end| lines[..*end].join("\n")).collect()
}

/// Checks the prefixes of a history against each of the `models` that holds for all of it.
pub(super) fn check(text: &str, models: &[&str], options: &CheckOptions) {
    let Ok(entire) = dsl::case(text) else { return };
    let is_safety = |model: &&&str| EXCEPTIONS.iter().all(|(exception, _)| exception != *model);
    let holding =
        models.iter().filter(is_safety).filter(|model| judgement(&entire, model, options) == Judgement::Holds);
    for model in holding {
        for prefix in prefixes(text) {
            let Ok(case) = dsl::case(&prefix) else { continue };
            let verdict = &judge(&case, &[model], options).unwrap()[0];
            // A later delete without a version can show that the versions restart, so that they order nothing.
            if verdict.evidence.get("keys_by_version") > Some(&0.0) && text.contains(":delete") {
                continue;
            }
            assert_ne!(verdict.judgement, Judgement::Violated, "{verdict:?}\nin\n{prefix}\nbut not in\n{text}");
        }
    }
}

#[test]
fn more_decreases_do_not_hide_broken_fencing_tokens() {
    let hold = |turn: usize| {
        let token = 10 + 10 * (turn % 2) + turn / 2;
        format!("0 :invoke :acquire nil\n0 :ok :acquire {token}\n0 :invoke :release nil\n0 :ok :release nil\n")
    };
    for count in 3..30 {
        let case = dsl::case(&String::from_iter((0..count).map(hold))).unwrap();
        let mut verdicts = judge(&case, &models_of(&case), &CheckOptions::default()).unwrap();
        verdicts.extend(doubt_fencing_tokens(&case));
        assert!(verdicts.iter().any(|verdict| verdict.judgement != Judgement::Holds), "{count} acquires");
        assert_eq!(judgement(&case, "fenced-lock", &CheckOptions::default()), Judgement::Violated);
    }
}

#[test]
fn more_repeated_versions_do_not_hide_broken_versions() {
    let event = |kind: &str, f: &str, value: usize, version: usize| {
        let version = if kind == "ok" { format!(" :version {version}") } else { String::new() };
        format!("{{:process 0 :type :{kind} :f :{f} :value {value}{version}}}\n")
    };
    for count in 2..20 {
        let operations = (1..=count).map(|value| ("write", value, 1 + value / 10)).chain([("read", count, 9)]);
        let events = operations.flat_map(|(f, value, version)| ["invoke", "ok"].map(|it| event(it, f, value, version)));
        let case = dsl::case(&String::from_iter(events)).unwrap();
        assert_ne!(judgement(&case, "linearizable", &CheckOptions::default()), Judgement::Holds, "{count} writes");
    }
}
