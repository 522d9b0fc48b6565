//! Detects a misspelled argument of `--stop-on`, which would never match, so the runs would not stop.

use hearsay_checkers::transactions::Anomaly;
use hearsay_checkers::{checkers, nearest};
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

/// The kinds of violation other than the anomalies of transactions.
const KINDS: &str = "G2 acquired-twice append-order asymmetric causal-reverse contradiction corrupt-reply created \
    cyclic-causal-order disagreement disconnected duplicate duplicated ended-by-itself equal-no-longer equal-token \
    failed-write-kept failed-write-read falling-token final-read-differs flawed-tables former-member hints-left \
    impossible-sum inconsistent-offsets initial-read int-nonmonotonic-poll int-nonmonotonic-send int-poll-skip \
    int-send-skip log-too-long long-fork lost lost-append lost-sibling lost-update lost-write low-success misplaced \
    missed-change missed-delete missing missing-at-origin missing-balance missing-member negative-balance no-order \
    nonmonotonic-poll nonmonotonic-send not-2-atomic not-empty not-equal not-first not-held not-linearizable \
    not-on-top not-sequential other-answer other-order out-of-order out-of-range outage over-limit overlap poll-skip \
    precommitted-read read-before-write repeated replicas-change replicas-differ resurrected resurrection \
    revision-went-back revived second-exchange self stale stale-read thin-air too-early too-high too-large too-low \
    too-many-permits too-stale twice two-holders two-leaders undetected unexpected unexpected-account \
    unexpected-delete unknown unseen unwritten unwritten-value vanished version-of-two-values version-order \
    version-written-twice wrong-balance wrong-result wrong-sum wrong-total \
    lost-replica no-service not-ready unavailable-key unavailable-node";

/// The beginnings of the names that contain a counter, a log pattern or a panic message.
const PREFIXES: [&str; 4] = ["too-many-", "too-few-", "logged-", "a node died"];

/// Returns a message with the nearest known name, unless the argument names a checker, a kind of
/// violation, both, or a problem of the run.
pub fn stop_on_warning(argument: &str) -> Option<String> {
    let anomalies: Vec<String> = Anomaly::all().iter().map(Anomaly::to_string).collect();
    let kinds = || KINDS.split(' ').chain(anomalies.iter().map(String::as_str)).chain(["not violated"]);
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
    fn the_kinds_in_the_source_of_the_checkers_are_accepted() {
        let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR"));
        let mut pending = vec![root.join("../../checkers/src"), root.join("../engine/src")];
        while let Some(path) = pending.pop() {
            let entries = std::fs::read_dir(&path).into_iter().flatten().flatten();
            let shipped = entries.filter(|entry| !entry.file_name().to_string_lossy().contains("test"));
            pending.extend(shipped.map(|entry| entry.path()));

            let text = std::fs::read_to_string(&path).unwrap_or_default();
            let code: String = text.split("mod tests {").next().unwrap().split_whitespace().collect();
            for before in [".found(\"", "{kind:\"", "::violated(\"", "violations.push((\"", ".add(\""] {
                for kind in code.split(before).skip(1).filter_map(|rest| rest.split('"').next()) {
                    assert_eq!(stop_on_warning(kind), None, "add the kind in {} to KINDS", path.display());
                }
            }
        }
    }

    #[test]
    fn a_misspelled_finding_is_reported() {
        for good in [
            "stale-read",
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
