//! Reads the usual events of Jepsen's and Hearsay's own histories directly into records.
//!
//! Such an event has only standard fields, a numbered process and no error. Its record is the one that the [`Decoder`]
//! would return for its row, but it takes a fraction of the time. This module declines every other input without
//! consuming it, so all errors come from the general reader.

use super::fields::functions;
use super::fields::roles::Role;
use super::fields::row::Fields;
use super::schema::decode::Decoder;
use super::schema::mapping::{Style, Use};
use super::source::Source;
use super::syntax::edn::Cursor;
use super::syntax::json;
use hearsay_history::event::EventType;
use hearsay_history::recording::datum::{Datum, Text};
use hearsay_history::recording::{Process, Record};

const FIELDS: [(&str, Role); 8] = [
    ("index", Role::Index),
    ("time", Role::Time),
    ("type", Role::Outcome),
    ("process", Role::Process),
    ("f", Role::Function),
    ("value", Role::Value),
    ("key", Role::Key),
    ("node", Role::Node),
];
const EVENT_TYPES: [EventType; 4] = [EventType::Invoke, EventType::Ok, EventType::Fail, EventType::Info];
/// The number of different functions that this module accepts.
const FUNCTIONS_MAX: usize = 16;

/// A short text that is compared with the input in one step.
#[derive(Clone, Copy, Debug)]
struct Literal {
    bytes: u128,
    mask: u128,
    length: usize,
}

impl Literal {
    /// Returns `None` if the text is too long.
    fn new(text: &str) -> Option<Literal> {
        let mut bytes = [0; size_of::<u128>()];
        bytes.get_mut(..text.len())?.copy_from_slice(text.as_bytes());
        let mask = u128::MAX >> (8 * (bytes.len() - text.len()));
        Some(Literal { bytes: u128::from_le_bytes(bytes), mask, length: text.len() })
    }
}

/// Consumes the first of the literals that is at the cursor, and returns its meaning.
#[inline(always)]
fn choose<'c, T>(choices: &'c [(Literal, T)], cursor: &mut Cursor<'_>) -> Option<&'c T> {
    let input = u128::from_le_bytes(*cursor.bytes.get(cursor.at..)?.first_chunk()?);
    let (literal, meaning) = choices.iter().find(|(literal, _)| input & literal.mask == literal.bytes)?;
    cursor.at += literal.length;
    Some(meaning)
}

/// Reads the standard events of one file.
#[derive(Debug)]
pub(crate) struct StandardEvents {
    is_json: bool,
    /// The fields that the decoder has used in their standard roles.
    /// They are in the order of their first appearance, each with its number.
    fields: Vec<(Literal, (Role, usize))>,
    event_types: Vec<(Literal, EventType)>,
    /// The functions whose names the decoder keeps, longest first.
    functions: Vec<(Literal, Text)>,
}

impl StandardEvents {
    pub(crate) fn new(is_json: bool) -> StandardEvents {
        let mut events = StandardEvents { is_json, fields: Vec::new(), event_types: Vec::new(), functions: Vec::new() };
        events.event_types =
            Vec::from_iter(EVENT_TYPES.into_iter().flat_map(|it| Some((events.word(it.as_str())?, it))));
        events
    }

    fn word(&self, name: &str) -> Option<Literal> {
        Literal::new(&if self.is_json { format!("\"{name}\"") } else { format!(":{name}") })
    }

    /// Accepts the fields and the function of a record that the decoder has returned.
    pub(crate) fn learn(&mut self, record: &Record, decoder: &Decoder, fields: &Fields) {
        for (name, role) in FIELDS {
            if self.fields.iter().any(|(_, (known, _))| *known == role) {
                continue;
            }
            let Some(field) = fields.all.iter().position(|field| *field.name == *name) else { continue };
            let Use::Bound(binding) = decoder.mapping.uses[field] else { continue };
            let is_standard = match role {
                Role::Outcome => binding.style == Style::EventType,
                Role::Time => decoder.clock.counts_nanoseconds() && binding.unit.is_none(),
                _ => true,
            };
            if is_standard && binding.role == role && decoder.used[field] {
                let text = if self.is_json { format!("\"{name}\":") } else { format!(":{name} ") };
                self.fields.extend(Literal::new(&text).map(|literal| (literal, (role, field))));
                self.fields.sort_by_key(|(_, (_, field))| *field);
            }
        }

        let f = &record.f;
        let is_new = self.functions.len() < FUNCTIONS_MAX && self.functions.iter().all(|(_, known)| known != f);
        let is_simple = || !f.is_empty() && f.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-');
        if is_new && is_simple() && decoder.mapping.synonyms.decode(f) == &**f {
            self.functions.extend(self.word(f).map(|literal| (literal, f.clone())));
            self.functions.sort_by_key(|(literal, _)| std::cmp::Reverse(literal.length));
        }
    }

    /// Reads the next event into `record` if it is standard and starts a line, and returns whether it has its own index.
    #[inline]
    pub(crate) fn next(&self, source: &mut Source<'_>, fields: &mut Fields, record: &mut Record) -> Option<bool> {
        let gap = match source.window() {
            [b'\n', b'{', ..] => 1,
            [b'\r' | b',', b'\n', b'{', ..] | [b'\n', b' ', b'{', ..] => 2,
            _ => return None,
        };
        source.consume(gap);

        record.line = u32::try_from(source.line()).unwrap_or(u32::MAX);
        let mut cursor = Cursor::new(source.window(), false);
        let mut may_span_lines = false;
        let has_index = self.event(&mut cursor, fields, record, &mut may_span_lines)?;
        let length = cursor.at;
        if may_span_lines {
            source.consume(length);
        } else {
            source.consume_within_line(length);
        }
        Some(has_index)
    }

    /// Parses the event whose opening brace is at the cursor.
    #[inline]
    fn event(
        &self,
        cursor: &mut Cursor<'_>,
        fields: &mut Fields,
        record: &mut Record,
        may_span_lines: &mut bool,
    ) -> Option<bool> {
        let mut index = None;
        let mut time = None;
        let mut kind = None;
        let mut process = None;
        let mut f = None;
        let mut seen = 0_u64;
        record.key = None;
        record.value = Datum::Nil;
        record.node = None;

        cursor.at += 1;
        for place in 0.. {
            let usual = self.fields.get(place..=place).unwrap_or_default();
            let &(role, _) = choose(usual, cursor).or_else(|| choose(&self.fields, cursor))?;
            cursor.at += usize::from(cursor.peek().ok()? == b' ');
            let mut value = |cursor: &mut Cursor<'_>| {
                self.small_value(cursor).or_else(|| {
                    *may_span_lines = true;
                    self.any_value(cursor, fields, role != Role::Value)
                })
            };
            let is_read = match role {
                _ if seen & (1 << role as u32) != 0 => false,
                Role::Index => store(&mut index, cursor.short_integer()),
                Role::Time => store(&mut time, cursor.short_integer()),
                Role::Process => store(&mut process, cursor.short_integer()),
                Role::Outcome => store(&mut kind, choose(&self.event_types, cursor)),
                Role::Function => store(&mut f, choose(&self.functions, cursor)),
                Role::Key => store(&mut record.key, value(cursor)),
                Role::Node => match value(cursor)? {
                    Datum::Keyword(name) | Datum::Str(name) => store(&mut record.node, Some(name)),
                    _ => false,
                },
                _ => {
                    record.value = value(cursor)?;
                    true
                }
            };
            if !is_read {
                return None;
            }
            seen |= 1 << role as u32;

            if cursor.peek().ok()? == b'}' {
                break;
            }
            cursor.at += self.separator(cursor)?;
        }
        cursor.at += 1;

        let (Some(&kind), Some(process), Some(f)) = (kind, process, f) else { return None };
        record.index = index.unwrap_or_default().cast_unsigned();
        record.time = time.map(i64::cast_unsigned);
        record.kind = kind;
        record.process = Process::Client(process.cast_unsigned());
        if !Text::ptr_eq(&record.f, f) {
            record.f = f.clone();
        }
        Some(index.is_some())
    }

    /// Parses an integer, nil, or a pair of these whose second item may be another such pair. These are the values of
    /// registers, with or without a key. Any other input is not consumed.
    #[inline(always)]
    fn small_value(&self, cursor: &mut Cursor<'_>) -> Option<Datum> {
        let start = cursor.at;
        let value = self.scalar_or_pair(cursor, |cursor| self.scalar_or_pair(cursor, |cursor| self.scalar(cursor)));
        if value.is_none() {
            cursor.at = start;
        }
        value
    }

    #[inline(always)]
    fn scalar(&self, cursor: &mut Cursor<'_>) -> Option<Datum> {
        let length = match cursor.bytes.get(cursor.at..)? {
            [b'n', b'i', b'l', b']' | b'}' | b',' | b' ', ..] if !self.is_json => 3,
            [b'n', b'u', b'l', b'l', b']' | b'}' | b',', ..] if self.is_json => 4,
            _ => return cursor.short_integer().map(Datum::Int),
        };
        cursor.at += length;
        Some(Datum::Nil)
    }

    #[inline(always)]
    fn scalar_or_pair(
        &self,
        cursor: &mut Cursor<'_>,
        second: impl Fn(&mut Cursor<'_>) -> Option<Datum>,
    ) -> Option<Datum> {
        if cursor.peek().ok()? != b'[' {
            return self.scalar(cursor);
        }
        cursor.at += 1;
        let first = self.scalar(cursor)?;
        cursor.at += self.separator(cursor)?;
        let second = second(cursor)?;
        if cursor.peek().ok()? != b']' {
            return None;
        }
        cursor.at += 1;
        Some(Datum::List(vec![first, second]))
    }

    /// Returns the length of the separator at the cursor.
    #[inline(always)]
    fn separator(&self, cursor: &Cursor<'_>) -> Option<usize> {
        match cursor.bytes[cursor.at..] {
            [b',', b' ', ..] => Some(2),
            [b',', ..] => Some(1),
            [b' ', ..] if !self.is_json => Some(1),
            _ => None,
        }
    }

    /// Parses any value. The text of a key or a node `is_repeated`, so records share it.
    #[inline(never)]
    fn any_value(&self, cursor: &mut Cursor<'_>, fields: &mut Fields, is_repeated: bool) -> Option<Datum> {
        let names = &mut fields.names;
        cursor.open_items = std::mem::take(&mut fields.spare_items);
        let parsed = match (self.is_json, cursor.peek().ok()?) {
            (true, b'"') if is_repeated => json::shared_string(cursor, names),
            (true, _) => json::datum(cursor, names, 1),
            (false, _) => cursor.datum(names, 1),
        };
        let mut datum = parsed.ok()?;
        fields.spare_items = std::mem::take(&mut cursor.open_items);
        if let Some([Datum::List(_), ..]) = datum.as_list() {
            functions::respell_micro_operations(&mut datum, names);
        }
        Some(datum)
    }
}

/// Stores the value of a field, and returns whether there is one.
#[inline]
fn store<T>(field: &mut Option<T>, value: Option<T>) -> bool {
    *field = value;
    field.is_some()
}
