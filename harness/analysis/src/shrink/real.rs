//! Trying plans on real processes: each try is a run by the program itself, in a sandbox of its own.
//!
//! Real runs differ from each other, so a plan is run several times and counts when enough of them show the anomaly. Runs mostly wait, so
//! several go on at once, and end when it is decided. A run that could not be carried out shows nothing; why is kept for whoever finds
//! that no run shows anything.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::{Duration, Instant};
use std::{fs, thread};

use hearsay_engine::report::{Problem, ProblemKind, RunReport};
use hearsay_engine::store::{RunDirectory, load_case, load_json};
use hearsay_plan::Plan;

use super::witness::{is_of_limits, reported, witness_of};
use super::{Anomaly, Trial, Witness};

/// Between two looks whether a run has ended.
const LOOK_INTERVAL: Duration = Duration::from_millis(20);

/// Tries on real processes.
#[derive(Debug)]
pub struct RealProcesses {
    /// The program that is `hearsay`.
    pub program: PathBuf,
    /// Runs of each plan, at most.
    pub repeats: u32,
    /// So many of them have to show the anomaly.
    pub needed: u32,
    /// So many of them go on at once.
    pub at_once: u32,
    /// A run that goes on then is ended, and shows nothing.
    pub until: Option<Instant>,
    /// Where its runs are while they are looked at.
    pub folder: PathBuf,
    /// Why a run could not be carried out, the last time that one could not.
    broken: Mutex<Option<String>>,
    /// A plan that was run before, and where that run is stored.
    stored: Option<(Plan, PathBuf)>,
}

impl RealProcesses {
    /// Tries with `program` in `folder`, which has to exist; of `repeats` runs of a plan `needed` have to show the anomaly.
    pub fn new(program: PathBuf, (repeats, needed): (u32, u32), until: Option<Instant>, folder: PathBuf) -> Self {
        assert!((1..=repeats).contains(&needed), "`needed` must be between 1 and `repeats`");
        RealProcesses { program, repeats, needed, at_once: 1, until, folder, broken: Mutex::new(None), stored: None }
    }

    /// The same, with a run of this plan in `folder`. What that shows need not be shown again, which may take most of a budget.
    pub fn with_stored(self, plan: Plan, folder: PathBuf) -> Self {
        RealProcesses { stored: Some((plan, folder)), ..self }
    }

    fn shown_before(&self, plan: &Plan, anomaly: &Anomaly) -> Option<Witness> {
        let (_, folder) = self.stored.as_ref().filter(|(stored, _)| self.needed == 1 && stored == plan)?;
        let directory = RunDirectory::open(folder);
        stored_witness(plan, &directory, &load_json(&directory.verdict()).ok()??, anomaly)
    }

    /// The same, with so many runs at once.
    pub fn with_at_once(self, at_once: u32) -> Self {
        RealProcesses { at_once: at_once.max(1), ..self }
    }

    /// Why a run could not be carried out, the last time that one could not.
    pub fn broken(&self) -> Option<String> {
        self.broken.lock().expect("the lock is not poisoned").clone()
    }

    /// Runs a plan once; everything of the run is below `store`. `None`: it was not carried out, or ended at the deadline.
    pub fn run(&self, plan: &Path, store: &Path) -> Option<(RunDirectory, RunReport)> {
        self.run_unless(plan, store, &AtomicBool::new(false))
    }

    /// The same; `None` also when it is `decided` before the run has ended.
    fn run_unless(&self, plan: &Path, store: &Path, decided: &AtomicBool) -> Option<(RunDirectory, RunReport)> {
        let said = store.with_extension("stderr");
        let ended = self.start(plan, store, &said).and_then(|mut child| self.wait(&mut child, decided));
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
                let stderr = fs::read_to_string(&said).unwrap_or_default();
                // The caller prints this as part of an error of its own.
                Some(stderr.trim().trim_start_matches("error: ").to_owned())
            }
            (Ok(_), Some((_, report))) if failed(report) => {
                report.problems.iter().find(|problem| problem.kind == ProblemKind::Harness).map(told)
            }
            _ => None,
        };
        let _ = fs::remove_file(&said);
        if reason.is_some() {
            *self.broken.lock().expect("the lock is not poisoned") = reason;
        }
        report
    }

    fn start(&self, plan: &Path, store: &Path, said: &Path) -> std::io::Result<Child> {
        let said = fs::File::create(said)?;
        let mut command = Command::new(&self.program);
        command.args(["run", "--json", "--end-with", &std::process::id().to_string(), "--plan"]);
        command.arg(plan).arg("--store").arg(store);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(said).spawn()
    }

    /// `None`: the time was over before the run was, or nobody asks any more.
    fn wait(&self, child: &mut Child, decided: &AtomicBool) -> std::io::Result<Option<ExitStatus>> {
        loop {
            if let Some(status) = child.try_wait()? {
                return Ok(Some(status));
            }
            if decided.load(Ordering::Relaxed) || self.until.is_some_and(|until| Instant::now() >= until) {
                // Its sandbox ends with it.
                child.kill()?;
                child.wait()?;
                return Ok(None);
            }
            thread::sleep(LOOK_INTERVAL);
        }
    }

    /// Whether one run of the plan shows the anomaly, and where.
    fn once(&self, plan: &Plan, anomaly: &Anomaly, decided: &AtomicBool) -> Option<Witness> {
        let place = tempfile::Builder::new().prefix("try-").tempdir_in(&self.folder).ok()?;
        let file = place.path().join("plan.yaml");
        plan.save(&file).ok()?;
        let (directory, report) = self.run_unless(&file, &place.path().join("store"), decided)?;
        stored_witness(plan, &directory, &report, anomaly)
    }
}

fn stored_witness(plan: &Plan, directory: &RunDirectory, report: &RunReport, anomaly: &Anomaly) -> Option<Witness> {
    if is_of_limits(anomaly) {
        return reported(plan, report, anomaly);
    }
    let case = load_case(directory.path()).ok();
    let ended = report.phases.last().map_or(0, |phase| phase.to);
    witness_of(plan, case.as_ref(), ended, &report.problems, anomaly)
}

fn told(problem: &Problem) -> String {
    problem.message.clone()
}

impl Trial for RealProcesses {
    fn shows(&self, plan: &Plan, anomaly: &Anomaly) -> Option<Witness> {
        if let Some(witness) = self.shown_before(plan, anomaly) {
            return Some(witness);
        }
        let (begun, shown, missed) = (AtomicU32::new(0), AtomicU32::new(0), AtomicU32::new(0));
        let (decided, last) = (AtomicBool::new(false), Mutex::new(None));
        let work = || {
            while !decided.load(Ordering::Relaxed) && begun.fetch_add(1, Ordering::Relaxed) < self.repeats {
                let witness = self.once(plan, anomaly, &decided);
                let is_over = self.until.is_some_and(|until| Instant::now() >= until);
                let count = if witness.is_some() { &shown } else { &missed };
                let count = count.fetch_add(1, Ordering::Relaxed) + 1;
                let is_decided = match witness {
                    Some(witness) => {
                        *last.lock().expect("the lock is not poisoned") = Some(witness);
                        count >= self.needed
                    }
                    None => is_over || count > self.repeats - self.needed,
                };
                decided.fetch_or(is_decided, Ordering::Relaxed);
            }
        };
        thread::scope(|scope| (0..self.at_once.min(self.repeats)).for_each(|_| drop(scope.spawn(work))));
        let witness = last.into_inner().expect("the lock is not poisoned");
        witness.filter(|_| shown.into_inner() >= self.needed)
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

    /// A program that stands in for runs on real processes: it copies what a simulated run left, in as many of its runs as
    /// `shows` says, and counts them.
    fn stand_in(here: &Path, plan: &Plan, script: &str) -> PathBuf {
        let directory = RunDirectory::create(&here.join("made"), &plan.campaign, "run", 1).unwrap();
        let simulated = simulate(plan, Settings::default());
        simulated.write(&directory).unwrap();
        let report = simulated.report(plan, String::new(), String::new());
        hearsay_engine::store::write_json(&directory.verdict(), &report).unwrap();
        let program = here.join("program");
        let head = "#!/bin/sh\ncd \"$(dirname \"$0\")\"\nfor last; do :; done\necho >> runs\nruns=$(wc -l < runs)\n";
        fs::write(&program, format!("{head}{script}\n")).unwrap();
        fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
        program
    }

    fn stale_read() -> Anomaly {
        Anomaly::Violation { checker: "monotonic-reads".to_owned(), kind: "stale-read".to_owned() }
    }

    fn runs(here: &Path) -> usize {
        fs::read_to_string(here.join("runs")).unwrap().lines().count()
    }

    #[test]
    fn enough_of_the_runs_have_to_show_it() {
        let plan = make_plan(&hearsay_plan::campaign::load("stale-reads").unwrap(), 4);
        // Every second run leaves something.
        let script = "mkdir -p \"$last\"; [ $((runs % 2)) = 1 ] || cp -r made/. \"$last\"";
        for (repeats, needed, shown, made) in [(3, 1, true, 2), (3, 2, false, 3), (4, 2, true, 4), (5, 3, false, 5)] {
            let here = tempfile::tempdir().unwrap();
            let program = stand_in(here.path(), &plan, script);
            let real = RealProcesses::new(program, (repeats, needed), None, here.path().to_owned());
            assert_eq!(real.shows(&plan, &stale_read()).is_some(), shown, "{needed} of {repeats}");
            assert_eq!(runs(here.path()), made, "{needed} of {repeats}");
        }
    }

    #[test]
    fn a_stored_run_speaks_for_its_own_plan_alone() {
        let plan = make_plan(&hearsay_plan::campaign::load("stale-reads").unwrap(), 4);
        let here = tempfile::tempdir().unwrap();
        let real = RealProcesses::new(stand_in(here.path(), &plan, ""), (1, 1), None, here.path().to_owned());
        let real = real.with_stored(plan.clone(), here.path().join("made/latest"));
        assert!(real.shows(&plan, &stale_read()).is_some());
        assert!(real.shows(&Plan { faults: Vec::new(), ..plan }, &stale_read()).is_none());
        assert_eq!(runs(here.path()), 1);
    }

    #[test]
    fn runs_go_on_at_once_and_end_when_it_is_decided() {
        let plan = make_plan(&hearsay_plan::campaign::load("stale-reads").unwrap(), 4);
        let here = tempfile::tempdir().unwrap();
        // One run leaves something once all are there; the others would never end.
        let script = "if mkdir first 2> /dev/null\nthen until [ \"$(wc -l < runs)\" = 3 ]; do sleep 0.01; done\n\
                      mkdir -p \"$last\"; cp -r made/. \"$last\"\nelse exec tail -f /dev/null\nfi";
        let program = stand_in(here.path(), &plan, script);
        let real = RealProcesses::new(program, (3, 1), None, here.path().to_owned()).with_at_once(3);
        assert!(real.shows(&plan, &stale_read()).is_some());
        assert_eq!(runs(here.path()), 3);
    }

    #[test]
    fn what_keeps_runs_from_being_made_is_told() {
        let plan = make_plan(&hearsay_plan::campaign::load("stale-reads").unwrap(), 4);
        let here = tempfile::tempdir().unwrap();
        let program = stand_in(here.path(), &plan, "echo no sandbox here >&2; exit 70");
        let real = RealProcesses::new(program, (1, 1), None, here.path().to_owned());
        assert!(real.shows(&plan, &stale_read()).is_none());
        assert_eq!(real.broken().as_deref(), Some("no sandbox here"));
        let real = RealProcesses::new(here.path().join("nothing"), (1, 1), None, here.path().to_owned());
        assert!(real.shows(&plan, &stale_read()).is_none());
        assert!(real.broken().unwrap().starts_with("cannot run "));
    }

    #[test]
    fn a_run_ends_with_the_budget() {
        let plan = make_plan(&hearsay_plan::campaign::load("stale-reads").unwrap(), 4);
        let here = tempfile::tempdir().unwrap();
        let program = stand_in(here.path(), &plan, "exec tail -f /dev/null");
        let until = Instant::now().checked_add(Duration::from_secs(1));
        let real = RealProcesses::new(program, (3, 1), until, here.path().to_owned());
        assert!(real.shows(&plan, &stale_read()).is_none());
        assert_eq!(runs(here.path()), 1);
        assert_eq!(real.broken(), None);
    }
}
