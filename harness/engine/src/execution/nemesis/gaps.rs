//! Reports the parts of a plan that the faults of a run did not test.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_faults::{Evidence, Fault};
use hearsay_plan::subject::Purpose;

use super::Nemesis;
use crate::record::{FaultReport, ProblemKind, RunOutcome, seconds};
use crate::schedule::examines_end;

/// The observations about faults that had little or no effect. Numbers are indexes of faults.
#[derive(Default)]
pub(super) struct Gaps<'a> {
    pub(super) has_found_leader: bool,
    /// The ids of the faults for which no leader was available.
    pub(super) leader_misses: Vec<&'a str>,
    /// The link faults, the restores and the disk faults of Hearsay's nodes that had nothing to act on.
    idle_faults: Vec<usize>,
    /// For each healed partition, whether it dropped only probes.
    partitions_probed: Vec<bool>,
    /// For each name of a fault that affects only some traffic, whether it has met any.
    met_traffic: BTreeMap<String, bool>,
    /// The kinds of the faults on connections that saw replies but affected none.
    kinds_with_replies: Vec<&'static str>,
    /// The faults on connections that saw no reply.
    pub(super) without_replies: BTreeSet<usize>,
    /// The maintenance commands that failed, and whether another fault was active at that time.
    pub(super) failed_maintenance: Vec<(usize, bool)>,
}

/// Returns whether two faults are of one kind, and affect the same links.
pub(super) fn are_alike(one: &Fault, other: &Fault) -> bool {
    one.kind() == other.kind() && have_same_links(one, other)
}

fn have_same_links(one: &Fault, other: &Fault) -> bool {
    let links = |fault: &Fault| BTreeSet::from_iter(fault.pairs().into_iter().flat_map(|links| links.pairs).copied());
    links(one) == links(other)
}

impl Nemesis<'_> {
    /// Adds the problems and the notes about all gaps.
    pub(super) fn report_gaps(&self, outcome: &mut RunOutcome, load_ended: u64) {
        self.report_leader_misses(outcome);
        self.report_probed_links(outcome);
        self.report_spared_connections(outcome);
        self.report_untested_faults(outcome);
        let procedures = self.ledger.reports.iter().filter(|(index, _)| self.fault(**index).is_procedure());
        for (_, FaultReport { id, name, to, .. }) in procedures {
            let Some(overrun) = to.and_then(|to| to.checked_sub(load_ended)).map(seconds) else { continue };
            let help = "raise its `for` and `phases.faults`";
            outcome.notes.push(format!("weaker evidence: {id} ({name}) ended {overrun} after the workload; {help}"));
        }
    }

    /// A fault on idle nodes is not a failed injection. But if no fault of its kind took effect, the run has not
    /// tested that kind.
    pub(super) fn skip_idle_faults(&mut self) {
        let effective = self.ledger.reports.iter().filter(|(_, report)| report.bit);
        let effective: BTreeSet<&str> = effective.map(|(index, _)| self.fault(*index).kind()).collect();
        for index in std::mem::take(&mut self.gaps.idle_faults) {
            let is_tested = effective.contains(self.fault(index).kind());
            if let Some(report) = self.ledger.reports.get_mut(&index).filter(|report| is_tested && report.healed) {
                report.left_out = true;
                report.bit_evidence = "skipped: its targets were idle for its entire duration".to_owned();
            }
        }
    }

    /// Maintenance may fail during a fault, and in the time that the nodes need to notice its end. A command that has
    /// failed without a fault must succeed at another time, or it may be wrong.
    pub(super) fn excuse_maintenance(&mut self, outcome: &mut RunOutcome) {
        let succeeded = self.ledger.reports.values().filter(|report| report.bit);
        let succeeded: BTreeSet<String> = succeeded.map(|report| report.name.clone()).collect();
        let mut untested = BTreeSet::new();
        for (index, was_obstructed) in std::mem::take(&mut self.gaps.failed_maintenance) {
            let runs_at_end = self.plan.purpose_of(self.fault(index)) == Purpose::Repair && examines_end(self.plan);
            let Some(report) = self.ledger.reports.get_mut(&index) else { continue };
            let has_succeeded = runs_at_end || succeeded.contains(&report.name);
            if was_obstructed || has_succeeded {
                report.left_out = true;
                report.bit_evidence.insert_str(0, "failed, which maintenance may do: ");
                untested.extend((!has_succeeded).then(|| report.name.clone()));
            }
        }
        let note = |name| format!("weaker evidence: `{name}` ran only during other faults, and never succeeded");
        outcome.notes.extend(untested.into_iter().map(note));
    }

    /// Reports the faults that were meant for the leader and affected a random node instead.
    fn report_leader_misses(&self, outcome: &mut RunOutcome) {
        let faults = self.gaps.leader_misses.join(", ");
        if !faults.is_empty() && self.gaps.has_found_leader {
            outcome.notes.push(format!("no leader was available for {faults}, so a random node was targeted instead"));
        } else if !faults.is_empty() {
            let message =
                "`target: leader` did not take effect: the subject never named a leader; see logs/clients.log";
            outcome.problem(ProblemKind::FaultDidNotBite, message);
        }
    }

    /// Records whether a healed fault had nothing to act on.
    pub(super) fn note_idle(&mut self, index: usize, injected: &Evidence, healed: &Evidence, report: &mut FaultReport) {
        let fault = &self.fault(index).clone();
        let may_be_idle = self.plan.abilities().reports_status || fault.is_background();
        let may_be_idle = (may_be_idle && injected.bit != Some(false)) || fault.backup_age_ms().is_some();
        let spared_connections =
            fault.disrupts_connections() && injected.bit != Some(false) && healed.healed == Some(true) && !report.bit;
        let met_traffic = match fault {
            Fault::FilteredPartition { .. } => Some(healed.get("probes").is_none()),
            _ => healed.get("lookups_failed").or(healed.get("packets_too_large")).map(|count| count > 0),
        };
        self.gaps
            .partitions_probed
            .extend(matches!(fault, Fault::Partition { .. }).then(|| healed.get("probes").is_some()));
        if let Some(met_traffic) = met_traffic {
            *self.gaps.met_traffic.entry(report.name.clone()).or_default() |= met_traffic;
        }
        // If the servers use only another protocol, a fault on TCP must not pass for a test of them.
        if spared_connections && healed.get("non_tcp_packets").is_none() {
            report.left_out = true;
            let is_drop = healed.get("connections_dropped").is_some();
            if healed.get("replies") > Some(0) {
                self.gaps.kinds_with_replies.push(fault.kind());
                // Connections that are too short for a drop will remain so.
                self.gaps.without_replies.retain(|other| *other != index || !is_drop);
            } else {
                self.gaps.without_replies.insert(index);
            }
            report.bit_evidence = match is_drop {
                true => "skipped: no connection was established".to_owned(),
                false => format!("skipped: too little traffic ({} replies, none affected)", healed.shown("replies")),
            };
        } else if spared_connections || (may_be_idle && !report.bit && healed.met_no_activity()) {
            self.gaps.idle_faults.push(index);
        }
    }

    /// Reports the network faults that never met any traffic, in which case the nodes may use another channel.
    fn report_probed_links(&self, outcome: &mut RunOutcome) {
        if !self.gaps.partitions_probed.is_empty() && !self.gaps.partitions_probed.contains(&false) {
            let note = "weaker evidence: the partitions dropped only probes, because no node used a blocked link";
            outcome.notes.push(note.to_owned());
        }

        let note = |name| format!("weaker evidence: `{name}` affected only probes, because no node sent such traffic");
        outcome.notes.extend(self.gaps.met_traffic.iter().filter(|it| !it.1).map(|(name, _)| note(name)));
    }

    /// Reports the links on which no fault of some kind affected a connection.
    fn report_spared_connections(&self, outcome: &mut RunOutcome) {
        let all = self.ledger.reports.iter().map(|(index, report)| (self.fault(*index), report));
        let disruptions = all.clone().filter(|(fault, report)| report.to.is_some() && fault.disrupts_connections());
        let effective = Vec::from_iter(disruptions.clone().filter(|(_, report)| report.bit).map(|(fault, _)| fault));
        let mut idle: Vec<(&Fault, &FaultReport)> = Vec::new();
        for (fault, report) in disruptions.filter(|(_, report)| report.left_out) {
            let is_known =
                effective.iter().chain(idle.iter().map(|(other, _)| other)).any(|other| are_alike(fault, other));
            idle.extend((!is_known).then_some((fault, report)));
        }

        // Callers that connect for each request leave nothing to drop. Another fault shows that they use the links.
        let is_drop = |fault: &Fault| matches!(fault, Fault::ConnectionDrop { .. });
        let is_short_lived =
            |fault: &Fault| is_drop(fault) && effective.iter().any(|other| have_same_links(fault, other));
        let short_lived =
            Vec::from_iter(idle.extract_if(.., |(fault, _)| is_short_lived(fault)).map(|(_, it)| it.nodes.as_str()));
        if !short_lived.is_empty() {
            outcome.notes.push(format!("`connection-drop` found no open connection on {}", short_lived.join("; ")));
        }
        for (fault, FaultReport { name, nodes, .. }) in idle {
            let help = if is_drop(fault) { "" } else { ", or raise `replies` or the load" };
            let message = format!("`{name}` affected no connection on {nodes}; check `target` and `from`{help}");
            let saw_replies = self.gaps.kinds_with_replies.contains(&fault.kind()) && all.clone().any(|(_, it)| it.bit);
            let is_tested = effective.iter().any(|it| it.kind() == fault.kind());
            match (is_drop(fault) && !short_lived.is_empty()) || saw_replies || is_tested {
                true => outcome.notes.push(format!("weaker evidence: {message}")),
                false => outcome.problem(ProblemKind::FaultDidNotBite, message),
            }
        }
    }

    /// Reports the skipped faults that leave a part of the campaign untested: every upgrade, and an
    /// unreached fault if no other fault of its kind took effect.
    fn report_untested_faults(&self, outcome: &mut RunOutcome) {
        let Nemesis { ledger, triggers, .. } = self;
        let kind = |index: usize| match self.fault(index) {
            fault @ Fault::Custom { .. } => fault.title(),
            fault => fault.kind().to_owned(),
        };
        let effective = ledger.reports.iter().filter(|(_, report)| report.bit);
        let mut covered: BTreeSet<String> = effective.map(|(index, _)| kind(*index)).collect();

        for (&index, report) in ledger.reports.iter().filter(|(index, it)| it.left_out && !triggers.has(**index)) {
            let obstacle = ledger.obstacles.get(&index);
            let is_upgrade = matches!(self.fault(index), Fault::Upgrade { .. });
            if is_upgrade || (obstacle.is_some() && covered.insert(kind(index))) {
                let help = obstacle.map(|obstacle| format!("; {}", obstacle.help())).unwrap_or_default();
                let FaultReport { id, name, bit_evidence, .. } = report;
                let message = format!("{id} ({name}) was not tested, because it was {bit_evidence}{help}");
                outcome.problem(ProblemKind::FaultDidNotBite, message);
            }
        }
    }
}
