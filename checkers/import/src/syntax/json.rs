//! Reads operations in JSON (RFC 8259): one object per line, or one array of objects. Strings take
//! the place of EDN's keywords.
//!
//! This parser exists because serde_json rejects input that real logs contain (comments, `NaN`) and
//! does not keep the spelling of numbers. The rows `json-parsers/any fields` of `benches/import.rs`
//! compare the speed of the two.

use super::edn::{Cursor, DEPTH_MAX, describe_byte, escape, is_delimiter, push_with, too_deep};
use super::jepsen_edn::Piece;
use crate::fields::numbers::{self, parse_integer};
use crate::fields::row::{Cell, Fields, Row};
use crate::source::{NOT_UTF8, Parsed, Stop, syntax_error};
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::names::Names;

/// Skips to the next piece, with the comma before it.
pub(crate) fn blank(window: &[u8], ended: bool) -> Parsed<(usize, ())> {
    let mut at = skip(window, 0);
    // Records copied out of an array keep their separating commas.
    if window.get(at) == Some(&b',') {
        at = skip(window, at + 1);
    }
    // Skip comments, and byte order marks in concatenated files.
    while let Some(b'#' | b'/' | 0xef) = window.get(at) {
        match &window[at..] {
            [0xef, 0xbb, 0xbf, ..] => at = skip(window, at + 3),
            [b'#', ..] | [b'/', b'/', ..] => match memchr::memchr(b'\n', &window[at..]) {
                Some(end) => at = skip(window, at + end),
                None if ended => at = window.len(),
                None => return Err(Stop::More),
            },
            [_] | [0xef, 0xbb] if !ended => return Err(Stop::More),
            _ => break,
        }
    }
    if at == window.len() && !ended { Err(Stop::More) } else { Ok((at, ())) }
}

/// Takes the next line if it is plain text, such as a title, and not JSON or a fragment of it.
pub(crate) fn prose(window: &[u8], ended: bool) -> Parsed<(usize, Option<Box<str>>)> {
    let start = window.strip_prefix(b"[").map_or(window, <[u8]>::trim_ascii_start);
    match start.first() {
        None if !ended => return Err(Stop::More),
        None | Some(b'{' | b'[' | b']' | b'"') => return Ok((0, None)),
        Some(_) => {}
    }

    let end = memchr::memchr(b'\n', window).or(ended.then_some(window.len())).ok_or(Stop::More)?;
    let line = String::from_utf8_lossy(&window[..end]);
    let has_words = line.contains(|letter: char| letter.is_alphabetic() || "=-*_".contains(letter));
    let is_fragment = line.contains("\":") || line.contains('{') != line.contains('}');
    Ok(if has_words && !is_fragment { (end, Some(line.into())) } else { (0, None) })
}

/// Parses the next piece of a file.
pub(crate) fn piece(
    window: &[u8],
    ended: bool,
    inside: bool,
    fields: &mut Fields,
    row: &mut Row,
) -> Parsed<(usize, Piece)> {
    let (start, ()) = blank(window, ended)?;
    match window.get(start) {
        Some(b'{') => {
            // Only a bracket ends a record, so a token at the end of the file is always truncated.
            let mut cursor = Cursor::new(window, false);
            cursor.at = start;
            cells(&mut cursor, fields, row)?;
            Ok((cursor.at, Piece::Row))
        }
        Some(b'[') if !inside => Ok((start + 1, Piece::Open(b']'))),
        Some(b']') if inside => Ok((start + 1, Piece::Close)),
        Some(_) => syntax_error(
            start,
            format!(
                "expected an operation, but found {}\nhelp: write one object per operation, such as \
                 {{\"index\":0,\"time\":12,\"type\":\"invoke\",\"process\":3,\"f\":\"write\",\"key\":\"k1\",\"value\":7}}",
                describe_byte(window, start)
            ),
        ),
        None if ended && !inside => Ok((start, Piece::End)),
        None => Err(Stop::More),
    }
}

#[inline]
fn skip(window: &[u8], from: usize) -> usize {
    let blank = window[from..].iter().take_while(|byte| matches!(byte, b' ' | b'\n' | b'\r' | b'\t'));
    from + blank.count()
}

fn cells(cursor: &mut Cursor<'_>, fields: &mut Fields, row: &mut Row) -> Parsed<()> {
    object(cursor, |cursor| {
        let position = row.cells.len();
        let name = cursor.at + 1;
        let predicted = fields.predicted(position, &cursor.bytes[name..]);
        let field = match predicted.filter(|(_, length)| cursor.bytes.get(name + length) == Some(&b'"')) {
            Some((field, length)) => {
                cursor.at = name + length + 1;
                field
            }
            None => {
                let mut escaped = String::new();
                let text = string(cursor, &mut escaped)?;
                fields.number(text.unwrap_or(&escaped), position, name - 1)?
            }
        };
        colon(cursor)?;
        let at = skip(cursor.bytes, cursor.at);
        cursor.at = at;
        if let Some(number) = cursor.short_integer() {
            push_with(&mut row.cells, || Cell { field, at, value: Datum::Int(number) });
            return Ok(());
        }
        let value = if cursor.bytes.get(at) == Some(&b'"') && fields.repeats(field) {
            shared_string(cursor, &mut fields.names)?
        } else {
            datum(cursor, &mut fields.names, 1)?
        };
        row.cells.push(Cell { field, at, value });
        Ok(())
    })
}

/// Skips the colon after a name.
#[inline]
fn colon(cursor: &mut Cursor<'_>) -> Parsed<()> {
    cursor.at = skip(cursor.bytes, cursor.at);
    if cursor.peek()? != b':' {
        return syntax_error(
            cursor.at,
            format!("expected `:` after the name, but found {}", describe_byte(cursor.bytes, cursor.at)),
        );
    }
    cursor.at += 1;
    Ok(())
}

/// Calls `entry` for each entry of an object, with the cursor on the opening quote of its name.
fn object<'a>(cursor: &mut Cursor<'a>, mut entry: impl FnMut(&mut Cursor<'a>) -> Parsed<()>) -> Parsed<()> {
    cursor.at += 1;
    let mut first = true;
    loop {
        cursor.at = skip(cursor.bytes, cursor.at);
        match (cursor.peek()?, first) {
            (b'}', _) => {
                cursor.at += 1;
                return Ok(());
            }
            (b',', false) => cursor.at = skip(cursor.bytes, cursor.at + 1),
            (_, true) => {}
            _ => {
                return syntax_error(
                    cursor.at,
                    format!("expected `,` or `}}`, but found {}", describe_byte(cursor.bytes, cursor.at)),
                );
            }
        }
        first = false;
        if cursor.peek()? != b'"' {
            return syntax_error(
                cursor.at,
                format!("expected a name in quotes, but found {}", describe_byte(cursor.bytes, cursor.at)),
            );
        }
        entry(cursor)?;
    }
}

/// Parses any value.
pub(crate) fn datum(cursor: &mut Cursor<'_>, names: &mut Names, depth: usize) -> Parsed<Datum> {
    if depth > DEPTH_MAX {
        return too_deep(cursor.at);
    }

    cursor.at = skip(cursor.bytes, cursor.at);
    let start = cursor.at;
    match cursor.peek()? {
        b'"' => {
            let mut escaped = String::new();
            let text = string(cursor, &mut escaped)?;
            Ok(match text.unwrap_or(&escaped) {
                // Intern short names, such as the `append` of a micro-operation.
                word if word.len() <= 8 && word.bytes().all(|byte| byte.is_ascii_lowercase()) => {
                    Datum::Str(names.get(word))
                }
                text => Datum::text(text),
            })
        }
        b'[' => {
            cursor.at += 1;
            let mut items = Vec::new();
            loop {
                cursor.at = skip(cursor.bytes, cursor.at);
                match cursor.peek()? {
                    b']' => {
                        cursor.at += 1;
                        return Ok(Datum::List(items));
                    }
                    b',' if !items.is_empty() => cursor.at += 1,
                    _ if items.is_empty() => {}
                    _ => {
                        return syntax_error(
                            cursor.at,
                            format!("expected `,` or `]`, but found {}", describe_byte(cursor.bytes, cursor.at)),
                        );
                    }
                }
                cursor.at = skip(cursor.bytes, cursor.at);
                if depth < DEPTH_MAX
                    && let Some(number) = cursor.short_integer()
                {
                    push_with(&mut items, || Datum::Int(number));
                } else {
                    items.push(datum(cursor, names, depth + 1)?);
                }
            }
        }
        b'{' => {
            let mut entries = Vec::new();
            object(cursor, |cursor| {
                let key = shared_string(cursor, names)?;
                colon(cursor)?;
                entries.push((key, datum(cursor, names, depth + 1)?));
                Ok(())
            })?;
            entries.sort();
            Ok(Datum::Map(entries))
        }
        // This is not valid JSON, but Python and other languages write it.
        b'-' if cursor.bytes[start..].starts_with(b"-Infinity") => {
            token(cursor)?;
            Ok(Datum::Float(f64::NEG_INFINITY))
        }
        b'-' | b'0'..=b'9' => number(cursor, start),
        b'a'..=b'z' | b'A'..=b'Z' => match token(cursor)? {
            b"NaN" => Ok(Datum::Float(f64::NAN)),
            b"Infinity" => Ok(Datum::Float(f64::INFINITY)),
            b"null" => Ok(Datum::Nil),
            b"true" => Ok(Datum::Bool(true)),
            b"false" => Ok(Datum::Bool(false)),
            _ => syntax_error(start, "expected a value: null, true, false, a number, a string, an array or an object"),
        },
        _ => syntax_error(start, format!("expected a value, but found {}", describe_byte(cursor.bytes, start))),
    }
}

#[inline]
fn token<'a>(cursor: &mut Cursor<'a>) -> Parsed<&'a [u8]> {
    let rest = &cursor.bytes[cursor.at..];
    let end = match rest.iter().position(|byte| is_delimiter(*byte) || *byte == b':') {
        Some(end) => end,
        None if cursor.ended => rest.len(),
        None => return Err(Stop::More),
    };
    cursor.at += end;
    Ok(&rest[..end])
}

fn number(cursor: &mut Cursor<'_>, start: usize) -> Parsed<Datum> {
    let token = token(cursor)?;
    let digits = if let [b'-', digits @ ..] = token { digits } else { token };
    let leading_zero = matches!(digits, [b'0', b'0'..=b'9', ..]);
    if !leading_zero && let Some(number) = parse_integer(token) {
        return Ok(Datum::Int(number));
    }
    let text = String::from_utf8_lossy(token);
    let is_valid = digits.last().is_some_and(u8::is_ascii_digit) && !leading_zero;
    match numbers::number(&text) {
        Some(number) if is_valid => Ok(number),
        _ => syntax_error(start, format!("`{text}` is not a JSON number\nhelp: put quotes around it")),
    }
}

/// Parses a string that is likely to repeat.
#[inline]
pub(crate) fn shared_string(cursor: &mut Cursor<'_>, names: &mut Names) -> Parsed<Datum> {
    let mut escaped = String::new();
    let text = string(cursor, &mut escaped)?;
    Ok(Datum::Str(names.get(text.unwrap_or(&escaped))))
}

/// Parses a string. Returns it if it has no escapes, and otherwise decodes it into `escaped`.
fn string<'a>(cursor: &mut Cursor<'a>, escaped: &mut String) -> Parsed<Option<&'a str>> {
    escaped.clear();
    let mut at = cursor.at + 1;
    let mut any = false;
    loop {
        let plain = at;
        let rest = cursor.bytes.get(at..).unwrap_or_default();
        let end = rest.iter().position(|byte| matches!(byte, b'"' | b'\\' | 0..0x20)).ok_or(Stop::More)?;
        at += end;
        let text = match std::str::from_utf8(&rest[..end]) {
            Ok(text) => text,
            Err(error) => return syntax_error(plain + error.valid_up_to(), NOT_UTF8),
        };

        match rest[end] {
            b'"' => {
                cursor.at = at + 1;
                if !any {
                    return Ok(Some(text));
                }
                escaped.push_str(text);
                return Ok(None);
            }
            b'\\' => {
                let (letter, used) = match cursor.bytes.get(at + 1) {
                    Some(b'0'..=b'7') => return syntax_error(at, "unknown escape in a string"),
                    _ => escape(cursor.bytes, at)?,
                };
                escaped.push_str(text);
                escaped.push(letter);
                at += used;
                any = true;
            }
            _ => return syntax_error(at, "a control character in a string must be escaped"),
        }
    }
}
