//! Cluster options in the metadata, and the rule for merging them.
//!
//! A change increments the version that its node knows. Between concurrent changes with the same
//! version, the higher node ID wins on every node. Each option is thus an independent
//! last-write-wins register with a counter instead of a timestamp.
//!
//! Some names configure the node
//! ([`ClusterConfig::with_option`](crate::config::ClusterConfig::with_option)). Names that begin
//! with `schema.` or `keyspace.` belong to applications and are only replicated.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::common::types::NodeId;
use crate::planted;
use crate::planted::Planted;

/// An option.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct OptionRecord {
    /// Counts the changes of this name.
    pub version: u64,
    /// The node at which the change was made.
    pub origin: NodeId,
    /// The value.
    pub value: String,
}

impl OptionRecord {
    /// Longest name, in bytes.
    pub const NAME_MAX: usize = 64;
    /// Longest value, in bytes.
    pub const VALUE_MAX: usize = 1_024;

    /// Returns the later of the two records.
    pub(crate) fn join(self, other: OptionRecord, planted: Planted) -> OptionRecord {
        if self.version == other.version && planted!(planted, OptionTieByArrival) {
            return other;
        }
        self.max(other)
    }

    /// Returns whether `name` is valid: dot-separated segments of ASCII letters, digits, `_` and
    /// `-`.
    pub fn is_name(name: &str) -> bool {
        let segment = |segment: &str| {
            !segment.is_empty()
                && segment.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'_' | b'-'))
        };
        name.len() <= OptionRecord::NAME_MAX && name.split('.').all(segment)
    }

    /// Whether a name belongs to the applications.
    pub fn is_foreign_name(name: &str) -> bool {
        OptionRecord::is_name(name) && (name.starts_with("schema.") || name.starts_with("keyspace."))
    }
}
