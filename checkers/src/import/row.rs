//! One record of a file as named cells, before the cells have a meaning. CSV, JSON and EDN readers all produce rows.

use std::collections::BTreeMap;

use super::roles::{Role, normalize, suggested_role};
use super::source::{Parsed, wrong};
use crate::record::{Datum, Names};

/// The maximum number of different field names in one history.
pub(super) const FIELDS_MAX: usize = 1024;

/// A field of the file.
#[derive(Debug)]
pub(super) struct Field {
    /// The name in the file. A nested field has a dotted name, such as `Input.Key`.
    pub(super) name: Box<str>,
    /// Whether the name is written the same way in a JSON string and in an EDN keyword.
    is_simple: bool,
    /// The last part of the name, normalized.
    pub(super) word: String,
    /// The field that contains this field.
    pub(super) parent: Option<usize>,
    /// The role that the name suggests, with its rank.
    pub(super) suggested: Option<(Role, u8)>,
}

/// The fields of a history, numbered in the order of their first appearance.
#[derive(Debug, Default)]
pub(super) struct Fields {
    pub(super) all: Vec<Field>,
    numbers: BTreeMap<Box<str>, usize>,
    /// The fields of the previous row. The next row usually has the same fields in the same order.
    previous: Vec<usize>,
    /// Interned texts of the file.
    pub(super) names: Names,
}

impl Fields {
    /// The number of the field that is at `position` in its row. `at` is the byte offset for an error.
    pub(super) fn number(&mut self, name: &str, position: usize, at: usize) -> Parsed<usize> {
        if let Some(&field) = self.previous.get(position)
            && *self.all[field].name == *name
        {
            return Ok(field);
        }
        if position >= FIELDS_MAX {
            return too_many(at);
        }
        let field = self.find_or_add(name, name, None, at)?;
        self.previous.resize(self.previous.len().max(position + 1), field);
        self.previous[position] = field;
        Ok(field)
    }

    /// The field that the previous row had at `position`, with the length of its name, if `bytes` start with that name.
    ///
    /// This spares the readers from parsing and validating the same names in every record.
    pub(super) fn predicted(&self, position: usize, bytes: &[u8]) -> Option<(usize, usize)> {
        let field = *self.previous.get(position)?;
        let Field { name, is_simple, .. } = &self.all[field];
        (*is_simple && bytes.starts_with(name.as_bytes())).then_some((field, name.len()))
    }

    /// The number of a field inside another field.
    pub(super) fn nested(&mut self, parent: usize, name: &str, at: usize) -> Parsed<usize> {
        let path = format!("{}.{name}", self.all[parent].name);
        self.find_or_add(&path, name, Some(parent), at)
    }

    fn find_or_add(&mut self, path: &str, name: &str, parent: Option<usize>, at: usize) -> Parsed<usize> {
        if let Some(field) = self.numbers.get(path) {
            return Ok(*field);
        }
        if self.all.len() == FIELDS_MAX {
            return too_many(at);
        }
        let word = normalize(name);
        self.numbers.insert(path.into(), self.all.len());
        let is_simple =
            !path.is_empty() && path.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        self.all.push(Field { name: path.into(), is_simple, suggested: suggested_role(&word), word, parent });
        Ok(self.all.len() - 1)
    }

    /// Whether the field's texts repeat so often that they should share their memory.
    pub(super) fn repeats(&self, field: usize) -> bool {
        let role = self.all[field].suggested.map(|(role, _)| role);
        matches!(role, Some(Role::Process | Role::Function | Role::Outcome | Role::Key | Role::Node))
    }
}

fn too_many<T>(at: usize) -> Parsed<T> {
    wrong(at, format!("the history has more than {FIELDS_MAX} fields\nhelp: give all records the same field names"))
}

/// The value of one field in one row.
#[derive(Clone, Debug)]
pub(super) struct Cell {
    pub(super) field: usize,
    /// The byte offset of the value from the start of the row.
    pub(super) at: usize,
    pub(super) value: Datum,
}

/// One record of the file.
#[derive(Clone, Debug, Default)]
pub(super) struct Row {
    pub(super) cells: Vec<Cell>,
    /// The line on which the row starts, from 1.
    pub(super) line: u64,
    /// The number of bytes before the row on that line.
    pub(super) column: usize,
    /// The byte offsets of the newlines inside the row.
    pub(super) newlines: Vec<usize>,
    /// Whether the row comes from a table, where values have no types.
    pub(super) is_text: bool,
    /// Whether a comma in a time is a decimal comma.
    pub(super) has_decimal_comma: bool,
    /// Set for the last row of a table if it has no line end, so that its last cell may be incomplete.
    pub(super) unterminated: Option<Unterminated>,
}

/// Facts about the last cell of a row without a line end.
#[derive(Clone, Copy, Debug)]
pub(super) struct Unterminated {
    /// Whether an earlier cell of the same column is longer.
    pub(super) is_short: bool,
}

impl Row {
    pub(super) fn get(&self, field: usize) -> Option<&Datum> {
        self.cells.iter().find(|cell| cell.field == field).map(|cell| &cell.value)
    }

    /// The line and the column, both from 1, of a byte offset in the row.
    pub(super) fn place(&self, at: usize) -> (u64, usize) {
        match self.newlines.partition_point(|newline| *newline < at) {
            0 => (self.line, self.column + at + 1),
            lines => (self.line + lines as u64, at - self.newlines[lines - 1]),
        }
    }
}
