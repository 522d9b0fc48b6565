//! Reports the parts of a plan that the faults of a run did not test.

use std::collections::BTreeSet;

use hearsay_faults::v2::Fault;

use super::{MILLISECOND, Nemesis};
use crate::RunOutcome;
use crate::report::ProblemKind;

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

    /// Reports that the partitions never met any traffic, in which case the nodes may use another channel.
    pub(crate) fn report_idle_partitions(&self, outcome: &mut RunOutcome) {
        if !self.partitions_probed.is_empty() && !self.partitions_probed.contains(&false) {
            let note = "weaker evidence: the partitions dropped only probes, because no node used a blocked link";
            outcome.notes.push(note.to_owned());
        }
    }

    /// Reports the skipped faults that leave a part of the campaign untested: every upgrade, and a
    /// late fault if no other fault of its kind took effect.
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
            let (is_late, is_upgrade) =
                (self.late_faults.contains(&index), matches!(self.fault(index), Fault::Upgrade { .. }));
            if is_upgrade || (is_late && covered.insert(kind(index))) {
                let help = if is_late { "; raise `phases.faults`" } else { "" };
                let message = format!(
                    "{} ({}) was not tested, because it was {}{help}",
                    report.id, report.name, report.bit_evidence
                );
                outcome.problem(ProblemKind::FaultDidNotBite, message);
            }
        }
    }

    /// Reports the procedures that outlasted the workload, so that part of them ran without load.
    pub(crate) fn report_overruns(&self, outcome: &mut RunOutcome, load_ms: u64) {
        for (_, report) in self.reports.iter().filter(|(index, _)| self.fault(**index).is_procedure()) {
            if let Some(overrun) = report.to.and_then(|to| to.checked_sub(load_ms * MILLISECOND)) {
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
