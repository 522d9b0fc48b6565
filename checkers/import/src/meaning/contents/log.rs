//! Joins the ignored fields with the operations, and describes their values.

use crate::fields::marks::Mark;
use crate::fields::roles::{Role, split_unit};
use crate::fields::row::Field;
use crate::fields::time::Stamp;
use crate::fields::{functions, outcome};
use crate::meaning::absence::stored;
use crate::meaning::ignored::Ignored;
use crate::schema::audit::is_metadata;
use crate::schema::columns::Column;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::intern::ValueInterner;
use hearsay_history::recording::pairing::RecordedOperation;
use hearsay_history::util::hash::PairMap;
use hearsay_models::checker::read_results::is_read;

/// Up to this many cells are too few for statistics.
pub(super) const FEW: usize = 4;

/// An operation, with numbers in place of its data.
pub(super) struct Entry<'l, 'r> {
    pub(super) operation: &'l RecordedOperation<'r>,
    pub(super) key: u64,
    pub(super) process: u64,
    /// Whether the function returns a value. Any other operation counts as a change.
    pub(super) is_read: bool,
    /// The result of a read, or the value that a change stores.
    pub(super) value: &'r Datum,
    /// The number of earlier changes of the key.
    pub(super) changes: u32,
    /// The value of the last earlier change of the key that succeeded.
    pub(super) previous: &'r Datum,
}

/// The operations of a log, in invocation order.
pub(super) struct Log<'l, 'r> {
    pub(super) ignored: &'l Ignored,
    pub(super) operations: &'l [RecordedOperation<'r>],
    pub(super) entries: Vec<Entry<'l, 'r>>,
    /// The position of each row's operation.
    of_rows: Vec<Option<u32>>,
    values: ValueInterner,
    /// The position of the first change with each key and value.
    writers: PairMap<usize>,
}

impl<'l, 'r> Log<'l, 'r> {
    pub(super) fn new(operations: &'l [RecordedOperation<'r>], ignored: &'l Ignored) -> Log<'l, 'r> {
        let mut log = Log {
            ignored,
            operations,
            entries: Vec::with_capacity(operations.len()),
            of_rows: vec![None; ignored.columns.rows as usize],
            values: ValueInterner::expecting(operations.len()),
            writers: PairMap::default(),
        };
        let mut keys = ValueInterner::expecting(operations.len());
        let mut states: Vec<(u32, &Datum)> = Vec::new();

        for (at, operation) in operations.iter().enumerate() {
            for record in operation.completion.into_iter().chain([operation.invocation]) {
                if let Some(row) = Mark::Row.on(record).and_then(Datum::as_int) {
                    log.of_rows[row as usize] = Some(at as u32);
                }
            }

            let key = keys.number(operation.key().unwrap_or(&Datum::Nil));
            states.resize(keys.values().len(), (0, &Datum::Nil));
            let (changes, previous) = states[key as usize];
            let is_read = functions::returns_value(operation.f()) || is_read(operation.f());
            let value = match operation.completion {
                Some(completion) if is_read => &completion.value,
                _ => stored(operation).unwrap_or(operation.argument()),
            };
            if !is_read {
                log.writers.get_or_insert(key.into(), log.values.number(value).into(), at);
                states[key as usize] = (changes + 1, if operation.is_ok() { value } else { previous });
            }
            let process = operation.client().0;
            log.entries.push(Entry { operation, key: key.into(), process, is_read, value, changes, previous });
        }
        log
    }

    /// Returns the first change of the key that has this value.
    pub(super) fn writer(&self, key: u64, value: &Datum) -> Option<&Entry<'l, 'r>> {
        let find = |value: &Datum| self.writers.get(key, self.values.find(value)?.into());
        let at = find(value).or_else(|| find(&Datum::Float(value.as_int()? as f64)))?;
        Some(&self.entries[at])
    }

    /// Returns whether a change of any key has this value.
    pub(super) fn has_written(&self, value: &Datum) -> bool {
        self.values.find(value).is_some()
    }

    pub(super) fn entry_of_row(&self, row: u32) -> Option<&Entry<'l, 'r>> {
        Some(&self.entries[self.of_rows[row as usize]? as usize])
    }

    /// Returns the ignored fields that some operation fills.
    pub(super) fn fields(&self) -> impl Iterator<Item = Cells<'_, 'r>> {
        self.ignored.columns.all.iter().map(|column| self.join(column)).filter(|cells| !cells.all.is_empty())
    }

    /// Returns the cells of a column that was found inside an ignored field.
    pub(super) fn join_part<'c>(&'c self, column: &'c Column) -> Cells<'c, 'r> {
        Cells { is_part: true, ..self.join(column) }
    }

    fn join<'c>(&'c self, column: &'c Column) -> Cells<'c, 'r> {
        let mut found: Vec<(u32, u32)> =
            column.cells.iter().filter_map(|(row, number)| Some((self.of_rows[*row as usize]?, *number))).collect();
        found.sort_by_cached_key(|(at, _)| *at);

        // A completion says more than its invocation.
        let last = found.chunk_by(|one, next| one.0 == next.0).map(|cells| cells[cells.len() - 1]);
        let cell = |(at, number): (u32, u32)| Cell {
            at,
            entry: &self.entries[at as usize],
            number,
            value: column.values.datum(number),
        };
        Cells { field: &column.field, values: &column.values, all: last.map(cell).collect(), is_part: false }
    }
}

/// The value of an ignored field in one operation.
#[derive(Clone, Copy)]
pub(super) struct Cell<'l, 'r> {
    /// The position of the operation.
    pub(super) at: u32,
    pub(super) entry: &'l Entry<'l, 'r>,
    /// The number of the value in its field.
    pub(super) number: u32,
    pub(super) value: &'l Datum,
}

/// The cells of an ignored field that are not empty, in invocation order.
pub(super) struct Cells<'l, 'r> {
    pub(super) field: &'l Field,
    pub(super) values: &'l ValueInterner,
    pub(super) all: Vec<Cell<'l, 'r>>,
    /// Whether the cells are parts of another field's cells, which can only be results or conditions.
    pub(super) is_part: bool,
}

impl<'l, 'r> Cells<'l, 'r> {
    pub(super) fn get(&self, at: usize) -> Option<&Cell<'l, 'r>> {
        self.all.binary_search_by_key(&at, |cell| cell.at as usize).ok().map(|found| &self.all[found])
    }

    pub(super) fn distinct(&self) -> usize {
        self.values.values().len()
    }

    pub(super) fn are_all(&self, fits: fn(&Datum) -> bool) -> bool {
        self.values.values().iter().all(fits)
    }

    /// Whether the values are so common that they can equal the data by chance.
    pub(super) fn are_common(&self) -> bool {
        let is_common = |cell: &&Cell<'_, '_>| matches!(cell.value, Datum::Int(_) | Datum::Bool(_));
        self.all.iter().filter(is_common).count() * 2 > self.all.len()
    }

    /// Whether the values could be names, unlike measurements, flags, statuses, log levels and messages.
    pub(super) fn are_names(&self) -> bool {
        let is_name = |value: &Datum| match value {
            Datum::Int(_) => true,
            Datum::Exact(text) => !text.contains('.'),
            _ => value.as_name().is_some_and(|text| {
                text.matches(' ').count() < 2
                    && Stamp::parse(value).is_none()
                    && text.parse::<jiff::SignedDuration>().is_err()
            }),
        };
        let is_report = |value: &Datum| {
            value.as_name().is_some() && (outcome::severity(value).is_some() || outcome::flag(value).is_some())
                || outcome::of_status(value).is_some()
        };
        // A random identifier can look like a number or a duration.
        let values = self.values.values().iter().take(64);
        values.clone().filter(|value| is_name(value)).count() * 4 > values.len() * 3
            && !self.are_all(is_report)
            && !self.are_durations()
    }

    /// Whether the values are the durations of their operations in some unit.
    pub(super) fn are_durations(&self) -> bool {
        [1, 1_000, 1_000_000].into_iter().any(|unit| {
            let is_close = |cell: &Cell<'_, '_>| {
                let elapsed = cell.entry.operation.ended_at()?.checked_sub(cell.entry.operation.invoked_at()?)?;
                Some(u64::try_from(cell.value.as_int()?).ok()?.abs_diff(elapsed / unit) <= (elapsed / unit / 4).min(1))
            };
            self.all.iter().take(100).filter(|cell| is_close(cell) == Some(true)).count() * 4
                > self.all.len().min(100) * 3
        })
    }

    /// Whether the values look like retries: most are 0 or most are 1, and a few changes have more.
    pub(super) fn are_counts(&self) -> bool {
        let Some(least @ (0 | 1)) = self.values.values().iter().map(Datum::as_int).min().flatten() else {
            return false;
        };
        let mut higher = self.all.iter().filter(|cell| cell.value.as_int() > Some(least));
        self.all.len() > 2 * FEW
            && higher.clone().count() * 3 < self.all.len()
            && higher.any(|cell| !cell.entry.is_read)
    }

    /// Whether operations with the same `attribute` always have the same value.
    pub(super) fn depend_on(&self, attribute: &dyn Fn(&Entry<'_, '_>) -> u64) -> bool {
        let mut seen = PairMap::default();
        self.all.iter().all(|cell| *seen.get_or_insert(attribute(cell.entry), 0, cell.number) == cell.number)
    }

    pub(super) fn suggests(&self, role: Role) -> bool {
        self.field.suggested.is_some_and(|(suggested, _)| suggested == role)
    }

    /// Whether the name is that of a property of requests. It decides only where the values cannot.
    pub(super) fn describes_requests(&self) -> bool {
        is_metadata(self.field) || self.suggests(Role::Duration) || split_unit(&self.field.word).1.is_some()
    }
}
