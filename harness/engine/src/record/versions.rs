//! The versions that the nodes ran during a rolling upgrade.

use std::ops::Range;

use hearsay_core::NodeId;
use serde::{Deserialize, Serialize};

/// A period in which a node ran one version of the subject.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct VersionSpan {
    /// The node, such as `n1`.
    pub node: String,
    /// The output of the subject's `version` command, or another description of the version.
    pub version: String,
    /// Whether this is the version of the subject's `upgrade` key.
    pub upgraded: bool,
    /// The start of the period, in nanoseconds since the start of the run.
    pub from: u64,
    /// The end of the period.
    pub to: u64,
}

impl VersionSpan {
    /// Creates a period from its start and end.
    pub fn new(node: NodeId, version: String, upgraded: bool, time: Range<u64>) -> VersionSpan {
        VersionSpan { node: node.to_string(), version, upgraded, from: time.start, to: time.end }
    }
}
