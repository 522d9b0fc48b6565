//! The third stage: a pure function from the plan and the record of a run to its report.
//!
//! ```text
//! models/   the verdict of each model
//! rules/    the table of the rules that can change a verdict
//! onsets/   the time at which each violation arose
//! notes.rs  the remarks, which change no verdict
//! ```

pub(crate) mod coverage;
mod degradation;
pub(crate) mod keys;
pub mod library;
pub(crate) mod models;
pub(crate) mod notes;
mod onsets;
mod phases;
mod prevented;
pub(crate) mod rules;
pub(crate) mod run;
mod written_history;

use std::borrow::Cow;

use hearsay_checkers::{STALENESS, measure_staleness};
use hearsay_plan::Plan;
use hearsay_workloads::{DataType, WorkloadSpec};

use crate::record::{RunRecord, UnstartedOperations};
use crate::report::about::about;
use crate::report::expectations::outcome_of;
use crate::report::types::RunReport;
use crate::report::{Coverage, StalenessMeasurement, count_by_phase};
use crate::schedule::NodeRoles;
use notes::{add_note, has_fallen_back, name_serving_nodes};
use prevented::prevented_operations;
use run::{Expectations, Findings, OptionsOf, Run};

/// The choices of a command that judges a run. The default is the judgment at the end of a run.
#[derive(Clone, Copy, Default)]
pub struct Request<'a> {
    /// The models to check instead of the plan's. The rules about the entire run then refuse no pass.
    pub models: Option<&'a Expectations>,
    /// Returns the options for a model, instead of those of the plan.
    pub options: Option<OptionsOf<'a>>,
    /// Whether the report may lack the statistics of the operations and the measured staleness.
    pub omits_statistics: bool,
}

/// Judges a run. Only a stored run can lack its plan.
pub fn judge(plan: Option<&Plan>, mut record: RunRecord<'_>, request: Request<'_>) -> RunReport {
    let lost = record.records.facts.as_ref().and_then(|facts| Some(facts.recovery.as_ref()?.lost.clone()));
    let plan = plan.map(|plan| Plan::without_nodes(Cow::Borrowed(plan), &lost.unwrap_or_default()));
    let plan = plan.as_deref();
    if let Some(plan) = plan {
        phases::divide_scenario(plan, &mut record);
    }
    let mut expect = request.models.cloned().or_else(|| Some(models::expected(plan?, &record))).unwrap_or_default();
    if record.outcome.unless_failed(models::validate(&expect)).is_none() {
        expect.clear();
    }

    let run =
        Run { is_entire: request.models.is_none(), ..Run::new(plan, &record).with_options(&expect, request.options) };
    let mut findings = Findings::new(&run, models::check_all(&run, &expect), &record.outcome.problems);
    rules::apply(&run, &mut findings, |_| true);
    let onsets = if run.is_entire { onsets::locate(&run, &mut findings) } else { Vec::new() };
    notes::explain(&run, &mut findings);

    let mut report = RunReport { onsets, ..describe(&run, findings) };
    if let Some(plan) = plan
        && record.case.is_some()
        && !request.omits_statistics
    {
        add_statistics(plan, &run, &mut report);
    }
    report
}

fn describe(run: &Run<'_>, Findings { verdicts, problems, notes, rules, is_delayed, .. }: Findings) -> RunReport {
    let outcome = outcome_of(&verdicts, &problems).max(run.record.unavailable.outcome());
    let coverage = |plan| Coverage::of(plan, run.case, &run.facts, &verdicts);
    let executed = &run.record.outcome;
    RunReport {
        outcome,
        exit_code: outcome.exit_code(),
        campaign: run.plan.map(|plan| plan.campaign.clone()).unwrap_or_default(),
        seed: run.plan.map_or(0, |plan| plan.seed),
        commit: crate::commit().to_owned(),
        planted: run.plan.and_then(|plan| plan.planted.clone()),
        about: run.plan.map(about).unwrap_or_default(),
        directory: run.record.directory.clone(),
        replay: run.record.replay.clone(),
        interrupted: executed.interrupted,
        notes,
        simulation: executed.simulation.clone(),
        roles: run.plan.map(NodeRoles::of).unwrap_or_default(),
        phases: executed.phases.clone(),
        faults: executed.faults.clone(),
        recoveries: Vec::new(),
        onsets: Vec::new(),
        steps: run.facts.steps.clone(),
        versions: executed.versions.clone(),
        operations: Vec::new(),
        operations_skipped: executed.undone.skipped,
        operations_remaining: executed.undone.remaining,
        operations_prevented: Default::default(),
        coverage: match run.plan {
            Some(plan) if run.record.case.is_some() => coverage(plan),
            _ => Default::default(),
        },
        verdicts,
        unavailable: run.record.unavailable.clone(),
        staleness: None,
        pending: executed.pending.clone(),
        marks: executed.marks.clone(),
        problems,
        rules,
        overloaded: is_delayed || run.records.delays.overload.is_some(),
    }
}

fn add_statistics(plan: &Plan, run: &Run<'_>, report: &mut RunReport) {
    if run.requires_operations() || !run.spans().is_empty() {
        report.operations = count_by_phase(run.spans(), &report.phases);
    }
    if run.record.outcome.undone != UnstartedOperations::default() {
        report.operations_prevented = prevented::count_prevented(run);
    }
    report.recoveries = models::recovery::times(run);
    let has_registers =
        matches!(plan.workload, WorkloadSpec::Register(_)) || plan.workload.data_type() == Some(DataType::Cas);
    if has_registers && plan.runs_workload() && !plan.expect.contains_key(STALENESS) {
        report.staleness = Some(StalenessMeasurement::new(measure_staleness(run.case, &run.options(STALENESS))));
    }
}
