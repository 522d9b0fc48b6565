//! Size limits and naming rules that apply to campaigns, subjects and plans.

use hearsay_faults::reading::Shape;

/// The time to wait for convergence if the campaign does not choose one.
pub(crate) const CONVERGE_WITHIN_DEFAULT_MS: u64 = 30_000;

/// The maximum number of nodes in a cluster.
pub const NODES_MAX: u16 = 10_000;

/// The maximum number of nodes that run as processes. Larger clusters can only be simulated.
pub const PROCESSES_MAX: u16 = 250;

/// The largest cluster of Hearsay nodes in which every client uses every node by default. A larger cluster has
/// other defaults for `routing` and `sessions`, and its clients share their connections.
pub const SMALL_CLUSTER_MAX: usize = 12;

/// The maximum number of faults in a plan.
pub const FAULTS_MAX: usize = 2_000;

/// The maximum length of a phase: 24 hours.
pub(crate) const PHASE_MAX_MS: u64 = 86_400_000;

const NAME_LENGTH_MAX: usize = 64;

/// The names that [`is_campaign_name`] accepts.
pub(crate) const NAME: Shape =
    Shape::Pattern { label: NAMES_ALLOWED, regex: "^[a-z0-9][a-z0-9-]{0,63}$", example: "my-name" };
pub(crate) const NAMES_ALLOWED: &str = "1 to 64 lowercase letters, digits and hyphens";

/// Returns whether `name` is a valid campaign name. The name is also used as a directory name.
pub fn is_campaign_name(name: &str) -> bool {
    let is_allowed = |c: u8| c.is_ascii_lowercase() || c.is_ascii_digit() || c == b'-';
    (1..=NAME_LENGTH_MAX).contains(&name.len()) && name.bytes().all(is_allowed) && !name.starts_with('-')
}

/// The maximum number of broadcasts in a run of Hearsay's node. The seed varies their number around its mean.
pub(crate) const BROADCASTS_MAX: u64 = 30_000;
const _: () = assert!(BROADCASTS_MAX + 2_000 < hearsay_core::dissemination::INBOX_MAX as u64);

/// The maximum of `cold_keys`.
pub(crate) const COLD_KEYS_MAX: u64 = 10_000;
/// The length of one round of bare quorums.
pub(crate) const BARE_QUORUM_ROUND_MS: u64 = 2_200;
/// The shortest time for which such a round only serves the clients.
pub const BARE_QUORUM_SERVICE_MS: u64 = 1_300;
pub(crate) const BARE_QUORUM_ROUNDS_MAX: u64 = 200;

/// Returns the time that some rounds of bare quorums take. The reads after the last round need as long as a round.
pub(crate) fn bare_quorums_ms(rounds: u16) -> u64 {
    if rounds == 0 { 0 } else { (u64::from(rounds) + 1) * BARE_QUORUM_ROUND_MS }
}
