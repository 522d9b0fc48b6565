//! Recognizes a log in which nodes report their member lists, whatever its fields and functions are called.

use std::collections::BTreeSet;

use super::mapping::{Layout, Mapping, Style, Use};
use super::profile::Sample;
use crate::fields::functions;
use crate::fields::reply::text_of;
use crate::fields::roles::{FieldMap, Role};
use crate::fields::row::Row;
use hearsay_models::datatypes::gossip::members;

/// Finds a field whose lists mostly name the nodes that wrote the rows. Its rows become samples of `view`,
/// for which one time is enough.
pub(crate) fn bind(mapping: &mut Mapping, sample: &Sample, map: &FieldMap) {
    let is_other_workload = |row: &Row| {
        let f = mapping.function(row);
        functions::is_function(f) && !matches!(f, "view" | "crash")
    };
    if !mapping.synonyms.is_enabled || mapping.has(Role::Key) || sample.rows.iter().any(is_other_workload) {
        return;
    }

    let with_lists = |field: usize| {
        sample.rows.iter().filter(move |row| row.get(field).is_some_and(|list| members::names(list).next().is_some()))
    };
    let is_free = |field: &usize| mapping.uses[*field] == Use::Leftover && sample.profile(*field).varies;
    let needs_reporter = !mapping.has(Role::Node) && !map.has(Role::Node);
    let free = (0..mapping.uses.len()).filter(|field| needs_reporter && is_free(field));
    let reporters: Vec<usize> = mapping.fields(Role::Node).chain(mapping.fields(Role::Process)).chain(free).collect();
    let with_reporter = |field: usize| {
        let listed: BTreeSet<String> = sample.values(field).flat_map(members::names).collect();
        let is_listed = |node: &usize| {
            sample.values(*node).filter(|node| listed.contains(&text_of(node))).count() * 2 > sample.rows.len()
        };
        Some((field, reporters.iter().copied().find(is_listed)?))
    };
    let may_hold_lists = |field: &usize| {
        let is_open = mapping.uses[*field] == Use::Leftover && !map.has(Role::Value);
        (is_open || matches!(mapping.uses[*field].role(), Some(Role::Value | Role::Result)))
            && with_lists(*field).count() * 2 >= sample.rows.len()
    };
    let found: Vec<_> = (0..mapping.uses.len()).filter(may_hold_lists).filter_map(with_reporter).collect();

    // Only the user knows which of several lists has the live members.
    if let [(field, node)] = found[..] {
        let names: BTreeSet<&str> = with_lists(field)
            .map(|row| mapping.function(row))
            .filter(|f| !matches!(*f, "crash" | "kill") && mapping.synonyms.applies_to(f))
            .collect();
        if names.len() != 1 {
            return;
        }
        let first = names.into_iter().next().map(str::to_owned);
        mapping.view_function = first;
        for (field, role) in [(field, Role::Value), (node, Role::Node)] {
            if mapping.uses[field] == Use::Leftover {
                mapping.bind(field, role);
            }
        }
    } else if !sample.rows.iter().any(|row| mapping.function(row) == "view") {
        return;
    }

    let has_events = mapping.fields(Role::Outcome).any(|field| {
        sample.profile(field).invocations > 0
            || matches!(mapping.uses[field], Use::Bound(it) if it.style == Style::EventType)
    });
    let time = mapping.fields(Role::Time).chain(mapping.fields(Role::Start)).next();
    if let Some(time) = time
        && !has_events
        && !mapping.has(Role::End)
        && !mapping.has(Role::Duration)
    {
        mapping.bind(time, Role::Start);
        mapping.layout = Layout::Operations;
        mapping.has_instants = true;
    }
}
