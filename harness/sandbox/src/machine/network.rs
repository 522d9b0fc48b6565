//! The primitives that act on the nodes' addresses and names, and the probes of partitions.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearsay_core::NodeId;
use hearsay_faults::{Endpoint, Evidence, HarnessError, HarnessResult, LookupFailure, PacketFilter, Pair, Protocol};
use hearsay_plan::Subject;

use super::{Machine, MachineTools, failed, harness_error};
use crate::Network;
use crate::addresses::DISCARD_PORT;
use crate::host::dns;

/// The time that a probe gets to reach the firewall.
const PROBE_TIME: Duration = Duration::from_millis(20);

impl Machine {
    /// Sets the network, and takes the behavior of power cuts from the subject.
    pub(crate) fn with_network(self, network: Arc<Network>, subject: Option<&Subject>) -> Machine {
        let has_silent_power_cuts = subject.is_some_and(Subject::has_silent_power_cuts);
        let needs_files = !(has_silent_power_cuts && subject.is_some_and(Subject::is_in_memory));
        Machine { network: Some(network), has_silent_power_cuts, needs_files, ..self }
    }

    pub(crate) fn network(&self) -> HarnessResult<Arc<Network>> {
        self.network.clone().ok_or_else(|| harness_error("this machine cannot change its network"))
    }

    /// Sends a packet that matches `filter` on each pair.
    pub(super) async fn probe(&self, pairs: &[Pair], filter: &PacketFilter) -> HarnessResult<()> {
        let Some(network) = &self.network else { return Ok(()) };
        let port = filter.ports.iter().flatten().next().copied().unwrap_or(DISCARD_PORT);
        for &(from, to) in pairs {
            let failure = |error| failed(&format!("the probe from {from} to {to}"), error);
            let target = (network.address_of(to), port);
            if filter.protocol != Some(Protocol::Tcp) {
                network.socket_at(from, 0).and_then(|socket| socket.send_to(&[], target)).map_err(failure)?;
            } else {
                let attempt = network.connector_at(from).map_err(failure)?.connect(target.into());
                // Only the first packet matters, which the firewall counts.
                let _ = tokio::time::timeout(Duration::ZERO, attempt).await;
            }
        }
        tokio::time::sleep(PROBE_TIME).await;
        Ok(())
    }

    pub(super) fn turn_off(&self, evidence: &mut Evidence, nodes: &[NodeId]) -> HarnessResult<()> {
        if self.has_silent_power_cuts {
            self.network()?.turn_off(nodes).map_err(|error| failed("cannot silence the machines", error))?;
            evidence.number("machines_silenced", nodes.len() as u64);
        }
        Ok(())
    }

    pub(super) async fn move_nodes(
        &self,
        evidence: &mut Evidence,
        nodes: Vec<NodeId>,
        swap: bool,
    ) -> HarnessResult<bool> {
        let network = self.network()?;
        let has_moved = self
            .run_blocking(evidence, move |machine, evidence| machine.move_nodes(evidence, &network, &nodes, swap))
            .await?;
        self.operator
            .iter()
            .try_for_each(|operator| operator.follow_addresses())
            .map_err(|error| HarnessError(format!("{error:#}")))?;
        Ok(has_moved)
    }

    pub(super) async fn fail_lookups(
        &self,
        evidence: &mut Evidence,
        nodes: Vec<NodeId>,
        failure: Option<LookupFailure>,
    ) -> HarnessResult<bool> {
        let network = self.network()?;
        let count = nodes.iter().map(|&node| network.names.set_failure(node, failure)).sum();
        if failure.is_none() {
            evidence.number("lookups_failed", count);
            evidence.say(format!("Failed queries: {count}."));
        }

        self.run_blocking(evidence, move |_, evidence| {
            let mut as_wanted = true;
            for node in nodes {
                let seen =
                    look_up(&network, node).map_err(|error| failed(&format!("the test lookup from {node}"), error))?;
                let result = seen.map_or("succeeded".to_owned(), |failure| format!("failed with `{failure}`"));
                evidence.say(format!("A test lookup from {node} {result}."));
                as_wanted &= seen == failure;
            }
            Ok(as_wanted)
        })
        .await
    }
}

impl MachineTools<'_> {
    fn move_nodes(
        &mut self,
        evidence: &mut Evidence,
        network: &Network,
        nodes: &[NodeId],
        swap: bool,
    ) -> HarnessResult<bool> {
        let began = Instant::now();
        let former = network.addresses();
        let mut addresses = former.clone();
        addresses.change(nodes, swap);
        network.move_machines(nodes, &addresses).map_err(|error| failed("cannot change the addresses", error))?;
        self.tools.partitions.set_addresses(&addresses)?;
        self.tools.links.iter_mut().try_for_each(|links| links.set_addresses(&addresses)).map_err(harness_error)?;
        evidence.took(began.elapsed());

        let mut has_moved = true;
        for &node in nodes {
            let [from, to] = [&former, &addresses].map(|book| book.of(Endpoint::Node(node)));
            evidence.numbers.entry("first_address".to_owned()).or_insert(to.to_bits().into());
            // The answer of the name server proves that the address works in both directions.
            let answer = look_up(network, node);
            has_moved &= answer.is_ok() && from != to;
            let problem = answer.err().map(|error| format!(", but a probe from there failed: {error}"));
            evidence.say(format!("{node} moved from {from} to {to}{}.", problem.unwrap_or_default()));
        }
        Ok(has_moved)
    }
}

fn look_up(network: &Network, node: NodeId) -> io::Result<Option<LookupFailure>> {
    dns::probe(&network.socket_at(Endpoint::Node(node), 0)?)
}
