//! Generates the faults of a scenario. The steps name the targets, so the seed chooses only the details.

use hearsay_faults::{PartitionShape, Target};
use hearsay_workloads::stream;

use super::Generated;
use crate::campaign::{Campaign, FaultSource, Script, ScriptedFault};
use crate::targets::{Cluster, keep_links_to};
use crate::{Fault, PlannedFault, Variant};

/// Returns the faults of the steps, without their times.
pub(crate) fn generate_scripted(script: &Script, campaign: &Campaign, seed: u64) -> Generated {
    let cluster = Cluster::new(campaign.nodes() + script.spares, campaign.subject.as_ref(), &campaign.zones);
    let mut generated = Generated::default();
    for scripted in &script.faults {
        let fault = scripted.draw(&cluster, seed);
        if let Some(when) = &scripted.when {
            let aimed = Some(fault.aimed_nodes()).filter(|nodes| !nodes.is_empty());
            let watched = aimed.unwrap_or_else(|| campaign.cluster.members.clone());
            let trigger = when.trigger(watched, when.occurrence.0);
            generated.triggers.insert(scripted.id.clone(), trigger);
        }
        generated.faults.push(PlannedFault::new(scripted.id.clone(), 0, 0, fault));
    }
    generated
}

impl ScriptedFault {
    pub(crate) fn draw(&self, cluster: &Cluster<'_>, seed: u64) -> Fault {
        use PartitionShape::{Clients, Halves, IsolateOne, OneWay};
        let kind = match &self.source {
            FaultSource::Exact(fault) => return fault.clone(),
            FaultSource::Part(whole, nodes) => {
                let mut fault = whole.draw(cluster, seed);
                fault.set_processes(nodes);
                return fault;
            }
            FaultSource::Kind(kind) => kind,
        };
        let cluster = &Cluster { members: self.members.as_ref().unwrap_or(&cluster.members).clone(), ..*cluster };

        let fault = match (kind.variants[0], &kind.target) {
            (Variant::Partition(shape @ (Halves | OneWay | Clients)), Some(Target::Nodes(nodes))) => {
                let is_isolation = shape == Halves && nodes.len() == 1 && kind.callers.is_none();
                let shape = if is_isolation { IsolateOne } else { shape };
                let mut fault = Fault::Partition { shape, blocked: cluster.separate(nodes, shape) };
                if let Some(Target::Nodes(other_side)) = &kind.callers {
                    keep_links_to(other_side, &mut fault);
                }
                fault
            }
            (variant, _) => {
                let number = self.id.trim_start_matches('f').parse().unwrap_or(0);
                cluster.sample(kind, variant, &mut stream(seed, "step-fault", number))
            }
        };
        fault.limited_to(kind.packets.clone())
    }
}
