//! A minimal test runner and shared helpers for the kernel tests.

use std::os::unix::process::CommandExt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearsay::faults::{Evidence, HarnessError, Injector};
use hearsay::plan::PlannedFault;
use hearsay::sandbox::{Machine, Network, Sandbox};

pub(crate) const TIMEOUT: Duration = Duration::from_secs(20);
const NOBODY: u32 = 65_534;

pub(crate) struct Context<'a> {
    pub(crate) network: Option<Arc<Network>>,
    pub(crate) sandbox: Option<&'a Sandbox>,
}

impl Context<'_> {
    pub(crate) fn network(&self) -> &Network {
        self.network.as_ref().expect("this case runs inside of a sandbox")
    }

    pub(crate) fn shared_network(&self) -> Arc<Network> {
        Arc::clone(self.network.as_ref().expect("this case runs inside of a sandbox"))
    }
}

/// Injects and heals faults on this machine synchronously.
pub(crate) struct Faults {
    machine: Machine,
    injector: Injector,
    runtime: tokio::runtime::Runtime,
}

impl Faults {
    pub(crate) fn new(machine: Machine) -> Faults {
        let runtime = tokio::runtime::Runtime::new().expect("a runtime");
        Faults { machine, injector: Injector::default(), runtime }
    }

    pub(crate) fn inject(&mut self, planned: &PlannedFault) -> Result<Evidence, HarnessError> {
        self.runtime.block_on(self.injector.inject(&self.machine, &planned.id, &planned.fault))
    }

    pub(crate) fn heal(&mut self, planned: &PlannedFault) -> Result<Evidence, HarnessError> {
        self.runtime.block_on(self.injector.heal(&self.machine, &planned.id))
    }

    pub(crate) fn active_faults(&self) -> Vec<String> {
        self.injector.in_force()
    }
}

pub(crate) enum Outcome {
    Passed,
    Skipped(&'static str),
}

impl Outcome {
    /// Skips a case because a tool is missing. CI must provide every tool, so there the case fails.
    pub(crate) fn missing_tool(reason: &'static str) -> Outcome {
        assert!(std::env::var_os("CI").is_none(), "{reason}");
        Outcome::Skipped(reason)
    }
}

pub(crate) type Case = (&'static str, fn(&Context<'_>) -> Outcome);

/// Runs the cases whose name contains one of `filters`, or all if there are none. Returns whether
/// none failed.
pub(crate) fn run_cases(cases: &[Case], filters: &[String], context: &Context<'_>) -> bool {
    let (mut passed, mut failed, mut skipped) = (0, 0, 0);
    for (name, case) in cases {
        if !filters.is_empty() && !filters.iter().any(|word| name.contains(word.as_str())) {
            continue;
        }
        let began = Instant::now();
        let outcome = catch_unwind(AssertUnwindSafe(|| case(context)));
        let took = began.elapsed().as_millis();
        match outcome {
            Ok(Outcome::Passed) => {
                passed += 1;
                println!("test {name} ... ok ({took} ms)");
            }
            Ok(Outcome::Skipped(reason)) => {
                skipped += 1;
                println!("test {name} ... SKIPPED: {reason}");
            }
            Err(_) => {
                failed += 1;
                println!("test {name} ... FAILED");
            }
        }
    }
    let word = if failed == 0 { "ok" } else { "FAILED" };
    println!("test result: {word}. {passed} passed; {failed} failed; {skipped} skipped");
    failed == 0
}

/// Waits for another test process, prints its output and returns whether it passed.
pub(crate) fn passes(process: Child) -> bool {
    let ended = process.wait_with_output().expect("the results of the other process");
    print!("{}", String::from_utf8_lossy(&ended.stdout));
    ended.status.success()
}

/// A concurrent run of the tests as the user `nobody`, from a copy of the program that this user
/// can read.
pub(crate) struct AsOrdinaryUser {
    process: Child,
    directory: PathBuf,
}

impl AsOrdinaryUser {
    pub(crate) fn start(filters: &[String]) -> AsOrdinaryUser {
        let directory = scratch_directory("kernel-test");
        let program = directory.join("kernel");
        std::fs::copy("/proc/self/exe", &program).expect("copying the test program");
        for path in [&directory, &program] {
            let mode = std::os::unix::fs::PermissionsExt::from_mode(0o755);
            std::fs::set_permissions(path, mode).expect("letting everybody read the test program");
        }
        let mut command = Command::new(&program);
        command.args(filters).uid(NOBODY).gid(NOBODY).current_dir("/").stdout(Stdio::piped());
        AsOrdinaryUser { process: command.spawn().expect("starting the test program as an ordinary user"), directory }
    }

    /// Waits for the run, prints its output and returns whether it passed.
    pub(crate) fn passes(self) -> bool {
        let good = passes(self.process);
        std::fs::remove_dir_all(&self.directory).expect("removing the copy");
        good
    }
}

pub(crate) fn scratch_directory(name: &str) -> PathBuf {
    let directory = std::env::temp_dir().join(format!("hearsay-{name}-{}", std::process::id()));
    std::fs::create_dir_all(&directory).expect("a directory for temporary files");
    directory
}

/// Repeats `attempt` until it succeeds. Panics with the last error on timeout.
pub(crate) fn until<T>(description: &str, mut attempt: impl FnMut() -> Result<T, String>) -> T {
    let began = Instant::now();
    loop {
        match attempt() {
            Ok(value) => return value,
            Err(missing) if began.elapsed() > TIMEOUT => {
                panic!("{description}: not within {} s: {missing}", TIMEOUT.as_secs())
            }
            Err(_) => std::thread::sleep(Duration::from_millis(2)), // poll
        }
    }
}
