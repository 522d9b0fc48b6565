//! Reads Jepsen operations in EDN: one map per line, or one vector or list of maps, in any layout.
//! Maps may be tagged (`#jepsen.history.Op{..}`), may have their keys in any order, and may have a
//! separate `:key`.

use super::edn::{Cursor, describe_byte, push_with};
use crate::fields::row::{Cell, Fields, Row};
use crate::source::{Parsed, Stop, syntax_error};
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::names::Names;

/// The next syntactic piece of a file of records.
#[derive(Debug)]
pub(crate) enum Piece {
    /// A list of records begins.
    Open(u8),
    /// The list of records ends.
    Close,
    /// A record, whose cells are now in the row.
    Row,
    /// The end of the file.
    End,
}

/// Skips to the next piece, so that its starting line is known.
pub(crate) fn blank(window: &[u8], ended: bool, names: &mut Names) -> Parsed<(usize, ())> {
    if let [b'\n', b'{', ..] = window {
        return Ok((1, ()));
    }

    let mut cursor = Cursor::new(window, ended);
    cursor.blank(names, 0)?;
    if cursor.at == window.len() && !ended { Err(Stop::More) } else { Ok((cursor.at, ())) }
}

/// Parses the next piece. `inside` is the closing bracket of the open list, if there is one.
pub(crate) fn piece(
    window: &[u8],
    ended: bool,
    inside: Option<u8>,
    fields: &mut Fields,
    row: &mut Row,
) -> Parsed<(usize, Piece)> {
    let mut cursor = Cursor::new(window, ended);
    cursor.blank(&mut fields.names, 0)?;
    if cursor.at == window.len() && ended && inside.is_none() {
        return Ok((cursor.at, Piece::End));
    }

    // Only a bracket ends a record, so a token at the end of the file is always truncated.
    cursor.ended = false;
    cursor.skip_tag()?;
    cursor.blank(&mut fields.names, 0)?;

    let start = cursor.at;
    let piece = match (cursor.peek()?, inside) {
        (b'{', _) => {
            cursor.open_items = std::mem::take(&mut fields.spare_items);
            cells(&mut cursor, fields, row)?;
            fields.spare_items = cursor.open_items;
            return Ok((cursor.at, Piece::Row));
        }
        (b'[', None) => Piece::Open(b']'),
        (b'(', None) => Piece::Open(b')'),
        (byte, Some(close)) if byte == close => Piece::Close,
        _ => {
            return syntax_error(
                start,
                format!(
                    "expected an operation, but found {}\nhelp: write one map per operation, such as {{:type :invoke, :process 0, :f :read, :value nil}}",
                    describe_byte(window, start)
                ),
            );
        }
    };
    Ok((start + 1, piece))
}

fn cells(cursor: &mut Cursor<'_>, fields: &mut Fields, row: &mut Row) -> Parsed<()> {
    let start = cursor.at;
    cursor.at += 1;
    loop {
        cursor.blank(&mut fields.names, 1)?;
        match cursor.peek()? {
            b'}' => {
                cursor.at += 1;
                return Ok(());
            }
            other @ (b']' | b')') => return syntax_error(cursor.at, cursor.unclosed(start, other)),
            _ => {}
        }

        let key_at = cursor.at;
        if cursor.peek()? == b':'
            && let Some((field, length)) = fields.predicted(row.cells.len(), &cursor.bytes[key_at + 1..])
            && let [b' ', next, ..] = cursor.bytes[key_at + 1 + length..]
            && (next.is_ascii_alphanumeric() || matches!(next, b':' | b'[' | b'"'))
        {
            let at = key_at + length + 2;
            cursor.at = at;
            if let Some(number) = cursor.short_integer() {
                push_with(&mut row.cells, || Cell { field, at, value: Datum::Int(number) });
            } else if next == b':'
                && let Some(name) = cursor.cached_keyword(&fields.names)
            {
                push_with(&mut row.cells, || Cell { field, at, value: Datum::Keyword(name) });
            } else {
                let value = cursor.datum(&mut fields.names, 1)?;
                push_with(&mut row.cells, || Cell { field, at, value });
            }
            continue;
        }

        let key;
        let name = if cursor.peek()? == b':' {
            let token = cursor.token()?;
            if token.len() == 1 {
                return syntax_error(key_at, "expected a name after `:`");
            }
            Some(cursor.text(key_at, &token[1..])?)
        } else {
            key = cursor.datum(&mut fields.names, 1)?;
            key.as_name()
        };

        cursor.blank(&mut fields.names, 1)?;
        let value_at = cursor.at;
        let key_text = || String::from_utf8_lossy(cursor.bytes[key_at..value_at].trim_ascii()).into_owned();
        if cursor.peek()? == b'}' {
            return syntax_error(key_at, format!("{} has no value", key_text()));
        }
        let Some(name) = name else {
            return syntax_error(
                key_at,
                format!("{} is not a field name\nhelp: write a keyword such as :type", key_text()),
            );
        };

        let field = fields.number(name, row.cells.len(), key_at)?;
        let value = cursor.datum(&mut fields.names, 1)?;
        row.cells.push(Cell { field, at: value_at, value });
    }
}

/// Whether another record follows one that seems truncated. If so, the first record is missing its
/// closing bracket instead.
pub(crate) fn more_records(rest: &[u8]) -> bool {
    let begins = |line: &[u8]| line.trim_ascii_start().first() == Some(&b'{');
    rest.split(|byte| *byte == b'\n').skip(1).any(begins)
}

/// Parses the value at the start of `text`, such as the value of a log line. Returns the value and
/// its end offset.
pub(crate) fn value(text: &[u8], names: &mut Names) -> Parsed<(Datum, usize)> {
    let mut cursor = Cursor::new(text, true);
    match cursor.datum(names, 0) {
        Ok(datum) => Ok((datum, cursor.at)),
        Err(Stop::More) => syntax_error(text.len(), "the value is incomplete"),
        Err(stop) => Err(stop),
    }
}
