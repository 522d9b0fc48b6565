//! Reads the formats of transaction checkers, which list transactions on registers by session.
//!
//! - `plume` (AWDIT, Plume): `w(key,value,session,transaction)` or `r(..)` per line. Transaction -1
//!   is aborted.
//! - `awdit` (AWDIT's tests): `w key value` or `r key value` per line, with `---` between
//!   transactions and `===` between sessions.
//! - `dbcop` (DBCop): a JSON object whose `data` has sessions of transactions. An event is `{write,
//!   variable, value, success}`, `{Read: {variable, version}}` or `["r", variable, version]`.
//!
//! Each transaction becomes one `txn` record of micro-operations, which is `ok`, or `fail` if it
//! aborted. There is no real-time order. In `plume` and `dbcop` every key starts at 0, so a read of
//! an unwritten 0 is a read of the initial state. The binary logs of Cobra and PolySI, and DBCop's
//! bincode, are not supported.

use std::collections::{BTreeMap, BTreeSet};

use super::edn::Cursor;
use super::json;
use crate::fields::numbers::parse_integer;
use crate::source::{Parsed, Stop, syntax_error};
use hearsay_history::event::{EventType, OpIndex, Outcome, ProcessId};
use hearsay_history::recording::datum::{Datum, Text};
use hearsay_history::recording::names::Names;
use hearsay_history::recording::{Process, Record};
use hearsay_history::transactions::converter::Converter;
use hearsay_history::transactions::{HistoryTooLarge, TransactionHistory};

/// Accumulates transactions while a file is parsed.
#[derive(Debug)]
pub(crate) struct Transactions {
    begun: Vec<TransactionHeader>,
    /// The reads and writes, in file order.
    accesses: Vec<Access>,
    /// The number of each transaction by session and ID (`plume`). The last lookup is cached.
    numbers_by_id: BTreeMap<(i64, i64), u32>,
    last: Option<((i64, i64), u32)>,
    /// The session and transaction of the next line (`awdit`), and whether it has a line yet.
    session: u64,
    open: bool,
    read: Text,
    write: Text,
    txn: Text,
}

/// The outcome, session and first line of a transaction.
#[derive(Clone, Copy, Debug)]
struct TransactionHeader {
    kind: EventType,
    process: u64,
    line: u64,
}

/// A read or write.
#[derive(Debug)]
struct Access {
    /// The number of the transaction that made the access.
    by: u32,
    write: bool,
    key: Datum,
    value: Datum,
}

impl Transactions {
    pub(crate) fn new(names: &mut Names) -> Transactions {
        Transactions {
            begun: Vec::new(),
            accesses: Vec::new(),
            numbers_by_id: BTreeMap::new(),
            last: None,
            session: 0,
            open: false,
            read: names.get("r"),
            write: names.get("w"),
            txn: names.get("txn"),
        }
    }

    /// Sorts the accesses by transaction. If `zero_is_initial`, a read of an unwritten 0 becomes a
    /// read of nil.
    fn arrange(&mut self, zero_is_initial: bool) {
        if zero_is_initial {
            let zero = |access: &&Access| access.write && access.value == Datum::Int(0);
            let written_zero: BTreeSet<Datum> =
                self.accesses.iter().filter(zero).map(|access| access.key.clone()).collect();
            for access in &mut self.accesses {
                if !access.write && access.value == Datum::Int(0) && !written_zero.contains(&access.key) {
                    access.value = Datum::Nil;
                }
            }
        }
        if !self.accesses.is_sorted_by_key(|access| access.by) {
            self.accesses.sort_by_cached_key(|access| access.by);
        }
    }

    /// Converts the transactions to records.
    pub(crate) fn finish(mut self, zero_is_initial: bool) -> Vec<Record> {
        self.arrange(zero_is_initial);
        let mut accesses = self.accesses.into_iter().peekable();
        let mut records = Vec::with_capacity(self.begun.len());
        for (number, begun) in (0..).zip(&self.begun) {
            let mut operations = Vec::new();
            while let Some(Access { write, key, value, .. }) = accesses.next_if(|access| access.by == number) {
                let f = Datum::Keyword(Text::clone(if write { &self.write } else { &self.read }));
                operations.push(Datum::List(vec![f, key, value]));
            }
            let mut record = Record::new(begun.kind, Process::Client(begun.process), "", Datum::List(operations));
            record.f = Text::clone(&self.txn);
            record.line = u32::try_from(begun.line).unwrap_or(u32::MAX);
            records.push(record);
        }
        records
    }

    /// Converts the transactions to the history that [`TransactionHistory::of`] would
    /// build from their records.
    pub(crate) fn into_history(
        mut self,
        zero_is_initial: bool,
        notes: &[String],
    ) -> Result<TransactionHistory, HistoryTooLarge> {
        self.arrange(zero_is_initial);
        let mut converter = Converter::default();
        let mut accesses = self.accesses.into_iter().peekable();
        let end = self.begun.len() as u64;
        for (number, begun) in (0..).zip(&self.begun) {
            converter.builder.begin(OpIndex(u64::from(number)), ProcessId(begun.process), 0);
            let is_ok = begun.kind == EventType::Ok;
            while let Some(Access { write, key, value, .. }) = accesses.next_if(|access: &Access| access.by == number) {
                converter.register(write, &key, &value, is_ok);
            }
            converter.builder.end(if is_ok { Outcome::Ok } else { Outcome::Fail }, Some(end));
        }
        converter.builder.untimed();
        for note in notes {
            converter.builder.note(note.clone());
        }
        converter.builder.finish()
    }

    fn begin(&mut self, kind: EventType, process: u64, line: u64) -> u32 {
        self.begun.push(TransactionHeader { kind, process, line });
        self.begun.len() as u32 - 1
    }

    fn add(&mut self, by: u32, write: bool, key: Datum, value: Datum) {
        self.accesses.push(Access { by, write, key, value });
    }

    /// Parses a line such as `w(key,value,session,transaction)`.
    pub(crate) fn plume(&mut self, line: &[u8], number: u64) -> Parsed<()> {
        let text = line.trim_ascii();
        if text.is_empty() {
            return Ok(());
        }

        let start = line.len() - line.trim_ascii_start().len();
        let expected = "expected w(key,value,session,transaction) or r(..) with four integers";
        let write = match text {
            [b'w', b'(', ..] => true,
            [b'r', b'(', ..] => false,
            _ => return syntax_error(start, expected),
        };
        let Some(inner) = text[2..].strip_suffix(b")") else {
            return syntax_error(start + text.len(), format!("the closing `)` is missing: {expected}"));
        };

        let mut numbers = [0_i64; 4];
        let mut parts = inner.split(|byte| *byte == b',');
        let mut at = start + 2;
        for slot in &mut numbers {
            let part = parts.next().unwrap_or_default();
            let Some(number) = parse_integer(part.trim_ascii()) else { return syntax_error(at, expected) };
            *slot = number;
            at += part.len() + 1;
        }
        if parts.next().is_some() {
            return syntax_error(at - 1, expected);
        }

        let [key, value, session, transaction] = numbers;
        let Ok(process) = u64::try_from(session) else {
            return syntax_error(start, "a session number must not be negative");
        };
        if transaction < 0 && !write {
            return Ok(());
        }

        let place = (session, transaction);
        let last = self.last.filter(|(last, _)| *last == place).map(|(_, number)| number);
        let existing = if transaction >= 0 { last.or_else(|| self.numbers_by_id.get(&place).copied()) } else { None };
        let record = existing.unwrap_or_else(|| {
            let kind = if transaction < 0 { EventType::Fail } else { EventType::Ok };
            let new = self.begin(kind, process, number);
            self.numbers_by_id.insert(place, new);
            new
        });
        self.last = Some((place, record));
        self.add(record, write, Datum::Int(key), Datum::Int(value));
        Ok(())
    }

    /// Parses a line such as `w key value`, `---` or `===`.
    pub(crate) fn awdit(&mut self, line: &[u8], number: u64) -> Parsed<()> {
        let text = line.trim_ascii();
        if text.is_empty() {
            return Ok(());
        }
        if text.iter().all(|byte| *byte == b'-') || text.iter().all(|byte| *byte == b'=') {
            self.open = false;
            self.session += u64::from(text[0] == b'=');
            return Ok(());
        }
        let start = line.len() - line.trim_ascii_start().len();
        let expected = "expected `w key value` or `r key value` with integers, `---` or `===`";
        let tokens: Vec<&[u8]> = text.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).collect();
        let (f, key, value) = match tokens.as_slice() {
            [f @ (b"w" | b"r"), key, value] => (f[0], parse_integer(key), parse_integer(value)),
            _ => return syntax_error(start, expected),
        };
        let (Some(key), Some(value)) = (key, value) else { return syntax_error(start, expected) };
        if !self.open {
            self.begin(EventType::Ok, self.session, number);
            self.open = true;
        }
        self.add(self.begun.len() as u32 - 1, f == b'w', Datum::Int(key), Datum::Int(value));
        Ok(())
    }

    /// Parses a complete DBCop file.
    pub(crate) fn dbcop(&mut self, window: &[u8], ended: bool, names: &mut Names) -> Parsed<(usize, ())> {
        if !ended {
            return Err(Stop::More);
        }

        let mut cursor = Cursor::new(window, true);
        let document = match json::datum(&mut cursor, names, 0) {
            Err(Stop::More) => return syntax_error(window.len(), "the file is incomplete"),
            other => other?,
        };
        let Some(sessions) = document.get("data").unwrap_or(&document).as_list() else {
            return syntax_error(0, DBCOP);
        };

        for (session, transactions) in sessions.iter().enumerate() {
            let Some(transactions) = transactions.as_list() else { return syntax_error(0, DBCOP) };
            for transaction in transactions {
                let Some(events) = transaction.get("events").and_then(Datum::as_list) else {
                    return syntax_error(0, DBCOP);
                };
                let kind = if succeeded(transaction) { EventType::Ok } else { EventType::Fail };
                let record = self.begin(kind, session as u64, 0);
                for event in events {
                    let Some((write, key, value)) = dbcop_event(event) else { return syntax_error(0, DBCOP) };
                    if succeeded(event) {
                        self.add(record, write, key, value);
                    } else if write {
                        let failed = self.begin(EventType::Fail, session as u64, 0);
                        self.add(failed, true, key, value);
                    }
                }
            }
        }
        Ok((window.len(), ()))
    }
}

const DBCOP: &str = "this is not a DBCop history\nhelp: expected {\"data\": [[{\"events\": [{\"write\": true, \"variable\": 0, \
                     \"value\": 1, \"success\": true}], \"success\": true}]]}, or its later form";

/// Whether a transaction or an event of DBCop took effect.
fn succeeded(datum: &Datum) -> bool {
    let no = Some(&Datum::Bool(false));
    datum.get("success") != no && datum.get("committed") != no
}

/// Parses a DBCop event in any of its three forms. Returns whether it is a write, its variable and
/// its value.
fn dbcop_event(event: &Datum) -> Option<(bool, Datum, Datum)> {
    if let Some([f, key, value]) = event.as_list() {
        let write = match f.as_name()? {
            "w" => true,
            "r" => false,
            _ => return None,
        };
        return Some((write, key.clone(), value.clone()));
    }
    if let Some(Datum::Bool(write)) = event.get("write") {
        return Some((*write, event.get("variable")?.clone(), event.get("value")?.clone()));
    }
    let (write, parts) = match (event.get("Write"), event.get("Read")) {
        (Some(parts), None) => (true, parts),
        (None, Some(parts)) => (false, parts),
        _ => return None,
    };
    Some((write, parts.get("variable")?.clone(), parts.get("version")?.clone()))
}
