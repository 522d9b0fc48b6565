//! Parses member lists, whose entries may have a status.

use std::collections::BTreeMap;

use crate::checker::shape::is_composite;
use hearsay_history::recording::datum::Datum;

/// The entries of a map that may hold its member list.
const LIST_NAMES: &[&str] = &["members", "peers", "nodes", "neighbors", "alive"];

/// The status of a node in a member list.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Status<'r> {
    Alive,
    Dead,
    /// This value does not settle whether the node is a member.
    Unclear(&'r Datum),
}

impl<'r> Status<'r> {
    /// Parses a status, or a map with fields that agree on one.
    fn of(value: &'r Datum) -> Status<'r> {
        if value.entries().is_some() {
            let mut all = fields(value, &["status", "state", "alive", "healthy", "reachable"]).map(Status::of);
            return all.next().filter(|first| all.all(|other| other == *first)).unwrap_or(Status::Unclear(value));
        }
        match name(value).to_ascii_lowercase().as_str() {
            "alive" | "up" | "true" => Status::Alive,
            "dead" | "down" | "failed" | "left" | "false" => Status::Dead,
            _ => Status::Unclear(value),
        }
    }
}

/// Returns a node name as text.
pub(super) fn name(datum: &Datum) -> String {
    datum.as_name().map_or_else(|| datum.to_string(), str::to_owned)
}

/// Returns the values of these fields, in any letter case.
fn fields<'r>(map: &'r Datum, names: &'static [&str]) -> impl Iterator<Item = &'r Datum> {
    names.iter().filter_map(|name| {
        let is_named = |key: &Datum| key.as_name().is_some_and(|key| key.eq_ignore_ascii_case(name));
        map.entries()?.iter().find(|(key, _)| is_named(key)).map(|(_, value)| value)
    })
}

/// Returns the nodes of a member list, or `None` if the value has another form.
pub(super) fn parse(value: &Datum) -> Option<Vec<(String, Status<'_>)>> {
    let Some(list) = fields(value, LIST_NAMES).next() else {
        return entries(value);
    };
    let mut members = if list.is_nil() { Vec::new() } else { entries(list)? };

    // The name of another list, such as `dead` or `suspect`, is the status of its nodes.
    let mut others = BTreeMap::new();
    for (field, other) in value.entries()?.iter().filter(|(_, other)| !std::ptr::eq(other, list)) {
        let nodes = other.items().unwrap_or_default().iter().filter_map(entry);
        others.extend(nodes.map(|(node, _)| (node, Status::of(field))));
    }
    if let Some(alive) = fields(value, &["alive"]).find(|alive| alive.items().is_some() && !std::ptr::eq(*alive, list))
    {
        members = entries(alive)?;
    }
    members.retain(|(node, _)| !others.contains_key(node));
    members.extend(others);
    Some(members)
}

/// Whether a member list gives its nodes a status.
pub(super) fn has_statuses(value: &Datum) -> bool {
    let list = fields(value, LIST_NAMES).next().unwrap_or(value);
    let has_status = |member: &Datum| member.as_list().is_some() || member.entries().is_some_and(|all| all.len() > 1);
    list.entries().is_some() || list.items().unwrap_or_default().iter().any(has_status)
}

/// Returns the names in a member list, or nothing if the value has another form.
pub fn names(value: &Datum) -> impl Iterator<Item = String> {
    parse(value).into_iter().flatten().map(|(node, _)| node)
}

/// Parses a list of members, or a map from their names to their statuses.
fn entries(list: &Datum) -> Option<Vec<(String, Status<'_>)>> {
    let Some(map) = list.entries() else { return list.items()?.iter().map(entry).collect() };
    map.iter().map(|(node, status)| status.items().is_none().then(|| (name(node), Status::of(status)))).collect()
}

fn entry(member: &Datum) -> Option<(String, Status<'_>)> {
    if let Some([node, status]) = member.as_list() {
        return Some((name(node), Status::of(status)));
    }
    if !is_composite(member) {
        return Some((name(member), Status::Alive));
    }
    let node = fields(member, &["name", "node", "id", "address"]).next()?;
    Some((name(node), if member.entries()?.len() == 1 { Status::Alive } else { Status::of(member) }))
}
