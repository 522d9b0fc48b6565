//! Which processes of a recording are clients, and what belongs to each.
//!
//! A number is a client, and so is a name that begins or ends operations (`"client-a"`). Left out: Jepsen's `nemesis`, other
//! names that only give information, and nodes that tell what was delivered to them or whom they see.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use super::datum::Text;
use super::{Process, Record};
use crate::history::event::EventType;

/// Numbers of clients that are looked up in a list.
const SMALL: u64 = 4096;

/// Clients whose process has no such number get one from here on, and so do processes with larger ones.
pub(crate) const SYNTHETIC_PROCESS_BASE: u64 = 1 << 61;

/// Names of clients.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clients(BTreeSet<Text>);

impl Clients {
    pub(crate) fn of(records: &[Record]) -> Clients {
        let is_other = |record: &Record| matches!(&record.process, Process::Named(name) if !is_nemesis(name));
        if records.iter().any(is_other) { names(records) } else { Clients::default() }
    }

    /// Whether the records of the process are operations on the system.
    pub(crate) fn has(&self, process: &Process) -> bool {
        match process {
            Process::Client(_) | Process::Unnamed => true,
            Process::Named(name) => self.0.contains(name),
        }
    }
}

/// The clients among the processes of some records. Names are looked at when the first one is asked for: most histories have
/// none.
#[derive(Debug)]
pub(crate) struct LazyClients<'r> {
    records: &'r [Record],
    names: OnceCell<Clients>,
}

impl<'r> LazyClients<'r> {
    pub(crate) fn new(records: &'r [Record]) -> LazyClients<'r> {
        LazyClients { records, names: OnceCell::new() }
    }

    /// As [`Clients::has`].
    pub(crate) fn has(&self, process: &Process) -> bool {
        match process {
            Process::Client(_) | Process::Unnamed => true,
            Process::Named(name) => !is_nemesis(name) && self.names.get_or_init(|| names(self.records)).has(process),
        }
    }

    /// The clients, to be kept while the records change; every process was asked for.
    pub(crate) fn finish(self) -> Clients {
        self.names.into_inner().unwrap_or_default()
    }
}

pub(crate) fn is_nemesis(name: &str) -> bool {
    name.get(..7).is_some_and(|beginning| beginning.eq_ignore_ascii_case("nemesis"))
}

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

/// Something for each process that has a name or a number.
#[derive(Debug)]
pub(crate) struct ByProcess<'r, T> {
    small: Vec<T>,
    others: BTreeMap<&'r Process, T>,
}

impl<T> Default for ByProcess<'_, T> {
    fn default() -> Self {
        ByProcess { small: Vec::new(), others: BTreeMap::new() }
    }
}

impl<'r, T: Default> ByProcess<'r, T> {
    /// What belongs to a process; `None`: the record says nothing of its process.
    pub(crate) fn of(&mut self, process: &'r Process) -> Option<&mut T> {
        match process {
            Process::Unnamed => None,
            Process::Client(number) if *number < SMALL => {
                let number = *number as usize;
                if self.small.len() <= number {
                    self.small.resize_with(number + 1, T::default);
                }
                Some(&mut self.small[number])
            }
            process => Some(self.others.entry(process).or_default()),
        }
    }
}
