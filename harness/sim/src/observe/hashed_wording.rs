//! Keeps run hashes independent of changes to the wording of fault messages.
//!
//! The run hash covers every line of `faults.jsonl`, including its free text, and a released hash
//! must stay reproducible. Each reworded phrase is therefore translated back to its released
//! wording before the line is hashed.
//!
//! To reword a phrase that can appear in `faults.jsonl`, keep the order of its placeholders and add
//! the changed fragments to [`REWORDED`]. A fragment must be specific enough that it occurs in no
//! other message.

use std::borrow::Cow;

/// Pairs of a current fragment and the released fragment that is hashed in its place.
const REWORDED: &[(&str, &str)] = &[
    // The nemesis.
    (r#""text":"recovered "#, r#""text":"whole again "#),
    (r#""text":"recovery not verified "#, r#""text":"not proven by the cluster: "#),
    (r#""text":"skipped: "#, r#""text":"left out: "#),
    (r#""text":"not injected: "#, r#""text":"not made, "#),
    (" out of service\"", " away\""),
    (" had already left the cluster permanently", " had left the cluster for good before"),
    // Reasons why the cluster has not recovered.
    (" s of waiting: ", " s still: "),
    ("clients cannot reach ", "clients do not reach "),
    (" did not report its status (", " gives no status ("),
    (" has marked ", " holds "),
    (" as down", " for dead"),
    (" is down in the middle of its ring change", " is away, in the middle of its change of the ring"),
    (" has not exited", " has not ended"),
    (" did not report its ring (", " does not tell its ring ("),
    (" sees it", " knows"),
    (" has not yet verified ", " has not made sure of "),
    (" disagree about the ring's members", " know different members"),
    ("it sent a response of the wrong type", "it gave another request's answer"),
    ("its process is not running", "it does not run"),
    // Evidence from the simulator's fault primitives.
    (" started; start number ", " starts, start "),
    (" unsynced batches were lost and ", " batches that were not synced yet are lost, "),
    (" reached the disk.", " made it."),
    (" shut down gracefully ", " ended "),
    (" us after the request, with ", " us after it was asked to, with "),
    (" was already paused.", " stood still already."),
    (" has been paused.", " stands still."),
    (" events are queued.", " events wait."),
    (" degraded directed pairs belong to this fault.", " bad directed pairs."),
    ("No degraded link remains.", "No link is bad any more."),
    (" pairs of other faults remain degraded.", " pairs of other faults are bad."),
    ("so its power could not be cut.", "so there was nothing to cut off."),
    (" were corrupted by the fault.", " were changed."),
    // Evidence from the faults themselves.
    (" because another fault is active on it.", ", another fault holds it."),
    (
        " rejected its corrupted store and was given an empty disk.",
        " refused its damaged store, and gets an empty disk.",
    ),
    (
        " is serving: it does not need the corrupted data, or has not noticed.",
        " serves: what was damaged is nothing that it needs, or not noticed.",
    ),
    ("Every sync fails with EIO from this point on.", "From now on every sync is refused."),
    (" was still running and had to be killed.", " was still running, and is killed."),
    (" syncs failed with EIO.", " syncs refused."),
    ("Every write fails with ENOSPC from this point on.", "From now on no write finds room."),
    (" writes failed with ENOSPC; ", " writes refused; "),
    (" nodes exited as a result.", " nodes ended by themselves."),
    ("A ring change is not undone.", "Nothing is to be undone."),
    ("No pair should remain blocked.", "Nothing is to be blocked any more."),
    (" pairs of other partitions should remain blocked.", " pairs of other partitions are to be blocked."),
    (" has been resumed.", " goes on."),
    (" could not be resumed.", " does not go on."),
    (" was asked to leave permanently.", " was told to leave for good."),
    (" did not start to leave: ", " does not leave: "),
    (" answered with the wrong type of response.", " gave another request's answer."),
    (" us on average, the fastest ", " us each, the quickest "),
    (" syncs before the fault took ", " syncs before took "),
    (" syncs during the fault took ", " syncs meanwhile took "),
    (" had an offset of ", " showed "),
    (" before the fault and has ", " before, and now "),
    (" was the planned skew; the measurement error is ", " of difference were planned; known to "),
    (" did not report its clock: ", " did not say what its clock shows: "),
    (" was not asked for its clock.", " was not asked what its clock shows."),
    (", with a measurement error of ", ", known to "),
    (" did not report its clock (", " does not say what its clock shows ("),
    (" packets entered the degraded links: ", " packets came to the bad links: "),
    (" delayed (median ", " held (half of them for "),
    (", 99th percentile ", ", 99 % for "),
    (" were reordered.", " overtook others."),
    (" according to ", " for "),
];

/// Returns a line of `faults.jsonl` in the wording that is hashed.
pub(crate) fn released_wording(line: &str) -> Cow<'_, str> {
    let mut line = Cow::Borrowed(line);
    for (current, released) in REWORDED {
        if line.contains(current) {
            line = Cow::Owned(line.replace(current, released));
        }
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_with_several_reworded_phrases_is_hashed_as_released() {
        let current = r#"{"text":"recovery not verified after 20 s of waiting: n1 has marked n2 as down"}"#;
        let released = r#"{"text":"not proven by the cluster: after 20 s still: n1 holds n2 for dead"}"#;
        assert_eq!(released_wording(current), released);
    }

    #[test]
    fn no_pair_interferes_with_another() {
        for (current, released) in REWORDED {
            assert_eq!(released_wording(current), *released);
            assert_eq!(released_wording(released), *released);
        }
    }
}
