//! Adds context to the rows of a sequence diagram: faults, the state of each process, and gaps in
//! time. The focus is the set of operations and keys that the diagram shows.

use hearsay_checkers::RunHistory;
use hearsay_engine::report::FaultReport;

use super::chart::{Life, Row, Shape, Tone};
use super::focus::Focus;
use super::labels;

/// A pause longer than this gets a gap row.
const GAP_NS: u64 = 20_000_000;

/// Returns the label of a fault: its ID, its kind and its nodes.
pub(super) fn fault_name(fault: &FaultReport) -> String {
    format!("{} {} {}", fault.id, fault.name, fault.nodes)
}

/// Adds a row for each fault that begins or is healed within the time that the rows cover.
pub(super) fn add_faults(rows: &mut Vec<Row>, faults: &[FaultReport], focus: &Focus, lives: &[Life]) {
    let (from, to) = rows
        .iter()
        .filter(|row| !row.text.is_empty())
        .fold(focus.span, |(from, to), row| (from.min(row.time), to.max(row.time)));
    for fault in faults {
        let ends = [(fault.from, "begins"), (fault.to, "is healed")];
        for (time, what) in ends {
            if let Some(time) = time.filter(|&time| time >= from && time <= to) {
                let text = format!("{} {what}", fault_name(fault));
                rows.push(Row { time, shape: Shape::Band, text, tone: Tone::Trouble, lives: lives.to_vec() });
            }
        }
    }
}

/// Propagates process states through the rows, then removes the rows without text, which only carry
/// state.
pub(super) fn propagate_states(rows: &mut Vec<Row>, columns: usize) {
    let mut lives = vec![Life::Up; columns];
    for row in rows.iter_mut() {
        if let Shape::Point(column) = row.shape {
            lives[column] = row.lives[column];
        }
        row.lives.clone_from(&lives);
    }
    rows.retain(|row| !row.text.is_empty());
}

/// Inserts a gap row wherever more than `GAP_NS` passes between two rows.
pub(super) fn add_gaps(rows: &mut Vec<Row>, focus: &Focus, history: &RunHistory) {
    let others: Vec<u64> = history
        .operations
        .iter()
        .filter(|operation| focus.keys.contains(&operation.key) && !focus.operations.contains(&operation.index))
        .map(|operation| operation.invoked)
        .collect();
    let mut with_gaps: Vec<Row> = Vec::with_capacity(rows.len());
    for row in rows.drain(..) {
        if let Some(last) = with_gaps.last()
            && row.time - last.time > GAP_NS
        {
            let between = others.iter().filter(|&&time| time > last.time && time < row.time).count();
            let keys: Vec<&str> = focus.keys.iter().map(String::as_str).collect();
            let operations = if between == 1 { "operation" } else { "operations" };
            let others = match between {
                0 => String::new(),
                count => format!(", {count} other {operations} on {}", keys.join(", ")),
            };
            let text = format!("{} later{others}", labels::length(row.time - last.time));
            let time = row.time;
            let lives = last.lives.clone();
            with_gaps.push(Row { time, shape: Shape::Gap, text, tone: Tone::Around, lives });
        }
        with_gaps.push(row);
    }
    *rows = with_gaps;
}
