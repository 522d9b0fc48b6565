//! Prepares a history for the linearizability search by splitting it into one *object* per key. An
//! object is a compare-and-set register, a string or a list. Its operations are called *calls*.
//!
//! A list is encoded as a string with one character per element, so one model checks both.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use hearsay_support::parallel;

use super::frontier::Called;
use super::specs::append::AppendCall;
use super::specs::register::RegisterCall;
use super::tied_times::TiedCalls;
use hearsay_history::History;
use hearsay_history::by_key::KeyHistory;
use hearsay_history::event::{EventType, Function, OpIndex, Outcome};
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::registers::{Clock, Registers};

/// The calls on one key. By default they are calls on a built-in data type.
#[derive(Clone, Debug)]
pub(crate) struct Object<C = Calls> {
    /// The formatted key, or `None` if the history has no keys.
    pub(crate) key: Option<String>,
    pub(crate) calls: C,
    /// The operation of each call.
    pub(crate) operations: Vec<Cited>,
}

/// An operation that an explanation can cite.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cited {
    /// The place of the operation in its history, from which it can be described.
    pub(crate) number: u32,
    pub(crate) index: OpIndex,
}

impl Cited {
    pub(crate) fn of(operation: &PairedOperation<'_>) -> Cited {
        Cited { number: operation.number, index: operation.index() }
    }
}

/// The calls of an object, by its data type.
#[derive(Clone, Debug)]
pub(crate) enum Calls {
    /// A register whose calls refer to values by number. The number of nil is 0.
    Register {
        calls: Vec<Called<RegisterCall>>,
        /// The number of distinct values, including nil.
        values: u32,
        /// The number of the integer 0, if the register may have started with that value.
        zero: Option<u32>,
        /// The calls of a session that have tied times. Positions have no ties.
        tied_calls: Option<TiedCalls>,
        /// The version that the system reported for each call, or empty if it reported none.
        versions: Vec<Option<u64>>,
    },
    /// A string or list with appends.
    Text { calls: Vec<Called<AppendCall>>, elements: Elements },
}

/// The meaning of the characters in an appendable value.
#[derive(Clone, Debug)]
pub(crate) enum Elements {
    /// The value is a string.
    Letters,
    /// The value is a list, and each character is an index into these elements.
    Of(Vec<Datum>),
}

impl Elements {
    /// Formats a part of the value in the notation of the history.
    pub(crate) fn show(&self, part: &str) -> String {
        match self {
            Elements::Letters => brief(&Datum::text(part)),
            Elements::Of(elements) => {
                let element = |letter: char| elements.get(decode_index(letter)).cloned().unwrap_or(Datum::Nil);
                let mut shown: Vec<Datum> = part.chars().take(ITEMS_SHOWN + 1).map(element).collect();
                if shown.len() == 1 { brief(&shown.remove(0)) } else { brief(&Datum::List(shown)) }
            }
        }
    }
}

/// The maximum length of a string that explanations print in full.
const CHARS_SHOWN: usize = 96;
/// The maximum length of a list that explanations print in full.
const ITEMS_SHOWN: usize = 32;
/// The surrogate code points, which are not valid characters and must be skipped.
const SURROGATES: std::ops::Range<u32> = 0xd800..0xe000;

/// Returns the character that encodes an element index, or `None` if the index is too large.
fn encode_index(number: usize) -> Option<char> {
    let number = u32::try_from(number).ok()?;
    char::from_u32(if number < SURROGATES.start { number } else { number.checked_add(SURROGATES.len() as u32)? })
}

/// Returns the element index that a character encodes.
fn decode_index(letter: char) -> usize {
    let code = u32::from(letter);
    if code < SURROGATES.start { code as usize } else { code as usize - SURROGATES.len() }
}

/// Formats a value, and elides the middle of a long one.
pub(super) fn brief(value: &Datum) -> String {
    match value {
        Datum::Str(text) if text.len() > CHARS_SHOWN => {
            let letters = text.chars().count();
            let begin: String = text.chars().take(CHARS_SHOWN / 2).collect();
            let end: String = text.chars().skip(letters.saturating_sub(CHARS_SHOWN / 4)).collect();
            format!("{} ... {} ({letters} characters)", Datum::text(&begin), Datum::text(&end))
        }
        Datum::List(items) if items.len() > ITEMS_SHOWN => {
            let begin = &items[..ITEMS_SHOWN / 2];
            let end = &items[items.len() - ITEMS_SHOWN / 4..];
            let written = |items: &[Datum]| items.iter().map(brief).collect::<Vec<_>>().join(" ");
            format!("[{} ... {}] ({} elements)", written(begin), written(end), items.len())
        }
        value => value.to_string(),
    }
}

/// Splits a history into objects. Returns an error if an operation does not fit the data types.
pub(crate) fn objects(history: &History<'_>, threads: u64) -> Result<Vec<Object>, String> {
    let objects = Objects::of(history)?;
    parallel::map(&objects.keys, threads, |key| objects.build(key)).into_iter().collect()
}

/// A key, with the numbers of its operations.
pub(crate) type KeyOperations<'h> = (Option<&'h Datum>, Vec<u32>);

/// Builds the objects of a history one at a time.
pub(crate) struct Objects<'h> {
    history: &'h History<'h>,
    pub(crate) keys: Vec<KeyOperations<'h>>,
    is_versioned: bool,
}

impl<'h> Objects<'h> {
    /// Returns an error if the records of the history could not be paired.
    pub(crate) fn of(history: &'h History<'h>) -> Result<Objects<'h>, String> {
        if let Some(error) = &history.source.pairing_error {
            return Err(error.to_string());
        }
        Ok(Objects { history, keys: history.by_key(), is_versioned: has_usable_versions(history) })
    }

    /// Returns an error if an operation does not fit the data types.
    pub(crate) fn build(&self, (key, numbers): &KeyOperations<'_>) -> Result<Object, String> {
        let operations: Vec<_> = numbers.iter().map(|number| self.history.operation(*number)).collect();
        object(self.history, *key, &operations, self.is_versioned)
    }

    /// Whether the system reported different versions of some register.
    pub(crate) fn has_varying_versions(&self) -> bool {
        let varies = |key| match self.build(key).map(|object| object.calls) {
            Ok(Calls::Register { versions, .. }) => versions.iter().flatten().min() != versions.iter().flatten().max(),
            _ => false,
        };
        self.is_versioned && self.keys.iter().any(varies)
    }
}

/// Returns true if the history has usable versions. Several versions that are all equal are not
/// usable.
fn has_usable_versions(history: &History<'_>) -> bool {
    let mut versions = history.operations().filter_map(|operation| version(&operation));
    let Some(first) = history.has_versions().then(|| versions.next()).flatten() else { return false };
    versions.next().is_none_or(|second| second != first || versions.any(|version| version != first))
}

/// Returns the version in the completion of a successful operation. Any other has at most a default.
pub(super) fn version(operation: &PairedOperation<'_>) -> Option<u64> {
    operation.completion().filter(|event| event.kind() == EventType::Ok)?.version()
}

/// Returns a function that describes the operation of a call in [`objects`], such as `process 3 read 5`.
pub(crate) fn describer<'h>(history: &'h History<'_>) -> impl Fn(u32) -> String + 'h {
    let is_versioned = LazyCell::new(|| has_usable_versions(history));
    move |number| {
        let operation = history.operation(number);
        let (action, preposition) = match (Function::of_register(operation.f()), operation.argument()) {
            (Some(Function::Read), _) => (format!("read {}", brief(operation.value())), "at"),
            (Some(Function::Write), value) => (format!("wrote {}", brief(value)), "as"),
            (Some(_), _) => ("deleted the key".to_owned(), "as"),
            (None, value) => match value.items() {
                Some([from, to]) if operation.f() != "append" => (format!("changed {from} to {to}"), "as"),
                _ => (format!("appended {}", brief(value)), "as"),
            },
        };
        let version = version(&operation).filter(|_| *is_versioned);
        let version = version.map_or_else(String::new, |version| format!(" {preposition} version {version}"));
        format!("{} {action}{version}", operation.process())
    }
}

/// Returns true if the operations append to a list rather than a string.
fn is_list(operations: &[PairedOperation<'_>]) -> bool {
    let is_element = |value: &Datum| !matches!(value, Datum::Str(_) | Datum::Nil);
    operations.iter().any(|operation| match operation.f() {
        "append" => is_element(operation.argument()),
        _ => matches!(operation.value().untagged(), Datum::List(_)),
    })
}

/// Encodes a string or list as a string. Nil and the empty value both encode as the empty string.
fn encode(value: &Datum, list: Option<&mut ListEncoder>) -> Option<Box<str>> {
    match (value.untagged(), list) {
        (Datum::Nil, _) => Some(Box::from("")),
        (Datum::Str(text), None) => Some(Box::from(&**text)),
        (Datum::List(items), Some(list)) => list.text(items),
        _ => None,
    }
}

/// Assigns a character to each distinct list element.
#[derive(Default)]
struct ListEncoder {
    /// The distinct elements, in order of appearance. `numbers` maps each element to its index.
    elements: Vec<Datum>,
    numbers: BTreeMap<Datum, usize>,
}

impl ListEncoder {
    /// Encodes the items as one character each. Returns `None` if there are too many distinct
    /// elements.
    fn text<'d>(&mut self, items: impl IntoIterator<Item = &'d Datum>) -> Option<Box<str>> {
        let letter = |item: &Datum| {
            let next_number = self.elements.len();
            let number = match self.numbers.get(item) {
                Some(number) => *number,
                None => {
                    self.numbers.insert(item.clone(), next_number);
                    self.elements.push(item.clone());
                    next_number
                }
            };
            encode_index(number)
        };
        items.into_iter().map(letter).collect::<Option<String>>().map(String::into_boxed_str)
    }
}

/// Builds the object for a key of plain registers.
pub(crate) fn object_of_key(registers: &Registers, key: &KeyHistory<'_>) -> Object {
    let mut read: Vec<Option<u64>> = key.reads.iter().map(|read| key.operation(*read).value()).collect();
    read.sort_unstable();
    let written = key.writes.iter().map(|write| key.operation(*write).value());
    let mut values: Vec<Option<u64>> = written.chain(read.iter().copied()).chain([None]).collect();
    values.sort_unstable();
    values.dedup();

    let mut calls = Vec::new();
    let mut operations = Vec::new();
    let mut sessions = Vec::new();
    for number in key.positions() {
        let op = key.operation(number);
        // An indeterminate write that no read observed can be omitted.
        if op.outcome == Outcome::Info && read.binary_search(&op.value()).is_err() {
            continue;
        }
        let value = values.binary_search(&op.value()).expect("every value was collected") as u32;
        let call = if op.is_read() { RegisterCall::Read(value) } else { RegisterCall::Write(value) };
        calls.push(Called { call, began: op.invoked, ended: op.ended(), optional: false });
        operations.push(Cited { number, index: op.index });
        sessions.push((op.session.into(), op.invoked, op.ended()));
    }

    let tied_calls = TiedCalls::new(&sessions);
    let calls = Calls::Register { calls, values: values.len() as u32, zero: None, tied_calls, versions: Vec::new() };
    Object { key: registers.has_keys.then(|| key.key.to_owned()), calls, operations }
}

/// Describes the operation of a call in [`object_of_key`].
pub(crate) fn describe_register_op(registers: &Registers, number: u32) -> String {
    let op = &registers.ops[number as usize];
    let process = registers.process(op);
    match op.f {
        Function::Read => format!("{process} read {}", registers.text_of(op.value())),
        Function::Delete => format!("{process} deleted the key"),
        _ => format!("{process} wrote {}", registers.text_of(op.value())),
    }
}

/// Builds the object for the operations on one key.
fn object(
    history: &History<'_>,
    key: Option<&Datum>,
    operations: &[PairedOperation<'_>],
    versioned: bool,
) -> Result<Object, String> {
    let is_call = |operation: &&PairedOperation<'_>| match operation.outcome {
        Outcome::Ok => true,
        Outcome::Info => Function::of_register(operation.f()) != Some(Function::Read),
        Outcome::Fail => false,
    };
    let kept: Vec<_> = operations.iter().filter(is_call).copied().collect();
    let calls = if operations.iter().any(|operation| operation.f() == "append") {
        text_calls(&kept, is_list(operations))?
    } else {
        register_calls(history, &kept, versioned)?
    };
    Ok(Object { key: key.map(ToString::to_string), calls, operations: kept.iter().map(Cited::of).collect() })
}

fn called<C>(call: C, operation: &PairedOperation<'_>) -> Called<C> {
    Called { call, began: operation.began.into(), ended: operation.ended.map(u64::from), optional: false }
}

fn register_calls<'h>(
    history: &History<'_>,
    operations: &[PairedOperation<'h>],
    versioned: bool,
) -> Result<Calls, String> {
    let mut numbers: BTreeMap<&Datum, u32> = BTreeMap::from_iter([(&Datum::Nil, 0)]);
    // Most registers with compare-and-set hold only a few small integers.
    let mut small_numbers = [None; 16];
    let mut number = |value: &'h Datum| {
        let mut find = || {
            let next_number = numbers.len() as u32;
            *numbers.entry(value).or_insert(next_number)
        };
        match value.as_int().and_then(|small| small_numbers.get_mut(usize::try_from(small).ok()?)) {
            Some(known) => *known.get_or_insert_with(find),
            None => find(),
        }
    };

    let mut calls = Vec::with_capacity(operations.len());
    for operation in operations {
        let call = match (Function::of_register(operation.f()), operation.f()) {
            (Some(Function::Read), _) => RegisterCall::Read(number(operation.value())),
            (Some(Function::Write), _) => RegisterCall::Write(number(operation.argument())),
            (Some(_), _) => RegisterCall::Write(0),
            (None, "cas" | "compare-and-set") => match operation.argument().items() {
                Some([from, to]) => RegisterCall::CompareAndSet(number(from), number(to)),
                _ => return Err(describe_invalid_value(operation, "a pair of the expected value and the new value")),
            },
            (None, _) => return Err(describe_unknown_function(operation)),
        };
        calls.push(called(call, operation));
    }

    let mut tied_calls = None;
    if history.source.clock == Clock::Nanoseconds {
        let mut sessions = Vec::new();
        for (call, operation) in calls.iter_mut().zip(operations) {
            call.began = operation.invoked_at().unwrap_or_default();
            call.ended = operation.ended_at();
            sessions.push((operation.client().0, call.began, call.ended));
        }
        tied_calls = TiedCalls::new(&sessions);
    }

    let zero = numbers.get(&Datum::Int(0)).copied().filter(|_| history.may_start_at_zero());
    let versions = if versioned { operations.iter().map(version).collect() } else { Vec::new() };
    Ok(Calls::Register { calls, values: numbers.len() as u32, zero, tied_calls, versions })
}

fn text_calls(operations: &[PairedOperation<'_>], is_list: bool) -> Result<Calls, String> {
    let mut list = is_list.then(ListEncoder::default);
    let mut calls = Vec::with_capacity(operations.len());
    for operation in operations {
        let call = match (Function::of_register(operation.f()), operation.f(), &mut list) {
            (Some(Function::Read), _, list) => encode(operation.value(), list.as_mut()).map(AppendCall::Get),
            (Some(Function::Write), _, list) => encode(operation.argument(), list.as_mut()).map(AppendCall::Put),
            (None, "append", Some(list)) => list.text([operation.argument()]).map(AppendCall::Append),
            (None, "append", None) => encode(operation.argument(), None).map(AppendCall::Append),
            _ => return Err(describe_unknown_function(operation)),
        };
        let call =
            call.ok_or_else(|| describe_invalid_value(operation, if is_list { "a list" } else { "a string" }))?;
        calls.push(called(call, operation));
    }
    Ok(Calls::Text { calls, elements: list.map_or(Elements::Letters, |list| Elements::Of(list.elements)) })
}

fn describe_unknown_function(operation: &PairedOperation<'_>) -> String {
    let line = operation.invocation().line();
    format!("line {line}: unknown function `{}`; expected read, write, cas, append or delete", operation.f())
}

/// Describes an operation whose value does not have the `expected` form.
fn describe_invalid_value(operation: &PairedOperation<'_>, expected: &str) -> String {
    let line = operation.invocation().line();
    format!("line {line}: `{}` has the value {}, but the model expects {expected}", operation.f(), operation.value())
}
