//! Recognizes a field that tells replicas apart. Without it, the final read at one replica would replace
//! the final read at another.

use std::collections::{BTreeMap, BTreeSet};

use super::log::{Cell, Cells, Log};
use crate::fields::reply::text_of;
use crate::fields::roles::{Role, split_unit};
use crate::meaning::absence::register_name;
use crate::meaning::edits::Edits;
use crate::schema::audit::is_location;
use hearsay_history::ignorable::is_ignorable;
use hearsay_history::recording::datum::{Datum, Text};
use hearsay_history::summary::OperationSummary;
use hearsay_models::checker::final_reads::{self, Attempt, Finality, LastChange};
use hearsay_models::checker::read_results::is_read;

/// A field with more values than this names replicas only if its values repeat often.
const NODES_MAX: usize = 16;

/// The reads of one key that may show its final state.
struct LateReads {
    positions: Vec<usize>,
    last_change: LastChange,
    /// The places in `positions` of the reads that a later read with another result replaces.
    replaced: Vec<usize>,
}

impl LateReads {
    fn classify(&self, log: &Log<'_, '_>, node: &dyn Fn(usize) -> Option<Text>) -> Vec<Finality> {
        let reads: Vec<_> = self
            .positions
            .iter()
            .map(|at| (*at, OperationSummary::of_recorded(&log.operations[*at]), node(*at)))
            .collect();
        let attempts = reads.iter().map(|(at, operation, node)| Attempt {
            operation,
            node: node.as_ref(),
            is_marked: final_reads::is_marked(&log.operations[*at]),
        });
        final_reads::classify(&attempts.collect::<Vec<_>>(), self.last_change)
    }
}

/// The keys whose final state depends on which reads share a replica.
pub(super) struct Disputes(Vec<LateReads>);

impl Disputes {
    pub(super) fn new(log: &Log<'_, '_>) -> Disputes {
        // Registers have a final state only in their marked reads.
        let is_plain = |it| register_name(it).is_some() && !final_reads::is_marked(it) && it.value().items().is_none();
        if log.operations.iter().all(is_plain) {
            return Disputes(Vec::new());
        }

        let mut keys: Vec<LateReads> = Vec::new();
        for (at, entry) in log.entries.iter().enumerate() {
            if keys.len() == entry.key as usize {
                keys.push(LateReads {
                    positions: Vec::new(),
                    last_change: LastChange::default(),
                    replaced: Vec::new(),
                });
            }
            let key = &mut keys[entry.key as usize];
            if is_read(entry.operation.f()) {
                key.positions.push(at);
            } else if !is_ignorable(entry.operation) {
                key.last_change = key
                    .last_change
                    .include(&OperationSummary::of_recorded(entry.operation), entry.operation.ended_at());
            }
        }

        for key in &mut keys {
            key.positions.retain(|at| Some(log.operations[*at].began) > key.last_change.position);
            let result = |place: usize| log.operations[key.positions[place]].result();
            let last = (0..key.positions.len()).rev().find_map(result);
            let finality = key.classify(log, &|at| final_reads::node(&log.operations[at]).cloned());
            key.replaced = (0..finality.len())
                .filter(|place| finality[*place] == Finality::Intermediate && result(*place) != last)
                .collect();
        }
        keys.retain(|key| !key.replaced.is_empty());
        Disputes(keys)
    }

    /// Returns the positions of the successful marked reads that are replaced although they name no node.
    pub(super) fn marked_reads(&self, log: &Log<'_, '_>) -> Vec<usize> {
        let replaced = self.0.iter().flat_map(|key| key.replaced.iter().map(|place| key.positions[*place]));
        let is_doubtful = |at: &usize| {
            let read = &log.operations[*at];
            read.is_ok() && final_reads::is_marked(read) && final_reads::node(read).is_none()
        };
        replaced.filter(is_doubtful).collect()
    }

    /// Returns the numbers of the values that a field has in the late reads.
    fn late_values(&self, cells: &Cells<'_, '_>) -> BTreeSet<u32> {
        self.0.iter().flat_map(|key| &key.positions).filter_map(|at| Some(cells.get(*at)?.number)).collect()
    }

    /// Whether the field counts the attempts of a reader, which stops at the first final result.
    pub(super) fn are_retries(&self, log: &Log<'_, '_>, cells: &Cells<'_, '_>) -> bool {
        let count = |at: usize| cells.get(at).map_or(Some(0), |cell| cell.value.as_int());
        let changes = || cells.all.iter().filter(|cell| !cell.entry.is_read);
        let first = cells.values.values().iter().filter_map(Datum::as_int).min();
        if !matches!(first, Some(0 | 1))
            || changes().filter(|cell| cell.value.as_int() > first).count() * 3 > changes().count()
        {
            return false;
        }

        self.0.iter().all(|key| {
            let mut readers = BTreeMap::new();
            let last = key.positions.iter().rev().find_map(|at| log.operations[*at].result());
            key.positions.iter().all(|at| {
                match readers.insert((log.entries[*at].process, final_reads::node(&log.operations[*at])), *at) {
                    Some(earlier) if log.operations[earlier].result() != last => {
                        count(*at) == count(earlier).map(|count| count.saturating_add(1))
                    }
                    _ => count(*at) <= first,
                }
            })
        })
    }
}

/// Returns the line of a read that the field would make final, if the field could name replicas.
pub(super) fn find(log: &Log<'_, '_>, cells: &Cells<'_, '_>, disputes: &Disputes) -> Option<u32> {
    if disputes.0.is_empty() || !(cells.suggests(Role::Node) || could_name_nodes(log, cells, disputes)) {
        return None;
    }
    disputes.0.iter().find_map(|key| {
        let finality = key
            .classify(log, &|at| cells.get(at).map(node).or_else(|| final_reads::node(&log.operations[at]).cloned()));
        let is_final =
            |place: &&usize| finality[**place] != Finality::Intermediate && cells.get(key.positions[**place]).is_some();
        Some(log.operations[key.positions[*key.replaced.iter().find(is_final)?]].invocation.line)
    })
}

fn could_name_nodes(log: &Log<'_, '_>, cells: &Cells<'_, '_>, disputes: &Disputes) -> bool {
    // A request ID is new in every operation, including the changes.
    let is_address = |value: &Datum| value.as_name().is_some_and(|text| text.contains(['.', ':']));
    let repeats = cells.distinct() < cells.all.len()
        || cells.all.iter().all(|cell| cell.entry.is_read)
        || cells.are_all(is_address);
    let is_process = cells.field.is_thread() || cells.suggests(Role::Process);
    if !repeats
        || !(2..=NODES_MAX.max(cells.all.len() / 8)).contains(&cells.distinct())
        || is_process
        || cells.field.is_message()
        || !cells.are_names()
        || are_digests(cells, disputes)
    {
        return false;
    }

    let are_ports = cells.are_all(|value| matches!(value, Datum::Int(1_024..65_536)));
    if are_ports && split_unit(&cells.field.word).1.is_none() {
        return true;
    }
    if cells.are_common() {
        // A test reads every replica at the end, whereas a measurement takes other values too.
        return disputes.late_values(cells).len() * 3 >= cells.distinct() * 2
            && (is_location(cells.field) || !cells.describes_requests())
            && !disputes.are_retries(log, cells)
            && !are_lengths(cells)
            && !cells.are_counts();
    }

    // Next to different nodes, a property of each client describes that client.
    let node = |cell: &Cell<'_, '_>| final_reads::node(cell.entry.operation).cloned();
    let has_nodes = cells.all.iter().any(|cell| node(cell) != node(&cells.all[0]));
    !has_nodes || !(cells.describes_requests() || cells.depend_on(&|entry| entry.process))
}

/// Whether the values are hexadecimal, like tags and trace IDs, and some change has a value that no late read has.
/// A test would read the replica of that change too.
fn are_digests(cells: &Cells<'_, '_>, disputes: &Disputes) -> bool {
    let is_digest = |value: &Datum| {
        let digits = text_of(value).replace(['-', '"'], "");
        digits.len() >= 8 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
    };
    let late = disputes.late_values(cells);
    cells.are_all(is_digest) && cells.all.iter().any(|cell| !cell.entry.is_read && !late.contains(&cell.number))
}

/// Whether the field has the number of elements that each read returned.
fn are_lengths(cells: &Cells<'_, '_>) -> bool {
    let mut reads = cells.all.iter().filter(|cell| cell.entry.is_read && cell.entry.operation.is_ok());
    reads.all(|cell| cell.entry.value.items().map(|items| items.len() as i64) == cell.value.as_int())
}

pub(super) fn apply(cells: &Cells<'_, '_>, edits: &mut Edits<'_>) {
    for cell in &cells.all {
        edits.record(cell.entry.operation.invocation).node = Some(node(cell));
    }
}

/// Returns the name of a replica, which includes the node that the operation already has.
fn node(cell: &Cell<'_, '_>) -> Text {
    let name = text_of(cell.value);
    final_reads::node(cell.entry.operation).map_or_else(|| name.clone(), |host| format!("{host}/{name}")).into()
}
