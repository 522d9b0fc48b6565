//! Display labels for the names under which findings are stored.
//!
//! The stored names are keys in shard results and in files of known findings, so they cannot
//! change.

/// Returns the label of a check or of a kind of finding. Most names are their own label.
pub(super) fn label(stored: &str) -> &str {
    match stored {
        "a fault never bit" => "a fault did not take effect",
        "the cluster was not whole again after the faults" => "a recovery was not verified",
        "a node died" => "a node exited unexpectedly",
        "marks were never hit" => "required coverage probes were not hit",
        "not violated, though expected" => "the expected violation was not found",
        "the run did not end" => "the run did not finish",
        "did not end" => "did not finish",
        "nothing ran" => "too few runs",
        "no time" => "out of time",
        other => other,
    }
}
