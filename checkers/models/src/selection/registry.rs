//! The list of all checkers, which `list`, campaigns and `check --model` use.
//!
//! To add a checker, declare a [`Checker`] constant in its own file, add its cases to
//! `tests/golden`, and add one line here. If several models apply to a history, they are checked in
//! the order of this list.

use thiserror::Error;

use super::aliases;
use crate::checker::Checker;
use crate::cluster::{
    acknowledged_writes, availability, convergence, dot_log_bounded, gossip_cost, hints_drained, second_exchange_empty,
};
use crate::datatypes::anomalies::{adya_g2, long_fork};
use crate::datatypes::counters::counter;
use crate::datatypes::gossip::{broadcast, views};
use crate::datatypes::key_value::{monotonic_revisions, scans, watch};
use crate::datatypes::locks::{fenced_lock, leader_election, mutex, reentrant_mutex, semaphore};
use crate::datatypes::logs::{comments, log};
use crate::datatypes::queues::{priority_queue, queue, stack, total_queue};
use crate::datatypes::sets::{eventual, removals, set, set_full};
use crate::datatypes::{bank, bank_transfers, echo, unique_ids};
use crate::registers::atomicity::{linearizable, regular, safe, sequential, staleness, two_atomic};
use crate::registers::causality::{causal, causal_convergence, causal_memory, pram};
use crate::registers::sessions::{
    monotonic_quorum_reads, monotonic_reads, monotonic_writes, read_your_writes, writes_follow_reads,
};
use crate::transactions::checker::checker;
use crate::transactions::level::Level;
use hearsay_history::util::text;
use hearsay_support::suggest;

// A static would be compiled, with all checkers, into unit tests that call none of them.
pub(crate) const CHECKERS: &[Checker] = &[
    read_your_writes::CHECKER,
    monotonic_reads::CHECKER,
    monotonic_writes::CHECKER,
    writes_follow_reads::CHECKER,
    pram::CHECKER,
    causal::CHECKER,
    causal_convergence::CHECKER,
    causal_memory::CHECKER,
    sequential::CHECKER,
    safe::CHECKER,
    regular::CHECKER,
    two_atomic::CHECKER,
    linearizable::CHECKER,
    monotonic_quorum_reads::CHECKER,
    staleness::CHECKER,
    convergence::CHECKER,
    acknowledged_writes::CHECKER,
    availability::CHECKER,
    hints_drained::CHECKER,
    dot_log_bounded::CHECKER,
    gossip_cost::CHECKER,
    second_exchange_empty::CHECKER,
    set::CHECKER,
    set_full::CHECKER,
    removals::CHECKER,
    counter::CHECKER,
    eventual::CHECKER,
    echo::CHECKER,
    scans::CHECKER,
    queue::CHECKER,
    total_queue::CHECKER,
    unique_ids::CHECKER,
    bank::CHECKER,
    bank_transfers::CHECKER,
    long_fork::CHECKER,
    adya_g2::CHECKER,
    broadcast::CHECKER,
    views::CHECKER,
    watch::CHECKER,
    monotonic_revisions::CHECKER,
    leader_election::CHECKER,
    fenced_lock::CHECKER,
    semaphore::CHECKER,
    reentrant_mutex::CHECKER,
    mutex::CHECKER,
    priority_queue::CHECKER,
    stack::CHECKER,
    log::CHECKER,
    comments::CHECKER,
    checker::<{ Level::ReadUncommitted as usize }>(),
    checker::<{ Level::ReadCommitted as usize }>(),
    checker::<{ Level::SessionReadCommitted as usize }>(),
    checker::<{ Level::ReadAtomic as usize }>(),
    checker::<{ Level::SessionReadAtomic as usize }>(),
    checker::<{ Level::Causal as usize }>(),
    checker::<{ Level::ConsistentView as usize }>(),
    checker::<{ Level::ParallelSnapshotIsolation as usize }>(),
    checker::<{ Level::Prefix as usize }>(),
    checker::<{ Level::SnapshotIsolation as usize }>(),
    checker::<{ Level::SessionSnapshotIsolation as usize }>(),
    checker::<{ Level::StrongSnapshotIsolation as usize }>(),
    checker::<{ Level::Serializable as usize }>(),
    checker::<{ Level::SessionSerializable as usize }>(),
    checker::<{ Level::StrictSerializable as usize }>(),
];

/// All checkers.
// Inlining would compile the checkers again in each calling crate.
#[inline(never)]
pub fn checkers() -> &'static [Checker] {
    CHECKERS
}

/// Returns the checker with that name, or with that alias (`model_aliases`).
pub fn find(name: &str) -> Option<&'static Checker> {
    checkers().iter().find(|checker| checker.name == name).or_else(|| aliases::find(name))
}

/// The error for a model name that does not exist.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("unknown model `{name}`\nhelp: {help}", help = suggestion(name))]
pub struct UnknownChecker {
    /// The name.
    pub name: String,
}

fn suggestion(name: &str) -> String {
    let names = || checkers().iter().map(|checker| checker.name);
    match suggest::nearest(name, names().chain(aliases::names())) {
        Some(meant) => format!("did you mean `{meant}`?"),
        None => format!("the models are {}", text::listed(&names().collect::<Vec<_>>())),
    }
}
