//! Jepsen's operations as EDN: one map per line, or one vector or list of maps, in any layout; maps may be tagged
//! (`#jepsen.history.Op{..}`), their keys stand in any order. The key-value form has a `:key` beside the value.

use super::edn::{Cursor, shown};
use crate::formats::import::fields::row::{Cell, Fields, Row};
use crate::formats::import::source::{Parsed, Stop, syntax_error};
use crate::history::recording::datum::Datum;
use crate::history::recording::names::Names;

/// What comes next in a file of records.
#[derive(Debug)]
pub(crate) enum Piece {
    /// A list of records begins.
    Open(u8),
    /// It ends.
    Close,
    /// A record, whose cells are now in the row.
    Row,
    /// The end of the file.
    End,
}

/// Skips to the next piece, so that the line of its beginning is known.
pub(crate) fn blank(window: &[u8], ended: bool, names: &mut Names) -> Parsed<(usize, ())> {
    let mut cursor = Cursor::new(window, ended);
    cursor.blank(names, 0)?;
    if cursor.at == window.len() && !ended { Err(Stop::More) } else { Ok((cursor.at, ())) }
}

/// The next piece of a file. `inside` is what closes the list that is open.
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
    // Nothing but a bracket ends a record, so a word that the end of the file touches is cut off, whatever it says.
    cursor.ended = false;
    cursor.skip_tag()?;
    cursor.blank(&mut fields.names, 0)?;
    let start = cursor.at;
    let piece = match (cursor.peek()?, inside) {
        (b'{', _) => {
            cells(&mut cursor, fields, row)?;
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
                    shown(window, start)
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
            row.cells.push(Cell { field, at, value: cursor.datum(&mut fields.names, 1)? });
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
        let shown = || String::from_utf8_lossy(cursor.bytes[key_at..value_at].trim_ascii()).into_owned();
        if cursor.peek()? == b'}' {
            return syntax_error(key_at, format!("{} has no value", shown()));
        }
        let Some(name) = name else {
            return syntax_error(
                key_at,
                format!("{} is not a field name\nhelp: write a keyword such as :type", shown()),
            );
        };
        let field = fields.number(name, row.cells.len(), key_at)?;
        let value = cursor.datum(&mut fields.names, 1)?;
        row.cells.push(Cell { field, at: value_at, value });
    }
}

/// Whether the rest of a file from where a record was cut off holds another record: then it was not cut off, but lacks its
/// end.
pub(crate) fn more_records(rest: &[u8]) -> bool {
    let begins = |line: &[u8]| line.trim_ascii_start().first() == Some(&b'{');
    rest.split(|byte| *byte == b'\n').skip(1).any(begins)
}

/// One value on its own, such as the value of a log line; the rest of the text must be blank. Returns the value and where
/// it ends.
pub(crate) fn value(text: &[u8], names: &mut Names) -> Parsed<(Datum, usize)> {
    let mut cursor = Cursor::new(text, true);
    match cursor.datum(names, 0) {
        Ok(datum) => Ok((datum, cursor.at)),
        Err(Stop::More) => syntax_error(text.len(), "the value is incomplete"),
        Err(stop) => Err(stop),
    }
}
