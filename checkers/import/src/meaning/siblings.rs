//! Detects registers whose reads list their current values, which the models would take for sets.

use super::absence::observed;
use super::edits::{Edits, by_key};
use crate::fields::functions::is_write;
use hearsay_history::History;
use hearsay_history::recording::pairing::RecordedOperation;
use hearsay_history::util::text::shell_quoted;
use hearsay_models::checker::read_results::collects_writes;

/// Makes violations uncertain if writes seem to replace each other: the last reads lack at least a
/// quarter of all values.
pub(super) fn doubt<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    let Some(write) = operations.iter().find(|it| is_write(it.f()) && (it.key().is_some() || it.f() == "put")) else {
        return;
    };
    if !collects_writes(&History::of(edits.recording)) {
        return;
    }

    let mut written = 0;
    let mut kept = 0;
    for operations in by_key(operations) {
        let Some(read) = operations.iter().rfind(|it| observed(it).is_some()) else { continue };
        written += operations.iter().filter(|it| is_write(it.f()) && it.is_ok() && it.ended < Some(read.began)).count();
        kept += read.value().items().map_or(0, <[_]>::len);
    }

    if kept * 4 <= written * 3 {
        let name = edits.source.spellings(write.f())[0];
        let option = shell_quoted(&format!("functions.{name}=add"));
        edits.changes.caveat = Some(format!(
            "Reads return lists, which may be the siblings of a register, and a log of siblings has no model. If \
             `{name}` adds an element to a set, add `--assume {option}`."
        ));
    }
}
