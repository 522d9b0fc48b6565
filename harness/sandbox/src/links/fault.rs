//! Injects and heals the faults of the link emulator on real processes, and collects their evidence.
//!
//! A *pair* is a directed (source, destination) link, and a *probe* is a UDP packet that measures
//! its latency.
//!
//! A `links` fault took effect (`evidence.bit`) if the measured delays, losses and duplicates match the
//! plan. It is healed once the kernel has none of its routing rules, no packets are queued, and
//! probes are about as fast as before the fault.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::Network;
use crate::addresses::{AddressBook, DISCARD_PORT};
use anyhow::{anyhow, ensure};
use hearsay_core::NodeId;
use hearsay_faults::ActionError;
use hearsay_faults::link::LinkConditions;
use hearsay_faults::{Disruption, Evidence, Pair};
use hearsay_plan::Plan;

use super::accepted::accepted_connections;
use super::{Emulator, LinkError, Probes, mtu};

/// The maximum time to wait for queued packets to leave after a heal.
const DRAINED_WITHIN: Duration = Duration::from_secs(1);
/// The maximum time to wait for the resets that end a disruption.
const RESETS_SENT_WITHIN: Duration = Duration::from_secs(10);
/// The extra latency that a probe may have after a heal, to allow for a busy machine.
const PROBE_SLACK: Duration = Duration::from_millis(20);

/// Degrades and restores the links of a sandbox.
pub struct BadLinks {
    emulator: Emulator,
    probes: Probes,
    network: Arc<Network>,
    seed: u64,
    /// The active faults, by fault ID.
    active: BTreeMap<String, ActiveImpairment>,
}

/// An active `links` fault.
struct ActiveImpairment {
    pairs: Vec<Pair>,
    conditions: LinkConditions,
    /// The one-way latency before the fault, or `None` if no probe arrived.
    latency_before: Option<Duration>,
}

impl BadLinks {
    /// Starts the emulator in the router's namespace. `seed` is the plan's seed.
    ///
    /// # Errors
    /// Returns a message with a fix if this machine cannot run the emulator.
    pub fn open(network: Arc<Network>, seed: u64) -> Result<BadLinks, ActionError> {
        let emulator = Emulator::open()?;
        Ok(BadLinks { emulator, probes: Probes::new(Arc::clone(&network)), network, seed, active: BTreeMap::new() })
    }

    /// Starts the emulator with the latencies between the plan's zones. The inner error explains why this machine
    /// has no emulator, if the plan can run without it.
    pub(crate) fn for_plan(network: Arc<Network>, plan: &Plan) -> anyhow::Result<Result<BadLinks, ActionError>> {
        let links = BadLinks::open(network, plan.seed);
        if !plan.zones.have_latency() {
            return Ok(links);
        }
        let mut links = links.map_err(|reason| anyhow!("cannot add the latency between zones: {reason}"))?;
        links.emulator.set_distances(&Vec::from_iter(plan.zones.distant_links()))?;
        ensure!(links.emulator.is_as_wanted()?, "the kernel lacks the routes for the latency between zones");
        Ok(Ok(links))
    }

    /// Degrades `pairs`. `blocked` lists the partitioned pairs, which cannot be probed.
    ///
    /// # Errors
    /// Returns an error if the emulator or a probe fails.
    pub fn inject(
        &mut self,
        evidence: &mut Evidence,
        pairs: &[Pair],
        conditions: LinkConditions,
        blocked: &BTreeSet<Pair>,
    ) -> Result<(), LinkError> {
        let latency_before = self.measure_latency(pairs, blocked)?;
        let began = Instant::now();
        self.emulator.impair(self.seed, &evidence.fault, pairs, conditions)?;
        evidence.took(began.elapsed());
        let routes_match = self.emulator.is_as_wanted()?;
        evidence.number("impaired_pairs", pairs.len() as u64);
        evidence.number("impaired_pairs_all", self.emulator.pairs() as u64);
        evidence.say(format!(
            "This fault degrades {} of the {} one-way links that are routed through the emulator. The kernel's \
             routes {}.",
            pairs.len(),
            self.emulator.pairs(),
            if routes_match { "match" } else { "do NOT match" },
        ));
        record_probe(evidence, "before", latency_before);
        if !routes_match {
            evidence.bit = Some(false);
        }
        self.active
            .insert(evidence.fault.clone(), ActiveImpairment { pairs: pairs.to_vec(), conditions, latency_before });
        Ok(())
    }

    /// Makes the links of the fault that `evidence` names also drop the packets of more than `bytes`.
    pub(crate) fn set_mtu(
        &mut self,
        evidence: &mut Evidence,
        bytes: u16,
        blocked: &BTreeSet<Pair>,
    ) -> Result<(), LinkError> {
        self.emulator.set_mtu(&evidence.fault, bytes);
        evidence.say(format!("The links drop the packets of more than {bytes} bytes."));
        self.probe_mtu(&evidence.fault, blocked)
    }

    /// Sends a large packet if the fault limits the size and has dropped none so far.
    fn probe_mtu(&self, fault: &str, blocked: &BTreeSet<Pair>) -> Result<(), LinkError> {
        let is_unproven = || self.emulator.mtu(fault).is_some_and(|mtu| !mtu.has_dropped());
        let open = self.active[fault].pairs.iter().find(|pair| !blocked.contains(pair));
        let Some(&(from, to)) = open else { return Ok(()) };
        if !is_unproven() {
            return Ok(());
        }
        let send =
            || self.network.socket_at(from, 0)?.send_to(&mtu::PROBE, (self.network.address_of(to), DISCARD_PORT));
        send().map_err(|error| LinkError::Probe(error.to_string()))?;

        let began = Instant::now();
        while is_unproven() && began.elapsed() < DRAINED_WITHIN {
            std::thread::sleep(Duration::from_millis(1));
        }
        Ok(())
    }

    pub(crate) fn set_addresses(&mut self, addresses: &AddressBook) -> Result<(), LinkError> {
        self.emulator.set_addresses(addresses)
    }

    /// Restores the links of the fault that `evidence` names.
    ///
    /// # Errors
    /// Returns an error if a probe or the emulator fails, or the emulator stopped during the fault.
    pub fn heal(&mut self, evidence: &mut Evidence, blocked: &BTreeSet<Pair>) -> Result<(), LinkError> {
        self.probe_mtu(&evidence.fault, blocked)?;
        if let Some(mtu) = self.emulator.mtu(&evidence.fault) {
            mtu.record(evidence);
        }
        let ActiveImpairment { pairs, conditions, latency_before } =
            self.active.remove(&evidence.fault).expect("only active faults are healed");
        let began = Instant::now();
        let tally = self.emulator.restore(&evidence.fault)?;
        evidence.took(began.elapsed());
        let drained = self.emulator.drained_within(DRAINED_WITHIN);
        let routes_match = self.emulator.is_as_wanted()?;

        // Record the packet statistics in the evidence.
        tally.tell(evidence);
        evidence.say(match (routes_match, self.emulator.pairs()) {
            (true, 0) => "The kernel confirms that no link is routed through the emulator.".to_owned(),
            (true, remaining) => format!(
                "The kernel confirms that only the {remaining} links of zones and other faults are routed through the \
                 emulator."
            ),
            (false, _) => "The kernel's routes through the emulator do NOT match the active faults.".to_owned(),
        });
        if !drained {
            evidence.say(format!("The emulator still held packets after {} s.", DRAINED_WITHIN.as_secs()));
        }

        let latency_after = self.measure_latency(&pairs, blocked)?;
        record_probe(evidence, "after", latency_after);
        // If no pair can be probed, the kernel's routes are the only evidence.
        let is_fast = match (latency_before, latency_after) {
            (_, None) => !pairs.iter().any(|pair| self.can_probe(pair, blocked)),
            (latency_before, Some(latency_after)) => latency_after <= latency_before.unwrap_or_default() + PROBE_SLACK,
        };
        if !is_fast {
            evidence.say("The links are still slower than before the fault.");
        }

        evidence.bit = Some(tally.shows(&conditions));
        evidence.healed = Some(drained && routes_match && is_fast);
        Ok(())
    }

    /// Disrupts the new and the established TCP connections of (server, caller) `pairs`.
    pub(crate) fn disrupt(
        &mut self,
        evidence: &mut Evidence,
        pairs: &[Pair],
        disruption: Disruption,
    ) -> Result<(), LinkError> {
        let began = Instant::now();
        self.emulator.disrupt(self.seed, &evidence.fault, pairs, disruption)?;

        // The emulator sees every connection that is opened from now on, so the list misses none.
        let servers = BTreeSet::from_iter(pairs.iter().map(|(server, _)| *server));
        let network = &self.network;
        let accepted: std::io::Result<Vec<_>> = std::thread::scope(|scope| {
            let list = |server| scope.spawn(move || network.in_namespace(server, accepted_connections));
            let threads = Vec::from_iter(servers.into_iter().map(list));
            threads.into_iter().map(|thread| thread.join().expect("listing connections does not panic")).collect()
        });
        let accepted = accepted.map_err(|error| LinkError::Probe(format!("the servers' connections: {error}")))?;

        self.emulator.with_disruptor(&evidence.fault, |disruptor| {
            for ends in accepted.into_iter().flatten() {
                disruptor.adopt(ends);
            }
        });
        self.emulator.drained_within(DRAINED_WITHIN);
        evidence.took(began.elapsed());

        evidence.say(match disruption.drops {
            true => "The established TCP connections lose all packets.".to_owned(),
            false => format!("The fault affects {}% of the TCP replies.", disruption.percent),
        });
        if !self.routes_match(evidence)? {
            evidence.bit = Some(false);
        }
        Ok(())
    }

    /// Ends the disruption that `evidence` names. It is healed once its resets are sent and its routes are gone.
    /// The routes of dropped connections stay.
    pub(crate) fn end_disruption(&mut self, evidence: &mut Evidence) -> Result<(), LinkError> {
        let began = Instant::now();
        let fault = evidence.fault.clone();
        self.emulator.with_disruptor(&fault, |disruptor| disruptor.finish(evidence));
        // On the direct route, the retransmission of a lost reply could overtake its reset.
        let drained = self.emulator.drained_within(RESETS_SENT_WITHIN);
        let mut is_finished = true;
        self.emulator.with_disruptor(&fault, |disruptor| is_finished = disruptor.is_finished());
        if is_finished {
            self.emulator.restore(&fault)?;
        }
        evidence.took(began.elapsed());

        if !drained {
            evidence.say(format!("The emulator still held packets after {} s.", RESETS_SENT_WITHIN.as_secs()));
        }
        evidence.healed = Some(self.routes_match(evidence)? && drained);
        Ok(())
    }

    fn routes_match(&mut self, evidence: &mut Evidence) -> Result<bool, LinkError> {
        let routes_match = self.emulator.is_as_wanted()?;
        if !routes_match {
            evidence.say("The kernel's routes through the emulator do NOT match the active faults.");
        }
        Ok(routes_match)
    }

    /// Notes that a node is paused.
    pub fn pauses(&self, node: NodeId) {
        self.emulator.pauses(node);
    }

    /// Notes that a node has resumed or exited.
    pub fn on_resume(&self, node: NodeId) {
        self.emulator.on_resume(node);
    }

    /// Measures the one-way latency of the pairs that can be probed. Returns `None` if no probe
    /// arrives.
    fn measure_latency(&mut self, pairs: &[Pair], blocked: &BTreeSet<Pair>) -> Result<Option<Duration>, LinkError> {
        let open: Vec<_> = pairs.iter().copied().filter(|pair| self.can_probe(pair, blocked)).collect();
        self.probes.one_way(&open).map_err(|error| LinkError::Probe(error.to_string()))
    }

    /// Probes between zones are so slow that they would delay the next fault.
    fn can_probe(&self, pair: &Pair, blocked: &BTreeSet<Pair>) -> bool {
        !blocked.contains(pair) && !self.emulator.is_distant(*pair)
    }
}

/// Records a probe's latency in the evidence. `when` is `before` or `after`.
fn record_probe(evidence: &mut Evidence, when: &str, took: Option<Duration>) {
    match took {
        Some(took) => {
            evidence.number(format!("probe_{when}_us"), u64::try_from(took.as_micros()).unwrap_or(u64::MAX));
            evidence.say(format!("A probe packet sent {when} the fault took {} us one way.", took.as_micros()));
        }
        None => evidence.say(format!("No probe packet measured the latency {when} the fault.")),
    }
}
