//! Connects the metadata plane to the node. The *plane* is the state machine that replicates the
//! cluster's members and options. This module stores and broadcasts local changes, periodically
//! compares digests with a peer, and applies changes from other nodes.
//!
//! The *overlay* is the graph of neighbors along which broadcasts travel. A *view* is one version
//! of the ring's member list. A *failure mark* is a claim that a member is down, which the member
//! *refutes* by raising its *incarnation*, the version number of its record.
//!
//! The plane exists only if dissemination is configured. Its idle cost is one message of about ten
//! bytes per node and exchange interval, regardless of the cluster size.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::plane::{Plane, PlaneEffects};
use crate::api::client::{ClientResponse, KnownMember, NodeOption};
use crate::api::io::{Event, Lane};
use crate::api::peer::PeerMessage;
use crate::api::peer::metadata::MetadataMessage;
use crate::common::coverage::CoverageProbe;
use crate::common::hash::hash_of;
use crate::common::rng::sub_stream;
use crate::common::types::{NodeId, Time};
use crate::config::ClusterConfig;
use crate::context::NodeContext;
use crate::context::timers::Timer;
use crate::gossip::dissemination::DisseminationInput;
use crate::gossip::{Context, Gossip};
use crate::membership::failure_detector::Liveness;
use crate::planted;
use crate::ring::topology::{Phase, RingMember, Topology, View};
use crate::storage::disk_format;
use crate::storage::metadata::map::{MetadataMap, Name, Record};
use crate::storage::metadata::members::{Member, MemberState};
use crate::storage::metadata::options::OptionRecord;

/// The exchange interval to use if the digest exchange for broadcasts is disabled. Metadata always
/// needs an exchange.
const EXCHANGE_INTERVAL_MS: u64 = 2_000;
/// The maximum number of entries in one response.
const PAGE_MAX: u32 = 500;

/// The metadata plane and the state derived from it.
#[derive(Debug)]
pub(in crate::gossip) struct MetadataService {
    plane: Plane,
    /// The configuration as the node started with it.
    base: Arc<ClusterConfig>,
    /// The members that have not left, in ascending order.
    members: Arc<[NodeId]>,
    /// The last ring view that was published to the plane.
    published_view: View,
    /// The peers that are dead but not marked yet, with the time of each failure.
    suspects: BTreeMap<NodeId, Time>,
}

impl MetadataService {
    /// Starts the plane, if dissemination is configured, and returns it with its initial effects.
    pub(in crate::gossip) fn start(
        cx: &NodeContext,
        metadata: &MetadataMap,
        topology: &Topology,
        recovered: Vec<(Name, Record)>,
        seed: &[u8; 32],
    ) -> Option<(Box<MetadataService>, PlaneEffects)> {
        let NodeContext { config, identity, planted, now, .. } = cx;
        let identity = *identity;
        let planted = *planted;
        let dissemination = config.dissemination.as_ref()?;
        let interval_ms = match dissemination.exchange.interval_ms {
            0 => EXCHANGE_INTERVAL_MS,
            interval_ms => interval_ms,
        };
        let state = state_of(topology.phase(identity).expect("a node is in its own map"));
        let own = Member { state, ..Member::configured(identity, config.vnodes) };
        let rng = sub_stream(seed, "metadata");
        let has_restarted = recovered.iter().any(|(name, _)| *name == Name::Member(identity));
        let (plane, mut effects) =
            Plane::start_on(metadata.clone(), own, recovered, interval_ms, rng, planted, now.time);
        if has_restarted && config.is_large() {
            // Many nodes may restart at once, and the digest exchange spreads their incarnations in bulk.
            effects.announce.clear();
        }

        let mut members = config.members.clone();
        members.sort_unstable();
        Some((
            Box::new(MetadataService {
                plane,
                base: config.clone(),
                members: Arc::from(members),
                published_view: View::INITIAL,
                suspects: BTreeMap::new(),
            }),
            effects,
        ))
    }

    pub(in crate::gossip) fn plane(&self) -> &Plane {
        &self.plane
    }

    /// Returns the known members that have not left, in ascending order.
    fn current_members(&self) -> impl Iterator<Item = NodeId> {
        let present = self.plane.map().members().filter(|(member, _)| member.state != MemberState::Left);
        present.map(|(member, _)| member.node)
    }
}

/// Converts a ring phase to the corresponding metadata state.
fn state_of(phase: Phase) -> MemberState {
    match phase {
        Phase::Joining | Phase::Entering => MemberState::Joining,
        Phase::Normal => MemberState::Normal,
        Phase::Leaving | Phase::Exiting => MemberState::Leaving,
        Phase::Left => MemberState::Left,
    }
}

/// Returns up to `limit` items and whether more remain.
fn page<T>(mut all: impl Iterator<Item = T>, limit: u32) -> (Vec<T>, bool) {
    (all.by_ref().take(limit.min(PAGE_MAX) as usize).collect(), all.next().is_some())
}

/// The error message for requests to a cluster without a metadata plane.
const SWITCHED_OFF: &str =
    "this cluster has no metadata plane: add `dissemination: {protocol: plumtree}` to its settings";

impl Gossip {
    /// Installs the service and applies its recovered state and initial effects.
    pub(in crate::gossip) fn start_metadata(
        &mut self,
        cx: &mut Context<'_>,
        service: Box<MetadataService>,
        effects: PlaneEffects,
    ) {
        let recovered: Vec<Name> = service.plane.map().learned().cloned().collect();
        self.metadata = Some(service);
        self.apply_options(cx);
        self.on_members_changed(cx, &recovered);
        self.apply_metadata_effects(cx, effects, None);
    }

    /// Calls the plane and applies its effects.
    fn with_plane(&mut self, cx: &mut Context<'_>, work: impl FnOnce(&mut Plane, Time) -> PlaneEffects) {
        let now = cx.node.now.time;
        let Some(service) = &mut self.metadata else { return };
        let effects = work(&mut service.plane, now);
        self.apply_metadata_effects(cx, effects, None);
    }

    /// Stores the changed records, sends the exchange messages to `peer`, applies changed options
    /// and members, and broadcasts the local changes.
    fn apply_metadata_effects(&mut self, cx: &mut Context<'_>, effects: PlaneEffects, peer: Option<NodeId>) {
        let Some(service) = &self.metadata else { return };
        let map = service.plane.map();
        for name in &effects.changed {
            let record = map.get(name).expect("a changed record is in the map");
            if matches!(name, Name::Option(_)) && planted!(cx.node.planted, OptionsNotDurable) {
                continue;
            }
            cx.node.output.durable.puts.push(disk_format::metadata_entry(name, record));
        }

        if let Some(peer) = peer {
            for message in effects.send {
                cx.membership.send(cx.node, peer, Lane::Control, PeerMessage::Metadata(message));
            }
        }

        if effects.changed.iter().any(|name| matches!(name, Name::Option(name) if ClusterConfig::is_option(name))) {
            self.apply_options(cx);
        }
        self.on_members_changed(cx, &effects.changed);
        for records in effects.announce {
            self.announce(cx, &records);
        }
    }

    /// Applies the current cluster options on top of the initial configuration.
    fn apply_options(&mut self, cx: &mut Context<'_>) {
        let Some(service) = &self.metadata else { return };
        let options = service.plane.map().options().map(|(name, option)| (name, option.value.as_str()));
        let (config, errors) = service.base.with_options(options);
        for message in errors {
            cx.node.output.events.push(Event::Warning(format!("an option of the cluster is not applied: {message}")));
        }
        if config == *cx.node.config {
            return;
        }
        cx.node.counters.options_applied += 1;
        cx.node.counters.hit(CoverageProbe::OptionApplied);
        if let Some(broadcast) = &mut self.broadcast {
            broadcast.set_retention(config.broadcast_retention_kib as usize);
        }
        (cx.on_reconfigure)(&config, cx.node.now.time);
        cx.node.config = Arc::new(config);
    }

    /// Notifies the overlay if any of the changed members joined or left.
    fn on_members_changed(&mut self, cx: &mut Context<'_>, changed: &[Name]) {
        let Some(service) = &mut self.metadata else { return };
        let is_present =
            |node| service.plane.map().member(node).is_some_and(|member| member.state != MemberState::Left);
        let has_changed = |node: &NodeId| is_present(*node) != service.members.binary_search(node).is_ok();
        if !changed.iter().any(|name| matches!(name, Name::Member(node) if has_changed(node))) {
            return;
        }
        service.members = service.current_members().collect();
        let members = service.members.clone();
        cx.node.counters.hit(CoverageProbe::MembersChanged);
        self.on_dissemination(cx, DisseminationInput::Members(members));
    }

    /// After a view change, publishes this node's state and the departure of other members, which
    /// may be unable to publish it themselves.
    pub(crate) fn publish_ring(&mut self, cx: &mut Context<'_>) {
        let view = cx.membership.topology().view();
        match &mut self.metadata {
            Some(service) if service.published_view != view => service.published_view = view,
            _ => return,
        }
        let members = cx.membership.topology().members();
        let own = &members[&cx.node.identity];
        let state = state_of(own.phase);
        let replaces = own.replaces;
        let left = |(node, member): (&NodeId, &RingMember)| (member.phase == Phase::Left).then_some(*node);
        let left: Vec<NodeId> = members.iter().filter_map(left).filter(|node| *node != cx.node.identity).collect();
        let is_small = cx.node.config.is_full_mesh(members.len());

        self.with_plane(cx, |plane, _| plane.set_own(|own| (own.state, own.replaces) = (state, replaces)));
        for node in left {
            self.with_plane(cx, |plane, now| {
                let mut effects = plane.declare_left(node, now);
                // Every node learns of a departure from the ring. A broadcast from each would take a
                // quadratic number of messages.
                effects.announce.retain(|_| is_small || replaces == Some(node));
                effects
            });
        }
    }

    /// Publishes the failure detector's events from the current input.
    pub(crate) fn publish_failures(&mut self, cx: &mut Context<'_>) {
        if cx.node.output.events.is_empty() {
            return;
        }
        let Some(service) = self.metadata.as_mut() else { return };
        let mut down = Vec::new();
        let mut up = Vec::new();
        for event in &cx.node.output.events {
            match event {
                Event::PeerDown(node) => down.push(*node),
                Event::PeerUp(node) => up.push(*node),
                Event::CatchingUp | Event::CaughtUp | Event::Ring(_) | Event::Warning(_) => {}
            }
        }

        // Each failure mark and its refutation cost every node a write. Under load, that makes more
        // links fail, which causes more marks. A large cluster therefore waits for a suspicion
        // timeout before it marks a peer, as SWIM does. With a replication factor of 1, the peer is
        // marked immediately, because no node would continue to monitor it.
        if cx.node.config.replication > 1 && !cx.node.config.is_full_mesh(cx.membership.topology().members().len()) {
            for peer in down.drain(..) {
                // Dozens of nodes notice a failure at once. With different delays, most of them receive
                // the mark before they would broadcast it themselves.
                let timeout_ms = cx.node.config.heartbeats_ms().1;
                let pair = hash_of(&[&cx.node.identity.0.to_be_bytes(), &peer.0.to_be_bytes()]);
                let stagger_ms = u64::from_be_bytes(pair) % timeout_ms;
                cx.node.set_timer(timeout_ms.saturating_add(stagger_ms), Timer::Suspicion(peer));
                service.suspects.insert(peer, cx.node.now.time);
            }
        }

        if !down.is_empty() {
            self.with_plane(cx, |plane, _| plane.mark_down(&down));
        }
        if !up.is_empty() {
            self.with_plane(cx, |plane, _| plane.mark_up(&up));
        }
    }

    /// If `peer` has been dead for the suspicion timeout, marks it and all other such peers in one broadcast.
    pub(crate) fn on_suspicion(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        let now = cx.node.now.time;
        let timeout_ms = cx.node.config.heartbeats_ms().1;
        let Some(MetadataService { suspects, plane, .. }) = self.metadata.as_deref_mut() else { return };
        suspects.retain(|peer, _| cx.membership.liveness(*peer, now) == Liveness::Dead);

        let is_due = |since: &Time| now.since_ms(*since) >= timeout_ms;
        if suspects.get(&peer).is_some_and(is_due) && !plane.is_marked_down(peer) {
            let due: Vec<NodeId> = suspects.iter().filter(|(_, since)| is_due(since)).map(|(peer, _)| *peer).collect();
            suspects.retain(|_, since| !is_due(since));
            self.with_plane(cx, |plane, _| plane.mark_down(&due));
        }
    }

    /// Handles a metadata broadcast.
    pub(in crate::gossip) fn on_announced(&mut self, cx: &mut Context<'_>, records: Vec<(Name, Record)>) {
        let raised_before = self.incarnations_raised();
        self.with_plane(cx, |plane, now| plane.on_announced(records, now));
        self.mark_refutation(cx, raised_before);
    }

    /// Handles a message of the digest exchange and replies to its sender.
    pub(crate) fn on_metadata_message(&mut self, cx: &mut Context<'_>, from: NodeId, message: MetadataMessage) {
        let raised_before = self.incarnations_raised();
        let now = cx.node.now.time;
        let Some(service) = &mut self.metadata else {
            cx.node.counters.messages_invalid += 1;
            return;
        };

        let was_marked = service.plane.is_marked_down(from);
        let mut effects = service.plane.on_message(message, now);
        if was_marked && !service.plane.is_marked_down(from) && cx.node.config.is_large() {
            // The sender does not broadcast its restart, but the end of a failure is urgent.
            let name = Name::Member(from);
            effects.announce.extend(service.plane.map().get(&name).map(|record| [(name, record.clone())].into()));
        }

        if !effects.changed.is_empty() {
            cx.node.counters.hit(CoverageProbe::MetadataExchanged);
        }
        self.apply_metadata_effects(cx, effects, Some(from));
        self.mark_refutation(cx, raised_before);
    }

    fn incarnations_raised(&self) -> u64 {
        self.metadata.as_ref().map_or(0, |service| service.plane.counters().incarnations_raised)
    }

    /// Hits a coverage probe if this node has refuted a record since the count was `raised_before`.
    fn mark_refutation(&mut self, cx: &mut Context<'_>, raised_before: u64) {
        if self.incarnations_raised() > raised_before {
            cx.node.counters.hit(CoverageProbe::IncarnationRaised);
        }
    }

    pub(crate) fn metadata_deadline(&self) -> Option<Time> {
        self.metadata.as_ref().map(|service| service.plane.next_deadline())
    }

    /// Runs the plane's periodic work, which may start a digest exchange.
    pub(crate) fn on_metadata_deadline(&mut self, cx: &mut Context<'_>) {
        // Exchange with overlay neighbors, because their links are open and the overlay is
        // connected.
        let mut peers: Vec<NodeId> = self.broadcast.as_ref().map_or_else(Vec::new, |service| {
            service.layer().peers().iter().filter(|peer| cx.membership.ring().is_member(*peer)).collect()
        });
        // A node whose contacts have all left learns the current members from the nodes of the ring.
        if peers.is_empty() && cx.membership.topology().view() != View::INITIAL {
            peers.extend(cx.membership.peer_statuses().iter().filter(|peer| peer.alive).map(|peer| peer.peer));
        }

        let now = cx.node.now.time;
        let Some(service) = &mut self.metadata else { return };
        let (effects, peer) = service.plane.on_deadline(&peers, now);
        self.apply_metadata_effects(cx, effects, peer);
    }

    /// Handles a client's request to change a cluster option.
    pub(crate) fn set_option(&mut self, cx: &mut Context<'_>, name: &str, value: &str) -> ClientResponse {
        let base = match &self.metadata {
            None => return cx.node.counters.refusal(SWITCHED_OFF),
            Some(service) => service.base.clone(),
        };
        // Options that belong to applications (foreign names) are not checked against the settings.
        if !OptionRecord::is_foreign_name(name)
            && let Err(error) = base.with_option(name, value)
        {
            return cx.node.counters.refusal(error.0);
        }
        let service = self.metadata.as_mut().expect("the metadata service is enabled");
        match service.plane.set_option(name, value) {
            Ok((record, effects)) => {
                self.apply_metadata_effects(cx, effects, None);
                ClientResponse::OptionSet { version: record.version }
            }
            Err(message) => cx.node.counters.refusal(message),
        }
    }

    /// Returns one page of the known members, starting after the ID `after`.
    pub(crate) fn known_members(&mut self, cx: &mut Context<'_>, after: Option<NodeId>, limit: u32) -> ClientResponse {
        let Some(service) = &self.metadata else { return cx.node.counters.refusal(SWITCHED_OFF) };
        let remaining = service.plane.map().members().filter(|(member, _)| Some(member.node) > after);
        let (members, more) = page(remaining.map(|(member, down)| KnownMember { member: member.clone(), down }), limit);
        ClientResponse::Members { members, more }
    }

    /// Returns one page of the known options, starting after the name `after`.
    pub(crate) fn known_options(&mut self, cx: &mut Context<'_>, after: Option<&str>, limit: u32) -> ClientResponse {
        let Some(service) = &self.metadata else { return cx.node.counters.refusal(SWITCHED_OFF) };
        let remaining = service.plane.map().options().filter(|(name, _)| Some(*name) > after);
        let (options, more) =
            page(remaining.map(|(name, record)| NodeOption { name: name.into(), option: record.clone() }), limit);
        ClientResponse::Options { options, more }
    }
}
