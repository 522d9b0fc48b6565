//! How a node starts: from nothing, with what it had stored, or into a cluster that runs already.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::vec::Vec;

use rand::Rng;

use super::cluster::Cluster;
use super::siblings::SiblingState;
use super::{Joining, Replica, SWEEP_INTERVAL_MS};
use crate::api::io::{Event, Output};
use crate::common::counters::Counters;
use crate::common::coverage::CoverageProbe;
use crate::common::rng::sub_stream;
use crate::common::types::{NodeId, Now};
use crate::config::{ClusterConfig, ConfigError, Conflict, Detection, no_member};
use crate::context::timers::{Timer, Timers};
use crate::coordination::Coordinator;
use crate::gossip::broadcast::BroadcastHost;
use crate::gossip::metadata::service::MetadataHost;
use crate::membership::failure_detector::FailureDetector;
use crate::membership::{MembershipChange, fingerprint_of};
use crate::planted;
use crate::planted::Planted;
use crate::repair::handoff::HintedHandoff;
use crate::repair::merkle_exchange::AntiEntropy;
use crate::ring::topology::{MemberMap, Phase, RingMember, Topology, View, merge_members};
use crate::storage::batch::RecoveredState;
use crate::storage::causal::{CausalConfig, CausalStore};
use crate::storage::hints::queue::HintQueues;
use crate::storage::lww::Store;
use crate::storage::table::Table;
use crate::storage::{disk_format, recovery};

impl Replica {
    /// A node at its start. `incarnation` is drawn by the driver and unique among the starts of this node; `seed` feeds
    /// every random choice. The output may already hold things to make durable and to send.
    ///
    /// # Errors
    /// A configuration that can't work, or a store that this build can't read or that is another node's.
    pub fn boot(
        config: ClusterConfig,
        identity: NodeId,
        incarnation: u64,
        recovered: RecoveredState,
        seed: [u8; 32],
        now: Now,
    ) -> Result<(Replica, Output), ConfigError> {
        Replica::boot_planted(Planted::NONE, config, identity, incarnation, recovered, seed, now)
    }

    /// [`Replica::boot`] with a planted bug, where the build has any.
    ///
    /// # Errors
    /// As [`Replica::boot`].
    pub fn boot_planted(
        planted: Planted,
        config: ClusterConfig,
        identity: NodeId,
        incarnation: u64,
        recovered: RecoveredState,
        seed: [u8; 32],
        now: Now,
    ) -> Result<(Replica, Output), ConfigError> {
        Replica::boot_in(&Cluster::new(config)?, planted, identity, incarnation, recovered, seed, now)
    }

    /// [`Replica::boot_planted`] in a cluster that is made already: what its nodes have in common is shared.
    ///
    /// # Errors
    /// A node that is no member, or a store that this build can't read or that is another node's.
    pub fn boot_in(
        cluster: &Cluster,
        planted: Planted,
        identity: NodeId,
        incarnation: u64,
        recovered: RecoveredState,
        seed: [u8; 32],
        now: Now,
    ) -> Result<(Replica, Output), ConfigError> {
        Replica::boot_joining(cluster, None, planted, identity, incarnation, recovered, seed, now)
    }

    /// [`Replica::boot_in`] of a node that the configuration does not name: the first time it joins, later it goes on where it was.
    ///
    /// # Errors
    /// As [`Replica::boot_in`].
    #[allow(clippy::too_many_arguments)] // Those of a boot, and one.
    pub fn boot_joining(
        cluster: &Cluster,
        joining: Option<Joining>,
        planted: Planted,
        identity: NodeId,
        incarnation: u64,
        recovered: RecoveredState,
        seed: [u8; 32],
        now: Now,
    ) -> Result<(Replica, Output), ConfigError> {
        let config = cluster.config.clone();
        let mut content = recovery::decode(recovered, config.conflict)?;
        let topology = boot_topology(cluster, joining, identity, content.ring.as_ref())?;
        let (ring, fingerprint) = (topology.natural().clone(), fingerprint_of(&cluster.fingerprint, topology.view()));
        let is_founding = topology.view() == View::INITIAL;
        if planted!(planted, RestartForgetsTombstones) {
            content.data.retain(|(_, version)| version.value.is_some());
        }
        if let Some(owner) = content.identity.filter(|owner| *owner != identity) {
            return Err(ConfigError(format!(
                "the store belongs to {owner}, but this node is {identity}\nhelp: use the data directory of {identity}"
            )));
        }
        let neighbours = topology.held().neighbours(identity);
        let table = Table::new(&topology.held().owned_token_ranges(identity), config.merkle_depth).with(planted);
        #[cfg(feature = "planted-bugs")]
        let newest_stamp = content.data.iter().map(|(_, version)| version.stamp.0).max();
        let mut store = Store::new(table, config.tombstone_grace_ms);
        let mut counters = Counters::default();
        if !content.data.is_empty() {
            counters.mark(CoverageProbe::BootWithData);
        }
        let mut forgotten = Vec::new();
        for (key, version) in content.data {
            if !topology.held().is_replica(identity, &key) {
                counters.recovered_not_owned += 1;
                if !is_founding {
                    forgotten.push(key);
                }
            } else {
                store.table.merge(key, version);
            }
        }
        let mut hints =
            HintQueues::new(config.hints_bytes_max, config.hint_window_ms, config.tombstone_grace_ms, planted);
        for (owner, key, held) in content.hints {
            hints.recover(owner, key, held);
        }
        let (interval_ms, timeout_ms) = config.heartbeats_ms();
        let mut detector = if config.is_full_mesh(topology.members().len()) {
            let others = topology.present().filter(|member| *member != identity);
            FailureDetector::of_all(others, &neighbours, interval_ms, timeout_ms, now.time)
        } else {
            FailureDetector::of_neighbours(&neighbours, interval_ms, timeout_ms, now.time)
        };
        if config.detection == Detection::Phi {
            detector = detector.with_phi(config.phi_threshold);
        }
        if is_founding && content.identity.is_none() && !config.is_full_mesh(topology.members().len()) {
            detector.await_those_above(identity);
        }
        detector.planted = planted;
        let caught_up = content.caught_up == Some(fingerprint) || planted!(planted, EmptyNodeAnswers);
        let sync = AntiEntropy::new(
            topology.held(),
            identity,
            config.merkle_interval_ms,
            incarnation,
            sub_stream(&seed, "sync"),
            now.time,
        )
        .with_limits(config.merkle_fan_out, config.merkle_bytes_per_s);
        let mut output = Output::default();
        let siblings = (config.conflict == Conflict::Dcc).then(|| {
            let causal =
                CausalConfig { merkle_depth: config.merkle_depth, log_max: config.dot_log_max as usize, planted };
            if !content.causal.containers.is_empty() {
                counters.mark(CoverageProbe::BootWithData);
            }
            let (ring, content) = (topology.held().clone(), content.causal);
            let spoken_for = content.spoken_for.clone();
            let mut store = CausalStore::open(identity, incarnation, ring, causal, content, &mut output.durable);
            if !is_founding {
                store = store.in_changed_ring(SiblingState::members(&topology, identity), spoken_for);
            }
            Box::new(SiblingState::new(store, incarnation))
        });
        let mut replica = Replica {
            siblings,
            repairs: Vec::new(),
            coordinator: Coordinator::new(incarnation, sub_stream(&seed, "reads")),
            membership: MembershipChange::of_boot(&topology, identity, !is_founding && !caught_up, forgotten),
            topology,
            catching_up_from: if caught_up || !is_founding {
                BTreeSet::new()
            } else {
                neighbours.iter().copied().collect()
            },
            identity,
            planted,
            incarnation,
            ring,
            ring_fingerprint: fingerprint,
            initial_fingerprint: cluster.fingerprint,
            store,
            detector,
            sync,
            handoff: HintedHandoff::new(hints),
            broadcast: None,
            metadata: None,
            timers: Timers::default(),
            counters,
            now,
            output: output.into(),
            config,
        };
        #[cfg(feature = "planted-bugs")]
        if planted!(planted, RestartReusesStamps) {
            replica.coordinator.clock_behind_ns = now.wall.0.saturating_sub(newest_stamp.unwrap_or(now.wall.0));
        }
        if content.identity.is_some() && content.caught_up.is_none() {
            replica.counters.mark(CoverageProbe::BootWhileCatchingUp);
        }
        if content.identity.is_none() {
            replica.output.durable.puts.push(disk_format::identity_entry(identity));
        }
        if content.ring.is_none() && !is_founding {
            replica.output.durable.puts.push(disk_format::ring_entry(replica.topology.members()));
        }
        if content.caught_up.is_some() && !caught_up && is_founding {
            replica.counters.mark(CoverageProbe::BootWithOtherRing);
            let sentence = "members, vnodes or replication changed since this node caught up: it compares itself anew";
            replica.output.events.push(Event::Warning(sentence.into()));
        }
        if !caught_up {
            replica.output.events.push(Event::CatchingUp);
            if replica.is_ready() {
                // No other node shares a range.
                replica.note_caught_up();
            }
            replica.begin_catching_up();
        }
        if !is_founding {
            replica.tell_addresses();
            replica.begin_comparisons();
        }
        // What it gave away in this view, the disk does not say.
        replica.handoff.has_transferred = replica.is_leaving();
        replica.begin_handoff(false);
        let host = BroadcastHost::start(&replica.config, planted, identity, incarnation, &seed, now);
        if let Some((mut host, effects)) = host {
            replica.carry_out_dissemination(&mut host, effects);
            replica.broadcast = Some(host);
        }
        let host = MetadataHost::start(cluster, planted, &replica.topology, identity, content.metadata, &seed, now);
        if let Some((host, effects)) = host {
            replica.start_metadata(host, effects);
        }
        // The first heartbeats go out at once, so that the driver makes the links; later ones at a phase of their own, so that
        // nodes started together do not speak together.
        replica.send_heartbeats();
        let phase_ms = sub_stream(&seed, "heartbeat phase").next_u64() % interval_ms;
        replica.timers.set(now.time.plus_ms(1 + phase_ms), Timer::Heartbeat);
        replica.timers.set(now.time.plus_ms(SWEEP_INTERVAL_MS), Timer::Sweep);
        if replica.siblings.is_some() && replica.config.exchange_interval_ms > 0 {
            let phase_ms = sub_stream(&seed, "exchange phase").next_u64() % replica.config.exchange_interval_ms;
            replica.timers.set(now.time.plus_ms(1 + phase_ms), Timer::Exchange);
        }
        replica.seal_output();
        let output = core::mem::take(&mut replica.output);
        Ok((replica, *output))
    }
}

/// The members that a node boots with: those of the configuration, those of its store, and itself.
fn boot_topology(
    cluster: &Cluster,
    joining: Option<Joining>,
    identity: NodeId,
    stored: Option<&MemberMap>,
) -> Result<Topology, ConfigError> {
    let (config, founders) = (&cluster.config, &cluster.topology);
    if stored.is_none() && founders.is_member(identity) {
        return Ok(founders.clone());
    }
    let mut members = founders.members().clone();
    if let Some(stored) = stored {
        merge_members(&mut members, stored);
    }
    match (members.get(&identity).map(|member| member.phase), joining) {
        // Who left starts again only to tell those that have not heard of it.
        (Some(_), _) => {}
        (None, None) => return Err(no_member(identity)),
        (None, Some(Joining { replaces, address })) => {
            if replaces == Some(identity) {
                let sentence = format!("{identity} cannot replace itself\nhelp: give the new node its own ID");
                return Err(ConfigError(sentence));
            }
            let (bytes, most) = (address.len(), RingMember::ADDRESS_MAX);
            if bytes > most {
                return Err(ConfigError(format!(
                    "the address has {bytes} bytes\nhelp: shorten it to at most {most} bytes"
                )));
            }
            members.insert(identity, RingMember { phase: Phase::Joining, replaces, address });
        }
    }
    if members == *founders.members() {
        return Ok(founders.clone());
    }
    Ok(Topology::new(members, &config.members, config.vnodes, config.replication))
}
