//! Describes the cluster and the workload of a run in one line.

use hearsay_plan::internal::Plan;
use hearsay_workloads::internal::WorkloadSpec;

use crate::schedule::polls::Topic;
use crate::schedule::timeline::format_ends;

/// Returns a one-line description of the cluster and the workload.
pub fn about(plan: &Plan) -> String {
    let cluster = &plan.cluster;
    // The line already shows the other parameters that `--swarm` chose.
    let drawn = plan.drawn.iter().take(2).map(|drawn| format!("; {drawn}")).collect::<String>();
    let register = plan.workload.load();
    let spares = match plan.spares {
        0 => String::new(),
        spares => format!(" and {spares} spare"),
    };
    let planted = plan.planted.as_ref().map_or(String::new(), |bug| format!("; PLANTED BUG: {bug}"));

    let counted = |count: usize, noun| hearsay_support::counted(count as u64, noun);
    let mut nodes = counted(cluster.members.len(), "node");
    if !plan.zones.is_empty() {
        let members = cluster.members.iter().copied().map(hearsay_faults::Endpoint::Node);
        nodes += &format!(" in the zones {}", format_ends(members, &plan.zones));
    }

    let (read_level, write_level) = plan.level_names();
    let system = match &plan.subject {
        Some(subject) => {
            let roles = subject.roles.iter().map(|(name, role)| match role.job {
                true => format!(", the job {name}"),
                false => format!(", {} as {name}", role.nodes),
            });
            let parameters =
                subject.parameters.iter().map(|(name, value)| format!(", {name}={}", value.escape_debug()));
            format!("{} on {nodes}{}", subject.name, roles.chain(parameters).collect::<String>())
        }
        None => {
            let replicas = counted(cluster.replication.into(), "replica");
            format!(
                "{nodes}{spares}, {replicas} per key, read repair: {}",
                format!("{:?}", cluster.read_repair).to_lowercase()
            )
        }
    };

    let faults = counted(plan.faults.len(), "fault");
    match (Topic::from_plan(plan), &plan.workload) {
        _ if plan.is_scenario() => {
            let steps = counted(plan.steps.len(), "step");
            return format!("{system}; read level {read_level}, write level {write_level}; {steps}, {faults}{planted}");
        }
        (_, WorkloadSpec::Membership(membership)) => {
            return format!("{system}; views polled every {} ms; {faults}{planted}{drawn}", membership.interval_ms);
        }
        (_, workload) if let Some(spec) = workload.command() => {
            let drivers = counted(spec.run.len() * usize::from(spec.copies), "driver");
            return format!("{system}; {drivers}, {}; {faults}", counted(spec.check.len(), "check"));
        }
        (Some(Topic::Deliveries), _) => {
            let (clients, messages) = (register.clients as usize, plan.operations.len());
            return format!(
                "{system}; {}; {}, {faults}{drawn}",
                counted(clients, "client"),
                counted(messages, "broadcast")
            );
        }
        _ => {}
    }

    format!(
        "{system}; {}, {}, read level {read_level}, write level {write_level}; {}, {faults}{planted}",
        counted(register.clients as usize, "client"),
        counted(register.keys as usize, "key"),
        counted(plan.operations.len(), "operation"),
    ) + &drawn
}
