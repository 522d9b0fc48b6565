//! Parses and validates the parts of a campaign that are specific to a subject (a third-party
//! system).

use std::collections::BTreeMap;
use std::path::Path;

use hearsay_core::{ClusterConfig, NodeId};
use hearsay_workloads::{Expectation, ScanSpec, WorkloadSpec};

use super::subject_settings::read_role_sizes;
use crate::campaign::keys::cluster::SUBJECT_CLUSTER_KEYS;
use crate::campaign::types::FaultSchedule;
use crate::diagnostic::Diagnostic;
use crate::subject::{self, Deletes, Subject, WriteOrder};
use hearsay_faults::reading::{Fields, Mistake, Node, Reader, Value, join};
use hearsay_faults::{FaultKind, Variant};

/// Reads `subject`. The path of a subject file is relative to `directory`.
pub(super) fn read_subject(node: &Node, directory: &Path, reader: &mut Reader) -> Option<Subject> {
    let name = reader.text(node, "subject", "the name of a shipped subject, or the path of a subject file")?;
    match subject::load(name, directory) {
        Ok(subject) => Some(subject),
        Err(error) => {
            reader.note(Diagnostic::from_message(&error.to_string()).at(node.place));
            None
        }
    }
}

/// Reads `cluster` for a subject. Returns a configuration with the number of nodes, and appends
/// `arguments` to the subject's start commands.
pub(super) fn read_subject_cluster(
    fields: &Fields<'_>,
    mut subject: Option<&mut Subject>,
    reader: &mut Reader,
) -> Option<ClusterConfig> {
    let cluster = match fields.get("cluster") {
        Some(node) => Some(reader.section(node, "cluster", SUBJECT_CLUSTER_KEYS)?),
        None => None,
    };
    let given = |key| cluster.as_ref().and_then(|cluster| cluster.get(key));

    if let Some(node) = given("arguments")
        && let Some(subject) = &mut subject
    {
        add_arguments(node, subject, reader);
    }
    if let Some(node) = given("roles")
        && let Some(subject) = &mut subject
    {
        read_role_sizes(node, subject, reader);
    }

    let nodes: u16 = match given("nodes") {
        Some(node) => {
            let nodes = cluster.as_ref()?.number("nodes", reader)?;
            if let Some(subject) =
                subject.as_ref().filter(|subject| !subject.roles.is_empty() && subject.nodes != nodes)
            {
                let message = format!("`nodes` is {nodes}, but the subject's roles have {} nodes", subject.nodes);
                reader.note(Mistake::new(node.place, message).help("remove `nodes`, and set `cluster.roles` instead"));
            }

            let names = subject.map_or(0, |subject| subject.node_names.len());
            if (1..usize::from(nodes)).contains(&names) {
                let message = format!("the cluster has {nodes} nodes, but the subject's `node_names` lists {names}");
                reader.note(Mistake::new(node.place, message).help("give every node a name"));
            }
            nodes
        }
        None => subject?.nodes,
    };

    let default = ClusterConfig::default();
    let replication = u8::try_from(nodes).unwrap_or(u8::MAX).min(default.replication);
    Some(ClusterConfig { members: (1..=nodes).map(NodeId).collect(), replication, ..default })
}

fn add_arguments(node: &Node, subject: &mut Subject, reader: &mut Reader) {
    for item in reader.list(node, "arguments", "a list of strings").unwrap_or_default() {
        let argument = match item.value {
            Value::Integer(number) => Some(number.to_string()),
            _ => reader.text(item, "arguments", "a string; put the value in quotes").map(str::to_owned),
        };
        for command in subject.start_commands() {
            command.extend(argument.clone());
        }
    }
    subject.conceal_password();
    for problem in subject.problems() {
        reader.note(Diagnostic::from_message(&problem).at(node.place));
    }
}

/// Returns the default expectations of a subject, which are its guarantees for this workload at the
/// selected levels. The guarantees of other levels are checked without an expectation. If there is
/// nothing to check, reports an error at the workload's `node`, because every run would pass.
pub(super) fn subject_expectations(
    subject: &Subject,
    given: (&WorkloadSpec, &Node),
    reader: &mut Reader,
) -> Option<BTreeMap<String, Expectation>> {
    let (workload, node) = given;
    let mut available = [workload.checkers(), &workload.checkers_on_demand()].concat();
    available.retain(|checker| !requires_own_node(checker, Some(workload), Some(subject)));
    let system = &subject.name;
    let data = workload.name();
    let error_with_choices =
        |message: String| Mistake::new(node.place, message).allowed(join(available.iter().copied()));

    let mut promised = subject.promises_for(workload);
    if workload.load().settings.bounds_staleness() {
        promised.insert(hearsay_workloads::STALENESS, true);
    }

    if promised.is_empty() && workload.main_checker().is_none() && subject.client.exists() {
        let message =
            format!("the subject {system} promises nothing for the `{data}` workload, so nothing would be checked");
        let help = "add a model to `expect` in this campaign, or to `promises` in the subject file";
        reader.note(error_with_choices(message).help(help));
        return None;
    }
    if let Some(model) = promised.keys().find(|model| !available.contains(model)) {
        let message = match *model {
            "hints-drained" if !subject.reports_pending_work() => {
                format!("the subject {system} promises `{model}`, which needs `pending_work: true`")
            }
            _ => format!("the subject {system} promises `{model}`, but the `{data}` workload has no such model"),
        };
        reader.note_nearest(error_with_choices(message), model, &available);
        return None;
    }

    let expectation = |must_hold| if must_hold { Expectation::Holds } else { Expectation::Any };
    Some(promised.into_iter().map(|(model, must_hold)| (model.to_owned(), expectation(must_hold))).collect())
}

/// Reports the workloads and faults that the subject does not support.
pub(super) fn check_subject(
    subject: Option<&Subject>,
    workload: Option<(&WorkloadSpec, &Node)>,
    faults: Option<(&FaultSchedule, &Node)>,
    reader: &mut Reader,
) {
    if let Some((workload, node)) = workload
        && matches!(workload, WorkloadSpec::Options(_))
    {
        let message = format!("the `{}` workload runs only on Hearsay's own node, not on a subject", workload.name());
        let names = WorkloadSpec::all().map(|(name, _)| name);
        let names = names.filter(|name| !["options", "maelstrom"].contains(name));
        reader.note(Mistake::new(node.place, message).allowed(join(names)));
    }
    if let Some((subject, (workload, node))) = subject.zip(workload)
        && let Some(problem) = subject.missing_client(workload)
    {
        reader.note(Diagnostic::from_message(&problem).at(node.place));
    }
    if let Some((WorkloadSpec::Scan(scan), node)) = workload
        && scan.has_range_deletes()
        && subject.is_some_and(|subject| subject.write_order() == WriteOrder::Siblings)
    {
        let message = "a range delete has no causal context, so it cannot be checked with `write_order: siblings`";
        reader.note(Mistake::new(node.place, message).help("remove `range_deletes` and the steps `delete-range`"));
    }
    if let Some((WorkloadSpec::Register(load) | WorkloadSpec::Scan(ScanSpec { load, .. }), node)) = workload
        && load.mix.delete > 0
        && !load.settings.has_optional_deletes()
        && subject.and_then(Subject::deletes) == Some(Deletes::Unsupported)
    {
        let error =
            Mistake::new(node.place, "the workload deletes registers, but the subject has `deletes: unsupported`");
        reader.note(error.help("remove `delete` from `mix`, or add `deletes: if-supported` to the workload"));
    }

    let Some((schedule, node)) = faults else { return };
    let unsupported = |variant: &Variant| match variant {
        Variant::Clock { drift_ppb, .. } if *drift_ppb != (0, 0) => {
            Some(("the clocks of a subject can have an offset, but cannot drift", "remove `drift`"))
        }
        _ => None,
    };
    for (reason, help) in schedule.kinds.iter().filter_map(|kind| kind.variants.first().and_then(unsupported)) {
        reader.note(Mistake::new(node.place, reason).help(help));
    }
}

/// Reports the faults that Maelstrom nodes do not support, and a mismatch between the `maelstrom`
/// workload and the client.
pub(super) fn check_maelstrom(
    subject: Option<&Subject>,
    workload: Option<(&WorkloadSpec, &Node)>,
    faults: Option<(&FaultSchedule, &Node)>,
    reader: &mut Reader,
) {
    let uses_maelstrom = subject.is_some_and(|subject| subject.maelstrom().is_some());
    if let Some((workload, node)) = workload
        && uses_maelstrom != (workload.name() == "maelstrom")
    {
        let message = "the `maelstrom` workload and the `maelstrom` client can only be used together";
        reader.note(
            Mistake::new(node.place, message).help("run `hearsay maelstrom test`, which generates such a campaign"),
        );
    }
    let is_link_fault = |kind: &FaultKind| kind.variants.iter().any(|variant| matches!(variant, Variant::Links(..)));
    if let Some((schedule, node)) = faults
        && uses_maelstrom
        && schedule.kinds.iter().any(is_link_fault)
    {
        let message = "the `links` fault is not available for Maelstrom nodes, which use no real network";
        reader.note(
            Mistake::new(node.place, message).help("set `client.maelstrom.latency_ms` in the subject file instead"),
        );
    }
}

/// Returns whether a checker needs the final state that only Hearsay's own nodes report. A client
/// program can supply enough of it for `convergence`. `subject` is `None` if it could not be loaded.
pub(super) fn requires_own_node(checker: &str, workload: Option<&WorkloadSpec>, subject: Option<&Subject>) -> bool {
    let has_local_reads = matches!(workload, Some(WorkloadSpec::Register(_) | WorkloadSpec::Broadcast(_)))
        && subject.is_none_or(|subject| subject.client.is_user_defined());
    match checker {
        "convergence" => !has_local_reads,
        "hints-drained" => subject.is_some_and(|subject| !subject.reports_pending_work()),
        // The final reads of a system with siblings return several values, which only `convergence` interprets.
        "acknowledged-writes" => {
            subject.is_some_and(|subject| subject.write_order() == crate::subject::WriteOrder::Siblings)
        }
        _ => hearsay_workloads::end_checkers().any(|it| it == checker),
    }
}
