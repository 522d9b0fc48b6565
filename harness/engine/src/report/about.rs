//! Describes the cluster and the workload of a run in one line.

use hearsay_plan::Plan;
use hearsay_workloads::{Level, WorkloadSpec};

use crate::schedule::{Topic, format_ends};

/// Returns a one-line description of the cluster and the workload.
pub fn about(plan: &Plan) -> String {
    let cluster = &plan.cluster;
    // The line already shows the other parameters that `--swarm` chose.
    let drawn = plan.drawn.iter().take(2).map(|drawn| format!("; {drawn}")).collect::<String>();
    let load = plan.workload.load();
    let spares = if plan.spares > 0 { format!(" and {} spare", plan.spares) } else { String::new() };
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
            let read_repair = format!("{:?}", cluster.read_repair).to_lowercase();
            format!("{nodes}{spares}, {replicas} per key, read repair: {read_repair}")
        }
    };

    let levels = has_levels(plan).then(|| format!("read level {read_level}, write level {write_level}"));
    let clients = counted(load.clients as usize, "client");
    let operations = |noun| counted(plan.operations.len(), noun);
    let faults = counted(plan.faults.len(), "fault");
    let workload = match &plan.workload {
        _ if plan.is_scenario() => {
            let levels = levels.map(|levels| format!("{levels}; ")).unwrap_or_default();
            format!("{levels}{}, {faults}{planted}", counted(plan.steps.len(), "step"))
        }
        WorkloadSpec::Membership(spec) => {
            format!("views polled every {} ms; {faults}{planted}{drawn}", spec.interval_ms)
        }
        workload if let Some(spec) = workload.command() => {
            let drivers = counted(spec.run.len() * usize::from(spec.copies), "driver");
            format!("{drivers}, {}; {faults}", counted(spec.check.len(), "check"))
        }
        _ if Topic::from_plan(plan) == Some(Topic::Deliveries) => {
            format!("{clients}; {}, {faults}{drawn}", operations("broadcast"))
        }
        _ => {
            let keys = counted(load.keys as usize, "key");
            let levels = levels.map(|levels| format!(", {levels}")).unwrap_or_default();
            format!("{clients}, {keys}{levels}; {}, {faults}{planted}{drawn}", operations("operation"))
        }
    };
    format!("{system}; {workload}{}", describe_shape(plan))
}

/// Returns whether the levels say anything: the system defines some, or the campaign has chosen one.
fn has_levels(plan: &Plan) -> bool {
    let Some(subject) = &plan.subject else { return true };
    let is_named = subject.levels.read_level().or(subject.levels.write_level()).is_some();
    is_named || [plan.workload.read_level(), plan.workload.write_level()] != [Level::Quorum; 2]
}

/// Names the settings that the seed has changed, if the campaign varies.
fn describe_shape(plan: &Plan) -> String {
    let changed = plan.varied.iter().filter(|setting| !setting.is_default());
    let changed = Vec::from_iter(changed.map(|it| format!("{}={}", it.name, it.value.escape_debug())));
    match changed.as_slice() {
        _ if plan.varied.is_empty() => String::new(),
        [] => "; shape: plain".to_owned(),
        _ => format!("; shape: {}", changed.join(" ")),
    }
}
