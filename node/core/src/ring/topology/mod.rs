//! The rings before, during and after a membership change.
//!
//! A *ring* divides the key space into *ranges* at the members' *tokens*, and assigns several
//! replicas (*owners*) to each range. A *session* compares and repairs the data of two nodes with
//! Merkle trees. The *founders* are the members in the configuration. Members move through these
//! phases:
//!
//! ```text
//! join:     Joining ------> Entering ------> Normal
//!           fills its       serves the       former owners
//!           ranges          synchronized     drop the ranges
//!                           ranges
//! leave:    Normal ------> Leaving ------> Exiting ------> Left
//!                          new owners      new owners      the process
//!                          fill ranges     serve them      exits
//! replace:  a join on the tokens of a dead node, which becomes Left when its replacement enters
//! remove:   any phase ------> Left, for a dead node that is not replaced
//! ```
//!
//! The members define three rings:
//!
//! - The *natural* ring (Entering, Normal, Leaving) serves requests. Only its nodes count toward
//!   consistency levels.
//! - The *target* ring (Joining, Entering, Normal, except nodes being replaced) will serve them. A
//!   node that owns a range only in the target ring is *pending*: it receives every write, but its
//!   acknowledgments do not count.
//! - The *former* ring (Normal, Leaving, Exiting) served them before the change.
//!
//! A node *holds* the ranges that it has in any of the three rings. It drops a range only when the
//! last change has ended, so every new owner has the data durably by then.
//!
//! # Why no acknowledged write is lost and quorum reads are monotonic
//!
//! There is no consensus on the members, only a map that merges by taking the later phase of each
//! member. A *view* is the digest of that map. Nodes only move forward through views, and persist a
//! view before they send anything in it. Two rules apply:
//!
//! 1. *One view.* Every request from a coordinator to a replica, and every Merkle message, carries
//!    its view. A replica in another view does not execute it. Both sides exchange their maps, and
//!    the coordinator retries the entire request in the merged view. All responses in a quorum
//!    therefore come from one view.
//! 2. *Synchronized ranges.* A new natural owner of a range applies writes to it, but neither
//!    acknowledges them nor answers reads, until it has finished a complete session in the new view
//!    with every other natural and former owner. Those owners were in the new view by then.
//!
//! Suppose that a request on a key succeeds with quorum Q1, and a later request with quorum Q2.
//! - *Same owners*: the quorums share a node. If Q2 were in an older view, that node would have
//!   moved backward.
//! - *Q2 is in the newer view and contains a new owner n*: n has compared its data, in its view,
//!   with all former owners, which include Q1. Each node of Q1 responded before it moved to n's
//!   view, so n received its data.
//! - *Q1 is in the newer view and contains a new owner*: all former owners had moved to that view
//!   before the new owner could count, so no quorum Q2 can form in the old view.
//! - *Neither contains a new owner*: both are quorums of the former owners and share a node.
//!
//! Acknowledgments from pending nodes are therefore unnecessary, and a slow or dead joining node
//! fails no write. A node does not advance to Entering or Exiting while it sees another node in one of
//! these two phases. Two nodes can still take that step before they hear of each other. An *interim* owner,
//! which served a range after only one of the steps, then holds the range and counts as a former owner.
//!
//! No node compares its data with a removed or replaced node. A write therefore survives only if
//! fewer nodes are lost at a time than acknowledged it (W). Replacing a live node loses the data
//! that only that node has.
//!
//! Source: *Database Internals*, chapter 12. The phases are those of Cassandra's transactional
//! metadata (CEP-21), without its log.
//!
//! Limitation: the IDs of departed nodes are retained forever (5 bytes each) and never reused.
//! Otherwise, a node that missed a join and a leave could mistake its old view for the current one.

mod encoding;
#[cfg(test)]
mod tests;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use self::encoding::EncodedMember;
use super::{RangeId, Ring, Token, TokenRange};
use crate::common::collect::{by_insertion, sorted_distinct};
use crate::common::hash::first_bytes;
use crate::common::types::{Key, NodeId};
use crate::config::zones::ZoneReplication;
use crate::planted;
use crate::planted::Planted;

/// The lifecycle phase of a member. Phases only advance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    /// The member is fetching the ranges that it will own.
    Joining,
    /// The member serves each of its ranges once it has synchronized that range.
    Entering,
    /// The member serves its ranges.
    Normal,
    /// The member serves its ranges while their new owners fetch them.
    Leaving,
    /// The new owners serve each of the member's ranges once they have synchronized it.
    Exiting,
    /// The member has left permanently, or was replaced or removed.
    Left,
}

impl Phase {
    /// Returns the lowercase name of the phase.
    pub fn name(self) -> &'static str {
        match self {
            Phase::Joining => "joining",
            Phase::Entering => "entering",
            Phase::Normal => "normal",
            Phase::Leaving => "leaving",
            Phase::Exiting => "exiting",
            Phase::Left => "left",
        }
    }

    /// Returns whether a member in this phase is joining or leaving.
    pub fn is_changing(self) -> bool {
        !matches!(self, Phase::Normal | Phase::Left)
    }
}

/// A member of the ring.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "EncodedMember", into = "EncodedMember")]
pub struct RingMember {
    /// The member's lifecycle phase.
    pub phase: Phase,
    /// The dead member whose tokens it takes.
    pub replaces: Option<NodeId>,
    /// The member's address, which is opaque to the core. Empty if the configured address applies.
    pub address: Vec<u8>,
    /// The number of times that the member has changed its address.
    pub moves: u32,
}

impl RingMember {
    /// Longest address, in bytes.
    pub const ADDRESS_MAX: usize = 64;
    /// The longest address to which a member can move. The number of its moves takes the other bytes.
    pub(crate) const MOVED_ADDRESS_MAX: usize = RingMember::ADDRESS_MAX - 5;

    /// A member of the configuration.
    pub fn founder() -> RingMember {
        RingMember { phase: Phase::Normal, replaces: None, address: Vec::new(), moves: 0 }
    }

    /// Merges `other` into this member, keeping the later phase. Returns whether anything changed.
    fn join(&mut self, other: &RingMember) -> bool {
        let order = |member: &RingMember| (member.phase, member.replaces);
        let newer = order(other) > order(self);
        if newer {
            *self = other.clone();
        } else if order(other) == order(self) && (other.moves, &other.address) > (self.moves, &self.address) {
            self.clone_from(other);
            return true;
        }
        newer
    }
}

/// All known members, including those that have left.
pub type MemberMap = BTreeMap<NodeId, RingMember>;

/// The maximum number of members that have not left.
pub const MEMBERS_MAX: usize = 10_000;
/// The maximum number of IDs in a member map.
pub const IDS_MAX: usize = 32_000;

/// Merges `other` into `members`. Returns whether anything changed.
pub fn merge_members(members: &mut MemberMap, other: &MemberMap) -> bool {
    let mut changed = false;
    for (node, member) in other {
        match members.get_mut(node) {
            Some(existing) => changed |= existing.join(member),
            None => {
                members.insert(*node, member.clone());
                changed = true;
            }
        }
    }
    changed
}

/// Returns whether a received map is within the limits and has at least one serving member.
pub fn is_usable(members: &MemberMap) -> bool {
    let serves = |member: &&RingMember| matches!(member.phase, Phase::Entering | Phase::Normal | Phase::Leaving);
    let bounded = |(node, member): (&NodeId, &RingMember)| {
        node.0 > 0
            && member.address.len()
                <= if member.moves == 0 { RingMember::ADDRESS_MAX } else { RingMember::MOVED_ADDRESS_MAX }
            && member.replaces.is_none_or(|replaced| replaced.0 > 0 && replaced != *node)
    };
    members.len() <= IDS_MAX
        && members.values().filter(|member| member.phase != Phase::Left).count() <= MEMBERS_MAX
        && members.values().any(|member| serves(&member))
        && members.iter().all(bounded)
}

/// Returns the node that the joining `node` wants to replace, if `members` has never included it.
pub(crate) fn unknown_predecessor(members: &MemberMap, node: NodeId) -> Option<NodeId> {
    let joining = members.get(&node).filter(|member| member.phase == Phase::Joining)?;
    joining.replaces.filter(|replaced| !members.contains_key(replaced))
}

/// Names a view: the digest of a member map, 0 for the members of the configuration alone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct View(pub u64);

impl View {
    /// The view of the configuration.
    pub const INITIAL: View = View(0);

    /// Returns the view of `members`. Addresses do not affect it, and only the initial view is 0.
    fn of(members: &MemberMap, founders: &[NodeId]) -> View {
        let founder = |node: &NodeId| members.get(node).is_some_and(|member| member.phase == Phase::Normal);
        if members.len() == founders.len() && founders.iter().all(founder) {
            return View::INITIAL;
        }
        let mut hasher = blake3::Hasher::new();
        hasher.update(b"hearsay view");
        for (node, member) in members {
            hasher.update(&node.0.to_be_bytes());
            hasher.update(&[member.phase as u8]);
            hasher.update(&member.replaces.map_or(0, |replaced| replaced.0).to_be_bytes());
        }
        View(u64::from_be_bytes(first_bytes(hasher.finalize().as_bytes())).max(1))
    }
}

/// The rings of one view.
#[derive(Clone, Debug)]
pub struct Topology {
    members: Arc<MemberMap>,
    /// The phases indexed by node ID, because every message needs a lookup.
    phases: Arc<[Option<Phase>]>,
    view: View,
    natural: Arc<Ring>,
    /// The additional rings while a change is in progress.
    change: Option<Arc<Change>>,
    /// The dead members that are being replaced.
    replaced: Arc<BTreeSet<NodeId>>,
    zones: Arc<ZoneReplication>,
    /// The zones indexed by node ID. It is empty if the cluster has no zones.
    node_zones: Arc<[usize]>,
}

/// The rings that exist only during a change. The module documentation defines them.
#[derive(Debug)]
struct Change {
    target: Ring,
    former: Ring,
    /// With several concurrent steps, the ring after each step alone.
    interim: Vec<Ring>,
    /// The union of all rings, split at all of their tokens. Each list has the natural owners
    /// first.
    held: Arc<Ring>,
}

impl Topology {
    /// Returns the topology of the configured members, whose ring is already built.
    pub fn of_founders(founders: &[NodeId], ring: Arc<Ring>) -> Topology {
        let members: MemberMap = by_insertion(founders.iter().map(|node| (*node, RingMember::founder())));
        Topology {
            phases: phases_of(&members),
            members: Arc::new(members),
            view: View::INITIAL,
            natural: ring,
            change: None,
            replaced: Arc::default(),
            zones: Arc::default(),
            node_zones: Arc::default(),
        }
    }

    /// Builds the rings of `members`. `founders` are the members in the configuration.
    ///
    /// # Panics
    /// Panics if the members are not usable (see [`is_usable`]).
    pub fn new(members: MemberMap, founders: &[NodeId], vnodes: u16, replication: u8) -> Topology {
        Topology::in_zones(members, founders, vnodes, replication, Arc::default())
    }

    /// Works like [`Topology::new`]. If there are `zones`, their factors replace `replication`.
    ///
    /// # Panics
    /// Panics if the members are not usable (see [`is_usable`]).
    pub fn in_zones(
        members: MemberMap,
        founders: &[NodeId],
        vnodes: u16,
        replication: u8,
        zones: Arc<ZoneReplication>,
    ) -> Topology {
        Topology::build(members, founders, vnodes, replication, zones, Planted::NONE)
    }

    pub(crate) fn build(
        members: MemberMap,
        founders: &[NodeId],
        vnodes: u16,
        replication: u8,
        zones: Arc<ZoneReplication>,
        planted: Planted,
    ) -> Topology {
        let last = if zones.is_empty() { None } else { members.keys().next_back() };
        let ids = last.into_iter().flat_map(|last| 0..=last.0);
        let node_zones: Arc<[usize]> = ids.map(|id| zones.zone_of(token_id(&members, NodeId(id)))).collect();
        let replaced: BTreeSet<NodeId> = members
            .values()
            .filter(|member| matches!(member.phase, Phase::Joining | Phase::Entering))
            .filter_map(|member| member.replaces)
            .collect();

        // Builds the ring of the members that `is_in` accepts, or `None` if there are none.
        let ring = |is_in: &dyn Fn(NodeId, Phase) -> bool| {
            let on_ring = members.iter().filter(|(node, member)| is_in(**node, member.phase));
            let places: Vec<(u64, NodeId)> = on_ring
                .flat_map(|(&node, _)| {
                    let tokens_of = token_id(&members, node);
                    (0..vnodes).map(move |vnode| (Token::of_vnode(tokens_of, vnode).0, node))
                })
                .collect();
            (!places.is_empty()).then(|| match zones.factors() {
                [] => Ring::from_places(places, replication),
                factors => Ring::from_places_in_zones(places, factors, &|node| node_zones[usize::from(node.0)]),
            })
        };

        let natural = ring(&|_, phase| matches!(phase, Phase::Entering | Phase::Normal | Phase::Leaving));
        let natural = Arc::new(natural.expect("a usable map has a serving member"));

        let changing = members.values().any(|member| member.phase.is_changing());
        let change = changing.then(|| {
            let target = ring(&|node, phase| {
                matches!(phase, Phase::Joining | Phase::Entering | Phase::Normal) && !replaced.contains(&node)
            });
            let former = ring(&|_, phase| matches!(phase, Phase::Normal | Phase::Leaving | Phase::Exiting));
            let target = target.unwrap_or_else(|| (*natural).clone());
            let former = former.unwrap_or_else(|| (*natural).clone());

            let is_stepping = |phase| matches!(phase, Phase::Entering | Phase::Exiting);
            let stepping = Vec::from_iter(members.iter().filter(|(_, member)| is_stepping(member.phase)));
            let after_step = |stepped: NodeId| {
                ring(&|node, phase| match phase {
                    Phase::Entering => node == stepped,
                    Phase::Exiting => node != stepped,
                    _ => matches!(phase, Phase::Normal | Phase::Leaving),
                })
            };
            let concurrent =
                if stepping.len() > 1 && !planted!(planted, InterimOwnerDrops) { &stepping[..] } else { &[] };
            let interim = Vec::from_iter(concurrent.iter().filter_map(|(node, _)| after_step(**node)));

            let rings = Vec::from_iter([&*natural, &target, &former].into_iter().chain(&interim));
            let ends = sorted_distinct(rings.iter().flat_map(|ring| ring.ends.iter().copied()));
            // Lists the holders of the range that ends at `end`, without duplicates.
            let list = |end: u64| {
                let mut list: Vec<NodeId> = Vec::new();
                for ring in &rings {
                    for &node in ring.replicas_at(Token(end)) {
                        if !list.contains(&node) {
                            list.push(node);
                        }
                    }
                }
                list
            };
            let held = Ring::from_lists(ends.iter().map(|&end| (end, list(end))).collect(), natural.copies());
            Arc::new(Change { target, former, interim, held: Arc::new(held) })
        });

        let view = View::of(&members, founders);
        Topology {
            phases: phases_of(&members),
            members: Arc::new(members),
            view,
            natural,
            change,
            replaced: Arc::new(replaced),
            zones,
            node_zones,
        }
    }

    pub(crate) fn zones(&self) -> &Arc<ZoneReplication> {
        &self.zones
    }

    /// Returns the index of a member's zone, or 0 if the cluster has no zones.
    pub(crate) fn zone_of(&self, node: NodeId) -> usize {
        self.node_zones.get(usize::from(node.0)).copied().unwrap_or(0)
    }

    /// Copies the addresses from `members` without changing the view.
    pub fn with_addresses_of(&mut self, members: &MemberMap) {
        for (node, member) in Arc::make_mut(&mut self.members) {
            if let Some(existing) = members.get(node) {
                member.address.clone_from(&existing.address);
                member.moves = existing.moves;
            }
        }
    }

    /// Returns the ID of this view.
    pub fn view(&self) -> View {
        self.view
    }

    /// All members, those that left included.
    pub fn members(&self) -> &MemberMap {
        &self.members
    }

    /// Returns the phase of `node`, or `None` if the node is unknown.
    pub fn phase(&self, node: NodeId) -> Option<Phase> {
        *self.phases.get(usize::from(node.0))?
    }

    /// Returns whether `node` is a member that has not left.
    pub fn is_member(&self, node: NodeId) -> bool {
        self.phase(node).is_some_and(|phase| phase != Phase::Left)
    }

    /// Returns the members that have not left, in ascending order.
    pub fn present(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.iter().filter(|(_, member)| member.phase != Phase::Left).map(|(node, _)| *node)
    }

    /// Returns the holders of `key`, except dead members that are being replaced.
    pub fn heirs(&self, key: &Key) -> Vec<NodeId> {
        self.held().replicas(key).iter().filter(|node| !self.replaced.contains(node)).copied().collect()
    }

    /// Returns the members that may hold hints for `node`: all other present members that are not
    /// being replaced.
    pub fn keepers(&self, node: NodeId) -> BTreeSet<NodeId> {
        self.present().filter(|other| *other != node && !self.replaced.contains(other)).collect()
    }

    /// Returns whether `node` serves the key or will serve it. A former owner may already have handed over its
    /// data, so a write that reaches only that node can be lost.
    pub(crate) fn will_serve(&self, node: NodeId, key: &Key) -> bool {
        let is_pending = self.change.as_ref().is_some_and(|change| change.target.is_replica(node, key));
        (is_pending || self.natural.is_replica(node, key)) && !self.replaced.contains(&node)
    }

    /// Returns whether a change is moving ranges. A leave that waits for another node to join moves none.
    pub(crate) fn is_moving(&self) -> bool {
        let has_pending_owner = |range: TokenRange| !self.pending(Token(range.until)).is_empty();
        self.is_changing()
            && (self.changing().any(|(_, phase)| phase != Phase::Leaving)
                || self.held().ranges().any(has_pending_owner))
    }

    pub(crate) fn is_being_replaced(&self, node: NodeId) -> bool {
        self.replaced.contains(&node)
    }

    /// Returns whether a join or leave is in progress.
    pub fn is_changing(&self) -> bool {
        self.change.is_some()
    }

    /// Members in the middle of a change, ascending.
    pub fn changing(&self) -> impl Iterator<Item = (NodeId, Phase)> + '_ {
        self.members.iter().filter(|(_, member)| member.phase.is_changing()).map(|(node, member)| (*node, member.phase))
    }

    /// Returns the ring of the members that serve requests.
    pub fn natural(&self) -> &Arc<Ring> {
        &self.natural
    }

    /// Returns the union of the natural, target and former rings, which lists every holder of each
    /// range.
    pub fn held(&self) -> &Arc<Ring> {
        self.change.as_ref().map_or(&self.natural, |change| &change.held)
    }

    /// Returns whether `node` served the token before the current change. It is always true if no
    /// change is in progress.
    pub fn has_served(&self, node: NodeId, token: Token) -> bool {
        self.change.as_ref().is_none_or(|change| change.former.replicas_at(token).contains(&node))
    }

    /// Returns the nodes that will serve the token but do not serve it yet. They also receive its
    /// writes.
    pub fn pending(&self, token: Token) -> Vec<NodeId> {
        let Some(change) = &self.change else { return Vec::new() };
        let natural = self.natural.replicas_at(token);
        change.target.replicas_at(token).iter().copied().filter(|node| !natural.contains(node)).collect()
    }

    /// Returns the peers with which `node` must synchronize a range of [`Topology::held`] that it
    /// has gained: all other natural, interim and former owners, except dead members that are being
    /// replaced.
    pub fn sources(&self, node: NodeId, range: TokenRange) -> BTreeSet<NodeId> {
        let at = Token(range.until);
        let rings = self.change.iter().flat_map(|change| change.interim.iter().chain([&change.former]));
        let former = rings.flat_map(|ring| ring.replicas_at(at));
        let owners = self.natural.replicas_at(at).iter().chain(former).copied();
        owners.filter(|source| *source != node && !self.replaced.contains(source)).collect()
    }

    /// Returns the peers from which `node` fills its pending ranges: their natural owners, except
    /// members that are being replaced.
    pub fn fill_from(&self, node: NodeId) -> BTreeSet<NodeId> {
        let ranges = self.held().owned_ranges(node).iter().map(|range| Token(range.0));
        let pending = ranges.filter(|at| self.pending(*at).contains(&node));
        let natural = pending.flat_map(|at| self.natural.replicas_at(at).iter().copied());
        natural.filter(|source| *source != node && !self.replaced.contains(source)).collect()
    }

    /// The ranges of [`Topology::held`] that `node` serves.
    pub fn natural_ranges(&self, node: NodeId) -> Vec<TokenRange> {
        let held = self.held();
        let ranges = held.owned_ranges(node).iter().filter_map(|range| held.range(*range));
        ranges.filter(|range| self.natural.replicas_at(Token(range.until)).contains(&node)).collect()
    }

    /// Returns the members that must have all of their data (be *settled*) before the leaving
    /// `node` takes its next step. Dead members that are being replaced are excluded, because they
    /// never settle.
    pub fn awaited(&self, node: NodeId) -> BTreeSet<NodeId> {
        let Some(change) = &self.change else { return BTreeSet::new() };
        let held = &change.held;
        // Collects the nodes that `others` returns for each range that `node` has in `own`.
        let of_ranges = |own: &Ring, others: &dyn Fn(Token) -> Vec<NodeId>| {
            let ranges = held.ranges().map(|range| Token(range.until));
            let own = ranges.filter(|at| own.replicas_at(*at).contains(&node));
            own.flat_map(others).filter(|other| *other != node && !self.replaced.contains(other)).collect()
        };
        match self.phase(node) {
            Some(Phase::Leaving) => of_ranges(&self.natural, &|at| self.pending(at)),
            Some(Phase::Exiting) => of_ranges(&change.former, &|at| self.natural.replicas_at(at).to_vec()),
            _ => BTreeSet::new(),
        }
    }

    /// The ranges of [`Topology::held`] that overlap `range`, a range of another view.
    pub fn overlapping(&self, range: TokenRange) -> Vec<TokenRange> {
        let held = self.held();
        let first = range.after.wrapping_add(1);
        let mut found = Vec::new();
        let mut at = held.range_at(Token(first));
        loop {
            found.push(at);
            let covered = u128::from(at.until.wrapping_sub(first)) + 1;
            at = held.range_at(Token(at.until.wrapping_add(1)));
            if covered >= range.width() || found.first() == Some(&at) {
                return found;
            }
        }
    }

    /// Detects the ranges that `node` lost and then regained between the topology `former` and this
    /// one, without seeing the views in between. Returns [`Topology::held`] with `node` removed
    /// from those ranges, or `None` if there are none.
    ///
    /// A range counts as lost if `node` is its only holder in both topologies, `node` did not serve
    /// it in `former`, and a new member precedes `node` in its preference list. A member is new if
    /// it became normal without `node` seeing it enter. An entering member compares its data with
    /// every holder, so `node` would have seen it if `node` had still held the range.
    pub(crate) fn missed_since(&self, former: &Topology, node: NodeId) -> Option<Ring> {
        let is_new =
            |other: &NodeId| former.phase(*other) < Some(Phase::Entering) && self.phase(*other) >= Some(Phase::Normal);
        if !self.present().any(|member| is_new(&member)) {
            return None;
        }
        let ends = sorted_distinct(self.held().ends.iter().chain(&former.held().ends).copied());
        let mut has_missed = false;
        let list = |end: u64| {
            let before = former.held().replicas_at(Token(end));
            let now = self.held().replicas_at(Token(end));
            let was_lost = before.iter().filter(|holder| now.contains(holder)).eq([&node])
                && !former.natural.replicas_at(Token(end)).contains(&node)
                && now.iter().take_while(|holder| **holder != node).any(is_new);
            has_missed |= was_lost;
            (end, now.iter().copied().filter(|holder| !was_lost || *holder != node).collect())
        };
        let lists = ends.into_iter().map(list).collect();
        has_missed.then(|| Ring::from_lists(lists, self.natural.copies()))
    }

    /// The names of the ranges of [`Topology::held`] that a node holds.
    pub fn held_ranges(&self, node: NodeId) -> &[RangeId] {
        self.held().owned_ranges(node)
    }
}

/// Returns a table of the members' phases, indexed by node ID.
fn phases_of(members: &MemberMap) -> Arc<[Option<Phase>]> {
    let last = members.keys().next_back().map_or(0, |node| node.0);
    (0..=last).map(|id| members.get(&NodeId(id)).map(|member| member.phase)).collect()
}

/// Returns the ID from which a member's tokens derive: its own, or that of the first member in its
/// chain of replacements.
fn token_id(members: &MemberMap, node: NodeId) -> NodeId {
    let mut at = node;
    // A chain is no longer than the map. The bound also stops a cycle, which only an invalid map
    // has.
    for _ in 0..members.len() {
        match members.get(&at).and_then(|member| member.replaces) {
            Some(replaced) if replaced != node => at = replaced,
            _ => break,
        }
    }
    at
}
