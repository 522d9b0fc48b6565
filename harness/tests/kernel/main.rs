//! Tests the sandbox, the network, the firewalls and the faults against a real kernel.
//!
//! This binary does not use libtest, because it must enter a sandbox before it starts any thread.
//! It runs its cases as the current user and, for root, also as an ordinary user in a user
//! namespace. A case whose tool is missing is skipped, or fails if the environment variable `CI` is
//! set.
//!
//! `cargo test -p hearsay --test kernel [-- FILTER]` runs the tests. With `-- mode:measure 200`, it
//! prints timings for 200 nodes instead.

mod disk_client;
mod disks;
mod faults;
mod firewall;
mod lifetime;
mod links;
mod measure;
mod network;
#[path = "../sandboxed/mod.rs"]
mod sandboxed;
mod support;

use std::process::{Command, ExitCode, Stdio};
use std::sync::Arc;

use hearsay::sandbox::{Network, Sandbox};
use hearsay_core::NodeId;
use sandboxed::{arguments, enter, fail, resume};
use support::{AsOrdinaryUser, Context, passes, run_cases};

const NODES: u16 = 200;

fn main() -> ExitCode {
    // The doctor's probe and each step of entering a sandbox execute this binary again.
    resume(outside, inside)
}

fn outside() -> ExitCode {
    let arguments = arguments();
    if let Some(("disk-client", rest)) = arguments.split_first().map(|(word, rest)| (word.as_str(), rest)) {
        return disk_client::run(rest);
    }
    if arguments.first().is_some_and(|word| word.starts_with("mode:")) {
        return enter(inside);
    }
    let is_root = nix::unistd::Uid::effective().is_root();
    let ordinary = is_root.then(|| AsOrdinaryUser::start(&arguments));
    let user = if is_root { "root" } else { "an ordinary user" };
    // The parts are mostly idle, so they run in parallel.
    let parts = ["mode:firewalls", "mode:faults"].map(|mode| {
        let mut part = Command::new("/proc/self/exe");
        part.arg(mode).args(&arguments).stdout(Stdio::piped()).spawn().expect("starting the test program")
    });
    println!("\nkernel tests as {user}, outside of a sandbox");
    let mut good = run_cases(&lifetime::cases(), &arguments, &Context { network: None, sandbox: None });
    println!("\nkernel tests as {user}, inside of a sandbox");
    for part in parts {
        good &= passes(part);
    }
    good &= ordinary.is_none_or(AsOrdinaryUser::passes);
    if good { ExitCode::SUCCESS } else { ExitCode::from(101) }
}

fn inside(sandbox: &Sandbox) -> ExitCode {
    let arguments = arguments();
    let (mode, rest) = arguments.split_first().map_or(("", &[][..]), |(mode, rest)| (mode.as_str(), rest));
    match mode {
        "mode:firewalls" | "mode:faults" => {
            let nodes: Vec<NodeId> = (1..=NODES).map(NodeId).collect();
            let network = match Network::create(sandbox, &nodes) {
                Ok(network) => network,
                Err(error) => return fail(&error),
            };
            let context = Context { network: Some(Arc::new(network)), sandbox: Some(sandbox) };
            let cases = match mode {
                "mode:firewalls" => [network::cases(), firewall::cases()].concat(),
                _ => [faults::cases(), links::cases(), disks::cases()].concat(),
            };
            if run_cases(&cases, rest, &context) { ExitCode::SUCCESS } else { ExitCode::from(101) }
        }
        "mode:victim" => lifetime::victim(sandbox, rest),
        "mode:measure" => measure::measure(sandbox, rest),
        _ => fail(&format!("no such mode: {mode}")),
    }
}
