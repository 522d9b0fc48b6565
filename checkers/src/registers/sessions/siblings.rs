//! The session guarantees for registers that keep concurrent values as *siblings*.
//!
//! Such values have no total order. A write or delete replaces the values of its client's previous
//! read, which is its *context*. A read is stale if it returns a value that its session knows to be
//! replaced, or if it lacks a known value that nothing can have replaced.

use std::collections::BTreeMap;

use fixedbitset::FixedBitSet;

use crate::checker::semantics::Semantics;
use crate::history::event::{Function, History, OpIndex, Operation, Outcome, ProcessId};
use crate::history::siblings::values_read;
use crate::util::text::counted;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The earlier operations that a read must reflect.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    OwnReads,
    OwnWrites,
    /// The completed reads of all sessions.
    AllReads,
    /// Its session's reads, and the earlier writes of every writer that the session has seen.
    WritesOfWriters,
    /// Its session's reads, and the earlier reads of every writer that the session has seen.
    ReadsOfWriters,
}

/// Facts about one key, as sets of its writes.
#[derive(Clone, Default)]
struct Knowledge {
    written: FixedBitSet,
    replaced: FixedBitSet,
}

impl Knowledge {
    fn add(&mut self, other: &Knowledge) {
        self.written.union_with(&other.written);
        self.replaced.union_with(&other.replaced);
    }
}

/// The writes that a read or a write reflects certainly, and those that it may reflect.
#[derive(Clone, Default)]
struct Context {
    certain: FixedBitSet,
    possible: FixedBitSet,
}

#[derive(Default)]
struct Session {
    context: Option<Context>,
    from_reads: Knowledge,
    from_writes: Knowledge,
}

/// An operation at its start, or a successful read at its end with its values.
struct Step<'h> {
    operation: &'h Operation,
    values: Option<Vec<u64>>,
}

/// The check of one key.
#[derive(Default)]
struct Replay<'h> {
    /// The writes of the key, in invocation order.
    writes: Vec<&'h Operation>,
    /// The position and the context of each write that has begun, by its value.
    begun: BTreeMap<u64, (usize, Context)>,
    /// The knowledge that a reader of a value of any key takes over from its writer.
    inherited: BTreeMap<(&'h str, u64), Knowledge>,
    sessions: BTreeMap<ProcessId, Session>,
    /// The writes that a delete may have removed.
    deletable: FixedBitSet,
    /// The writes that each delete removes if it takes effect.
    deletes: Vec<Context>,
    all_reads: Knowledge,
    possibly_stale: u64,
    /// The kind, the operations and the explanation of each violation.
    found: Vec<(&'static str, Vec<OpIndex>, String)>,
}

/// Checks a history of registers with siblings.
pub(crate) fn check(
    name: &str,
    scope: Scope,
    history: &History,
    options: &CheckOptions,
    semantics: &Semantics,
) -> Verdict {
    let mut verdict = Verdict::new(name);
    verdict.assume("A write replaces only the siblings that its client has read.");
    if history.operations.iter().any(|operation| operation.f == Function::Scan) {
        return verdict.unknown(Reason::NotApplicable, "A scan does not record which siblings its client has read.");
    }

    let reads = history.operations.iter().filter(|read| read.f == Function::Read && read.outcome == Outcome::Ok);
    let mut steps: Vec<Step<'_>> =
        history.operations.iter().map(|operation| Step { operation, values: None }).collect();
    steps.extend(reads.map(|operation| Step { operation, values: Some(values_read(operation)) }));
    steps.sort_by_key(|Step { operation, values }| {
        (operation.completed.filter(|_| values.is_some()).unwrap_or(operation.invoked), operation.index)
    });
    let all: Vec<&Step<'_>> = steps.iter().collect();
    let mut keys: BTreeMap<&str, Vec<&Step<'_>>> = BTreeMap::new();
    steps.iter().for_each(|step| keys.entry(&step.operation.key).or_default().push(step));

    let (mut possibly_stale, mut found) = (0, Vec::new());
    for (key, own) in &keys {
        let writes = own.iter().map(|step| step.operation).filter(|operation| operation.f == Function::Write);
        let mut replay = Replay { writes: writes.collect(), ..Replay::default() };
        let steps = if matches!(scope, Scope::WritesOfWriters | Scope::ReadsOfWriters) { &all } else { own };
        if steps.len() as u64 * replay.writes.len() as u64 / 4 > options.budget.memory_bytes_max {
            return verdict.unknown(Reason::Memory, format!("Key {key} has too many writes for the memory limit."));
        }
        steps.iter().for_each(|step| replay.apply(key, step, scope, semantics));
        possibly_stale += replay.possibly_stale;
        found.append(&mut replay.found);
    }

    let reads = (steps.len() - history.operations.len()) as u64;
    verdict.violations = found.len() as u64;
    verdict.count("keys_judged", keys.len() as u64);
    verdict.count("operations_judged", history.operations.len() as u64);
    verdict.count("reads_judged", reads);
    verdict.count("reads_possibly_stale", possibly_stale);
    verdict.count("reads_stale", verdict.violations);
    found.iter().for_each(|(kind, ..)| verdict.found(kind, 1));
    let reads = counted(reads, "read");
    match found.into_iter().next() {
        Some((_, operations, sentence)) => Verdict { operations, ..verdict }.because(Judgement::Violated, sentence),
        None if possibly_stale == 0 => {
            verdict.unknown(Reason::NothingToJudge, format!("No read could have been stale ({reads} checked)."))
        }
        None => verdict.because(
            Judgement::Holds,
            format!("Checked {reads}: {possibly_stale} could have been stale, and none was."),
        ),
    }
}

impl<'h> Replay<'h> {
    fn apply(&mut self, key: &str, step: &Step<'h>, scope: Scope, semantics: &Semantics) {
        let (operation, id) = (step.operation, semantics.session(step.operation));
        let mut session = self.sessions.remove(&id).unwrap_or_default();
        match (operation.f, &step.values) {
            (Function::Read, None) if scope == Scope::AllReads => session.from_reads.add(&self.all_reads),
            (Function::Read, None) => {}
            (_, Some(values)) => {
                let inherited = values.iter().filter_map(|value| self.inherited.get(&(operation.key.as_str(), *value)));
                inherited.for_each(|knowledge| session.from_reads.add(knowledge));
                if operation.key == key {
                    self.read(operation, values, scope, &mut session);
                }
            }
            (_, None) => {
                let inherited = match scope {
                    Scope::WritesOfWriters => Some(session.from_writes.clone()),
                    Scope::ReadsOfWriters => Some(session.from_reads.clone()),
                    _ => None,
                };
                self.inherited.extend(operation.value.map(|value| (operation.key.as_str(), value)).zip(inherited));
                if operation.key == key {
                    self.change(operation, &mut session);
                }
            }
        }
        self.sessions.insert(id, session);
    }

    fn change(&mut self, change: &Operation, session: &mut Session) {
        // A failed change also uses up the context.
        let context = session.context.take();
        if change.outcome == Outcome::Fail {
            return;
        }
        let replaced = context.as_ref().map(|context| context.certain.clone()).unwrap_or_default();
        let mut knowledge = Knowledge { written: replaced.clone(), replaced };
        match (change.value, context) {
            (Some(value), context) => {
                let position = self.writes.partition_point(|write| write.index < change.index);
                knowledge.written.grow_and_insert(position);
                self.begun.insert(value, (position, context.unwrap_or_default()));
            }
            (None, context) => {
                // A delete without a context removes whatever its replica has.
                let context = context.unwrap_or_else(|| {
                    let begun =
                        self.writes.partition_point(|write| change.completed.is_none_or(|end| write.invoked <= end));
                    let mut possible = FixedBitSet::with_capacity(begun);
                    possible.insert_range(..);
                    Context { possible, ..Context::default() }
                });
                self.deletable.union_with(&context.possible);
                self.deletes.push(context);
            }
        }
        if change.outcome == Outcome::Ok {
            session.from_writes.add(&knowledge);
        }
    }

    fn read(&mut self, read: &Operation, values: &[u64], scope: Scope, session: &mut Session) {
        let claim = || format!("Key {}: {} read {values:?} ({})", read.key, read.process, read.index);
        let mut returned = FixedBitSet::new();
        let mut context = Context::default();
        for value in values {
            let Some((position, replaced)) = self.begun.get(value) else {
                let sentence = format!("{}, but no write of {value} can have taken effect by then.", claim());
                self.found.push(("thin-air", vec![read.index], sentence));
                continue;
            };
            returned.grow_and_insert(*position);
            context.certain.union_with(&replaced.certain);
            context.possible.union_with(&replaced.possible);
        }
        let replaced = context.certain.clone();
        context.certain.union_with(&returned);
        context.possible.union_with(&returned);

        let known = if scope == Scope::OwnWrites { &session.from_writes } else { &session.from_reads };
        self.possibly_stale += u64::from(!known.written.is_clear());
        let back = returned.intersection(&known.replaced).next().map(|write| (write, "had been replaced or deleted"));
        let mut missing = known.written.clone();
        missing.difference_with(&context.possible);
        // A read that returns a value has not seen the deletes of that value.
        let mut deletes = self.deletes.iter().rev().filter(|delete| delete.certain.is_disjoint(&returned));
        while let Some(delete) = (!missing.is_clear()).then(|| deletes.next()).flatten() {
            missing.difference_with(&delete.possible);
        }
        let missing = missing.maximum();
        if let Some((write, fact)) = back.or(missing.map(|write| (write, "existed, and nothing can have replaced it")))
        {
            let (index, value) = (self.writes[write].index, self.writes[write].value.unwrap_or_default());
            let sentence =
                format!("{}. The operations that this read must reflect show that {value} ({index}) {fact}.", claim());
            self.found.push(("stale-read", vec![index, read.index], sentence));
        } else {
            let known = &mut session.from_reads;
            known.written.union_with(&context.certain);
            known.replaced.clone_from(&known.written);
            known.replaced.difference_with(&returned);
            known.replaced.union_with(&replaced);
            self.all_reads.add(known);
        }
        context.possible.union_with(&self.deletable);
        session.context = Some(context);
    }
}
