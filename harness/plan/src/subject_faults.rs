//! Checks that a subject provides the commands for the membership changes and for the `custom` and
//! `upgrade` faults of a campaign or a plan, and that it has the TCP connections that a fault disrupts.

use hearsay_core::NodeId;
use hearsay_faults::reading::{Mistake, Node, Reader, Value};
use hearsay_faults::{Fault, FaultKind, Protocol, Target};
use hearsay_workloads::stream;

use crate::Subject;

/// The port of Hearsay's own nodes in a run. Each node has its own address.
pub const NODE_PORT: u16 = 7100;

/// Returns the message and the help if a fault cannot be injected on one of `nodes`. `subject` is
/// `None` for Hearsay's own node.
pub(crate) fn problem(fault: &Fault, nodes: &[NodeId], subject: Option<&Subject>) -> Option<(String, String)> {
    let name = fault.custom_name();
    let kind = fault.kind();
    if fault.changes_ring() {
        return membership_problem(fault, subject?);
    }
    let needs_network = fault.affects_names() || matches!(fault, Fault::FilteredPartition { .. });
    if needs_network && subject.is_some_and(|subject| subject.maelstrom().is_some()) {
        let message = format!("`{}` is not available for Maelstrom nodes, which use no real network", fault.title());
        return Some((message, "use `crash`, or a partition without `protocol`, `ports` and `reject`".to_owned()));
    }
    if let Fault::FilteredPartition { filter, .. } = fault
        && subject.is_none()
        && !filter.blocks(Protocol::Udp, NODE_PORT)
    {
        let message = format!("the partition has no effect, because Hearsay's own node uses only UDP port {NODE_PORT}");
        return Some((message, "use `protocol: udp`, and remove `ports`".to_owned()));
    }
    if fault.disrupts_connections() {
        let reason = match subject {
            None => "Hearsay's own node uses QUIC",
            Some(subject) if subject.maelstrom().is_some() => "Maelstrom nodes use no real network",
            Some(_) => return None,
        };
        let help = "use `partition` with `shapes: one-way` to drop the messages of one direction";
        return Some((format!("the `{kind}` fault acts on TCP connections, but {reason}"), help.to_owned()));
    }
    if !matches!(fault, Fault::Custom { .. } | Fault::Upgrade { .. }) {
        return None;
    }
    let Some(subject) = subject else {
        let message =
            format!("the `{kind}` fault runs a subject's commands, so it cannot be used with Hearsay's own node");
        return Some((message, "add a `subject`, or remove the fault".to_owned()));
    };
    let provides = |node: &Subject| name.map_or(node.upgrade.is_some(), |name| node.faults.contains_key(name));
    let lacking = *nodes.iter().find(|&&node| !provides(&subject.for_node(node)))?;
    let missing = name.map_or_else(|| "`upgrade`".to_owned(), |name| format!("fault `{name}`"));
    Some(match subject.role_of(lacking) {
        Some((role, _)) if subject.for_each_role().iter().any(|node| provides(node)) => (
            format!("the role `{role}` has no {missing}"),
            "add it to that role, or limit the fault to other roles with `target`".to_owned(),
        ),
        _ => {
            let upgrade_help = || "add `upgrade: {start: [...]}` to the subject file".to_owned();
            let help = name.map_or_else(upgrade_help, |name| subject.unknown_fault_help(name));
            (format!("the subject {} has no {missing}", subject.name), help)
        }
    })
}

fn membership_problem(fault: &Fault, subject: &Subject) -> Option<(String, String)> {
    let change = fault.ring_change()?;
    let (reason, help) = if matches!(fault, Fault::ReplaceAndReturn { .. }) {
        ("is not available for a subject", "use `replace`")
    } else if !subject.roles.is_empty() {
        (
            "is not available for a subject with `roles`",
            "use `leave: {nodes: one, join: empty}` to remove a member and add it again",
        )
    } else if change.leaving_node().is_some() && subject.leave.is_empty() {
        (
            "needs the subject's `leave` commands",
            "add `leave` to the subject file, with the commands that remove a member",
        )
    } else if change.joining_node().is_some() && subject.rejoin.is_none() {
        (
            "needs the subject's `rejoin` section",
            "add `rejoin: {start: [...]}` to the subject file, with the command that starts a new member",
        )
    } else {
        return None;
    };
    Some((format!("the `{}` fault {reason}", fault.kind()), help.to_owned()))
}

/// Reports an entry of `faults.kinds` that the subject cannot execute on all of its possible targets.
pub(crate) fn check_entry(item: &Node, kind: &FaultKind, nodes: u16, subject: Option<&Subject>, reader: &mut Reader) {
    let Some(variant) = kind.variants.first() else { return };
    let candidates = match &kind.target {
        Some(Target::Nodes(candidates)) => candidates.clone(),
        _ => (1..=nodes).map(NodeId).collect(),
    };
    let sample = variant.draw(nodes, &mut stream(0, "fault-sample", 0)).limited_to(kind.packets.clone());
    if let Some((message, help)) = problem(&sample, &candidates, subject) {
        reader.note(Mistake::new(item.place, message).help(help));
    }
}

/// Returns the error for an entry of `faults.kinds` that uses the name of a custom fault as its key.
pub(crate) fn name_used_as_kind(item: &Node, subject: Option<&Subject>) -> Option<Mistake> {
    let Value::Map(entries) = &item.value else { return None };
    let names = subject?.fault_names();
    let (key, _) = entries.iter().find(|(key, _)| names.contains(&key.name.as_str()))?;
    let error = Mistake::new(key.place, format!("`{}` is a custom fault, not a kind of fault", key.name));
    Some(error.help(format!("write `custom: {{name: {}, for: 2s}}`", key.name)))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use crate::campaign::{Campaign, load};
    use crate::{Plan, make_plan, make_swarm_plan};

    const SUBJECT: &str = "subject: db\nstart: [old]\nclient: etcd\npromises: {register: linearizable}\n\
                           rejoin: {start: [old, --join]}\nupgrade: {start: [new]}\n\
                           faults: {compact: {inject: [a]}, reload: {inject: [b, '{pid}'], timeout: 1500ms}}\n\
                           roles: {data: {nodes: 2, faults: {flush: {inject: [c]}}}, arbiter: {start: [vote]}}\n";

    fn campaign(subject: &str, kinds: &str) -> Result<Campaign, String> {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("db.yaml"), subject).unwrap();
        let system =
            if subject.is_empty() { "cluster: {nodes: 3}" } else { "subject: db.yaml\ncluster: {arguments: [-v]}" };
        let text = format!(
            "campaign: c\n{system}\nworkload: {{register: {{keys: 1, clients: 1, rate: 1}}}}\nphases: {{faults: 30s}}\n\
             faults: {{between: 200ms, max_concurrent: 3, kinds: [{kinds}]}}\n"
        );
        let file = directory.path().join("c.yaml");
        std::fs::write(&file, text).unwrap();
        load(file.to_str().unwrap()).map_err(|error| error.to_string())
    }

    #[test]
    fn custom_faults_overlap_each_other_but_never_an_upgrade() {
        let kinds = "custom: {name: compact, for: 2s, at_least: 3}, custom: {name: flush, for: 2s, target: data}, \
                     upgrade: {for: 3s, target: data}, partition: {shapes: halves, for: 2s}";
        let campaign = campaign(SUBJECT, kinds).unwrap();
        let mut overlaps = BTreeSet::new();
        for seed in 0..10 {
            let plan = make_plan(&campaign, seed);
            assert_eq!(Plan::from_yaml("plan.yaml".as_ref(), &plan.to_yaml()).unwrap(), plan);
            let count = |title: &str| plan.faults.iter().filter(|planned| planned.fault.title() == title).count();
            assert!(count("compact") >= 3 && count("flush") >= 1 && count("upgrade") == 1);
            for (index, later) in plan.faults.iter().enumerate() {
                let active = plan.faults[..index].iter().filter(|earlier| earlier.until_ms() > later.at_ms);
                overlaps.extend(active.map(|earlier| [earlier.fault.title(), later.fault.title()].join(" ")));
            }
        }
        assert!(overlaps.contains("compact flush") && !overlaps.iter().any(|pair| pair.contains("upgrade")));
        let has_compact = |seed| make_swarm_plan(&campaign, seed).drawn[0].contains("compact");
        assert_eq!((0..10).map(has_compact).collect::<BTreeSet<_>>().len(), 2);

        let mut plan = make_plan(&campaign, 1);
        let upgraded = plan.subject.as_ref().unwrap().for_node(hearsay_core::NodeId(1)).upgraded().unwrap();
        assert_eq!(upgraded.start, ["new", "-v"]);
        assert_eq!(upgraded.rejoin.unwrap().start, upgraded.start);
        plan.subject = None;
        assert!(plan.validate()[0].contains("Hearsay's own node"), "{:?}", plan.validate());
    }

    #[test]
    fn faults_that_the_subject_cannot_execute_are_errors() {
        let with = |keys: &str| format!("subject: db\nstart: [old]\nclient: etcd\n{keys}\n");
        let crash = "crash: {nodes: one, for: 1s}";
        for (subject, kinds, expected) in [
            (SUBJECT, "custom: {name: compcat, for: 1s}", "did you mean `compact`?"),
            (SUBJECT, "compact: {for: 1s}", "write `custom: {name: compact"),
            (SUBJECT, "custom: {name: flush, for: 1s}", "the role `arbiter` has no fault `flush`"),
            (SUBJECT, "upgrade: {for: 1s}", "the role `arbiter` has no `upgrade`"),
            ("", "custom: {name: compact, for: 1s}", "Hearsay's own node"),
            ("", "upgrade: {for: 1s}", "Hearsay's own node"),
            (&with(""), "upgrade: {for: 1s}", "the subject db has no `upgrade`"),
            (&with("faults: {crash: {inject: [a]}}"), crash, "the name of a built-in fault"),
            (&with("faults: {x: {heal: [a]}}"), crash, "missing key `inject`"),
            (&with("faults: {x: {inject: []}}"), crash, "`faults` has an empty command"),
            (&with("prepare: [[kill, '{pid}']]"), crash, "`{pid}` is not available"),
            (&with("upgrade: {version: [a]}"), crash, "`upgrade` changes nothing"),
            (&with("upgrade: {files: {../x: y}}"), crash, "invalid file name"),
            (&with("forbidden_logs: ['[']"), crash, "not a valid regular expression"),
            (&with("image: 'db:{node}'"), crash, "invalid image"),
            (&with("data_mount: /data"), crash, "no effect without `image`"),
            (&with("image: db\ndata_mount: /"), crash, "invalid `data_mount`"),
            (&with("setup: [['{in_image}', a]]"), crash, "needs an image"),
            (&with("image: db\nsetup: [[a, '{in_image}']]"), crash, "is misplaced"),
        ] {
            let error = campaign(subject, kinds).unwrap_err();
            assert!(error.contains(expected), "{subject} {kinds}: {error}");
        }
    }
}
