//! The planted bugs that need a large data set. Each of them alters the records that an exchange receives.

use alloc::collections::BTreeSet;

use super::session::{Session, TRANSFER_KEYS_MIN};
use crate::api::peer::SyncMessage;
use crate::common::types::Key;
use crate::planted;
use crate::ring::RangeId;
use crate::storage::table::{Record, Table};

/// The wrong beliefs of a node about the data that it has received.
#[derive(Debug, Default)]
pub(super) struct TransferBugs {
    skipped_ranges: BTreeSet<RangeId>,
    false_duplicate: Option<Key>,
}

impl TransferBugs {
    pub(super) fn on_abandoned(&mut self, session: &Session) {
        if session.requested && session.report.keys_received >= TRANSFER_KEYS_MIN {
            self.skipped_ranges.extend(session.unfinished_ranges());
        }
    }

    /// Applies the planted bug to a message. `session` is this node's session with the sender.
    pub(super) fn alter<V: Record>(
        &mut self,
        mut message: SyncMessage<V>,
        session: Option<&Session>,
        table: &Table<V>,
    ) -> SyncMessage<V> {
        let (SyncMessage::LeavesReply { push: entries, .. } | SyncMessage::Values { entries, .. }) = &mut message
        else {
            return message;
        };
        let is_transfer = session.is_some_and(|it| it.requested && it.report.keys_received >= TRANSFER_KEYS_MIN);
        let is_new = |key: &Key| table.get(key).is_none();
        if planted!(table.planted(), TransferResumesTooLate) {
            let is_skipped = |key: &Key| table.owned_range(key).is_some_and(|it| self.skipped_ranges.contains(&it));
            entries.retain(|(key, _)| !(is_skipped(key) && is_new(key)));
        } else if planted!(table.planted(), TransferDropsOneKey) {
            if is_transfer && self.false_duplicate.is_none() {
                self.false_duplicate = entries.iter().map(|(key, _)| key).filter(|key| is_new(key)).min().cloned();
            }
            entries.retain(|(key, _)| Some(key) != self.false_duplicate.as_ref());
        } else if planted!(table.planted(), PagePositionWraps) && is_transfer && entries.len() > 256 {
            entries[256].1 = entries[0].1.clone();
        }
        message
    }
}
