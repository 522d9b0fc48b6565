//! Writes JSON lines, with the field order of `history.jsonl`. Keywords, symbols and characters
//! become strings, sets become arrays, and tags are dropped. Map keys that are not names are
//! written as EDN text.

use std::io::Write as _;

use super::edn::is_long_integer;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::{Process, Record};
use hearsay_import::metadata::HINTS_FIELD;

pub(super) fn write(record: &Record, hints: Option<&Datum>, line: &mut Vec<u8>) {
    let written = (|| {
        write!(line, "{{\"index\":{}", record.index)?;
        if let Some(time) = record.time {
            write!(line, ",\"time\":{time}")?;
        }
        write!(line, ",\"type\":\"{}\",\"process\":", record.kind.as_str())?;
        match &record.process {
            Process::Client(number) => write!(line, "{number}")?,
            Process::Named(name) => string(name, line),
            Process::Unnamed => write!(line, "null")?,
        }

        write!(line, ",\"f\":")?;
        string(&record.f, line);
        if let Some(key) = &record.key {
            write!(line, ",\"key\":")?;
            datum(key, line);
        }
        write!(line, ",\"value\":")?;
        datum(&record.value, line);

        if let Some(node) = &record.node {
            write!(line, ",\"node\":")?;
            string(node, line);
        }
        if let Some(error) = &record.error {
            write!(line, ",\"error\":")?;
            datum(error, line);
        }
        if let Some(version) = record.version {
            write!(line, ",\"version\":{version}")?;
        }
        for (name, value) in record.details.iter().filter_map(|details| details.entries()).flatten() {
            write!(line, ",")?;
            string(name.as_name().unwrap_or_default(), line);
            write!(line, ":")?;
            datum(value, line);
        }
        if let Some(hints) = hints {
            write!(line, ",\"{HINTS_FIELD}\":")?;
            datum(hints, line);
        }
        write!(line, "}}")
    })();
    written.expect("a line is written to memory");
}

fn string(text: &str, line: &mut Vec<u8>) {
    serde_json::to_writer(line, text).expect("a string is written to memory");
}

pub(super) fn datum(value: &Datum, line: &mut Vec<u8>) {
    match value {
        Datum::Nil => line.extend_from_slice(b"null"),
        Datum::Bool(value) => line.extend_from_slice(if *value { b"true" } else { b"false" }),
        Datum::Int(number) => line.extend_from_slice(number.to_string().as_bytes()),
        Datum::Float(number) if number.is_finite() => line.extend_from_slice(format!("{number:?}").as_bytes()),
        Datum::Exact(text) if is_long_integer(text) => line.extend_from_slice(text.as_bytes()),
        // A `BigDecimal` such as `45M`, which models use as a number.
        Datum::Exact(text) if let Some(Ok(number)) = text.strip_suffix('M').map(str::parse::<serde_json::Number>) => {
            line.extend_from_slice(number.to_string().as_bytes());
        }
        Datum::Float(_) | Datum::Exact(_) => string(&value.to_string(), line),
        Datum::Char(letter) => string(letter.encode_utf8(&mut [0; 4]), line),
        Datum::Str(text) | Datum::Keyword(text) | Datum::Symbol(text) => string(text, line),
        Datum::List(items) | Datum::Set(items) => {
            line.push(b'[');
            for (at, item) in items.iter().enumerate() {
                if at > 0 {
                    line.push(b',');
                }
                datum(item, line);
            }
            line.push(b']');
        }
        Datum::Map(entries) => {
            line.push(b'{');
            for (at, (key, value)) in entries.iter().enumerate() {
                if at > 0 {
                    line.push(b',');
                }
                match key.as_name() {
                    Some(name) => string(name, line),
                    None => string(&key.to_string(), line),
                }
                line.push(b':');
                datum(value, line);
            }
            line.push(b'}');
        }
        Datum::Tagged(_, value) => datum(value, line),
    }
}
