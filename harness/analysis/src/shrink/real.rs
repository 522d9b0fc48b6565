//! Tries plans on real processes. Each run is a `hearsay` child process with its own sandbox.
//!
//! Runs mostly wait, so several plans and their repetitions run in parallel (`race`). A run that cannot be executed counts
//! as not reproducing. Its error is saved, so that the caller can explain why nothing reproduced.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{fs, thread};

use hearsay_engine::facts::Facts;
use hearsay_engine::report::{Problem, ProblemKind};
use hearsay_engine::store::{RunDirectory, load_case, load_json};
use hearsay_engine::{Records, RunReport};
use hearsay_machine::Workers;
use hearsay_plan::Plan;
use tempfile::TempDir;

use super::race::{Race, RaceResult};
use super::witness::{needs_report, witness_from_report, witness_of_exit, witness_with_records};
use super::{Anomaly, Witness};
use crate::shrink::Trial;

/// The interval at which a child is polled for its exit.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A [`Trial`] that runs plans on real processes.
#[derive(Debug)]
pub struct RealProcesses {
    /// The path of the `hearsay` executable.
    pub program: PathBuf,
    /// The maximum number of runs of each plan.
    pub repeats: u32,
    /// The number of runs that must reproduce the anomaly.
    pub needed: u32,
    /// The number of runs in parallel.
    pub at_once: u32,
    /// The deadline. A run still in progress is killed and counts as not reproducing.
    pub until: Option<Instant>,
    /// The directory for temporary runs.
    pub folder: PathBuf,
    /// The error of the most recent run that could not be executed.
    broken: Mutex<Option<String>>,
    /// A plan that was run before, and where that run is stored.
    stored: Option<(Plan, PathBuf)>,
    /// The pool that replaces `at_once`.
    workers: Option<Arc<Workers>>,
    /// Ends all runs once it is set.
    stop: Arc<AtomicBool>,
    has_reproduced: AtomicBool,
    /// The latest new run that had the anomaly, and the temporary directory that contains it.
    reproduction: Mutex<Option<(PathBuf, TempDir)>>,
}

impl RealProcesses {
    /// Creates a trial that runs `program` in the existing directory `folder`. Out of `repeats`
    /// runs of a plan, `needed` must reproduce the anomaly.
    pub fn new(program: PathBuf, repeats: u32, needed: u32, until: Option<Instant>, folder: PathBuf) -> Self {
        assert!((1..=repeats).contains(&needed), "`needed` must be between 1 and `repeats`");
        RealProcesses {
            program,
            repeats,
            needed,
            at_once: 1,
            until,
            folder,
            broken: Mutex::new(None),
            stored: None,
            workers: None,
            stop: Arc::default(),
            has_reproduced: AtomicBool::new(false),
            reproduction: Mutex::new(None),
        }
    }

    /// Registers a stored run of `plan` in `folder`. Its anomaly then need not be reproduced, which
    /// could take most of the budget.
    pub fn with_original_run(self, plan: Plan, folder: PathBuf) -> Self {
        RealProcesses { stored: Some((plan, folder)), ..self }
    }

    /// Returns the witness of the registered stored run, if it ran `plan` and one reproduction
    /// suffices.
    fn witness_from_stored_run(&self, plan: &Plan, anomaly: &Anomaly) -> Option<Witness> {
        let (_, folder) = self.stored.as_ref().filter(|(stored, _)| self.needed == 1 && stored == plan)?;
        let directory = RunDirectory::open(folder);
        stored_witness(plan, &directory, &load_json(&directory.verdict()).ok()??, anomaly)
    }

    /// Sets the number of runs in parallel.
    pub fn with_at_once(self, at_once: u32) -> Self {
        RealProcesses { at_once: at_once.max(1), ..self }
    }

    /// Runs the plans in a pool that several trials share.
    pub fn with_workers(self, workers: Arc<Workers>) -> Self {
        RealProcesses { workers: Some(workers), ..self }
    }

    /// Ends the runs once `stop` is set. They then count as not reproducing.
    pub fn with_stop(self, stop: Arc<AtomicBool>) -> Self {
        RealProcesses { stop, ..self }
    }

    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    fn workers(&self) -> Arc<Workers> {
        self.workers.clone().unwrap_or_else(|| Workers::new(self.at_once.max(1) as usize).into())
    }

    /// Runs the candidates in parallel, until the first that reproduces the anomaly is known.
    pub fn race(&self, candidates: &[Plan], anomaly: &Anomaly) -> RaceResult {
        let cancelled = Vec::from_iter(candidates.iter().map(|_| AtomicBool::new(false)));
        let mut race = Race::new(self.repeats, self.needed, self.until, &cancelled);
        self.workers()
            .run(&mut race, |index, _| (index, self.try_once(&candidates[index], anomaly, &cancelled[index])));

        let (mut result, winner) = race.finish();
        if let Some((index, Reproduction { witness, path, temporary })) = winner {
            result.winner = Some((index, witness));
            self.has_reproduced.store(true, Ordering::Relaxed);
            *self.reproduction.lock().expect("the lock is not poisoned") = Some((path, temporary));
        }
        result
    }

    /// Returns whether new runs of any plan have reproduced the anomaly. A stored run does not count.
    pub fn has_reproduced(&self) -> bool {
        self.has_reproduced.load(Ordering::Relaxed)
    }

    /// Returns the directory of the latest new run that had the anomaly. It exists as long as this trial does.
    pub fn latest_reproduction(&self) -> Option<PathBuf> {
        self.reproduction.lock().expect("the lock is not poisoned").as_ref().map(|(path, _)| path.clone())
    }

    /// Returns the error of the most recent run that could not be executed.
    pub fn broken(&self) -> Option<String> {
        self.broken.lock().expect("the lock is not poisoned").clone()
    }

    /// Runs a plan once and stores the run under `store`. Returns `None` if the run could not be
    /// executed or was killed at the deadline.
    pub fn run_plan_file(&self, plan: &Path, store: &Path) -> Option<(RunDirectory, RunReport)> {
        self.run_unless(plan, store, &AtomicBool::new(false))
    }

    /// Runs a plan like `run`, but kills the run as soon as `decided` is set.
    fn run_unless(&self, plan: &Path, store: &Path, decided: &AtomicBool) -> Option<(RunDirectory, RunReport)> {
        let stderr_path = store.with_extension("hearsay-stderr");
        let ended = self.start(plan, store, &stderr_path).and_then(|mut child| self.wait(&mut child, decided));
        let directory = fs::canonicalize(store.join("latest")).ok();
        let report = directory.as_ref().and_then(|path| {
            let directory = RunDirectory::open(path);
            let report: Option<RunReport> = load_json(&directory.verdict()).ok()?;
            Some((directory, report?))
        });
        let failed = |report: &RunReport| report.problems.iter().any(|problem| problem.kind == ProblemKind::Harness);
        let reason = match (&ended, &report) {
            (Err(error), _) => Some(format!("cannot run {}: {error}", self.program.display())),
            (Ok(Some(_)), None) => {
                let stderr = fs::read_to_string(&stderr_path).unwrap_or_default();
                // The caller prints this as part of an error of its own.
                Some(stderr.trim().trim_start_matches("error: ").to_owned())
            }
            (Ok(_), Some((_, report))) if failed(report) => {
                report.problems.iter().find(|problem| problem.kind == ProblemKind::Harness).map(message_of)
            }
            _ => None,
        };
        let _ = fs::remove_file(&stderr_path);
        // After a kill, `latest` may still be the previous run of this store.
        let report = if matches!(ended, Ok(None)) { None } else { report };
        if let Some(((_, report), workers)) = report.as_ref().zip(self.workers.as_ref()) {
            workers.note_run(report.overloaded);
        }
        if reason.is_some() {
            *self.broken.lock().expect("the lock is not poisoned") = reason;
        }
        report
    }

    fn start(&self, plan: &Path, store: &Path, stderr_path: &Path) -> std::io::Result<Child> {
        let stderr_path = fs::File::create(stderr_path)?;
        let mut command = Command::new(&self.program);
        command.args(["run", "--json", "--end-with", &std::process::id().to_string(), "--plan"]);
        command.arg(plan).arg("--store").arg(store);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(stderr_path).spawn()
    }

    /// Waits for the child. Kills it and returns `None` at the deadline or when `decided` is set.
    fn wait(&self, child: &mut Child, decided: &AtomicBool) -> std::io::Result<Option<ExitStatus>> {
        loop {
            if let Some(status) = child.try_wait()? {
                return Ok(Some(status));
            }
            if self.is_stopped()
                || decided.load(Ordering::Relaxed)
                || self.until.is_some_and(|until| Instant::now() >= until)
            {
                // The sandbox ends with the child.
                child.kill()?;
                child.wait()?;
                return Ok(None);
            }
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// Runs the plan once and returns the run if the anomaly occurs.
    fn try_once(&self, plan: &Plan, anomaly: &Anomaly, decided: &AtomicBool) -> Option<Reproduction> {
        if self.is_stopped() {
            return None;
        }
        let temporary = tempfile::Builder::new().prefix("try-").tempdir_in(&self.folder).ok()?;
        let file = temporary.path().join("plan.yaml");
        plan.save(&file).ok()?;
        let (directory, report) = self.run_unless(&file, &temporary.path().join("store"), decided)?;
        let witness = stored_witness(plan, &directory, &report, anomaly)?;
        Some(Reproduction { witness, path: directory.path().to_owned(), temporary })
    }
}

/// A run that had the anomaly.
struct Reproduction {
    witness: Witness,
    path: PathBuf,
    /// The directory that contains the run.
    temporary: TempDir,
}

/// Locates the anomaly in a stored run. Returns `None` if the run does not have it.
fn stored_witness(plan: &Plan, directory: &RunDirectory, report: &RunReport, anomaly: &Anomaly) -> Option<Witness> {
    // A violation of any kind has no single place.
    if needs_report(plan, anomaly) || matches!(anomaly, Anomaly::Violation { kind, .. } if kind.is_empty()) {
        return witness_from_report(plan, report, anomaly);
    }
    let case = load_case(directory.path()).ok();
    if let Anomaly::NodeDied { .. } = anomaly {
        let facts = Facts::load(directory, report).ok()?;
        return anomaly.is_found_in(report, &facts).then(|| witness_of_exit(plan, case.as_ref()));
    }

    let ended = report.phases.last().map_or(0, |phase| phase.to);
    witness_with_records(
        plan,
        case.as_ref(),
        &Records::load(directory).unwrap_or_default(),
        ended,
        &report.problems,
        anomaly,
    )
}

fn message_of(problem: &Problem) -> String {
    problem.message.clone()
}

impl Trial for RealProcesses {
    /// Runs the plan up to `repeats` times and returns a witness if `needed` runs have the anomaly.
    fn shows(&self, plan: &Plan, anomaly: &Anomaly) -> Option<Witness> {
        let run_again = || Some(self.race(std::slice::from_ref(plan), anomaly).winner?.1);
        self.witness_from_stored_run(plan, anomaly).or_else(run_again)
    }

    fn on_real_processes(&self) -> Option<&RealProcesses> {
        Some(self)
    }

    fn variations_max(&self) -> u64 {
        1
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use hearsay_plan::make_plan;
    use hearsay_sim::{Settings, simulate};

    /// Writes a fake `hearsay` that counts its invocations and runs `script`. The script can copy a
    /// simulated run of `plan` from `made/`.
    fn fake_hearsay(scratch_dir: &Path, plan: &Plan, script: &str) -> PathBuf {
        let directory = RunDirectory::create(&scratch_dir.join("made"), &plan.campaign, "run", 1).unwrap();
        let simulated = simulate(plan, Settings::default());
        simulated.write(&directory).unwrap();
        let report = simulated.build_report(plan, String::new(), String::new());
        hearsay_engine::store::write_json(&directory.verdict(), &report).unwrap();
        let program = scratch_dir.join("program");
        let head = "#!/bin/sh\ncd \"$(dirname \"$0\")\"\nfor last; do :; done\necho >> runs\nruns=$(wc -l < runs)\n";
        fs::write(&program, format!("{head}{script}\n")).unwrap();
        fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
        program
    }

    fn stale_read() -> Anomaly {
        Anomaly::Violation { checker: "monotonic-reads".to_owned(), kind: "stale-read".to_owned() }
    }

    fn runs(scratch_dir: &Path) -> usize {
        fs::read_to_string(scratch_dir.join("runs")).map_or(0, |runs| runs.lines().count())
    }

    #[test]
    fn enough_runs_must_reproduce_the_anomaly() {
        let plan = make_plan(&hearsay_plan::campaign::load("stale-reads").unwrap(), 4);
        // Only every second run produces results.
        let script = "mkdir -p \"$last\"; [ $((runs % 2)) = 1 ] || cp -r made/. \"$last\"";
        for (repeats, needed, shown, made) in [(3, 1, true, 2), (3, 2, false, 3), (4, 2, true, 4), (5, 3, false, 5)] {
            let scratch_dir = tempfile::tempdir().unwrap();
            let program = fake_hearsay(scratch_dir.path(), &plan, script);
            let real = RealProcesses::new(program, repeats, needed, None, scratch_dir.path().to_owned());
            assert_eq!(real.shows(&plan, &stale_read()).is_some(), shown, "{needed} of {repeats}");
            assert_eq!(runs(scratch_dir.path()), made, "{needed} of {repeats}");
        }
    }

    #[test]
    fn a_stored_run_counts_only_for_its_own_plan() {
        let plan = make_plan(&hearsay_plan::campaign::load("stale-reads").unwrap(), 4);
        let scratch_dir = tempfile::tempdir().unwrap();
        let real =
            RealProcesses::new(fake_hearsay(scratch_dir.path(), &plan, ""), 1, 1, None, scratch_dir.path().to_owned());
        let real = real.with_original_run(plan.clone(), scratch_dir.path().join("made/latest"));
        assert!(real.shows(&plan, &stale_read()).is_some());
        assert!(real.shows(&plan.changed(|plan| plan.faults.clear()), &stale_read()).is_none());
        assert_eq!(runs(scratch_dir.path()), 1);
    }

    #[test]
    fn parallel_runs_stop_once_the_result_is_decided() {
        let plan = make_plan(&hearsay_plan::campaign::load("stale-reads").unwrap(), 4);
        let scratch_dir = tempfile::tempdir().unwrap();
        // One run produces results after all three have started. The others never exit.
        let script = "if mkdir first 2> /dev/null\nthen until [ \"$(wc -l < runs)\" = 3 ]; do sleep 0.01; done\n\
                      mkdir -p \"$last\"; cp -r made/. \"$last\"\nelse exec tail -f /dev/null\nfi";
        let program = fake_hearsay(scratch_dir.path(), &plan, script);
        let real = RealProcesses::new(program, 3, 1, None, scratch_dir.path().to_owned()).with_at_once(3);
        assert!(real.shows(&plan, &stale_read()).is_some());
        assert_eq!(runs(scratch_dir.path()), 3);
    }

    #[test]
    fn errors_that_prevent_a_run_are_reported() {
        let plan = make_plan(&hearsay_plan::campaign::load("stale-reads").unwrap(), 4);
        let scratch_dir = tempfile::tempdir().unwrap();
        let program = fake_hearsay(scratch_dir.path(), &plan, "echo no sandbox here >&2; exit 70");
        let real = RealProcesses::new(program, 1, 1, None, scratch_dir.path().to_owned());
        assert!(real.shows(&plan, &stale_read()).is_none());
        assert_eq!(real.broken().as_deref(), Some("no sandbox here"));
        let real = RealProcesses::new(scratch_dir.path().join("nothing"), 1, 1, None, scratch_dir.path().to_owned());
        assert!(real.shows(&plan, &stale_read()).is_none());
        assert!(real.broken().unwrap().starts_with("cannot run "));
    }

    #[test]
    fn a_run_ends_with_the_budget() {
        let plan = make_plan(&hearsay_plan::campaign::load("stale-reads").unwrap(), 4);
        let scratch_dir = tempfile::tempdir().unwrap();
        let program = fake_hearsay(scratch_dir.path(), &plan, "exec tail -f /dev/null");
        let until = Instant::now().checked_add(Duration::from_secs(1));
        let real = RealProcesses::new(program, 3, 1, until, scratch_dir.path().to_owned());
        assert!(real.shows(&plan, &stale_read()).is_none());
        // The deadline may pass before the first run has counted itself.
        assert!(runs(scratch_dir.path()) <= 1);
        assert_eq!(real.broken(), None);
    }
}
