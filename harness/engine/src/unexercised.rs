//! Finds the kinds of operation that never succeeded in a run.
//!
//! A system that rejects every compare-and-set is trivially linearizable. Such a run has not tested
//! the operation, so it is not a pass.

use std::collections::BTreeMap;

use hearsay_checkers::{Case, Outcome};

use crate::report::{Problem, ProblemKind};

#[derive(Default)]
struct Attempts {
    count: u64,
    has_succeeded: bool,
    last_error: Option<String>,
}

/// Returns one problem for each kind of operation that was attempted and never succeeded.
pub(crate) fn unexercised_operations(case: &Case) -> Vec<Problem> {
    let mut kinds: BTreeMap<&str, Attempts> = BTreeMap::new();
    let mut note = |kind, outcome, error: &dyn Fn() -> Option<String>| {
        let attempts = kinds.entry(kind).or_default();
        attempts.count += 1;
        attempts.has_succeeded |= outcome == Outcome::Ok;
        if !attempts.has_succeeded {
            attempts.last_error = error().or(attempts.last_error.take());
        }
    };
    let recording = case.recording.as_ref().filter(|_| case.history.operations.is_empty());
    for operation in recording.and_then(|recording| recording.operations().ok()).iter().flat_map(|paired| &paired.all) {
        let error = || operation.completion?.error.as_ref().map(ToString::to_string);
        note(operation.f(), operation.outcome, &error);
        // Successful read-only transactions must not hide that every transaction that writes failed.
        let steps = operation.argument().items().filter(|_| operation.f() == "txn").unwrap_or_default();
        if let Some(write) = steps.iter().filter_map(|step| step.items()?.first()?.as_name()).find(|f| *f != "r") {
            note(write, operation.outcome, &error);
        }
    }
    for operation in &case.history.operations {
        note(operation.f.as_str(), operation.outcome, &|| operation.error.clone());
    }
    let problem = |(kind, attempts): (&str, Attempts)| {
        let error = attempts.last_error.map_or_else(String::new, |error| format!("; the last error was: {error}"));
        let message =
            format!("no `{kind}` operation succeeded ({} attempted), so it was not tested{error}", attempts.count);
        Problem { kind: ProblemKind::OperationNeverSucceeded, message }
    };
    kinds.into_iter().filter(|(_, attempts)| !attempts.has_succeeded).map(problem).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::recording_of;

    #[test]
    fn read_only_transactions_do_not_count_as_successful_writes() {
        let history = r#"{"time":0,"type":"invoke","process":0,"f":"txn","value":[["r","a",null]]}
{"time":1,"type":"ok","process":0,"f":"txn","value":[["r","a",[]]]}
{"time":2,"type":"invoke","process":0,"f":"txn","value":[["r","a",null],["append","a",1]]}
{"time":3,"type":"fail","process":0,"f":"txn","value":[["r","a",null],["append","a",1]]}
"#;
        let case = Case { recording: Some(recording_of(history.as_bytes()).unwrap()), ..Case::default() };
        let problems = unexercised_operations(&case);
        assert_eq!(problems.len(), 1);
        assert!(problems[0].message.starts_with("no `append` operation succeeded (1 attempted)"));
    }
}
