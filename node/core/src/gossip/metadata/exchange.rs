//! Anti-entropy between two metadata maps by an exchange of digests.
//!
//! The map stores *records* by name. Names are hashed into *buckets*, and the *root* is a hash of
//! the entire map. A *page* lists the names and record hashes of one bucket or a part of it.
//!
//! ```text
//!   A -ROOT-> B       if the roots are equal, the exchange ends (the idle cost)
//!   A <-BUCKETS- B    B's 256 bucket hashes
//!   A -PAGES-> B      A's names and hashes in the buckets that differ
//!   A <-RECORDS- B    B's differing or unlisted records, and the names that B wants
//!   A -RECORDS-> B    the wanted records
//! ```
//!
//! The exchange is stateless: each message is answered from the current map. A lost message ends
//! the exchange, and the next one starts over. Lists are split at [`BYTES_MAX`]. Each page states
//! which part of its bucket it covers, so an absent name can be distinguished from a name on
//! another page.

use alloc::vec::Vec;

use crate::api::peer::metadata::{MetadataMessage, Page};
use crate::common::paging::split;
use crate::planted;
use crate::storage::metadata::map::{BUCKETS, Merged, MetadataMap, Name, Record};

/// The maximum number of bytes of records or names in one message. A single record always fits.
pub(crate) const BYTES_MAX: usize = 15 * 1024;

/// The result of handling an exchange message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Answer {
    /// The replies to send, in order.
    pub replies: Vec<MetadataMessage>,
    /// Names whose records changed.
    pub changed: Vec<Name>,
    /// The number of invalid records and messages.
    pub refused: u64,
}

impl MetadataMap {
    /// Returns the first message of an exchange.
    pub(crate) fn begin_exchange(&self) -> MetadataMessage {
        MetadataMessage::Root { root: self.root() }
    }

    /// Handles an exchange message from a peer.
    pub(crate) fn on_message(&mut self, message: MetadataMessage) -> Answer {
        let mut answer = Answer::default();
        match message {
            MetadataMessage::Root { root } => {
                if root != self.root() {
                    answer.replies.push(MetadataMessage::Buckets { hashes: self.buckets().to_vec() });
                }
            }
            MetadataMessage::Buckets { hashes } if hashes.len() == BUCKETS => {
                let differ: Vec<bool> = hashes.iter().zip(self.buckets()).map(|(one, other)| one != other).collect();
                answer.replies =
                    self.list_buckets(&differ).into_iter().map(|pages| MetadataMessage::Pages { pages }).collect();
            }
            MetadataMessage::Buckets { .. } => answer.refused += 1,
            MetadataMessage::Pages { pages } => self.on_pages(&pages, &mut answer),
            MetadataMessage::Records { records, wanted } => {
                for (name, record) in records {
                    match self.merge(name.clone(), record) {
                        Merged::Changed => answer.changed.push(name),
                        Merged::Known => {}
                        Merged::Refused => answer.refused += 1,
                    }
                }
                let found = wanted.into_iter().filter_map(|name| Some((name.clone(), self.get(&name)?.clone())));
                answer.replies = self.split_into_messages(found.collect(), Vec::new());
            }
        }
        answer
    }

    /// Lists the contents of the wanted buckets, as one list of pages per message.
    fn list_buckets(&self, wanted: &[bool]) -> Vec<Vec<Page>> {
        let mut messages = Vec::new();
        let mut pages = Vec::new();
        let mut bytes = 0;
        for (bucket, names) in self.in_buckets(wanted) {
            let bucket = u8::try_from(bucket).expect("there are 256 buckets");
            let mut page = Page { bucket, after: None, until: None, names: Vec::new() };
            bytes += 8;

            for (name, hash) in names {
                let cost = name.bytes() + 10;
                // If the message is full, end the page here and continue the bucket in a new one.
                if bytes + cost > BYTES_MAX && !page.names.is_empty() {
                    let last = page.names.last().map(|(name, _)| name.clone());
                    let next = Page { bucket, after: last.clone(), until: None, names: Vec::new() };
                    page.until = last;
                    pages.push(core::mem::replace(&mut page, next));
                    messages.push(core::mem::take(&mut pages));
                    bytes = 8 + name.bytes();
                }
                bytes += cost;
                page.names.push((name.clone(), hash));
            }

            pages.push(page);
            if bytes > BYTES_MAX {
                messages.push(core::mem::take(&mut pages));
                bytes = 0;
            }
        }

        if !pages.is_empty() {
            messages.push(pages);
        }
        messages
    }

    /// Compares a peer's pages with this map. Replies with the records that the peer lacks or has
    /// in another version, and with the names of the records that this node wants.
    fn on_pages(&self, pages: &[Page], answer: &mut Answer) {
        let mut asked = alloc::vec![false; BUCKETS];
        for page in pages {
            asked[usize::from(page.bucket)] = true;
        }
        let own_buckets = self.in_buckets(&asked);

        let mut records = Vec::new();
        let mut wanted = Vec::new();
        for page in pages {
            for (name, hash) in &page.names {
                if self.hash_of(name) != Some(*hash) {
                    wanted.push(name.clone());
                }
            }

            let covered = |name: &Name| {
                page.after.as_ref().is_none_or(|after| name > after)
                    && page.until.as_ref().is_none_or(|until| name <= until)
            };
            for (name, hash) in own_buckets[&usize::from(page.bucket)].iter().filter(|(name, _)| covered(name)) {
                let listed = page.names.binary_search_by(|(listed, _)| listed.cmp(name));
                if listed.is_ok_and(|index| page.names[index].1 == *hash) {
                    continue;
                }
                records.push(((*name).clone(), self.get(name).expect("the map contains the name").clone()));
            }
        }

        answer.replies = self.split_into_messages(records, wanted);
    }

    /// Splits records and wanted names into messages within the size limit.
    pub(super) fn split_into_messages(&self, records: Vec<(Name, Record)>, wanted: Vec<Name>) -> Vec<MetadataMessage> {
        let mut messages = Vec::new();
        // The last list is sent separately only so that a test can plant a bug that drops it.
        let mut last = Vec::new();
        for records in split(records, BYTES_MAX, |(name, record)| name.bytes() + record.bytes()) {
            if !last.is_empty() {
                messages.push(MetadataMessage::Records { records: core::mem::take(&mut last), wanted: Vec::new() });
            }
            last = records;
        }
        if !last.is_empty() && !planted!(self.planted(), SplitDropsTail) {
            messages.push(MetadataMessage::Records { records: last, wanted: Vec::new() });
        }
        for wanted in split(wanted, BYTES_MAX, Name::bytes) {
            messages.push(MetadataMessage::Records { records: Vec::new(), wanted });
        }
        messages
    }
}
