//! Matches completions to invocations for operations that have no process.
//!
//! Normally the process links a completion to its invocation. Without a process, records are
//! matched by function, key and value. A completion has the value of its invocation, except that
//! the invocation has `nil` in place of a result: `:read nil`, `[:r :x nil]` or `[key nil]`.
//!
//! Identical invocations cannot be distinguished. The oldest is assumed to complete first, as it
//! does in most histories. This guess matters if some other operation completed between the
//! identical invocations. The match is then *ambiguous*, and each of the operations may have begun
//! as early as the oldest one.
//!
//! A successful completion that matches several different invocations is an error in the file. A
//! failed or indeterminate one leaves all of them in flight, because each may have taken effect.

use std::collections::{BTreeMap, VecDeque};

use super::Record;
use super::datum::Datum;
use super::pairing::PairingError;
use crate::event::EventType;
use crate::util::text;

/// The function, key and value of an invocation.
type Request<'r> = (&'r str, Option<&'r Datum>, &'r Datum);

/// The operations in flight that have the same request.
#[derive(Debug)]
struct Group<'r> {
    request: Request<'r>,
    /// The position and invocation line of each operation, oldest first.
    in_flight: VecDeque<(u32, u32)>,
    /// The position in the recording since which at least one of them has been in flight.
    earliest: u32,
    /// Whether some operation completed between two of their invocations.
    staggered: bool,
}

/// The operations in flight that have no process.
#[derive(Debug, Default)]
pub(super) struct Unnamed<'r> {
    groups: Vec<Group<'r>>,
    /// The index in `groups` for each request. `free` lists the unused indices.
    group_indices: BTreeMap<Request<'r>, usize>,
    free: Vec<usize>,
    /// Position of the last completion of any process.
    pub(super) last_ended: u32,
    /// Whether any invocation without a process has been seen.
    pub(super) any_begun: bool,
}

/// The operation that a completion belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CompletionMatch {
    /// A single operation. If the match is ambiguous, `earliest` is its earliest possible start.
    One { operation: u32, earliest: Option<u32> },
    /// One of several operations, which all stay in flight.
    Any,
    /// No operation in flight.
    Nothing,
}

impl<'r> Unnamed<'r> {
    /// Records that an operation of any process completed.
    pub(super) fn ended(&mut self, position: u32) {
        self.last_ended = position;
    }

    /// Records the invocation of the operation with the index `operation`.
    pub(super) fn begin(&mut self, record: &'r Record, operation: u32, position: u32) {
        self.any_begun = true;
        let request = (record.f.as_ref(), record.key.as_ref(), &record.value);
        let group_index = *self.group_indices.entry(request).or_insert_with(|| {
            let new = Group { request, in_flight: VecDeque::new(), earliest: position, staggered: false };
            match self.free.pop() {
                Some(group_index) => {
                    self.groups[group_index] = new;
                    group_index
                }
                None => {
                    self.groups.push(new);
                    self.groups.len() - 1
                }
            }
        });
        let group = &mut self.groups[group_index];
        group.staggered |= self.last_ended > group.earliest;
        group.in_flight.push_back((operation, record.line));
    }

    /// Finds the operation that a record completes.
    ///
    /// # Errors
    /// Returns an error if a successful completion matches several different invocations.
    pub(super) fn end(&mut self, record: &Record) -> Result<CompletionMatch, PairingError> {
        let group_index = match self.exact_match(record) {
            Some(group_index) => group_index,
            None => {
                // No invocation matches exactly. Consider those with the same function and key, and
                // prefer those whose value is compatible with the completion.
                let is_candidate = |(f, key, _): &Request<'_>| {
                    *f == record.f.as_ref() && (record.key.is_none() || key.is_none() || *key == record.key.as_ref())
                };
                let candidates: Vec<usize> = self
                    .group_indices
                    .iter()
                    .filter(|(request, _)| is_candidate(request))
                    .map(|(_, group_index)| *group_index)
                    .collect();
                let fits = |group_index: &usize| fits(self.groups[*group_index].request.2, &record.value);
                let fitting: Vec<usize> = candidates.iter().copied().filter(fits).collect();
                match (fitting.as_slice(), candidates.as_slice()) {
                    ([only], _) | ([], [only]) => *only,
                    (_, []) => return Ok(CompletionMatch::Nothing),
                    _ if record.kind != EventType::Ok => return Ok(CompletionMatch::Any),
                    ([], several) | (several, _) => return Err(self.ambiguity_error(record, several)),
                }
            }
        };

        let group = &mut self.groups[group_index];
        let (operation, _) = group.in_flight.pop_front().expect("a retained group has an operation in flight");
        let earliest = group.staggered.then_some(group.earliest);
        if group.in_flight.is_empty() {
            self.group_indices.remove(&group.request);
            self.free.push(group_index);
        }
        Ok(CompletionMatch::One { operation, earliest })
    }

    /// Returns the index of the group whose request exactly matches the completion.
    fn exact_match(&self, record: &Record) -> Option<usize> {
        let group_indices: &BTreeMap<Request<'_>, usize> = &self.group_indices;
        let find = |value: &Datum| group_indices.get(&(record.f.as_ref(), record.key.as_ref(), value)).copied();
        find(&record.value).or_else(|| find(&Datum::Nil)).or_else(|| find(&without_results(&record.value)))
    }

    /// Builds the error for a completion that matches the invocations of several groups.
    fn ambiguity_error(&self, record: &Record, groups: &[usize]) -> PairingError {
        let mut lines: Vec<u32> = groups
            .iter()
            .flat_map(|group_index| self.groups[*group_index].in_flight.iter().map(|(_, line)| *line))
            .collect();
        lines.sort_by(Ord::cmp);
        let count = lines.len();
        let lines: Vec<String> = lines.iter().take(4).map(ToString::to_string).collect();
        let lines = if count > lines.len() { format!("{} and others", lines.join(", ")) } else { text::listed(&lines) };
        let problem = format!(
            "this record could complete any of {count} {} operations in flight (lines {lines}); give each operation a \
             process, or repeat the invocation's value in its completion",
            record.f
        );
        PairingError { line: record.line, problem }
    }
}

/// Replaces the results in a list of micro-operations or a key-value pair with `nil`, as the
/// invocation would have it.
fn without_results(value: &Datum) -> Datum {
    let without = |item: &Datum| match item.as_list() {
        Some([f, key, _]) if matches!(f.as_name(), Some("r" | "read")) => {
            Datum::List(vec![f.clone(), key.clone(), Datum::Nil])
        }
        _ => item.clone(),
    };
    match value.as_list() {
        Some([key, _]) if key.as_list().is_none() => Datum::List(vec![key.clone(), Datum::Nil]),
        Some(items) => Datum::List(items.iter().map(without).collect()),
        None => value.clone(),
    }
}

/// Whether a completion's value is compatible with an invocation's, in which `nil` matches
/// anything.
fn fits(argument: &Datum, value: &Datum) -> bool {
    match (argument, value) {
        (Datum::Nil, _) => true,
        (Datum::List(argument), Datum::List(value)) => {
            argument.len() == value.len() && argument.iter().zip(value).all(|(argument, value)| fits(argument, value))
        }
        _ => argument == value,
    }
}
