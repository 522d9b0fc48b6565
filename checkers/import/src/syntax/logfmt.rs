//! Reads logfmt: one record per line, written as `name=value` pairs with optional quotes.
//!
//! A logger may put a time, a level and a message before the first pair. Values have no types, so
//! they are read like the cells of a table.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::cell;
use crate::error::ImportError;
use crate::fields::roles::{FieldMap, Role, normalize, suggested_role};
use crate::fields::row::{Cell, Fields, Row, Unterminated};
use crate::fields::{functions, outcome, time};
use crate::source::{NOT_UTF8, Next, Parsed, Source, syntax_error};
use hearsay_history::recording::datum::Datum;

/// An operation has at least a function, a value and a time or an event type.
const PAIRS_MIN: usize = 3;
/// The number of functions whose usual number of fields is remembered.
const FUNCTIONS_MAX: usize = 64;

struct Pair<'l> {
    name: &'l str,
    /// The byte offset of the value in the line.
    at: usize,
    value: Cow<'l, str>,
    /// Whether words without a name followed the value and were appended to it.
    has_loose_words: bool,
}

/// Splits a line into the text before its first pair, and its pairs.
fn split(line: &str) -> Parsed<(&str, Vec<Pair<'_>>)> {
    let mut prefix = "";
    let mut pairs = Vec::<Pair<'_>>::new();
    let mut at = 0;
    loop {
        at = line.len() - line[at..].trim_start().len();
        let Some(word) = line[at..].split_whitespace().next() else { return Ok((prefix, pairs)) };
        let is_name = |name: &&str| {
            !name.is_empty() && name.chars().all(|letter| letter.is_alphanumeric() || "_-./@?".contains(letter))
        };

        if let Some(name) = word.split_once('=').map(|(name, _)| name).filter(is_name) {
            at += name.len() + 1;
            let (value, length) = value(line, at)?;
            pairs.push(Pair { name, at, value, has_loose_words: false });
            at += length;
            continue;
        }

        at += word.len();
        match pairs.last_mut() {
            Some(last) => {
                last.value.to_mut().extend([" ", word]);
                last.has_loose_words = true;
            }
            None => prefix = &line[..at],
        }
    }
}

/// Parses the value at an offset, and returns it with the number of bytes that it takes.
fn value(line: &str, at: usize) -> Parsed<(Cow<'_, str>, usize)> {
    let rest = &line[at..];
    if rest.starts_with('"') {
        let mut is_escaped = false;
        let closes = |byte: u8| {
            let closes = byte == b'"' && !is_escaped;
            is_escaped = byte == b'\\' && !is_escaped;
            closes
        };
        let Some(length) = rest.bytes().skip(1).position(closes).map(|inner| inner + 2) else {
            return syntax_error(
                at,
                "this quote is never closed\nhelp: close it, and write a quote in a value as \\\"",
            );
        };
        // An escape that JSON lacks, such as `\x00`, stays as it is written.
        let text = serde_json::from_str(&rest[..length]).map_or(Cow::Borrowed(&rest[1..length - 1]), Cow::Owned);
        return Ok((text, length + usize::from(rest[length..].starts_with(','))));
    }

    // Go prints a list as `[1 2]`, without quotes.
    let is_list = rest.starts_with(['[', '{']);
    let mut depth = 0_usize;
    let length = rest.find(|letter: char| {
        match letter {
            '[' | '{' if is_list => depth += 1,
            ']' | '}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        letter.is_whitespace() && depth == 0
    });
    if depth > 0 {
        return syntax_error(at, "this bracket is never closed\nhelp: close it, or put quotes around the value");
    }
    let text = &rest[..length.unwrap_or(rest.len())];
    Ok((Cow::Borrowed(text.strip_suffix(',').unwrap_or(text)), text.len()))
}

/// Whether a line looks like an operation in logfmt.
pub(crate) fn is_operation(line: &[u8], map: &FieldMap) -> bool {
    let Some(Ok((prefix, pairs))) = std::str::from_utf8(line).ok().filter(|line| line.contains('=')).map(split) else {
        return false;
    };
    let role = |pair: &Pair<'_>| map.role_of(pair.name).or(suggested_role(&normalize(pair.name)).map(|(role, _)| role));
    let has_function =
        pairs.iter().any(|pair| role(pair) == Some(Role::Function) || functions::is_function(&pair.value));
    let roles = pairs.iter().filter_map(role).count();
    !prefix.contains('{') && has_function && (roles >= PAIRS_MIN || pairs.len() > PAIRS_MIN)
}

/// Reads the rows of one file.
#[derive(Debug)]
pub(crate) struct Lines {
    map: FieldMap,
    /// For each function, the lowest number of cells in a complete line.
    cells_min: BTreeMap<Datum, usize>,
    /// For each field, the length of the longest value with which it ended a line.
    widths_max: BTreeMap<usize, usize>,
}

impl Lines {
    pub(crate) fn new(map: &FieldMap) -> Lines {
        Lines { map: map.clone(), cells_min: BTreeMap::new(), widths_max: BTreeMap::new() }
    }

    /// Reads the next row. Returns `Next::Form(false)` at the end of the file.
    pub(crate) fn next(
        &mut self,
        source: &mut Source<'_>,
        fields: &mut Fields,
        row: &mut Row,
    ) -> Result<Next<bool>, ImportError> {
        loop {
            *row = Row { line: source.line(), is_text: true, ..Row::default() };
            match source.next_line(|line, is_terminated| self.line(line, is_terminated, fields, row))? {
                None => return Ok(Next::Form(false)),
                Some(Next::Form(false)) => {}
                Some(next) => return Ok(next),
            }
        }
    }

    /// Parses one line. Returns `Next::Form(false)` if it is blank or a comment.
    fn line(&mut self, line: &[u8], is_terminated: bool, fields: &mut Fields, row: &mut Row) -> Parsed<Next<bool>> {
        let line = match std::str::from_utf8(line) {
            Ok(line) => line.trim_start_matches('\u{feff}'),
            Err(error) if !is_terminated && error.error_len().is_none() => return Ok(Next::CutOff),
            Err(error) => return syntax_error(error.valid_up_to(), NOT_UTF8),
        };
        if line.trim().is_empty() || line.starts_with("# ") {
            return Ok(Next::Form(false));
        }
        let (prefix, pairs) = match split(line) {
            Err(_) if !is_terminated => return Ok(Next::CutOff),
            parts => parts?,
        };
        let Some(last) = pairs.last() else {
            row.prose = Some(line.into());
            return Ok(if is_terminated { Next::Form(true) } else { Next::CutOff });
        };

        add_prefix(prefix, &pairs, fields, row)?;
        let mut function = None;
        let mut loose = None;
        let mut last_field = 0;
        for pair in &pairs {
            let field = fields.number(pair.name, row.cells.len(), pair.at)?;
            let role = fields.all[field].role(&self.map);
            let value = cell::value(&pair.value, &mut fields.names);
            if role.is_some() && row.get(field).is_some_and(|earlier| *earlier != value) {
                let problem = format!("this line has `{}` twice\nhelp: write one operation per line", pair.name);
                return syntax_error(pair.at, problem);
            }
            if role == Some(Role::Function) {
                function = Some(value.clone());
            }
            if pair.has_loose_words && role.is_some_and(|role| !role.is_shared() && !role.is_time()) {
                loose = Some(pair.at);
            }
            row.cells.push(Cell { field, at: pair.at, value });
            last_field = field;
        }

        if !is_terminated {
            // A read that found nothing may omit its value, but it then ends like the other lines.
            let ends_as_usual = self.widths_max.is_empty() || self.widths_max.contains_key(&last_field);
            let usual = function.as_ref().and_then(|function| self.cells_min.get(function));
            let usual = usual.or(self.cells_min.values().min());
            if !ends_as_usual && usual.is_some_and(|usual| row.cells.len() < *usual) {
                return incomplete(function.as_ref(), row.cells.len() + 1 == *usual.unwrap_or(&0), last.at);
            }
            let is_short = self.widths_max.get(&last_field).is_some_and(|width| last.value.len() < *width);
            row.unterminated = (!line.ends_with('"')).then_some(Unterminated { is_short });
        }
        let Some(function) = function else { return Ok(Next::Form(true)) };
        if let Some(at) = loose {
            return syntax_error(
                at,
                "words without a name follow this value\nhelp: put quotes around a value with spaces",
            );
        }

        let width = self.widths_max.entry(last_field).or_default();
        *width = last.value.len().max(*width);
        if self.cells_min.len() < FUNCTIONS_MAX {
            let cells = self.cells_min.entry(function).or_insert(usize::MAX);
            *cells = row.cells.len().min(*cells);
        }
        Ok(Next::Form(true))
    }
}

/// Decides on a last line that lacks fields. A read that lacks only one may have found no value, so
/// skipping it could hide a lost write.
fn incomplete(function: Option<&Datum>, lacks_one_field: bool, at: usize) -> Parsed<Next<bool>> {
    let name = function.and_then(Datum::as_name).map(|name| functions::function(name).unwrap_or(name));
    if lacks_one_field && name.is_some_and(|name| !functions::needs_value(name)) {
        let problem = "the last line has no line end and lacks a field\nhelp: add a line end if it is complete, or \
                       else delete it";
        return syntax_error(at, problem);
    }
    Ok(Next::CutOff)
}

/// Adds the time, the level and the message that precede the pairs, as in `2024/05/06 07:08:09 INFO
/// done`.
fn add_prefix(prefix: &str, pairs: &[Pair<'_>], fields: &mut Fields, row: &mut Row) -> Parsed<()> {
    let mut words: Vec<&str> = prefix.split_whitespace().map(|word| word.trim_matches(['[', ']', ':'])).collect();
    if words.is_empty() {
        return Ok(());
    }

    let time = time::leading_words(&words).map(|count| words.drain(..count).collect::<Vec<_>>().join(" "));
    let is_time = |pair: &Pair<'_>| suggested_role(&normalize(pair.name)).is_some_and(|(role, _)| role == Role::Time);
    let time = if time.is_some() && pairs.iter().any(is_time) { None } else { time };
    let level = words.iter().position(|word| outcome::severity(&Datum::text(word)).is_some());
    let level = level.map(|at| words.remove(at).to_owned());
    let message = (!words.is_empty()).then(|| words.join(" "));

    for (name, text) in [("timestamp", time), ("level", level), ("message", message)] {
        if let Some(text) = text {
            let field = fields.number(name, row.cells.len(), 0)?;
            row.cells.push(Cell { field, at: 0, value: Datum::text(&text) });
        }
    }
    Ok(())
}
