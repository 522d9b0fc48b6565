//! Names the kinds of faults that the machine could not inject, at the end of a verdict line.

use std::collections::BTreeSet;

use hearsay_engine::report::JudgedVerdict;
use hearsay_engine::unavailable::unavailable_faults;

/// Returns the [`clause`] for the verdicts of one run.
pub(crate) fn unavailable_in_run(verdicts: &[JudgedVerdict]) -> String {
    clause(unavailable_faults(verdicts).map(|(kind, _)| kind).collect())
}

/// Returns a clause such as `; could not inject: links, power-cut`, or an empty string.
pub(crate) fn clause(kinds: BTreeSet<&str>) -> String {
    if kinds.is_empty() { String::new() } else { format!("; could not inject: {}", Vec::from_iter(kinds).join(", ")) }
}
