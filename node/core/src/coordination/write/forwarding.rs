//! Writes under `dcc` need a dot, and only a replica of the key that is sure of what it has can make one. Who is none forwards the write to
//! one, and answers its client with what became of it.
//!
//! Left out: sending a forwarded write again elsewhere. It may have been carried out, and a second dot would make a sibling of it.

use alloc::format;

use crate::api::client::{ClientError, ClientResponse, Level, WriteOptions};
use crate::api::io::Lane;
use crate::api::peer::OperationId;
use crate::api::peer::causal::CausalMessage;
use crate::common::coverage::CoverageProbe;
use crate::common::types::{Key, NodeId, Value, WallTime, is_valid};
use crate::coordination::{AdmittedWrite, Begun, Needed, Requester, Work};
use crate::replica::Replica;
use crate::ring::Token;
use crate::storage::causal::VersionVector;
use crate::storage::hints::content::Parcel;
use crate::storage::joinable::Siblings;

/// What the client of a write has seen; `None`: all that the node has which makes the dot.
pub(crate) type Seen = Option<VersionVector>;

impl Replica {
    /// Coordinates a write of a key of which this node is a replica. Whatever is refused here was not applied.
    pub(crate) fn write_here(&mut self, write: AdmittedWrite, value: Option<Value>, seen: Seen) -> Begun {
        let seen = seen.unwrap_or_else(|| self.sibling_store().get(&write.key).vector().clone());
        if let Err(error) = self.sibling_store().check_write(&write.key, &seen, value.as_ref()) {
            return Err(self.counters.refuse(CoverageProbe::SiblingsRefused, format!("{error}")));
        }
        let (siblings, durable) = self.sibling_state();
        let update = siblings.store.write(&write.key, value, &seen, durable);
        self.counters.writes_applied += 1;
        self.spread::<Siblings>(write, Parcel::from(update), true)
    }

    /// Has a replica of the key carry the write out.
    pub(crate) fn forward_write(&mut self, write: AdmittedWrite, value: Option<Value>, seen: Seen) -> Begun {
        let AdmittedWrite { requester, key, needed, reach } = write;
        self.counters.mark(CoverageProbe::WriteFromOutside);
        let Some(to) = self.best_coordinator(&key, reach.usable) else { return Err(self.nobody_makes_dots()) };
        let operation = self.put_in_work::<Siblings>(requester, key.clone(), Work::Forwarded(to));
        let count = |count| u8::try_from(count).expect("no more than the replicas of a key");
        let (needed, primaries) = (count(needed.all), count(needed.primaries));
        self.send_causal(to, Lane::Data, CausalMessage::Forward { operation, key, value, seen, needed, primaries });
        Ok(())
    }

    /// A coordinator that is no replica of the key wants a write to be coordinated here.
    pub(crate) fn on_forward(
        &mut self,
        from: NodeId,
        operation: OperationId,
        key: Key,
        value: Option<Value>,
        seen: Seen,
        needed: Needed,
    ) {
        let fits = value.as_ref().is_none_or(|value| value.0.len() <= Value::LENGTH_MAX);
        let can_be_met = needed.all > 0 && needed.all.max(needed.primaries) <= self.ring.copies();
        if !is_valid(&key, None) || !fits || !can_be_met {
            return self.counters.note_invalid();
        }
        if !self.serves(Token::of_key(&key)) {
            return self.counters.note_not_owned();
        }
        let write = AdmittedWrite { requester: Requester::Peer(from, operation), reach: self.reach(&key), key, needed };
        if let Err(error) = self.begin_forwarded(write, value, seen) {
            self.answer_forwarded(from, operation, ClientResponse::Failed(error));
        }
    }

    fn begin_forwarded(&mut self, write: AdmittedWrite, value: Option<Value>, seen: Seen) -> Begun {
        if !self.makes_dots(&write.key) {
            return Err(self.nobody_makes_dots());
        }
        self.check_in_work()?;
        let (level, primaries) = (Level::of(write.needed.all), Some(Level::of(write.needed.primaries)));
        self.check_reach(&write.reach, WriteOptions { level, primaries, durable: None }, write.needed)?;
        self.write_here(write, value, seen)
    }

    /// Tells whoever forwarded a write what became of it.
    pub(crate) fn answer_forwarded(&mut self, to: NodeId, operation: OperationId, response: ClientResponse) {
        let error = match response {
            ClientResponse::Failed(error) => Some(error),
            _ => None,
        };
        self.send_causal(to, Lane::Data, CausalMessage::Forwarded { operation, error });
    }

    /// A forwarded write is decided.
    pub(crate) fn on_forwarded(&mut self, from: NodeId, id: OperationId, error: Option<ClientError>) {
        match self.coordinator.siblings.work(id) {
            Some(Work::Forwarded(to)) if *to == from => {
                let written = ClientResponse::Written { stamp: WallTime(0) };
                self.finish::<Siblings>(id, error.map_or(written, ClientResponse::Failed));
            }
            Some(_) => self.counters.note_unexpected(CoverageProbe::AckUnexpected),
            None => self.counters.note_late(CoverageProbe::AckLate),
        }
    }
}
