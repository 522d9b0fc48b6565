//! Checks transactions that write the same value to a key more than once.
//!
//! A read then does not identify its writer, so there is no dependency graph. Instead, a
//! depth-first search executes the transactions one at a time, in every order that the level allows
//! (Wing and Gong, 1993). It remembers the states that it has explored, as Lowe proposed. If some
//! serial order explains every read, the level holds. If there is none, the serializable levels are
//! violated, and the weaker levels stay undecided unless a value that was read has no valid writer.
//!
//! The *scope* of a level says whether the order must also respect real time, or the order within
//! each session (the transactions of one client). Groups of transactions that share no key are
//! searched separately. If the scope is sessions, the groups must also share no session.

use std::collections::{BTreeMap, BTreeSet};

use crate::transactions::budget::{StepBudget, out_of_budget};
use crate::transactions::finding::{Finding, LevelVerdict};
use crate::transactions::inference::findings::{key_text, transaction_name};
use crate::transactions::level::{Cycles, Level};
use crate::verdict::Judgement;
use crate::verdict::anomaly::{Anomaly, Scope};
use crate::verdict::budget::Budget;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::{Inconclusive, Reason};
use hearsay_history::event::Outcome;
use hearsay_history::transactions::notation::operation_text;
use hearsay_history::transactions::{MicroOp, Transaction, TransactionHistory, TransactionId, Value};
use hearsay_history::util::text::{capitalized, counted};

/// The steps that each transaction adds to the budget, so that a long history without much
/// backtracking is decided.
const STEPS_PER_TRANSACTION: u64 = 200;
/// The factor by which the budget is smaller for a level below serializability.
const WEAKER_LEVEL_DIVISOR: u64 = 16;
/// An upper estimate of the memory that one step can allocate.
const BYTES_PER_STEP: u64 = 32;

/// The result of a search.
pub(crate) enum Searched {
    /// This order of the transactions explains every read.
    Order(Vec<u32>),
    /// No order exists. The longest attempt could not execute this transaction.
    Blocked(u32),
    /// The search reached its step limit or deadline.
    OutOfBudget,
}

/// Checks a level. `repetition` is a sentence that names a repeated value.
pub(crate) fn check_level(
    history: &TransactionHistory,
    level: Level,
    scope: Scope,
    repetition: &str,
    options: &CheckOptions,
) -> LevelVerdict {
    let verdict = |judgement, reason, broken_by| LevelVerdict { level, judgement, reason, unknown: None, broken_by };
    let unknown = |reason, more: &str| {
        verdict(Judgement::Unknown, String::new(), None)
            .inconclusive(Inconclusive::new(reason, format!("{repetition}{more}")))
    };
    let reads = |(id, transaction): (TransactionId, &Transaction)| {
        transaction.outcome == Outcome::Ok
            && history.operations(id).iter().any(|item| matches!(item, MicroOp::Read(..) | MicroOp::ReadList(..)))
    };
    if !history.iter().any(reads) {
        return unknown(Reason::NothingToJudge, " No committed transaction read anything.");
    }

    let is_forbidden = |anomaly| level.forbids(anomaly) && !options.transactions.allow.covers(anomaly);
    if let Some(finding) = find_read_without_writer(history, is_forbidden) {
        return verdict(Judgement::Violated, finding.reason(), Some(finding));
    }

    let is_timed = scope != Scope::RealTime || history.is_timed();
    let scope = if is_timed { scope } else { Scope::Session };
    // For a weaker level, the search can only find a proof that it holds, which is not worth the
    // full budget.
    let steps = steps(history, options) / if level.cycles() == Cycles::Any { 1 } else { WEAKER_LEVEL_DIVISOR };
    match search(history, scope, steps, &options.budget) {
        Searched::Order(_) if !is_timed => unknown(Reason::NoRealTime, " The history has no real-time order."),
        Searched::Order(_) if history.has_versions() && options.transactions.versions => {
            unknown(Reason::Ambiguous, " The commit numbers cannot be checked without unique values.")
        }
        Searched::Order(order) => {
            let count = counted(order.len() as u64, "transaction");
            verdict(
                Judgement::Holds,
                format!("Values repeat, but a serial order of {count} explains every read."),
                None,
            )
        }
        Searched::Blocked(id) if level.cycles() == Cycles::Any && options.transactions.allow.is_empty() => {
            let finding = finding(history, scope, TransactionId(id));
            verdict(Judgement::Violated, finding.reason(), Some(finding))
        }
        Searched::Blocked(_) => {
            unknown(Reason::Ambiguous, " No serial order exists, and deciding this level requires unique values.")
        }
        Searched::OutOfBudget => {
            let why = out_of_budget(options);
            unknown(why.reason, &format!(" {}", why.message))
        }
    }
}

/// Finds a read of a value that no transaction wrote, or that only aborted transactions wrote.
fn find_read_without_writer(history: &TransactionHistory, is_forbidden: impl Fn(Anomaly) -> bool) -> Option<Finding> {
    let mut may_be_committed: BTreeMap<(u32, i64), bool> = BTreeMap::new();
    for (id, transaction) in history.iter() {
        for operation in history.operations(id) {
            if let MicroOp::Write(key, value) | MicroOp::Append(key, value) = operation {
                *may_be_committed.entry((key.0, value.0)).or_default() |= transaction.outcome != Outcome::Fail;
            }
        }
    }

    for (id, transaction) in history.iter().filter(|(_, transaction)| transaction.outcome == Outcome::Ok) {
        for operation in history.operations(id) {
            let values = match operation {
                MicroOp::Read(_, value) => value.as_slice(),
                MicroOp::ReadList(_, list) => history.list(*list),
                _ => continue,
            };
            for value in values {
                let (anomaly, writers) = match may_be_committed.get(&(operation.key().0, value.0)) {
                    None if is_forbidden(Anomaly::GarbageRead) => (Anomaly::GarbageRead, "no transaction"),
                    Some(false) if is_forbidden(Anomaly::G1a) => (Anomaly::G1a, "only aborted transactions"),
                    _ => continue,
                };

                let reader = capitalized(&transaction_name(history, id));
                let value = history.value_text(*value);
                let key = key_text(history, operation.key());
                let mut finding = Finding::new(anomaly);
                finding.sentences = vec![format!("{reader} read {value} from {key}, but {writers} wrote that value.")];
                finding.transactions = vec![id];
                finding.operations = vec![transaction.index];
                return Some(finding);
            }
        }
    }
    None
}

/// Builds the finding for a history without a serial order. `blocked` is the transaction that the
/// longest attempt could not execute.
fn finding(history: &TransactionHistory, scope: Scope, blocked: TransactionId) -> Finding {
    let mut finding = Finding::new(Anomaly::NoOrder(scope));
    let constraint = match scope {
        Scope::Plain => "",
        Scope::Session => " that respects the sessions",
        Scope::RealTime => " that respects real time",
    };
    let operations: Vec<String> =
        history.operations(blocked).iter().map(|item| operation_text(history, *item)).collect();
    let name = transaction_name(history, blocked);
    let operations = operations.join(" ");
    finding.sentences = vec![
        format!("The longest partial order cannot be extended with {name}: {operations}."),
        format!("No serial order{constraint} explains every read."),
    ];
    // Only in real time does the blocked transaction bound the part of the history that is
    // inconsistent.
    if scope == Scope::RealTime {
        finding.operations = vec![history.transaction(blocked).index];
    }
    finding
}

/// Searches for a serial order that respects `scope`.
pub(crate) fn order(history: &TransactionHistory, scope: Scope, options: &CheckOptions) -> Searched {
    search(history, scope, steps(history, options), &options.budget)
}

/// Returns the step limit of a search, which grows with the history and is capped by the memory
/// limit.
fn steps(history: &TransactionHistory, options: &CheckOptions) -> u64 {
    let extra = STEPS_PER_TRANSACTION * history.transactions().len() as u64;
    options.transactions.search_steps_max.saturating_add(extra).min(options.budget.memory_bytes_max / BYTES_PER_STEP)
}

/// Searches each group for a serial order, and merges the orders of all groups.
///
/// An order that respects real time is the quickest to find and satisfies every scope. So each
/// group first gets `steps` steps to find one. If that fails and the scope is weaker, the group is
/// searched again under that scope. All groups share another `steps` steps for these second
/// searches.
fn search(history: &TransactionHistory, scope: Scope, steps: u64, budget: &Budget) -> Searched {
    let keys = history.key_count();
    let mut state = State { values: vec![Vec::new(); keys], hashes: vec![0; keys], hash: 0 };
    let mut shared = StepBudget::new(budget, steps);
    let mut all = Vec::new();
    let mut is_complete = true;
    for members in groups(history, scope) {
        let in_real_time = history.is_timed().then(|| {
            Search::new(history, Scope::RealTime, &members).run(&mut state, &mut StepBudget::new(budget, steps))
        });
        let found = in_real_time.filter(|found| scope == Scope::RealTime || matches!(found, Searched::Order(_)));
        match found.unwrap_or_else(|| Search::new(history, scope, &members).run(&mut state, &mut shared)) {
            Searched::Order(order) => {
                // Each transaction takes effect once it and all its predecessors have been invoked.
                let mut instant = 0;
                all.extend(order.into_iter().map(|id| {
                    instant = history.transaction(TransactionId(id)).invoked.max(instant);
                    (instant, id)
                }));
            }
            blocked @ Searched::Blocked(_) => return blocked,
            Searched::OutOfBudget => is_complete = false,
        }
    }
    all.sort_by_key(|(instant, _)| *instant);
    if is_complete { Searched::Order(all.into_iter().map(|(_, id)| id).collect()) } else { Searched::OutOfBudget }
}

/// Returns true if the transaction writes or appends to some key.
fn writes(history: &TransactionHistory, id: u32) -> bool {
    history.operations(TransactionId(id)).iter().any(|item| matches!(item, MicroOp::Write(..) | MicroOp::Append(..)))
}

/// Divides the transactions that may have had an effect into groups that do not constrain each
/// other.
fn groups(history: &TransactionHistory, scope: Scope) -> Vec<Vec<u32>> {
    fn root(parents: &mut [usize], mut node: usize) -> usize {
        while parents[node] != node {
            parents[node] = parents[parents[node]];
            node = parents[node];
        }
        node
    }
    // A union-find structure whose nodes are the keys, followed by the sessions.
    let mut parents: Vec<usize> = (0..history.key_count() + history.session_count()).collect();
    let mut members = Vec::new();
    for (id, transaction) in history.iter() {
        let counts =
            transaction.outcome == Outcome::Ok || (transaction.outcome == Outcome::Info && writes(history, id.0));
        if !counts {
            continue;
        }
        let Some(first) = history.operations(id).first() else { continue };
        let first = first.key().0 as usize;
        let session = (scope == Scope::Session).then(|| history.key_count() + transaction.session as usize);
        for node in history.operations(id).iter().map(|operation| operation.key().0 as usize).chain(session) {
            let a = root(&mut parents, first);
            let b = root(&mut parents, node);
            parents[b] = a;
        }
        members.push((first, id.0));
    }
    let mut groups: BTreeMap<usize, Vec<u32>> = BTreeMap::new();
    for (key, id) in members {
        groups.entry(root(&mut parents, key)).or_default().push(id);
    }
    groups.into_values().collect()
}

/// Mixes a number into a 128-bit hash, which is wide enough that collisions between states are
/// negligible.
fn mix(hash: u128, number: u64) -> u128 {
    let scramble = |value: u128| (value ^ (value >> 67)).wrapping_mul(0x2360_ed05_1fc6_5da4_4385_df64_9fcc_f645);
    scramble(scramble(scramble(hash.wrapping_add(0x9e37_79b9_7f4a_7c15)) ^ u128::from(number)))
}

/// The contents of the database. A register is a list of at most one value.
struct State {
    /// The contents of each key.
    values: Vec<Vec<Value>>,
    /// The hash of each key's contents.
    hashes: Vec<u128>,
    /// The combination of all `hashes` and of the committed transactions that have been executed.
    hash: u128,
}

/// The information needed to undo a write: the key, its previous hash, and its previous value
/// unless the write appended.
type Undo = (usize, u128, Option<Vec<Value>>);

impl State {
    /// Executes a transaction. Returns `None`, and changes nothing, if a read does not match.
    fn execute(&mut self, history: &TransactionHistory, id: u32) -> Option<Vec<Undo>> {
        let is_ok = history.transaction(TransactionId(id)).outcome == Outcome::Ok;
        let mut undo = Vec::new();
        for operation in history.operations(TransactionId(id)) {
            let key = operation.key().0 as usize;
            let hash = self.hashes[key];
            let values = &mut self.values[key];
            let matches = match *operation {
                MicroOp::Append(_, value) => {
                    values.push(value);
                    undo.push((key, hash, None));
                    self.set_hash(key, mix(mix(hash, key as u64), value.0.cast_unsigned()));
                    true
                }
                MicroOp::Write(_, value) => {
                    undo.push((key, hash, Some(std::mem::replace(values, vec![value]))));
                    self.set_hash(key, mix(mix(0, key as u64), value.0.cast_unsigned()));
                    true
                }
                MicroOp::ReadList(_, list) => *values == history.list(list),
                MicroOp::Read(_, value) => values.iter().eq(&value),
                MicroOp::Unread(_) => true,
            };
            if is_ok && !matches {
                self.undo(undo);
                return None;
            }
        }
        Some(undo)
    }

    /// Reverts the writes that `execute` made.
    fn undo(&mut self, undo: Vec<Undo>) {
        for (key, hash, previous) in undo.into_iter().rev() {
            self.set_hash(key, hash);
            match previous {
                Some(previous) => self.values[key] = previous,
                None => drop(self.values[key].pop()),
            }
        }
    }

    fn set_hash(&mut self, key: usize, hash: u128) {
        self.hash ^= std::mem::replace(&mut self.hashes[key], hash) ^ hash;
    }
}

/// The search in one group.
struct Search<'h> {
    history: &'h TransactionHistory,
    scope: Scope,
    /// The transactions that have not been executed, in order of invocation.
    waiting: BTreeSet<u32>,
    /// The waiting transactions that committed, in order of completion.
    required: BTreeSet<(u64, u32)>,
    /// For each transaction, the previous committed transaction of its session.
    previous: BTreeMap<u32, u32>,
    /// The indeterminate transactions that have been executed.
    used: BTreeSet<u32>,
    /// For each state hash, the values of `used` with which the state was reached. Reaching the
    /// state again with a superset cannot help, because fewer indeterminate transactions then
    /// remain available.
    visited: BTreeMap<u128, Vec<Vec<u32>>>,
}

impl<'h> Search<'h> {
    fn new(history: &'h TransactionHistory, scope: Scope, members: &[u32]) -> Search<'h> {
        let (waiting, required, previous, used, visited) = Default::default();
        let mut search = Search { history, scope, waiting, required, previous, used, visited };
        let mut last: BTreeMap<u32, u32> = BTreeMap::new();
        for &id in members {
            let Transaction { session, outcome, .. } = *history.transaction(TransactionId(id));
            search.waiting.insert(id);
            search.previous.extend(last.get(&session).map(|previous| (id, *previous)));
            if outcome == Outcome::Ok {
                search.required.insert((search.end(id), id));
                last.insert(session, id);
            }
        }
        search
    }

    /// Returns the completion time of a committed transaction, or `u64::MAX` if there is none.
    fn end(&self, id: u32) -> u64 {
        let transaction = self.history.transaction(TransactionId(id));
        match transaction.completed {
            Some(ended) if transaction.outcome == Outcome::Ok => ended,
            _ => u64::MAX,
        }
    }

    /// Moves a transaction between the waiting and the executed transactions, in either direction.
    fn toggle(&mut self, id: u32, state: &mut State) {
        fn flip<T: Ord>(set: &mut BTreeSet<T>, item: T) {
            if !set.remove(&item) {
                set.insert(item);
            }
        }
        flip(&mut self.waiting, id);
        if self.history.transaction(TransactionId(id)).outcome == Outcome::Ok {
            let end = self.end(id);
            flip(&mut self.required, (end, id));
            state.hash ^= mix(u128::MAX, u64::from(id));
        } else {
            flip(&mut self.used, id);
        }
    }

    /// Returns the transactions to try next, the most promising one last.
    fn candidates(&self, state: &mut State, step_budget: &mut StepBudget<'_>) -> Vec<u32> {
        // In real time, the next transaction must have started before the first waiting one
        // completed.
        let deadline = match self.required.first() {
            Some((end, _)) if self.scope == Scope::RealTime => *end,
            _ => u64::MAX,
        };
        let mut candidates = Vec::new();
        for &id in
            self.waiting.iter().take_while(|id| self.history.transaction(TransactionId(**id)).invoked <= deadline)
        {
            step_budget.spend(1);
            if self.scope != Scope::Plain && self.previous.get(&id).is_some_and(|item| self.waiting.contains(item)) {
                continue;
            }
            if writes(self.history, id) {
                candidates.push(id);
            } else if state.execute(self.history, id).is_some() {
                // Executing a read-only transaction as early as possible never rules out an order.
                return vec![id];
            }
        }
        candidates.sort_by_key(|id| std::cmp::Reverse((self.end(*id), *id)));
        candidates
    }

    /// Records the current state, and returns whether it is worth exploring.
    fn is_new(&mut self, state: &State, step_budget: &mut StepBudget<'_>) -> bool {
        let reached_with = self.visited.entry(state.hash).or_default();
        step_budget.spend((1 + reached_with.len() + self.used.len()) as u64);
        let is_new = !reached_with.iter().any(|used| used.iter().all(|id| self.used.contains(id)));
        if is_new {
            reached_with.push(self.used.iter().copied().collect());
        }
        is_new
    }

    /// Runs the depth-first search until all committed transactions are executed.
    fn run(mut self, state: &mut State, step_budget: &mut StepBudget<'_>) -> Searched {
        // Each entry is an executed transaction, the data to undo it, and the untried alternatives.
        let mut path: Vec<(u32, Vec<Undo>, Vec<u32>)> = Vec::new();
        let mut candidates = self.candidates(state, step_budget);
        let mut furthest = (0, 0);
        while let Some(&next) = self.required.first() {
            furthest = furthest.max(next);
            if !step_budget.spend(1) {
                for (_, undo, _) in path.into_iter().rev() {
                    state.undo(undo);
                }
                return Searched::OutOfBudget;
            }
            let Some(id) = candidates.pop() else {
                let Some((id, undo, alternatives)) = path.pop() else { return Searched::Blocked(furthest.1) };
                self.toggle(id, state);
                state.undo(undo);
                candidates = alternatives;
                continue;
            };
            let Some(undo) = state.execute(self.history, id) else { continue };
            self.toggle(id, state);
            let following =
                if self.is_new(state, step_budget) { self.candidates(state, step_budget) } else { Vec::new() };
            path.push((id, undo, std::mem::replace(&mut candidates, following)));
        }
        Searched::Order(path.into_iter().map(|(id, ..)| id).collect())
    }
}
