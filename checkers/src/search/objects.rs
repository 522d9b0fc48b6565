//! Prepares a history for the linearizability search by splitting it into one *object* per key. An
//! object is a compare-and-set register, a string or a list. Its operations are called *calls*.
//!
//! A list is encoded as a string with one character per element, so one model checks both.

use std::collections::BTreeMap;

use super::frontier::Called;
use super::specs::append::AppendCall;
use super::specs::register::RegisterCall;
use super::tied_times::TiedCalls;
use crate::history::event::{EventType, Function, History, OpIndex, Operation, Outcome};
use crate::history::recording::Recording;
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::util::text;

/// The calls on one key. By default they are calls on a built-in data type.
#[derive(Clone, Debug)]
pub(crate) struct Object<C = Calls> {
    /// The formatted key, or `None` if the recording has no keys.
    pub(crate) key: Option<String>,
    pub(crate) calls: C,
    /// The label of each call.
    pub(crate) labels: Vec<OperationLabel>,
}

/// The description of a call in explanations.
#[derive(Clone, Debug)]
pub(crate) struct OperationLabel {
    pub(crate) index: OpIndex,
    pub(crate) process: String,
    /// The action, such as `read 3` or `changed 1 to 2`.
    pub(crate) action: String,
}

/// The calls of an object, by its data type.
#[derive(Clone, Debug)]
pub(crate) enum Calls {
    /// A register whose calls refer to values by their index in `values`. Index 0 is nil.
    Register {
        calls: Vec<Called<RegisterCall>>,
        values: Vec<Datum>,
        /// The calls of a session that have tied times. Recordings use positions as times, so they
        /// have no ties.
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

/// Splits a recording into objects. Returns an error if an operation does not fit the data types.
pub(crate) fn objects(recording: &Recording) -> Result<Vec<Object>, String> {
    let operations = recording.operations().map_err(|error| error.to_string())?;
    let mut by_key: BTreeMap<Option<&Datum>, Vec<&RecordedOperation<'_>>> = BTreeMap::new();
    for operation in &operations.all {
        by_key.entry(operation.key()).or_default().push(operation);
    }
    let versioned = has_versions(&operations.all);
    by_key.into_iter().map(|(key, operations)| object(key, &operations, versioned)).collect()
}

/// Returns true if the history has usable versions. Several versions that are all equal are not
/// usable.
fn has_versions(operations: &[RecordedOperation<'_>]) -> bool {
    let mut versions = operations.iter().filter_map(version);
    let Some(first) = versions.next() else { return false };
    versions.next().is_none_or(|second| second != first || versions.any(|version| version != first))
}

/// Returns the version in the completion of a successful operation. Any other has at most a default.
pub(super) fn version(operation: &RecordedOperation<'_>) -> Option<u64> {
    operation.completion.filter(|record| record.kind == EventType::Ok)?.version
}

/// Returns true if the operations append to a list rather than a string.
fn is_list(operations: &[&RecordedOperation<'_>]) -> bool {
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

fn is_read(operation: &Operation) -> bool {
    operation.f == Function::Read && operation.outcome == Outcome::Ok
}

/// Splits the register operations of a history into one object per key.
pub(crate) fn objects_of_history(history: &History) -> Vec<Object> {
    let mut by_key: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
    for operation in history.operations.iter().filter(|operation| operation.f.is_of_register()) {
        by_key.entry(&operation.key).or_default().push(operation);
    }

    let object = |(key, operations): (&str, Vec<&Operation>)| {
        let mut values: Vec<Option<u64>> = operations.iter().map(|operation| operation.value).collect();
        values.push(None);
        values.sort_unstable();
        values.dedup();
        let number = |value: Option<u64>| values.binary_search(&value).expect("every value was collected") as u32;

        let mut calls = Vec::new();
        let mut labels = Vec::new();
        let mut sessions = Vec::new();
        let mut read: Vec<Option<u64>> = operations.iter().filter(|op| is_read(op)).map(|op| op.value).collect();
        read.sort_unstable();
        for operation in operations {
            // An indeterminate write that no read observed can be omitted.
            if operation.outcome == Outcome::Info && read.binary_search(&operation.value).is_err() {
                continue;
            }
            let call = match (operation.f, operation.outcome) {
                (_, Outcome::Fail) | (Function::Read, Outcome::Info) => continue,
                (Function::Read, _) => RegisterCall::Read(number(operation.value)),
                (Function::Write | Function::Delete, _) => RegisterCall::Write(number(operation.value)),
                (Function::Add | Function::Remove | Function::Scan, _) => continue,
            };

            let description = match operation.f {
                Function::Read => format!("read {}", text::format_value(operation.value)),
                Function::Write => format!("wrote {}", text::format_value(operation.value)),
                Function::Delete => "deleted the key".to_owned(),
                other => unreachable!("{} is not a register operation", other.as_str()),
            };
            labels.push(OperationLabel {
                index: operation.index,
                process: operation.process.to_string(),
                action: description,
            });
            calls.push(Called { call, began: operation.invoked, ended: operation.completed, optional: false });
            sessions.push((operation.process.0, operation.invoked, operation.completed));
        }

        let values =
            values.into_iter().map(|value| value.map_or(Datum::Nil, |value| Datum::Exact(value.to_string().into())));
        let tied_calls = TiedCalls::new(&sessions);
        let calls = Calls::Register { calls, values: values.collect(), tied_calls, versions: Vec::new() };
        Object { key: Some(key.to_owned()), calls, labels }
    };

    by_key.into_iter().map(object).collect()
}

/// Builds the object for the operations on one key.
fn object(key: Option<&Datum>, operations: &[&RecordedOperation<'_>], versioned: bool) -> Result<Object, String> {
    let is_text = operations.iter().any(|operation| operation.f() == "append");
    let mut list = (is_text && is_list(operations)).then(ListEncoder::default);
    let expected = if list.is_some() { "a list" } else { "a string" };

    let mut labels = Vec::new();
    let mut versions = Vec::new();
    let mut add_label = |operation: &RecordedOperation<'_>, mut description: String| {
        if versioned {
            let version = version(operation);
            // `read 3 at version 7`, `wrote 3 as version 7`.
            let preposition = if matches!(operation.f(), "read" | "r" | "get") { "at" } else { "as" };
            description += &version.map_or_else(String::new, |version| format!(" {preposition} version {version}"));
            versions.push(version);
        }
        labels.push(OperationLabel {
            index: operation.index(),
            process: operation.process().to_string(),
            action: description,
        });
    };

    let mut register = Vec::new();
    let mut text = Vec::new();
    let mut values = vec![Datum::Nil];
    let mut numbers: BTreeMap<Datum, u32> = BTreeMap::from_iter([(Datum::Nil, 0)]);
    for operation in operations.iter().filter(|operation| operation.outcome != Outcome::Fail) {
        let began = u64::from(operation.began);
        let ended = operation.ended.map(u64::from);
        let problem = |expected: &str| Err(describe_invalid_value(operation, expected));
        let mut number = |value: &Datum| {
            let next_number = numbers.len() as u32;
            let number = *numbers.entry(value.clone()).or_insert(next_number);
            if number == next_number {
                values.push(value.clone());
            }
            number
        };

        match operation.f() {
            "read" | "r" | "get" => {
                let Some(value) = operation.result() else { continue };
                add_label(operation, format!("read {}", brief(value)));
                if !is_text {
                    register.push(Called { call: RegisterCall::Read(number(value)), began, ended, optional: false });
                } else if let Some(value) = encode(value, list.as_mut()) {
                    text.push(Called { call: AppendCall::Get(value), began, ended, optional: false });
                } else {
                    return problem(expected);
                }
            }
            "write" | "w" | "put" => {
                let value = operation.argument();
                add_label(operation, format!("wrote {}", brief(value)));
                if !is_text {
                    register.push(Called { call: RegisterCall::Write(number(value)), began, ended, optional: false });
                } else if let Some(value) = encode(value, list.as_mut()) {
                    text.push(Called { call: AppendCall::Put(value), began, ended, optional: false });
                } else {
                    return problem(expected);
                }
            }
            "append" => {
                let value = match &mut list {
                    Some(list) => list.text([operation.argument()]),
                    None => encode(operation.argument(), None),
                };
                let Some(value) = value else { return problem(expected) };
                add_label(operation, format!("appended {}", brief(operation.argument())));
                text.push(Called { call: AppendCall::Append(value), began, ended, optional: false });
            }
            "cas" | "compare-and-set" if !is_text => {
                let Some([from, to]) = operation.argument().items() else {
                    return problem("a pair of the expected value and the new value");
                };
                add_label(operation, format!("changed {from} to {to}"));
                let call = RegisterCall::CompareAndSet(number(from), number(to));
                register.push(Called { call, began, ended, optional: false });
            }
            "delete" | "d" if !is_text => {
                add_label(operation, "deleted the key".to_owned());
                register.push(Called { call: RegisterCall::Write(0), began, ended, optional: false });
            }
            other => {
                let line = operation.invocation.line;
                return Err(format!(
                    "line {line}: unknown function `{other}`; expected read, write, cas, append or delete"
                ));
            }
        }
    }

    let calls = if is_text {
        let elements = list.map_or(Elements::Letters, |list| Elements::Of(list.elements));
        Calls::Text { calls: text, elements }
    } else {
        Calls::Register { calls: register, values, tied_calls: None, versions }
    };
    Ok(Object { key: key.map(ToString::to_string), calls, labels })
}

/// Describes an operation whose value does not have the `expected` form.
fn describe_invalid_value(operation: &RecordedOperation<'_>, expected: &str) -> String {
    let line = operation.invocation.line;
    format!("line {line}: `{}` has the value {}, but the model expects {expected}", operation.f(), operation.value())
}
