//! Coordinating a scan: a quorum read of every key in a range, page by page.
//!
//! `dcc` (dotted causal containers) is the conflict policy that retains concurrent values.
//!
//! ```text
//! reading --the page is full, or all is decided--> `none`, `async`, or R hold every value --> answered
//!    ^ |                                               | `blocking`                              ^
//!    | +-a replica reached its limit: ask it again     v                                         |
//!    |                                            repairing ---R replicas hold every value-------+
//!    +---keys that pages can't decide are read one by one (`dcc`)
//! ```
//!
//! Keys are placed on the ring by hash, so a key range spans the entire ring. A scan contacts just
//! enough nodes to get R answers for every key. [`self::pages`] merges their pages without losing
//! rows. [`self::repair`] sends each replica its missing entries in one message.
//!
//! If deletes leave no tombstones ([`Policy::PAGES_INCLUDE_DELETES`]), pages cannot be joined. Keys
//! on which they differ are then read individually, which also repairs them.
//!
//! The rows and bytes of a page, the rounds, the concurrent reads and the cluster size are bounded.
//! A scan over many tombstones returns a short page with the position at which to continue.
//!
//! Fallback replicas are not scanned. Unacknowledged repairs are resent to the same replicas only.

pub(super) mod pages;
pub(super) mod repair;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use litemap::LiteMap;
use rand::seq::SliceRandom;

use self::pages::ScanPages;
use self::repair::{ScanRepair, StaleKey};
use super::admission::{check_level, unavailable};
use super::context::Context;
use super::policy::{DataMessage, Policy, send_data};
use super::serving::{ROWS_MAX, scan_page};
use super::zone_quorum::ZoneQuorum;
use super::{Coordinator, Requester, StartResult, Work};
use crate::api::client::ClientResponse;
use crate::api::error::{ClientError, ClientErrorKind};
use crate::api::level::{Level, ReadOptions};
use crate::api::peer::{OperationId, ScanAnswer};
use crate::common::collect::{sort_nodes_by, sorted_distinct};
use crate::common::coverage::CoverageProbe;
use crate::common::key_range::{KeyBound, KeyRange};
use crate::common::types::{Key, NodeId};
use crate::coordination::admission::Admitted;

/// The maximum number of replies per contacted node, after which the client gets a short page.
const ROUNDS_MAX: usize = 32;
/// The maximum number of concurrent reads for one scan.
const READS_MAX: usize = 64;
/// The maximum size of a cluster that can be scanned. Each page needs most of the nodes.
const MEMBERS_MAX: usize = 256;

/// The state of a scan in flight.
#[derive(Debug)]
pub(super) struct ScanState<P: Policy> {
    pub(super) pages: ScanPages<P>,
    level: Level,
    /// The maximum number of rows to return.
    limit: usize,
    /// The number of pages received so far.
    rounds: usize,
    /// The size of the decided entries in bytes.
    bytes: usize,
    /// The result so far, as one read response per key.
    rows: BTreeMap<Key, ClientResponse>,
    /// The repairs that are needed, by key.
    pub(super) stale_keys: LiteMap<Key, StaleKey<P>>,
    /// The keys that pages cannot decide and whose reads have not started.
    unread: Vec<Key>,
    /// The keys whose individual reads are in flight.
    reading: BTreeSet<Key>,
    /// Whether a read is being started. An immediate answer is then only recorded.
    is_starting: bool,
    /// The blocking repair, which starts once the page is complete.
    pub(super) repair: Option<ScanRepair<P>>,
}

impl<P: Policy> ScanState<P> {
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

impl Coordinator {
    /// Counts and starts a client's scan.
    pub(super) fn coordinate_scan<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        client: Requester,
        range: KeyRange,
        limit: u32,
        level: Level,
    ) {
        cx.node.counters.scans_coordinated += 1;
        if let Err(error) = self.begin_scan::<P>(cx, client, range, limit, level) {
            self.answer(cx, client, Key(Vec::new()), ClientResponse::Failed(error));
        }
    }

    /// Validates a scan, chooses the nodes to contact and requests their first pages.
    fn begin_scan<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        requester: Requester,
        range: KeyRange,
        limit: u32,
        level: Level,
    ) -> StartResult {
        let needed = self.admit_scan(cx, &range, limit, level)?;
        let lists = preference_lists(cx);
        let candidates = self.scan_candidates(cx);
        let mut pages = ScanPages::<P>::new(range, needed, ZoneQuorum::of(cx, level), lists, cx.node.planted);
        let Some(chosen) = pages.choose(&candidates) else {
            cx.node.counters.hit(CoverageProbe::ReadUnavailable);
            return Err(unavailable(cx, level, "of all ", needed, needed.saturating_sub(1)));
        };
        let requests: Vec<(NodeId, KeyRange)> = chosen.into_iter().map(|node| (node, pages.contact(node))).collect();

        let work = ScanState {
            pages,
            level,
            limit: limit.min(ROWS_MAX) as usize,
            rounds: 0,
            bytes: 0,
            rows: BTreeMap::new(),
            stale_keys: LiteMap::new(),
            unread: Vec::new(),
            reading: BTreeSet::new(),
            is_starting: false,
            repair: None,
        };

        // A scan has no single key.
        let id = self.start_operation(cx, requester, Key(Vec::new()), Work::Scan(work));
        self.ask_for_pages::<P>(cx, id, requests);
        Ok(())
    }

    /// Validates a scan and returns the number of replicas that it needs per key.
    fn admit_scan(
        &mut self,
        cx: &mut Context<'_>,
        range: &KeyRange,
        limit: u32,
        level: Level,
    ) -> Result<usize, ClientError> {
        let members = cx.membership.ring().members().count();
        let refusal = if limit == 0 {
            Some("the limit of the scan is 0: ask for at least one row".into())
        } else if !range.is_valid() {
            Some(format!("an end of the range is longer than {} bytes: shorten it", KeyBound::LENGTH_MAX))
        } else if members > MEMBERS_MAX {
            Some(format!("a cluster of {members} nodes is not scanned, the limit is {MEMBERS_MAX}: read keys instead"))
        } else {
            None
        };
        if let Some(message) = refusal {
            return Err(cx.node.counters.error(ClientErrorKind::Refused, message));
        }

        let needed = check_level(cx, level, false, "")?;
        self.check_capacity(cx)?;
        Ok(needed)
    }

    /// Returns the nodes that can be scanned, in order of preference.
    fn scan_candidates(&mut self, cx: &mut Context<'_>) -> Vec<NodeId> {
        let mut candidates = reachable_peers(cx);
        candidates.shuffle(&mut self.read_order);
        sort_nodes_by(&mut candidates, |node| (cx.is_remote(*node), cx.membership.liveness(*node, cx.node.now.time)));
        if cx.membership.serves_all_ranges() {
            // Scanning this node needs no messages.
            candidates.insert(0, cx.node.identity);
        }
        candidates
    }

    /// Requests a page from each node. This node's own page is recorded immediately.
    fn ask_for_pages<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId, requests: Vec<(NodeId, KeyRange)>) {
        let mut own = None;
        for (node, range) in requests {
            if node == cx.node.identity {
                own = Some((range.from.clone(), scan_page::<P>(cx, &range, ROWS_MAX)));
            } else {
                send_data::<P>(cx, node, id, DataMessage::Scan(range, ROWS_MAX));
            }
        }
        if let Some((from, answer)) = own {
            self.record_page::<P>(cx, cx.node.identity, id, &from, answer.into_values());
        }
    }

    /// Handles a page from a replica.
    pub(super) fn on_scan_reply<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        node: NodeId,
        id: OperationId,
        from: &KeyBound,
        answer: ScanAnswer<P::Record>,
    ) {
        if self.scan_in_flight::<P>(id).is_none_or(|scan| scan.repair.is_some()) {
            return cx.node.counters.note_late(CoverageProbe::ReplyLate);
        }
        let answer = answer.into_values::<P>();
        if let ScanAnswer::Page { entries, .. } = &answer
            && !entries.iter().all(|(key, value)| value.is_valid_state(cx, key))
        {
            return cx.node.counters.note_invalid();
        }
        self.record_page(cx, node, id, from, answer);
    }

    /// Records a node's page and advances the scan. If the node is still catching up on its data,
    /// asks other nodes instead.
    fn record_page<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        node: NodeId,
        id: OperationId,
        from: &KeyBound,
        answer: ScanAnswer<P>,
    ) {
        let catching_up = answer == ScanAnswer::CatchingUp;
        let scan = self.scan_in_flight::<P>(id).expect("the scan is in flight");
        if !scan.pages.note(node, from, answer) {
            cx.node.counters.note_unexpected(CoverageProbe::ReplyUnexpected);
        } else if catching_up {
            cx.node.counters.hit(CoverageProbe::ReplicaNotReady);
            self.ask_further_nodes::<P>(cx, id);
        } else {
            scan.rounds += 1;
            self.advance_scan::<P>(cx, id);
        }
    }

    /// Merges the pages received so far, unless reads of undecided keys are outstanding.
    fn advance_scan<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let scan = self.scan_in_flight::<P>(id).expect("the scan is in flight");
        if !scan.reading.is_empty() || !scan.unread.is_empty() {
            return;
        }

        let limit = scan.limit;
        let mut rows = scan.rows.len();
        let mut bytes = scan.bytes;
        let decided = scan.pages.decide(
            |key| cx.membership.ring().replicas(key).to_vec(),
            |key, difference| {
                rows += usize::from(!difference.joined.is_absent());
                bytes += entry_bytes(key, &difference.joined);
                rows == limit || bytes > P::PAGE_BYTES
            },
        );
        scan.bytes = bytes;

        for (key, mut difference) in decided {
            let nodes = difference.take_stale_replicas(
                difference
                    .joined
                    .is_expired_tombstone(cx.node.now.wall, cx.storage.lww().useless_after_ns(cx.node.now.wall)),
            );
            if !nodes.is_empty() && !P::PAGES_INCLUDE_DELETES {
                scan.unread.push(key);
                continue;
            }

            let joined = difference.joined;
            let holders = difference.holders;
            if !joined.is_absent() {
                scan.rows.insert(key.clone(), joined.clone().response(&key));
            } else if joined != P::default() {
                cx.node.counters.scan_tombstones += 1;
            }
            if !nodes.is_empty() {
                scan.stale_keys.insert(key, StaleKey { joined, holders, nodes });
            }
        }

        if scan.unread.is_empty() { self.finish_or_request_more::<P>(cx, id) } else { self.read_undecided::<P>(cx, id) }
    }

    /// Completes the scan, or requests more pages if it needs more rows.
    fn finish_or_request_more<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let scan = self.scan_in_flight::<P>(id).expect("the scan is in flight");
        let has_too_many_rounds = scan.rounds >= ROUNDS_MAX * scan.pages.contacted();
        if scan.is_full() || has_too_many_rounds || scan.pages.next().is_none() {
            return self.repair_scan::<P>(cx, id);
        }
        let requests = scan.pages.ask_again();
        cx.node.counters.scan_pages_again += requests.len() as u64;
        self.ask_for_pages::<P>(cx, id, requests);
    }

    /// Sends the collected rows to the client and ends the scan.
    pub(super) fn answer_scan<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let scan = self.scan_in_flight::<P>(id).expect("the scan is in flight");
        let response = P::rows(core::mem::take(&mut scan.rows), scan.pages.next());
        self.finish::<P>(cx, id, response);
    }

    /// Reads the keys that pages could not decide, a bounded number at once.
    fn read_undecided<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        loop {
            let Some(scan) = self.scan_in_flight::<P>(id) else { return };
            if scan.reading.len() >= READS_MAX {
                return;
            }
            let Some(key) = scan.unread.pop() else { break };

            scan.reading.insert(key.clone());
            scan.is_starting = true;
            let level = scan.level;
            let needed = scan.pages.needed();
            cx.node.counters.scan_reads += 1;

            let token = cx.membership.ring().token(&key);
            let replicas = cx.membership.ring().replicas_at(token).to_vec();
            // The read replaces the pages of primary replicas, so the answer of a fallback replica must not count.
            let admitted = Admitted { token, replicas, needed, primaries: needed };
            let options = ReadOptions { level, primaries: Some(level) };
            if let Err(error) = self.begin_read::<P>(cx, Requester::Scan(id), key, options, admitted) {
                return self.finish::<P>(cx, id, ClientResponse::Failed(error));
            }
            if let Some(scan) = self.scan_in_flight::<P>(id) {
                scan.is_starting = false;
            }
        }

        // All reads may have completed immediately.
        if self.scan_in_flight::<P>(id).is_some_and(|scan| scan.reading.is_empty()) {
            self.resume_after_reads::<P>(cx, id);
        }
    }

    /// Handles the result of reading a key that the pages could not decide.
    pub(super) fn on_scan_read<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        id: OperationId,
        key: Key,
        response: ClientResponse,
    ) {
        let Some(scan) = self.scan_in_flight::<P>(id) else { return };
        scan.reading.remove(&key);
        match response {
            ClientResponse::Failed(_) => return self.finish::<P>(cx, id, response),
            // All siblings were deleted.
            ClientResponse::Siblings { values, .. } if values.is_empty() => {}
            row => drop(scan.rows.insert(key, row)),
        }

        if scan.is_starting {
            return;
        }
        if scan.unread.is_empty() && scan.reading.is_empty() {
            self.resume_after_reads::<P>(cx, id);
        } else {
            self.read_undecided::<P>(cx, id);
        }
    }

    /// Resumes a scan after its reads. More pages may have arrived, and some keys may have turned
    /// out to be deleted.
    fn resume_after_reads<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let scan = self.scan_in_flight::<P>(id).expect("the scan is in flight");
        if scan.is_full() { self.finish_or_request_more::<P>(cx, id) } else { self.advance_scan::<P>(cx, id) }
    }

    /// Handles the retry timer of a scan.
    pub(super) fn on_scan_retry<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let scan = self.scan_in_flight::<P>(id).expect("the scan is in flight");
        if scan.repair.is_some() { self.resend_scan_repairs::<P>(cx, id) } else { self.ask_further_nodes::<P>(cx, id) }
    }

    /// Requests a page from every reachable node that has not been contacted.
    fn ask_further_nodes<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let reachable = reachable_peers(cx);
        let scan = self.scan_in_flight::<P>(id).expect("the scan is in flight");
        let further: Vec<NodeId> = reachable
            .into_iter()
            .filter(|node| !scan.pages.is_contacted(*node) && scan.pages.zones.includes(*node))
            .collect();
        let requests: Vec<(NodeId, KeyRange)> =
            further.into_iter().map(|node| (node, scan.pages.contact(node))).collect();
        cx.node.counters.speculative_reads += requests.len() as u64;
        if !requests.is_empty() {
            cx.node.counters.hit(CoverageProbe::ReadWidened);
        }
        self.ask_for_pages::<P>(cx, id, requests);
    }
}

/// Returns the distinct preference lists of the ring.
fn preference_lists(cx: &Context<'_>) -> Vec<Vec<NodeId>> {
    let ring = cx.membership.ring();
    sorted_distinct(ring.ranges().filter_map(|range| ring.range_replicas(range.id())).map(<[NodeId]>::to_vec))
}

fn reachable_peers(cx: &Context<'_>) -> Vec<NodeId> {
    cx.membership.ring().members().filter(|node| *node != cx.node.identity && cx.is_usable(*node)).collect()
}

/// Returns the number of bytes that an entry adds to a page.
pub(super) fn entry_bytes<P: Policy>(key: &Key, value: &P) -> usize {
    key.0.len() + value.size() + 16
}
