//! Interprets the JUnit cases of Deno, which lists a test and each of its steps as separate cases.

use std::collections::BTreeSet;

use super::events::{Events, Kind};
use super::summaries::compile;

/// The files of `@std/testing/bdd` and `node:test`, which run a test and its fixtures as one function.
const FRAMEWORKS: [&str; 2] = ["/_test_suite.ts", "ext:deno_node/testing.ts"];
/// The starts of the messages that do not come from the body of a test. `hooks/deno.mjs` makes fixtures asynchronous.
const OUTSIDE_TEST: [&str; 2] = ["Uncaught (in promise) ", "Uncaught Error: Test case attempted to exit"];

pub(super) struct Case {
    pub(super) kind: Kind,
    /// The file that defines the case. A step can have another file than its parent.
    pub(super) file: String,
    pub(super) name: String,
    pub(super) message: String,
}

pub(super) fn read_cases(cases: &[Case], events: &mut Events) {
    let names = cases.iter().map(|case| case.name.as_str());
    let parents = BTreeSet::from_iter(names.flat_map(|name| name.match_indices(" > ").map(|(end, _)| &name[..end])));
    let failed_steps = compile(r"\A\d+ test steps? failed");
    let assertion = compile(r"^(Uncaught (\(in promise\) )?|Caused by: )\w*AssertionError\b");
    for Case { kind, file, name, message } in cases {
        let reason = message.trim_start_matches("Uncaught ").trim_start_matches("(in promise) ");
        match kind {
            // A parent passes even if all its steps are ignored.
            Kind::Passed if parents.contains(name.as_str()) => {}
            Kind::Passed | Kind::Skipped => events.add(*kind, &format!("{file} > {name}"), ""),
            _ if failed_steps.is_match(message) => {}
            _ if assertion.is_match(message) => events.add(Kind::Failed, name, reason),
            _ if OUTSIDE_TEST.iter().any(|it| message.starts_with(it)) => events.add(Kind::Broken, name, reason),
            _ if FRAMEWORKS.iter().any(|it| file.ends_with(it)) => events.add_unattributed(name, reason),
            _ => events.add(*kind, name, reason),
        }
    }
}

/// Reads the errors outside tests, such as those of `afterAll`, which the JUnit report omits.
pub(super) fn read_uncaught_errors(output: &str, events: &mut Events) {
    let Some((_, errors)) = output.rsplit_once("\n ERRORS \n") else { return };
    for error in compile(r"^(.+) \(uncaught error\)\nerror: (?:\(in promise\) )?(.*)").captures_iter(errors) {
        let kind = if error[2].starts_with("AssertionError") { Kind::Failed } else { Kind::Broken };
        events.add(kind, &error[1], &error[2]);
    }
}
