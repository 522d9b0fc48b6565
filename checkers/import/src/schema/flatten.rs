//! Expands objects that wrap the fields of an operation, such as Porcupine's `Input` and `Output`,
//! into dotted fields.

use std::collections::BTreeMap;

use crate::fields::roles::{FieldMap, Role, normalize, suggested_role};
use crate::fields::row::{Cell, Field, Fields, Row};
use crate::source::Parsed;
use hearsay_history::recording::datum::Datum;

/// The number of entry names whose role is cached.
const ENTRY_NAMES_MAX: usize = 1024;

/// Decides which fields are wrappers and which hold an object as data.
#[derive(Debug)]
pub(crate) struct Nesting {
    map: FieldMap,
    /// Whether the `value` field holds objects. An object in a result field is then data, too.
    values_are_objects: bool,
    /// For each field, whether it can be a wrapper.
    candidates: Vec<bool>,
    /// For each field, whether an earlier row used it as a wrapper.
    wrappers: Vec<bool>,
    /// For the entries of other objects, whether the name is that of a condition.
    entry_names: BTreeMap<Datum, bool>,
}

/// Returns the role that the name of an entry suggests.
pub(super) fn role(name: &Datum) -> Option<Role> {
    Some(suggested_role(&normalize(name.as_name()?))?.0)
}

fn names_condition(name: &Datum, known: &mut BTreeMap<Datum, bool>) -> bool {
    if known.len() > ENTRY_NAMES_MAX {
        known.clear();
    }
    *known.entry(name.clone()).or_insert_with(|| matches!(role(name), Some(Role::ExpectedVersion | Role::IfAbsent)))
}

impl Nesting {
    pub(crate) fn new(map: &FieldMap, fields: &Fields, sample: &mut dyn Iterator<Item = &Row>) -> Nesting {
        let is_object = |cell: &Cell| {
            let field = &fields.all[cell.field];
            let role = map.role_of(&field.name).or(field.suggested.map(|(role, _)| role));
            role == Some(Role::Value) && cell.value.entries().is_some()
        };
        let values_are_objects = sample.flat_map(|row| &row.cells).any(is_object);
        Nesting {
            map: map.clone(),
            values_are_objects,
            candidates: Vec::new(),
            wrappers: Vec::new(),
            entry_names: BTreeMap::new(),
        }
    }

    /// Whether `--map` names a field inside this field.
    fn is_mapped_into(&self, field: &Field) -> bool {
        let prefix = format!("{}.", field.name.to_ascii_lowercase());
        self.map.fields().any(|name| name.to_ascii_lowercase().starts_with(&prefix))
    }

    fn is_candidate(&self, field: &Field) -> bool {
        let by_name = match field.suggested {
            Some((Role::Function | Role::Input, _)) => true,
            Some((Role::Result, _)) => !self.values_are_objects,
            _ => matches!(field.word.as_str(), "request" | "req" | "params" | "resp" | "reply"),
        };
        self.is_mapped_into(field) || (by_name && field.parent.is_none() && self.map.role_of(&field.name).is_none())
    }

    /// Replaces each wrapper in the row with its entries.
    pub(crate) fn expand(&mut self, row: &mut Row, fields: &mut Fields) -> Parsed<()> {
        let Some(mut position) = row.cells.iter().position(|cell| matches!(cell.value, Datum::Map(_))) else {
            return Ok(());
        };

        while let Some(cell) = row.cells.get_mut(position) {
            position += 1;
            let Datum::Map(entries) = &mut cell.value else { continue };
            let parent = cell.field;
            let at = cell.at;
            for field in &fields.all[self.candidates.len()..] {
                self.candidates.push(self.is_candidate(field));
                self.wrappers.push(self.is_mapped_into(field));
            }

            let names_role = |(name, _): &(Datum, Datum)| {
                matches!(role(name), Some(Role::Function | Role::Key | Role::Value | Role::Outcome | Role::Error))
            };
            // A known wrapper stays a wrapper when it is empty, as Go writes a structure without
            // set fields.
            if !self.candidates[parent]
                || !(self.wrappers[parent] || entries.iter().any(names_role))
                || entries.iter().any(|(name, _)| name.as_name().is_none())
            {
                // An object that is not data, such as the headers, may still hold a condition.
                let field = &fields.all[parent];
                if field.suggested.is_none() && self.map.role_of(&field.name).is_none() {
                    let conditions = entries.extract_if(.., |(name, _)| names_condition(name, &mut self.entry_names));
                    for (name, value) in conditions.collect::<Vec<_>>() {
                        let field = fields.nested(parent, name.as_name().unwrap_or_default(), at)?;
                        row.cells.insert(position, Cell { field, at, value });
                    }
                }
                continue;
            }

            self.wrappers[parent] = true;
            let entries = std::mem::take(entries);
            position -= 1;
            row.cells.remove(position);
            for (name, value) in entries {
                let field = fields.nested(parent, name.as_name().unwrap_or_default(), at)?;
                row.cells.insert(position, Cell { field, at, value });
            }
        }
        Ok(())
    }
}
