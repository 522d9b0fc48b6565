//! The input of the models and the rules, and their findings.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{LazyLock, OnceLock};

use hearsay_checkers::{Case, CheckOptions, Judgement, OrderOfWrites, Semantics, Verdict, find};
use hearsay_faults::ActiveFaults;
use hearsay_plan::Plan;
use hearsay_workloads::Expectation;

use super::written_history::WrittenHistory;
use crate::record::semantics::write_order::orders_writes_by_time;
use crate::record::{Facts, Problem, ProblemKind, Records, RunRecord, Span, derive_semantics, spans};
use crate::report::{AppliedRule, JudgedVerdict};
use crate::schedule::load::availability;
use crate::schedule::{Load, tombstones_collected};

/// The expected verdict of each model, by its name.
pub type Expectations = BTreeMap<String, Expectation>;

/// Returns the options for a model.
pub(crate) type OptionsOf<'a> = &'a dyn Fn(&str) -> CheckOptions;

static NO_CASE: LazyLock<Case> = LazyLock::new(Case::default);

/// A run that is being judged. It computes the views of its record at their first use.
pub(crate) struct Run<'a> {
    pub(crate) plan: Option<&'a Plan>,
    pub(crate) record: &'a RunRecord<'a>,
    /// The history, which is empty if the workload never started.
    pub(crate) case: &'a Case,
    pub(crate) records: &'a Records,
    pub(crate) facts: Cow<'a, Facts>,
    /// Whether the entire run is judged, and not only some of its models.
    pub(crate) is_entire: bool,
    pub(super) chosen_options: BTreeMap<String, CheckOptions>,
    pub(super) views: Views<'a>,
}

#[derive(Default)]
pub(super) struct Views<'a> {
    spans: OnceLock<Vec<Span<'a>>>,
    semantics: OnceLock<Semantics>,
    written: OnceLock<WrittenHistory>,
    loss: OnceLock<Option<Verdict>>,
}

impl<'a> Run<'a> {
    pub(crate) fn new(plan: Option<&'a Plan>, record: &'a RunRecord<'a>) -> Run<'a> {
        Run {
            plan,
            record,
            case: record.case.as_deref().unwrap_or(&NO_CASE),
            records: &record.records,
            facts: record.facts(),
            is_entire: false,
            chosen_options: BTreeMap::new(),
            views: Views::default(),
        }
    }

    pub(crate) fn with_options(mut self, expect: &Expectations, options: Option<OptionsOf<'_>>) -> Self {
        let canonical = expect.keys().filter_map(|name| Some(find(name)?.name));
        let models = expect.keys().map(String::as_str).chain(canonical).chain(["linearizable"]);
        self.chosen_options = models.filter_map(|model| Some((model.to_owned(), options?(model)))).collect();
        self
    }

    pub(crate) fn options(&self, model: &str) -> CheckOptions {
        let ended = self.record.outcome.phases.last().or(self.case.phases.last()).map_or(0, |phase| phase.to);
        let planned = || self.plan.map(|plan| options_of(plan, ended, model));
        self.chosen_options.get(model).cloned().or_else(planned).unwrap_or_default()
    }

    /// Returns the plan if Hearsay's own clients wrote the history, and not the user's programs.
    pub(crate) fn plan_with_clients(&self) -> Option<&'a Plan> {
        self.plan.filter(|plan| plan.workload.command().is_none())
    }

    /// Returns whether the history must have operations. A scenario may consist of commands.
    pub(crate) fn requires_operations(&self) -> bool {
        self.plan_with_clients().is_some_and(Plan::runs_workload)
    }

    pub(crate) fn spans(&self) -> &[Span<'a>] {
        self.views.spans.get_or_init(|| {
            let mut spans = spans(self.case);
            if let Some(plan) = self.plan {
                self.records.classify_errors(plan, &mut spans);
            }
            spans
        })
    }

    /// Returns the time of the first fault, or the end of the warm-up if there was none.
    pub(crate) fn warmup_end(&self) -> u64 {
        let planned = || Some(self.case.phases.iter().find(|phase| phase.name == "warmup")?.to);
        self.facts.recovery.as_ref().and_then(|facts| facts.warmup_end).or_else(planned).unwrap_or(0)
    }

    /// Returns the time of the first unexpected exit of a node.
    pub(crate) fn first_exit(&self) -> Option<u64> {
        let exits = self.record.outcome.problems.iter().filter(|problem| problem.kind == ProblemKind::NodeDied);
        exits.filter_map(|exit| exit.time).min()
    }

    /// Returns the operations without those of steps, which may be meant to fail.
    pub(crate) fn workload_spans(&self) -> Vec<&Span<'a>> {
        let Some(plan) = self.plan else { return self.spans().iter().collect() };
        let slots = Load::from_plan(plan).slots();
        let steps = plan.workload_sessions()..plan.sessions();
        let is_step = |span: &Span<'_>| {
            span.process.is_some_and(|process| !steps.is_empty() && steps.contains(&(process.0 % slots)))
        };
        self.spans().iter().filter(|span| !is_step(span)).collect()
    }

    pub(crate) fn semantics(&self) -> &Semantics {
        let derive = |plan| derive_semantics(plan, self.case, self.records);
        self.views.semantics.get_or_init(|| self.plan_with_clients().map(derive).unwrap_or_default())
    }

    /// Returns the history that the programs of the `command` workload wrote.
    pub(super) fn written_history(&self) -> Option<&WrittenHistory> {
        let spec = self.plan?.workload.command()?;
        Some(self.views.written.get_or_init(|| WrittenHistory::load(spec, self)))
    }

    /// Returns a violation if the final reads lack acknowledged transactions, messages or events.
    pub(crate) fn loss(&self) -> Option<&Verdict> {
        self.views.loss.get_or_init(|| hearsay_checkers::lost_writes(self.case)).as_ref()
    }
}

/// The results of a judgment so far.
#[derive(Default)]
pub(crate) struct Findings {
    pub(crate) verdicts: Vec<JudgedVerdict>,
    pub(crate) problems: Vec<Problem>,
    pub(crate) notes: Vec<String>,
    pub(crate) rules: Vec<AppliedRule>,
    /// The problems that rules have added.
    pub(crate) derived: Vec<Problem>,
    /// The time from which Hearsay may have lost data of the nodes.
    pub(crate) trusted_until: u64,
    /// Whether a delay of the machine explains a failure.
    pub(crate) is_delayed: bool,
}

impl Findings {
    pub(crate) fn new(run: &Run<'_>, verdicts: Vec<JudgedVerdict>, problems: &[Problem]) -> Findings {
        // A loss of data is a problem only if it explains a failure.
        let is_loss =
            |problem: &Problem| run.facts.incidents.iter().any(|it| it.cause.loses_data() && it.problem == *problem);
        Findings {
            verdicts,
            problems: problems.iter().filter(|problem| !is_loss(problem)).cloned().collect(),
            notes: run.record.outcome.notes.clone(),
            trusted_until: u64::MAX,
            ..Findings::default()
        }
    }

    /// Adds a problem. A stored run may have it already.
    pub(crate) fn add(&mut self, problem: Problem) {
        if self.problems.iter().all(|it| (it.kind, &it.message) != (problem.kind, &problem.message)) {
            self.problems.push(problem.clone());
        }
        self.derived.push(problem);
    }

    /// Returns whether a model with an expectation is violated.
    pub(crate) fn has_violation(&self) -> bool {
        self.verdicts.iter().any(|it| it.expectation != Expectation::Any && it.verdict.judgement == Judgement::Violated)
    }
}

/// Returns a checker's options for a run of `plan` that ended at `ended` nanoseconds.
///
/// If the plan skews clocks, last-write-wins may keep the earlier of two writes. The checkers of
/// real-time guarantees report that as a violation. No other checker may then
/// rely on the real-time order of writes, unless the run's semantics tell it when the clocks were wrong.
pub fn options_of(plan: &Plan, ended: u64, checker: &str) -> CheckOptions {
    let clocks_agree = orders_writes_by_time(plan)
        && ActiveFaults::combined(plan.faults.iter().map(|planned| &planned.fault)).skewed.is_empty();
    CheckOptions {
        real_time_writes: clocks_agree
            || find(checker).is_some_and(|it| it.properties.write_order == OrderOfWrites::RealTime),
        siblings: plan.abilities().keeps_siblings,
        tombstones_collected: tombstones_collected(plan, ended),
        availability: availability(plan),
        gossip: plan.workload.gossip_bounds(),
        data: plan.workload.data_options(),
        staleness_ms_max: plan.workload.load().settings.staleness_ms_max().map(|limit| limit as f64),
        ..CheckOptions::default()
    }
}
