//! Builds the plans and the records of small runs for the tests of the rules.

use std::borrow::Cow;

use hearsay_checkers::{Case, FaultWindow, Judgement, KindCount, Verdict, dsl};
use hearsay_plan::campaign::parse;
use hearsay_plan::{Plan, make_plan};
use hearsay_support::NS_PER_MS;
use hearsay_workloads::{CommandSpec, CommandWorkload, Expectation, WorkloadSpec};
use serde_json::{Value, json};

use crate::facts::{Ending, Facts, Incident, ProgramExit, StepReport, StepStatus};
use crate::judgment::{Request, judge};
use crate::record::RunRecord;
use crate::record::delays::Delays;
use crate::record::facts::incidents::Fact;
use crate::record::histories::ProgramHistory;
use crate::record::outcome::FaultReport;
use crate::record::problem::ProblemKind;
use crate::report::types::RunReport;

/// A run that can be judged.
pub(crate) struct Fixture {
    pub(crate) plan: Plan,
    pub(crate) record: RunRecord<'static>,
    /// Whether the judgment gets the plan.
    pub(crate) has_plan: bool,
}

impl Fixture {
    /// Returns a run of a campaign, which is YAML without a name. The history is in the format of [`dsl`].
    #[track_caller]
    pub(crate) fn new(campaign: &str, history: &str) -> Fixture {
        let campaign = parse("c.yaml", &format!("campaign: c\n{campaign}")).unwrap_or_else(|error| panic!("{error}"));
        let case = dsl::case(history).unwrap();
        let mut record = RunRecord::default();
        record.outcome.phases.clone_from(&case.phases);
        record.outcome.faults = case.faults.iter().map(report_of).collect();
        record.records.to_mut().facts = Some(Facts::default());
        record.case = Some(Cow::Owned(case));
        Fixture { plan: make_plan(&campaign, 1), record, has_plan: true }
    }

    /// Returns a run with one driver, some checks, and faults at 10 and 20 nanoseconds.
    pub(crate) fn of_programs(checks: usize, model: &str) -> Fixture {
        let spec = CommandSpec {
            run: vec![Vec::new()],
            check: vec![Vec::new(); checks],
            copies: 1,
            violation_codes: vec![1],
            ..CommandSpec::default()
        };
        let faults = [10, 20].map(|from| FaultWindow { id: String::new(), name: String::new(), from, to: from + 5 });
        let mut fixture = Fixture::new("subject: etcd\nworkload: {register: {}}\nphases: {warmup: 1s}", "");
        fixture.plan.workload = WorkloadSpec::Command(CommandWorkload::new(spec, "/".into()).into());
        fixture.plan.expect = [(model.to_owned(), Expectation::Holds)].into();
        fixture.record.case = Some(Cow::Owned(Case { faults: faults.into(), ..Case::default() }));
        fixture
    }

    pub(crate) fn with(mut self, change: impl FnOnce(&mut Fixture)) -> Fixture {
        change(&mut self);
        self
    }

    pub(crate) fn with_plan(self, change: impl FnOnce(&mut Plan)) -> Fixture {
        self.with(|it| change(&mut it.plan))
    }

    pub(crate) fn with_facts(self, change: impl FnOnce(&mut Facts)) -> Fixture {
        self.with(|it| change(it.record.records.to_mut().facts.get_or_insert_default()))
    }

    pub(crate) fn with_problem(self, kind: ProblemKind) -> Fixture {
        self.with(|it| it.record.outcome.problem(kind, "a problem"))
    }

    pub(crate) fn with_problem_at(self, kind: ProblemKind, time_ms: u64) -> Fixture {
        self.with(|it| it.record.outcome.problem_at(time_ms * NS_PER_MS, kind, "a problem"))
    }

    /// Gives `recovery` a violation whose damage was first seen at a time in milliseconds.
    pub(crate) fn with_damage(self, time_ms: u64) -> Fixture {
        self.given("recovery", "not-ready").with(|it| it.record.given[0].count("damaged_at_ms", time_ms))
    }

    /// Keeps only the expectations of the models that `expect` names, and those of the steps.
    pub(crate) fn only_named(self, expect: &str) -> Fixture {
        let is_named = |model: &str| expect.split(", ").any(|entry| entry.split(':').next() == Some(model));
        self.with_plan(|plan| plan.expect.retain(|model, _| is_named(model) || model == "steps"))
    }

    /// Adds an incident at a time in milliseconds.
    pub(crate) fn with_incident(self, fact: Fact, time_ms: u64) -> Fixture {
        let incident = Incident { time: Some(time_ms * NS_PER_MS), ..fact.into() };
        self.with(|it| it.record.outcome.problems.push(incident.problem.clone()))
            .with_facts(|facts| facts.incidents.push(incident))
    }

    /// Adds a result for each step of the plan.
    pub(crate) fn with_steps(self, status: StepStatus) -> Fixture {
        let step = |number| StepReport {
            number,
            line: None,
            step: "a step".to_owned(),
            status,
            from: Some(0),
            to: Some(1),
            result: String::new(),
        };
        let steps = (1..=self.plan.steps.len()).map(step).collect();
        self.with_facts(|facts| facts.steps = steps)
    }

    /// Replaces the result of a model's checker. An empty `kind` stands for a pass.
    pub(crate) fn given(self, model: &str, kind: &str) -> Fixture {
        let mut verdict = Verdict { judgement: Judgement::Holds, ..Verdict::new(model) };
        if !kind.is_empty() {
            verdict.judgement = Judgement::Violated;
            verdict.kinds = vec![KindCount { kind: kind.to_owned(), count: 1 }];
        }
        self.with(|it| it.record.given.push(verdict))
    }

    pub(crate) fn report(self) -> RunReport {
        judge(
            self.has_plan.then_some(&self.plan),
            self.record,
            Request { models: (!self.has_plan).then_some(&self.plan.expect), ..Request::default() },
        )
    }

    pub(crate) fn verdict(self, model: &str) -> Verdict {
        self.report().verdicts.into_iter().map(|judged| judged.verdict).find(|it| it.checker == model).unwrap()
    }
}

fn report_of(FaultWindow { id, name, from, to }: &FaultWindow) -> FaultReport {
    let fields = json!({
        "id": id, "name": name, "nodes": "n1", "from": from, "to": to,
        "bit": true, "bit_evidence": "", "healed": true, "heal_evidence": "",
    });
    serde_json::from_value(fields).unwrap()
}

/// Returns one stall in a run that ended after 20 s.
pub(crate) fn stall(from_ms: u64, length_ms: u64) -> Delays {
    let mut delays = Delays::default();
    delays.add(from_ms * NS_PER_MS..(from_ms + length_ms) * NS_PER_MS, length_ms * NS_PER_MS);
    delays.ended = 20_000 * NS_PER_MS;
    delays
}

/// Returns the exit of a driver, or of the check with the name `check`.
pub(crate) fn exit(name: &str, ending: Ending, time: u64, output: &str) -> ProgramExit {
    let mut exit = ProgramExit::new(name.to_owned(), name == "check");
    exit.record(ending, time, output);
    exit
}

/// Returns the file of a driver. The operations have a time, a function and a value.
pub(crate) fn history_file(driver: &str, operations: &[(u64, &str, u64)]) -> ProgramHistory {
    let events = operations.iter().flat_map(|&(time, f, value)| {
        let value = |kind| (kind == "ok" || matches!(f, "write" | "enqueue")).then_some(value);
        let event = |kind, time| json!({"time": time, "type": kind, "process": 0, "f": f, "value": value(kind)});
        [event("invoke", time), event("ok", time + 1)].map(|event: Value| event.to_string() + "\n")
    });
    ProgramHistory {
        name: exit(driver, Ending::Stopped, 0, "").history_name(),
        bytes: String::from_iter(events).into_bytes(),
    }
}
