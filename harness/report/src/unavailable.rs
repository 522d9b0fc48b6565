//! Names the kinds of faults that the machine could not inject, at the end of a verdict line.

use std::collections::BTreeSet;

use hearsay_engine::UnavailableFaults;

pub(crate) const HEADING: &str = "Unavailable faults";
const REQUIRED: &str = "The run cannot pass without these faults. `hearsay doctor` shows how to get a missing device. To \
    test without them, list them under `faults.optional` and omit --require-faults.";

/// Returns the sentences of the section: the reason for each kind, and the effect on the verdict.
pub(crate) fn sentences(unavailable: &UnavailableFaults) -> impl Iterator<Item = &str> {
    let effect = unavailable.failure().map(|_| REQUIRED);
    unavailable.kinds.iter().map(|fault| fault.explanation.as_str()).chain(effect)
}

/// Returns the [`clause`] for one run.
pub(crate) fn unavailable_in_run(unavailable: &UnavailableFaults) -> String {
    clause(unavailable.kinds.iter().map(|fault| fault.kind.as_str()).collect())
}

/// Returns a clause such as `; could not inject: links, power-cut`, or an empty string.
pub(crate) fn clause(kinds: BTreeSet<&str>) -> String {
    if kinds.is_empty() { String::new() } else { format!("; could not inject: {}", Vec::from_iter(kinds).join(", ")) }
}
