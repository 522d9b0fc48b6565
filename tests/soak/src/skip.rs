//! Skips a test that cannot run on this machine. Every skip goes through [`report`], which names the
//! test and the reason, and fails the test if the environment variable `CI` is set.

use std::fs::File;
use std::io::Write;
use std::process::{Command, Stdio};
use std::sync::LazyLock;

/// Checks one thing that a test needs. The error is the reason for skipping the test.
pub type Need = fn() -> Result<(), String>;

/// Skips the rest of the current test unless these [needs](crate::skip) are met, as in
/// `require!(python, fuse)`.
#[macro_export]
macro_rules! require {
    ($($need:ident),+) => {
        $(if !$crate::skip::has($crate::skip::$need) {
            return;
        })+
    };
}

/// Reports that a test is skipped, or only partly run.
///
/// # Panics
/// Panics if the environment variable `CI` is set.
#[track_caller]
pub fn report(test: &str, reason: &str) {
    assert!(std::env::var_os("CI").is_none(), "{test} must not be skipped while CI is set: {reason}");

    // libtest hides the `eprintln!` output of a passing test, but not direct writes to standard error.
    let line = format!("SKIPPED {test}: {reason}\n");
    std::io::stderr().write_all(line.as_bytes()).expect("standard error is writable");
}

/// Calls [`report`] for the current test, after which libtest names the thread.
#[track_caller]
pub fn report_skipped(reason: &str) {
    report(std::thread::current().name().unwrap_or("a test"), reason);
}

/// Returns true if the need is met. Otherwise, reports that the current test is skipped.
#[must_use]
pub fn has(need: impl FnOnce() -> Result<(), String>) -> bool {
    need().inspect_err(|reason| report_skipped(reason)).is_ok()
}

/// Returns true if `program` can be started. Otherwise, reports that the current test is skipped.
#[must_use]
pub fn require_tool(program: &str, debian_package: &str) -> bool {
    has(|| tool(program, debian_package))
}

/// Returns the `PATH` for programs that tests start. It begins with the directory of the Python interpreter,
/// because tests start hundreds of clients, and the wrapper of a version manager takes several times as long to start.
pub fn search_path() -> String {
    static PATH: LazyLock<String> = LazyLock::new(|| {
        let path = std::env::var("PATH").unwrap_or_default();
        let script = "import os, sys; print(os.path.dirname(sys.executable), end='')";
        match Command::new("python3").args(["-c", script]).stdin(Stdio::null()).output() {
            Ok(output) if output.status.success() => format!("{}:{path}", String::from_utf8_lossy(&output.stdout)),
            _ => path,
        }
    });
    PATH.clone()
}

/// Checks that a program can be started.
pub fn tool(program: &str, debian_package: &str) -> Result<(), String> {
    let output = Command::new(program).arg("--version").stdin(Stdio::null()).output();
    output.map(drop).map_err(|error| format!("cannot start {program} ({error}); install the package {debian_package}"))
}

/// Checks for a Python that can run the example programs.
pub fn python() -> Result<(), String> {
    succeeds("python3", &["-c", "import sys; sys.exit(sys.version_info < (3, 14))"], "Python 3.14 or later")
}

/// Checks for Python's Redis client.
pub fn python_redis() -> Result<(), String> {
    python_package("redis")
}

/// Checks for Python's MessagePack library.
pub fn python_msgpack() -> Result<(), String> {
    python_package("msgpack")
}

/// Checks for the Python SDK of Antithesis.
pub fn antithesis() -> Result<(), String> {
    python_package("antithesis")
}

/// Checks for pytest.
pub fn pytest() -> Result<(), String> {
    python_package("pytest")
}

/// Checks for Locust.
pub fn locust() -> Result<(), String> {
    python_package("locust")
}

/// Checks for Go.
pub fn go() -> Result<(), String> {
    tool("go", "golang-go")
}

/// Checks for Maven.
pub fn maven() -> Result<(), String> {
    tool("mvn", "maven")
}

fn python_package(name: &str) -> Result<(), String> {
    succeeds("python3", &["-c", &format!("import {name}")], name)
        .map_err(|_| format!("needs the Python package {name}"))
}

/// Checks for a Perl with its standard modules, which minimal systems omit.
pub fn perl() -> Result<(), String> {
    succeeds("perl", &["-MJSON::PP", "-e1"], "Perl with JSON::PP")
}

/// Checks that this user can use emulated disks.
pub fn fuse() -> Result<(), String> {
    device("/dev/fuse")
}

/// Checks that this user can degrade links.
pub fn tun() -> Result<(), String> {
    device("/dev/net/tun")
}

/// Checks for the only architecture on which Hearsay can skew the clock of a subject.
pub fn x86_64() -> Result<(), String> {
    if cfg!(target_arch = "x86_64") { Ok(()) } else { Err("needs an x86-64 machine".to_owned()) }
}

fn succeeds(program: &str, arguments: &[&str], description: &str) -> Result<(), String> {
    match Command::new(program).args(arguments).env("PATH", search_path()).output() {
        Ok(output) if output.status.success() => Ok(()),
        _ => Err(format!("needs {description}; install the package {program}")),
    }
}

/// Opens the device directly. If it asked Hearsay, a bug in Hearsay could skip its own test.
fn device(path: &str) -> Result<(), String> {
    File::options().read(true).write(true).open(path).map(drop).map_err(|error| format!("cannot open {path}: {error}"))
}

/// Checks that the iptables programs are installed.
pub fn iptables() -> Result<(), String> {
    tool("iptables-restore", "iptables")
}
