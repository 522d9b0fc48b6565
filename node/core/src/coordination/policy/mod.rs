//! The conflict policies: how a client's write becomes a value that can be joined, where such values lie, and how they travel.
//!
//! All else is the same for both and written once, over this trait: reads, writes, hints, anti-entropy. What joining means is in
//! [`crate::storage::joinable`].

mod dcc;
mod lww;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt::Debug;

use super::context::Context;
use super::{Coordinator, Requests, Started};
use crate::api::client::{ClientResponse, WriteOptions};
use crate::api::io::Lane;
use crate::api::peer::{OperationId, PeerMessage, ReadAnswer, ScanAnswer};
use crate::common::hash::Digest;
use crate::common::key_range::{KeyBound, KeyRange};
use crate::common::types::{Key, NodeId, Value};
use crate::coordination::admission::AdmittedWrite;
use crate::planted::Planted;
use crate::ring::Token;
use crate::storage::hints::content::HintContent;
use crate::storage::joinable::Joinable;
use crate::storage::table::Record;

/// Evaluates an expression in which a name stands for the policy of this replica's cluster.
macro_rules! by_policy {
    ($cx:expr, $policy:ident => $expression:expr) => {
        if $cx.storage.is_dcc() {
            type $policy = crate::storage::joinable::Siblings;
            $expression
        } else {
            type $policy = crate::storage::joinable::Register;
            $expression
        }
    };
}
pub(super) use by_policy;

/// A client's write; without a value a delete.
#[derive(Clone, Debug)]
pub(crate) struct ClientWrite {
    pub(crate) key: Key,
    pub(crate) value: Option<Value>,
    pub(crate) options: WriteOptions,
    /// What the client has seen of the key, as a read answered it.
    pub(crate) context: Vec<u8>,
}

/// What coordinators and replicas say to each other, each question before its answer.
pub(super) enum DataMessage<P: Policy> {
    /// Asks a replica, or whoever keeps data for this owner; `true`: for the digest alone.
    Read(Option<NodeId>, Key, bool),
    ReadReply(ReadAnswer<P>),
    /// Has an update joined, or kept for this owner.
    Write(Option<NodeId>, Key, P::Update),
    WriteAck,
    /// Has many updates joined at once: what was kept for the receiver, or what a scan found it to lack.
    Merge(Vec<(Key, P::Update)>),
    /// With the places of those that the receiver does not hold.
    MergeAck(Vec<u32>),
    /// Asks for a page of at most so many rows.
    Scan(KeyRange, u32),
    ScanReply(KeyBound, ScanAnswer<P::Record>),
}

/// A conflict policy, named by what a replica knows of a key.
pub(super) trait Policy: Joinable + From<Self::Record> {
    /// What a page of a scan has under a key.
    type Record: Record;
    /// What a replica is sent of a key, to be joined with what it knows.
    type Update: Clone + Debug + Into<HintContent>;
    /// Whether a page of a scan tells all that its replica knows: removals leave something behind that is told, too.
    const PAGES_INCLUDE_DELETES: bool;
    /// Bytes of a page, beyond which it is cut. The last entry comes on top.
    const PAGE_BYTES: usize;

    /// Makes a value of a write that was admitted, and spreads it ([`Coordinator::spread`]).
    ///
    /// # Errors
    /// Nothing was applied or sent.
    fn write(
        coordinator: &mut Coordinator,
        cx: &mut Context<'_>,
        write: AdmittedWrite,
        value: Option<Value>,
        context: &[u8],
    ) -> Started;
    /// What a client hears of its write.
    fn written(update: &Self::Update) -> ClientResponse;
    /// What a client hears of its read.
    fn response(self, key: &Key) -> ClientResponse;

    /// What a client hears of its scan: for each row what a read of the key would answer, and where the next page begins.
    fn rows(rows: BTreeMap<Key, ClientResponse>, next: Option<KeyBound>) -> ClientResponse;

    /// What this node stores in a range, in key order.
    fn entries<'a>(cx: &'a Context<'_>, range: &'a KeyRange) -> impl Iterator<Item = (&'a Key, Self::Record)>;
    /// What this node stores, as one of the key's replicas.
    fn stored(cx: &Context<'_>, token: Token, key: &Key) -> Self;
    /// [`Joinable::digest`] of that.
    fn stored_digest(cx: &Context<'_>, token: Token, key: &Key) -> Digest;
    /// What this node keeps in place of the key's replicas.
    fn hinted(cx: &Context<'_>, key: &Key) -> Self;
    /// Whether a replica that works as this one does may know this.
    fn is_possible(&self, cx: &Context<'_>, key: &Key) -> bool;
    /// The same of an update.
    fn is_possible_update(update: &Self::Update, cx: &Context<'_>, key: &Key) -> bool;
    /// What brings a replica up to this.
    fn into_update(self) -> Self::Update;
    /// Joins an update into the store of this node, which holds the key; false: it can't be one.
    fn apply(cx: &mut Context<'_>, key: Key, update: Self::Update) -> bool;
    /// What a coordinator keeps of an update for a replica that missed it. `None`: nothing (a planted bug).
    fn hint(update: &Self::Update, planted: Planted) -> Option<HintContent>;
    /// What was kept for an owner, as it is handed over.
    fn hint_updates(cx: &Context<'_>, entries: &[(Key, HintContent)]) -> Vec<(Key, Self::Update)>;

    /// A message of an operation as it is on the wire, where each policy has its own.
    fn message(operation: OperationId, message: DataMessage<Self>) -> PeerMessage;

    /// The requests of this policy in work.
    fn requests(coordinator: &Coordinator) -> &Requests<Self>;
    /// The same to change them.
    fn requests_mut(coordinator: &mut Coordinator) -> &mut Requests<Self>;
}

/// Sends a message of the data plane on its lane.
pub(super) fn send_data<P: Policy>(cx: &mut Context<'_>, to: NodeId, id: OperationId, message: DataMessage<P>) {
    cx.send(to, Lane::Data, P::message(id, message));
}
