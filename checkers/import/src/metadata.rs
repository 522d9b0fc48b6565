//! Facts about a history that its records cannot express. `hearsay convert` writes them into the
//! first record, so that the converted history gets the same verdict as the original.

use hearsay_history::recording::Recording;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::interpretation::NilReads;

/// The content of the field `hearsay`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Hints {
    /// Only the order within each session is known.
    pub sessions_only: bool,
    /// The order of records with equal times was chosen arbitrarily.
    pub tied: bool,
    /// The values look like pairs of a key and a value, but they are not.
    pub unkeyed: bool,
    /// The result of a read that returned nil is unknown, as in Knossos.
    pub nil_reads_unknown: bool,
    /// The original log has another plausible meaning that could explain a violation.
    pub ambiguous: bool,
    /// The plausible readings of the original log have different verdicts.
    pub undecided: bool,
    /// Nanoseconds by which rounding can have moved the times.
    pub rounding_error: u64,
}

const ROUNDING_ERROR: &str = "rounding-error";

impl Hints {
    fn flags(&mut self) -> [(&'static str, &mut bool); 6] {
        [
            ("ambiguous", &mut self.ambiguous),
            ("nil-reads-unknown", &mut self.nil_reads_unknown),
            ("sessions-only", &mut self.sessions_only),
            ("tied", &mut self.tied),
            ("undecided", &mut self.undecided),
            ("unkeyed", &mut self.unkeyed),
        ]
    }

    pub(crate) fn parse(value: &Datum) -> Hints {
        let mut hints = Hints::default();
        for (name, flag) in hints.flags() {
            *flag = value.get(name) == Some(&Datum::Bool(true));
        }
        let rounding_error = value.get(ROUNDING_ERROR).and_then(Datum::as_int);
        hints.rounding_error = rounding_error.and_then(|error| u64::try_from(error).ok()).unwrap_or(0);
        hints
    }

    /// The value of the field. Returns `None` if no hint is set.
    pub fn to_datum(mut self) -> Option<Datum> {
        let set = self.flags().into_iter().filter(|(_, flag)| **flag);
        let mut entries: Vec<_> = set.map(|(name, _)| (Datum::keyword(name), Datum::Bool(true))).collect();
        if self.rounding_error > 0 {
            entries.push((Datum::keyword(ROUNDING_ERROR), Datum::Int(self.rounding_error.cast_signed())));
            entries.sort();
        }
        (!entries.is_empty()).then_some(Datum::Map(entries))
    }

    pub(crate) fn apply(self, recording: &mut Recording) {
        recording.no_real_time |= self.sessions_only;
        recording.reading.tied |= self.tied;
        recording.reading.rounding_error = recording.reading.rounding_error.max(self.rounding_error);
        recording.reading.nil_reads = self.nil_reads_unknown.then_some(NilReads::Unknown);
        let caveat = "This history was converted from an ambiguous log. Check that log to see the cause.";
        recording.reading.caveat = (self.ambiguous || self.undecided).then(|| caveat.to_owned());
        recording.reading.is_undecided = self.undecided;
    }
}

/// The field in which `hearsay convert` records what the target format cannot express.
pub const HINTS_FIELD: &str = "hearsay";
