//! The state machine of one node's cluster metadata.
//!
//! The metadata *plane* holds a replicated map with one *record* per member and per option. A
//! member's *incarnation* is the version number of its record, which only that member raises. A
//! *failure mark* is another node's claim that this incarnation of the member is down. `planted!`
//! guards a bug that tests can enable.
//!
//! ```text
//! a failure mark or conflicting record about this node: refute it with a higher incarnation
//! this node has left:                                   stop updating its record
//! a peer has left:                                      drop its details after LEFT_KEPT_MS
//! ```
//!
//! A node broadcasts (*announces*) only its own changes. It also periodically compares its map with
//! a random peer, which is the *digest exchange*, and so recovers broadcasts that it missed. Every
//! change is returned to the caller, which makes it durable before sending anything.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use rand::Rng;
use rand_chacha::ChaCha8Rng;

use super::exchange::BYTES_MAX;
use crate::api::peer::metadata::MetadataMessage;
use crate::common::collect::by_insertion;
use crate::common::counters::counters;
use crate::common::paging::split;
use crate::common::types::{NodeId, Time};
use crate::planted;
use crate::planted::Planted;
use crate::storage::metadata::map::{Merged, MetadataMap, Name, OPTIONS_MAX, Record};
use crate::storage::metadata::members::{Member, MemberRecord, MemberState};
use crate::storage::metadata::options::OptionRecord;

/// How long a node remembers tokens and address of a member that left.
pub(crate) const LEFT_KEPT_MS: u64 = 60_000;

impl PlaneCounters {
    /// Returns every counter by name.
    pub(crate) fn by_name(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.named().into_iter()
    }
}

counters! {
    /// The counters of a node's metadata plane.
    pub(crate) struct PlaneCounters as "";
    /// Records that changed here, own ones included.
    records_changed,
    /// Records announced by broadcast.
    records_announced,
    /// Received records that were invalid or exceeded a limit.
    records_refused,
    /// Exchanges of digests that this node began.
    exchanges_begun,
    /// Exchanges that this node began and in which the peer's digest differed.
    exchanges_differed,
    /// Times that this node raised its incarnation to refute a record about itself.
    incarnations_raised,
    /// Times that this node received its own record with a higher incarnation than it knew. This
    /// happens only after a disk loss.
    incarnations_unknown,
    /// Failure marks that this node made.
    failures_marked,
    /// Members whose record was dropped after they left.
    members_collected,
}

/// The actions that the caller must execute after an input.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PlaneEffects {
    /// The names of the changed records, which must be made durable first.
    pub changed: Vec<Name>,
    /// Lists of records to broadcast, each short enough for one payload.
    pub announce: Vec<Vec<(Name, Record)>>,
    /// The messages for the peer in the current exchange.
    pub send: Vec<MetadataMessage>,
}

/// The metadata of one node.
#[derive(Debug)]
pub(crate) struct Plane {
    identity: NodeId,
    map: MetadataMap,
    /// This node's own member record.
    own: Member,
    /// The interval between digest exchanges.
    interval_ms: u64,
    next_exchange: Time,
    rng: ChaCha8Rng,
    /// The members that left, ordered by the time at which their details are dropped.
    to_collect: BTreeSet<(Time, NodeId)>,
    counters: PlaneCounters,
    planted: Planted,
}

impl Plane {
    /// Starts the metadata plane and returns it with its initial effects.
    ///
    /// `map` has the configured members, and the simulated nodes of one process share it. `recovered`
    /// comes from the store. `interval_ms` is the time between digest exchanges.
    pub(crate) fn start_on(
        map: MetadataMap,
        own: Member,
        recovered: Vec<(Name, Record)>,
        interval_ms: u64,
        mut rng: ChaCha8Rng,
        planted: Planted,
        now: Time,
    ) -> (Plane, PlaneEffects) {
        let identity = own.node;
        let mut map = map.with(planted);
        let mut counters = PlaneCounters::default();
        let started_before = recovered.iter().any(|(name, _)| *name == Name::Member(identity));
        for (name, record) in recovered {
            counters.records_refused += u64::from(map.merge(name, record) == Merged::Refused);
        }

        let phase_ms = 1 + rng.next_u64() % interval_ms.max(1);
        let next_exchange = now.plus_ms(phase_ms);
        let to_collect = BTreeSet::new();
        let mut plane = Plane { identity, map, own, interval_ms, next_exchange, rng, to_collect, counters, planted };
        let left: Vec<NodeId> =
            plane.map.members().filter(|(member, _)| has_left(member)).map(|(member, _)| member.node).collect();
        plane.to_collect.extend(left.into_iter().map(|node| (now.plus_ms(LEFT_KEPT_MS), node)));

        let mut effects = PlaneEffects::default();
        match plane.map.member(identity).cloned() {
            _ if plane.is_out() => {}
            Some(stored) if started_before => {
                // A restart raises the incarnation, which supersedes all records about the previous
                // one.
                plane.own = Member { state: stored.state, replaces: stored.replaces, ..plane.own };
                plane.raise_incarnation(&mut effects);
            }
            // All nodes know this record from the configuration. Store it so that the next start is
            // recognized as a restart.
            Some(configured) if configured == plane.own => effects.changed.push(Name::Member(identity)),
            _ => plane.announce_own(&mut effects),
        }

        plane.account(&effects);
        (plane, effects)
    }

    /// Returns the metadata map.
    pub(crate) fn map(&self) -> &MetadataMap {
        &self.map
    }

    /// Returns this node's own member record.
    #[cfg(test)]
    pub(crate) fn own(&self) -> &Member {
        &self.own
    }

    /// Returns the current counters.
    pub(crate) fn counters(&self) -> &PlaneCounters {
        &self.counters
    }

    /// Returns whether this node has left the cluster.
    pub(crate) fn is_out(&self) -> bool {
        match self.map.member_record(self.identity) {
            Some(MemberRecord::Known { member, .. }) => has_left(member),
            Some(MemberRecord::Gone) => true,
            None => false,
        }
    }

    /// Changes this node's own record. Any change other than advancing its state raises the
    /// incarnation. Does nothing if the node has left.
    pub(crate) fn set_own(&mut self, change: impl FnOnce(&mut Member)) -> PlaneEffects {
        let mut effects = PlaneEffects::default();
        if self.is_out() {
            return effects;
        }

        let before = self.own.clone();
        change(&mut self.own);
        self.own.node = self.identity;
        self.own.incarnation = before.incarnation;
        if self.own == before {
            return effects;
        }

        let forward = self.own.state > before.state;
        // Overwriting the state allows a comparison of all other fields.
        let rest = |member: &Member| Member { state: MemberState::Joining, ..member.clone() };
        if forward && rest(&self.own) == rest(&before) {
            self.announce_own(&mut effects);
        } else {
            self.raise_incarnation(&mut effects);
        }

        self.refute(&mut effects);
        self.account(&effects);
        effects
    }

    /// Declares that a dead member has left permanently, after other nodes took over its ranges.
    pub(crate) fn declare_left(&mut self, node: NodeId, now: Time) -> PlaneEffects {
        let mut effects = PlaneEffects::default();
        if let Some(member) = self.map.member(node).filter(|member| !has_left(member)) {
            let member = Member { state: MemberState::Left, ..member.clone() };
            self.put(Name::Member(node), Record::Member(MemberRecord::of(member)), &mut effects);
            self.note_left(&effects.changed.clone(), now);
        }
        self.account(&effects);
        effects
    }

    pub(crate) fn is_marked_down(&self, node: NodeId) -> bool {
        matches!(self.map.member_record(node), Some(MemberRecord::Known { down: Some(_), .. }))
    }

    /// Marks these members as down.
    pub(crate) fn mark_down(&mut self, nodes: &[NodeId]) -> PlaneEffects {
        let mut effects = PlaneEffects::default();
        for &node in nodes {
            let Some(MemberRecord::Known { member, down: None }) = self.map.member_record(node) else { continue };
            if node == self.identity || has_left(member) {
                continue;
            }
            let record = MemberRecord::Known { member: member.clone(), down: Some(self.identity) };
            self.put(Name::Member(node), Record::Member(record), &mut effects);
            self.counters.failures_marked += 1;
        }
        self.account(&effects);
        effects
    }

    /// Notes that these members are reachable again. This changes nothing, because only a member
    /// itself can clear its failure mark.
    pub(crate) fn mark_up(&mut self, nodes: &[NodeId]) -> PlaneEffects {
        let mut effects = PlaneEffects::default();
        if planted!(self.planted, ForeignIncarnation) {
            for node in nodes {
                let Some(MemberRecord::Known { member, down: Some(_) }) = self.map.member_record(*node) else {
                    continue;
                };
                let member = Member { incarnation: member.incarnation + 1, ..member.clone() };
                self.put(Name::Member(*node), Record::Member(MemberRecord::of(member)), &mut effects);
            }
        }
        self.account(&effects);
        effects
    }

    /// Sets an option and returns its new record.
    ///
    /// # Errors
    /// Returns a message if the name or value is invalid, or if there are too many options.
    pub(crate) fn set_option(&mut self, name: &str, value: &str) -> Result<(OptionRecord, PlaneEffects), &'static str> {
        if !OptionRecord::is_name(name) {
            return Err("invalid option name\n\
                 help: use at most 64 bytes of letters, digits, _ and -, with dots between the parts");
        }
        if value.len() > OptionRecord::VALUE_MAX {
            return Err("the value is longer than 1024 bytes\nhelp: shorten it");
        }
        let current_version = self.map.option(name).map(|option| option.version);
        if current_version.is_none() && self.map.options_len() >= OPTIONS_MAX {
            return Err("there are 1024 options already: change one of them");
        }
        let highest = self.map.options().map(|(_, option)| option.version).max();
        let current_version = if planted!(self.planted, OptionsShareAVersion) { highest } else { current_version };
        let version = current_version.unwrap_or_default().saturating_add(1);
        let record = OptionRecord { version, origin: self.identity, value: value.into() };
        let mut effects = PlaneEffects::default();
        self.put(Name::Option(name.into()), Record::Option(record.clone()), &mut effects);
        self.account(&effects);
        Ok((record, effects))
    }

    /// Merges records that arrived in a broadcast.
    pub(crate) fn on_announced(&mut self, records: Vec<(Name, Record)>, now: Time) -> PlaneEffects {
        self.on_message(MetadataMessage::Records { records, wanted: Vec::new() }, now)
    }

    /// Handles a message of the digest exchange.
    pub(crate) fn on_message(&mut self, message: MetadataMessage, now: Time) -> PlaneEffects {
        self.counters.exchanges_differed += u64::from(matches!(message, MetadataMessage::Buckets { .. }));
        let answer = self.map.on_message(message);
        self.counters.records_refused += answer.refused;
        let mut effects = PlaneEffects { changed: answer.changed, announce: Vec::new(), send: answer.replies };
        self.note_left(&effects.changed.clone(), now);
        self.refute(&mut effects);
        self.account(&effects);
        effects
    }

    /// Returns the time at which [`Plane::on_deadline`] is due.
    pub(crate) fn next_deadline(&self) -> Time {
        self.to_collect.first().map_or(self.next_exchange, |(at, _)| (*at).min(self.next_exchange))
    }

    /// Runs the work that is due. If an exchange starts, also returns the peer chosen from `peers`.
    pub(crate) fn on_deadline(&mut self, peers: &[NodeId], now: Time) -> (PlaneEffects, Option<NodeId>) {
        let mut effects = PlaneEffects::default();
        while let Some(&(at, node)) = self.to_collect.first()
            && at <= now
        {
            self.to_collect.pop_first();
            if self.map.collect(node) {
                self.counters.members_collected += 1;
                effects.changed.push(Name::Member(node));
            }
        }

        let mut peer = None;
        if self.next_exchange <= now {
            self.next_exchange = now.plus_ms(self.interval_ms);
            if !peers.is_empty() && !planted!(self.planted, MetadataNeverExchanged) {
                peer = Some(peers[(self.rng.next_u64() % peers.len() as u64) as usize]);
                self.counters.exchanges_begun += 1;
                effects.send.push(self.map.begin_exchange());
            }
        }

        self.account(&effects);
        (effects, peer)
    }

    /// Merges a local change and announces it.
    fn put(&mut self, name: Name, record: Record, effects: &mut PlaneEffects) {
        if self.map.merge(name.clone(), record) == Merged::Changed {
            let record = self.map.get(&name).expect("the record was just merged").clone();
            effects.changed.push(name.clone());
            self.announce(alloc::vec![(name, record)], effects);
        }
    }

    /// Adds records to the broadcasts in `effects`, and splits them again to fit the size limit.
    fn announce(&mut self, records: Vec<(Name, Record)>, effects: &mut PlaneEffects) {
        self.counters.records_announced += records.len() as u64;
        let pending: Vec<(Name, Record)> = core::mem::take(&mut effects.announce).into_iter().flatten().collect();
        let all = pending.into_iter().chain(records).collect();
        effects.announce = split(all, BYTES_MAX, |(name, record)| name.bytes() + record.bytes());
    }

    /// Stores and announces this node's own record.
    fn announce_own(&mut self, effects: &mut PlaneEffects) {
        self.put(Name::Member(self.identity), Record::Member(MemberRecord::of(self.own.clone())), effects);
        if planted!(self.planted, IncarnationNotDurable) {
            effects.changed.retain(|name| *name != Name::Member(self.identity));
        }
    }

    /// Announces this node's record with an incarnation above every known one.
    fn raise_incarnation(&mut self, effects: &mut PlaneEffects) {
        let heard = self.map.member(self.identity).map_or(0, |member| member.incarnation);
        self.own.incarnation = self.own.incarnation.max(heard).saturating_add(1);
        self.announce_own(effects);
    }

    /// Refutes a failure mark or a conflicting record about this node.
    fn refute(&mut self, effects: &mut PlaneEffects) {
        // The pair is (the record differs from this node's own, the record has a failure mark).
        let conflict = match self.map.member_record(self.identity) {
            Some(MemberRecord::Known { member, down }) if !has_left(member) => (*member != self.own, down.is_some()),
            _ => return,
        };
        if conflict == (false, false) || (!conflict.0 && planted!(self.planted, FailureNotRefuted)) {
            return;
        }
        // With this planted bug the mark never clears, so the node would refute it forever.
        if !conflict.0 && planted!(self.planted, FailureMarkOutlives) && self.counters.incarnations_raised > 0 {
            return;
        }
        let heard = self.map.member(self.identity).map_or(0, |member| member.incarnation);
        self.counters.incarnations_unknown += u64::from(heard > self.own.incarnation);
        self.counters.incarnations_raised += 1;
        self.raise_incarnation(effects);
    }

    /// Schedules the removal of the details of each changed member that has left.
    fn note_left(&mut self, changed: &[Name], now: Time) {
        let waiting: BTreeMap<NodeId, Time> = by_insertion(self.to_collect.iter().map(|(at, node)| (*node, *at)));
        for name in changed {
            if let Name::Member(node) = name
                && self.map.member(*node).is_some_and(has_left)
                && !waiting.contains_key(node)
            {
                self.to_collect.insert((now.plus_ms(LEFT_KEPT_MS), *node));
            }
        }
    }

    /// Counts the changed records in `effects`.
    fn account(&mut self, effects: &PlaneEffects) {
        self.counters.records_changed += effects.changed.len() as u64;
    }
}

fn has_left(member: &Member) -> bool {
    member.state == MemberState::Left
}
