//! Helpers for the end-to-end tests. They run the `hearsay` binary in a temporary directory, check
//! its output, generate small campaigns and poll for conditions.
//!
//! A test that creates a [`TestDirectory`] or asks for the [`program`] first waits for its share of the
//! [cores](hearsay_soak::cores).

pub mod background;
pub mod examples;
pub mod logs;
pub mod markdown;
pub mod reports;
pub mod repository;
pub mod runners;
pub mod scenarios;

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use hearsay_soak::cores::{Load, reserve};
use rustix::process::{getpriority_process, setpriority_process};

pub use hearsay_soak::require;
pub use hearsay_soak::skip::{self, report_skipped, require_tool};

/// The timeout for any wait in a test.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

/// The nice value of computations. A real node that competes with one gets 90% of the core.
const COMPUTATION_NICENESS: i32 = 10;

/// Declares that the current test keeps a core busy and starts no real cluster. The test then yields
/// the CPU to the tests that depend on real time.
pub fn run_as_computation() {
    reserve(Load::Medium);
    lower_priority();
}

/// Lowers the priority of the current thread, and of the threads and processes that it starts.
pub fn lower_priority() {
    getpriority_process(None)
        .and_then(|niceness| setpriority_process(None, niceness.max(COMPUTATION_NICENESS)))
        .expect("a thread can lower its own priority");
}

/// A temporary working directory for one test.
pub struct TestDirectory {
    directory: tempfile::TempDir,
}

impl TestDirectory {
    /// Creates an empty directory.
    #[expect(clippy::new_without_default, reason = "`new` creates a directory")]
    pub fn new() -> TestDirectory {
        reserve(Load::Light);
        TestDirectory { directory: tempfile::tempdir().expect("a temporary directory can be created") }
    }

    /// Returns the path of the directory.
    pub fn path(&self) -> &Path {
        self.directory.path()
    }

    /// Writes a file in the directory and returns its path.
    pub fn file(&self, name: &str, text: &str) -> PathBuf {
        let path = self.path().join(name);
        std::fs::write(&path, text).expect("the test directory is writable");
        path
    }

    /// Reads a text file in the directory.
    pub fn read(&self, name: &str) -> String {
        repository::read(&self.path().join(name))
    }

    /// Returns a command that runs `hearsay` with these arguments in this directory, with empty
    /// standard input.
    pub fn hearsay(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(program());
        command.args(arguments).current_dir(self.path()).stdin(Stdio::null());
        // When the tests run in GitHub Actions, the binary must not write annotations or summaries.
        command.env_remove("GITHUB_ACTIONS").env_remove("GITHUB_STEP_SUMMARY");
        command.env("PATH", skip::search_path());
        command
    }

    /// Runs `hearsay` with these arguments and waits for it to exit.
    pub fn run(&self, arguments: &[&str]) -> ProcessOutput {
        let output = self.hearsay(arguments).output().expect("the program starts");
        ProcessOutput::from(output).with_details(self.path())
    }

    /// Runs `hearsay` with the arguments in `line`, which whitespace separates.
    pub fn run_line(&self, line: &str) -> ProcessOutput {
        self.run(&Vec::from_iter(line.split_whitespace()))
    }

    /// Returns the directory of the most recent stored run.
    pub fn latest(&self) -> PathBuf {
        let latest = self.path().join("store/latest");
        latest.canonicalize().unwrap_or_else(|error| panic!("{}: {error}", latest.display()))
    }
}

/// Returns the path of the `hearsay` binary that is built with the tests. It is in a directory above the
/// test executable, at a depth that depends on the version of Cargo.
pub fn program() -> PathBuf {
    reserve(Load::Light);
    let test_binary = std::env::current_exe().expect("the test executable has a path");
    let mut candidates = test_binary.ancestors().map(|directory| directory.join("hearsay-under-test"));
    candidates
        .find(|program| program.is_file())
        .expect("hearsay-under-test is missing: run the tests with `cargo test`")
}

/// The exit code and output of a finished process.
#[derive(Debug)]
pub struct ProcessOutput {
    /// The exit code, or `None` if a signal terminated the process.
    pub code: Option<i32>,
    /// The standard output, which contains the results.
    pub stdout: String,
    /// The standard error, which contains progress and error messages.
    pub stderr: String,
    /// The complete reports of the runs whose overviews are in `stdout`.
    pub details: String,
}

impl From<Output> for ProcessOutput {
    fn from(output: Output) -> ProcessOutput {
        let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
        ProcessOutput {
            code: output.status.code(),
            stdout: text(output.stdout),
            stderr: text(output.stderr),
            details: String::new(),
        }
    }
}

impl ProcessOutput {
    /// Parses the standard output as JSON.
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    /// Asserts that the process exited with `code`. On failure, shows all of its output.
    #[track_caller]
    pub fn expect_code(&self, code: i32) -> &ProcessOutput {
        assert_eq!(self.code, Some(code), "stdout:\n{}\nstderr:\n{}", self.stdout, self.stderr);
        self
    }

    /// Asserts that the output or the details of a printed run contain `expected`, ignoring line wrapping.
    #[track_caller]
    pub fn expect_output(&self, expected: &str) -> &ProcessOutput {
        self.expect_in(&[&self.stdout, &self.stderr, &self.details], expected)
    }

    /// Asserts that standard output or standard error contains `expected`, ignoring line wrapping.
    #[track_caller]
    pub fn expect_printed(&self, expected: &str) -> &ProcessOutput {
        self.expect_in(&[&self.stdout, &self.stderr], expected)
    }

    #[track_caller]
    fn expect_in(&self, texts: &[&String], expected: &str) -> &ProcessOutput {
        let found = texts.iter().any(|text| text.contains(expected) || unwrapped(text).contains(expected));
        assert!(found, "the output does not contain `{expected}`. stdout:\n{}\nstderr:\n{}", self.stdout, self.stderr);
        self
    }

    /// Adds the reports of the runs for which the output offers `hearsay show`. Their paths start at `directory`.
    pub fn with_details(mut self, directory: &Path) -> ProcessOutput {
        let runs = self.stdout.lines().filter_map(|line| line.strip_prefix("details: hearsay show "));
        let report =
            |run: &str| std::fs::read_to_string(directory.join(run.trim_matches('\'')).join("report.txt")).ok();
        self.details = runs.filter_map(report).collect();
        self
    }
}

/// Replaces every run of whitespace with one space, which undoes line wrapping and column padding.
pub fn unwrapped(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Polls `probe` until it returns a value. On timeout, fails the test with `description`.
#[track_caller]
pub fn wait_for<T>(description: &str, mut probe: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + WAIT_TIMEOUT;
    loop {
        if let Some(found) = probe() {
            return found;
        }
        assert!(Instant::now() < deadline, "timed out after {WAIT_TIMEOUT:?} waiting for: {description}");
        std::thread::sleep(Duration::from_millis(20)); // poll
    }
}

/// Returns the PID and command line of every other process whose command line contains `needle` or
/// whose working directory is below it.
pub fn processes_using_path(needle: &Path) -> Vec<(i32, String)> {
    let needle = needle.display().to_string();
    let own_pid = std::process::id() as i32;
    let entries = std::fs::read_dir("/proc").expect("/proc is mounted").flatten();
    entries
        .filter_map(|entry| entry.file_name().to_string_lossy().parse::<i32>().ok())
        .filter(|&pid| pid != own_pid)
        .filter_map(|pid| {
            let read = |file: &str| std::fs::read(format!("/proc/{pid}/{file}")).unwrap_or_default();
            let line = String::from_utf8_lossy(&read("cmdline")).replace('\0', " ");
            let working_directory = std::fs::read_link(format!("/proc/{pid}/cwd")).unwrap_or_default();
            (line.contains(&needle) || working_directory.starts_with(&needle)).then_some((pid, line))
        })
        .collect()
}

/// Returns a small campaign without faults for a real run of a few seconds. It requires no monotonic reads, because on
/// a busy machine such a run has too few reads to test them.
pub fn brief_campaign(phases: &str) -> String {
    let campaign = small_campaign("", phases);
    campaign.replace("-reads: holds", "-reads: any")
}

/// Returns a small campaign with three nodes and a register workload. `faults` is the YAML below
/// `faults:`, or empty for no faults.
///
/// It also reserves a medium load for the test, because the nodes of a test build are mostly unoptimized.
pub fn small_campaign(faults: &str, phases: &str) -> String {
    reserve(Load::Medium);

    let faults = if faults.is_empty() { String::new() } else { format!("faults:\n{faults}\n") };
    format!(
        "campaign: small\n\
         about: a short run for tests\n\
         cluster: {{nodes: 3, replication: 3, read_repair: blocking, merkle_interval: 500ms}}\n\
         workload:\n  register: {{keys: 8, clients: 4, rate: 100, mix: {{read: 50, write: 45, delete: 5}}, \
         read_level: quorum, write_level: quorum, client_timeout: 1500ms}}\n\
         phases: {phases}\n\
         {faults}\
         expect:\n  monotonic-reads: holds\n  monotonic-quorum-reads: holds\n  convergence: holds\n  \
         acknowledged-writes: holds\n  availability: any\n"
    )
}
