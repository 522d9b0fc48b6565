//! Decides whether a field is noise next to reads that wait for a store to converge.
//!
//! A short log has too few reads to prove that a field names replicas. The burden of proof is therefore
//! reversed: the field is noise only if time explains the stale reads and the field does not.

use hearsay_support::internal::{SortedMap, SortedSet};

/// A pattern with a lower probability than this is no accident.
const SIGNIFICANCE: f64 = 0.05;

/// A read after the last change of its key.
#[derive(Clone, Copy)]
pub(super) struct Poll {
    /// The number of the field's value.
    pub(super) label: u32,
    pub(super) time: u64,
    /// Whether the result differs from the last result for the key.
    pub(super) is_stale: bool,
}

/// Whether the labels are noise. Each series has the reads of one key at one known node, in order.
pub(super) fn are_noise(series: &[Vec<Poll>]) -> bool {
    series.iter().all(|polls| converges(polls) && !has_stuck_label(polls, SIGNIFICANCE / series.len() as f64))
        && !has_stuck_label(&series.concat(), SIGNIFICANCE)
        && series.iter().filter(|polls| separates_results(polls) || has_schedule(polls)).count() * 2 < series.len()
}

/// Whether the stale reads all come first, and the reader paused after them as it did between them.
/// Without that pause, the last stale read belongs to a round of final reads.
fn converges(polls: &[Poll]) -> bool {
    let Some(first @ 1..) = polls.iter().position(|poll| !poll.is_stale) else { return false };
    let pause = |at: usize| polls[at].time.saturating_sub(polls[at - 1].time);
    polls[first..].iter().all(|poll| !poll.is_stale) && (1..first).all(|at| pause(at) / 4 <= pause(first))
}

/// Whether some label has only stale reads, and more of them than chance allows.
fn has_stuck_label(polls: &[Poll], significance: f64) -> bool {
    let stale_share = polls.iter().filter(|poll| poll.is_stale).count() as f64 / polls.len() as f64;
    let converged = converged_labels(polls);
    let mut probabilities = SortedMap::new();
    for poll in polls.iter().filter(|poll| !converged.contains(&poll.label)) {
        *probabilities.entry(poll.label).or_insert(1.0) *= stale_share;
    }
    probabilities.values().any(|probability| *probability < significance)
}

/// Whether the label alone determines whether a read is stale.
fn separates_results(polls: &[Poll]) -> bool {
    let converged = converged_labels(polls);
    !polls.iter().any(|poll| poll.is_stale && converged.contains(&poll.label))
}

/// Whether the reader visits the labels in rounds, or stays with each label for several reads.
fn has_schedule(polls: &[Poll]) -> bool {
    let distinct = |polls: &[Poll]| SortedSet::from_iter(polls.iter().map(|poll| poll.label)).len();
    let labels = distinct(polls);
    let visits = polls.chunk_by(|one, next| one.label == next.label).count();
    polls.chunks(labels).all(|round| distinct(round) == round.len())
        || (visits == labels && visits + 1 < polls.len())
        || (visits - 1) * 3 < polls.len()
}

fn converged_labels(polls: &[Poll]) -> SortedSet<u32> {
    polls.iter().filter(|poll| !poll.is_stale).map(|poll| poll.label).collect()
}
