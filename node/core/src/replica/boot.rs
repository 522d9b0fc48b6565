//! Starts a node, either empty, from its stored state, or as a newcomer to a running cluster.
//! The *founders* are the members that the configuration lists. A *view* is one version of the
//! member list. A node has *caught up* when it has compared its data with all nodes that share a
//! key range with it. A *planted bug* is a deliberate defect that test builds can enable.

use alloc::format;

use rand::Rng;

use super::cluster::Cluster;
use super::routing::SWEEP_INTERVAL_MS;
use super::{Joining, Replica};
use crate::api::io::{Event, Output};
use crate::api::peer::recovery::RecoveryStep;
use crate::common::coverage::CoverageProbe;
use crate::common::rng::sub_stream;
use crate::common::types::{NodeId, Now};
use crate::config::{ConfigError, Conflict, Reconciliation, not_a_member_error};
use crate::context::NodeContext;
use crate::context::timers::Timer;
use crate::coordination::Coordinator;
use crate::gossip::Gossip;
use crate::membership::Membership;
use crate::membership::view_change::view_fingerprint;
use crate::planted;
use crate::planted::Planted;
use crate::repair::Repair;
use crate::repair::expiry::Expiry;
use crate::repair::handoff::HintedHandoff;
use crate::ring::topology::{MemberMap, Phase, RingMember, Topology, View, merge_members, unknown_predecessor};
use crate::storage::batch::RecoveredState;
use crate::storage::causal::CausalConfig;
use crate::storage::hints::queue::HintQueues;
use crate::storage::{Storage, disk_format, recovery};

impl Replica {
    /// Starts a node. The driver must choose an `incarnation` that is unique among this node's
    /// starts. `seed` determines every random choice. A node that the configuration does not list
    /// needs `joining`. The initial output may contain writes and messages.
    ///
    /// # Errors
    /// Returns an error if the node is not a member, or if the store is unreadable or belongs to
    /// another node.
    #[allow(clippy::too_many_arguments)] // Each argument has its own type.
    pub fn start(
        cluster: &Cluster,
        joining: Option<Joining>,
        planted: Planted,
        identity: NodeId,
        incarnation: u64,
        recovered: RecoveredState,
        seed: [u8; 32],
        now: Now,
    ) -> Result<(Replica, Output), ConfigError> {
        let config = &cluster.config;
        let mut content = recovery::decode(recovered, config.conflict)?;
        let own_address = joining.as_ref().map(|joining| joining.address.clone()).unwrap_or_default();
        let topology = boot_topology(cluster, joining, identity, content.ring.as_ref())?;
        let is_initial_view = topology.view() == View::INITIAL;
        if planted!(planted, RestartForgetsTombstones) {
            content.data.retain(|(_, version)| version.value.is_some());
        }
        if let Some(owner) = content.identity.filter(|owner| *owner != identity) {
            return Err(ConfigError(format!(
                "the store belongs to {owner}, but this node is {identity}\nhelp: use the data directory of {identity}"
            )));
        }
        let fingerprint = view_fingerprint(&cluster.fingerprint, topology.view());
        let caught_up = content.caught_up == Some(fingerprint) || planted!(planted, EmptyNodeAnswers);
        let (output, timers, counters) = Default::default();
        let mut node =
            NodeContext { config: config.clone(), identity, planted, now, output, timers, incarnation, counters };

        let coordinator = Coordinator::new(incarnation, sub_stream(&seed, "reads"));
        #[cfg(feature = "planted-bugs")]
        let coordinator = {
            let mut coordinator = coordinator;
            if planted!(planted, RestartReusesStamps) {
                let newest_stamp = content.data.iter().map(|(_, version)| version.stamp.0).max();
                coordinator.set_clock_lag(now.wall.0.saturating_sub(newest_stamp.unwrap_or(now.wall.0)));
            }
            coordinator
        };
        let mut storage = Storage::open(config, &topology, identity, planted, content.data, &mut node.counters);
        if config.conflict == Conflict::Dcc {
            if !content.causal.containers.is_empty() {
                node.counters.hit(CoverageProbe::BootWithData);
            }
            let causal =
                CausalConfig { merkle_depth: config.merkle_depth, log_max: config.dot_log_max as usize, planted };
            storage.open_causal(causal, &topology, identity, incarnation, content.causal, &mut node.output.durable);
            storage.causal_mut().start_writing(content.epoch, now.wall);
            storage.causal_mut().set_late_dots(content.late_dots);
        }
        if config.reconciliation == Reconciliation::Rateless {
            storage.enable_symbols(config.vnodes);
        }
        let mut hints =
            HintQueues::new(config.hints_bytes_max, config.hint_window_ms, config.tombstone_grace_ms, planted);
        for (owner, key, hint) in content.hints {
            hints.recover(owner, key, hint);
        }

        if content.identity.is_some() && content.caught_up.is_none() {
            node.counters.hit(CoverageProbe::BootWhileCatchingUp);
        }
        if content.identity.is_none() {
            node.output.durable.puts.push(disk_format::identity_entry(identity));
        }
        if content.ring.as_ref() != Some(topology.members()) && !is_initial_view {
            node.output.durable.puts.push(disk_format::ring_entry(topology.members()));
        }
        if content.caught_up.is_some() && !caught_up && is_initial_view {
            node.counters.hit(CoverageProbe::BootWithOtherRing);
            let message = "members, vnodes or replication changed since this node caught up: it compares itself anew";
            node.output.events.push(Event::Warning(message.into()));
        }

        let expiry = Expiry::new(&mut node, content.receipts, content.identity.map(|_| storage.lww().newest_stamp()));
        let mut replica = Replica {
            gossip: Gossip::default(),
            repair: Repair::new(&node, &topology, expiry, &seed),
            membership: Membership::new(&node, topology, cluster.fingerprint, content.identity.is_none(), caught_up),
            handoff: HintedHandoff::new(hints),
            node,
            storage,
            coordinator,
        };
        replica.membership.set_own_address(own_address);
        if !caught_up {
            replica.start_catching_up();
        }
        if !is_initial_view {
            replica.membership.report_addresses(&mut replica.node);
            replica.request_pending_comparisons();
        }
        replica.handoff.start(&mut replica.node, &replica.membership, &mut replica.storage);
        replica.with_gossip(|gossip, cx| gossip.start(cx, &cluster.metadata, content.metadata, &seed));
        replica.start_timers(config.heartbeats_ms().0, &seed);
        replica.membership.tag_output_with_view(&mut replica.node);
        let output = core::mem::take(&mut replica.node.output);
        Ok((replica, *output))
    }

    /// Requests a Merkle comparison with every neighbor that this node must catch up from.
    fn start_catching_up(&mut self) {
        self.node.output.events.push(Event::CatchingUp);
        let topology = self.membership.topology();
        // A joining node has never been a fallback replica. If it has forgotten a later phase, a view change shows that.
        if topology.phase(self.node.identity) != Some(Phase::Joining) {
            let first = if topology.view() == View::INITIAL { RecoveryStep::Introduce } else { RecoveryStep::Forget };
            self.with_repair(|repair, cx| repair.recover_copies(cx, first));
        }
        if self.membership.is_ready() {
            // No other node shares a range.
            self.membership.record_caught_up(&mut self.node);
        }
        for peer in self.membership.catching_up_from().clone() {
            self.drive_repair(|repair, cx| repair.request_session(cx, peer));
        }
    }

    /// Sets the periodic timers for heartbeats, expiry and version-vector exchanges.
    fn start_timers(&mut self, heartbeat_interval_ms: u64, seed: &[u8; 32]) {
        // The first heartbeats go out at once, so that the driver opens the links. Later heartbeats
        // have a random phase, so that nodes that start together do not send together.
        self.send_heartbeats();
        let phase_ms = sub_stream(seed, "heartbeat phase").next_u64() % heartbeat_interval_ms;
        self.node.set_timer(1 + phase_ms, Timer::Heartbeat);
        self.node.set_timer(SWEEP_INTERVAL_MS, Timer::Sweep);
        let exchange_interval_ms = self.node.config.exchange_interval_ms;
        if self.storage.is_dcc() && exchange_interval_ms > 0 {
            let phase_ms = sub_stream(seed, "exchange phase").next_u64() % exchange_interval_ms;
            self.node.set_timer(1 + phase_ms, Timer::Exchange);
        }
    }
}

/// Builds the initial topology from the configured members, the stored members and this node.
fn boot_topology(
    cluster: &Cluster,
    joining: Option<Joining>,
    identity: NodeId,
    stored: Option<&MemberMap>,
) -> Result<Topology, ConfigError> {
    let config = &cluster.config;
    let founders = &cluster.topology;
    if stored.is_none() && founders.is_member(identity) {
        return Ok(founders.clone());
    }

    let mut members = founders.members().clone();
    if let Some(stored) = stored {
        merge_members(&mut members, stored);
    }

    // No member has accepted such a join, so the operator may correct it.
    if unknown_predecessor(&members, identity).is_some() {
        members.remove(&identity);
    }

    match (members.get(&identity), joining) {
        (Some(member), Some(joining)) if member.phase != Phase::Left => check_same_join(identity, member, &joining)?,
        // A node that has left restarts only to inform members that missed its departure.
        (Some(_), _) => {}
        (None, None) => return Err(not_a_member_error(identity)),
        (None, Some(Joining { replaces, address })) => {
            if replaces == Some(identity) {
                let message = format!("{identity} cannot replace itself\nhelp: give the new node its own ID");
                return Err(ConfigError(message));
            }
            let bytes = address.len();
            let limit = RingMember::ADDRESS_MAX;
            if bytes > limit {
                return Err(ConfigError(format!(
                    "the address has {bytes} bytes\nhelp: shorten it to at most {limit} bytes"
                )));
            }
            members.insert(identity, RingMember { phase: Phase::Joining, replaces, address, moves: 0 });
        }
    }

    if members == *founders.members() {
        return Ok(founders.clone());
    }
    Ok(Topology::in_zones(members, &config.members, config.vnodes, config.replication, founders.zones().clone()))
}

/// Refuses a `join` section that the other members cannot accept.
fn check_same_join(identity: NodeId, member: &RingMember, joining: &Joining) -> Result<(), ConfigError> {
    if member.address != joining.address && joining.address.len() > RingMember::MOVED_ADDRESS_MAX {
        return Err(ConfigError(format!(
            "the new join.address has {} bytes\nhelp: shorten it to at most {} bytes",
            joining.address.len(),
            RingMember::MOVED_ADDRESS_MAX
        )));
    }
    match joining.replaces.filter(|replaced| member.replaces != Some(*replaced)) {
        Some(replaced) => Err(ConfigError(format!(
            "join.replaces is {replaced}, but {identity} already has another place on the ring\n\
             help: remove `replaces`; only a node with a new name and an empty data directory can replace {replaced}"
        ))),
        None => Ok(()),
    }
}
