//! Every checker, a line each. `list`, campaigns and `check --model` read this.
//!
//! A further checker is a file in the folder `models` with its constant [`Checker`] and its cases in `tests/golden`, and its line
//! here. A model of a data type also needs a vocabulary in `fit::vocabulary`. Of several that a history is about, those further up are asked first.

use thiserror::Error;

use crate::checker::Checker;
use crate::models::{
    acknowledged_writes, adya_g2, availability, bank, broadcast, causal, causal_convergence, causal_memory, containers,
    convergence, counter, dot_log_bounded, echo, eventual, gossip_cost, hints_drained, linearizable, locks, logs,
    long_fork, monotonic_quorum_reads, monotonic_reads, monotonic_revisions, monotonic_writes, pram, queue,
    read_your_writes, regular, removals, safe, scans, second_exchange_empty, sequential, set, set_full, staleness,
    total_queue, two_atomic, unique_ids, views, watch, writes_follow_reads,
};
use crate::taken::Taken;
use crate::transactions::{Level, checker::checker};
use crate::{Case, CheckOptions, Verdict, aliases};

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
    long_fork::CHECKER,
    adya_g2::CHECKER,
    broadcast::CHECKER,
    views::CHECKER,
    watch::CHECKER,
    monotonic_revisions::CHECKER,
    locks::leader_election::CHECKER,
    locks::fenced_lock::CHECKER,
    locks::semaphore::CHECKER,
    locks::reentrant_mutex::CHECKER,
    locks::mutex::CHECKER,
    containers::priority_queue::CHECKER,
    containers::stack::CHECKER,
    logs::log::CHECKER,
    logs::comments::CHECKER,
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
// Inlined, the checkers would be compiled again in each crate that calls it.
#[inline(never)]
pub fn checkers() -> &'static [Checker] {
    CHECKERS
}

/// Returns the checker with that name, or with that alias ([`crate::model_aliases`]).
pub fn find(name: &str) -> Option<&'static Checker> {
    checkers().iter().find(|checker| checker.name == name).or_else(|| aliases::find(name))
}

/// A name that no checker has.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("unknown model `{name}`\nhelp: {instead}", instead = instead_of(name))]
pub struct UnknownChecker {
    /// The name.
    pub name: String,
}

fn instead_of(name: &str) -> String {
    let names = || checkers().iter().map(|checker| checker.name);
    match crate::nearest(name, names().chain(aliases::names())) {
        Some(meant) => format!("did you mean `{meant}`?"),
        None => format!("the models are {}", crate::explain::listed(&names().collect::<Vec<_>>())),
    }
}

/// Judges a case by the named checkers, in that order.
///
/// # Errors
/// A name that no checker has; then nothing was judged.
pub fn judge<S: AsRef<str>>(case: &Case, names: &[S], options: &CheckOptions) -> Result<Vec<Verdict>, UnknownChecker> {
    let checkers = names.iter().map(|name| {
        let name = name.as_ref();
        find(name).ok_or_else(|| UnknownChecker { name: name.to_owned() })
    });
    let checkers = checkers.collect::<Result<Vec<_>, _>>()?;
    let taken = Taken::of(case);
    let check = |(checker, name): (&Checker, &S)| {
        let mut verdict = taken.judge(checker, options);
        verdict.assumptions.extend(aliases::note(name.as_ref()));
        verdict
    };
    Ok(checkers.into_iter().zip(names).map(check).collect())
}
