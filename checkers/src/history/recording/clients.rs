//! Determines which processes of a recording are clients, and stores per-process state.
//!
//! A numbered process is a client. So is a named process that invokes or completes operations
//! (`"client-a"`). Jepsen's `nemesis`, names that only have `info` records, and nodes that report
//! deliveries or views are not clients.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use super::datum::Text;
use super::{Process, Record};
use crate::history::event::EventType;

/// Client numbers below this limit are indexed in a vector instead of a map.
const DENSE_MAX: u64 = 4096;

/// The first number that is assigned to clients whose process has no number, or a number this
/// large.
pub(crate) const SYNTHETIC_PROCESS_BASE: u64 = 1 << 61;

/// The names of the named processes that are clients.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clients(BTreeSet<Text>);

impl Clients {
    pub(crate) fn of(records: &[Record]) -> Clients {
        let has_other_name = |record: &Record| matches!(&record.process, Process::Named(name) if !is_nemesis(name));
        if records.iter().any(has_other_name) { names(records) } else { Clients::default() }
    }

    /// Whether the records of the process are operations on the system.
    pub(crate) fn has(&self, process: &Process) -> bool {
        match process {
            Process::Client(_) | Process::Unnamed => true,
            Process::Named(name) => self.0.contains(name),
        }
    }
}

/// Like [`Clients`], but scans the records only when a named process is first looked up, because
/// most histories have none.
#[derive(Debug)]
pub(crate) struct LazyClients<'r> {
    records: &'r [Record],
    names: OnceCell<Clients>,
}

impl<'r> LazyClients<'r> {
    pub(crate) fn new(records: &'r [Record]) -> LazyClients<'r> {
        LazyClients { records, names: OnceCell::new() }
    }

    /// See [`Clients::has`].
    pub(crate) fn has(&self, process: &Process) -> bool {
        match process {
            Process::Client(_) | Process::Unnamed => true,
            Process::Named(name) => !is_nemesis(name) && self.names.get_or_init(|| names(self.records)).has(process),
        }
    }

    /// Releases the borrow of the records. Every process must have been looked up first.
    pub(crate) fn finish(self) -> Clients {
        self.names.into_inner().unwrap_or_default()
    }
}

pub(crate) fn is_nemesis(name: &str) -> bool {
    name.get(..7).is_some_and(|beginning| beginning.eq_ignore_ascii_case("nemesis"))
}

/// Collects the names of the processes that invoke or complete operations and are not nodes.
fn names(records: &[Record]) -> Clients {
    let (mut clients, mut nodes) = (BTreeSet::new(), BTreeSet::new());
    for record in records {
        let Process::Named(name) = &record.process else { continue };
        if matches!(record.f.as_ref(), "view" | "deliver") {
            nodes.insert(Text::clone(name));
        } else if record.kind != EventType::Info && !is_nemesis(name) && !clients.contains(name) {
            clients.insert(Text::clone(name));
        }
    }
    clients.retain(|name| !nodes.contains(name));
    Clients(clients)
}

/// A map from named and numbered processes to values.
#[derive(Debug)]
pub(crate) struct ByProcess<'r, T> {
    /// The values of processes whose number is below [`DENSE_MAX`], indexed by that number.
    dense: Vec<T>,
    others: BTreeMap<&'r Process, T>,
}

impl<T> Default for ByProcess<'_, T> {
    fn default() -> Self {
        ByProcess { dense: Vec::new(), others: BTreeMap::new() }
    }
}

impl<'r, T: Default> ByProcess<'r, T> {
    /// Returns the value for a process, or `None` if the record has no process.
    pub(crate) fn of(&mut self, process: &'r Process) -> Option<&mut T> {
        match process {
            Process::Unnamed => None,
            Process::Client(number) if *number < DENSE_MAX => {
                let number = *number as usize;
                if self.dense.len() <= number {
                    self.dense.resize_with(number + 1, T::default);
                }
                Some(&mut self.dense[number])
            }
            process => Some(self.others.entry(process).or_default()),
        }
    }
}
