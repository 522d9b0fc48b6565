//! 2-atomicity (Aiyer, Alvisi and Bazzi 2005; Golab, Hurwitz and Li, *On the
//! k-atomicity-verification problem*, 2013). The operations must have a total order that respects
//! real time and in which each read returns one of the last two versions. 1-atomicity is
//! linearizability.
//!
//! A *version* is the state that one write or delete produced. If each read identifies its write,
//! the *zone algorithm* decides in O(n log n) by comparing the periods in which the versions were
//! in use ([`crate::search::shortcuts::two_atomic`]).
//!
//! That algorithm is not enough if a key has repeated values, or if an operation starts at the
//! instant at which the previous operation of its client completed. Such keys may need a search
//! ([`crate::search`]) over a register that remembers two versions. The search can be exponential
//! in the number of concurrent operations, and gives `unknown` if it exceeds its budget.

use std::collections::BTreeSet;

use hearsay_support::parallel;

use crate::checker::context::Context;
use crate::checker::{Checker, Domain, Properties, RegisterProperties, TimeOrder};
use crate::registers::input::with_registers;
use crate::search::check::{PriorCounts, check_two_atomic};
use crate::search::shortcuts::two_atomic::{Access, TimingResult, check_last_two};
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::no_real_time;
use hearsay_history::History;
use hearsay_history::by_key::by_key;
use hearsay_history::event::{Function, Outcome};
use hearsay_history::registers::{Clock, OPEN, RegisterOp, Registers};

/// The registry entry of this model.
pub(crate) const CHECKER: Checker = Checker {
    name: "two-atomic",
    meaning: "2-atomicity: the operations on each key have a total order that respects real time, in which each \
        read returns one of the two most recent versions.",
    source: "Golab, Hurwitz and Li, On the k-atomicity-verification problem, 2013",
    domain: Domain::Registers(RegisterProperties::BY_KEY),
    order: TimeOrder::Known { in_sessions: None },
    properties: Properties::SAFETY,
    check,
};

/// Tries the zone algorithm on every key, and passes the unproven keys to the general check.
fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    with_registers(CHECKER.name, history, |registers| {
        if registers.clock == Clock::Nothing {
            return Verdict::new(CHECKER.name).inconclusive(no_real_time());
        }
        let (held, counted) = keys_that_hold(registers, context.options);
        let mut others = if held.len() == registers.keys.len() { Vec::new() } else { by_key(registers) };
        others.retain(|key| !held.contains(key.key));
        check_two_atomic(CHECKER.name, registers, &others, context.options, counted)
    })
}

/// Returns the keys that the zone algorithm proves 2-atomic, with their evidence counts.
fn keys_that_hold(registers: &Registers, options: &CheckOptions) -> (BTreeSet<String>, PriorCounts) {
    let mut ops_by_key: Vec<Vec<u32>> = vec![Vec::new(); registers.keys.len()];
    // Whether a key has tied times within a session, so that times alone do not give the order.
    let mut has_ties = vec![false; registers.keys.len()];
    let mut session_end = vec![None; registers.sessions as usize];
    for (at, op) in (0_u32..).zip(&registers.ops) {
        has_ties[op.key as usize] |= session_end[op.session as usize] == Some(op.invoked);
        session_end[op.session as usize] = Some(op.completed);
        if op.is_read() || op.is_change() {
            ops_by_key[op.key as usize].push(at);
        }
    }
    let keys: Vec<usize> = (0..ops_by_key.len()).filter(|key| !has_ties[*key]).collect();
    let results = parallel::map(&keys, options.threads, |key| {
        let ops = ops_by_key[*key].iter().map(|at| &registers.ops[*at as usize]);
        let accesses: Vec<Access> = ops.map(access).collect();
        let is_over = accesses.len() as u64 > options.budget.steps_max || options.budget.is_over();
        (!is_over && check_last_two(&accesses) == TimingResult::Valid).then(|| count(&accesses))
    });
    let mut held = (BTreeSet::new(), PriorCounts::default());
    for (key, counted) in keys.into_iter().zip(results) {
        let Some(counted) = counted else { continue };
        held.0.insert(registers.keys[key].to_string());
        held.1.keys += counted.keys;
        held.1.operations += counted.operations;
        held.1.observations += counted.observations;
    }
    held
}

/// Converts an operation to the input type of the zone algorithm.
fn access(op: &RegisterOp) -> Access {
    Access {
        value: op.value(),
        is_read: op.f == Function::Read,
        began: op.invoked,
        ended: (op.completed != OPEN && op.outcome == Outcome::Ok).then_some(op.completed),
    }
}

/// Counts the evidence of one key. An indeterminate write counts as an operation only if its value
/// was read. An *observation* is a read that began after some write had completed.
fn count(accesses: &[Access]) -> PriorCounts {
    let reads = || accesses.iter().filter(|access| access.is_read);
    let first = accesses.iter().filter(|access| !access.is_read).filter_map(|access| access.ended).min();
    let mut operations = accesses.iter().filter(|access| access.ended.is_some()).count();
    let open = || accesses.iter().filter(|access| access.ended.is_none()).map(|access| access.value);
    if open().next().is_some() {
        let seen: BTreeSet<Option<u64>> = reads().map(|read| read.value).collect();
        operations += open().filter(|value| seen.contains(value)).count();
    }
    let observations = first.map_or(0, |first| reads().filter(|read| read.began > first).count());
    PriorCounts { keys: 1, operations: operations as u64, observations: observations as u64 }
}
