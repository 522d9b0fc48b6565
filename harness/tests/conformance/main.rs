//! Checks that the simulator and real processes behave alike. Each case is a plan with assertions
//! on its results, and runs in both environments. A difference indicates a bug in the simulator.
//!
//! This binary does not use libtest, because it must enter a sandbox before it starts any thread.
//! It also serves as the nodes' executable.
//!
//! `cargo test -p hearsay --test conformance [-- FILTER]`

mod bodies;
#[path = "../sandboxed/mod.rs"]
mod sandboxed;
mod support;
mod traffic;

use std::fs::File;
use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Instant;

use hearsay::sandbox::Sandbox;
use nix::unistd::Uid;

use sandboxed::{arguments, enter, fail, resume};
use support::{Real, Simulated};

/// The number of cases that run in parallel.
const AT_ONCE: usize = 8;
/// The maximum number of attempts for a case that a busy machine can fail.
const ATTEMPTS_MAX: usize = 3;
const CAUGHT: &str = "what panics in a body is caught";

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

    println!();
    let is_selected = |name: &str| arguments.is_empty() || arguments.iter().any(|word| name.contains(word.as_str()));
    let selected = bodies::BODIES.iter().filter(|(name, _)| is_selected(name));
    // The cases are mostly idle, so they run in parallel.
    let (alone, others): (Vec<&_>, Vec<_>) = selected.partition(|(name, _)| bodies::ALONE.contains(name));
    let (long, together): (Vec<&_>, Vec<_>) = others.into_iter().partition(|(name, _)| bodies::LONG.contains(name));

    let next = AtomicUsize::new(0);
    let run_in_both = |body| RUNNERS.map(|environment| run_case(body, environment));
    let worker = || {
        let taken = || together.get(next.fetch_add(1, Ordering::Relaxed)).copied();
        std::iter::from_fn(taken).flat_map(run_in_both).collect::<Vec<_>>()
    };
    let outcomes = thread::scope(|scope| {
        let long = long
            .into_iter()
            .flat_map(|body| RUNNERS.map(|environment| scope.spawn(move || run_case(body, environment))));
        let long: Vec<_> = long.collect();
        let workers = [(); AT_ONCE].map(|()| scope.spawn(worker));
        let mut outcomes: Vec<Outcome> = workers.into_iter().flat_map(|worker| worker.join().expect(CAUGHT)).collect();
        outcomes.extend(alone.into_iter().flat_map(run_in_both));
        outcomes.extend(long.into_iter().map(|thread| thread.join().expect(CAUGHT)));
        outcomes
    });

    let count = |wanted| outcomes.iter().filter(|outcome| **outcome == wanted).count();
    let (passed, failed, skipped) = (count(Outcome::Passed), count(Outcome::Failed), count(Outcome::Skipped));
    let word = if failed == 0 { "ok" } else { "FAILED" };
    println!("test result: {word}. {passed} passed; {failed} failed; {skipped} skipped");
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::from(101) }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Passed,
    Failed,
    Skipped,
}

/// The name of an environment, and a function that runs a case in it and returns whether it passed.
type Runner = (&'static str, fn(&str, bodies::Body) -> bool);

const RUNNERS: [Runner; 2] = [("simulated", simulated), ("real", real)];

fn run_case(&(name, body): &(&str, bodies::Body), (environment, run): Runner) -> Outcome {
    if environment == "real" && bodies::WITH_BAD_LINKS.contains(&name) && !has_tun() {
        println!("test {name} (real) ... SKIPPED: this user gets no TUN device (chmod 666 /dev/net/tun)");
        return Outcome::Skipped;
    }
    let began = Instant::now();
    let good = run(name, body);
    let word = if good { "ok" } else { "FAILED" };
    println!("test {name} ({environment}) ... {word} ({} ms)", began.elapsed().as_millis());
    if good { Outcome::Passed } else { Outcome::Failed }
}

/// Always true for root, so that a missing device fails the tests instead of skipping them.
fn has_tun() -> bool {
    Uid::effective().is_root() || File::options().read(true).write(true).open("/dev/net/tun").is_ok()
}

fn simulated(_name: &str, body: bodies::Body) -> bool {
    std::panic::catch_unwind(|| body(&Simulated)).is_ok()
}

/// Runs a case in its own process and sandbox. A load-sensitive case fails only if every attempt
/// fails.
fn real(name: &str, _body: bodies::Body) -> bool {
    let attempts = if bodies::RETRIED.contains(&name) { ATTEMPTS_MAX } else { 1 };
    (0..attempts)
        .any(|_| Command::new("/proc/self/exe").args(["mode:real", name]).status().is_ok_and(|status| status.success()))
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
