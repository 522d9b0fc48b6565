//! Reports the parts of a plan that the faults of a run did not test.

use std::collections::BTreeSet;

use hearsay_core::NodeId;
use hearsay_faults::Evidence;
use hearsay_faults::internal::Fault;

use super::{LIMIT_HELP, Nemesis};
use crate::RunOutcome;
use crate::report::{FaultReport, ProblemKind};

/// The reason why the schedule could not reach a fault.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum Obstacle {
    #[error("earlier faults ran late, so it no longer fits in the fault phase")]
    Late,
    #[error("the cluster made no progress after the previous fault")]
    NoProgress,
    #[error("{0} has not caught up since it lost data")]
    NotRepaired(NodeId),
    #[error("the other nodes were not ready {0}")]
    NotReady(String),
}

impl Obstacle {
    pub(super) fn help(&self) -> String {
        match self {
            Obstacle::Late => "raise `phases.faults`".to_owned(),
            Obstacle::NoProgress => "the logs of the nodes may show why".to_owned(),
            Obstacle::NotRepaired(node) => format!(
                "its repair must reach every other replica, so weaken any `links` fault, or see logs/{node}.log; \
                 {LIMIT_HELP}"
            ),
            Obstacle::NotReady(_) => LIMIT_HELP.to_owned(),
        }
    }
}

impl Nemesis<'_> {
    /// Reports the faults that were meant for the leader and affected a random node instead.
    pub(crate) fn report_leader_misses(&self, outcome: &mut RunOutcome) {
        if self.leader_misses.is_empty() {
            return;
        }
        if self.has_found_leader {
            let faults = self.leader_misses.join(", ");
            outcome.notes.push(format!("no leader was available for {faults}, so a random node was targeted instead"));
        } else {
            let message =
                "`target: leader` did not take effect: the subject never named a leader; see logs/clients.log";
            outcome.problem(ProblemKind::FaultDidNotBite, message);
        }
    }

    /// Records whether a healed fault had nothing to act on.
    pub(super) fn record_idleness(
        &mut self,
        index: usize,
        injected: &Evidence,
        healed: &Evidence,
        report: &mut FaultReport,
    ) {
        let fault = self.fault(index);
        let may_be_idle = self.environment.primitives().nodes_tell() || fault.is_background();
        let may_be_idle = (may_be_idle && injected.bit != Some(false)) || fault.backup_age_ms().is_some();
        let spared_connections =
            fault.disrupts_connections() && injected.bit != Some(false) && healed.healed == Some(true) && !report.bit;
        let met_traffic = match fault {
            Fault::FilteredPartition { .. } => Some(healed.get("probes").is_none()),
            _ => healed.get("lookups_failed").or(healed.get("packets_too_large")).map(|count| count > 0),
        };
        if matches!(fault, Fault::Partition { .. }) {
            self.partitions_probed.push(healed.get("probes").is_some());
        }

        if let Some(met_traffic) = met_traffic {
            *self.met_traffic.entry(report.name.clone()).or_default() |= met_traffic;
        }
        // If the servers use only another protocol, a fault on TCP must not pass for a test of them.
        if spared_connections && healed.get("non_tcp_packets").is_none() {
            report.left_out = true;
            if healed.get("replies") > Some(0) {
                self.kinds_with_replies.push(report.name.clone());
                // Connections that are too short for a drop will remain so.
                self.without_replies.retain(|other| *other != index || healed.get("connections_dropped").is_none());
            } else {
                self.without_replies.insert(index);
            }
            report.bit_evidence = match healed.get("connections_dropped") {
                Some(_) => "skipped: no connection was established".to_owned(),
                None => format!("skipped: too little traffic ({} replies, none affected)", healed.shown("replies")),
            };
        } else if spared_connections || (may_be_idle && !report.bit && healed.met_no_activity()) {
            self.idle_faults.push(index);
        }
    }

    /// Reports the network faults that never met any traffic, in which case the nodes may use another channel.
    pub(crate) fn report_idle_partitions(&self, outcome: &mut RunOutcome) {
        if !self.partitions_probed.is_empty() && !self.partitions_probed.contains(&false) {
            let note = "weaker evidence: the partitions dropped only probes, because no node used a blocked link";
            outcome.notes.push(note.to_owned());
        }

        for (name, _) in self.met_traffic.iter().filter(|(_, met_traffic)| !**met_traffic) {
            outcome
                .notes
                .push(format!("weaker evidence: `{name}` affected only probes, because no node sent such traffic"));
        }

        let disruptions = self
            .reports
            .iter()
            .filter(|(index, report)| self.fault(**index).disrupts_connections() && report.to.is_some());
        let on_links = |wanted: fn(&FaultReport) -> bool| -> BTreeSet<_> {
            disruptions
                .clone()
                .filter(|(_, report)| wanted(report))
                .map(|(_, report)| (&report.name, &report.nodes))
                .collect()
        };
        let idle = on_links(|report| report.left_out);
        let effective = on_links(|report| report.bit);
        // Callers that connect for each request leave nothing to drop. Another fault shows that they use the links.
        let (short_lived, unused): (Vec<&(_, _)>, Vec<_>) = idle
            .difference(&effective)
            .partition(|(name, links)| *name == "connection-drop" && effective.iter().any(|(_, used)| used == links));
        if !short_lived.is_empty() {
            let links = Vec::from_iter(short_lived.iter().map(|(_, links)| links.as_str())).join("; ");
            outcome.notes.push(format!("`connection-drop` found no open connection on {links}"));
        }

        for (name, links) in unused {
            let help = if *name == "connection-drop" { "" } else { ", or raise `replies` or the load" };
            let message = format!("`{name}` affected no connection on {links}; check `target` and `from`{help}");
            let has_short_connections = *name == "connection-drop" && !short_lived.is_empty();
            let saw_replies = self.kinds_with_replies.contains(*name);
            match has_short_connections
                || self.reports.values().any(|report| report.bit && (saw_replies || report.name == **name))
            {
                true => outcome.notes.push(format!("weaker evidence: {message}")),
                false => outcome.problem(ProblemKind::FaultDidNotBite, message),
            }
        }
    }

    /// Reports the skipped faults that leave a part of the campaign untested: every upgrade, and an
    /// unreached fault if no other fault of its kind took effect.
    pub(crate) fn report_untested_faults(&self, outcome: &mut RunOutcome) {
        let kind = |index: usize| match self.fault(index) {
            fault @ Fault::Custom { .. } => fault.title(),
            fault => fault.kind().to_owned(),
        };
        let effective = self.reports.iter().filter(|(_, report)| report.bit);
        let mut covered: BTreeSet<String> = effective.map(|(index, _)| kind(*index)).collect();

        for (&index, report) in
            self.reports.iter().filter(|(index, report)| report.left_out && !self.triggers.has(**index))
        {
            let (obstacle, is_upgrade) =
                (self.obstacles.get(&index), matches!(self.fault(index), Fault::Upgrade { .. }));
            if is_upgrade || (obstacle.is_some() && covered.insert(kind(index))) {
                let help = obstacle.map(|obstacle| format!("; {}", obstacle.help())).unwrap_or_default();
                let message = format!(
                    "{} ({}) was not tested, because it was {}{help}",
                    report.id, report.name, report.bit_evidence
                );
                outcome.problem(ProblemKind::FaultDidNotBite, message);
            }
        }
    }

    /// Reports the procedures that outlasted the workload, so that part of them ran without load.
    pub(crate) fn report_overruns(&self, outcome: &mut RunOutcome, load_ended: u64) {
        for (_, report) in self.reports.iter().filter(|(index, _)| self.fault(**index).is_procedure()) {
            if let Some(overrun) = report.to.and_then(|to| to.checked_sub(load_ended)) {
                outcome.notes.push(format!(
                    "weaker evidence: {} ({}) ended {:.1} s after the workload; raise its `for` and `phases.faults`",
                    report.id,
                    report.name,
                    overrun as f64 / 1e9
                ));
            }
        }
    }
}
