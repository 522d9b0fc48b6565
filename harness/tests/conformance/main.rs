//! What the simulator and real processes must both do, in one set of test bodies: each is a plan, and what has to be seen of
//! it. A difference between the two worlds is a finding about the simulator.
//!
//! A binary without libtest: it must enter a sandbox before it has any thread, and it is the nodes' program as well.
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

use sandboxed::{enter, fail, resume, words};
use support::{Real, Simulated};

/// Bodies that are tried side by side.
const AT_ONCE: usize = 8;
/// Of a body that a busy machine can spoil.
const TRIES_MAX: usize = 3;
const CAUGHT: &str = "what panics in a body is caught";

fn main() -> ExitCode {
    if std::env::args().nth(1).is_some_and(|word| word == "node") {
        return hearsay::cli::main();
    }
    resume(outside, inside)
}

fn outside() -> ExitCode {
    let words = words();
    if words.first().is_some_and(|word| word == "mode:real") {
        return enter(inside);
    }
    println!();
    let is_meant = |name: &str| words.is_empty() || words.iter().any(|word| name.contains(word.as_str()));
    let meant = bodies::BODIES.iter().filter(|(name, _)| is_meant(name));
    // Most of them wait most of the time.
    let (alone, others): (Vec<&_>, Vec<_>) = meant.partition(|(name, _)| bodies::ALONE.contains(name));
    let (long, together): (Vec<&_>, Vec<_>) = others.into_iter().partition(|(name, _)| bodies::LONG.contains(name));
    let next = AtomicUsize::new(0);
    let in_both_worlds = |body| WORLDS.map(|world| in_world(body, world));
    let worker = || {
        let taken = || together.get(next.fetch_add(1, Ordering::Relaxed)).copied();
        std::iter::from_fn(taken).flat_map(in_both_worlds).collect::<Vec<_>>()
    };
    let outcomes = thread::scope(|scope| {
        let long = long.into_iter().flat_map(|body| WORLDS.map(|world| scope.spawn(move || in_world(body, world))));
        let long: Vec<_> = long.collect();
        let workers = [(); AT_ONCE].map(|()| scope.spawn(worker));
        let mut outcomes: Vec<Outcome> = workers.into_iter().flat_map(|worker| worker.join().expect(CAUGHT)).collect();
        outcomes.extend(alone.into_iter().flat_map(in_both_worlds));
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

/// Its name, and what tells whether a body passes in it.
type World = (&'static str, fn(&str, bodies::Body) -> bool);

const WORLDS: [World; 2] = [("simulated", simulated), ("real", real)];

fn in_world(&(name, body): &(&str, bodies::Body), (world, run): World) -> Outcome {
    if world == "real" && bodies::WITH_BAD_LINKS.contains(&name) && !has_tun() {
        println!("test {name} (real) ... SKIPPED: this user gets no TUN device (chmod 666 /dev/net/tun)");
        return Outcome::Skipped;
    }
    let began = Instant::now();
    let good = run(name, body);
    let word = if good { "ok" } else { "FAILED" };
    println!("test {name} ({world}) ... {word} ({} ms)", began.elapsed().as_millis());
    if good { Outcome::Passed } else { Outcome::Failed }
}

/// For root a device that can't be had is a failure, and its tests say so.
fn has_tun() -> bool {
    Uid::effective().is_root() || File::options().read(true).write(true).open("/dev/net/tun").is_ok()
}

fn simulated(_name: &str, body: bodies::Body) -> bool {
    std::panic::catch_unwind(|| body(&Simulated)).is_ok()
}

/// In a process and a sandbox of its own. What a busy machine can spoil is tried again: that it is spoiled each time shows
/// that it is broken.
fn real(name: &str, _body: bodies::Body) -> bool {
    let tries = if bodies::TRIED_AGAIN.contains(&name) { TRIES_MAX } else { 1 };
    (0..tries)
        .any(|_| Command::new("/proc/self/exe").args(["mode:real", name]).status().is_ok_and(|status| status.success()))
}

fn inside(sandbox: &Sandbox) -> ExitCode {
    let words = words();
    let Some((_, body)) = bodies::BODIES.iter().find(|(name, _)| words.last().is_some_and(|word| word == name)) else {
        return fail(&format!("no such case: {words:?}"));
    };
    body(&Real { sandbox });
    ExitCode::SUCCESS
}
