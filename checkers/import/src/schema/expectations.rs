//! Finds the field in which a write states its condition, whatever that field is called. Without it,
//! a write that ignored its condition would pass.

use std::collections::{BTreeMap, BTreeSet};

use super::audit::{is_metadata, names_status};
use super::flatten;
use super::mapping::{Mapping, Use, names_failure};
use super::profile::Sample;
use crate::fields::reply::{Cause, text_of};
use crate::fields::roles::{FieldMap, Role};
use crate::fields::row::{Field, Fields, Row};
use crate::fields::synonyms::{IN_REGISTERS, standard_name};
use crate::fields::{functions, numbers, outcome};
use hearsay_history::recording::datum::Datum;

/// The maximum number of fields without a role that are compared with each other.
const CANDIDATES_MAX: usize = 8;

/// Whether a cell is neither empty nor a default.
pub(crate) fn is_filled(value: &Datum) -> bool {
    let is_false = |text: &str| numbers::is_nil(text) || text.eq_ignore_ascii_case("false");
    !matches!(value, Datum::Nil | Datum::Bool(false) | Datum::Int(..=0)) && !value.as_name().is_some_and(is_false)
}

/// Whether a flag requires an absent key when it is false.
pub(super) fn allows_overwrite(field: &Field) -> bool {
    matches!(field.word.as_str(), "overwrite" | "prev-exist")
}

fn filled(row: &Row, field: usize) -> Option<&Datum> {
    row.get(field).filter(|value| is_filled(value))
}

/// Gives a role to the fields that only writes fill, if their values behave like conditions.
pub(crate) fn bind(mapping: &mut Mapping, fields: &Fields, sample: &Sample, map: &FieldMap) {
    let has_other_use = |field: &Field| is_metadata(field) || names_status(field) || names_failure(field);
    let is_free = |field: &usize| mapping.uses[*field] == Use::Leftover && !has_other_use(&fields.all[*field]);
    let free: Vec<usize> = (0..mapping.uses.len()).filter(is_free).collect();
    // A version inside a request, as in Porcupine's `Input.Version`, may be a condition too.
    let sent = mapping.fields(Role::Version).find(|field| !map.has(Role::Version) && fields.is_in_request(*field));
    let expected = if map.has(Role::Expected) { None } else { mapping.fields(Role::Expected).next() };
    if !mapping.synonyms.is_enabled || (free.is_empty() && sent.or(expected).is_none()) {
        return;
    }

    let rows = Rows::new(mapping, sample);
    let is_only_in_writes = |field: &usize| rows.others.iter().all(|row| filled(row, *field).is_none());
    let (mut candidates, in_reads): (Vec<usize>, Vec<usize>) = free.into_iter().partition(is_only_in_writes);
    candidates.truncate(CANDIDATES_MAX);
    let has_conditions = mapping.has(Role::ExpectedVersion);
    let of_writes = if has_conditions { &candidates[..] } else { &[] };
    let versions: Vec<usize> = mapping
        .fields(Role::Version)
        .chain(in_reads.into_iter().chain(of_writes.iter().copied()).filter(|it| rows.identifies_values(*it)))
        .take(CANDIDATES_MAX)
        .collect();
    let source = |field: usize, fits: fn(Overlap) -> bool| {
        Some((field, *versions.iter().find(|it| **it != field && fits(rows.overlap(field, &[**it])))?))
    };
    let is_open = |role: Role| !mapping.has(role) && !map.has(role);

    let named =
        sent.filter(is_only_in_writes).and_then(|field| source(field, |overlap| overlap.own * 2 <= overlap.found));
    let has_no_values = |field: &usize| rows.overlap(*field, &rows.values).found == 0;
    let named = named.or_else(|| source(expected.filter(has_no_values)?, Overlap::is_condition));
    let guessed = || {
        candidates
            .iter()
            .filter(|it| is_open(Role::Expected) && !rows.is_measurement(**it))
            .find_map(|it| source(*it, Overlap::is_condition))
    };

    let mut roles = Vec::new();
    if is_open(Role::ExpectedVersion)
        && let Some((field, version)) = named.or_else(guessed)
    {
        roles.push((field, Role::ExpectedVersion));
        roles.extend(is_open(Role::Version).then_some((version, Role::Version)));
    } else if is_open(Role::Version)
        && let Some(field) = mapping.fields(Role::ExpectedVersion).next()
    {
        roles.extend(
            source(field, |overlap| overlap.found * 2 > overlap.all).map(|(_, version)| (version, Role::Version)),
        );
    } else if is_open(Role::Expected) && is_open(Role::ExpectedVersion) {
        let is_flag = |field: usize| sample.profile(field).all(sample.profile(field).flags);
        let field = candidates.iter().find(|field| {
            !is_flag(**field) && !rows.is_measurement(**field) && rows.overlap(**field, &rows.values).is_condition()
        });
        roles.extend(field.map(|field| (*field, Role::Expected)));
    }
    candidates.retain(|field| roles.iter().all(|(bound, _)| bound != field));
    let marks_creations = |field: usize| match allows_overwrite(&fields.all[field]) {
        true => rows.writes.iter().any(|row| row.get(field).and_then(outcome::flag) == Some(false)),
        false => rows.marks_creations(field),
    };
    let flag = candidates.iter().find(|field| is_open(Role::IfAbsent) && marks_creations(**field));
    roles.extend(flag.map(|field| (*field, Role::IfAbsent)));

    if roles.is_empty() && [Role::Expected, Role::ExpectedVersion, Role::IfAbsent].into_iter().all(is_open) {
        let unread = candidates.into_iter().find(|field| rows.may_hold_conditions(*field, &fields.all[*field].word));
        mapping.unread_conditions = unread.map(|field| fields.all[field].name.to_string());
    }

    for (field, role) in roles {
        mapping.is_condition_guessed |= role != Role::Version && mapping.uses[field] == Use::Leftover;
        mapping.is_version_guessed |= role == Role::Version && mapping.is_condition_guessed;
        mapping.bind(field, role);
    }
}

/// Counts of the writes that fill a field.
#[derive(Clone, Copy, Default)]
struct Overlap {
    all: usize,
    /// The writes whose cell appears in another field of some operation on the same key.
    found: usize,
    /// The writes for which that operation has the written value.
    own: usize,
}

impl Overlap {
    /// Whether the field mostly refers to other values of the key.
    fn is_condition(self) -> bool {
        self.found * 4 > self.all * 3 && self.own * 2 <= self.found
    }
}

/// The sampled rows.
struct Rows<'s> {
    mapping: &'s Mapping,
    all: &'s [Row],
    /// The writes and deletes.
    writes: Vec<&'s Row>,
    others: Vec<&'s Row>,
    /// The fields that hold values.
    values: Vec<usize>,
}

impl<'s> Rows<'s> {
    fn new(mapping: &'s Mapping, sample: &'s Sample) -> Rows<'s> {
        let is_write = |row: &&Row| match mapping.function(row) {
            // Porcupine's operations have codes in place of names.
            "" => mapping.fields(Role::Input).any(|field| filled(row, field).is_some()),
            f => standard_name(IN_REGISTERS, functions::base(f)).is_some_and(|f| f != "get"),
        };
        let (writes, others) = sample.rows.iter().partition(is_write);
        let values = [Role::Value, Role::Input, Role::Result].into_iter().flat_map(|role| mapping.fields(role));
        Rows { mapping, all: &sample.rows, writes, others, values: values.collect() }
    }

    fn key(&self, row: &'s Row) -> Vec<Option<&'s Datum>> {
        self.mapping.fields(Role::Key).map(|part| row.get(part)).collect()
    }

    /// Compares a field of the writes with the `sources` of all operations.
    fn overlap(&self, field: usize, sources: &[usize]) -> Overlap {
        let value = |row: &'s Row| self.values.iter().find_map(|field| filled(row, *field));
        let mut seen = BTreeMap::new();
        for row in self.writes.iter().chain(&self.others) {
            seen.extend(sources.iter().filter_map(|source| Some(((self.key(row), filled(row, *source)?), value(row)))));
        }

        let mut overlap = Overlap::default();
        for (row, cell) in self.writes.iter().filter_map(|row| Some((row, filled(row, field)?))) {
            let source = if matches!(cell, Datum::Bool(_)) { None } else { seen.get(&(self.key(row), cell)) };
            overlap.all += 1;
            overlap.found += usize::from(source.is_some());
            overlap.own += usize::from(source == Some(&value(row)));
        }
        overlap
    }

    /// Whether a field could hold versions: each of its cells accompanies one value of the key, and reads
    /// repeat the cells of writes. A request number or a latency does neither.
    fn identifies_values(&self, field: usize) -> bool {
        let distinct: BTreeSet<_> =
            self.all.iter().filter_map(|row| row.get(field).filter(|it| !it.is_nil())).collect();
        if distinct.len() == self.all.len() && !self.others.is_empty() {
            return false;
        }

        let tagged = |row: &&'s Row| {
            Some((self.key(row), filled(row, field)?, self.values.iter().find_map(|it| filled(row, *it))?))
        };
        let mut values = BTreeMap::new();
        let mut written = BTreeSet::new();
        let mut fits = Vec::new();
        for (key, tag, value) in self.writes.iter().filter(|row| !self.is_unsuccessful(row)).filter_map(tagged) {
            written.insert((key.clone(), value));
            fits.push(*values.entry((key, tag)).or_insert(value) == value);
        }
        let writes = fits.len();
        for (key, tag, value) in self.others.iter().filter_map(tagged) {
            let is_new = !values.contains_key(&(key.clone(), tag)) && written.contains(&(key.clone(), value));
            fits.push(*values.entry((key, tag)).or_insert(value) == value && !is_new);
        }
        let misfits = |part: &[bool]| part.iter().filter(|fits| !**fits).count();
        misfits(&fits[..writes]) * 3 <= writes && misfits(&fits[writes..]) * 4 <= fits.len() - writes
    }

    /// Whether a field of plain writes has numbers such as sizes, which equal values or versions by chance.
    /// They repeat often, or the first operation on most keys has one.
    fn is_measurement(&self, field: usize) -> bool {
        let with_number = |row: &&&Row| filled(row, field).is_some_and(|cell| cell.as_int().is_some());
        let writes: Vec<&Row> = self.writes.iter().filter(with_number).copied().collect();
        let is_conditional = |row: &&Row| {
            functions::is_cas(self.mapping.function(row))
                || self.states(row, Cause::may_observe)
                || self.has_no_effect(row)
        };
        if writes.is_empty() || writes.iter().any(is_conditional) {
            return false;
        }

        let distinct: BTreeSet<_> = writes.iter().map(|row| (self.key(row), row.get(field))).collect();
        let first_rows: BTreeMap<_, _> = self.all.iter().rev().map(|row| (self.key(row), row)).collect();
        distinct.len() * 2 < writes.len() || first_rows.values().filter(with_number).count() * 2 >= first_rows.len()
    }

    fn is_unsuccessful(&self, row: &Row) -> bool {
        let mut statuses = self.mapping.fields(Role::Outcome).filter_map(|field| outcome::of_status(row.get(field)?));
        let mut errors = self.mapping.fields(Role::Error).filter_map(|field| outcome::of_error(row.get(field)?));
        statuses.any(|signal| !signal.is_success()) || errors.next().is_some() || self.has_no_effect(row)
    }

    /// Whether a flag or a count says that the write changed nothing.
    fn has_no_effect(&self, row: &Row) -> bool {
        let mut replies =
            [Role::Applied, Role::Result, Role::Outcome].into_iter().flat_map(|role| self.mapping.fields(role));
        replies.any(|field| row.get(field).and_then(outcome::effect) == Some(false))
    }

    /// Whether the field is a flag of writes that seem to need an absent key: some of them were
    /// refused, and few of them overwrote a key.
    fn marks_creations(&self, field: usize) -> bool {
        let (flagged, plain): (Vec<&Row>, Vec<&Row>) = self.writes.iter().partition(|row| filled(row, field).is_some());
        let deletes = plain.iter().filter(|row| functions::is_delete(self.mapping.function(row))).count();
        let keys: BTreeSet<_> = flagged.iter().map(|row| self.key(row)).collect();
        let is_constant = flagged.iter().all(|row| row.get(field) == flagged[0].get(field));

        let has_reply = |row: &Row| {
            let mut replies = self.mapping.fields(Role::Result).chain(self.mapping.fields(Role::Applied));
            replies.any(|field| filled(row, field).is_some())
        };
        let expects_reply = flagged.iter().any(|row| has_reply(row));
        let is_refused = |row: &Row| self.states(row, Cause::may_observe) || (expects_reply && !has_reply(row));
        let refused = flagged.iter().filter(|row| is_constant && is_refused(row)).count();
        let may_expire = self.mapping.has(Role::Ttl) && refused * 4 > flagged.len();
        let names_role = flagged.first().and_then(|row| flatten::role(row.get(field)?)) == Some(Role::IfAbsent);
        (is_constant && names_role)
            || (refused > 0 && (may_expire || flagged.len() - refused <= 2 * (keys.len() + deletes)))
    }

    /// Whether a field of plain writes is called a condition, or accompanies all their refusals.
    fn may_hold_conditions(&self, field: usize, name: &str) -> bool {
        let has = |row: &&Row| row.get(field).is_some_and(|cell| !cell.is_nil() && cell.as_name() != Some(""));
        let plain = self.writes.iter().copied().filter(|row| functions::is_write(self.mapping.function(row)));
        let (with, without): (Vec<&Row>, Vec<&Row>) = plain.partition(has);
        let any = |rows: &[&Row], fits: fn(Cause) -> bool| rows.iter().any(|row| self.states(row, fits));

        let is_named = functions::is_cas(name) || name.split('-').any(|word| word == "condition");
        let is_refused = any(&with, Cause::is_refusal) || (!without.is_empty() && any(&with, Cause::may_observe));
        // A field that only failed writes fill describes the error.
        with.iter().any(|row| !self.states(row, Cause::may_observe))
            && !self.others.iter().any(has)
            && (is_named || (is_refused && !any(&without, Cause::may_observe)))
    }

    /// Whether a status or an error of the row states such a cause.
    fn states(&self, row: &Row, fits: fn(Cause) -> bool) -> bool {
        let statuses = self.mapping.fields(Role::Outcome).chain(self.mapping.fields(Role::Error));
        let mut texts = statuses.filter_map(|field| filled(row, field)).filter(|it| outcome::flag(it).is_none());
        texts.any(|status| fits(Cause::of_text(&text_of(status))))
    }
}
