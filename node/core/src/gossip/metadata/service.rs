//! Cluster metadata within the replica: changes become durable, then travel as broadcasts; digests are exchanged on the control
//! lane; what others changed is applied.
//!
//! A cluster has it if it has dissemination; without, members and options are those of the configuration, for ever. Its idle cost
//! is one message of some ten bytes per node and exchange interval, whatever the size of the cluster.

use alloc::boxed::Box;
use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::plane::{Plane, PlaneEffects};
use crate::api::client::{ClientResponse, KnownMember, NodeOption};
use crate::api::io::{Event, Lane};
use crate::api::peer::PeerMessage;
use crate::api::peer::metadata::MetadataMessage;
use crate::common::coverage::CoverageProbe;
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

/// Between two exchanges where the configuration switches those of broadcasts off: metadata always has one.
const EXCHANGE_INTERVAL_MS: u64 = 2_000;
/// Most entries of one answer.
const PAGE_MAX: u32 = 500;

/// The plane and what is made of it.
#[derive(Debug)]
pub(in crate::gossip) struct MetadataService {
    plane: Plane,
    /// The configuration as the node started with it.
    base: Arc<ClusterConfig>,
    /// Who belongs to the cluster, ascending: all but those that left.
    members: Arc<[NodeId]>,
    /// The members of the ring that it was last told about.
    published_view: View,
}

impl MetadataService {
    /// The plane at the start of a node, if the cluster has one, and what it wants done first.
    pub(in crate::gossip) fn start(
        cx: &NodeContext,
        metadata: &MetadataMap,
        topology: &Topology,
        recovered: Vec<(Name, Record)>,
        seed: &[u8; 32],
    ) -> Option<(Box<MetadataService>, PlaneEffects)> {
        let NodeContext { config, identity, planted, now, .. } = cx;
        let (identity, planted) = (*identity, *planted);
        let dissemination = config.dissemination.as_ref()?;
        let interval_ms = match dissemination.exchange.interval_ms {
            0 => EXCHANGE_INTERVAL_MS,
            interval_ms => interval_ms,
        };
        let state = state_of(topology.phase(identity).expect("a node is in its own map"));
        let own = Member { state, ..Member::configured(identity, config.vnodes) };
        let rng = sub_stream(seed, "metadata");
        let (plane, effects) = Plane::start_on(metadata.clone(), own, recovered, interval_ms, rng, planted, now.time);
        let mut members = config.members.clone();
        members.sort_unstable();
        Some((
            Box::new(MetadataService {
                plane,
                base: config.clone(),
                members: Arc::from(members),
                published_view: View::INITIAL,
            }),
            effects,
        ))
    }

    pub(in crate::gossip) fn plane(&self) -> &Plane {
        &self.plane
    }

    /// Who belongs to the cluster as this node knows it, ascending.
    fn current_members(&self) -> impl Iterator<Item = NodeId> {
        let there = self.plane.map().members().filter(|(member, _)| member.state != MemberState::Left);
        there.map(|(member, _)| member.node)
    }
}

/// What the metadata calls a place in the life of a member of the ring.
fn state_of(phase: Phase) -> MemberState {
    match phase {
        Phase::Joining | Phase::Entering => MemberState::Joining,
        Phase::Normal => MemberState::Normal,
        Phase::Leaving | Phase::Exiting => MemberState::Leaving,
        Phase::Left => MemberState::Left,
    }
}

/// The first of these, and whether there are more.
fn page<T>(mut all: impl Iterator<Item = T>, limit: u32) -> (Vec<T>, bool) {
    (all.by_ref().take(limit.min(PAGE_MAX) as usize).collect(), all.next().is_some())
}

const SWITCHED_OFF: &str =
    "this cluster has no metadata plane: add `dissemination: {protocol: plumtree}` to its settings";

impl Gossip {
    /// Carries out what the plane wants of its start.
    pub(in crate::gossip) fn start_metadata(
        &mut self,
        cx: &mut Context<'_>,
        host: Box<MetadataService>,
        effects: PlaneEffects,
    ) {
        let recovered: Vec<Name> = host.plane.map().learned().cloned().collect();
        self.metadata = Some(host);
        self.apply_options(cx);
        self.on_members_changed(cx, &recovered);
        self.apply_metadata_effects(cx, effects, None);
    }

    /// Lets the plane work, and carries out what it wants.
    fn with_plane(&mut self, cx: &mut Context<'_>, work: impl FnOnce(&mut Plane, Time) -> PlaneEffects) {
        let now = cx.node.now.time;
        let Some(host) = &mut self.metadata else { return };
        let effects = work(&mut host.plane, now);
        self.apply_metadata_effects(cx, effects, None);
    }

    fn apply_metadata_effects(&mut self, cx: &mut Context<'_>, effects: PlaneEffects, peer: Option<NodeId>) {
        let Some(host) = &self.metadata else { return };
        let map = host.plane.map();
        for name in &effects.changed {
            let record = map.get(name).expect("what changed is there");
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

    /// The options that are known now, over the configuration that the node started with.
    fn apply_options(&mut self, cx: &mut Context<'_>) {
        let Some(host) = &self.metadata else { return };
        let options = host.plane.map().options().map(|(name, option)| (name, option.value.as_str()));
        let (config, wrong) = host.base.with_options(options);
        for sentence in wrong {
            cx.node.output.events.push(Event::Warning(format!("an option of the cluster is not applied: {sentence}")));
        }
        if config == *cx.node.config {
            return;
        }
        cx.node.counters.options_applied += 1;
        cx.node.counters.hit(CoverageProbe::OptionApplied);
        (cx.on_reconfigure)(&config, cx.node.now.time);
        cx.node.config = Arc::new(config);
    }

    /// Tells the overlay if any of these joined or left.
    fn on_members_changed(&mut self, cx: &mut Context<'_>, changed: &[Name]) {
        let Some(host) = &mut self.metadata else { return };
        let is_there = |node| host.plane.map().member(node).is_some_and(|member| member.state != MemberState::Left);
        let is_news = |node: &NodeId| is_there(*node) != host.members.binary_search(node).is_ok();
        if !changed.iter().any(|name| matches!(name, Name::Member(node) if is_news(node))) {
            return;
        }
        host.members = host.current_members().collect();
        let members = host.members.clone();
        cx.node.counters.hit(CoverageProbe::MembersChanged);
        self.on_dissemination(cx, DisseminationInput::Members(members));
    }

    /// The members of the ring changed: the node says where it is in its life, and who is out for good and can't say so.
    pub(crate) fn publish_ring(&mut self, cx: &mut Context<'_>) {
        let view = cx.membership.topology().view();
        match &mut self.metadata {
            Some(host) if host.published_view != view => host.published_view = view,
            _ => return,
        }
        let members = cx.membership.topology().members();
        let own = &members[&cx.node.identity];
        let (state, replaces) = (state_of(own.phase), own.replaces);
        let left = |(node, member): (&NodeId, &RingMember)| (member.phase == Phase::Left).then_some(*node);
        let left: Vec<NodeId> = members.iter().filter_map(left).filter(|node| *node != cx.node.identity).collect();
        self.with_plane(cx, |plane, _| plane.set_own(|own| (own.state, own.replaces) = (state, replaces)));
        for node in left {
            self.with_plane(cx, |plane, now| plane.declare_left(node, now));
        }
    }

    /// The failure detector changed its mind: others may want to know.
    pub(crate) fn publish_failures(&mut self, cx: &mut Context<'_>) {
        if self.metadata.is_none() || cx.node.output.events.is_empty() {
            return;
        }
        let (mut down, mut up) = (Vec::new(), Vec::new());
        for event in &cx.node.output.events {
            match event {
                Event::PeerDown(node) => down.push(*node),
                Event::PeerUp(node) => up.push(*node),
                Event::CatchingUp | Event::CaughtUp | Event::Ring(_) | Event::Warning(_) => {}
            }
        }
        // Each mark and its refutation cost every node a write. On a crowded machine that makes more links fail, and so on without
        // end. So a large cluster suspects first, as SWIM does. With one replica nobody would go on watching the suspect.
        if cx.node.config.replication > 1 && !cx.node.config.is_full_mesh(cx.membership.topology().members().len()) {
            for peer in down.drain(..) {
                cx.node.timers.set(cx.node.now.time.plus_ms(cx.node.config.heartbeats_ms().1), Timer::Suspicion(peer));
            }
        }
        if !down.is_empty() {
            self.with_plane(cx, |plane, _| plane.mark_down(&down));
        }
        if !up.is_empty() {
            self.with_plane(cx, |plane, _| plane.mark_up(&up));
        }
    }

    /// A peer was held for dead a time-out ago.
    pub(crate) fn on_suspicion(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        if cx.membership.liveness(peer, cx.node.now.time) == Liveness::Dead {
            self.with_plane(cx, |plane, _| plane.mark_down(&[peer]));
        }
    }

    /// A broadcast of the metadata arrived.
    pub(in crate::gossip) fn on_announced(&mut self, cx: &mut Context<'_>, records: Vec<(Name, Record)>) {
        let raised_before = self.incarnations_raised();
        self.with_plane(cx, |plane, now| plane.on_announced(records, now));
        self.mark_refutation(cx, raised_before);
    }

    pub(crate) fn on_metadata_message(&mut self, cx: &mut Context<'_>, from: NodeId, message: MetadataMessage) {
        let raised_before = self.incarnations_raised();
        let now = cx.node.now.time;
        let Some(host) = &mut self.metadata else {
            cx.node.counters.messages_invalid += 1;
            return;
        };
        let effects = host.plane.on_message(message, now);
        if !effects.changed.is_empty() {
            cx.node.counters.hit(CoverageProbe::MetadataExchanged);
        }
        self.apply_metadata_effects(cx, effects, Some(from));
        self.mark_refutation(cx, raised_before);
    }

    fn incarnations_raised(&self) -> u64 {
        self.metadata.as_ref().map_or(0, |host| host.plane.counters().incarnations_raised)
    }

    fn mark_refutation(&mut self, cx: &mut Context<'_>, raised_before: u64) {
        if self.incarnations_raised() > raised_before {
            cx.node.counters.hit(CoverageProbe::IncarnationRaised);
        }
    }

    pub(crate) fn metadata_deadline(&self) -> Option<Time> {
        self.metadata.as_ref().map(|host| host.plane.next_deadline())
    }

    pub(crate) fn on_metadata_deadline(&mut self, cx: &mut Context<'_>) {
        // Neighbours of the overlay: links to them are there, and it is connected.
        let peers: Vec<NodeId> = self.broadcast.as_ref().map_or_else(Vec::new, |host| {
            host.layer().peers().iter().filter(|peer| cx.membership.ring().is_member(*peer)).collect()
        });
        let now = cx.node.now.time;
        let Some(host) = &mut self.metadata else { return };
        let (effects, peer) = host.plane.on_deadline(&peers, now);
        self.apply_metadata_effects(cx, effects, peer);
    }

    pub(crate) fn set_option(&mut self, cx: &mut Context<'_>, name: &str, value: &str) -> ClientResponse {
        let base = match &self.metadata {
            None => return cx.node.counters.refusal(SWITCHED_OFF),
            Some(host) => host.base.clone(),
        };
        if !OptionRecord::is_foreign_name(name)
            && let Err(error) = base.with_option(name, value)
        {
            return cx.node.counters.refusal(error.0);
        }
        let host = self.metadata.as_mut().expect("it was there");
        match host.plane.set_option(name, value) {
            Ok((record, effects)) => {
                self.apply_metadata_effects(cx, effects, None);
                ClientResponse::OptionSet { version: record.version }
            }
            Err(sentence) => cx.node.counters.refusal(sentence),
        }
    }

    pub(crate) fn known_members(&mut self, cx: &mut Context<'_>, after: Option<NodeId>, limit: u32) -> ClientResponse {
        let Some(host) = &self.metadata else { return cx.node.counters.refusal(SWITCHED_OFF) };
        let behind = host.plane.map().members().filter(|(member, _)| Some(member.node) > after);
        let (members, more) = page(behind.map(|(member, down)| KnownMember { member: member.clone(), down }), limit);
        ClientResponse::Members { members, more }
    }

    pub(crate) fn known_options(&mut self, cx: &mut Context<'_>, after: Option<&str>, limit: u32) -> ClientResponse {
        let Some(host) = &self.metadata else { return cx.node.counters.refusal(SWITCHED_OFF) };
        let behind = host.plane.map().options().filter(|(name, _)| Some(*name) > after);
        let (options, more) =
            page(behind.map(|(name, it)| NodeOption { name: name.into(), option: it.clone() }), limit);
        ClientResponse::Options { options, more }
    }
}
