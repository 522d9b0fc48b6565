//! Compares the isolation checkers with brute-force implementations of their definitions, on small
//! random histories.
//!
//! The references share no code with the checkers. Serializability executes every order of the
//! transactions. The snapshot levels execute every interleaving of snapshots and commits. The
//! weaker levels test every commit order against the axioms of Biswas and Enea (2019). Consistent
//! view tries every version order (Adya 1999). Each indeterminate transaction is tried both as
//! committed and as aborted.

use hearsay_checkers::transactions::{
    Allowed, Level, MicroOp, TransactionHistory, TransactionHistoryBuilder, Value, analyse, notation,
};
use hearsay_checkers::{CheckOptions, Judgement, OpIndex, Outcome, ProcessId, Reason};
use proptest::prelude::*;

use crate::soak;

#[derive(Clone, Debug)]
enum Op {
    Write(usize, i64),
    /// A read of a list, or of a register as a list of at most one value.
    Read(usize, Vec<i64>),
}

#[derive(Clone, Debug)]
struct Txn {
    process: u64,
    invoked: u64,
    completed: u64,
    outcome: Outcome,
    ops: Vec<Op>,
    /// The commit number, if the history has one.
    version: Option<u64>,
}

#[derive(Clone, Debug)]
struct SmallHistory {
    lists: [bool; KEYS],
    txns: Vec<Txn>,
    /// Whether a read may miss the writes of its own transaction.
    misses_own: bool,
}

const KEYS: usize = 3;

/// The random choices for one transaction. [`build_history`] turns them into a history, so that
/// they shrink well.
#[derive(Clone, Debug)]
struct Raw {
    process: u64,
    delay: u64,
    length: u64,
    outcome: u8,
    /// The key, whether it is a write, and a selector for the result of a read.
    ops: Vec<(usize, bool, u8)>,
}

fn raws() -> impl Strategy<Value = ([bool; KEYS], Vec<Raw>, bool)> {
    let op = (0..KEYS, any::<bool>(), any::<u8>());
    let raw = (0..3_u64, 0..3_u64, 0..4_u64, 0..12_u8, prop::collection::vec(op, 1..4))
        .prop_map(|(process, delay, length, outcome, ops)| Raw { process, delay, length, outcome, ops });
    (any::<[bool; KEYS]>(), prop::collection::vec(raw, 2..6), any::<bool>())
}

/// Builds a history in which most reads match a serial execution. A read whose selector exceeds
/// `honest` returns an arbitrary value. With `has_tied_times`, many transactions start at the instant at
/// which another ends, even within a session.
fn build_history(lists: [bool; KEYS], raws: &[Raw], honest: u8, has_tied_times: bool) -> SmallHistory {
    let mut value = 0;
    let mut txns: Vec<Txn> = Vec::new();
    let mut ends = [0; 3];
    let mut now = 0;

    // Generate the writes first, so that reads can return future values.
    let mut written: [Vec<i64>; KEYS] = Default::default();
    for (at, raw) in (0_u64..).zip(raws) {
        now += raw.delay;
        let invoked = now.max(ends[raw.process as usize]);
        let completed = invoked + raw.length;
        ends[raw.process as usize] = if has_tied_times { completed } else { completed + 1 };
        let outcome = match raw.outcome {
            0 => Outcome::Fail,
            1 => Outcome::Info,
            _ => Outcome::Ok,
        };

        let mut ops = Vec::new();
        for (key, is_write, _) in &raw.ops {
            if *is_write {
                value += 1;
                written[*key].push(value);
                ops.push(Op::Write(*key, value));
            } else {
                ops.push(Op::Read(*key, Vec::new()));
            }
        }

        txns.push(Txn {
            process: raw.process,
            invoked: if has_tied_times { invoked } else { invoked * 64 + at },
            completed: if has_tied_times { completed } else { completed * 64 + 32 + at },
            outcome,
            ops,
            version: None,
        });
    }

    let mut state: [Vec<i64>; KEYS] = Default::default();
    for (txn, raw) in txns.iter_mut().zip(raws) {
        let before = state.clone();
        for (op, (_, _, choice)) in txn.ops.iter_mut().zip(&raw.ops) {
            match op {
                Op::Write(key, value) if lists[*key] => state[*key].push(*value),
                Op::Write(key, value) => state[*key] = vec![*value],
                Op::Read(key, read) if *choice <= honest => *read = state[*key].clone(),
                Op::Read(key, read) => {
                    let all = &written[*key];
                    let choice = *choice as usize;
                    *read = match (lists[*key], choice % (all.len() + 2)) {
                        (false, at) if at > all.len() => vec![99],
                        (false, 0) => Vec::new(),
                        (false, at) => vec![all[at - 1]],
                        (true, at) if at > all.len() => state[*key].iter().rev().copied().collect(),
                        (true, at) => all[..at].to_vec(),
                    };
                }
            }
        }
        if txn.outcome == Outcome::Fail {
            state = before;
        }
    }
    SmallHistory { lists, txns, misses_own: false }
}

fn history(small: &SmallHistory) -> TransactionHistory {
    let mut builder = TransactionHistoryBuilder::default();
    let keys: Vec<_> = (0..KEYS).map(|key| builder.key(&format!("k{key}"))).collect();
    for (at, txn) in (0..).zip(&small.txns) {
        builder.begin(OpIndex(at), ProcessId(txn.process), txn.invoked);
        for op in &txn.ops {
            match op {
                Op::Write(key, value) if small.lists[*key] => builder.push(MicroOp::Append(keys[*key], Value(*value))),
                Op::Write(key, value) => builder.push(MicroOp::Write(keys[*key], Value(*value))),
                Op::Read(key, _) if txn.outcome != Outcome::Ok => builder.push(MicroOp::Unread(keys[*key])),
                Op::Read(key, read) if small.lists[*key] => {
                    builder.read_list(keys[*key], read.iter().map(|value| Value(*value)));
                }
                Op::Read(key, read) => {
                    builder.push(MicroOp::Read(keys[*key], read.first().map(|value| Value(*value))));
                }
            }
        }
        let completed = if txn.outcome == Outcome::Info { None } else { Some(txn.completed) };
        builder.end(txn.outcome, completed);
        if let Some(version) = txn.version {
            builder.version(version);
        }
    }
    builder.finish().unwrap()
}

/// Returns a read without the values of `own` at its end.
fn without_trailing(read: &[i64], own: &[i64]) -> Vec<i64> {
    read[..read.iter().rposition(|value| !own.contains(value)).map_or(0, |at| at + 1)].to_vec()
}

#[derive(Clone, Copy, PartialEq)]
enum Order {
    Free,
    Sessions,
    RealTime,
}

impl SmallHistory {
    /// Returns one history for each possible set of committed transactions.
    fn possible_commits(&self) -> Vec<SmallHistory> {
        let info: Vec<usize> = (0..self.txns.len()).filter(|at| self.txns[*at].outcome == Outcome::Info).collect();
        (0..1_u32 << info.len())
            .map(|bits| {
                let is_aborted = |at: &usize| info.iter().position(|i| i == at).is_some_and(|bit| bits >> bit & 1 == 0);
                let committed =
                    (0..self.txns.len()).filter(|at| self.txns[*at].outcome != Outcome::Fail && !is_aborted(at));
                SmallHistory { txns: committed.map(|at| self.txns[at].clone()).collect(), ..*self }
            })
            .collect()
    }

    fn before(&self, order: Order, a: usize, b: usize) -> bool {
        let first = &self.txns[a];
        let other = &self.txns[b];
        let ended = first.outcome == Outcome::Ok && first.completed < other.invoked;
        // A session is sequential even if its times tie.
        let in_session = first.outcome == Outcome::Ok && first.process == other.process && a < b;
        match order {
            Order::Free => false,
            Order::Sessions => in_session,
            Order::RealTime => ended || in_session,
        }
    }

    /// Returns true if both transactions wrote a common key and `a` has the lower commit number.
    fn commits_before(&self, a: usize, b: usize) -> bool {
        let first = self.txns[a].version;
        let other = self.txns[b].version;
        first.is_some()
            && other.is_some()
            && first < other
            && (0..KEYS).any(|key| self.writes(a, key) && self.writes(b, key))
    }

    /// Returns the external part of a read, without the transaction's own trailing appends. Returns
    /// `None` for a register read of an own write.
    fn others(&self, at: usize, position: usize) -> Option<Vec<i64>> {
        let ops = &self.txns[at].ops;
        let Op::Read(key, read) = &ops[position] else { unreachable!("only reads return something") };
        let own = own_writes(&ops[..position], *key);
        if !self.lists[*key] {
            return (!read.iter().any(|value| own.contains(value))).then(|| read.clone());
        }
        let mut read = read.clone();
        for value in own.iter().rev() {
            if read.last() == Some(value) {
                read.pop();
            }
        }
        Some(read)
    }

    /// Executes a transaction, and returns the new state if all of its reads match.
    fn execute(&self, at: usize, before: &[Vec<i64>; KEYS]) -> Option<[Vec<i64>; KEYS]> {
        let txn = &self.txns[at];
        let mut state = before.clone();
        for (position, op) in txn.ops.iter().enumerate() {
            match op {
                Op::Write(key, value) if self.lists[*key] => state[*key].push(*value),
                Op::Write(key, value) => state[*key] = vec![*value],
                Op::Read(key, read) if txn.outcome == Outcome::Ok && *read != state[*key] => {
                    let is_allowed = self.misses_own && !own_writes(&txn.ops[..position], *key).is_empty();
                    if !is_allowed || self.others(at, position).is_some_and(|read| read != before[*key]) {
                        return None;
                    }
                }
                Op::Read(..) => {}
            }
        }
        Some(state)
    }

    fn serial(&self, order: Order, placed: &mut Vec<usize>, state: &[Vec<i64>; KEYS]) -> bool {
        if placed.len() == self.txns.len() {
            return true;
        }
        (0..self.txns.len()).any(|at| {
            let is_next = !placed.contains(&at)
                && (0..self.txns.len()).all(|other| {
                    !(self.before(order, other, at) || self.commits_before(other, at)) || placed.contains(&other)
                });
            if !is_next {
                return false;
            }
            let Some(state) = self.execute(at, state) else { return false };
            placed.push(at);
            let found = self.serial(order, placed, &state);
            placed.pop();
            found
        })
    }

    fn writes(&self, at: usize, key: usize) -> bool {
        self.txns[at].ops.iter().any(|op| matches!(op, Op::Write(written_key, _) if *written_key == key))
    }

    /// Tries every interleaving of snapshots and commits. With `exclusive`, concurrent transactions
    /// must not write the same key.
    fn snapshots(
        &self,
        order: Order,
        exclusive: bool,
        begun: &mut Vec<usize>,
        ended: &mut Vec<usize>,
        state: &[Vec<i64>; KEYS],
    ) -> bool {
        if ended.len() == self.txns.len() {
            return true;
        }

        (0..self.txns.len()).any(|at| {
            if !begun.contains(&at) {
                let may = (0..self.txns.len()).all(|other| !self.before(order, other, at) || ended.contains(&other));
                let clash = begun.iter().any(|other| {
                    !ended.contains(other) && (0..KEYS).any(|k| self.writes(at, k) && self.writes(*other, k))
                });
                if !may || (exclusive && clash) || self.execute(at, state).is_none() {
                    return false;
                }
                begun.push(at);
                let found = self.snapshots(order, exclusive, begun, ended, state);
                begun.pop();
                return found;
            }

            if ended.contains(&at)
                || (0..self.txns.len()).any(|other| self.commits_before(other, at) && !ended.contains(&other))
            {
                return false;
            }

            let mut state = state.clone();
            for op in &self.txns[at].ops {
                match op {
                    Op::Write(key, value) if self.lists[*key] => state[*key].push(*value),
                    Op::Write(key, value) => state[*key] = vec![*value],
                    Op::Read(..) => {}
                }
            }

            ended.push(at);
            let found = self.snapshots(order, exclusive, begun, ended, &state);
            ended.pop();
            found
        })
    }

    /// Returns the position, key and writer of each external read. Returns `None` if a read has no
    /// final write of another transaction as its source or, with `see_own`, misses an own write.
    fn sources(&self, at: usize, see_own: bool) -> Option<Vec<(usize, usize, Option<usize>)>> {
        let txn = &self.txns[at];
        let mut sources = Vec::new();
        if txn.outcome != Outcome::Ok {
            return Some(sources);
        }

        for (position, op) in txn.ops.iter().enumerate() {
            let Op::Read(key, read) = op else { continue };
            let own: Vec<i64> = own_writes(&txn.ops[..position], *key);
            let mut external = read.clone();
            if !own.is_empty() && self.misses_own {
                let is_seen = if self.lists[*key] { read.ends_with(&own) } else { *read == own[own.len() - 1..] };
                match self.others(at, position) {
                    Some(others) if self.lists[*key] || !is_seen => external = others,
                    _ => continue,
                }
            } else if !own.is_empty() {
                let is_seen = if self.lists[*key] { read.ends_with(&own) } else { *read == own[own.len() - 1..] };
                if see_own && !is_seen {
                    return None;
                }
                external = without_trailing(read, &own);
                if external.is_empty() && !(self.lists[*key] && is_seen) {
                    continue;
                }
            }

            let Some(last) = external.last() else {
                sources.push((position, *key, None));
                continue;
            };
            let writer =
                (0..self.txns.len()).find(|other| own_writes(&self.txns[*other].ops, *key).last() == Some(last))?;
            if writer == at {
                return None;
            }
            sources.push((position, *key, Some(writer)));
        }
        Some(sources)
    }

    /// Returns true if committing in this order produces the lists that were read.
    fn lists_fit(&self, order: &[usize], sources: &[Vec<(usize, usize, Option<usize>)>]) -> bool {
        (0..self.txns.len()).all(|at| {
            sources[at].iter().filter(|(_, key, _)| self.lists[*key]).all(|(position, key, from)| {
                let Op::Read(_, read) = &self.txns[at].ops[*position] else { unreachable!("only reads have sources") };
                let mut expected = Vec::new();
                if let Some(from) = from {
                    let until = order.iter().position(|other| other == from).unwrap();
                    for writer in &order[..=until] {
                        if *writer != at {
                            expected.extend(own_writes(&self.txns[*writer].ops, *key));
                        }
                    }
                }
                if self.misses_own {
                    return self.others(at, *position) == Some(expected);
                }
                expected == without_trailing(read, &own_writes(&self.txns[at].ops[..*position], *key))
            })
        })
    }

    /// Returns true if some commit order satisfies the axiom of the level.
    fn axioms(&self, sessions: bool, level: Level) -> bool {
        let count = self.txns.len();
        let Some(sources) =
            (0..count).map(|at| self.sources(at, level != Level::ReadCommitted)).collect::<Option<Vec<_>>>()
        else {
            return false;
        };

        let order = if sessions { Order::Sessions } else { Order::Free };
        let is_direct = |other: usize, reader: usize| {
            self.before(order, other, reader) || sources[reader].iter().any(|(_, _, from)| *from == Some(other))
        };
        let direct: Vec<Vec<bool>> =
            (0..count).map(|other| (0..count).map(|reader| is_direct(other, reader)).collect()).collect();
        let mut closed = direct.clone();
        close(&mut closed);
        if (0..count).any(|at| closed[at][at]) {
            return false;
        }

        let seen = |earlier: usize, reader: usize, position: usize| match level {
            Level::ReadCommitted => false,
            Level::SessionReadCommitted => {
                sources[reader].iter().any(|(at, _, from)| *at < position && *from == Some(earlier))
            }
            Level::Causal => closed[earlier][reader],
            _ => direct[earlier][reader],
        };

        permutations(count).iter().any(|order| {
            let place = |at: usize| order.iter().position(|other| *other == at).unwrap();
            let is_before = |a: usize, b: usize| direct[a][b] || self.commits_before(a, b);
            (0..count).all(|a| (0..count).all(|b| !is_before(a, b) || place(a) < place(b)))
                && self.lists_fit(order, &sources)
                && (0..count).all(|reader| {
                    sources[reader].iter().all(|(position, key, from)| {
                        (0..count).all(|earlier| {
                            let applies = self.writes(earlier, *key)
                                && Some(earlier) != *from
                                && earlier != reader
                                && seen(earlier, reader, *position);
                            !applies || from.is_some_and(|from| place(earlier) < place(from))
                        })
                    })
                })
        })
    }

    /// Returns true if some version order has no cycle with at most one rw edge.
    fn one_rw(&self, order: Order) -> bool {
        let count = self.txns.len();
        let Some(sources) = (0..count).map(|at| self.sources(at, true)).collect::<Option<Vec<_>>>() else {
            return false;
        };
        let by_key: Vec<Vec<Vec<usize>>> = (0..KEYS)
            .map(|key| {
                let writers: Vec<usize> = (0..count).filter(|at| self.writes(*at, key)).collect();
                permutations(writers.len()).iter().map(|order| order.iter().map(|at| writers[*at]).collect()).collect()
            })
            .collect();
        by_key[0].iter().any(|first| {
            by_key[1]
                .iter()
                .any(|second| by_key[2].iter().any(|third| self.has_no_skew(order, &sources, &[first, second, third])))
        })
    }

    fn has_no_skew(
        &self,
        order: Order,
        sources: &[Vec<(usize, usize, Option<usize>)>],
        versions: &[&Vec<usize>; KEYS],
    ) -> bool {
        let count = self.txns.len();
        let is_wrong = |writers: &Vec<usize>| {
            let pairs = writers.iter().enumerate().flat_map(|(at, a)| writers[..at].iter().map(move |b| (*a, *b)));
            pairs.into_iter().any(|(later, earlier)| self.commits_before(later, earlier))
        };
        if versions.iter().any(|writers| is_wrong(writers)) {
            return false;
        }

        let mut deps = vec![vec![false; count]; count];
        let mut overwritten = Vec::new();
        for (a, row) in deps.iter_mut().enumerate() {
            for (b, cell) in row.iter_mut().enumerate() {
                *cell = self.before(order, a, b)
                    || versions.iter().any(|writers| {
                        let place = |at: usize| writers.iter().position(|other| *other == at);
                        matches!((place(a), place(b)), (Some(a), Some(b)) if a < b)
                    });
            }
        }

        for (reader, sources) in sources.iter().enumerate() {
            for (_, key, from) in sources {
                let writers = versions[*key];
                let next = from.map_or(0, |from| writers.iter().position(|other| *other == from).unwrap() + 1);
                overwritten.extend(writers[next..].iter().filter(|to| **to != reader).map(|to| (reader, *to)));
                if let Some(from) = from {
                    deps[*from][reader] = true;
                }
            }
        }

        for key in (0..KEYS).filter(|key| self.lists[*key]) {
            let for_key = |all: &Vec<(usize, usize, Option<usize>)>| {
                all.iter().copied().filter(|(_, written_key, _)| *written_key == key).collect::<Vec<_>>()
            };
            let sources: Vec<_> = sources.iter().map(for_key).collect();
            if !self.lists_fit(versions[key], &sources) {
                return false;
            }
        }

        close(&mut deps);
        (0..count).all(|at| !deps[at][at]) && overwritten.iter().all(|(reader, to)| !deps[*to][*reader])
    }

    fn satisfies(&self, level: Level) -> bool {
        let empty: [Vec<i64>; KEYS] = Default::default();
        let serial = |order| self.serial(order, &mut Vec::new(), &empty);
        let snapshots = |order, exclusive| self.snapshots(order, exclusive, &mut Vec::new(), &mut Vec::new(), &empty);
        match level {
            Level::ReadUncommitted => unreachable!("the reference does not check this level"),
            Level::ReadCommitted | Level::ReadAtomic => self.axioms(false, level),
            Level::SessionReadCommitted | Level::SessionReadAtomic | Level::Causal => self.axioms(true, level),
            Level::ConsistentView => self.one_rw(Order::Free),
            Level::ParallelSnapshotIsolation => self.one_rw(Order::Sessions),
            Level::Prefix => snapshots(Order::Sessions, false),
            Level::SnapshotIsolation => snapshots(Order::Free, true),
            Level::SessionSnapshotIsolation => snapshots(Order::Sessions, true),
            Level::StrongSnapshotIsolation => snapshots(Order::RealTime, true),
            Level::Serializable => serial(Order::Free),
            Level::SessionSerializable => serial(Order::Sessions),
            Level::StrictSerializable => serial(Order::RealTime),
        }
    }
}

fn own_writes(ops: &[Op], key: usize) -> Vec<i64> {
    ops.iter()
        .filter_map(
            |op| if let Op::Write(written_key, value) = op { (*written_key == key).then_some(*value) } else { None },
        )
        .collect()
}

fn close(relation: &mut [Vec<bool>]) {
    let count = relation.len();
    for middle in 0..count {
        for from in 0..count {
            for to in 0..count {
                relation[from][to] |= relation[from][middle] && relation[middle][to];
            }
        }
    }
}

fn permutations(count: usize) -> Vec<Vec<usize>> {
    if count == 0 {
        return vec![Vec::new()];
    }
    let mut all = Vec::new();
    for shorter in permutations(count - 1) {
        for at in 0..count {
            let mut longer = shorter.clone();
            longer.insert(at, count - 1);
            all.push(longer);
        }
    }
    all
}

/// Compares all levels with the reference, and returns the numbers of holding, violated and unknown
/// verdicts.
fn compare(small: &SmallHistory) -> Result<[u64; 3], TestCaseError> {
    let history = history(small);
    let mut options = CheckOptions::default();
    if small.misses_own {
        options.transactions.allow = Allowed::parse(["internal"]).unwrap();
    }
    let analysis = analyse(&history, &options);

    let possible_commits = small.possible_commits();
    let mut counts = [0; 3];
    for verdict in &analysis.levels {
        let level = verdict.level;
        if level == Level::ReadUncommitted {
            continue;
        }
        let expected = possible_commits.iter().any(|part| part.satisfies(level));
        let message =
            format!("{} is {}: {}\n{}", level.name(), verdict.judgement, verdict.reason, notation::written(&history));
        match verdict.judgement {
            Judgement::Holds => {
                prop_assert!(expected, "no execution, but {message}");
                counts[0] += 1;
            }
            Judgement::Violated => {
                prop_assert!(!expected, "there is an execution, but {message}");
                counts[1] += 1;
            }
            Judgement::Unknown => {
                let no_reads = verdict.unknown == Some(Reason::NothingToJudge);
                let open = matches!(level, Level::ConsistentView | Level::ParallelSnapshotIsolation);
                prop_assert!(no_reads || open, "{message}");
                counts[2] += 1;
            }
        }
    }
    Ok(counts)
}

/// A modification that is applied to a history before it is checked.
#[derive(Clone, Copy, PartialEq)]
enum Change {
    None,
    /// Some reads miss their own transaction's writes, and that anomaly is allowed.
    MissesOwn,
    /// Writers get commit numbers, most of which are correct.
    Numbered,
}

fn changed(mut small: SmallHistory, change: Change, raws: &[Raw]) -> SmallHistory {
    match change {
        Change::None => {}
        Change::MissesOwn => {
            small.misses_own = true;
            let lists = small.lists;
            for (txn, raw) in small.txns.iter_mut().zip(raws) {
                for at in 0..txn.ops.len() {
                    let Op::Read(key, _) = txn.ops[at] else { continue };
                    let own = own_writes(&txn.ops[..at], key);
                    let Op::Read(_, read) = &mut txn.ops[at] else { unreachable!("the operation is a read") };
                    if raw.ops[at].2 % 2 == 0 && !own.is_empty() && lists[key] && read.ends_with(&own) {
                        read.truncate(read.len() - own.len());
                    }
                }
            }
        }
        Change::Numbered => {
            for (at, (txn, raw)) in (0..).zip(small.txns.iter_mut().zip(raws)) {
                let writes = txn.ops.iter().any(|op| matches!(op, Op::Write(..)));
                let is_numbered = txn.outcome == Outcome::Ok && writes && raw.delay != 1;
                txn.version = is_numbered.then_some(if raw.ops[0].2 > 230 { 20 - at } else { 2 * at + 1 });
            }
        }
    }
    small
}

/// Compares `cases` random histories. Proptest prints how to replay a failure.
fn check(cases: u32, honest: u8, change: Change) {
    let totals = std::cell::Cell::new([0_u64; 3]);
    let mut runner = proptest::test_runner::TestRunner::new(ProptestConfig {
        cases: soak::cases(cases),
        ..ProptestConfig::default()
    });
    let result = runner.run(&raws(), |(lists, raws, has_tied_times)| {
        let counts = compare(&changed(build_history(lists, &raws, honest, has_tied_times), change, &raws))?;
        let mut all = totals.get();
        for (all, count) in all.iter_mut().zip(counts) {
            *all += count;
        }
        totals.set(all);
        Ok(())
    });
    if let Err(error) = result {
        panic!("{error}");
    }
    let [holds, violated, unknown] = totals.get();
    let all = holds + violated + unknown;
    // The test is only meaningful if the generator produces both verdicts often.
    assert!(
        holds * 20 > all && violated * 20 > all && unknown * 4 < all,
        "{holds} hold, {violated} not, {unknown} unknown"
    );
}

#[test]
fn levels_match_reference_with_few_corrupted_reads() {
    check(5_000, 225, Change::None);
}

#[test]
fn levels_match_reference_with_many_corrupted_reads() {
    check(5_000, 160, Change::None);
}

#[test]
fn levels_match_reference_when_internal_anomalies_are_allowed() {
    check(3_000, 200, Change::MissesOwn);
}

#[test]
fn levels_match_reference_with_commit_numbers() {
    check(3_000, 210, Change::Numbered);
}
