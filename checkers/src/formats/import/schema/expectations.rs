//! Finds the field in which a write names the value or the version that it expects. Without that
//! field, a write that ignored its condition would pass.

use std::collections::BTreeMap;

use super::mapping::{Mapping, Use};
use super::profile::Sample;
use crate::formats::import::fields::functions;
use crate::formats::import::fields::roles::{FieldMap, Role};
use crate::formats::import::fields::row::{Fields, Row};
use crate::formats::import::fields::synonyms::{IN_REGISTERS, standard_name};
use crate::history::recording::datum::Datum;

/// The maximum number of fields without a role that are compared with each other.
const CANDIDATES_MAX: usize = 8;
const VALUE_ROLES: [Role; 3] = [Role::Value, Role::Input, Role::Result];

/// Returns a cell unless it is empty or a default.
fn filled(row: &Row, field: usize) -> Option<&Datum> {
    row.get(field)
        .filter(|value| !matches!(value, Datum::Nil | Datum::Bool(_) | Datum::Int(..=0)) && value.as_name() != Some(""))
}

/// Binds a field that only writes fill, if it repeats the values or versions of earlier operations.
pub(crate) fn bind(mapping: &mut Mapping, fields: &Fields, sample: &Sample, map: &FieldMap) {
    let is_assigned = |role: Role| mapping.has(role) || map.has(role);
    if !mapping.synonyms.is_enabled || is_assigned(Role::Expected) || is_assigned(Role::ExpectedVersion) {
        return;
    }
    let is_free =
        |field: &usize| mapping.uses[*field] == Use::Leftover && !super::audit::is_metadata(&fields.all[*field]);
    // A version inside a request, as in Porcupine's `Input.Version`, may be a condition too.
    let is_sent = |field: &usize| !map.has(Role::Version) && fields.is_in_request(*field);
    let candidates: Vec<usize> =
        mapping.fields(Role::Version).filter(is_sent).chain((0..mapping.uses.len()).filter(is_free)).collect();
    if candidates.is_empty() {
        return;
    }

    let name = |row: &Row| standard_name(IN_REGISTERS, functions::base(mapping.function(row)));
    let (writes, others): (Vec<&Row>, Vec<&Row>) =
        sample.rows.iter().partition(|row| name(row).is_some_and(|f| f != "get"));
    let (only_in_writes, in_reads): (Vec<usize>, Vec<usize>) =
        candidates.iter().partition(|field| others.iter().all(|row| filled(row, **field).is_none()));
    let values: Vec<usize> = VALUE_ROLES.iter().flat_map(|role| mapping.fields(*role)).collect();
    let versions: Vec<usize> = mapping.fields(Role::Version).chain(in_reads).take(CANDIDATES_MAX).collect();

    let keys: Vec<usize> = mapping.fields(Role::Key).collect();
    let key = |row: &Row| keys.iter().map(|part| row.get(*part).cloned()).collect::<Vec<_>>();
    let value = |row: &Row| values.iter().find_map(|field| filled(row, *field)).cloned();
    // Whether the field mostly repeats the `sources` of operations that had another value.
    let repeats = |field: usize, sources: &[usize]| {
        let cells = sample.rows.iter().flat_map(|row| sources.iter().map(move |source| (row, filled(row, *source))));
        let seen: BTreeMap<_, _> =
            cells.filter(|(_, cell)| cell.is_some()).map(|(row, cell)| ((key(row), cell), value(row))).collect();
        let (mut all, mut found, mut own) = (0, 0, 0);
        for row in writes.iter().filter(|row| filled(row, field).is_some()) {
            let source = seen.get(&(key(row), filled(row, field)));
            all += 1;
            found += usize::from(source.is_some());
            own += usize::from(source == Some(&value(row)));
        }
        own * 2 <= found
            && (if is_sent(&field) && mapping.uses[field] != Use::Leftover { true } else { found * 4 > all * 3 })
    };

    let found = only_in_writes.into_iter().take(CANDIDATES_MAX).find_map(|field| {
        let version = versions.iter().copied().find(|version| *version != field && repeats(field, &[*version]));
        (version.is_some() || (is_free(&field) && repeats(field, &values))).then_some((field, version))
    });
    let Some((field, version)) = found else { return };
    mapping.is_condition_guessed = mapping.uses[field] == Use::Leftover;
    mapping.bind(field, if version.is_some() { Role::ExpectedVersion } else { Role::Expected });
    if let Some(version) = version.filter(|_| !mapping.has(Role::Version) && !map.has(Role::Version)) {
        mapping.bind(version, Role::Version);
    }
}
