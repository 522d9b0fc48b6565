//! Builds small cases, and examines their runs.

use std::time::Duration;

use hearsay_engine::exit::Outcome;
use hearsay_engine::report::{FaultReport, ProblemKind};
use hearsay_plan::Plan;
use hearsay_simulated_subject::{Bug, Case, DataType, Design, MachineBehavior, Run, Timing};

/// A workload and an expectation for the tests that concern only the faults.
pub(crate) const LIGHT_LOAD: &str = "workload: {register: {keys: 1, clients: 3, rate: 15}}\nexpect: {regular: any}";
const NS_PER_MS: u64 = 1_000_000;

pub(crate) fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

pub(crate) fn milliseconds(count: u64) -> Duration {
    Duration::from_millis(count)
}

pub(crate) fn with_timing(timing: Timing) -> Case {
    Case { timing, ..Case::default() }
}

pub(crate) fn on_machine(machine: MachineBehavior) -> Case {
    Case { machine, ..Case::default() }
}

pub(crate) fn with_bug(bug: Bug, case: Case) -> Case {
    Case { bug: Some(bug), ..case }
}

/// Changes the data type of a case, and returns it with the name of its workload.
pub(crate) fn storing(data_type: DataType, case: Case) -> (Case, String) {
    let design = Design { data_type, has_local_reads: data_type == DataType::Register, ..case.design };
    (Case { design, ..case }, format!("{data_type:?}").to_lowercase())
}

#[track_caller]
pub(crate) fn plan(case: &Case, campaign: &str) -> Plan {
    case.plan(campaign).unwrap_or_else(|error| panic!("{error}"))
}

#[track_caller]
pub(crate) fn run(case: &Case, campaign: &str) -> Run {
    case.run(&plan(case, campaign)).unwrap()
}

#[track_caller]
pub(crate) fn run_standard(case: &Case, settings: &[&str]) -> Run {
    case.run(&case.standard_plan(settings).unwrap_or_else(|error| panic!("{error}"))).unwrap()
}

/// Returns the times at which a fault was injected and healed, in milliseconds.
pub(crate) fn period_ms(fault: &FaultReport) -> std::ops::Range<u64> {
    fault.from.unwrap() / NS_PER_MS..fault.to.unwrap() / NS_PER_MS
}

/// Assertions that show the report when they fail.
pub(crate) trait Expect {
    /// Returns the text of the report on one line.
    fn text(&self) -> String;
    fn expect(&self, outcome: Outcome) -> &Self;
    fn expect_text(&self, part: &str) -> &Self;
    fn expect_problems(&self, kinds: &[ProblemKind]) -> &Self;
}

fn rendered(run: &Run) -> String {
    hearsay_report::render(&run.report)
}

impl Expect for Run {
    fn text(&self) -> String {
        Vec::from_iter(rendered(self).split_whitespace()).join(" ")
    }

    #[track_caller]
    fn expect(&self, outcome: Outcome) -> &Self {
        assert_eq!(self.report.outcome, outcome, "{}", rendered(self));
        self
    }

    #[track_caller]
    fn expect_text(&self, part: &str) -> &Self {
        assert!(self.text().contains(part), "the report lacks `{part}`:\n{}", rendered(self));
        self
    }

    #[track_caller]
    fn expect_problems(&self, kinds: &[ProblemKind]) -> &Self {
        let found = Vec::from_iter(self.report.problems.iter().map(|problem| problem.kind));
        assert_eq!(found, kinds, "{}", rendered(self));
        self
    }
}
