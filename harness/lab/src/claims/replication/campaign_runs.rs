//! Runs the same plans under several variants of the cluster's settings, for the claims about
//! behavior under faults.
//!
//! A plan's operations and faults depend only on the campaign and the seed, so all variants face
//! the same ones. Simulated runs execute in parallel. Real runs execute one at a time, each in its
//! own sandbox, and are stored.

use std::io::Read;
use std::path::Path;
use std::process::{Command, Stdio};

use hearsay_checkers::{Case, Function, Outcome as OperationOutcome};
use hearsay_core::ClusterConfig;
use hearsay_engine::RunReport;
use hearsay_engine::store::load_case;
use hearsay_plan::{Plan, campaign, make_plan};
use hearsay_sim::{Settings, simulate};
use hearsay_workloads::Expectation;

use crate::claims::{Figure, Options};
use crate::cores::on_all_cores;

/// Settings that are compared with others.
#[derive(Clone, Copy)]
pub(super) struct Variant {
    /// The variant's name in the table.
    pub(super) name: &'static str,
    /// Applies the variant to the campaign's cluster settings.
    pub(super) change: fn(&mut ClusterConfig),
}

/// A finished run.
pub(super) struct Run {
    /// Its report, verdicts of every checker included.
    pub(super) report: RunReport,
    /// The history and the other evidence that was checked.
    pub(super) case: Case,
}

impl Run {
    /// Returns the numbers of successful and of all operations that started in the fault phase.
    pub(super) fn during_faults(&self) -> (u64, u64) {
        let phase = self.report.operations.iter().find(|operations| operations.phase == "faults");
        phase.map_or((0, 0), |phase| (phase.ok, phase.ok + phase.fail + phase.info))
    }

    /// Counts the successful reads.
    pub(super) fn reads(&self) -> u64 {
        let is_read = |f: Function| f == Function::Read;
        let operations = self.case.history.operations.iter();
        operations.filter(|operation| is_read(operation.f) && operation.outcome == OperationOutcome::Ok).count() as u64
    }

    /// Counts the operations whose error contains `needle`.
    pub(super) fn failed_with(&self, needle: &str) -> u64 {
        let errors = self.case.history.operations.iter().filter_map(|operation| operation.error.as_ref());
        errors.filter(|error| error.contains(needle)).count() as u64
    }

    /// Violations that a checker found.
    pub(super) fn violations(&self, checker: &str) -> u64 {
        self.report
            .verdicts
            .iter()
            .filter(|judged| judged.verdict.checker == checker)
            .map(|j| j.verdict.violations)
            .sum()
    }

    /// Returns the problems that weaken the run's evidence, such as an ineffective fault or a
    /// crashed node.
    fn problems(&self) -> Vec<String> {
        let seed = self.report.seed;
        self.report.problems.iter().map(|problem| format!("seed {seed}: {}", problem.message)).collect()
    }
}

/// The measurements of one variant, in seed order.
pub(super) struct Measurements<T> {
    /// A value per run.
    pub(super) runs: Vec<T>,
    /// The directories of real runs.
    pub(super) directories: Vec<String>,
    /// Problems of all runs, a sentence each.
    pub(super) problems: Vec<String>,
}

impl<T> Measurements<T> {
    /// Sum of a figure over all runs.
    pub(super) fn sum(&self, figure: impl Fn(&T) -> u64) -> u64 {
        self.runs.iter().map(figure).sum()
    }
}

/// Runs the campaign with every seed under every variant, and measures each run.
///
/// # Errors
/// Returns an error if the campaign cannot be loaded or a run produces no history.
pub(super) fn run_variants<T: Send>(
    options: &Options,
    campaign: &str,
    variants: &[Variant],
    measure: impl Fn(&Run) -> T + Sync,
) -> Result<Vec<Measurements<T>>, String> {
    let campaign = campaign::load(campaign).map_err(|error| error.to_string())?;
    let plan = |variant: &Variant, seed: u64| {
        let mut plan = make_plan(&campaign, seed);
        (variant.change)(&mut plan.cluster);
        plan.planted.clone_from(&options.plant);
        // The campaign's expectations do not apply to the variants, but every checker must still
        // run.
        for expectation in plan.expect.values_mut() {
            *expectation = Expectation::Any;
        }
        plan
    };

    let seeds = options.seed..options.seed.saturating_add(options.seeds);
    let plans: Vec<Plan> =
        variants.iter().flat_map(|variant| seeds.clone().map(|seed| plan(variant, seed)).collect::<Vec<_>>()).collect();

    let measured = |run: Run| (measure(&run), run.report.directory.clone(), run.problems());
    let results: Vec<_> = if options.real {
        plans.iter().map(|plan| run_real(plan, &options.store).map(measured)).collect::<Result<_, _>>()?
    } else {
        on_all_cores(&plans, |plan| run_simulated(plan).map(measured)).into_iter().collect::<Result<_, _>>()?
    };

    let mut results = results.into_iter();
    Ok(variants
        .iter()
        .map(|_| {
            let mut measurements = Measurements { runs: Vec::new(), directories: Vec::new(), problems: Vec::new() };
            for (value, directory, problems) in seeds.clone().filter_map(|_| results.next()) {
                measurements.runs.push(value);
                measurements.directories.push(directory);
                measurements.problems.extend(problems);
            }
            measurements
        })
        .collect())
}

/// Returns a figure that is met if no run had a problem.
pub(super) fn no_problems_figure<T>(claim: u8, measurements: &[Measurements<T>]) -> Figure {
    let problems: Vec<&String> = measurements.iter().flat_map(|variant| &variant.problems).collect();
    let measured = match problems.first() {
        None => "none".to_owned(),
        Some(first) => format!("{}; the first: {first}", problems.len()),
    };
    Figure::new(
        claim,
        "run problems (unverified faults, unexpected node exits)",
        measured,
        "none",
        Some(problems.is_empty()),
    )
}

/// Runs a plan in the simulator.
fn run_simulated(plan: &Plan) -> Result<Run, String> {
    let simulated = simulate(plan, Settings::default());
    let report = simulated.build_report(plan, String::new(), String::new());
    match simulated.case {
        Some(Ok(case)) => Ok(Run { report, case }),
        Some(Err(error)) => Err(error),
        None => Err(report
            .problems
            .first()
            .map_or("the run produced no history".to_owned(), |problem| problem.message.clone())),
    }
}

/// Runs a plan on real processes, in a child process, and stores the run in `store`.
fn run_real(plan: &Plan, store: &Path) -> Result<Run, String> {
    let directory = tempfile::tempdir().map_err(|error| format!("could not create a temporary directory: {error}"))?;
    let path = directory.path().join("plan.yaml");
    plan.save(&path).map_err(|error| error.to_string())?;
    let mut command = Command::new("/proc/self/exe");
    command.args(["run", "--json", "--end-with", &std::process::id().to_string()]);
    command.arg("--plan").arg(&path).arg("--store").arg(store);
    let child = command.stdout(Stdio::piped()).spawn();
    let mut child = child.map_err(|error| format!("could not start a hearsay subprocess: {error}"))?;
    let mut printed = Vec::new();
    let read = child.stdout.take().expect("stdout is piped").read_to_end(&mut printed);
    let ended = child.wait();
    read.and(ended.map(|_| 0)).map_err(|error| format!("could not wait for the run to finish: {error}"))?;
    let report: RunReport = serde_json::from_slice(&printed).map_err(|_| {
        format!(
            "a run on real processes produced no verdict; its output was: {}",
            String::from_utf8_lossy(&printed).trim()
        )
    })?;
    let case = load_case(Path::new(&report.directory)).map_err(|error| error.to_string())?;
    Ok(Run { report, case })
}
