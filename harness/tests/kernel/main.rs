//! Tests the sandbox, the network, the firewalls and the faults against a real kernel.
//!
//! This binary does not use libtest, because it must enter a sandbox before it starts any thread.
//! Each case runs in its own process. Root also runs the cases that need no device as `nobody`, in a
//! user namespace.
//!
//! `cargo test -p hearsay --test real-kernel [-- FILTER]` runs the tests. With `-- mode:measure 200`, it
//! prints timings for 200 nodes instead.

mod disk_client;
mod disks;
mod faults;
mod firewall;
mod lifetime;
mod links;
mod measure;
mod network;
mod runner;
#[path = "../sandboxed/mod.rs"]
mod sandboxed;
mod support;

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};
use std::sync::Arc;

use hearsay::sandbox::{Network, Sandbox};
use hearsay_core::NodeId;
use hearsay_soak::cores::Load;
use sandboxed::{arguments, enter, fail, resume, run, run_process, trial};
use support::{Case, Context};
use tempfile::TempDir;

const NODES: u16 = 200;
const NOBODY: u32 = 65_534;

/// The cases of one module.
struct Group {
    name: &'static str,
    cases: &'static [Case],
    /// The size of the network, or `None` if the cases run outside a sandbox.
    nodes: Option<u16>,
    /// Whether root repeats the cases as `nobody`, who may have no access to devices.
    as_nobody: bool,
}

const GROUPS: &[Group] = &[
    Group { name: "lifetime", cases: lifetime::CASES, nodes: None, as_nobody: true },
    Group { name: "firewall", cases: firewall::CASES, nodes: Some(NODES), as_nobody: true },
    Group { name: "network", cases: network::CASES, nodes: Some(NODES), as_nobody: true },
    Group { name: "faults", cases: faults::CASES, nodes: Some(5), as_nobody: true },
    Group { name: "disks", cases: disks::CASES, nodes: Some(1), as_nobody: false },
    Group { name: "links", cases: links::CASES, nodes: Some(5), as_nobody: false },
    Group { name: "runner", cases: runner::CASES, nodes: None, as_nobody: false },
];

fn cases() -> impl Iterator<Item = (&'static Group, Case)> {
    GROUPS.iter().flat_map(|group| group.cases.iter().map(move |case| (group, *case)))
}

fn main() -> ExitCode {
    // The doctor's probe and each step of entering a sandbox execute this binary again.
    resume(outside, inside)
}

fn outside() -> ExitCode {
    match &arguments()[..] {
        [mode, rest @ ..] if mode == "disk-client" => disk_client::run(rest),
        [mode, name] if mode == "mode:case" => run_case(name, None),
        [mode, ..] if mode.starts_with("mode:") => enter(inside),
        _ => run_tests(),
    }
}

fn inside(sandbox: &Sandbox) -> ExitCode {
    match &arguments()[..] {
        [mode, name] if mode == "mode:case" => run_case(name, Some(sandbox)),
        [mode, rest @ ..] if mode == "mode:victim" => lifetime::victim(sandbox, rest),
        [mode, rest @ ..] if mode == "mode:measure" => measure::measure(sandbox, rest),
        other => fail(&format!("no such mode: {other:?}")),
    }
}

fn run_tests() -> ExitCode {
    let copy = nix::unistd::Uid::effective().is_root().then(public_copy);

    let mut trials = Vec::new();
    for (group, (name, needs, _)) in cases() {
        let mut add = |prefix: &str, mut command: Command| {
            let test = move || run_process(command.args(["mode:case", name]));
            trials.push(trial(format!("{prefix}{}::{name}", group.name), needs, Load::Medium, test));
        };
        add("", Command::new("/proc/self/exe"));

        if let Some(copy) = copy.as_ref()
            && group.as_nobody
        {
            let mut command = Command::new(copy.path().join("kernel"));
            command.uid(NOBODY).gid(NOBODY).current_dir("/");
            add("nobody::", command);
        }
    }
    run(trials)
}

/// Returns a directory with a copy of this program that every user can execute.
fn public_copy() -> TempDir {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let program = directory.path().join("kernel");
    fs::copy("/proc/self/exe", &program).expect("the test program can be copied");

    for path in [directory.path(), &program] {
        fs::set_permissions(path, Permissions::from_mode(0o755)).expect("the mode can be changed");
    }
    directory
}

fn run_case(name: &str, sandbox: Option<&Sandbox>) -> ExitCode {
    let Some((group, (.., test))) = cases().find(|(_, case)| case.0 == name) else {
        return fail(&format!("no such case: {name}"));
    };

    let network = match (group.nodes, sandbox) {
        (None, _) => None,
        (Some(_), None) => return enter(inside),
        (Some(count), Some(sandbox)) => match Network::create(sandbox, &Vec::from_iter((1..=count).map(NodeId))) {
            Ok(network) => Some(Arc::new(network)),
            Err(error) => return fail(&error),
        },
    };
    test(&Context { network, sandbox });
    ExitCode::SUCCESS
}
