//! Converts an imported history to the operations of an HTML page, for `hearsay check FILE --html
//! OUT`.

use std::collections::BTreeMap;

use hearsay_checkers::record::{Datum, Process, RecordedOperation, Recording};
use hearsay_report::page::PageOperation;

use crate::RunsError;

/// Nanoseconds between two events where the file has no times.
const SYNTHETIC_STEP_NS: u64 = 1_000_000;

/// Returns the operations of a recording, and whether their times come from the file. If times are
/// missing or not monotonic, events are placed 1 ms apart. Times count from `origin`, or else from
/// the first event.
///
/// # Errors
/// Returns an error if the records cannot be paired into operations.
pub(super) fn operations(recording: &Recording, origin: Option<u64>) -> Result<(Vec<PageOperation>, bool), RunsError> {
    let recorded = recording.operations().map_err(|error| RunsError::History(error.into()))?;
    let has_times = recording.has_times() && recording.client_records().is_sorted_by_key(|record| record.time);
    let start = origin.or_else(|| recording.client_records().find_map(|record| record.time)).unwrap_or(0);

    let mut clients = ClientNumbers::default();
    let mut operations = Vec::with_capacity(recorded.all.len());
    for operation in &recorded.all {
        let began = u64::from(operation.began);
        let ended = operation.ended.map(u64::from);
        let (invoked, ended_at) = if has_times {
            let completed_at = operation.completion.and_then(|record| record.time);
            (operation.invoked_at().unwrap_or(start) - start, completed_at.map(|time| time - start))
        } else {
            (began * SYNTHETIC_STEP_NS, ended.map(|ended| ended * SYNTHETIC_STEP_NS))
        };
        operations.push(PageOperation {
            index: operation.index().0,
            process: clients.number(operation.process(), began, ended),
            f: operation.f().to_owned(),
            key: operation.key().map_or_else(String::new, format_datum),
            value: value(operation),
            invoked,
            ended: ended_at.map(|ended| ended.max(invoked)),
            outcome: operation.outcome,
            node: operation.invocation.node.as_deref().map(str::to_owned),
            error: operation.completion.and_then(|record| record.error.as_deref()).map(format_datum),
        });
    }

    operations.sort_by_key(|operation| operation.invoked);
    Ok((operations, has_times))
}

fn value(operation: &RecordedOperation<'_>) -> Option<String> {
    Some(operation.value()).filter(|value| !value.is_nil()).map(format_datum)
}

fn format_datum(datum: &Datum) -> String {
    datum.as_name().map_or_else(|| datum.to_string(), str::to_owned)
}

/// Assigns numbers to named and anonymous clients.
#[derive(Default)]
struct ClientNumbers {
    named: BTreeMap<Process, u64>,
    /// For operations without a process, the time until which each timeline row is occupied.
    busy_until: Vec<u64>,
}

impl ClientNumbers {
    /// Returns the timeline row of an operation. An operation without a process gets the first free
    /// row.
    fn number(&mut self, process: &Process, began: u64, ended: Option<u64>) -> u64 {
        match process {
            Process::Client(number) => *number,
            Process::Named(_) => {
                let next = self.named.len() as u64;
                *self.named.entry(process.clone()).or_insert(next)
            }
            Process::Unnamed => {
                let free = self.busy_until.iter().position(|until| *until < began).unwrap_or_else(|| {
                    self.busy_until.push(0);
                    self.busy_until.len() - 1
                });
                self.busy_until[free] = ended.unwrap_or(u64::MAX);
                free as u64
            }
        }
    }
}
