//! Commit numbers of the history: the order of writers, where every writer of a key has one.
//!
//! A number ([`TransactionHistory::version`]) says of a writer which commit it was, and of a transaction that only read the
//! snapshot that it saw. Some systems count for each key, others for all; some give a reader the number of what it read, others
//! that of the whole store. So only what is certain under each of these is concluded: numbers of writers of *one* key are
//! compared, and that of a reader with those of the keys that it read.
//!
//! The numbers are what the system says of itself, so they are checked before they are used: against the lists that were
//! read, the writers that were read from, sessions, and real time. Numbers that contradict what was read order nothing.
//!
//! Invariant: with numbers the order of the versions of a register is known as that of a list is, and no search is needed.

use super::findings::{Findings, key_text, transaction_name};
use super::lists::Lists;
use super::observations::{INITIAL, Observed};
use crate::history::event::Outcome;
use crate::history::transactions::{Key, TransactionHistory, TransactionId};
use crate::transactions::graph::{Edge, RW, WW};
use crate::verdict::anomaly::{Anomaly, Scope};

/// A writer of a key, by its number.
type Commit = (u64, u32);

/// Checks the numbers, and orders the writers of registers by them.
pub(crate) fn order(history: &TransactionHistory, observed: &mut Observed, lists: &mut Lists, findings: &mut Findings) {
    if !history.has_versions() {
        return;
    }
    let commits = commits(history, observed);
    let mut writers = vec![0; commits.len()];
    observed.writes.all().iter().for_each(|key| writers[*key as usize] += 1);
    let mut is_wrong = vec![false; commits.len()];
    check_lists(history, lists, findings, &mut is_wrong);
    check_reads(history, observed, &commits, findings, &mut is_wrong);
    for (key, commits) in (0_u32..).zip(&commits) {
        check_time(history, Key(key), commits, findings);
        if is_wrong[key as usize] || commits.is_empty() || !commits.windows(2).all(|pair| pair[0].0 < pair[1].0) {
            continue;
        }
        let is_list = observed.is_list[key as usize];
        if !is_list && writers[key as usize] == commits.len() {
            observed.is_ordered[key as usize] = true;
            lists.writers[key as usize] = commits.iter().map(|(_, writer)| *writer).collect();
            continue;
        }
        // Some writers have no number, or lists have shown the order of most: what is known of the others takes part.
        let unseen = &lists.unseen[key as usize];
        let open: Vec<u32> =
            commits.iter().map(|(_, writer)| *writer).filter(|writer| !is_list || unseen.contains(writer)).collect();
        let next = open.windows(2).map(|pair| Edge { from: pair[0], to: pair[1], kind: WW, origin: key });
        lists.numbered.extend(next);
    }
    lists.edges.extend(&lists.numbered);
    link(history, observed, lists);
}

/// Per key: those of its writers that have a number, in the order of the numbers.
fn commits(history: &TransactionHistory, observed: &Observed) -> Vec<Vec<Commit>> {
    let mut commits: Vec<Vec<Commit>> = vec![Vec::new(); history.key_count()];
    for (id, _) in history.iter() {
        for key in observed.writes.of(id.0) {
            commits[*key as usize].extend(history.version(id).map(|version| (version, id.0)));
        }
    }
    commits.iter_mut().for_each(|commits| commits.sort_unstable());
    commits
}

/// How many writers a reader that returned what this one wrote has seen.
pub(crate) fn seen(history: &TransactionHistory, order: &[u32], from: u32) -> usize {
    let version = history.version(TransactionId(from)).filter(|_| from != INITIAL);
    version.map_or(0, |version| order.partition_point(|one| history.version(TransactionId(*one)) <= Some(version)))
}

fn link(history: &TransactionHistory, observed: &Observed, lists: &mut Lists) {
    let is_ours = |key: u32| observed.is_ordered[key as usize] && !observed.is_list[key as usize];
    for (key, order) in (0_u32..).zip(&lists.writers).filter(|(key, _)| is_ours(*key)) {
        let next = order.windows(2).map(|pair| Edge { from: pair[0], to: pair[1], kind: WW, origin: key });
        lists.edges.extend(next);
    }
    for (id, _) in history.iter() {
        for read in observed.reads.of(id.0).iter().filter(|read| is_ours(read.key)) {
            let order = &lists.writers[read.key as usize];
            let next = order.get(seen(history, order, read.from)).filter(|next| **next != id.0);
            lists.edges.extend(next.map(|to| Edge { from: id.0, to: *to, kind: RW, origin: read.key }));
        }
    }
}

/// `op 3 (commit 12)`.
fn numbered(history: &TransactionHistory, id: u32) -> String {
    let id = TransactionId(id);
    format!("{} (commit {})", transaction_name(history, id), history.version(id).unwrap_or_default())
}

/// Lists show who came first.
fn check_lists(history: &TransactionHistory, lists: &Lists, findings: &mut Findings, is_wrong: &mut [bool]) {
    for (key, order) in (0_u32..).zip(&lists.writers) {
        let mut last: Option<Commit> = None;
        // What the longest list lacks was appended after all that it has, in an order that nobody saw.
        let is_disputed = lists.disputed.contains(&key);
        let unseen = lists.unseen[key as usize].iter().filter(|_| !is_disputed).map(|id| (*id, false));
        for (id, is_shown) in order.iter().map(|id| (*id, true)).chain(unseen) {
            let Some(commit) = history.version(TransactionId(id)).map(|version| (version, id)) else { continue };
            let Some((_, before)) = last.filter(|last| last.0 > commit.0) else {
                last = if is_shown { Some(commit) } else { last };
                continue;
            };
            is_wrong[key as usize] = true;
            findings.add(Anomaly::VersionOrder(Scope::Plain), &[TransactionId(before), TransactionId(commit.1)], || {
                let (first, second) = (numbered(history, before), numbered(history, commit.1));
                let key = key_text(history, Key(key));
                let place = if is_shown { "before the element" } else { "without the element" };
                format!("a read of {key} contains the element from {first} {place} from {second}, which contradicts the commit numbers.")
            });
        }
    }
}

fn check_reads(
    history: &TransactionHistory,
    observed: &Observed,
    commits: &[Vec<Commit>],
    findings: &mut Findings,
    is_wrong: &mut [bool],
) {
    for (id, _) in history.iter().filter(|(_, transaction)| transaction.outcome == Outcome::Ok) {
        let Some(version) = history.version(id) else { continue };
        let (reads, writes) = (observed.reads.of(id.0), observed.writes.of(id.0));
        let of = |from: u32| history.version(TransactionId(from)).filter(|_| from != INITIAL);
        // The number of a reader of several keys may be that of any of them.
        let is_of_one = reads.iter().all(|read| read.key == reads[0].key);
        let is_certain = |key: u32| if writes.is_empty() { is_of_one } else { writes.binary_search(&key).is_ok() };
        for read in reads.iter().filter(|read| is_certain(read.key)) {
            let key = || key_text(history, Key(read.key));
            if of(read.from).is_some_and(|from| from > version) {
                is_wrong[read.key as usize] = true;
                let ids = [TransactionId(read.from), id];
                findings.add(Anomaly::VersionOrder(Scope::Plain), &ids, || {
                    let (reader, writer) = (numbered(history, id.0), numbered(history, read.from));
                    format!("{reader} read {} from {writer}, but {writer} has a later commit number.", key())
                });
                continue;
            }
            if !writes.is_empty() || (read.from != INITIAL && of(read.from).is_none()) {
                continue;
            }
            // The last writer up to the snapshot is the one that must be read.
            let commits = &commits[read.key as usize];
            let up_to = commits.partition_point(|(of, _)| *of <= version);
            let Some((last, missed)) = up_to.checked_sub(1).map(|at| commits[at]) else { continue };
            if missed != read.from && of(read.from).is_none_or(|from| from < last) {
                is_wrong[read.key as usize] = true;
                findings.add(Anomaly::VersionOrder(Scope::Plain), &[TransactionId(missed), id], || {
                    let (reader, writer) = (numbered(history, id.0), numbered(history, missed));
                    format!(
                        "{reader} read {} without the write of {writer}, but {writer} has an earlier commit number.",
                        key()
                    )
                });
            }
        }
    }
}

/// Sessions, and real time, between the writers of a key.
fn check_time(history: &TransactionHistory, key: Key, commits: &[Commit], findings: &mut Findings) {
    let transaction = |id: u32| history.transaction(TransactionId(id));
    let completed = |id: u32| transaction(id).completed.filter(|_| transaction(id).outcome == Outcome::Ok);
    // Of the later commits that which had completed first.
    let mut first: Option<(u64, Commit)> = None;
    let mut by_session: Vec<(u32, u32, u64)> = Vec::new();
    for (version, id) in commits.iter().rev() {
        let began = transaction(*id).invoked;
        if let Some((_, (later, before))) = first.filter(|(end, _)| *end < began && history.is_timed())
            && later > *version
        {
            tell(history, key, Scope::RealTime, before, *id, findings);
        }
        by_session.push((transaction(*id).session, *id, *version));
        if let Some(end) = completed(*id)
            && first.is_none_or(|(known, _)| end < known)
        {
            first = Some((end, (*version, *id)));
        }
    }
    by_session.sort_unstable();
    for pair in by_session.windows(2) {
        let is_before = pair[0].0 == pair[1].0 && transaction(pair[0].1).outcome == Outcome::Ok;
        if is_before && pair[0].2 > pair[1].2 {
            tell(history, key, Scope::Session, pair[0].1, pair[1].1, findings);
        }
    }
}

fn tell(history: &TransactionHistory, key: Key, scope: Scope, before: u32, after: u32, findings: &mut Findings) {
    findings.add(Anomaly::VersionOrder(scope), &[TransactionId(before), TransactionId(after)], || {
        let (first, second, key) = (numbered(history, before), numbered(history, after), key_text(history, key));
        let ended =
            if scope == Scope::Session { "completed before the same process started" } else { "completed before" };
        let began = if scope == Scope::Session { "" } else { " started" };
        format!(
            "{first} {ended} {second}{began}, and both wrote {key}, but their commit numbers are in the opposite order."
        )
    });
}
