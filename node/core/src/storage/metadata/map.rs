//! The metadata map: mergeable records by name, with a digest that two nodes can compare.
//!
//! There is one record for each cluster member and each cluster option. The record of a member that
//! has left is eventually *collected*, which replaces it with the marker `Gone`. `planted!` guards
//! a bug that tests can enable.
//!
//! Names are grouped into buckets. A bucket's hash is the XOR of its records' hashes, so a change
//! costs two hashes instead of a pass over all members. Unequal maps have equal digests with a
//! probability of about 2^-64. Peers are authenticated, so deliberate collisions are not
//! considered.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::members::{Member, MemberRecord, MemberState};
use super::options::OptionRecord;
use crate::common::types::NodeId;
use crate::planted;
use crate::planted::Planted;

/// Buckets of the digest.
pub(crate) const BUCKETS: usize = 256;
/// The maximum number of options that clients may create. The map accepts four times as many from
/// peers, because nodes can add options concurrently.
pub(crate) const OPTIONS_MAX: usize = 1_024;

/// The key of a record in the metadata map.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Name {
    /// A member.
    Member(NodeId),
    /// An option.
    Option(String),
}

impl Name {
    /// Returns an upper bound on the encoded size in bytes.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Name::Member(_) => 4,
            Name::Option(name) => name.len() + 3,
        }
    }

    pub(crate) fn bucket(&self) -> usize {
        usize::from(hash(self).to_be_bytes()[0])
    }
}

/// A value in the metadata map.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// The record of a member.
    Member(MemberRecord),
    /// The record of an option.
    Option(OptionRecord),
}

impl Record {
    /// Returns an upper bound on the encoded size in bytes.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Record::Member(MemberRecord::Known { member, .. }) => member.address.len() + 32,
            Record::Member(MemberRecord::Gone) => 2,
            Record::Option(option) => option.value.len() + 18,
        }
    }

    /// Returns whether this is a valid record for `name`.
    fn belongs_to(&self, name: &Name) -> bool {
        match (name, self) {
            (Name::Member(NodeId(0)), _) => false,
            (Name::Member(_), Record::Member(MemberRecord::Gone)) => true,
            (Name::Member(node), Record::Member(MemberRecord::Known { member, down })) => {
                let fits = member.node == *node && member.address.len() <= Member::ADDRESS_MAX;
                fits && !(member.state == MemberState::Left && down.is_some())
            }
            (Name::Option(name), Record::Option(option)) => {
                OptionRecord::is_name(name) && option.value.len() <= OptionRecord::VALUE_MAX && option.version > 0
            }
            _ => false,
        }
    }
}

/// The result of merging a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Merged {
    /// The map changed.
    Changed,
    /// The record contained nothing new.
    Known,
    /// The record was invalid or exceeded a limit, and was ignored.
    Refused,
}

/// A record with its cached hash and bucket.
#[derive(Clone, Debug)]
struct Entry {
    record: Record,
    hash: u64,
    /// The bucket of the entry's name.
    bucket: u8,
}

/// The versioned map. Clones share the entries that come from the configuration.
#[derive(Clone, Debug)]
pub(crate) struct MetadataMap {
    /// The entries of the configured members, including those that `entries` overrides.
    configured: Arc<BTreeMap<Name, Entry>>,
    /// The entries learned since the start, which override `configured`.
    entries: BTreeMap<Name, Entry>,
    /// The number of distinct names in both maps.
    len: usize,
    /// Exclusive or of the hashes of the records, by bucket.
    buckets: Vec<u64>,
    /// The number of records that are options.
    options: usize,
    planted: Planted,
}

/// Returns the first 64 bits of the BLAKE3 hash of the value's encoding.
fn hash<T: Serialize>(value: &T) -> u64 {
    let bytes = postcard::to_vec(value).expect("messages of this crate always serialize");
    let digest = blake3::hash(&bytes);
    u64::from_be_bytes(*digest.as_bytes().first_chunk().expect("a digest has 32 bytes"))
}

impl MetadataMap {
    /// Returns an empty map.
    pub(crate) fn empty(planted: Planted) -> MetadataMap {
        let configured = Arc::default();
        let entries = BTreeMap::new();
        MetadataMap { configured, entries, len: 0, buckets: alloc::vec![0; BUCKETS], options: 0, planted }
    }

    /// Returns a map that contains only the configured members.
    pub(crate) fn configured(members: impl IntoIterator<Item = Member>) -> MetadataMap {
        let mut map = MetadataMap::empty(Planted::NONE);
        for member in members {
            map.merge(Name::Member(member.node), Record::Member(MemberRecord::of(member)));
        }
        map.configured = Arc::new(core::mem::take(&mut map.entries));
        map
    }

    /// Returns the map with a planted bug enabled.
    pub(crate) fn with(self, planted: Planted) -> MetadataMap {
        MetadataMap { planted, ..self }
    }

    fn entry(&self, name: &Name) -> Option<&Entry> {
        self.entries.get(name).or_else(|| self.configured.get(name))
    }

    /// Returns every entry in name order, by merging `configured` with the `entries` that override
    /// it.
    fn all(&self) -> impl Iterator<Item = (&Name, &Entry)> {
        let mut below = self.configured.iter().peekable();
        let mut above = self.entries.iter().peekable();
        core::iter::from_fn(move || match (below.peek(), above.peek()) {
            (Some((name, _)), Some((newer, _))) if name < newer => below.next(),
            (Some((name, _)), Some((newer, _))) => {
                if name == newer {
                    below.next();
                }
                above.next()
            }
            (Some(_), None) => below.next(),
            (None, _) => above.next(),
        })
    }

    /// Returns the names whose records are new or differ from the configuration.
    pub(crate) fn learned(&self) -> impl Iterator<Item = &Name> {
        self.entries.keys()
    }

    /// Merges a record into the map.
    pub(crate) fn merge(&mut self, name: Name, record: Record) -> Merged {
        if !record.belongs_to(&name) {
            return Merged::Refused;
        }
        let existing = self.entry(&name);
        if existing.is_none() && matches!(name, Name::Option(_)) && self.options >= 4 * OPTIONS_MAX {
            return Merged::Refused;
        }
        if planted!(self.planted, OptionsShareAVersion)
            && let Record::Option(option) = &record
            && option.version <= self.options().map(|(_, existing)| existing.version).max().unwrap_or_default()
        {
            return Merged::Known;
        }

        let joined = match (existing.map(|entry| entry.record.clone()), record) {
            (None, record) => record,
            (Some(Record::Member(existing)), Record::Member(record)) => {
                Record::Member(existing.join(record, self.planted))
            }
            (Some(Record::Option(existing)), Record::Option(record)) => {
                Record::Option(existing.join(record, self.planted))
            }
            _ => unreachable!("both records have the same name"),
        };

        if existing.is_some_and(|entry| entry.record == joined) {
            return Merged::Known;
        }
        self.put(name, joined);
        Merged::Changed
    }

    /// Stores a record unconditionally and updates the hash of its bucket and the counts.
    fn put(&mut self, name: Name, record: Record) {
        let bucket = name.bucket();
        let hash = hash(&(&name, &record));
        self.buckets[bucket] ^= hash;
        match self.hash_of(&name) {
            Some(old) => self.buckets[bucket] ^= old,
            None => {
                self.len += 1;
                self.options += usize::from(matches!(name, Name::Option(_)));
            }
        }
        self.entries.insert(name, Entry { record, hash, bucket: bucket as u8 });
    }

    /// Replaces the record of a member that has left with [`MemberRecord::Gone`]. Returns whether
    /// it did.
    pub(crate) fn collect(&mut self, node: NodeId) -> bool {
        let left = self.member(node).is_some_and(|member| member.state == MemberState::Left);
        if left {
            self.put(Name::Member(node), Record::Member(MemberRecord::Gone));
        }
        left
    }

    /// The record of a name.
    pub(crate) fn get(&self, name: &Name) -> Option<&Record> {
        self.entry(name).map(|entry| &entry.record)
    }

    /// Returns a member, including one that has left, unless its record was collected.
    pub(crate) fn member(&self, node: NodeId) -> Option<&Member> {
        self.member_record(node).and_then(MemberRecord::member)
    }

    /// The record of a member.
    pub(crate) fn member_record(&self, node: NodeId) -> Option<&MemberRecord> {
        match self.get(&Name::Member(node)) {
            Some(Record::Member(record)) => Some(record),
            _ => None,
        }
    }

    /// Returns every uncollected member in ID order, with the node that marked it down, if any.
    pub(crate) fn members(&self) -> impl Iterator<Item = (&Member, Option<NodeId>)> {
        self.member_records().filter_map(|(_, record)| Some((record.member()?, record.down())))
    }

    /// Every member, those that are gone included, by id.
    pub(crate) fn member_records(&self) -> impl Iterator<Item = (NodeId, &MemberRecord)> {
        self.all().map_while(|(name, entry)| match (name, &entry.record) {
            (Name::Member(node), Record::Member(record)) => Some((*node, record)),
            _ => None,
        })
    }

    /// Returns the option called `name`.
    pub(crate) fn option(&self, name: &str) -> Option<&OptionRecord> {
        match self.get(&Name::Option(name.into())) {
            Some(Record::Option(option)) => Some(option),
            _ => None,
        }
    }

    /// Every option, by name.
    pub(crate) fn options(&self) -> impl Iterator<Item = (&str, &OptionRecord)> {
        let first = Name::Option(String::new());
        self.entries.range(first..).filter_map(|(name, entry)| match (name, &entry.record) {
            (Name::Option(name), Record::Option(option)) => Some((name.as_str(), option)),
            _ => None,
        })
    }

    /// How many records there are.
    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// How many options there are.
    pub(crate) fn options_len(&self) -> usize {
        self.options
    }

    /// Returns the digest of the entire map.
    pub(crate) fn root(&self) -> u64 {
        if planted!(self.planted, RootsCountRecords) {
            return self.len as u64;
        }
        hash(&self.buckets)
    }

    /// Digest of each bucket, [`BUCKETS`] of them.
    pub(crate) fn buckets(&self) -> &[u64] {
        &self.buckets
    }

    /// Returns the sorted names and record hashes of each wanted bucket. This scans the entire map.
    pub(crate) fn in_buckets(&self, wanted: &[bool]) -> BTreeMap<usize, Vec<(&Name, u64)>> {
        let mut found: BTreeMap<usize, Vec<(&Name, u64)>> = BTreeMap::new();
        for bucket in (0..BUCKETS).filter(|bucket| wanted[*bucket]) {
            found.insert(bucket, Vec::new());
        }
        for (name, entry) in self.all().filter(|(_, entry)| wanted[usize::from(entry.bucket)]) {
            found.entry(entry.bucket.into()).or_default().push((name, entry.hash));
        }
        found
    }

    /// The hash of a record.
    pub(crate) fn hash_of(&self, name: &Name) -> Option<u64> {
        self.entry(name).map(|entry| entry.hash)
    }

    pub(crate) fn planted(&self) -> Planted {
        self.planted
    }
}
