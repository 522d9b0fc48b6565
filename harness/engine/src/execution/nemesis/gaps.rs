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
    /// For each fault that affects only some traffic, whether it has met any.
    met_traffic: BTreeMap<usize, bool>,
    /// The faults on connections that saw no reply.
    pub(super) without_replies: BTreeSet<usize>,
    /// The maintenance commands that failed.
    pub(super) failed_maintenance: BTreeSet<usize>,
}

/// Returns whether two faults are of one kind, and affect the same links.
pub(super) fn are_alike(one: &Fault, other: &Fault) -> bool {
    let links = |fault: &Fault| BTreeSet::from_iter(fault.pairs().into_iter().flat_map(|links| links.pairs).copied());
    one.kind() == other.kind() && links(one) == links(other)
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
    /// failed must succeed at another time, or it may be wrong.
    pub(super) fn excuse_maintenance(&mut self) {
        for index in std::mem::take(&mut self.gaps.failed_maintenance) {
            let is_tested = self.is_maintenance_tested(index);
            if let Some(report) = self.ledger.reports.get_mut(&index).filter(|report| is_tested && !report.bit) {
                report.left_out = true;
                report.bit_evidence.insert_str(0, "failed, which maintenance may do: ");
            }
        }
    }

    /// Returns whether the command of a maintenance fault has worked, or must succeed after the workload.
    pub(super) fn is_maintenance_tested(&self, index: usize) -> bool {
        let name = self.fault(index).title();
        let runs_at_end = self.plan.purpose_of(self.fault(index)) == Purpose::Repair && examines_end(self.plan);
        let has_succeeded = self.ledger.reports.values().any(|report| report.bit && report.name == name);
        runs_at_end || has_succeeded || self.was_interrupted_at_trigger(index)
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
        // The faults of a round may be too brief for an effect. A failed command is not idle.
        let is_brief = self.is_in_round(index) && !self.gaps.failed_maintenance.contains(&index);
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
            self.gaps.met_traffic.insert(index, met_traffic);
        }
        // If the servers use only another protocol, a fault on TCP must not pass for a test of them.
        if spared_connections && healed.get("non_tcp_packets").is_none() {
            report.left_out = true;
            let is_drop = healed.get("connections_dropped").is_some();
            if healed.get("replies") > Some(0) {
                // Connections that are too short for a drop will remain so.
                self.gaps.without_replies.retain(|other| *other != index || !is_drop);
            } else {
                self.gaps.without_replies.insert(index);
            }
            report.bit_evidence = match is_drop {
                true => "skipped: no connection was established".to_owned(),
                false => format!("skipped: too little traffic ({} replies, none affected)", healed.shown("replies")),
            };
        } else if spared_connections || (!report.bit && (is_brief || (may_be_idle && healed.met_no_activity()))) {
            self.gaps.idle_faults.push(index);
        }
    }

    /// Reports the network faults that never met any traffic.
    ///
    /// A system that sends nothing during a fault has withstood it, for example by caching its names. But a filter of
    /// `protocol` and `ports` describes traffic that the campaign expects, so it is wrong if it never matches.
    fn report_probed_links(&self, outcome: &mut RunOutcome) {
        if !self.gaps.partitions_probed.is_empty() && !self.gaps.partitions_probed.contains(&false) {
            outcome.notes.push("the partitions dropped only probes, because no node used a blocked link".to_owned());
        }

        let traffic_of = |index: usize| match self.fault(index) {
            Fault::FilteredPartition { filter, .. } => filter.to_string(),
            fault => fault.title(),
        };
        let effective = self.gaps.met_traffic.iter().filter(|(_, has_met)| **has_met);
        let mut known = BTreeSet::from_iter(effective.map(|(index, _)| traffic_of(*index)));
        for &index in self.gaps.met_traffic.keys() {
            if !known.insert(traffic_of(index)) {
                continue;
            }
            let fault = self.fault(index);
            let message = format!("`{}` affected only probes, because no node sent such traffic", fault.title());
            if matches!(fault, Fault::FilteredPartition { .. }) && !self.plan.abilities().has_known_protocol {
                self.report_untested(outcome, index, format!("{message}; check `protocol`, `ports` and `target`"));
            } else {
                outcome.notes.push(message);
            }
        }
    }

    /// Reports the links on which no fault of some kind affected a connection.
    fn report_spared_connections(&self, outcome: &mut RunOutcome) {
        let healed = self.ledger.reports.iter().filter(|(_, report)| report.to.is_some());
        let disruptions = healed.filter(|(index, _)| self.fault(**index).disrupts_connections());
        let effective = disruptions.clone().filter(|(_, report)| report.bit);
        let mut known = Vec::from_iter(effective.map(|(index, _)| self.fault(*index)));
        let tested = BTreeSet::from_iter(known.iter().map(|fault| fault.kind()));

        for (&index, FaultReport { name, nodes, .. }) in disruptions.filter(|(_, report)| report.left_out) {
            let fault = self.fault(index);
            if known.iter().any(|other| are_alike(fault, other)) {
                continue;
            }
            known.push(fault);
            let help = match fault {
                Fault::ConnectionDrop { .. } => "callers that connect for each request leave nothing to drop",
                _ => "otherwise raise `replies` or the load",
            };
            let message = format!("`{name}` affected no connection on {nodes}; check `target` and `from`; {help}");
            if tested.contains(fault.kind()) {
                outcome.notes.push(format!("weaker evidence: {message}"));
            } else {
                self.report_untested(outcome, index, message);
            }
        }
    }

    /// Reports the faults that were never injected and leave a part of the campaign untested: every upgrade, the
    /// fault that is never healed, and any other fault if none of its kind took effect.
    fn report_untested_faults(&self, outcome: &mut RunOutcome) {
        let Nemesis { ledger, triggers, .. } = self;
        let kind = |index: usize| match self.fault(index) {
            fault @ Fault::Custom { .. } => fault.title(),
            fault => fault.kind().to_owned(),
        };
        let effective = ledger.reports.iter().filter(|(_, report)| report.bit);
        let mut covered: BTreeSet<String> = effective.map(|(index, _)| kind(*index)).collect();

        for (&index, report) in ledger.reports.iter().filter(|(_, report)| report.left_out && report.from.is_none()) {
            if triggers.has(index) || ledger.unavailable.contains(&index) {
                continue;
            }
            let is_unique = matches!(self.fault(index), Fault::Upgrade { .. }) || self.is_lasting(index);
            if is_unique || covered.insert(kind(index)) {
                let help = ledger.obstacles.get(&index).map(|it| format!("; {}", it.help())).unwrap_or_default();
                let FaultReport { id, name, bit_evidence, .. } = report;
                let message = format!("{id} ({name}) was not tested, because it was {bit_evidence}{help}");
                self.report_untested(outcome, index, message);
            }
        }
    }
}
