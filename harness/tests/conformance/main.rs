//! Checks that the simulator and real processes behave alike. Each case is a plan with assertions
//! on its results, and runs in both environments. A difference indicates a bug in the simulator.
//!
//! This binary does not use libtest, because it must enter a sandbox before it starts any thread.
//! It also serves as the nodes' executable.
//!
//! `cargo test -p hearsay --test real-conformance [-- FILTER]`

mod bodies;
#[path = "../sandboxed/mod.rs"]
mod sandboxed;
mod support;
mod traffic;

use std::process::{Command, ExitCode};

use hearsay::sandbox::Sandbox;
use hearsay_soak::cores::Load;
use hearsay_soak::skip::{self, Need};

use sandboxed::{arguments, enter, fail, resume, run, run_process, trial};
use support::{Real, Simulated};

fn main() -> ExitCode {
    if std::env::args().nth(1).is_some_and(|word| word == "node") {
        return hearsay::cli::main();
    }
    resume(outside, inside)
}

fn outside() -> ExitCode {
    let arguments = arguments();
    if arguments.first().is_some_and(|word| word == "mode:real") {
        return enter(inside);
    }

    let mut trials = Vec::new();
    for &(name, body) in bodies::BODIES {
        trials.push(trial(format!("simulated::{name}"), &[], Load::Heavy, move || {
            body(&Simulated);
            Ok(())
        }));
    }

    for &(name, _) in bodies::BODIES {
        let needs: &[Need] = if bodies::WITH_BAD_LINKS.contains(&name) { &[skip::tun] } else { &[] };
        let load = if bodies::ALONE.contains(&name) { Load::Exclusive } else { Load::Medium };
        let test = move || run_process(Command::new("/proc/self/exe").args(["mode:real", name]));
        trials.push(trial(format!("real::{name}"), needs, load, test));
    }
    run(trials)
}

fn inside(sandbox: &Sandbox) -> ExitCode {
    let arguments = arguments();
    let Some((_, body)) = bodies::BODIES.iter().find(|(name, _)| arguments.last().is_some_and(|word| word == name))
    else {
        return fail(&format!("no such case: {arguments:?}"));
    };
    body(&Real { sandbox });
    ExitCode::SUCCESS
}
