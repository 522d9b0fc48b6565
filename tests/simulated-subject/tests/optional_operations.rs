//! Only the answer `unsupported` turns off the deletes or the preload of a standard campaign.

use hearsay_engine::exit::Outcome;
use hearsay_simulated_subject::{Case, Design, Mishandling, Reaction, Run, Timing};

use crate::cases::{Expect, run_standard, seconds};

const BRIEF: [&str; 3] = ["faults=null", "phases={warmup: 20s}", "expect={convergence: holds, linearizable: holds}"];

/// Runs a store that does not declare its deletes, and that accepts writes only long after its start.
fn run(mishandling: Option<Mishandling>) -> Run {
    let design = Design { declares_deletes: false, ..Design::with_leader() };
    let timing = Timing { read_only: seconds(20), ..Timing::default() };
    run_standard(&Case { design, timing, mishandling, ..Case::default() }, &BRIEF)
}

#[test]
fn a_correct_store_gets_deletes_and_a_preload() {
    let run = run(None);
    run.expect(Outcome::AsExpected).expect_text("preloaded 100 keys");
    assert!(!run.text().contains("reads replaced"), "{}", run.text());
}

#[test]
fn unsupported_operations_are_omitted() {
    run(Some(Mishandling::Deletes(Reaction::Unsupported)))
        .expect(Outcome::AsExpected)
        .expect_text("reads replaced the planned deletes");
    run(Some(Mishandling::Preload(Reaction::Unsupported)))
        .expect(Outcome::AsExpected)
        .expect_text("the run has no preload");
}

#[test]
fn operations_that_never_succeed_prevent_a_pass() {
    for reaction in [Reaction::Error, Reaction::Hang] {
        run(Some(Mishandling::Deletes(reaction))).expect(Outcome::Unknown).expect_text("no `delete` operation");
        run(Some(Mishandling::Preload(reaction))).expect(Outcome::Unknown).expect_text("the run has no preload");
    }
}

#[test]
fn operations_with_a_wrong_effect_are_violations() {
    for reaction in [Reaction::Ignore, Reaction::StoreZero] {
        run(Some(Mishandling::Deletes(reaction))).expect(Outcome::Violation);
        run(Some(Mishandling::Preload(reaction))).expect(Outcome::Violation).expect_text("hearsay-00000");
    }
}

#[test]
fn the_preload_waits_for_a_store_that_accepts_writes_late() {
    let timing = Timing { read_only: seconds(20), ..Timing::default() };
    let run = run_standard(&Case { design: Design::with_leader(), timing, ..Case::default() }, &BRIEF);
    run.expect(Outcome::AsExpected).expect_text("preloaded 100 keys");
}

#[test]
fn a_linearizable_store_that_declares_deletes_gets_them() {
    let design = Design { has_local_reads: false, ..Design::with_leader() };
    for (mishandling, outcome) in
        [(None, Outcome::AsExpected), (Some(Mishandling::Deletes(Reaction::Error)), Outcome::Unknown)]
    {
        run_standard(&Case { design, mishandling, ..Case::default() }, &BRIEF[..2]).expect(outcome);
    }
}
