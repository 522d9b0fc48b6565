//! A small text format for transactions, a part of the format for cases (`hearsay_checkers::dsl`).
//!
//! ```text
//! # process, txn, operations, [begin..end] in milliseconds, outcome (default ok)
//! p0 txn append(x,1) r(y)=[2,3] [0..10]
//! p1 txn w(a,1) r(b)=null r(c)=5 [5..8]
//! p2 txn append(x,2) r(y)        [12..] info
//! untimed                                # times mean nothing between processes
//! ```

use super::{HistoryTooLarge, MicroOp, TransactionHistory, TransactionHistoryBuilder, Value};
use crate::event::{OpIndex, Outcome, ProcessId};

const MILLISECOND: u64 = 1_000_000;

/// Whether a line of a case is about transactions.
pub fn is_transaction_line(line: &str) -> bool {
    let code = line.split('#').next().unwrap_or_default();
    let mut tokens = code.split_ascii_whitespace();
    let first = tokens.next();
    let second = tokens.next();
    second == Some("txn") || (first == Some("untimed") && second.is_none())
}

/// The reason why a text does not describe a history.
#[derive(Debug, thiserror::Error)]
pub enum NotationError {
    /// A line does not follow the notation.
    #[error("line {line}: {problem}")]
    Line {
        /// The number of the line, starting at 1.
        line: usize,
        /// The description of the mistake.
        problem: String,
    },
    /// There are too many transactions.
    #[error(transparent)]
    TooLarge(#[from] HistoryTooLarge),
}

/// Parses a transaction history.
///
/// # Errors
/// Returns a message with the number of the first invalid line and what was expected.
pub fn transactions(text: &str) -> Result<TransactionHistory, NotationError> {
    let mut builder = TransactionHistoryBuilder::default();
    // The zero-based line number, start time, end time and text of each transaction.
    let mut lines: Vec<(usize, u64, Option<u64>, &str)> = Vec::new();
    for (at, line) in text.lines().enumerate() {
        let code = line.split('#').next().unwrap_or_default().trim();
        if code == "untimed" {
            builder.untimed();
        } else if !code.is_empty() {
            let (from, to) = times(code).map_err(|problem| NotationError::Line { line: at + 1, problem })?;
            lines.push((at, from, to, code));
        }
    }
    // A transaction's index is the rank of its invocation among all events.
    let mut events: Vec<(u64, usize)> = Vec::new();
    for (at, from, to, _) in &lines {
        events.push((*from, at * 2));
        events.extend(to.map(|to| (to, at * 2 + 1)));
    }
    events.sort_by(Ord::cmp);
    for (at, from, to, code) in lines {
        let index = events.binary_search(&(from, at * 2)).expect("the event was added above") as u64;
        line(&mut builder, index, from, to, code).map_err(|problem| NotationError::Line { line: at + 1, problem })?;
    }
    Ok(builder.finish()?)
}

fn is_times(token: &str) -> bool {
    token.starts_with('[') && token.contains("..")
}

/// Parses the `[begin..end]` token of a line, and returns both times in nanoseconds.
fn times(code: &str) -> Result<(u64, Option<u64>), String> {
    let expected = "expected times such as [0..10] or [5..]";
    let token = code.split_ascii_whitespace().find(|token| is_times(token)).ok_or(expected)?;
    let inner = token.strip_prefix('[').and_then(|token| token.strip_suffix(']')).ok_or(expected)?;
    let (from, to) = inner.split_once("..").ok_or(expected)?;
    let number = |text: &str| text.parse::<u64>().map(|ms| ms * MILLISECOND).map_err(|_| expected.to_owned());
    Ok((number(from)?, if to.is_empty() { None } else { Some(number(to)?) }))
}

/// Parses the line of one transaction, and adds the transaction to the builder.
fn line(
    builder: &mut TransactionHistoryBuilder,
    index: u64,
    from: u64,
    to: Option<u64>,
    code: &str,
) -> Result<(), String> {
    let mut tokens = code.split_ascii_whitespace();
    let process = tokens.next().and_then(|token| token.strip_prefix('p')).and_then(|number| number.parse().ok());
    builder.begin(
        OpIndex(index),
        ProcessId(process.ok_or("expected the line to start with a process, such as p0")?),
        from,
    );

    if tokens.next() != Some("txn") {
        return Err("expected `txn` after the process".to_owned());
    }
    let mut outcome = if to.is_some() { Outcome::Ok } else { Outcome::Info };
    for token in tokens.by_ref().take_while(|token| !is_times(token)) {
        operation(builder, token)?;
    }

    for token in tokens {
        outcome = match token {
            "ok" => Outcome::Ok,
            "fail" => Outcome::Fail,
            "info" => Outcome::Info,
            _ => return Err(format!("unknown outcome `{token}`; expected ok, fail or info")),
        };
    }
    if to.is_none() && outcome != Outcome::Info {
        return Err("a transaction without an end time must have the outcome info".to_owned());
    }
    builder.end(outcome, to);
    Ok(())
}

/// Parses one operation, such as `append(x,1)`, and adds it to the current transaction.
fn operation(builder: &mut TransactionHistoryBuilder, token: &str) -> Result<(), String> {
    let not_understood =
        || format!("unknown operation `{token}`; expected append(x,1), w(x,1), r(x)=[1,2], r(x)=1, r(x)=null or r(x)");
    let (name, rest) = token.split_once('(').ok_or_else(not_understood)?;
    let (arguments, result) = rest.split_once(')').ok_or_else(not_understood)?;

    match (name, arguments.split_once(','), result.strip_prefix('=')) {
        ("append", Some((key, value)), None) => {
            let key = builder.key(key);
            let value = builder.value(value);
            builder.push(MicroOp::Append(key, value));
        }
        ("w", Some((key, value)), None) => {
            let key = builder.key(key);
            let value = builder.value(value);
            builder.push(MicroOp::Write(key, value));
        }
        ("r", None, result) => {
            let key = builder.key(arguments);
            match result {
                None => builder.push(MicroOp::Unread(key)),
                Some("null") => builder.push(MicroOp::Read(key, None)),
                Some(list) if list.starts_with('[') => {
                    let inner = list[1..].strip_suffix(']').ok_or_else(not_understood)?;
                    let elements = inner.split(',').filter(|element| !element.is_empty());
                    let elements: Vec<_> = elements.map(|element| builder.value(element)).collect();
                    builder.read_list(key, elements);
                }
                Some(value) => {
                    let value = builder.value(value);
                    builder.push(MicroOp::Read(key, Some(value)));
                }
            }
        }
        _ => return Err(not_understood()),
    }
    Ok(())
}

/// Formats a history in this notation. Times are written unchanged, without conversion to
/// milliseconds.
pub fn written(history: &TransactionHistory) -> String {
    let mut out = String::new();
    for (id, transaction) in history.iter() {
        out.push_str(&format!("p{} txn", transaction.process.0));
        for operation in history.operations(id) {
            out.push(' ');
            out.push_str(&operation_text(history, *operation).replace(", ", ","));
        }
        let from = transaction.invoked;
        let to = transaction.completed.map_or_else(String::new, |to| to.to_string());
        let outcome = match transaction.outcome {
            Outcome::Ok => "",
            Outcome::Fail => " fail",
            Outcome::Info => " info",
        };
        out.push_str(&format!(" [{from}..{to}]{outcome}\n"));
    }
    if !history.is_timed() {
        out.push_str("untimed\n");
    }
    out
}

/// Formats a micro-operation, such as `append(x, 1)` or `r(x)=[1, 2]`.
pub fn operation_text(history: &TransactionHistory, operation: MicroOp) -> String {
    let key = history.key_name(operation.key());
    match operation {
        MicroOp::Append(_, value) => format!("append({key}, {})", history.value_text(value)),
        MicroOp::Write(_, value) => format!("w({key}, {})", history.value_text(value)),
        MicroOp::Unread(_) => format!("r({key})"),
        MicroOp::Read(_, None) => format!("r({key})=null"),
        MicroOp::Read(_, Some(value)) => format!("r({key})={}", history.value_text(value)),
        MicroOp::ReadList(_, list) => format!("r({key})={}", list_text(history, history.list(list))),
    }
}

/// Elements shown at each end of a long list.
const SHOWN: usize = 6;

/// Formats a list such as `[1, 2]`, and omits the middle of a long one.
pub fn list_text(history: &TransactionHistory, elements: &[Value]) -> String {
    let text = |elements: &[Value]| {
        let tokens: Vec<String> = elements.iter().map(|element| history.value_text(*element)).collect();
        tokens.join(", ")
    };
    if elements.len() <= 2 * SHOWN + 1 {
        return format!("[{}]", text(elements));
    }
    let first = &elements[..SHOWN];
    let last = &elements[elements.len() - SHOWN..];
    format!("[{}, .. {} more .., {}]", text(first), elements.len() - 2 * SHOWN, text(last))
}
