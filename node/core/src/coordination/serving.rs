//! What a replica does for coordinators: it joins what it is sent, and says what it has; its own data, or what it keeps in the place of
//! a replica that is out of reach.

use alloc::vec::Vec;

use super::policy::{Data, Policy};
use crate::api::client::{ClientResponse, LocalEntry};
use crate::api::io::Lane;
use crate::api::peer::{OperationId, ReadAnswer, ScanAnswer};
use crate::common::coverage::CoverageProbe;
use crate::common::key_range::KeyRange;
use crate::common::paging::first_page;
use crate::common::types::{Key, NodeId, is_valid};
use crate::planted;
use crate::replica::Replica;
use crate::ring::Token;
use crate::storage::hints::queue::{Kind, Put};
use crate::storage::table::Record;

/// Most bytes of keys and values in one answer to a local scan.
const LOCAL_SCAN_BYTES: usize = 512 * 1024;

/// Most rows of a page, and most entries that a replica is asked for at a time.
pub(crate) const ROWS_MAX: u32 = 1_000;

impl Replica {
    /// A coordinator wants an update to be joined, or to be kept for `owner`.
    pub(crate) fn serve_write<P: Policy>(
        &mut self,
        from: NodeId,
        id: OperationId,
        owner: Option<NodeId>,
        key: Key,
        update: P::Update,
    ) {
        let is_safe = if let Some(owner) = owner {
            if !self.may_take_place_of(owner, &key) || !P::is_possible_update(&update, self, &key) {
                return self.counters.note_invalid();
            }
            // No acknowledgement from a full queue: the coordinator goes on without it.
            self.keep(owner, &key, update.into(), Kind::Fallback) == Put::Kept
        } else {
            let is_owned = self.store.table.owns(&key);
            if self.is_out_of_place(&key, is_owned) {
                return;
            }
            let is_dropped = planted!(self.planted, DroppedButAcknowledged) && self.coordinator.in_work() >= 4;
            if !is_dropped && !P::apply(self, key.clone(), update) {
                return self.counters.note_invalid();
            }
            // Acknowledged also when it was not newer: what is stored instead is durable before this output is released.
            self.acknowledges(&key)
        };
        if is_safe {
            self.send_data::<P>(from, id, Data::WriteAck);
        }
    }

    /// A coordinator wants to know what is stored here, or what is kept for `owner`.
    pub(crate) fn serve_read<P: Policy>(
        &mut self,
        from: NodeId,
        id: OperationId,
        owner: Option<NodeId>,
        key: &Key,
        digest_only: bool,
    ) {
        let answer = if let Some(owner) = owner {
            if !self.may_take_place_of(owner, key) {
                return self.counters.note_invalid();
            }
            self.counters.stand_in_reads += 1;
            let kept = P::kept(self, key);
            if digest_only { ReadAnswer::Digest(kept.digest(key, self.planted)) } else { ReadAnswer::Full(kept) }
        } else {
            let token = Token::of_key(key);
            let is_served = self.serves(token);
            if self.is_out_of_place(key, is_served) {
                return;
            }
            if !self.answers(key) {
                self.counters.replica_reads_refused += 1;
                self.counters.mark(CoverageProbe::ReadRefused);
                ReadAnswer::CatchingUp
            } else if digest_only {
                self.counters.replica_digest_reads += 1;
                ReadAnswer::Digest(P::stored_digest(self, token, key))
            } else {
                self.counters.replica_reads += 1;
                ReadAnswer::Full(P::stored(self, token, key))
            }
        };
        self.send_data::<P>(from, id, Data::ReadReply(answer));
    }

    /// A peer hands over what it kept for this node, or repairs it after a scan.
    pub(crate) fn serve_merge<P: Policy>(&mut self, from: NodeId, id: OperationId, entries: Vec<(Key, P::Update)>) {
        let (mut foreign, mut is_safe) = (Vec::new(), true);
        for (place, (key, update)) in entries.into_iter().enumerate() {
            let is_owned = self.store.table.owns(&key);
            if !self.is_out_of_place(&key, is_owned) {
                // Repairs of scans count like acknowledged writes. There are none where pages don't tell all.
                is_safe &= !P::PAGES_TELL_ALL || self.acknowledges(&key);
                if P::apply(self, key, update) {
                    continue;
                }
                self.counters.note_invalid();
            }
            foreign.push(u32::try_from(place).expect("a frame holds fewer entries"));
        }
        if is_safe {
            self.send_data::<P>(from, id, Data::MergeAck(foreign));
        }
    }

    /// A coordinator wants a page of a scan.
    pub(crate) fn serve_scan<P: Policy>(&mut self, from: NodeId, id: OperationId, range: &KeyRange, limit: u32) {
        if !range.is_valid() || limit == 0 {
            return self.counters.note_invalid();
        }
        let answer = self.page::<P>(range, limit);
        self.send_data::<P>(from, id, Data::ScanReply(range.from.clone(), answer));
    }

    /// What this node stores in a range.
    pub(crate) fn page<P: Policy>(&mut self, range: &KeyRange, limit: u32) -> ScanAnswer<P::Record> {
        if !self.is_ready() {
            self.counters.replica_reads_refused += 1;
            self.counters.mark(CoverageProbe::ReadRefused);
            return ScanAnswer::CatchingUp;
        }
        self.counters.replica_scans += 1;
        // What is held for others, or for later, is no answer.
        let is_own = |key: &Key| !self.topology.is_changing() || self.ring.is_replica(self.identity, key);
        let own = P::entries(self, range).filter(|(key, _)| is_own(key)).map(|(key, record)| (key.clone(), record));
        let bounds = (limit.min(ROWS_MAX) as usize, P::PAGE_BYTES);
        let (entries, more) = first_page(own, bounds, |(key, record)| key.0.len() + record.payload_bytes() + 16);
        ScanAnswer::Page { entries, more }
    }

    /// What this node stores behind a key, for a client that looks at this node alone.
    pub(crate) fn local_scan(&mut self, after: Option<&Key>, limit: usize) -> ClientResponse {
        let bytes = |entry: &LocalEntry| entry.key.0.len() + entry.value.as_ref().map_or(0, |value| value.0.len()) + 16;
        let (entries, more) = match &self.siblings {
            Some(siblings) => first_page(siblings.scan(after), (limit, LOCAL_SCAN_BYTES), bytes),
            None => first_page(self.store.scan(after), (limit, LOCAL_SCAN_BYTES), bytes),
        };
        if more && entries.len() < limit {
            self.counters.mark(CoverageProbe::ScanCut);
        }
        ClientResponse::Entries { entries, more }
    }

    /// Sends a message of the data plane on its lane.
    pub(crate) fn send_data<P: Policy>(&mut self, to: NodeId, id: OperationId, message: Data<P>) {
        self.send(to, Lane::Data, P::message(id, message));
    }

    /// Whether a coordinator's message has nothing to look for here: the key is none, or another's. It is counted then.
    fn is_out_of_place(&mut self, key: &Key, is_owned: bool) -> bool {
        if !is_valid(key, None) {
            self.counters.note_invalid();
        } else if !is_owned {
            self.counters.note_not_owned();
        }
        !is_valid(key, None) || !is_owned
    }

    /// Whether this node can keep something for `owner` under this key.
    fn may_take_place_of(&self, owner: NodeId, key: &Key) -> bool {
        is_valid(key, None) && self.topology.held().is_replica(owner, key) && owner != self.identity
    }
}
