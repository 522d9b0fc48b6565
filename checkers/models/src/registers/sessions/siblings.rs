//! The session guarantees for registers that keep concurrent values as *siblings*.
//!
//! Such values have no total order. A write or delete replaces the values of its client's previous
//! read, which is its *context*. A read is stale if it returns a value that its session knows to be
//! replaced, or if it lacks a known value that nothing can have replaced.
//!
//! A delete without a context is *blind*: it removes the values that one replica has, and the history
//! does not list them. A read that must reflect such a delete proves that the returned values survived
//! it. That can refute an earlier read, so the check repeats until it infers nothing new. If several
//! deletes can explain a missing value, the read then gets a *placeholder*: an unknown blind delete, for which
//! the same rules collect the survivors. `delete_choice` replaces the placeholders with real deletes.
//!
//! The client of a subject may keep a larger context. The check then infers nothing about deletes, and
//! [`ClientContexts`] decides whether a missing value can have been replaced.

use std::collections::{BTreeMap, BTreeSet};

use fixedbitset::FixedBitSet;

use super::client_contexts::ClientContexts;
use super::delete_choice;
use crate::checker::semantics::Semantics;
use crate::verdict::budget::Budget;
use crate::verdict::figure::Figure;
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::{Inconclusive, Reason};
use crate::verdict::{Judgement, Verdict};
use hearsay_history::event::{Function, OpIndex, Operation, Outcome, ProcessId, RunHistory};
use hearsay_history::siblings::values_read;
use hearsay_history::util::text::counted;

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

/// Facts about one key, as sets of positions in [`Replay::changes`].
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

/// The changes that a read reflects.
#[derive(Default)]
struct Context {
    returned: FixedBitSet,
    /// The returned writes, and the writes that they replaced.
    past: FixedBitSet,
    /// The other changes that are obsolete for this session, although the replica may never have had them.
    absent: FixedBitSet,
}

/// The facts about deletes that hold unless some read is stale.
#[derive(Default)]
struct Inferred {
    /// For each write, the blind deletes that did not remove it, and the latest read that proved so.
    survived: BTreeMap<OpIndex, (FixedBitSet, OpIndex)>,
    /// The delete that a read observed.
    observed: BTreeMap<OpIndex, OpIndex>,
    /// The time by which a delete had taken effect, if only that delete explains some read.
    applied_by: BTreeMap<OpIndex, u64>,
    has_grown: bool,
}

impl Inferred {
    fn note_survival(&mut self, write: OpIndex, deletes: &FixedBitSet, read: OpIndex) {
        let none = FixedBitSet::new();
        let known = self.survived.get(&write).map_or(&none, |(known, _)| known);
        if !deletes.is_subset(known) {
            self.survived.insert(write, (known | deletes, read));
            self.has_grown = true;
        }
    }
}

/// A change of any key, as a reader identifies it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Change<'h> {
    Write(&'h str, u64),
    Delete(OpIndex),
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

/// A write that a read lacks, with the deletes that can have removed it.
struct Gap<'h> {
    read: &'h Operation,
    placeholder: usize,
    write: &'h Operation,
    deletes: Vec<usize>,
}

/// One pass over one key.
#[derive(Default)]
struct Replay<'h> {
    /// The writes and deletes that have begun and did not fail, each with the writes that it replaces.
    changes: Vec<(&'h Operation, FixedBitSet)>,
    /// The position of each write, by its value.
    writes: BTreeMap<u64, usize>,
    deletes: Vec<usize>,
    blind: FixedBitSet,
    client_contexts: Option<ClientContexts>,
    /// The knowledge that a reader of a change takes over from its writer.
    inherited: BTreeMap<Change<'h>, Knowledge>,
    inferred: Inferred,
    sessions: BTreeMap<ProcessId, Session>,
    all_reads: Knowledge,
    possibly_stale: u64,
    /// Whether several deletes can explain some missing write.
    is_ambiguous: bool,
    /// The position of the next placeholder, if this pass collects `gaps`. It is beyond all changes.
    placeholder: Option<usize>,
    gaps: Vec<Gap<'h>>,
    found: Vec<Violation>,
}

/// The kind, the operations and the explanation of a violation.
type Violation = (Kind, Vec<OpIndex>, String);

/// Checks a history of registers with siblings.
pub(crate) fn check(
    name: &str,
    scope: Scope,
    history: &RunHistory,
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
        let time = match operation.completed {
            Some(completed) if values.is_some() => completed,
            _ => operation.invoked,
        };
        (time, operation.index)
    });
    let all: Vec<&Step<'_>> = steps.iter().collect();
    let mut keys: BTreeMap<&str, Vec<&Step<'_>>> = BTreeMap::new();
    for step in &steps {
        keys.entry(&step.operation.key).or_default().push(step);
    }

    let steps_of =
        |key| if matches!(scope, Scope::WritesOfWriters | Scope::ReadsOfWriters) { &all } else { &keys[key] };
    let replay_key = |key, inferred, placeholder| {
        let client_contexts = semantics.context_slots.map(ClientContexts::new);
        let mut replay = Replay { inferred, placeholder, client_contexts, ..Replay::default() };
        for step in steps_of(key).iter() {
            replay.apply(key, step, scope, semantics);
        }
        replay
    };

    let mut possibly_stale = 0;
    let mut found = Vec::new();
    let mut ambiguous = Vec::new();
    let mut inferred = Inferred { has_grown: true, ..Inferred::default() };
    while found.is_empty() && std::mem::take(&mut inferred.has_grown) {
        possibly_stale = 0;
        ambiguous = Vec::new();
        for (&key, own) in &keys {
            let changes = own.iter().filter(|step| step.operation.f != Function::Read).count() as u64;
            if steps_of(key).len() as u64 * changes / 4 > options.budget.memory_bytes_max {
                return verdict.unknown(Reason::Memory, format!("Key {key} has too many writes for the memory limit."));
            }
            let mut replay = replay_key(key, inferred, None);
            ambiguous.extend(replay.is_ambiguous.then_some((key, replay.changes.len())));
            possibly_stale += replay.possibly_stale;
            found.append(&mut replay.found);
            inferred = replay.inferred;
        }
    }

    let mut undecided = None;
    let mut search_steps = 0;
    ambiguous.retain(|_| found.is_empty());
    for (key, changes) in ambiguous {
        let mut replay = replay_key(key, inferred, Some(changes));
        while std::mem::take(&mut replay.inferred.has_grown) {
            replay = replay_key(key, replay.inferred, Some(changes));
        }
        match replay.choose_deletes(&options.budget, &mut search_steps) {
            Ok(violation) => found.extend(violation),
            Err(limit) => undecided = Some(limit),
        }
        inferred = replay.inferred;
    }

    let reads = (steps.len() - history.operations.len()) as u64;
    verdict.violations = found.len() as u64;
    verdict.count("keys_judged", keys.len() as u64);
    verdict.count("operations_judged", history.operations.len() as u64);
    verdict.count(Figure::ReadsJudged, reads);
    verdict.count("reads_possibly_stale", possibly_stale);
    verdict.count("reads_stale", verdict.violations);
    for (kind, ..) in &found {
        verdict.found(*kind, 1);
    }
    let reads = counted(reads, "read");
    match found.into_iter().next() {
        Some((_, operations, sentence)) => Verdict { operations, ..verdict }.because(Judgement::Violated, sentence),
        None if let Some(Inconclusive { reason, message }) = undecided => verdict.unknown(reason, message),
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
        let operation = step.operation;
        let id = semantics.session(step.operation);
        let mut session = self.sessions.remove(&id).unwrap_or_default();
        let is_unanswered = operation.f == Function::Read && operation.outcome == Outcome::Info && operation.key == key;
        if is_unanswered && let Some(contexts) = self.client_contexts.as_mut() {
            contexts.note_unanswered_read(operation);
            session.context = None;
        }
        match (operation.f, &step.values) {
            (Function::Read, None) if scope == Scope::AllReads => session.from_reads.add(&self.all_reads),
            (Function::Read, None) => {}
            (_, Some(values)) => {
                for value in values {
                    self.inherit(Change::Write(&operation.key, *value), &mut session);
                }
                if operation.key == key {
                    self.read(operation, values, scope, &mut session);
                }
                if let Some(delete) = self.inferred.observed.get(&operation.index) {
                    self.inherit(Change::Delete(*delete), &mut session);
                }
            }
            (_, None) => {
                let inherited = match scope {
                    Scope::WritesOfWriters => Some(session.from_writes.clone()),
                    Scope::ReadsOfWriters => Some(session.from_reads.clone()),
                    _ => None,
                };
                let write = operation.value.map(|value| Change::Write(&operation.key, value));
                let change = write.unwrap_or(Change::Delete(operation.index));
                self.inherited.extend(inherited.map(|knowledge| (change, knowledge)));
                if operation.key == key {
                    self.change(operation, &mut session);
                }
            }
        }
        self.sessions.insert(id, session);
    }

    fn inherit(&self, change: Change<'h>, session: &mut Session) {
        if let Some(knowledge) = self.inherited.get(&change) {
            session.from_reads.add(knowledge);
        }
    }

    fn change(&mut self, change: &'h Operation, session: &mut Session) {
        // A failed change also uses up the context.
        let context = session.context.take();
        if change.outcome == Outcome::Fail {
            return;
        }
        let position = self.changes.len();
        match change.value {
            Some(value) => drop(self.writes.insert(value, position)),
            None => self.deletes.push(position),
        }
        if change.value.is_none() && context.is_none() {
            self.blind.grow_and_insert(position);
        }

        let Context { returned, past, absent } = context.unwrap_or_default();
        if let Some(contexts) = &mut self.client_contexts {
            contexts.note_change(change);
        }
        // A delete that removes a value also removes the values that this value replaced.
        for older in returned.ones() {
            if let Some((deletes, read)) = self.inferred.survived.get(&self.changes[older].0.index).cloned() {
                self.inferred.note_survival(change.index, &deletes, read);
            }
        }
        if change.outcome == Outcome::Ok {
            let replaced = &past | &absent;
            session.from_writes.add(&Knowledge { written: replaced.clone(), replaced });
            session.from_writes.written.grow_and_insert(position);
        }
        self.changes.push((change, past));
    }

    fn read(&mut self, read: &'h Operation, values: &[u64], scope: Scope, session: &mut Session) {
        let claim = || format!("Key {}: {} read {values:?} ({})", read.key, read.process, read.index);
        let mut returned = FixedBitSet::new();
        let mut replaced = FixedBitSet::new();
        for value in values {
            let Some(&position) = self.writes.get(value) else {
                let sentence = format!("{}, but no write of {value} can have taken effect by then.", claim());
                self.found.push((Kind::ThinAir, vec![read.index], sentence));
                continue;
            };
            returned.grow_and_insert(position);
            replaced.union_with(&self.changes[position].1);
        }
        let mut context = Context { past: &returned | &replaced, returned, absent: FixedBitSet::new() };

        let known = if scope == Scope::OwnWrites { &session.from_writes } else { &session.from_reads };
        self.possibly_stale += u64::from(known.written.ones().any(|change| self.is_write(change)));
        match self.explain(read, &context, known) {
            Ok(absent) => {
                if let Some(contexts) = &mut self.client_contexts {
                    contexts.note_read(read, &context.returned);
                }
                let known = &mut session.from_reads;
                known.written.union_with(&context.past);
                known.written.union_with(&absent);
                known.replaced.clone_from(&known.written);
                known.replaced.difference_with(&context.returned);
                known.replaced.union_with(&replaced);
                self.all_reads.add(known);
                // The session's previous read returned these values, so this replica has seen their removal.
                if scope == Scope::OwnReads {
                    context.past.union_with(&absent);
                }
                context.absent = absent;
            }
            Err(write) => {
                let Operation { index, value, .. } = *self.changes[write].0;
                let is_back = context.returned.contains(write);
                let witness = if is_back { None } else { self.inferred.survived.get(&index).map(|(_, read)| *read) };
                let fact = match witness {
                    _ if is_back => "had been replaced or deleted".to_owned(),
                    Some(other) => format!(
                        "existed. No write replaced it, and other reads, such as {other}, show that no delete removed it"
                    ),
                    None => "existed, and nothing can have replaced it".to_owned(),
                };
                let claim = claim();
                let value = value.unwrap_or_default();
                let sentence =
                    format!("{claim}. The operations that this read must reflect show that {value} ({index}) {fact}.");
                self.found.push((Kind::StaleRead, [index, read.index].into_iter().chain(witness).collect(), sentence));
            }
        }
        session.context = Some(context);
    }

    /// Returns the known values that a read lacks, and the deletes that it must therefore reflect. The
    /// error is a write that the read wrongly returns or lacks.
    fn explain(&mut self, read: &'h Operation, context: &Context, known: &Knowledge) -> Result<FixedBitSet, usize> {
        let returned = &context.returned;
        if let Some(back) = returned.intersection(&known.replaced).next() {
            return Err(back);
        }
        let mut missing = known.written.clone();
        missing.difference_with(&known.replaced);
        missing.difference_with(&context.past);

        if let Some(contexts) = &self.client_contexts {
            missing.difference_with(&contexts.replaceable_by(returned));
            let may_remove =
                |delete: usize, write| self.may_remove(delete, write) || contexts.may_replace(delete, write);
            let is_lost =
                |write: &usize| self.is_write(*write) && !self.deletes.iter().any(|it| may_remove(*it, *write));
            return missing.ones().find(is_lost).map_or_else(|| Ok(FixedBitSet::new()), Err);
        }

        let mut absent = missing.clone();
        let writes: Vec<usize> = missing.ones().rev().filter(|change| self.is_write(*change)).collect();
        let placeholder = if writes.is_empty() { None } else { self.placeholder };
        if let Some(placeholder) = placeholder {
            self.placeholder = Some(placeholder + 1);
            self.blind.grow_and_insert(placeholder);
            absent.grow_and_insert(placeholder);
        }

        for write in writes {
            // A read that returns a value has not seen the deletes of that value.
            let is_candidate =
                |delete: &&usize| self.may_remove(**delete, write) && self.changes[**delete].1.is_disjoint(returned);
            let candidates = self.deletes.iter().rev().filter(is_candidate).copied();
            let deletes: Vec<usize> = candidates.take(if placeholder.is_some() { usize::MAX } else { 2 }).collect();
            let only = *deletes.first().ok_or(write)?;
            let is_ambiguous = deletes.len() > 1;
            self.gaps.extend(placeholder.map(|placeholder| Gap {
                read,
                placeholder,
                write: self.changes[write].0,
                deletes,
            }));
            if is_ambiguous {
                self.is_ambiguous = true;
                continue;
            }

            let (delete, past) = &self.changes[only];
            let applied_by =
                self.inferred.applied_by.entry(delete.index).or_insert(delete.completed.unwrap_or(u64::MAX));
            if let Some(end) = read.completed.filter(|end| end < applied_by) {
                *applied_by = end;
                self.inferred.has_grown = true;
            }
            absent.grow_and_insert(only);
            absent.union_with(past);
            // Otherwise the read may have observed a later change that replaced the delete.
            if self.deletes.last() == Some(&only) && returned.maximum() < Some(only) {
                self.inferred.has_grown |= self.inferred.observed.insert(read.index, delete.index).is_none();
            }
        }

        let reflected = &(&absent | &known.written) & &self.blind;
        for write in returned.ones() {
            self.inferred.note_survival(self.changes[write].0.index, &reflected, read.index);
        }
        Ok(absent)
    }

    fn is_write(&self, position: usize) -> bool {
        self.changes.get(position).is_some_and(|(change, _)| change.value.is_some())
    }

    /// Returns whether a write survived the deletes that explain the read of `gap`.
    fn survived(&self, write: &Operation, gap: &Gap<'_>) -> bool {
        gap.read.completed.is_some_and(|end| end < write.invoked)
            || self.inferred.survived.get(&write.index).is_some_and(|(deletes, _)| deletes.contains(gap.placeholder))
    }

    /// Returns a violation if no choice of deletes explains all gaps.
    fn choose_deletes(&mut self, budget: &Budget, steps: &mut u64) -> Result<Option<Violation>, Inconclusive> {
        let mut gaps = std::mem::take(&mut self.gaps);
        // A delete with a context removes known values, so choosing it restricts no other gap.
        gaps.retain(|gap| {
            let is_removed = |change| !self.is_write(change) || !self.survived(self.changes[change].0, gap);
            !gap.deletes
                .iter()
                .any(|&delete| !self.blind.contains(delete) && self.changes[delete].1.ones().all(is_removed))
        });
        for Gap { deletes, .. } in &mut gaps {
            deletes.retain(|delete| self.blind.contains(*delete));
            // The delete that ends first is of the least use to later gaps.
            deletes.sort_by_key(|delete| (self.changes[*delete].0.completed.unwrap_or(u64::MAX), *delete));
        }

        let deletes: Vec<&[usize]> = gaps.iter().map(|gap| &gap.deletes[..]).collect();
        let excludes = |a: usize, b: usize| self.survived(gaps[a].write, &gaps[b]);
        let refuted = delete_choice::refute(&deletes, |a, b| excludes(a, b) || excludes(b, a), budget, steps)?;
        Ok(refuted.and_then(|refuted| {
            let Gap { read, write, .. } = gaps[*refuted.last()?];
            let operations: BTreeSet<_> = refuted.iter().flat_map(|gap| [gaps[*gap].write.index, gaps[*gap].read.index]).collect();
            let Operation { key, process, index, .. } = read;
let value = write.value?;
            let sentence = format!(
                "Key {key}: a read by {process} ({index}) lacks the sibling {value} ({}), which it must reflect. Several \
                 deletes could have removed it, but each choice makes another read stale.",
                write.index
            );
            Some((Kind::StaleRead, operations.into_iter().collect(), sentence))
        }))
    }

    fn may_remove(&self, position: usize, write: usize) -> bool {
        let (delete, past) = &self.changes[position];
        if !self.blind.contains(position) {
            return past.contains(write);
        }
        let write = self.changes[write].0;
        delete.completed.is_none_or(|end| write.invoked <= end)
            && self.inferred.applied_by.get(&delete.index).is_none_or(|end| write.invoked <= *end)
            && self.inferred.survived.get(&write.index).is_none_or(|(deletes, _)| !deletes.contains(position))
    }
}
