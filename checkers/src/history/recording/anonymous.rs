//! Operations without a process: which completion belongs to which invocation.
//!
//! Function, key and value say it. A completion has the value of its invocation, but for what was read: there an invocation
//! has `nil` (`:read nil`, `[:r :x nil]`, `[key nil]`). Invocations that say the same are told apart by nothing, so the oldest
//! is completed first; of equal operations that is the order under which most histories fit. Where the others began at another
//! moment in real time, the operation is *unsure*, and may have begun as early as the oldest of them.
//!
//! A completion that fits several different invocations is a mistake of the file if it is ok. One that failed, or is not known
//! to have happened, leaves all of them open: each may have happened.

use std::collections::{BTreeMap, VecDeque};

use super::Record;
use super::datum::Datum;
use super::pairing::PairingError;
use crate::history::event::EventType;
use crate::util::text;

/// What an invocation says: function, key and value.
type Said<'r> = (&'r str, Option<&'r Datum>, &'r Datum);

/// Open operations that say the same.
#[derive(Debug)]
struct Alike<'r> {
    said: Said<'r>,
    /// Positions in the operations, the oldest first, with the lines of their invocations.
    open: VecDeque<(u32, u32)>,
    /// Position in the recording from which on one of them was open all the time.
    earliest: u32,
    /// Something ended between the beginnings of two of them.
    apart: bool,
}

/// The open operations without a process.
#[derive(Debug, Default)]
pub(super) struct Unnamed<'r> {
    alike: Vec<Alike<'r>>,
    /// Where in that list; and places that are free.
    places: BTreeMap<Said<'r>, usize>,
    free: Vec<usize>,
    /// Position of the last completion of any process.
    pub(super) last_ended: u32,
    pub(super) any_begun: bool,
}

/// Which operation a completion ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ends {
    /// This one; it may have begun as early as that, if that is unsure.
    One { operation: u32, earliest: Option<u32> },
    /// One of several, which all stay open.
    Any,
    /// None that is open.
    Nothing,
}

impl<'r> Unnamed<'r> {
    /// Something ended, of whatever process.
    pub(super) fn ended(&mut self, position: u32) {
        self.last_ended = position;
    }

    pub(super) fn begin(&mut self, record: &'r Record, operation: u32, position: u32) {
        self.any_begun = true;
        let said = (record.f.as_ref(), record.key.as_ref(), &record.value);
        let place = *self.places.entry(said).or_insert_with(|| {
            let new = Alike { said, open: VecDeque::new(), earliest: position, apart: false };
            match self.free.pop() {
                Some(place) => {
                    self.alike[place] = new;
                    place
                }
                None => {
                    self.alike.push(new);
                    self.alike.len() - 1
                }
            }
        });
        let alike = &mut self.alike[place];
        alike.apart |= self.last_ended > alike.earliest;
        alike.open.push_back((operation, record.line));
    }

    /// Finds the operation that a record completes.
    ///
    /// # Errors
    /// It could be one of several that did different things.
    pub(super) fn end(&mut self, record: &Record) -> Result<Ends, PairingError> {
        let place = match self.asked(record) {
            Some(place) => place,
            None => {
                let may_be = |(f, key, _): &Said<'_>| {
                    *f == record.f.as_ref() && (record.key.is_none() || key.is_none() || *key == record.key.as_ref())
                };
                let of_f: Vec<usize> =
                    self.places.iter().filter(|(said, _)| may_be(said)).map(|(_, place)| *place).collect();
                let fits = |place: &usize| fits(self.alike[*place].said.2, &record.value);
                let fitting: Vec<usize> = of_f.iter().copied().filter(fits).collect();
                match (fitting.as_slice(), of_f.as_slice()) {
                    ([only], _) | ([], [only]) => *only,
                    (_, []) => return Ok(Ends::Nothing),
                    _ if record.kind != EventType::Ok => return Ok(Ends::Any),
                    ([], several) | (several, _) => return Err(self.several(record, several)),
                }
            }
        };
        let alike = &mut self.alike[place];
        let (operation, _) = alike.open.pop_front().expect("what is kept has an open operation");
        let earliest = alike.apart.then_some(alike.earliest);
        if alike.open.is_empty() {
            self.places.remove(&alike.said);
            self.free.push(place);
        }
        Ok(Ends::One { operation, earliest })
    }

    /// Where the open operations are that asked for exactly this.
    fn asked(&self, record: &Record) -> Option<usize> {
        let places: &BTreeMap<Said<'_>, usize> = &self.places;
        let find = |value: &Datum| places.get(&(record.f.as_ref(), record.key.as_ref(), value)).copied();
        find(&record.value).or_else(|| find(&Datum::Nil)).or_else(|| find(&unread(&record.value)))
    }

    fn several(&self, record: &Record, several: &[usize]) -> PairingError {
        let mut lines: Vec<u32> =
            several.iter().flat_map(|place| self.alike[*place].open.iter().map(|(_, line)| *line)).collect();
        lines.sort_unstable();
        let count = lines.len();
        let lines: Vec<String> = lines.iter().take(4).map(ToString::to_string).collect();
        let lines = if count > lines.len() { format!("{} and others", lines.join(", ")) } else { text::listed(&lines) };
        let problem = format!(
            "this record could complete any of {count} {} operations in flight (lines {lines}); give each operation a \
             process, or repeat the invocation's value in its completion",
            record.f
        );
        PairingError { line: record.line, problem }
    }
}

/// A value as its invocation has it, if it is a list of micro-operations or a pair of a key and what was read.
fn unread(value: &Datum) -> Datum {
    let without = |item: &Datum| match item.as_list() {
        Some([f, key, _]) if matches!(f.as_name(), Some("r" | "read")) => {
            Datum::List(vec![f.clone(), key.clone(), Datum::Nil])
        }
        _ => item.clone(),
    };
    match value.as_list() {
        Some([key, _]) if key.as_list().is_none() => Datum::List(vec![key.clone(), Datum::Nil]),
        Some(items) => Datum::List(items.iter().map(without).collect()),
        None => value.clone(),
    }
}

/// Whether a completion may have this value if its invocation asked for that: `nil` is what was not known yet.
fn fits(asked: &Datum, value: &Datum) -> bool {
    match (asked, value) {
        (Datum::Nil, _) => true,
        (Datum::List(asked), Datum::List(value)) => {
            asked.len() == value.len() && asked.iter().zip(value).all(|(asked, value)| fits(asked, value))
        }
        _ => asked == value,
    }
}
