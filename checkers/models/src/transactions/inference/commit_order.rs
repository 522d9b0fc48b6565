//! Derives version orders from the commit numbers in a history. The *version order* of a key is the
//! order in which its writes took effect.
//!
//! A *commit number* is a number that the database reports with a transaction, and that is higher
//! for later commits. For a read-only transaction, it identifies the snapshot that was read. The
//! numbers order a key only if the reads do not contradict them. An edge between two transactions
//! is *ww* if the second wrote a later version of a key, *wr* if the second read a write of the
//! first, and *rw* if the first read a version that the second overwrote.
//!
//! Some systems count per key and others globally. Some give a reader the number of the version
//! that it read, and others the number of the entire store. This module concludes only what holds
//! under every convention: it compares the writers of a single key, and a reader with the writers
//! of the keys that it read.
//!
//! The numbers come from the system under test, so they are validated against list contents,
//! reads-from, sessions and real time. If every writer of a register has a distinct valid number,
//! its version order is known and no search is needed.

use super::findings::{Findings, key_text, transaction_name};
use super::lists::Lists;
use super::observations::{INITIAL, Observed};
use crate::transactions::graph::{Edge, RW, WW};
use crate::verdict::anomaly::{Anomaly, Scope};
use hearsay_history::event::Outcome;
use hearsay_history::transactions::{Key, TransactionHistory, TransactionId};

/// A commit number and its transaction.
type Commit = (u64, u32);

/// Validates the commit numbers, and uses them to order the writers of each key.
pub(crate) fn order(history: &TransactionHistory, observed: &mut Observed, lists: &mut Lists, findings: &mut Findings) {
    if !history.has_versions() {
        return;
    }

    let commits = commits(history, observed);
    let mut writers = vec![0; commits.len()];
    for key in observed.writes.all().iter() {
        writers[*key as usize] += 1;
    }
    let mut is_contradicted = vec![false; commits.len()];
    check_lists(history, lists, findings, &mut is_contradicted);
    check_reads(history, observed, &commits, findings, &mut is_contradicted);

    for (key, commits) in (0_u32..).zip(&commits) {
        check_session_and_time_order(history, Key(key), commits, findings);
        // Skip a key whose numbers are contradicted, missing or not distinct.
        if is_contradicted[key as usize] || commits.is_empty() || !commits.windows(2).all(|pair| pair[0].0 < pair[1].0)
        {
            continue;
        }

        let is_list = observed.is_list[key as usize];
        if !is_list && writers[key as usize] == commits.len() {
            observed.is_ordered[key as usize] = true;
            lists.writers[key as usize] = commits.iter().map(|(_, writer)| *writer).collect();
            continue;
        }

        // The numbers give only a partial order here, because some writers have none or the list
        // already orders most writers. Add the edges that they do give.
        let unseen = &lists.unseen[key as usize];
        let unordered_writers: Vec<u32> =
            commits.iter().map(|(_, writer)| *writer).filter(|writer| !is_list || unseen.contains(writer)).collect();
        let next = unordered_writers.windows(2).map(|pair| Edge { from: pair[0], to: pair[1], kind: WW, origin: key });
        lists.numbered.extend(next);
    }

    lists.edges.extend(&lists.numbered);
    add_register_edges(history, observed, lists);
}

/// Returns the numbered writers of each key, sorted by commit number.
fn commits(history: &TransactionHistory, observed: &Observed) -> Vec<Vec<Commit>> {
    let mut commits: Vec<Vec<Commit>> = vec![Vec::new(); history.key_count()];
    for (id, _) in history.iter() {
        for key in observed.writes.of(id.0) {
            commits[*key as usize].extend(history.version(id).map(|version| (version, id.0)));
        }
    }
    for commits in &mut commits {
        commits.sort_unstable();
    }
    commits
}

/// Returns how many writers in `order` are visible to a transaction that read from `from`.
pub(crate) fn seen(history: &TransactionHistory, order: &[u32], from: u32) -> usize {
    let version = if from == INITIAL { None } else { history.version(TransactionId(from)) };
    version
        .map_or(0, |version| order.partition_point(|writer| history.version(TransactionId(*writer)) <= Some(version)))
}

/// Adds the ww and rw edges of the registers that commit numbers order completely.
fn add_register_edges(history: &TransactionHistory, observed: &Observed, lists: &mut Lists) {
    let is_numbered_register = |key: u32| observed.is_ordered[key as usize] && !observed.is_list[key as usize];
    for (key, order) in (0_u32..).zip(&lists.writers).filter(|(key, _)| is_numbered_register(*key)) {
        let next = order.windows(2).map(|pair| Edge { from: pair[0], to: pair[1], kind: WW, origin: key });
        lists.edges.extend(next);
    }
    for (id, _) in history.iter() {
        for read in observed.reads.of(id.0).iter().filter(|read| is_numbered_register(read.key)) {
            let order = &lists.writers[read.key as usize];
            let next = order.get(seen(history, order, read.from)).filter(|next| **next != id.0);
            lists.edges.extend(next.map(|to| Edge { from: id.0, to: *to, kind: RW, origin: read.key }));
        }
    }
}

/// Formats a transaction with its commit number, such as `op 3 (commit 12)`.
fn numbered(history: &TransactionHistory, id: u32) -> String {
    let id = TransactionId(id);
    format!("{} (commit {})", transaction_name(history, id), history.version(id).unwrap_or_default())
}

/// Reports commit numbers that contradict the order of the elements in a list.
fn check_lists(history: &TransactionHistory, lists: &Lists, findings: &mut Findings, is_contradicted: &mut [bool]) {
    for (key, order) in (0_u32..).zip(&lists.writers) {
        let mut last: Option<Commit> = None;
        // Elements that are missing from the longest list were appended after it, in an unknown
        // order.
        let is_disputed = lists.disputed.contains(&key);
        let unseen = if is_disputed { &[] } else { &lists.unseen[key as usize][..] };
        let unseen = unseen.iter().map(|id| (*id, false));
        for (id, is_shown) in order.iter().map(|id| (*id, true)).chain(unseen) {
            let Some(commit) = history.version(TransactionId(id)).map(|version| (version, id)) else { continue };
            let Some((_, before)) = last.filter(|last| last.0 > commit.0) else {
                last = if is_shown { Some(commit) } else { last };
                continue;
            };
            is_contradicted[key as usize] = true;
            findings.add(Anomaly::VersionOrder(Scope::Plain), &[TransactionId(before), TransactionId(commit.1)], || {
                let first = numbered(history, before);
let second = numbered(history, commit.1);
                let key = key_text(history, Key(key));
                let relation = if is_shown { "before the element" } else { "without the element" };
                format!("a read of {key} contains the element from {first} {relation} from {second}, which contradicts the commit numbers.")
            });
        }
    }
}

/// Reports reads from a later commit, and snapshots that miss an earlier commit.
fn check_reads(
    history: &TransactionHistory,
    observed: &Observed,
    commits: &[Vec<Commit>],
    findings: &mut Findings,
    is_contradicted: &mut [bool],
) {
    for (id, _) in history.iter().filter(|(_, transaction)| transaction.outcome == Outcome::Ok) {
        let Some(version) = history.version(id) else { continue };
        let reads = observed.reads.of(id.0);
        let writes = observed.writes.of(id.0);
        let version_of = |from: u32| if from == INITIAL { None } else { history.version(TransactionId(from)) };
        // The number of a transaction that read several keys may refer to any of them.
        let reads_single_key = reads.iter().all(|read| read.key == reads[0].key);
        let is_certain =
            |key: u32| if writes.is_empty() { reads_single_key } else { writes.binary_search(&key).is_ok() };

        for read in reads.iter().filter(|read| is_certain(read.key)) {
            let key = || key_text(history, Key(read.key));
            if version_of(read.from).is_some_and(|from| from > version) {
                is_contradicted[read.key as usize] = true;
                let ids = [TransactionId(read.from), id];
                findings.add(Anomaly::VersionOrder(Scope::Plain), &ids, || {
                    let reader = numbered(history, id.0);
                    let writer = numbered(history, read.from);
                    format!("{reader} read {} from {writer}, but {writer} has a later commit number.", key())
                });
                continue;
            }
            if !writes.is_empty() || (read.from != INITIAL && version_of(read.from).is_none()) {
                continue;
            }

            // The read must return the last write at or before the snapshot.
            let commits = &commits[read.key as usize];
            let up_to = commits.partition_point(|(commit_number, _)| *commit_number <= version);
            let Some((last, missed)) = up_to.checked_sub(1).map(|at| commits[at]) else { continue };
            if missed != read.from && version_of(read.from).is_none_or(|from| from < last) {
                is_contradicted[read.key as usize] = true;
                findings.add(Anomaly::VersionOrder(Scope::Plain), &[TransactionId(missed), id], || {
                    let reader = numbered(history, id.0);
                    let writer = numbered(history, missed);
                    format!(
                        "{reader} read {} without the write of {writer}, but {writer} has an earlier commit number.",
                        key()
                    )
                });
            }
        }
    }
}

/// Reports writers of a key whose commit numbers contradict session or real-time order.
fn check_session_and_time_order(history: &TransactionHistory, key: Key, commits: &[Commit], findings: &mut Findings) {
    let transaction = |id: u32| history.transaction(TransactionId(id));
    let completed = |id: u32| if transaction(id).outcome == Outcome::Ok { transaction(id).completed } else { None };

    // The loop visits the commits from the highest number down. Among those visited so far, this is
    // the one that completed first, with its completion time.
    let mut first: Option<(u64, Commit)> = None;
    // The session, ID and commit number of each writer.
    let mut by_session: Vec<(u32, u32, u64)> = Vec::new();
    for (version, id) in commits.iter().rev() {
        let began = transaction(*id).invoked;
        if let Some((_, (later, before))) = first.filter(|(end, _)| *end < began && history.is_timed())
            && later > *version
        {
            report_inversion(history, key, Scope::RealTime, before, *id, findings);
        }
        by_session.push((transaction(*id).session, *id, *version));
        if let Some(end) = completed(*id)
            && first.is_none_or(|(earliest, _)| end < earliest)
        {
            first = Some((end, (*version, *id)));
        }
    }

    by_session.sort_unstable();
    for pair in by_session.windows(2) {
        let is_before = pair[0].0 == pair[1].0 && transaction(pair[0].1).outcome == Outcome::Ok;
        if is_before && pair[0].2 > pair[1].2 {
            report_inversion(history, key, Scope::Session, pair[0].1, pair[1].1, findings);
        }
    }
}

/// Reports that `before` precedes `after` in session or real-time order, but has a higher commit
/// number.
fn report_inversion(
    history: &TransactionHistory,
    key: Key,
    scope: Scope,
    before: u32,
    after: u32,
    findings: &mut Findings,
) {
    findings.add(Anomaly::VersionOrder(scope), &[TransactionId(before), TransactionId(after)], || {
        let first = numbered(history, before);
        let second = numbered(history, after);
        let key = key_text(history, key);
        let ended =
            if scope == Scope::Session { "completed before the same process started" } else { "completed before" };
        let began = if scope == Scope::Session { "" } else { " started" };
        format!(
            "{first} {ended} {second}{began}, and both wrote {key}, but their commit numbers are in the opposite order."
        )
    });
}
