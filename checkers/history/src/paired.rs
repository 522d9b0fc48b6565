//! The one form in which models receive a history, whatever its source.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use super::columns::{Columns, EventView, NONE};
use super::empty_reads::ReadEvidence;
use super::event::{EventType, OpIndex, Outcome, ProcessId};
use super::labels::Labels;
use super::operation::{Pair, PairedOperation};
use super::recording::datum::Datum;
use super::recording::format::Format;
use super::recording::pairing::PairingError;
use super::recording::{Process, Reading};
use super::registers::NotRegisters;
use super::registers::{Clock, Registers};
use super::time_bounds::Bound;
use super::transactions::{TransactionHistory, TransactionsError};

/// The operations of all clients, each with its invocation and its completion.
///
/// A history is built once for a check (`Case` has the sources), and may borrow large
/// values from its source. A check under other assumptions gets an edited copy.
#[derive(Clone, Debug, Default)]
pub struct History<'r> {
    pub(super) columns: Arc<Columns<'r>>,
    /// The operations, in invocation order.
    pub(super) pairs: Vec<Pair>,
    /// The facts that the events do not show.
    pub source: Source,
    /// The evidence on empty reads in the complete history, if this one has only some of its keys.
    pub whole: Option<ReadEvidence>,
    /// Set if the source consisted of transactions, which need no events.
    pub(super) only_transactions: Option<&'r TransactionHistory>,
    /// The results that were computed from this history.
    pub cache: Cache,
}

/// The facts about a history that its events do not show.
#[derive(Clone, Debug, Default)]
pub struct Source {
    /// The format of the imported file, if there was one.
    pub format: Option<Format>,
    /// The importer's decisions about the meaning of the file.
    pub reading: Reading,
    /// The column that gives the real-time order.
    pub clock: Clock,
    /// The assumed amount of real-time order, and the clock error in nanoseconds.
    pub bound: (Bound, u64),
    /// Set if the records could not be paired. The history then has events, but no operations.
    pub pairing_error: Option<PairingError>,
    /// The line of the first completion that could also match an invocation with a different start.
    pub ambiguous_line: Option<u32>,
}

/// The results that several models need.
#[derive(Clone, Debug, Default)]
pub struct Cache {
    functions: OnceLock<Vec<usize>>,
    pub(super) reads: OnceLock<ReadEvidence>,
    /// The default models, if no function is ignored.
    pub models: OnceLock<Vec<&'static str>>,
    /// The address of the first vocabulary that all operations were found to fit.
    pub vocabulary: OnceLock<usize>,
    /// Whether the history is Jepsen's long-fork workload.
    pub is_long_fork: OnceLock<bool>,
    registers: OnceLock<Result<Registers, NotRegisters>>,
    transactions: OnceLock<Result<Option<TransactionHistory>, TransactionsError>>,
}

impl<'r> History<'r> {
    /// Returns the operations in invocation order.
    pub fn operations(&self) -> impl DoubleEndedIterator<Item = PairedOperation<'_>> + ExactSizeIterator + Clone {
        let columns: &Columns<'_> = &self.columns;
        self.pairs.iter().zip(0..self.pairs.len() as u32).map(move |(pair, number)| pair.view(columns, number))
    }

    /// Returns the number of operations or transactions.
    #[expect(clippy::len_without_is_empty, reason = "no model asks whether a history is empty")]
    pub fn len(&self) -> usize {
        self.only_transactions.map_or(self.pairs.len(), |only| only.transactions().len())
    }

    /// Returns the operation with a [`PairedOperation::number`].
    #[inline]
    pub fn operation(&self, number: u32) -> PairedOperation<'_> {
        self.pairs[number as usize].view(&self.columns, number)
    }

    /// Returns the numbers of the operations on each key, sorted by key.
    pub fn by_key(&self) -> Vec<(Option<&Datum>, Vec<u32>)> {
        let mut groups: Vec<(Option<&Datum>, Vec<u32>)> = Vec::new();
        let mut group_numbers = vec![NONE; self.columns.key_numbers() + 1];
        for operation in self.operations() {
            let group = &mut group_numbers[operation.key_number().map_or(0, |key| key as usize + 1)];
            if *group == NONE {
                *group = groups.len() as u32;
                groups.push((operation.key(), Vec::new()));
            }
            groups[*group as usize].1.push(operation.number);
        }
        groups.sort_by_key(|(key, _)| *key);
        groups
    }

    /// Returns all events, including those of nodes and of the nemesis.
    pub fn events(&self) -> impl DoubleEndedIterator<Item = EventView<'_>> + Clone {
        let columns: &Columns<'_> = &self.columns;
        let positions = (0..columns.len()).filter(move |position| !columns.removed.contains(*position as usize));
        positions.map(move |position| columns.event(position))
    }

    /// Returns the events of clients.
    pub fn client_events(&self) -> impl DoubleEndedIterator<Item = EventView<'_>> + Clone {
        self.events().filter(|event| event.is_of_client())
    }

    pub(crate) fn labels(&self) -> &Labels {
        &self.columns.labels
    }

    /// Returns the names of the functions that clients call, in the order of their first calls.
    pub fn function_names(&self) -> Vec<&str> {
        let names = self.columns.function_names();
        let numbers = self.cache.functions.get_or_init(|| {
            let mut is_new = vec![true; names.len()];
            let numbers = self.client_events().map(EventView::function_number);
            numbers.filter(|number| std::mem::take(&mut is_new[*number])).take(names.len()).collect()
        });
        numbers.iter().map(|number| &*names[*number]).collect()
    }

    /// Whether operations of different processes have a known order.
    pub fn has_real_time(&self) -> bool {
        self.source.clock != Clock::Nothing
    }

    /// Whether the source is the log of a run.
    pub fn is_run_log(&self) -> bool {
        self.source.clock == Clock::Nanoseconds
    }

    /// Whether every operation has a process, which session guarantees require.
    pub fn has_sessions(&self) -> bool {
        !self.labels().processes.contains(&Process::Unnamed)
            || self.events().all(|event| *event.process() != Process::Unnamed || event.kind() == EventType::Info)
    }

    /// Whether every event of a client has a time.
    pub fn has_times(&self) -> bool {
        self.client_events().all(|event| event.time().is_some())
    }

    /// Whether the system reported the version of some value.
    pub fn has_versions(&self) -> bool {
        self.columns.has_versions()
    }

    /// Whether some key or value satisfies a predicate, which sees a repeated one only once. The values of removed
    /// operations count too.
    pub fn has_value(&self, predicate: impl FnMut(&Datum) -> bool) -> bool {
        self.columns.distinct_values().any(predicate)
    }

    /// Whether some event has an error, a version or details.
    pub fn has_remarks(&self) -> bool {
        self.columns.has_remarks()
    }

    /// Returns the reads, writes and deletes with numbers in place of keys and values.
    pub fn registers(&self) -> Result<&Registers, &NotRegisters> {
        self.cache.registers.get_or_init(|| Registers::of(self)).as_ref()
    }

    /// Returns the transactions, or `None` if the history has none.
    pub fn transactions(&self) -> Result<Option<&TransactionHistory>, &TransactionsError> {
        if self.only_transactions.is_some() {
            return Ok(self.only_transactions);
        }
        self.cache.transactions.get_or_init(|| TransactionHistory::of(self)).as_ref().map(Option::as_ref)
    }

    /// Whether the source consisted of transactions without events.
    pub fn has_only_transactions(&self) -> bool {
        self.only_transactions.is_some()
    }

    /// Returns a copy to edit, which keeps no result that an edit could change.
    pub(crate) fn copy(&self) -> History<'r> {
        History {
            columns: Arc::clone(&self.columns),
            pairs: self.pairs.clone(),
            source: self.source.clone(),
            whole: self.whole,
            only_transactions: self.only_transactions,
            cache: Cache::default(),
        }
    }

    /// Returns a copy in which `edit` has changed some functions, keys or values.
    pub fn edited(&self, edit: impl FnOnce(&mut Columns<'r>)) -> History<'r> {
        let mut copy = self.copy();
        edit(Arc::make_mut(&mut copy.columns));
        copy
    }

    /// Returns a copy without the operations that have these numbers.
    pub fn without(&self, numbers: impl IntoIterator<Item = u32>) -> History<'r> {
        let mut copy = self.copy();
        let columns = Arc::make_mut(&mut copy.columns);
        for number in numbers {
            let Pair { invocation, completion, .. } = self.pairs[number as usize];
            for position in [invocation, completion].into_iter().filter(|position| *position != NONE) {
                columns.removed.grow_and_insert(position as usize);
            }
        }
        copy.pairs.retain(|pair| !columns.removed.contains(pair.invocation as usize));
        copy
    }

    /// Returns a copy in which the completed operations with these numbers have failed.
    pub(super) fn with_failures(&self, numbers: impl IntoIterator<Item = u32>) -> History<'r> {
        let mut copy = self.copy();
        let columns = Arc::make_mut(&mut copy.columns);
        for number in numbers {
            let pair = &mut copy.pairs[number as usize];
            pair.outcome = Outcome::Fail;
            columns.kinds[pair.completion as usize] = EventType::Fail;
        }
        copy
    }

    /// Returns a copy in which these operations belong to other processes.
    pub fn with_processes(&self, processes: &BTreeMap<OpIndex, ProcessId>) -> History<'r> {
        let mut copy = self.copy();
        let columns = Arc::make_mut(&mut copy.columns);
        let labels = Arc::make_mut(&mut columns.labels);
        let mut numbers = BTreeMap::new();
        for pair in &mut copy.pairs {
            let Some(process) = processes.get(&OpIndex(labels.index(pair.invocation))) else { continue };
            let number = *numbers.entry(process).or_insert_with(|| {
                labels.processes.push(Process::Client(process.0));
                columns.is_client.push(true);
                labels.processes.len() as u32 - 1
            });
            pair.code = 0;
            for position in [pair.invocation, pair.completion].into_iter().filter(|position| *position != NONE) {
                labels.process_numbers[position as usize] = number;
            }
        }
        copy
    }

    /// Returns a copy in which all operations of different processes are concurrent.
    pub fn without_real_time(&self) -> History<'r> {
        let mut copy = self.copy();
        copy.source.clock = Clock::Nothing;
        for pair in &mut copy.pairs {
            pair.began = 0;
            pair.ended = if pair.ended == NONE { NONE } else { self.columns.len() };
        }
        copy
    }

    /// Returns a copy in which a process keeps its session after an indeterminate operation. Returns
    /// `None` if no process continues after one, or if the operations are not on registers.
    pub fn with_continued_sessions(&self) -> Option<History<'r>> {
        Some(self.with_registers(self.registers().ok()?.with_continued_sessions()?))
    }

    /// Returns a copy with an index of its registers that has other sessions.
    pub fn with_registers(&self, registers: Registers) -> History<'r> {
        let mut copy = self.copy();
        copy.cache.registers = OnceLock::from(Ok(registers));
        copy
    }
}
