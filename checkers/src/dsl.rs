//! A small text format for histories, phases, faults and final states. It is meant for tests and
//! for trying out a model.
//!
//! ```text
//! # process, function (w, r, d), key = value, [begin..end] in milliseconds, outcome (default ok), coordinator
//! p0 w x=1    [0..10]
//! p1 r x=null [5..8]  ok @n2
//! p2 w x=2    [12..]  info
//! p3 r x      [12..20] fail
//! p1 d x      [20..22]
//!
//! phase warmup [0..15]
//! fault f1 [10..12]
//! final replication=2 converged=40 deadline=1000    # milliseconds; converged=never
//! final n1 x=2
//! final n2 x=null
//! unreachable n3
//! ```
//!
//! A recording for other data types is written as EDN maps or Jepsen log lines, in real-time order:
//!
//! ```text
//! {:process 0, :time 5, :type :invoke, :f :add, :value 1}
//! 0 :ok :add 1
//! ```
//!
//! Transactions have their own notation ([`hearsay_history::transactions::notation`]).
//!
//! The lines of one process must be in order. Lines of different processes may be mixed freely.

use hearsay_history::builder::HistoryError;
use hearsay_history::event::{Event, EventType, Function, ProcessId, RunHistory};
use hearsay_history::recording::format::Format;
use hearsay_history::transactions::notation;
use hearsay_history::transactions::notation::NotationError;
use hearsay_import::options::ImportOptions;
use hearsay_import::{ImportError, read_recording};
use hearsay_models::checker::case::{Case, FaultWindow, FinalEntry, FinalNode, FinalState, Phase};

const MILLISECOND: u64 = 1_000_000;

/// The reason why a text is not a valid case.
#[derive(Debug, thiserror::Error)]
pub enum CaseError {
    /// The text does not follow the notation.
    #[error(transparent)]
    Notation(#[from] NotationError),
    /// The operations do not form a history.
    #[error(transparent)]
    History(#[from] HistoryError),
    /// The EDN maps or log lines cannot be read.
    #[error(transparent)]
    Import(#[from] ImportError),
}

/// Parses a case.
///
/// # Errors
/// Returns a message for the first line that cannot be parsed, or if the history is invalid.
pub fn case(text: &str) -> Result<Case, CaseError> {
    let mut case = Case::default();
    let mut operations = String::new();
    let mut recorded = String::new();
    let mut format = None;
    let mut transactions = String::new();

    for (at, line) in text.lines().enumerate() {
        // Preserve line numbers for error messages.
        recorded.push('\n');
        if let Some(of_line) = recording_format(line) {
            if *format.get_or_insert(of_line) != of_line {
                let problem = "EDN maps and log lines cannot be mixed in one history".to_owned();
                return Err(NotationError::Line { line: at + 1, problem }.into());
            }
            recorded.push_str(line);
            operations.push('\n');
            transactions.push('\n');
            continue;
        }

        let code = line.split('#').next().unwrap_or_default().trim();
        let tokens: Vec<&str> = code.split_ascii_whitespace().collect();
        let parsed = match tokens.as_slice() {
            ["phase", name, times] => parse_interval(times).map(|(from, to)| {
                case.phases.push(Phase { name: (*name).to_owned(), from, to: to.unwrap_or(u64::MAX) });
            }),
            ["fault", id, times] => parse_interval(times).map(|(from, to)| {
                let to = to.unwrap_or(u64::MAX);
                case.faults.push(FaultWindow { id: (*id).to_owned(), name: (*id).to_owned(), from, to });
            }),
            ["final", tokens @ ..] => final_line(case.final_state.get_or_insert_default(), tokens),
            ["ended", ..] => serde_json::from_str::<FinalNode>(line.trim_start_matches("ended"))
                .map(|node| case.final_state.get_or_insert_default().nodes.push(node))
                .map_err(|error| error.to_string()),
            ["unreachable", node] => {
                case.final_state.get_or_insert_default().unreachable.push((*node).to_owned());
                Ok(())
            }
            _ if notation::is_transaction_line(line) => {
                transactions.push_str(line);
                Ok(())
            }
            _ => {
                operations.push_str(line);
                Ok(())
            }
        };
        parsed.map_err(|problem| NotationError::Line { line: at + 1, problem })?;

        // Preserve line numbers for error messages.
        operations.push('\n');
        transactions.push('\n');
    }

    case.history = history(&operations)?;
    if format.is_some() {
        // Move the leading newline to the end.
        let recorded = format!("{}\n", recorded.get(1..).unwrap_or_default());
        let options = ImportOptions { format, keyed: None };
        case.recording = Some(read_recording(recorded.as_bytes(), &options)?);
    }
    if !transactions.trim().is_empty() {
        case.transactions = Some(notation::transactions(&transactions)?);
    }
    Ok(case)
}

/// Returns the format of a line if it belongs to a recording.
fn recording_format(line: &str) -> Option<Format> {
    let mut tokens = line.split_ascii_whitespace();
    let first = tokens.next()?;
    if first.starts_with('{') {
        return Some(Format::Edn);
    }
    let process = first.starts_with(':') || first.bytes().all(|byte| byte.is_ascii_digit());
    (process && tokens.next().is_some_and(|word| word.starts_with(':'))).then_some(Format::Log)
}

fn final_line(state: &mut FinalState, tokens: &[&str]) -> Result<(), String> {
    if let [node, entry] = tokens
        && !node.contains('=')
    {
        let (key, value) = entry.split_once('=').ok_or("expected key=value, such as x=7 or x=null")?;
        let value = if value == "null" { None } else { Some(number(value)?) };
        state.entries.push(FinalEntry {
            node: (*node).to_owned(),
            key: key.to_owned(),
            value,
            stamp: 0,
            content: None,
        });
        return Ok(());
    }
    for word in tokens {
        match word.split_once('=') {
            Some(("replication", count)) => state.replication = number(count)?,
            Some(("converged", "never")) => state.converged_after = None,
            Some(("converged", after)) => state.converged_after = Some(number(after)? * MILLISECOND),
            Some(("deadline", deadline)) => state.deadline = number(deadline)? * MILLISECOND,
            _ => return Err(format!("unknown setting `{word}`: expected replication=, converged= or deadline=")),
        }
    }
    Ok(())
}

fn number(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| format!("`{text}` is not a number"))
}

/// Parses `[0..10]` or `[5..]` in milliseconds, and returns nanoseconds.
fn parse_interval(text: &str) -> Result<(u64, Option<u64>), String> {
    let inner = text.strip_prefix('[').and_then(|text| text.strip_suffix(']'));
    let (from, to) = inner.and_then(|inner| inner.split_once("..")).ok_or("expected times such as [0..10] or [5..]")?;
    let to = if to.is_empty() { None } else { Some(number(to)? * MILLISECOND) };
    Ok((number(from)? * MILLISECOND, to))
}

/// Parses a history.
///
/// # Errors
/// Returns a message for the first line that cannot be parsed, or if the history is invalid.
pub fn history(text: &str) -> Result<RunHistory, CaseError> {
    let mut events: Vec<((u64, usize), Event)> = Vec::new();
    for (at, line) in text.lines().enumerate() {
        let line = line.split('#').next().unwrap_or_default().trim();
        if line.is_empty() {
            continue;
        }
        let (invocation, completion) =
            operation(line).map_err(|problem| NotationError::Line { line: at + 1, problem })?;
        events.push(((invocation.time, at * 2), invocation));
        events.extend(completion.map(|completion| ((completion.time, at * 2 + 1), completion)));
    }
    events.sort_by_key(|(order, _)| *order);
    let numbered = events.into_iter().enumerate();
    let events = numbered.map(|(index, (_, event))| Event { index: index as u64, ..event }).collect();
    Ok(RunHistory::from_events(events)?)
}

fn operation(line: &str) -> Result<(Event, Option<Event>), String> {
    let mut tokens = line.split_ascii_whitespace();
    let mut next = |expected: &str| tokens.next().ok_or_else(|| format!("expected {expected} at the end of the line"));
    let process = next("a process such as p0")?;
    let process = process.strip_prefix('p').and_then(|number| number.parse().ok());
    let process = ProcessId(process.ok_or("expected a process such as p0 at the start of the line")?);

    let f = match next("a function")? {
        "r" => Function::Read,
        "w" => Function::Write,
        "d" => Function::Delete,
        other => return Err(format!("unknown function `{other}`: expected r, w or d")),
    };

    let register = next("a key")?;
    let (key, value) = register.split_once('=').map_or((register, None), |(key, value)| (key, Some(value)));
    let value = match value {
        None | Some("null") => None,
        Some(number) => {
            Some(number.parse::<u64>().map_err(|_| format!("invalid value `{number}`: expected a number or null"))?)
        }
    };

    let (begin, end) = parse_interval(next("times such as [0..10]")?)?;
    let mut kind = EventType::Ok;
    let mut node = None;
    for word in tokens {
        match (word, word.strip_prefix('@')) {
            (_, Some(name)) => node = Some(name.to_owned()),
            ("ok", _) => kind = EventType::Ok,
            ("fail", _) => kind = EventType::Fail,
            ("info", _) => kind = EventType::Info,
            _ => return Err(format!("unknown outcome `{word}`: expected ok, fail, info or a node such as @n1")),
        }
    }
    if end.is_none() && kind != EventType::Info {
        return Err("an operation without an end time must have the outcome info".to_owned());
    }

    let event = |kind, time: u64, value| Event {
        index: 0,
        time,
        kind,
        process,
        f,
        key: key.to_owned(),
        value,
        items: None,
        node: node.clone(),
        error: None,
    };
    let invocation = event(EventType::Invoke, begin, if f == Function::Write { value } else { None });
    Ok((invocation, end.map(|end| event(kind, end, value))))
}
