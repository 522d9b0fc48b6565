//! The conflict policies, which define how concurrent writes to a key are resolved, where values
//! are stored, and which messages carry them. The policies are `lww` (last write wins) and `dcc`
//! (dotted causal containers, which retain concurrent values).
//!
//! To *join* two states of a key is to merge them in a way that does not depend on their order. A
//! *hint* is an update that is stored for an unreachable replica, the hint's *owner*.
//!
//! Reads, writes, scans and hints are generic over the [`Policy`] trait.
//! [`crate::storage::joinable`] defines the join.

mod dcc;
mod lww;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt::Debug;

use super::context::Context;
use super::{Coordinator, Requests, StartResult};
use crate::api::client::ClientResponse;
use crate::api::io::Lane;
use crate::api::level::WriteOptions;
use crate::api::peer::{NewerVersion, OperationId, PeerMessage, ReadAnswer, ScanAnswer};
use crate::common::hash::Digest;
use crate::common::key_range::{KeyBound, KeyRange};
use crate::common::types::{Key, NodeId, Value};
use crate::coordination::admission::AdmittedWrite;
use crate::planted::Planted;
use crate::ring::Token;
use crate::storage::hints::content::HintContent;
use crate::storage::joinable::Joinable;
use crate::storage::table::Record;

/// Evaluates an expression with a type alias bound to the cluster's conflict policy.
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

/// A client's write, or a delete if there is no value.
#[derive(Clone, Debug)]
pub(crate) struct ClientWrite {
    pub(crate) key: Key,
    pub(crate) value: Option<Value>,
    pub(crate) options: WriteOptions,
    /// The encoded causal context that an earlier read returned to the client.
    pub(crate) context: Vec<u8>,
}

/// The requests and replies between coordinators and replicas, independent of the wire format.
pub(super) enum DataMessage<P: Policy> {
    /// Reads a key from a replica, or from the hints held for the given owner. `true` asks for the
    /// digest only.
    Read(Option<NodeId>, Key, bool),
    ReadReply(ReadAnswer<P>),
    /// Applies an update, or stores it as a hint for the given owner.
    Write(Option<NodeId>, Key, P::Update),
    WriteAck,
    /// Applies a batch of updates: hints for the receiver, or the repairs of a scan.
    Merge(Vec<(Key, P::Update)>),
    /// Acknowledges a batch, with the indexes of the entries that the receiver did not store.
    MergeAck(Vec<u32>),
    /// Asks for a page with at most the given number of rows.
    Scan(KeyRange, u32),
    ScanReply(KeyBound, ScanAnswer<P::Record>),
}

/// A conflict policy. It is implemented on the type that holds a replica's state of one key.
pub(super) trait Policy: Joinable + From<Self::Record> {
    /// The entry for one key in a scan page.
    type Record: Record;
    /// The change that is sent to a replica and joined with its state of the key.
    type Update: Clone + Debug + Into<HintContent>;
    /// Whether scan pages contain tombstones, and so show a replica's complete state.
    const PAGES_INCLUDE_DELETES: bool;
    /// The size limit of a page in bytes. The last entry may exceed it.
    const PAGE_BYTES: usize;

    /// Turns an admitted write into an update and replicates it ([`Coordinator::replicate`]).
    ///
    /// # Errors
    /// Returns an error only if nothing was applied or sent.
    fn write(
        coordinator: &mut Coordinator,
        cx: &mut Context<'_>,
        write: AdmittedWrite,
        value: Option<Value>,
        context: &[u8],
    ) -> StartResult;
    /// Returns the client's response to a successful write.
    fn written(update: &Self::Update) -> ClientResponse;
    /// Returns the client's response to a read.
    fn response(self, key: &Key) -> ClientResponse;

    /// Builds the client's response to a scan from the read response of each key and the start of
    /// the next page.
    fn rows(rows: BTreeMap<Key, ClientResponse>, next: Option<KeyBound>) -> ClientResponse;

    /// Returns this node's entries in a range, in key order.
    fn entries<'a>(cx: &'a Context<'_>, range: &'a KeyRange) -> impl Iterator<Item = (&'a Key, Self::Record)>;
    /// Returns this node's stored state of a key.
    fn stored(cx: &Context<'_>, token: Token, key: &Key) -> Self;
    /// Returns the [`Joinable::digest`] of the stored state.
    fn stored_digest(cx: &Context<'_>, token: Token, key: &Key) -> Digest;
    /// Returns the state of a key in the hints that this node holds.
    fn hinted(cx: &Context<'_>, key: &Key) -> Self;
    /// Returns whether a correct replica could have this state.
    fn is_valid_state(&self, cx: &Context<'_>, key: &Key) -> bool;
    /// Returns whether a correct replica could have sent this update.
    fn is_valid_update(update: &Self::Update, cx: &Context<'_>, key: &Key) -> bool;
    /// Returns the update that brings a replica up to this state.
    fn into_update(self) -> Self::Update;
    /// Joins an update into this node's store, which must own the key. Returns `false` if the
    /// update is invalid.
    fn apply(cx: &mut Context<'_>, key: Key, update: Self::Update) -> bool;
    /// Returns the hint to store for a replica that missed an update. Only a planted bug returns
    /// `None`.
    fn hint(update: &Self::Update, planted: Planted) -> Option<HintContent>;
    /// Describes the stored version of `key` if the policy would discard the update in its favor.
    fn newer_version(_cx: &Context<'_>, _key: &Key, _update: &Self::Update) -> Option<NewerVersion> {
        None
    }
    /// Converts stored hints into the updates to deliver to their owner.
    fn hint_updates(cx: &Context<'_>, entries: &[(Key, HintContent)]) -> Vec<(Key, Self::Update)>;

    /// Converts a message to this policy's wire format.
    fn message(operation: OperationId, message: DataMessage<Self>) -> PeerMessage;

    /// Returns this policy's requests in flight.
    fn requests(coordinator: &Coordinator) -> &Requests<Self>;
    /// Returns this policy's requests in flight for modification.
    fn requests_mut(coordinator: &mut Coordinator) -> &mut Requests<Self>;
}

/// Sends a message on the data lane.
pub(super) fn send_data<P: Policy>(cx: &mut Context<'_>, to: NodeId, id: OperationId, message: DataMessage<P>) {
    cx.send(to, Lane::Data, P::message(id, message));
}
