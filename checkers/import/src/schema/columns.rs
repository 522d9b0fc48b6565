//! Keeps the cells of the fields that have no role, so that their contents can be examined.

use std::collections::BTreeMap;

use crate::fields::marks::Mark;
use crate::fields::numbers;
use crate::fields::row::{Cell, FIELDS_MAX, Field, Fields};
use hearsay_history::recording::Record;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::intern::ValueInterner;

/// The number of levels of an object whose entries get their own columns.
const DEPTH_MAX: usize = 3;
/// The number of entry names beyond which an object is data, and not a group of fields.
const ENTRIES_MAX: usize = 64;

/// The cells of one field that are not empty.
#[derive(Debug)]
pub(crate) struct Column {
    pub(crate) field: Field,
    /// The number of each cell's row, and the number of its value.
    pub(crate) cells: Vec<(u32, u32)>,
    pub(crate) values: ValueInterner,
    /// The column of each entry, if the field holds objects.
    entries: BTreeMap<Datum, usize>,
}

impl Column {
    /// Creates a column from the number of each cell's row and its value.
    pub(crate) fn from_cells(field: Field, cells: &[(u32, Datum)]) -> Column {
        let mut values = ValueInterner::default();
        let cells = cells.iter().map(|(row, value)| (*row, values.number(value))).collect();
        Column { field, cells, values, entries: BTreeMap::new() }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Columns {
    pub(crate) all: Vec<Column>,
    /// The number of rows that have a cell in some column.
    pub(crate) rows: u32,
    /// The memory in use.
    pub(crate) bytes: u64,
    /// The column of each field.
    of_fields: Vec<Option<usize>>,
    is_row_started: bool,
}

impl Columns {
    /// Adds a cell of the current row.
    pub(crate) fn add(&mut self, cell: &mut Cell, fields: &Fields) {
        self.of_fields.resize(fields.all.len(), None);
        let column = self.of_fields[cell.field].unwrap_or_else(|| self.create(fields.all[cell.field].clone()));
        self.of_fields[cell.field] = Some(column);

        numbers::unwrap_bytes(&mut cell.value);
        numbers::unquote(&mut cell.value);
        self.push(column, &cell.value, 0);
    }

    /// Marks the record with the number of its row, if that row has added a cell.
    #[inline]
    pub(crate) fn finish_row(&mut self, record: &mut Record) {
        if std::mem::take(&mut self.is_row_started) {
            Mark::Row.set(record, Datum::Int(self.rows.into()));
            self.rows += 1;
        }
    }

    fn create(&mut self, field: Field) -> usize {
        self.all.push(Column::from_cells(field, &[]));
        self.all.len() - 1
    }

    fn push(&mut self, column: usize, value: &Datum, depth: usize) {
        let value = match value {
            Datum::Nil => return,
            Datum::Str(text) if numbers::is_nil(text) => return,
            Datum::Float(number) if number.is_nan() => return,
            // Data frame libraries write integers as decimals if their column has an empty cell.
            Datum::Float(number) if number.fract() == 0.0 && number.abs() < 9e15 => &Datum::Int(*number as i64),
            _ => value,
        };
        let Column { cells, values, .. } = &mut self.all[column];
        let bytes_before = values.bytes();
        cells.push((self.rows, values.number(value)));
        self.bytes += (values.bytes() - bytes_before + size_of::<(u32, u32)>()) as u64;
        self.is_row_started = true;

        if depth < DEPTH_MAX {
            for (name, value) in value.entries().unwrap_or_default() {
                if let Some(entry) = self.column_of_entry(column, name) {
                    self.push(entry, value, depth + 1);
                }
            }
        }
    }

    fn column_of_entry(&mut self, parent: usize, name: &Datum) -> Option<usize> {
        let Column { field, entries, .. } = &self.all[parent];
        if let Some(column) = entries.get(name) {
            return Some(*column);
        }
        if entries.len() >= ENTRIES_MAX || self.all.len() >= FIELDS_MAX {
            return None;
        }
        let text = name.as_name()?;
        let column = self.create(Field::new(&format!("{}.{text}", field.name), text, None));
        self.all[parent].entries.insert(name.clone(), column);
        Some(column)
    }
}
