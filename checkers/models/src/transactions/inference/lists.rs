//! Infers the version order of each list from its longest read (Kingsbury and Alvaro, Elle, 2020,
//! section 4: traceability).
//!
//! A list contains its own history, so every read must be a prefix of the longest read. Appends
//! that no read contains come after the longest read, in an unknown order. Elements of aborted
//! transactions are anomalies and are excluded from the order.
//!
//! The *version order* of a key is the order in which its writes took effect. A *run* is a sequence
//! of consecutive elements that one transaction appended. A writer is *unseen* or *unobserved* if
//! its appends are missing from the longest read. An edge between two transactions is *ww* if the
//! second wrote a later version of a key, *wr* if the second read a write of the first, and *rw* if
//! the first read a version that the second overwrote.

use std::collections::BTreeSet;

use super::findings::{Findings, key_text, transaction_name};
use super::observations::{ListRead, Observed, Writer, source, value_of};
use crate::transactions::graph::{Edge, RW, WR, WW};
use crate::verdict::anomaly::Anomaly;
use hearsay_history::event::Outcome;
use hearsay_history::transactions::notation::list_text;
use hearsay_history::transactions::{Key, List, TransactionHistory, TransactionId};

/// The maximum number of unobserved writers per key that get dependency edges.
const UNSEEN_MAX: usize = 32;

/// The version orders of the lists, and the dependencies that they imply.
#[derive(Debug, Default)]
pub(crate) struct Lists {
    /// The ww, wr and rw edges.
    pub(crate) edges: Vec<Edge>,
    /// The longest read of each key. If reads contradict each other, only the prefix on which they
    /// agree.
    pub(crate) longest: Vec<List>,
    /// The writers of each key in version order, with one entry per run of consecutive elements.
    pub(crate) writers: Vec<Vec<u32>>,
    /// The writers of each key whose appends no read observed.
    pub(crate) unseen: Vec<Vec<u32>>,
    /// The subset of [`Lists::edges`] that comes only from commit numbers, on keys without a
    /// complete order.
    pub(crate) numbered: Vec<Edge>,
    /// A key that has more than `UNSEEN_MAX` unobserved writers, so that some edges are missing.
    pub(crate) truncated_key: Option<Key>,
    /// The keys whose longest read contains an element twice. The first occurrence counts.
    pub(crate) repeated: BTreeSet<u32>,
    /// The keys whose reads contradict each other.
    pub(crate) disputed: BTreeSet<u32>,
}

impl Lists {
    /// Returns a key that has several unobserved writers, whose order is therefore unknown.
    pub(crate) fn open_key(&self) -> Option<Key> {
        self.unseen.iter().position(|unseen| unseen.len() > 1).map(|key| Key(key as u32))
    }
}

/// Finds the longest read of each list, and reports reads that contradict it.
pub(crate) fn order(history: &TransactionHistory, observed: &mut Observed, findings: &mut Findings) -> Lists {
    let keys = history.key_count();
    let mut lists = Lists {
        longest: vec![List::EMPTY; keys],
        writers: vec![Vec::new(); keys],
        unseen: vec![Vec::new(); keys],
        ..Lists::default()
    };

    // The sort is stable, so the reads of each key stay in history order.
    let mut reads: Vec<ListRead> = observed.list_reads.clone();
    reads.sort_by_key(|read| read.key);
    // For each write, the number of the last `check_elements` call that encountered its element.
    let mut seen_in = vec![0_u32; observed.writers.by_number.len()];
    let mut passes = 0;
    for reads in reads.chunk_by(|first, other| first.key == other.key) {
        // Take the first of the longest reads.
        let mut longest = reads[0];
        for read in reads {
            if read.list.len() > longest.list.len() {
                longest = *read;
            }
        }

        passes += 1;
        if check_elements(history, observed, findings, longest, &mut seen_in, passes) {
            lists.repeated.insert(longest.key);
        }

        let order = history.list(longest.list);
        // The length of the prefix on which all reads of the key agree.
        let mut agreed = order.len();
        for read in reads {
            let list = history.list(read.list);
            if !order.starts_with(list) {
                passes += 1;
                check_elements(history, observed, findings, *read, &mut seen_in, passes);
                agreed = agreed.min(order.iter().zip(list).take_while(|(first, other)| first == other).count());
                lists.disputed.insert(read.key);
                findings.add(
                    Anomaly::IncompatibleOrder,
                    &[TransactionId(longest.reader), TransactionId(read.reader)],
                    || incompatible(history, longest, *read),
                );
            }
        }

        if agreed < order.len() {
            let beyond = reads.iter().filter(|read| read.list.len() as usize > agreed);
            observed.anomalous_reads.extend(beyond.map(|read| (Anomaly::IncompatibleOrder, read.reader, read.key)));
        }
        lists.longest[longest.key as usize] = longest.list.first(agreed as u32);
    }
    lists
}

/// Describes two reads of a list of which neither is a prefix of the other.
fn incompatible(history: &TransactionHistory, longest: ListRead, read: ListRead) -> String {
    let key = key_text(history, Key(read.key));
    let long = history.list(longest.list);
    let short = history.list(read.list);
    let at = long
        .iter()
        .zip(short)
        .position(|(first, other)| first != other)
        .expect("neither list is a prefix of the other");
    format!(
        "{} read {key} = {} and {} read {}. The lists differ at element {}.",
        transaction_name(history, TransactionId(longest.reader)),
        list_text(history, long),
        transaction_name(history, TransactionId(read.reader)),
        list_text(history, short),
        at + 1
    )
}

/// Marks the elements of a list as observed, and reports anomalies among them. Returns true if an
/// element occurs twice. `pass` is a unique stamp for `seen_in`.
fn check_elements(
    history: &TransactionHistory,
    observed: &mut Observed,
    findings: &mut Findings,
    read: ListRead,
    seen_in: &mut [u32],
    pass: u32,
) -> bool {
    let mut has_duplicate = false;
    let reader = TransactionId(read.reader);
    let key = Key(read.key);
    let elements = history.list(read.list);
    let shown = || format!("{} = {}", key_text(history, key), list_text(history, elements));
    let mut aborted = None;
    let mut is_reported = false;

    for (at, element) in elements.iter().enumerate() {
        let number = observed.writers.number(key.0, *element);
        if let Some(number) = number {
            let writer = observed.writers.by_number[number as usize];
            if std::mem::replace(&mut seen_in[number as usize], pass) == pass {
                has_duplicate = true;
                observed.anomalous_reads.push((Anomaly::DuplicateElements, read.reader, read.key));
                findings.add(Anomaly::DuplicateElements, &[reader], || {
                    let element = history.value_text(*element);
                    format!("{} read {}, which contains {element} twice.", transaction_name(history, reader), shown())
                });
            }

            if writer.transaction == read.reader {
                continue;
            }
            let Writer { transaction, previous, .. } = writer;
            // If the writer appended to this key before, that element must occur earlier in the
            // list.
            if seen_in.get(previous as usize).is_some_and(|seen| *seen != pass) {
                findings.add(Anomaly::IncompatibleOrder, &[TransactionId(transaction), reader], || {
                    let writer = transaction_name(history, TransactionId(transaction));
let element = history.value_text(*element);
                    let previous = value_of(history, observed, previous as usize);
                    let previous = previous.map_or_else(|| "element".to_owned(), |value| history.value_text(value));
                    let reader = transaction_name(history, reader);
                    format!(
                        "{reader} read {}, which contains {element} from {writer} but not {previous}, which {writer} appended first.",
                        shown()
                    )
                });
            }

            let writer = &mut observed.writers.by_number[number as usize];
            let outcome = history.transaction(TransactionId(writer.transaction)).outcome;
            if outcome != Outcome::Fail {
                writer.is_seen = true;
                if !is_reported && let Some((aborted, value)) = aborted {
                    is_reported = true;
                    let writer = TransactionId(writer.transaction);
                    findings.add(Anomaly::DirtyUpdate, &[aborted, writer, reader], || {
                        let element = history.value_text(*element);
                        let value = history.value_text(value);
                        format!(
                            "{} appended {element} after {value} from {}, which aborted: {} read {}.",
                            transaction_name(history, writer),
                            transaction_name(history, aborted),
                            transaction_name(history, reader),
                            shown()
                        )
                    });
                }
                continue;
            }
            aborted = Some((TransactionId(writer.transaction), *element));
        }

        // The last external element was already checked when the read was collected.
        if at + 1 != elements.len() {
            source(history, observed, findings, reader, key, *element, false, &shown);
        }
    }
    has_duplicate
}

/// Returns the writers of a list in version order, one per run of elements. Also returns, for each
/// prefix length, the number of those writers that the prefix shows. Part of a run is enough to
/// show its writer.
pub(crate) fn runs(history: &TransactionHistory, observed: &Observed, lists: &Lists, key: u32) -> (Vec<u32>, Vec<u32>) {
    let elements = history.list(lists.longest[key as usize]);
    let is_repeated = !lists.repeated.is_empty() && lists.repeated.contains(&key);
    let mut visited = BTreeSet::new();
    let mut order: Vec<u32> = Vec::new();
    let mut seen = Vec::with_capacity(elements.len() + 1);
    seen.push(0);
    for element in elements {
        let number = observed.writers.number(key, *element);
        let writer = number.map(|number| observed.writers.by_number[number as usize].transaction);
        if let Some(writer) = writer.filter(|writer| observed.participates[*writer as usize])
            && order.last() != Some(&writer)
            && (!is_repeated || number.is_some_and(|number| visited.insert(number)))
        {
            order.push(writer);
        }
        seen.push(order.len() as u32);
    }
    (order, seen)
}

/// Adds the dependency edges. The participating transactions must already be known.
pub(crate) fn link(history: &TransactionHistory, observed: &Observed, lists: &mut Lists) {
    let keys = history.key_count();
    // For each key and prefix length, the number of visible writers.
    let mut seen: Vec<Vec<u32>> = vec![Vec::new(); keys];
    let mut is_shown = vec![false; history.transactions().len()];

    // The transactions that appended to each key.
    let mut by_key: Vec<Vec<u32>> = vec![Vec::new(); keys];
    for (id, _) in history.iter() {
        for key in observed.writes.of(id.0).iter().filter(|key| observed.is_list[**key as usize]) {
            by_key[*key as usize].push(id.0);
        }
    }

    lists.edges.reserve(by_key.iter().map(Vec::len).sum::<usize>() + 2 * observed.list_reads.len());
    for key in 0..keys {
        let elements = history.list(lists.longest[key]);
        let order;
        (order, seen[key]) = runs(history, observed, lists, key as u32);
        for pair in order.windows(2) {
            lists.edges.push(Edge { from: pair[0], to: pair[1], kind: WW, origin: key as u32 });
        }

        // A writer counts as observed if its final append was read. So does the last visible
        // writer, whose remaining appends do not affect the order.
        let finals = elements.iter().filter_map(|element| observed.writers.number(key as u32, *element));
        let finals = finals.map(|number| observed.writers.by_number[number as usize]);
        let finals = finals.filter(|writer| writer.is_final).map(|writer| writer.transaction);
        let finals: Vec<u32> = finals.chain(order.last().copied()).collect();
        for writer in &finals {
            is_shown[*writer as usize] = true;
        }
        let mut unseen: Vec<u32> = by_key[key].iter().copied().filter(|writer| !is_shown[*writer as usize]).collect();
        for writer in &finals {
            is_shown[*writer as usize] = false;
        }
        if unseen.len() > UNSEEN_MAX {
            lists.truncated_key.get_or_insert(Key(key as u32));
            // Prefer the writers that completed first: a read that misses any completed writer also
            // misses the earliest one.
            let completed = |id: &u32| history.transaction(TransactionId(*id)).completed.unwrap_or(u64::MAX);
            unseen.sort_by_cached_key(|id| (completed(id), u64::from(*id)));
        }

        if let Some(from) = order.last() {
            let linked = unseen.iter().take(UNSEEN_MAX);
            lists.edges.extend(linked.map(|to| Edge { from: *from, to: *to, kind: WW, origin: key as u32 }));
        }
        lists.writers[key] = order;
        lists.unseen[key] = unseen;
    }

    for read in &observed.list_reads {
        let key = read.key as usize;
        let list = history.list(read.list);
        if !history.list(lists.longest[key]).starts_with(list) {
            continue;
        }
        if let Some(from) = last_writer(history, observed, read) {
            lists.edges.push(Edge { from, to: read.reader, kind: WR, origin: read.key });
        }
        match lists.writers[key].get(seen[key][list.len()] as usize) {
            None => {
                let unseen = lists.unseen[key].iter().take(UNSEEN_MAX).filter(|to| **to != read.reader);
                let edges = unseen.map(|to| Edge { from: read.reader, to: *to, kind: RW, origin: read.key });
                lists.edges.extend(edges);
            }
            Some(to) if *to != read.reader => {
                lists.edges.push(Edge { from: read.reader, to: *to, kind: RW, origin: read.key });
            }
            _ => {}
        }
    }
}

/// Orders appends that no other transaction read, for the levels that forbid cycles with one rw
/// edge.
///
/// If a transaction read the longest list of a key and appended to that key, its element comes
/// directly after that list. Otherwise it would have both missed and followed another append, which
/// is such a cycle.
pub(crate) fn first_unseen(history: &TransactionHistory, observed: &Observed, lists: &Lists) -> Vec<Edge> {
    let mut edges = Vec::new();
    for read in &observed.list_reads {
        let unseen = &lists.unseen[read.key as usize];
        let unseen = &unseen[..unseen.len().min(UNSEEN_MAX)];
        if unseen.contains(&read.reader) && history.list(read.list) == history.list(lists.longest[read.key as usize]) {
            let others = unseen.iter().filter(|other| **other != read.reader);
            edges.extend(others.map(|to| Edge { from: read.reader, to: *to, kind: WW, origin: read.key }));
        }
    }
    edges
}

/// Returns the writer of the last element of a read, if it is another participating transaction.
pub(crate) fn last_writer(history: &TransactionHistory, observed: &Observed, read: &ListRead) -> Option<u32> {
    let last = history.list(read.list).last()?;
    let number = observed.writers.number(read.key, *last)?;
    let from = observed.writers.by_number[number as usize].transaction;
    (from != read.reader && observed.participates[from as usize]).then_some(from)
}
