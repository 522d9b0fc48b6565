//! Reads CSV (RFC 4180) with a header line. Commas, semicolons, tabs or bars separate the cells.
//!
//! Titles may precede the header. A later header, as in concatenated files, may order the columns
//! differently. A header that spans several lines is not supported.

use csv_core::{ReadFieldResult, Reader, ReaderBuilder};

use super::cell;
use crate::error::ImportError;
use crate::fields::roles::{FieldMap, normalize, suggested_role};
use crate::fields::row::{Cell, FIELDS_MAX, Fields, Row, Unterminated};
use crate::fields::{functions, numbers};
use crate::source::{NOT_UTF8, Next, Parsed, Source, Stop, syntax_error};

const DELIMITERS: [u8; 4] = *b",;\t|";
/// The maximum number of title lines above a header.
const TITLES_MAX: usize = 12;
/// A header has at least a function, a value and a time or an event type.
const COLUMNS_MIN: usize = 3;
const HEADER_BYTES_MAX: usize = 64 << 10;

/// The position and the delimiter of a header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Header {
    start: usize,
    delimiter: u8,
}

/// The lines at the start of a file that could be the header, with their offsets.
fn first_lines(window: &[u8]) -> impl Iterator<Item = (usize, &[u8])> + Clone {
    let lines = window.split(|byte| matches!(byte, b'\n' | b'\r')).scan(0, |start, line| {
        *start += line.len() + 1;
        Some((*start - line.len() - 1, line))
    });
    let is_blank = |line: &[u8]| line.iter().all(|byte| byte.is_ascii_whitespace() || DELIMITERS.contains(byte));
    lines.filter(move |(_, line)| !is_blank(line)).take(TITLES_MAX + 1)
}

/// Splits a line without regard to quoted delimiters, which is enough to recognize a header.
fn split(line: &[u8], delimiter: u8) -> Vec<&str> {
    let text = std::str::from_utf8(line).ok().filter(|text| text.len() <= HEADER_BYTES_MAX).unwrap_or_default();
    text.split(char::from(delimiter)).map(|name| name.trim().trim_matches(['"', '\u{feff}'])).collect()
}

/// Whether the cells are names of which enough have a role.
fn names_roles(cells: &[&str], map: &FieldMap) -> bool {
    let has_role = |name: &&&str| map.role_of(name).is_some() || suggested_role(&normalize(name)).is_some();
    cells.len() >= COLUMNS_MIN
        && cells.iter().all(|name| numbers::number(name).is_none())
        && cells.iter().filter(has_role).count() >= COLUMNS_MIN
}

impl Header {
    /// Finds a header by the usual field names and those in `map`.
    pub(crate) fn by_names(window: &[u8], map: &FieldMap) -> Option<Header> {
        Header::find(window, |cells, _| names_roles(cells, map))
    }

    /// Finds a header with unknown names: a line of names above a line that has at least as many
    /// cells and a digit.
    pub(crate) fn by_shape(window: &[u8]) -> Option<Header> {
        Header::find(window, |cells, next| {
            let is_name = |name: &&str| name.starts_with(|first: char| first.is_alphabetic() || first == '_');
            cells.len() >= COLUMNS_MIN
                && cells.iter().all(is_name)
                && next.len() >= cells.len()
                && next.iter().any(|cell| cell.starts_with(|first: char| first.is_ascii_digit()))
        })
    }

    fn find(window: &[u8], is_header: impl Fn(&[&str], &[&str]) -> bool) -> Option<Header> {
        let mut declared = None;
        let mut lines = first_lines(window).peekable();
        while let Some((start, line)) = lines.next() {
            // Excel can declare the delimiter on a line of its own.
            if let [b's' | b'S', b'e' | b'E', b'p' | b'P', b'=', delimiter] = line {
                declared = Some(*delimiter).filter(u8::is_ascii);
            }
            let next = lines.peek().map_or(&[][..], |(_, next)| next);
            let fits = |delimiter: &u8| is_header(&split(line, *delimiter), &split(next, *delimiter));
            if let Some(delimiter) = declared.into_iter().chain(DELIMITERS).find(fits) {
                return Some(Header { start, delimiter });
            }
        }
        None
    }
}

/// The kind of a line in a table.
enum Line {
    Row,
    Header,
    /// A single cell, which is a title if a header follows.
    Title,
    CutOff,
    End,
}

/// Reads the rows of one file.
#[derive(Debug)]
pub(crate) struct Table {
    delimiter: u8,
    map: FieldMap,
    reader: Reader,
    /// The field of each column.
    columns: Vec<usize>,
    /// The unquoted text of the current line.
    text: Vec<u8>,
    /// For each cell of the current line, its offset in the file's line and its end in `text`.
    cells: Vec<(usize, usize)>,
    is_terminated: bool,
    /// The length of the longest cell in the last column.
    last_width_max: usize,
}

impl Table {
    /// Skips to the header.
    pub(crate) fn open(source: &mut Source<'_>, map: &FieldMap) -> Result<Table, ImportError> {
        let window = source.window();
        let Some(Header { start, delimiter }) = Header::by_names(window, map).or_else(|| Header::by_shape(window))
        else {
            let problem = "the table has no header\nhelp: add a first line that names the columns, such as \
                           client,op,key,value,start,end";
            return Err(source.error(0, problem.to_owned()));
        };
        source.consume(start);
        Ok(Table {
            delimiter,
            map: map.clone(),
            reader: ReaderBuilder::new().delimiter(delimiter).build(),
            columns: Vec::new(),
            text: Vec::new(),
            cells: Vec::new(),
            is_terminated: true,
            last_width_max: 0,
        })
    }

    /// Reads the next row. Returns `Next::Form(false)` at the end of the file.
    pub(crate) fn next(
        &mut self,
        source: &mut Source<'_>,
        fields: &mut Fields,
        row: &mut Row,
    ) -> Result<Next<bool>, ImportError> {
        let mut title = None;
        loop {
            while let Next::Form(false) = source.next(|window, ended| self.blank(window, ended))? {}
            row.line = source.line();
            row.column = 0;
            let is_comment = source.window().starts_with(b"#");
            match (source.next(|window, ended| self.line(window, ended, fields, row))?, title) {
                (Next::Form(Line::Header), _) => title = None,
                (Next::Form(Line::Title), _) => title = title.or((!is_comment).then_some(row.line)),
                (_, Some(line)) => {
                    let problem = format!(
                        "this row has 1 cell, but the header has {}\nhelp: complete the row, or start it with `#` if it is \
                         a comment",
                        self.columns.len()
                    );
                    return Err(ImportError::Malformed { line, column: 1, problem });
                }
                (Next::Form(Line::Row), None) => return Ok(Next::Form(true)),
                (Next::Form(Line::End), None) => return Ok(Next::Form(false)),
                (Next::Form(Line::CutOff) | Next::CutOff, None) => return Ok(Next::CutOff),
            }
        }
    }

    /// Skips empty rows. Returns whether it reached a row with content or the end of the file.
    fn blank(&self, window: &[u8], ended: bool) -> Parsed<(usize, bool)> {
        let mut row = 0;
        for (at, byte) in window.iter().enumerate() {
            match *byte {
                b'\n' | b'\r' => row = at + 1,
                b' ' | b'\t' => {}
                byte if byte == self.delimiter => {}
                _ => return Ok((row, true)),
            }
        }
        match row {
            _ if ended => Ok((window.len(), true)),
            0 => Err(Stop::More),
            _ => Ok((row, false)),
        }
    }

    fn line(&mut self, window: &[u8], ended: bool, fields: &mut Fields, row: &mut Row) -> Parsed<(usize, Line)> {
        if window.is_empty() && ended {
            return Ok((0, Line::End));
        }
        let Some(used) = self.split_line(window, ended)? else { return Ok((window.len(), Line::CutOff)) };

        let mut texts = Vec::with_capacity(self.cells.len());
        let mut start = 0;
        for &(at, end) in &self.cells {
            match std::str::from_utf8(&self.text[start..end]) {
                Ok(text) => texts.push(text.trim().trim_start_matches('\u{feff}')),
                Err(_) if !self.is_terminated => return Ok((used, Line::CutOff)),
                Err(_) => return syntax_error(at, NOT_UTF8),
            }
            start = end;
        }

        let is_column = |text: &&str| self.columns.iter().any(|field| *fields.all[*field].name == **text);
        let is_repeated = texts.len() == self.columns.len() && texts.iter().all(is_column);
        // The cheap test for digits spares nearly all rows the comparison with the usual names.
        let has_digits = texts.iter().any(|text| text.starts_with(|first: char| first.is_ascii_digit()));
        let is_new = !has_digits
            && !texts.iter().any(|text| functions::is_function(text))
            && texts.iter().any(is_column)
            && names_roles(&texts, &self.map);
        if self.columns.is_empty() || is_repeated || is_new {
            let mut columns = Vec::with_capacity(texts.len());
            for (position, (name, (at, _))) in texts.iter().zip(&self.cells).enumerate() {
                let mut field = fields.number(name, position, *at)?;
                if name.is_empty() || columns.contains(&field) {
                    field = fields.number(format!("{name} column {}", position + 1).trim(), position, *at)?;
                }
                columns.push(field);
            }
            self.columns = columns;
            return Ok((used, Line::Header));
        }

        if !self.is_terminated && texts.len() < self.columns.len() {
            return Ok((used, Line::CutOff));
        }
        if texts[1..].iter().all(|text| text.is_empty()) || (window[0] == b'#' && texts.len() < self.columns.len()) {
            return Ok((used, Line::Title));
        }
        if let Some(extra) = (self.columns.len()..texts.len()).find(|extra| !texts[*extra].is_empty()) {
            let cells = texts.len();
            let names = self.columns.len();
            let delimiter = char::from(self.delimiter);
            return syntax_error(
                self.cells[extra].0,
                format!(
                    "this row has {cells} cells, but the header has {names}\nhelp: put quotes around a value that \
                     contains `{delimiter}`"
                ),
            );
        }

        row.cells.clear();
        for (position, &field) in self.columns.iter().enumerate() {
            let at = self.cells.get(position).map_or(used - 1, |(at, _)| *at);
            let value = cell::value(texts.get(position).unwrap_or(&""), &mut fields.names);
            row.cells.push(Cell { field, at, value });
        }

        let width = texts.get(self.columns.len() - 1).map_or(0, |text| text.len());
        let may_be_cut = !self.is_terminated && texts.len() == self.columns.len() && !window.ends_with(b"\"");
        row.unterminated = may_be_cut.then_some(Unterminated { is_short: width < self.last_width_max });
        self.last_width_max = self.last_width_max.max(width);
        row.is_text = true;
        row.has_decimal_comma = self.delimiter != b',';
        row.newlines.clear();
        row.newlines.extend(memchr::memchr_iter(b'\n', &window[..used - 1]));
        Ok((used, Line::Row))
    }

    /// Splits the first line of the window into cells and returns its length. Returns `None` if the
    /// file ends in quotes.
    fn split_line(&mut self, window: &[u8], ended: bool) -> Parsed<Option<usize>> {
        if self.text.len() < window.len() + 2 {
            self.text.resize(window.len() + 2, 0);
        }
        self.reader.reset();
        self.cells.clear();
        self.is_terminated = true;

        let mut used = 0;
        let mut written = 0;
        while self.cells.len() < FIELDS_MAX {
            let at = used;
            let mut result = ReadFieldResult::InputEmpty;
            // Empty input would tell the reader that the file has ended.
            if used < window.len() {
                let (read, text);
                (result, read, text) = self.reader.read_field(&window[used..], &mut self.text[written..]);
                used += read;
                written += text;
            }
            if !matches!(result, ReadFieldResult::Field { .. }) {
                if !ended {
                    return Err(Stop::More);
                }
                // A line end closes the last cell, unless the cell is in quotes.
                self.is_terminated = false;
                (result, ..) = self.reader.read_field(b"\n", &mut self.text[written..]);
            }

            self.cells.push((at, written));
            match result {
                ReadFieldResult::Field { record_end: true } => return Ok(Some(used)),
                ReadFieldResult::Field { record_end: false } => {}
                _ if window.contains(&b'\n') => {
                    return syntax_error(
                        at,
                        "this quote is never closed\nhelp: close it, and write a quote in a cell as \"\"",
                    );
                }
                _ => return Ok(None),
            }
        }
        syntax_error(0, format!("this row has more than {FIELDS_MAX} cells"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_are_found_by_their_names_or_their_shape() {
        for (text, by_names, by_shape) in [
            ("process,type,f,value\n0,ok,read,1\n", Some((0, b',')), Some((0, b','))),
            ("\"Type\";\"F\";\"Value\"\r\n", Some((0, b';')), None),
            ("Run of May\n\n;;;\nclient\top\tstart\tend\n", Some((16, b'\t')), None),
            ("sep=:\nprocess:type:f:value\n", Some((6, b':')), None),
            ("who,what,when\n1,read,5\n", None, Some((0, b','))),
            ("a story, about something, else\nand more, of the, same\n", None, None),
            ("0,ok,read,1\n", None, None),
        ] {
            let found = |header: Option<Header>| header.map(|header| (header.start, header.delimiter));
            assert_eq!(found(Header::by_names(text.as_bytes(), &FieldMap::default())), by_names, "{text}");
            assert_eq!(found(Header::by_shape(text.as_bytes())), by_shape, "{text}");
        }
    }
}
