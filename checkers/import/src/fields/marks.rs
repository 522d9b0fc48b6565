//! Facts that the decoder finds in a row, but that only the entire history can interpret.
//!
//! They travel in the details of a record, and the importer removes them before it returns.

use hearsay_history::recording::Record;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::pairing::RecordedOperation;

/// A kind of fact. Its number is its key in the details, where fields of the file have names.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Mark {
    /// The statuses and errors of an operation that did not simply succeed.
    Reply,
    /// The name of the function in the file. Only rows with a reply or a condition have it.
    Function,
    /// The value that a write expects.
    Expected,
    /// The version that a write expects.
    ExpectedVersion,
    /// A version that is not a number.
    Tag,
    /// An update may have succeeded without finding its key.
    MayMiss,
    /// The row says that the operation changed something.
    Applied,
    /// An increment has a result field, and it equals the amount.
    Echo,
    /// The offset of a message, or a list of offsets.
    Offset,
    /// A [`Lifetime`].
    Lifetime,
    /// The most rows that a scan returns.
    Limit,
    /// The number under which the cells of the ignored fields are kept.
    Row,
}

impl Mark {
    /// Returns the entry for the details of a record.
    pub(crate) fn with(self, value: Datum) -> (Datum, Datum) {
        (Datum::Int(self as i64), value)
    }

    pub(crate) fn of<'r>(self, operation: &RecordedOperation<'r>) -> Option<&'r Datum> {
        operation.completion.into_iter().chain([operation.invocation]).find_map(|record| self.on(record))
    }

    #[inline]
    pub(crate) fn on(self, record: &Record) -> Option<&Datum> {
        let entries = record.details.as_deref()?.entries()?;
        entries.iter().find(|(key, _)| *key == Datum::Int(self as i64)).map(|(_, value)| value)
    }

    pub(crate) fn set(self, record: &mut Record, value: Datum) {
        record.set_detail(Datum::Int(self as i64), value);
    }

    #[inline]
    pub(crate) fn remove_all(record: &mut Record) {
        record.retain_details(|key| key.as_int().is_none());
    }
}

/// Returns the name that the file has for the function of an operation with a reply or a condition.
pub(crate) fn function_in_file<'r>(operation: &RecordedOperation<'r>) -> &'r str {
    Mark::Function.of(operation).and_then(Datum::as_name).unwrap_or(operation.f())
}

/// A time to live or a lease, in the nanoseconds of the records. The bounds differ if the log does
/// not state its units.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Lifetime {
    pub(crate) shortest: u64,
    pub(crate) longest: u64,
    /// Whether the bounds are points in time instead of durations.
    pub(crate) is_absolute: bool,
}

impl Lifetime {
    /// The lifetime of a value that may expire at any time, such as one that names a lease by its ID.
    pub(crate) const UNKNOWN: Lifetime = Lifetime { shortest: 0, longest: u64::MAX, is_absolute: false };

    pub(crate) fn to_datum(self) -> Datum {
        Datum::numbers([self.shortest, self.longest, u64::from(self.is_absolute)].map(u64::cast_signed))
    }

    pub(crate) fn of(operation: &RecordedOperation<'_>) -> Option<Lifetime> {
        let parts = Mark::Lifetime.of(operation)?.as_list()?;
        let part = |at: usize| parts.get(at)?.as_int().map(i64::cast_unsigned);
        Some(Lifetime { shortest: part(0)?, longest: part(1)?, is_absolute: part(2)? == 1 })
    }

    /// Returns the earliest time of expiry under each bound, if the lifetime begins with `operation`.
    pub(crate) fn deadlines(self, operation: &RecordedOperation<'_>) -> [u64; 2] {
        let origin = if self.is_absolute { 0 } else { operation.invoked_at().unwrap_or(0) };
        [self.shortest, self.longest].map(|bound| origin.saturating_add(bound))
    }
}
