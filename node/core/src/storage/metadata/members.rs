//! Member records in the cluster metadata, and the rules for merging them.
//!
//! A merge keeps the higher-ranking record. The *incarnation* is the version number of a member's
//! record, and a *failure mark* is another node's claim that the member is down. Records rank as
//! follows:
//!
//! ```text
//!   incarnation 4:  Joining < Normal < Leaving     each with or without a failure mark
//!   incarnation 5:  Joining < Normal < Leaving     above all of incarnation 4
//!   Left            above every incarnation
//!   Gone            above everything
//! ```
//!
//! *Incarnations.* Only the member itself raises its incarnation number: when it restarts, and when
//! it receives a claim about itself that it did not make. A failure mark applies to one
//! incarnation, so a live member refutes a mark by raising the number.
//!
//! *Failure marks.* Any node that considers a member dead may mark it. Among marks for one
//! incarnation, the highest node ID wins, so one field suffices for any number of observers. Only
//! the member itself can clear a mark.
//!
//! *Leaving.* `Left` ranks above every incarnation, so a dead member that was replaced cannot
//! return by restarting. IDs are never reused, and a replacement has its own ID.
//!
//! *Garbage collection.* Some time after a member has left, its tokens and address are dropped and
//! only `Gone` remains, which costs two bytes. `Gone` ranks above everything, so no stale digest or
//! node can revive the member. Nodes therefore need no agreement, liveness information or clocks to
//! collect a record: the first node to do so informs the others. There can be at most 65,535 such
//! records.

use alloc::vec::Vec;
use core::cmp::Ordering;

use serde::{Deserialize, Serialize};

use crate::common::types::NodeId;
use crate::planted;
use crate::planted::Planted;

/// The lifecycle state of a member. It only advances within one incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MemberState {
    /// The member is fetching the ranges that it will own.
    Joining,
    /// The member serves its ranges.
    Normal,
    /// The member is handing over its ranges.
    Leaving,
    /// The member has left permanently, or was replaced.
    Left,
}

impl MemberState {
    /// Returns the lowercase name of the state.
    pub fn name(self) -> &'static str {
        match self {
            MemberState::Joining => "joining",
            MemberState::Normal => "normal",
            MemberState::Leaving => "leaving",
            MemberState::Left => "left",
        }
    }
}

/// The metadata of a member.
///
/// Records with the same incarnation and state are ordered by their remaining fields, so that every
/// node keeps the same record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The member's ID.
    pub node: NodeId,
    /// The member's lifecycle state.
    pub state: MemberState,
    /// The incarnation number, which only the member raises. 0 means that the record comes from the
    /// configuration.
    pub incarnation: u64,
    /// The number of the member's tokens on the ring.
    pub vnodes: u16,
    /// The dead member whose ranges it takes over.
    pub replaces: Option<NodeId>,
    /// The member's address, which is opaque to the core. Empty if the configured address applies.
    pub address: Vec<u8>,
}

impl Member {
    /// Longest address, in bytes.
    pub const ADDRESS_MAX: usize = 256;

    /// Returns the record of a member listed in the configuration.
    pub fn configured(node: NodeId, vnodes: u16) -> Member {
        Member { node, state: MemberState::Normal, incarnation: 0, vnodes, replaces: None, address: Vec::new() }
    }

    fn has_left(&self) -> bool {
        self.state == MemberState::Left
    }

    /// A total order on the records of one member.
    fn order(&self, other: &Member) -> Ordering {
        let rank = |member: &Member| (member.has_left(), member.incarnation, member.state);
        let rest = |member: &Member| (member.vnodes, member.replaces);
        rank(self)
            .cmp(&rank(other))
            .then_with(|| rest(self).cmp(&rest(other)))
            .then_with(|| self.address.cmp(&other.address))
    }
}

/// The entry of a member in the metadata map.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberRecord {
    /// The member's metadata is available.
    Known {
        /// The member.
        member: Member,
        /// The node that marked this incarnation down. A member that has left is never marked.
        down: Option<NodeId>,
    },
    /// The member has left, and its metadata was collected.
    Gone,
}

impl MemberRecord {
    /// Returns the record of a member that is not marked down.
    pub fn of(member: Member) -> MemberRecord {
        MemberRecord::Known { member, down: None }
    }

    /// The member, unless it is gone.
    pub fn member(&self) -> Option<&Member> {
        match self {
            MemberRecord::Known { member, .. } => Some(member),
            MemberRecord::Gone => None,
        }
    }

    /// Returns the node that marked the member down, if any.
    pub fn down(&self) -> Option<NodeId> {
        match self {
            MemberRecord::Known { down, .. } => *down,
            MemberRecord::Gone => None,
        }
    }

    /// Merges two records of one member into their least upper bound. `planted` selects a bug that
    /// is enabled on purpose for testing.
    pub(crate) fn join(self, other: MemberRecord, planted: Planted) -> MemberRecord {
        let (member, down, other, other_down) = match (self, other) {
            (MemberRecord::Gone, known @ MemberRecord::Known { .. }) if planted!(planted, CollectedMemberRevived) => {
                return known;
            }
            (MemberRecord::Gone, _) | (_, MemberRecord::Gone) => return MemberRecord::Gone,
            (MemberRecord::Known { member, down }, MemberRecord::Known { member: other, down: other_down }) => {
                (member, down, other, other_down)
            }
        };

        let same_incarnation = member.incarnation == other.incarnation && member.has_left() == other.has_left();
        if same_incarnation && planted!(planted, StateMovesBackward) {
            return MemberRecord::Known { member: other, down: down.max(other_down) };
        }

        let (greater, greater_down) =
            if member.order(&other) == Ordering::Less { (other, other_down) } else { (member, down) };
        let down = if same_incarnation || planted!(planted, FailureMarkOutlives) {
            down.max(other_down)
        } else {
            greater_down
        };
        let down = if greater.has_left() { None } else { down };
        MemberRecord::Known { member: greater, down }
    }
}
