//! Recognizes a field with the conditions of writes: earlier values of the key, their versions or tags, or
//! a flag that requires an absent key. The log need not contain a refusal.

use std::cell::OnceCell;

use super::log::{Cell, Cells, Entry, FEW, Log};
use crate::fields::marks::Mark;
use crate::fields::outcome;
use crate::meaning::absence::register_name;
use crate::meaning::conditions::require_unused_tags;
use crate::meaning::edits::Edits;
use crate::schema::expectations::is_filled;
use hearsay_history::recording::conditions::Condition;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::intern::ValueInterner;
use hearsay_history::util::hash::{PairInterner, PairMap};

/// The maximum number of fields with versions that each field of writes is compared with.
const SOURCES_MAX: usize = 8;

/// Relates the versions or tags in one field to the operations that first showed them.
#[derive(Default)]
struct Tags {
    numbers: ValueInterner,
    /// The position of an operation for each key and tag.
    owners: PairMap<u32>,
}

impl Tags {
    /// Returns `None` unless a tag stands for one value, and reads repeat the tags of other operations.
    fn new(log: &Log<'_, '_>, tagged: &mut dyn Iterator<Item = (u32, Datum)>) -> Option<Tags> {
        let mut tags = Tags::default();
        let mut of_values = PairMap::default();
        let mut consistent = 0;
        let mut inconsistent = 0;
        for (at, tag) in tagged.filter(|(at, _)| log.operations[*at as usize].is_ok()) {
            let entry = &log.entries[at as usize];
            if entry.value.is_nil() {
                continue;
            }
            let Some(writer) = log.writer(entry.key, entry.value) else { continue };
            let number = tags.numbers.number(&tag);
            let owner = *tags.owners.get_or_insert(entry.key, number.into(), at);
            let first_tag = *of_values.get_or_insert(entry.key, writer.changes.into(), number);
            let is_new_in_read = entry.is_read && owner == at && first_tag != number;
            if is_new_in_read || log.entries[owner as usize].value != entry.value {
                inconsistent += 1;
            } else {
                consistent += 1;
            }
            if inconsistent > 100 + consistent / 8 {
                return None;
            }
        }
        (consistent > inconsistent * 8).then_some(tags)
    }

    fn owner<'l, 'r>(&self, log: &'l Log<'l, 'r>, cell: &Cell<'_, '_>) -> Option<&'l Entry<'l, 'r>> {
        let at = self.owners.get(cell.entry.key, self.numbers.find(cell.value)?.into())?;
        Some(&log.entries[at as usize])
    }
}

/// The fields that hold versions or tags. They are found when they are first needed.
#[derive(Default)]
pub(super) struct Sources(OnceCell<Vec<Tags>>);

impl Sources {
    fn get(&self, log: &Log<'_, '_>) -> &[Tags] {
        self.0.get_or_init(|| {
            let mut versions = (0..)
                .zip(log.operations)
                .filter_map(|(at, it)| Some((at, Datum::Int(it.completion?.version?.cast_signed()))));
            let fields = log
                .fields()
                .filter_map(|cells| Tags::new(log, &mut cells.all.iter().map(|cell| (cell.at, cell.value.clone()))));
            Tags::new(log, &mut versions).into_iter().chain(fields).take(SOURCES_MAX).collect()
        })
    }
}

/// The position of a write, and the value that it requires.
type Requirement<'r> = (u32, &'r Datum);

/// Returns the line of a write, if the field could hold conditions.
pub(super) fn find(log: &Log<'_, '_>, cells: &Cells<'_, '_>, sources: &Sources) -> Option<u32> {
    let filled = without_placeholders(log, cells);
    let cells = filled.as_ref().unwrap_or(cells);
    let writes = writes(cells);
    let line = writes.last()?.entry.operation.invocation.line;
    if are_flags(cells) {
        return (is_of_writes(cells) && marks_creations(log, &writes)).then_some(line);
    }

    let is_doubtful = cells.are_common() && writes.len() <= 2 * FEW && cells.describes_requests();
    let is_plausible = || requirements(log, cells, &writes, sources).is_some() || are_tokens(log, cells, &writes);
    (!is_doubtful && is_plausible()).then_some(line)
}

pub(super) fn apply<'r>(log: &Log<'_, 'r>, cells: &Cells<'_, 'r>, sources: &Sources, edits: &mut Edits<'r>) {
    let filled = without_placeholders(log, cells);
    let cells = filled.as_ref().unwrap_or(cells);
    let writes = writes(cells);
    let found = match are_flags(cells) {
        true => Some(writes.iter().filter(|cell| is_set(cell)).map(|cell| (cell.at, &Datum::Nil)).collect()),
        false => requirements(log, cells, &writes, sources),
    };
    let found = found.unwrap_or_default();
    for (at, value) in &found {
        Condition::Value(*value).attach(edits.record(log.operations[*at as usize].invocation));
    }

    let is_opaque =
        |cell: &&&Cell<'_, '_>| is_set(cell) && found.binary_search_by_key(&cell.at, |(at, _)| *at).is_err();
    let opaque: Vec<_> = writes.iter().filter(is_opaque).map(|cell| (cell.entry.operation, cell.value)).collect();
    require_unused_tags(log.operations, &opaque, edits);
}

/// Removes the words that stand for "no condition", or returns `None` if the field has none.
///
/// A condition refers to one state of a key. A placeholder such as `none` or `any` is not a written value, and it
/// accompanies several states: those that reads return, an absent key, or those that many writes replace.
fn without_placeholders<'l, 'r>(log: &Log<'_, '_>, cells: &Cells<'l, 'r>) -> Option<Cells<'l, 'r>> {
    #[derive(Clone, Default)]
    struct Uses<'r> {
        first_result: Option<&'r Datum>,
        has_other_results: bool,
        has_creation: bool,
        overwrites: usize,
        is_written: bool,
    }

    let is_word =
        |value: &Datum| value.as_name().is_some_and(|text| !text.contains(|letter: char| letter.is_ascii_digit()));
    if are_flags(cells) || !cells.values.values().iter().any(is_word) {
        return None;
    }
    let mut all = vec![Uses::default(); cells.distinct()];
    for cell in cells.all.iter().filter(|cell| is_word(cell.value) && cell.entry.operation.is_ok()) {
        let uses = &mut all[cell.number as usize];
        uses.is_written |= log.writer(cell.entry.key, cell.value).is_some();
        if cell.entry.is_read {
            uses.has_other_results |= *uses.first_result.get_or_insert(cell.entry.value) != cell.entry.value;
        } else if cell.entry.previous.is_nil() {
            uses.has_creation = true;
        } else {
            uses.overwrites += 1;
        }
    }

    let is_placeholder = |uses: &Uses<'_>| {
        let has_several_states =
            uses.has_other_results || uses.overwrites > FEW || (uses.has_creation && uses.first_result.is_some());
        has_several_states && !uses.is_written
    };
    let others = cells.all.iter().filter(|cell| !is_placeholder(&all[cell.number as usize]));
    all.iter().any(is_placeholder).then(|| Cells { all: others.copied().collect(), ..*cells })
}

/// Returns the cells of the successful writes and deletes that have no known condition.
fn writes<'c, 'l, 'r>(cells: &'c Cells<'l, 'r>) -> Vec<&'c Cell<'l, 'r>> {
    let is_plain = |cell: &&Cell<'_, '_>| {
        let operation = cell.entry.operation;
        // A write that creates its key has nothing to refer to.
        let is_filler = || !is_filled(cell.value) && (cell.entry.previous.is_nil() || *cell.value != Datum::Int(0));
        !cell.entry.is_read
            && operation.is_ok()
            && matches!(register_name(operation), Some("put" | "delete"))
            && Mark::Expected.of(operation).or(Mark::ExpectedVersion.of(operation)).is_none()
            && !is_filler()
    };
    cells.all.iter().filter(is_plain).collect()
}

fn are_flags(cells: &Cells<'_, '_>) -> bool {
    cells.are_all(|value| {
        value.as_int().is_none() && outcome::flag(value).is_some() && value.as_name().is_none_or(|text| text.len() > 1)
    })
}

fn is_set(cell: &Cell<'_, '_>) -> bool {
    cell.value.as_int().is_some() || outcome::flag(cell.value) != Some(false)
}

fn is_of_writes(cells: &Cells<'_, '_>) -> bool {
    !cells.all.iter().any(|cell| cell.entry.is_read && is_filled(cell.value))
}

/// Whether a flag is set in every write that creates a key, and in few of the others.
fn marks_creations(log: &Log<'_, '_>, writes: &[&Cell<'_, '_>]) -> bool {
    let (creating, others): (Vec<&Cell<'_, '_>>, Vec<_>) =
        writes.iter().copied().filter(|cell| is_set(cell)).partition(|cell| cell.entry.previous.is_nil());
    let all = || log.entries.iter().filter(|entry| !entry.is_read && entry.operation.is_ok() && !entry.value.is_nil());
    (creating.len() > others.len() || (!creating.is_empty() && all().count() > FEW * others.len()))
        && creating.len() == all().filter(|entry| entry.previous.is_nil()).count()
        && all().count() >= creating.len() + 2 * others.len()
}

/// Returns the values that the cells refer to, if most of them refer to an earlier state of their key.
fn requirements<'l, 'r>(
    log: &'l Log<'l, 'r>,
    cells: &Cells<'_, '_>,
    writes: &[&Cell<'_, '_>],
    sources: &Sources,
) -> Option<Vec<Requirement<'r>>> {
    let resolve = |owner: &dyn Fn(&Cell<'_, '_>) -> Option<&'l Entry<'l, 'r>>| {
        let is_earlier = |owner: &Entry<'_, '_>, cell: &Cell<'_, '_>| {
            owner.value != cell.entry.value && Some(owner.operation.began) < cell.entry.operation.ended
        };
        let found: Vec<Requirement<'r>> = writes
            .iter()
            .filter_map(|cell| Some((cell.at, owner(cell).filter(|it| is_earlier(it, cell))?.value)))
            .collect();
        let current = found.iter().filter(|(at, value)| log.entries[*at as usize].previous == *value).count();
        // Small numbers equal an old value by chance, but rarely the current one.
        let exceeds_chance = !cells.are_common()
            || current * 2 > writes.len()
            || (current > 0 && (writes.len() <= FEW || cells.distinct() * FEW >= writes.len()));
        (found.len() * 4 > writes.len() * 3 && exceeds_chance).then_some(found)
    };

    if is_of_writes(cells) {
        let by_tag = || sources.get(log).iter().find_map(|tags| resolve(&|cell| tags.owner(log, cell)));
        return resolve(&|cell| log.writer(cell.entry.key, cell.value)).or_else(by_tag);
    }

    // Writes may send the tag that reads return in the same field. Unlike the ID of a trace, such a tag is
    // shared by the writes that compete for it.
    let mut users = PairMap::default();
    let is_shared = |cell: &&Cell<'_, '_>| {
        *users.get_or_insert(cell.entry.key, cell.number.into(), cell.entry.process) != cell.entry.process
    };
    if cells.distinct() == cells.all.len() || cells.depend_on(&|entry| entry.key) || !writes.iter().any(is_shared) {
        return None;
    }
    let reads = cells.all.iter().filter(|cell| cell.entry.is_read);
    let tags = Tags::new(log, &mut reads.map(|cell| (cell.at, cell.value.clone())))?;
    resolve(&|cell| tags.owner(log, cell))
}

/// Whether the cells behave like tags that the log shows nowhere else: most overwrites have one, no write
/// that creates a key has one, and a few of them repeat.
fn are_tokens(log: &Log<'_, '_>, cells: &Cells<'_, '_>, writes: &[&Cell<'_, '_>]) -> bool {
    let is_token = |cell: &&Cell<'_, '_>| {
        cell.entry.changes > 0
            && cell.value.as_name().is_none_or(|text| text.contains(|letter: char| letter.is_ascii_digit()))
    };
    if !is_of_writes(cells)
        || writes.iter().filter(|cell| is_token(cell)).count() * 10 <= writes.len() * 9
        || cells.are_all(|value| !is_filled(value))
    {
        return false;
    }

    let mut tokens = PairInterner::default();
    let distinct = writes.iter().filter(|cell| tokens.number(cell.entry.key, cell.number.into()).1).count();
    let mut highest = PairMap::default();
    let falls = |cell: &&&Cell<'_, '_>| {
        let highest = highest.get_or_insert(cell.entry.key, 0, 0);
        cell.value.as_int().is_some_and(|number| number < std::mem::replace(highest, number).max(1))
    };
    let overwrites =
        || log.entries.iter().filter(|entry| !entry.is_read && entry.operation.is_ok() && entry.changes > 0).count();
    (distinct + 1..=distinct * 2 + 1).contains(&writes.len())
        && writes.iter().filter(falls).count() * 8 < writes.len()
        && writes.len() * 2 > overwrites()
}
