//! Detects a misspelled argument of `--stop-on`, which would never match, so the runs would not stop.

use hearsay_checkers::transactions::Anomaly;
use hearsay_checkers::{Kind, checkers, nearest};
use hearsay_workloads::{ASSERTIONS, COMMAND, LIMITS, RESTARTS};

use super::findings::problem_names;

/// The checkers that are not in the registry, because they do not read the history.
const OTHER_CHECKERS: [&str; 11] = [
    ASSERTIONS,
    COMMAND,
    LIMITS,
    RESTARTS,
    "forbidden-logs",
    "lost-writes",
    "membership",
    "model-program",
    "preload",
    "recovery",
    "steps",
];

/// The beginnings of the names that contain a counter, a log pattern or a panic message.
const PREFIXES: [&str; 5] = ["excess-", "too-many-", "too-few-", "logged-", "a node died"];

/// Returns a message with the nearest known name, unless the argument names a checker, a kind of
/// violation, both, or a problem of the run.
pub fn stop_on_warning(argument: &str) -> Option<String> {
    let anomalies: Vec<String> = Anomaly::all().iter().map(Anomaly::to_string).collect();
    let kinds =
        || Kind::ALL.iter().map(|kind| kind.name()).chain(anomalies.iter().map(String::as_str)).chain(["not violated"]);
    let checkers = || checkers().iter().map(|checker| checker.name).chain(OTHER_CHECKERS);
    let all = || kinds().chain(checkers()).chain(problem_names().map(|name| -> &str { name }));
    let has_prefix = |name: &str| PREFIXES.iter().any(|prefix| name.starts_with(prefix));
    if has_prefix(argument) || all().any(|name| name == argument) {
        return None;
    }
    let (unknown, suggestion) = match argument.split_once(": ") {
        Some((checker, _)) if !checkers().any(|name| name == checker) => (checker, nearest(checker, checkers())),
        // The user names the tests and the assertions.
        Some((ASSERTIONS | COMMAND, _)) => return None,
        Some((_, kind)) if has_prefix(kind) || kinds().any(|name| name == kind) => return None,
        Some((_, kind)) => (kind, nearest(kind, kinds())),
        None => (argument, nearest(argument, all())),
    };
    let help = suggestion.map_or_else(
        || "give a model from `hearsay list --all`, a kind such as stale-read, or \"model: kind\"".to_owned(),
        |name| format!("did you mean `{name}`?"),
    );
    Some(format!("--stop-on: `{unknown}` is not a known model or kind of finding\nhelp: {help}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelled_finding_is_reported() {
        for good in [
            "stale-read",
            "too-often-stale",
            "excess-dot-log",
            "G-single-realtime",
            "linearizable",
            "linearizable: stale-read",
            "convergence: not violated",
            "forbidden-logs: logged-panic",
            "command: test_shop.py::test_totals",
            "too-many-hints-dropped",
            "a fault did not take effect",
            "a node died: index # is out of bounds",
        ] {
            assert_eq!(stop_on_warning(good), None);
        }
        for (bad, help) in [
            ("stale-raed", "did you mean `stale-read`?"),
            ("linearisable: stale-read", "did you mean `linearizable`?"),
            ("linearizable: stale_read", "did you mean `stale-read`?"),
            ("linearizable: frobnicate", "hearsay list"),
            ("frobnicate", "hearsay list"),
        ] {
            assert!(stop_on_warning(bad).unwrap().contains(help), "{bad}");
        }
    }
}
