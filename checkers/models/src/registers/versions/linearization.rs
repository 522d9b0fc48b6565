//! Builds a linearization of a register with unique values and deletes, in O(n log n) time.
//!
//! The general search is exponential in the number of concurrent and indeterminate operations, and a
//! busy key has hundreds of them. This module instead gives each operation a point in time.
//!
//! If one operation on a value completes before another starts, the register must hold that value in
//! between. This period is a *zone* (Gibbons and Korach, 1997), and no other operation can take effect
//! in it. All operations on any other value can share one point. A sweep places each operation as late
//! as possible. A `null` read that finds a value uses the unused delete with the earliest deadline.
//!
//! Success proves linearizability. Failure proves nothing, because operations with equal times are
//! treated as sequential.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use hearsay_history::by_key::{KeyHistory, Origin};

/// The kinds of steps, in their order at equal deadlines.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    /// A write together with its reads.
    Write,
    Delete,
    NullRead,
    /// The write with which a zone starts.
    Zone,
}

/// A step that must take effect at some time from `begin` to `deadline`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Step {
    deadline: u128,
    kind: Kind,
    begin: u128,
}

/// Returns true if the sweep finds a linearization of the key.
pub(crate) fn has_linearization(key: &KeyHistory<'_>) -> bool {
    key.duplicate.is_none() && steps(key).is_some_and(|steps| sweep(&steps))
}

/// Returns the steps in the order of their deadlines, none of which lies inside a zone.
fn steps(key: &KeyHistory<'_>) -> Option<Vec<Step>> {
    // Deadlines are even and beginnings are odd, so a completion precedes an invocation at the same time.
    let step = |kind, position: &u32| {
        let operation = key.operation(*position);
        let deadline = operation.acknowledged().map_or(u128::MAX, |time| 2 * u128::from(time));
        Some(Step { deadline, kind, begin: 2 * u128::from(operation.invoked) + 1 }).filter(|step| step.begin < deadline)
    };
    let writes = key.writes.iter().map(|write| step(Kind::Write, write));
    let mut steps: Vec<Step> =
        writes.chain(key.deletes.iter().map(|delete| step(Kind::Delete, delete))).collect::<Option<_>>()?;
    for position in &key.reads {
        let operation = key.operation(*position);
        let read = step(Kind::NullRead, position)?;
        let Some(value) = operation.value() else {
            steps.push(read);
            continue;
        };
        let Origin::Written(write) = key.origin(value, operation.ended()? - 1) else { return None };
        let write = &mut steps[write as usize];
        write.begin = write.begin.max(read.begin);
        write.deadline = write.deadline.min(read.deadline);
    }

    let zones = steps.extract_if(.., |step| step.deadline < step.begin);
    let mut zones: Vec<(u128, u128)> = zones.map(|write| (write.deadline, write.begin)).collect();
    zones.sort_by(Ord::cmp);
    for step in &mut steps {
        let earlier = &zones[..zones.partition_point(|(from, _)| *from <= step.deadline)];
        if let Some((from, _)) = earlier.last().filter(|(_, until)| step.deadline < *until) {
            step.deadline = *from;
        }
    }
    if zones.windows(2).any(|pair| pair[1].0 < pair[0].1) || steps.iter().any(|step| step.deadline < step.begin) {
        return None;
    }

    steps.extend(zones.iter().map(|&(from, _)| Step { deadline: from, kind: Kind::Zone, begin: from }));
    steps.sort_by(Ord::cmp);
    Some(steps)
}

/// Returns whether every `null` read gets a time at which the register is empty.
fn sweep(steps: &[Step]) -> bool {
    let mut future_deletes: Vec<usize> = (0..steps.len()).filter(|at| steps[*at].kind == Kind::Delete).collect();
    future_deletes.sort_by_key(|at| Reverse(steps[*at].begin));
    let mut unused_deletes = BinaryHeap::new();
    // While the register is empty, `since` is the time of the latest delete. Otherwise it is the time at which
    // the register stopped being empty.
    let mut is_empty = true;
    let mut since = 0;

    for (at, step) in steps.iter().enumerate() {
        while let Some(delete) = future_deletes.pop_if(|delete| steps[*delete].begin <= step.deadline) {
            unused_deletes.push(Reverse(delete));
        }
        match step.kind {
            // The write takes effect just before the latest delete.
            Kind::Write if is_empty && step.begin <= since => {}
            Kind::Write | Kind::Zone if is_empty => {
                is_empty = false;
                since = step.deadline;
            }
            Kind::Write | Kind::Zone => {}
            Kind::NullRead if is_empty || step.begin <= since => {}
            // An earlier read has used this delete.
            Kind::Delete if unused_deletes.peek() != Some(&Reverse(at)) => {}
            Kind::NullRead | Kind::Delete => match unused_deletes.pop() {
                Some(_) => {
                    is_empty = true;
                    since = step.deadline;
                }
                None => return false,
            },
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::search::check::is_linearizable;
    use crate::verdict::options::CheckOptions;
    use hearsay_history::History;
    use hearsay_history::by_key::by_key;
    use hearsay_history::event::{Function, OpIndex, Operation, Outcome, ProcessId, RunHistory};

    /// Builds a history from each operation's kind and the time before and after its effect. The reads of
    /// kind 0 always return `null`, and those of kind 1 ignore deletes.
    fn history(choices: &[(u8, u64, u64)]) -> History<'static> {
        let mut current = None;
        let mut written = None;
        let mut operations = Vec::new();
        for (number, &(kind, before, after)) in (100..).zip(choices) {
            let (f, value) = match kind {
                0 => (Function::Read, None),
                1 => (Function::Read, written),
                2..=5 => (Function::Read, current),
                6..=8 => (Function::Write, Some(number)),
                _ => (Function::Delete, None),
            };
            if f != Function::Read {
                current = value;
                written = value.or(written);
            }
            let completed = (kind != 8 && kind != 11).then_some(2 * (number + after) + 1);
            operations.push(Operation {
                index: OpIndex(number),
                process: ProcessId(number),
                f,
                key: "k".to_owned(),
                value,
                invoked: 2 * (number - before),
                completed,
                outcome: if completed.is_some() { Outcome::Ok } else { Outcome::Info },
                node: None,
                siblings: Box::default(),
                error: None,
            });
        }
        operations.sort_by_key(|operation| operation.invoked);
        History::of_run(&RunHistory { operations, ..RunHistory::default() })
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(20_000) })]

        #[test]
        fn the_sweep_agrees_with_the_search(choices in prop::collection::vec((0..12_u8, 0..2_u64, 0..4_u64), 1..30)) {
            let history = history(&choices);
            let registers = history.registers().unwrap();
            let key = &by_key(registers)[0];
            prop_assert_eq!(has_linearization(key), is_linearizable(registers, key, &CheckOptions::default().budget));
        }
    }

    #[test]
    fn hundreds_of_concurrent_operations_need_no_search() {
        let choices = (0..20_000_u64)
            .map(|number| (2 + (number * number % 1_009 % 10) as u8, number * 7 % 97, number * 13 % 293));
        assert!(has_linearization(&by_key(history(&Vec::from_iter(choices)).registers().unwrap())[0]));
    }
}
