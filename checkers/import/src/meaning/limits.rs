//! Moves the limit of each scan from its own field into the argument, where the `scans` model expects it.

use super::edits::Edits;
use crate::fields::marks::Mark;
use hearsay_history::recording::pairing::RecordedOperation;

pub(super) fn attach<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    for scan in operations.iter().filter(|operation| operation.f() == "scan") {
        if let Some(limit) = Mark::Limit.of(scan) {
            edits.record(scan.invocation).value = limit.clone();
        }
    }
}
