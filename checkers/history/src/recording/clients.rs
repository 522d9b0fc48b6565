//! Decides which processes of an imported history are clients.
//!
//! An imported history (a *recording*) is a list of records, each of which has a process. Only the
//! records of clients are operations to check. Other records describe faults or the internal state
//! of nodes. The rules are:
//!
//! - A process that is a number is a client. A record without a process also comes from a client.
//! - A name that starts with `nemesis` is not a client. It is Jepsen's fault injector.
//! - A name with a `view` or `deliver` record is not a client. It is a node that reports its view
//!   of the cluster or the delivery of a message. If it also invokes these operations, it is a
//!   client like any other.
//! - Any other name, such as `"client-a"`, is a client unless all of its records have the type
//!   `info`.
//!
//! The module also provides `ByProcess`, a map that stores one value for each process.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use super::datum::Text;
use super::{Process, Record};
use crate::event::EventType;

/// Client numbers below this limit are indexed in a vector instead of a map.
const DENSE_MAX: u64 = 1 << 20;

/// The base for synthetic process numbers. The models identify clients by number, so a client with
/// a name or without a process gets a number above this base. A client whose own number is at least
/// this large also gets a synthetic number, which avoids collisions.
pub const SYNTHETIC_PROCESS_BASE: u64 = 1 << 61;

/// The names of the named processes that are clients.
#[derive(Clone, Debug, Default)]
pub struct Clients(BTreeSet<Text>);

impl Clients {
    /// Finds the named clients in the records.
    pub(crate) fn of(records: &[Record]) -> Clients {
        Clients::among(records.iter().map(|record| &record.process), fields(records))
    }

    /// Finds the named clients among the processes. Each event has a process, a function and a type.
    pub(crate) fn among<'e>(
        processes: impl IntoIterator<Item = &'e Process>,
        events: impl Iterator<Item = (&'e Process, &'e str, EventType)>,
    ) -> Clients {
        let has_other_name = |process: &Process| matches!(process, Process::Named(name) if !is_nemesis(name));
        if processes.into_iter().any(has_other_name) { names(events) } else { Clients::default() }
    }

    /// Returns true if the process is a client.
    #[inline]
    pub fn has(&self, process: &Process) -> bool {
        match process {
            Process::Client(_) | Process::Unnamed => true,
            Process::Named(name) => self.0.contains(name),
        }
    }
}

/// Like [`Clients`], but scans the records only when a named process is first looked up, because
/// most histories have none.
#[derive(Debug)]
pub struct LazyClients<'r> {
    records: &'r [Record],
    names: OnceCell<Clients>,
}

impl<'r> LazyClients<'r> {
    /// Prepares to find the clients of these records.
    pub fn new(records: &'r [Record]) -> LazyClients<'r> {
        LazyClients { records, names: OnceCell::new() }
    }

    /// See [`Clients::has`].
    #[inline]
    pub fn has(&self, process: &Process) -> bool {
        match process {
            Process::Client(_) | Process::Unnamed => true,
            Process::Named(name) => self.has_name(name),
        }
    }

    #[inline(never)]
    fn has_name(&self, name: &Text) -> bool {
        !is_nemesis(name) && self.names.get_or_init(|| names(fields(self.records))).0.contains(name)
    }

    /// Returns the clients that were found, and ends the borrow of the records. Call `has` for
    /// every process first. Otherwise the records may not have been scanned, and the result is
    /// empty.
    pub fn finish(self) -> Clients {
        self.names.into_inner().unwrap_or_default()
    }
}

/// Returns true if the name starts with `nemesis`, in any letter case.
pub fn is_nemesis(name: &str) -> bool {
    name.get(..7).is_some_and(|beginning| beginning.eq_ignore_ascii_case("nemesis"))
}

fn fields(records: &[Record]) -> impl Iterator<Item = (&Process, &str, EventType)> {
    records.iter().map(|record| (&record.process, &*record.f, record.kind))
}

/// Scans the events for named clients, by the rules in the module documentation.
fn names<'e>(events: impl Iterator<Item = (&'e Process, &'e str, EventType)>) -> Clients {
    let mut clients = BTreeSet::new();
    let mut nodes = BTreeSet::new();
    let mut invokers = BTreeSet::new();
    for (process, f, kind) in events {
        let Process::Named(name) = process else { continue };
        if matches!(f, "view" | "deliver") {
            let names = if kind == EventType::Invoke && !is_nemesis(name) { &mut invokers } else { &mut nodes };
            names.insert(Text::clone(name));
        } else if kind != EventType::Info && !is_nemesis(name) && !clients.contains(name) {
            clients.insert(Text::clone(name));
        }
    }

    clients.retain(|name| !nodes.contains(name));
    clients.extend(invokers);
    Clients(clients)
}

/// A map from named and numbered processes to values.
#[derive(Debug)]
pub struct ByProcess<'r, T> {
    /// The values of processes whose number is below [`DENSE_MAX`], indexed by that number.
    dense: Vec<T>,
    /// The values of named processes and of processes with larger numbers.
    others: BTreeMap<Cow<'r, Process>, T>,
}

impl<T> Default for ByProcess<'_, T> {
    fn default() -> Self {
        ByProcess { dense: Vec::new(), others: BTreeMap::new() }
    }
}

impl<'r, T: Default> ByProcess<'r, T> {
    /// Returns the value for a process, and inserts the default value on first use. Returns `None`
    /// for `Process::Unnamed`, which does not identify a process.
    pub fn of(&mut self, process: &'r Process) -> Option<&mut T> {
        match process {
            Process::Unnamed => None,
            Process::Client(number) => Some(self.of_number(*number)),
            Process::Named(_) => Some(self.others.entry(Cow::Borrowed(process)).or_default()),
        }
    }

    /// Like [`ByProcess::of`], for a caller that does not keep the records.
    #[inline]
    pub fn of_number(&mut self, number: u64) -> &mut T {
        if number >= DENSE_MAX {
            return self.others.entry(Cow::Owned(Process::Client(number))).or_default();
        }

        let number = number as usize;
        if self.dense.len() <= number {
            self.dense.resize_with(number + 1, T::default);
        }
        &mut self.dense[number]
    }
}

/// Numbers processes in the order of their first appearance.
#[derive(Debug, Default)]
pub struct ProcessNumbers {
    clients: ByProcess<'static, Option<u32>>,
    names: BTreeMap<Text, Option<u32>>,
    /// The number of numbers that are in use.
    pub count: u32,
}

impl ProcessNumbers {
    /// Returns the number of a process, or `None` for `Process::Unnamed`.
    #[inline]
    pub fn of(&mut self, process: &Process) -> Option<u32> {
        let number = match process {
            Process::Unnamed => return None,
            Process::Client(client) => self.clients.of_number(*client),
            Process::Named(name) => self.names.entry(name.clone()).or_default(),
        };
        if number.is_none() {
            *number = Some(self.count);
            self.count += 1;
        }
        *number
    }

    /// Takes the next number without giving it to a process.
    pub(crate) fn unused(&mut self) -> u32 {
        self.count += 1;
        self.count - 1
    }
}
