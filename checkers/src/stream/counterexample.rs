//! Builds a counterexample for a key that does not fit in memory, from the operations on the
//! conflicting values.
//!
//! For each value, the write and four reads suffice: the read that ended first, the read that began
//! last and, because times may be equal, the first and last read in the file. A violation among
//! these operations is also a violation of the complete history.

use std::collections::BTreeMap;

use super::single_pass::PassSummary;
use crate::checker::case::Case;
use crate::history::event::{EventType, Function, Outcome};
use crate::history::registers::events::{Events, PendingOperation, RegisterEvent};
use crate::history::registers::{Clock, OPEN, RegisterOp, Registers};
use crate::selection::registry::find;
use crate::selection::uncertain_order;
use crate::util::hash::Interner;
use crate::verdict::options::CheckOptions;
use crate::verdict::{Judgement, Verdict};

/// The maximum number of writes to retain per value.
const WRITES_MAX: usize = 4;

/// The operations of interest on one value.
#[derive(Default)]
struct ValueOperations {
    writes: Vec<RegisterOp>,
    /// The first read, the last read, the first to end and the last to begin.
    reads: [Option<RegisterOp>; 4],
}

impl ValueOperations {
    fn add(&mut self, op: RegisterOp) {
        if op.f != Function::Read {
            if self.writes.len() < WRITES_MAX {
                self.writes.push(op);
            }
            return;
        }
        let better: [fn(&RegisterOp, &RegisterOp) -> bool; 4] =
            [|_, _| false, |_, _| true, |new, old| new.completed < old.completed, |new, old| new.invoked > old.invoked];
        for (best, better) in self.reads.iter_mut().zip(better) {
            if best.as_ref().is_none_or(|old| better(&op, old)) {
                *best = Some(op);
            }
        }
    }
}

/// Checks the operations on the suspected values. Returns `None` if they alone are not a violation.
pub(crate) fn build<E: Events>(
    events: &mut E,
    key: &str,
    values: &[Option<u64>],
    summary: &PassSummary,
    options: &CheckOptions,
) -> Result<Option<Verdict>, E::Error> {
    let mut processes = events.processes();
    let mut names = Interner::default();
    let mut found: BTreeMap<Option<u64>, ValueOperations> =
        values.iter().map(|value| (*value, ValueOperations::default())).collect();

    let op = |begun: PendingOperation, event: &RegisterEvent<'_>, session, value: Option<u64>, ended| {
        let (outcome, completed) = ended;
        RegisterOp {
            invoked: begun.invoked,
            completed,
            value: value.unwrap_or_default(),
            index: begun.index,
            process: event.process,
            session,
            key: 0,
            f: begun.f,
            outcome,
            absent: value.is_none(),
        }
    };

    events.read(|event| {
        let number = names.number(event.key);
        if event.kind == EventType::Invoke {
            return processes.begin(event, number, 0).map(|_| ());
        }
        let (session, begun) = processes.end(event, number)?;
        let ended = match event.kind {
            EventType::Ok => (Outcome::Ok, event.time),
            EventType::Fail => (Outcome::Fail, event.time),
            EventType::Info | EventType::Invoke => (Outcome::Info, OPEN),
        };
        let value = if begun.f == Function::Read { event.value } else { begun.value };
        let is_relevant = event.key == key && (begun.f != Function::Read || ended.0 == Outcome::Ok);
        if is_relevant && let Some(operations) = found.get_mut(&value) {
            operations.add(op(begun, event, session, value, ended));
        }
        Ok(())
    })?;

    let mut ops: Vec<RegisterOp> = found
        .into_values()
        .flat_map(|operations| operations.writes.into_iter().chain(operations.reads.into_iter().flatten()))
        .collect();
    // Imported indices may be arbitrary, so sort by position, which imported events use as time.
    let place = |op: &RegisterOp| match events.clock() {
        Clock::Nanoseconds => op.index.0,
        Clock::Positions | Clock::Nothing => op.invoked,
    };
    ops.sort_by_key(place);
    ops.dedup_by_key(|op| place(op));

    let registers = Registers {
        ops,
        keys: vec![key.into()],
        sessions: summary.sessions,
        values: events.values(),
        clock: events.clock(),
        notes: Vec::new(),
    };
    let case = Case { registers: Some(registers), ..Case::default() };
    let mut verdict = uncertain_order::check_model(find("linearizable").expect("the model exists"), &case, options);
    if verdict.judgement != Judgement::Violated {
        return Ok(None);
    }

    verdict.evidence.clear();
    verdict.count("keys_judged", summary.keys.len() as u64);
    verdict.count("operations_judged", summary.reads + summary.changes);
    verdict.count("reads_judged", summary.reads);
    verdict.explanation.push(
        "This is the first violation in the history. Others were not counted, because its key does not fit into the memory limit."
            .to_owned(),
    );
    Ok(Some(verdict))
}
