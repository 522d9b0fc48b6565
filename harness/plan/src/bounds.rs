//! What campaigns, subjects and plans all keep to: how large they may be, and what they may be called.

use hearsay_faults::reading::Shape;

/// Most nodes of a cluster.
pub const NODES_MAX: u16 = 10_000;

/// Most nodes that are run as processes; more are only simulated.
pub const PROCESSES_MAX: u16 = 250;

/// Most faults of a plan. More than fit into an hour of faults that are long enough to matter.
pub const FAULTS_MAX: usize = 2_000;

const NAME_LENGTH_MAX: usize = 64;

/// The names that [`is_campaign_name`] accepts.
pub(crate) const NAME: Shape =
    Shape::Pattern { label: NAMES_ALLOWED, regex: "^[a-z0-9][a-z0-9-]{0,63}$", example: "my-name" };
pub(crate) const NAMES_ALLOWED: &str = "1 to 64 lowercase letters, digits and hyphens";

/// Whether a campaign may be called so. It names a directory, too.
pub fn is_campaign_name(name: &str) -> bool {
    let plain = |c: u8| c.is_ascii_lowercase() || c.is_ascii_digit() || c == b'-';
    (1..=NAME_LENGTH_MAX).contains(&name.len()) && name.bytes().all(plain) && !name.starts_with('-')
}
