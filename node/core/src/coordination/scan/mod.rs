//! Coordinating a scan: a quorum read of every key in a range, page by page.
//!
//! ```text
//! reading --the page is full, or all is decided--> `none`, `async`, or R hold every value --> answered
//!    ^ |                                               | `blocking`                              ^
//!    | +-a replica reached its limit: ask it again     v                                         |
//!    |                                            repairing ---R replicas hold every value-------+
//!    +---keys that pages can't decide are read one by one (`dcc`)
//! ```
//!
//! Keys lie on the ring by their hash, so a range of keys lies on all of it: a scan contacts as few nodes as give R answers
//! about every key. Merging, and what keeps rows from going missing, is in [`self::pages`]. Each replica is sent exactly
//! what it lacks, in one message ([`self::repair`]).
//!
//! Where removals leave nothing behind, a page says nothing of what its replica knows to be removed. There nothing is joined from pages
//! ([`Policy::PAGES_TELL_ALL`]): keys on which they differ are read, and repaired by that.
//!
//! Bounded: rows and bytes of a page, rounds (a page over many tombstones is answered short, with where to go on), reads at once, members.
//!
//! Left out: fallback replicas are not scanned; repairs of a scan are sent again to the silent, not to further replicas.

pub(crate) mod pages;
pub(crate) mod repair;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use rand::seq::SliceRandom;

use self::pages::ScanPages;
use self::repair::{Lacking, ScanRepair};
use super::policy::{Data, Policy};
use super::serving::ROWS_MAX;
use super::{Admitted, Begun, Requester, Work};
use crate::api::client::{ClientError, ClientErrorKind, ClientResponse, Level, ReadOptions};
use crate::api::peer::{OperationId, ScanAnswer};
use crate::common::coverage::CoverageProbe;
use crate::common::key_range::{KeyBound, KeyRange};
use crate::common::types::{Key, NodeId};
use crate::replica::Replica;

/// Answers that a page is made of, for each node; a page that would take more is cut.
const ROUNDS_MAX: usize = 32;
/// Keys of one scan that are read at once.
const READS_MAX: usize = 64;
/// A larger cluster is not scanned: each page would need most of its nodes.
const MEMBERS_MAX: usize = 256;

/// A scan in work.
#[derive(Debug)]
pub(crate) struct ScanWork<P: Policy> {
    pub(super) pages: ScanPages<P>,
    level: Level,
    limit: usize,
    rounds: usize,
    bytes: usize,
    /// What a read of each key would answer.
    rows: BTreeMap<Key, ClientResponse>,
    /// What replicas lack, by key.
    pub(super) lacking: BTreeMap<Key, Lacking<P>>,
    /// Keys that pages can't decide: to be read, and under way.
    unread: Vec<Key>,
    reading: BTreeSet<Key>,
    /// Reads are being started: their answers are only noted.
    is_starting: bool,
    /// Once the page is done.
    pub(super) repair: Option<ScanRepair<P>>,
}

impl<P: Policy> ScanWork<P> {
    fn is_full(&self) -> bool {
        self.rows.len() == self.limit || self.bytes > P::PAGE_BYTES
    }

    pub(super) fn timeout_message(&self) -> String {
        if let Some(repair) = &self.repair {
            return repair.timeout_message();
        }
        let open = match self.unread.len() + self.reading.len() {
            0 => String::new(),
            open => format!(", and {open} keys on which they differ were open"),
        };
        format!("{} of {} nodes answered the scan{open}", self.pages.answered(), self.pages.contacted())
    }
}

impl Replica {
    /// A client wants the rows of a range.
    pub(crate) fn coordinate_scan<P: Policy>(&mut self, client: Requester, range: KeyRange, limit: u32, level: Level) {
        self.counters.scans_coordinated += 1;
        if let Err(error) = self.begin_scan::<P>(client, range, limit, level) {
            self.answer(client, Key(Vec::new()), ClientResponse::Failed(error));
        }
    }

    fn begin_scan<P: Policy>(&mut self, requester: Requester, range: KeyRange, limit: u32, level: Level) -> Begun {
        let needed = self.admit_scan(&range, limit, level)?;
        let (lists, candidates) = (self.preference_lists(), self.scan_candidates());
        let mut pages = ScanPages::<P>::new(range, needed, lists, self.planted);
        let Some(chosen) = pages.choose(&candidates) else {
            self.counters.mark(CoverageProbe::ReadUnavailable);
            return Err(self.unavailable(level, "of all ", needed, needed.saturating_sub(1)));
        };
        let asks: Vec<(NodeId, KeyRange)> = chosen.into_iter().map(|node| (node, pages.contact(node))).collect();
        let work = ScanWork {
            pages,
            level,
            limit: limit.min(ROWS_MAX) as usize,
            rounds: 0,
            bytes: 0,
            rows: BTreeMap::new(),
            lacking: BTreeMap::new(),
            unread: Vec::new(),
            reading: BTreeSet::new(),
            is_starting: false,
            repair: None,
        };
        // A scan is about no single key.
        let id = self.put_in_work(requester, Key(Vec::new()), Work::Scan(work));
        self.ask_for_pages::<P>(id, asks);
        Ok(())
    }

    /// The checks before a scan; how many replicas of each key it needs.
    fn admit_scan(&mut self, range: &KeyRange, limit: u32, level: Level) -> Result<usize, ClientError> {
        let members = self.ring.members().count();
        let refusal = if limit == 0 {
            Some("the limit of the scan is 0: ask for at least one row".into())
        } else if !range.is_valid() {
            Some(format!("an end of the range is longer than {} bytes: shorten it", KeyBound::LENGTH_MAX))
        } else if members > MEMBERS_MAX {
            Some(format!("a cluster of {members} nodes is not scanned, the limit is {MEMBERS_MAX}: read keys instead"))
        } else {
            None
        };
        if let Some(sentence) = refusal {
            return Err(self.counters.error(ClientErrorKind::Refused, sentence));
        }
        let needed = self.check_level(level, false, "")?;
        self.check_in_work()?;
        Ok(needed)
    }

    /// The distinct preference lists of the ring.
    fn preference_lists(&self) -> BTreeSet<Vec<NodeId>> {
        let ring = &self.ring;
        ring.ranges().filter_map(|range| ring.range_replicas(range.id())).map(<[NodeId]>::to_vec).collect()
    }

    /// Who can be scanned, best first.
    fn scan_candidates(&mut self) -> Vec<NodeId> {
        let mut candidates = self.others_in_reach();
        candidates.shuffle(&mut self.coordinator.read_order);
        candidates.sort_by_key(|node| self.detector.liveness(*node, self.now.time));
        if self.is_ready() {
            // Its own answers cost nothing.
            candidates.insert(0, self.identity);
        }
        candidates
    }

    fn others_in_reach(&self) -> Vec<NodeId> {
        self.ring.members().filter(|node| *node != self.identity && self.is_usable(*node)).collect()
    }

    /// Asks each node for a page; what this node stores itself is noted at once.
    fn ask_for_pages<P: Policy>(&mut self, id: OperationId, asks: Vec<(NodeId, KeyRange)>) {
        let mut own = None;
        for (node, range) in asks {
            if node == self.identity {
                own = Some((range.from.clone(), self.page::<P>(&range, ROWS_MAX)));
            } else {
                self.send_data::<P>(node, id, Data::Scan(range, ROWS_MAX));
            }
        }
        if let Some((from, answer)) = own {
            self.note_page::<P>(self.identity, id, &from, answer.into_values());
        }
    }

    /// A replica gave a page.
    pub(crate) fn on_scan_reply<P: Policy>(
        &mut self,
        node: NodeId,
        id: OperationId,
        from: &KeyBound,
        answer: ScanAnswer<P::Record>,
    ) {
        if self.coordinator.scan_in_work::<P>(id).is_none_or(|scan| scan.repair.is_some()) {
            return self.counters.note_late(CoverageProbe::ReplyLate);
        }
        let answer = answer.into_values::<P>();
        if let ScanAnswer::Page { entries, .. } = &answer
            && !entries.iter().all(|(key, value)| value.is_possible(self, key))
        {
            return self.counters.note_invalid();
        }
        self.note_page(node, id, from, answer);
    }

    fn note_page<P: Policy>(&mut self, node: NodeId, id: OperationId, from: &KeyBound, answer: ScanAnswer<P>) {
        let catching_up = answer == ScanAnswer::CatchingUp;
        let scan = self.coordinator.scan_in_work::<P>(id).expect("only for scans in flight");
        if !scan.pages.note(node, from, answer) {
            self.counters.note_unexpected(CoverageProbe::ReplyUnexpected);
        } else if catching_up {
            self.counters.mark(CoverageProbe::ReplicaNotReady);
            self.ask_further_nodes::<P>(id);
        } else {
            scan.rounds += 1;
            self.advance_scan::<P>(id);
        }
    }

    /// Decides what the pages so far allow, once all keys are read that they could not decide before.
    fn advance_scan<P: Policy>(&mut self, id: OperationId) {
        let scan = self.coordinator.scan_in_work::<P>(id).expect("only for scans in flight");
        if !scan.reading.is_empty() || !scan.unread.is_empty() {
            return;
        }
        let (limit, mut rows, mut bytes) = (scan.limit, scan.rows.len(), scan.bytes);
        let decided = scan.pages.decide(
            |key| self.ring.replicas(key).to_vec(),
            |key, difference| {
                rows += usize::from(!difference.joined.is_absent());
                bytes += entry_bytes(key, &difference.joined);
                rows == limit || bytes > P::PAGE_BYTES
            },
        );
        scan.bytes = bytes;
        for (key, mut difference) in decided {
            let nodes = difference.lacking(difference.joined.is_gone(self.now.wall, self.store.grace_ns));
            if !nodes.is_empty() && !P::PAGES_TELL_ALL {
                scan.unread.push(key);
                continue;
            }
            let (joined, holders) = (difference.joined, difference.holders.len());
            if !joined.is_absent() {
                scan.rows.insert(key.clone(), joined.clone().response(&key));
            } else if joined != P::default() {
                self.counters.scan_tombstones += 1;
            }
            if !nodes.is_empty() {
                scan.lacking.insert(key, Lacking { joined, holders, nodes });
            }
        }
        if scan.unread.is_empty() { self.end_or_ask_again::<P>(id) } else { self.read_undecided::<P>(id) }
    }

    /// Nothing more follows from the pages so far: the end, or further pages.
    fn end_or_ask_again<P: Policy>(&mut self, id: OperationId) {
        let scan = self.coordinator.scan_in_work::<P>(id).expect("only for scans in flight");
        let is_long = scan.rounds >= ROUNDS_MAX * scan.pages.contacted();
        if scan.is_full() || is_long || scan.pages.next().is_none() {
            return self.repair_scan::<P>(id);
        }
        let asks = scan.pages.ask_again();
        self.counters.scan_pages_again += asks.len() as u64;
        self.ask_for_pages::<P>(id, asks);
    }

    pub(super) fn answer_scan<P: Policy>(&mut self, id: OperationId) {
        let scan = self.coordinator.scan_in_work::<P>(id).expect("only for scans in flight");
        let response = P::rows(core::mem::take(&mut scan.rows), scan.pages.next());
        self.finish::<P>(id, response);
    }

    /// Reads the keys that pages could not decide, a bounded number at once.
    fn read_undecided<P: Policy>(&mut self, id: OperationId) {
        loop {
            let Some(scan) = self.coordinator.scan_in_work::<P>(id) else { return };
            if scan.reading.len() >= READS_MAX {
                return;
            }
            let Some(key) = scan.unread.pop() else { break };
            scan.reading.insert(key.clone());
            scan.is_starting = true;
            let (level, needed) = (scan.level, scan.pages.needed());
            self.counters.scan_reads += 1;
            let token = self.ring.token(&key);
            let admitted = Admitted { token, replicas: self.ring.replicas_at(token).to_vec(), needed, primaries: 0 };
            let options = ReadOptions { level, primaries: None };
            if let Err(error) = self.begin_read::<P>(Requester::Scan(id), key, options, admitted) {
                return self.finish::<P>(id, ClientResponse::Failed(error));
            }
            if let Some(scan) = self.coordinator.scan_in_work::<P>(id) {
                scan.is_starting = false;
            }
        }
        // All may have been answered at once.
        if self.coordinator.scan_in_work::<P>(id).is_some_and(|scan| scan.reading.is_empty()) {
            self.go_on_after_reads::<P>(id);
        }
    }

    /// The read of a key that pages could not decide is over.
    pub(super) fn on_scan_read<P: Policy>(&mut self, id: OperationId, key: Key, response: ClientResponse) {
        let Some(scan) = self.coordinator.scan_in_work::<P>(id) else { return };
        scan.reading.remove(&key);
        match response {
            ClientResponse::Failed(_) => return self.finish::<P>(id, response),
            // All of it was removed.
            ClientResponse::Siblings { values, .. } if values.is_empty() => {}
            row => drop(scan.rows.insert(key, row)),
        }
        if scan.is_starting {
            return;
        }
        if scan.unread.is_empty() && scan.reading.is_empty() {
            self.go_on_after_reads::<P>(id);
        } else {
            self.read_undecided::<P>(id);
        }
    }

    /// Pages may have come meanwhile, and rows may have come to nothing.
    fn go_on_after_reads<P: Policy>(&mut self, id: OperationId) {
        let scan = self.coordinator.scan_in_work::<P>(id).expect("only for scans in flight");
        if scan.is_full() { self.end_or_ask_again::<P>(id) } else { self.advance_scan::<P>(id) }
    }

    /// The nodes asked so far took too long.
    pub(super) fn on_scan_retry<P: Policy>(&mut self, id: OperationId) {
        let scan = self.coordinator.scan_in_work::<P>(id).expect("only for scans in flight");
        if scan.repair.is_some() { self.repair_silent::<P>(id) } else { self.ask_further_nodes::<P>(id) }
    }

    /// Asks all further nodes that can be reached.
    fn ask_further_nodes<P: Policy>(&mut self, id: OperationId) {
        let in_reach = self.others_in_reach();
        let scan = self.coordinator.scan_in_work::<P>(id).expect("only for scans in flight");
        let further: Vec<NodeId> = in_reach.into_iter().filter(|node| !scan.pages.is_contacted(*node)).collect();
        let asks: Vec<(NodeId, KeyRange)> = further.into_iter().map(|node| (node, scan.pages.contact(node))).collect();
        self.counters.speculative_reads += asks.len() as u64;
        if !asks.is_empty() {
            self.counters.mark(CoverageProbe::ReadWidened);
        }
        self.ask_for_pages::<P>(id, asks);
    }
}

/// What an entry adds to a page, in bytes.
pub(super) fn entry_bytes<P: Policy>(key: &Key, value: &P) -> usize {
    key.0.len() + value.size() + 16
}
