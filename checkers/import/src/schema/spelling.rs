//! Detects a log that prints the values of reads differently from those of writes, as in `b'v1'`
//! and `v1`. Every read of such a log would look like a violation.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine};

use crate::fields::synonyms::{IN_QUEUES, IN_REGISTERS, standard_name};
use crate::fields::{functions, numbers};
use hearsay_history::event::EventType;
use hearsay_history::recording::Record;
use hearsay_history::recording::datum::Datum;

/// The bytes of values that are remembered before the comparison is abandoned.
const REMEMBERED_BYTES_MAX: usize = 16 << 20;
/// The number of read values that are searched for a resemblance to a written value.
const COMPARED_MAX: usize = 8;
/// With this many different results, none of which was written, corruption is not plausible.
const UNRELATED_MIN: usize = 3;

/// Collects written and read values, with their first lines, until one read matches a write.
#[derive(Debug, Default)]
pub(crate) struct Spelling {
    written: BTreeMap<String, u32>,
    read: BTreeMap<String, u32>,
    bytes: usize,
    /// Whether a read returned a collection.
    reads_collections: bool,
    /// Whether clients add or append values, so that a single result may be a sum or a concatenation.
    combines: bool,
    is_settled: bool,
}

impl Spelling {
    pub(crate) fn add(&mut self, record: &Record) {
        if self.is_settled {
            return;
        }
        let f = functions::base(&record.f);
        let value = &record.value;
        let is_read = match standard_name(IN_REGISTERS, f).or_else(|| standard_name(IN_QUEUES, f)).unwrap_or(f) {
            "get" | "dequeue" | "pop" | "drain" if record.kind == EventType::Ok => true,
            "put" | "cas" | "enqueue" | "add" | "append" => false,
            _ => {
                self.is_settled = functions::counter_step(f).is_some() || matches!(f, "txn" | "transfer");
                return;
            }
        };
        self.combines |= matches!(f, "add" | "append");
        self.reads_collections |= is_read && value.items().is_some();

        // Go and Rust print a byte string as a list of numbers.
        let byte = |item: &Datum| u8::try_from(item.as_int()?).ok().map(char::from);
        let text: Option<String> = value.as_list().and_then(|items| items.iter().map(byte).collect());
        if is_read && !self.combines && text.is_some_and(|text| self.written.contains_key(&text)) {
            self.read.entry(value.to_string()).or_insert(record.line);
        }

        for item in value.items().unwrap_or(std::slice::from_ref(value)).iter().filter(|item| !item.is_nil()) {
            let text = numbers::as_integer(item).map(|number| number.to_string());
            let text = text.or(item.as_name().map(str::to_owned)).unwrap_or_else(|| item.to_string());
            let (own, other) = if is_read { (&mut self.read, &self.written) } else { (&mut self.written, &self.read) };
            self.bytes += text.len() + size_of::<(String, u32)>();

            // The models report nested values that do not fit them.
            let is_nested = item.items().is_some() || item.entries().is_some();
            if is_nested || other.contains_key(&text) || self.bytes > REMEMBERED_BYTES_MAX {
                *self = Spelling { is_settled: true, ..Spelling::default() };
                return;
            }
            if !is_read || !(text == "0" || numbers::may_mean_absent(item)) {
                own.entry(text).or_insert(record.line);
            }
        }
    }

    /// Checks the complete history. An error is a message with its help.
    pub(crate) fn finish(&self) -> Result<(), String> {
        if self.is_settled || (self.combines && !self.reads_collections) {
            return Ok(());
        }
        let mut pairs = self
            .read
            .iter()
            .take(COMPARED_MAX)
            .flat_map(|read| self.written.iter().map(move |written| (read, written)));
        let unrelated = if self.read.len() >= UNRELATED_MIN { pairs.clone().next() } else { None };
        let similar = pairs.find(|((read, _), (written, _))| encodes(read, written) || encodes(written, read));
        let Some(((read, read_line), (written, written_line))) = similar.or(unrelated) else { return Ok(()) };

        let shown = |text: &str| Datum::text(&text.chars().take(60).collect::<String>());
        Err(format!(
            "no read matches any write: line {read_line} reads {}, but line {written_line} writes {}\nhelp: log the \
             values of reads and writes in the same form; if they already are, the system returned data that no \
             client in this history wrote\nhelp: if the keys had values before the history began, add `--assume \
             initial=preloaded`",
            shown(read),
            shown(written)
        ))
    }
}

/// Whether `outer` is `inner` in a wrapper, in another letter case, in hexadecimal or in Base64.
fn encodes(outer: &str, inner: &str) -> bool {
    if inner.is_empty() || outer.len() > inner.len() * 4 + 64 {
        return false;
    }
    let is_wrapped = outer.match_indices(inner).any(|(at, _)| {
        !outer[..at].ends_with(char::is_alphanumeric) && !outer[at + inner.len()..].starts_with(char::is_alphanumeric)
    });
    let are_numbers = numbers::number(outer).is_some() && numbers::number(inner).is_some();
    let hexadecimal = || inner.bytes().map(|byte| format!("{byte:02x}")).collect::<String>();

    !are_numbers
        && (is_wrapped
            || outer == Datum::numbers(inner.bytes().map(i64::from)).to_string()
            || outer.eq_ignore_ascii_case(inner)
            || outer.trim_start_matches("0x").trim_start_matches("\\x").eq_ignore_ascii_case(&hexadecimal())
            || outer.trim_end_matches('=') == BASE64_STANDARD_NO_PAD.encode(inner))
}
