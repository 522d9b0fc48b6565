//! The encoding of a commit group: write batches that are made durable together.
//!
//! Each change consists of the key length, the value length or [`DELETION`], the key and the value.
//! Lengths are 4 bytes, little-endian.
//!
//! The driver's thread writes a group into one reusable buffer, and a commit thread reads it. If
//! one thread allocated keys and values and the other freed them, both would contend for the
//! allocator's lock.

use hearsay_core::WriteBatch;

/// A change of one key: its new value, or `None` for a deletion.
pub(crate) type Change<'a> = (&'a [u8], Option<&'a [u8]>);

/// The value length that marks a deletion.
const DELETION: u32 = u32::MAX;
/// The maximum capacity that a cleared group retains.
const IDLE_BYTES_MAX: usize = 64 << 10;

/// A sequence of encoded write batches.
#[derive(Debug, Default)]
pub(crate) struct Group {
    encoded: Vec<u8>,
    /// The encoded size of each batch.
    batches: Vec<usize>,
}

impl Group {
    /// Appends a batch.
    pub(crate) fn push(&mut self, batch: &WriteBatch) {
        let begin = self.encoded.len();
        for (key, value) in &batch.puts {
            encode((key, Some(value)), &mut self.encoded);
        }
        for key in &batch.deletes {
            encode((key, None), &mut self.encoded);
        }
        self.batches.push(self.encoded.len() - begin);
    }

    /// Moves all batches of `other` to the end of this group.
    pub(crate) fn append(&mut self, other: &mut Group) {
        if self.batches.is_empty() {
            std::mem::swap(self, other);
        } else {
            self.encoded.extend_from_slice(&other.encoded);
            self.batches.append(&mut other.batches);
        }
        other.clear();
    }

    /// Moves the first batches of `other` to this group: at least one, and as many as fit in `bytes_max`.
    pub(crate) fn take_from(&mut self, other: &mut Group, bytes_max: usize) {
        if other.encoded.len() <= bytes_max {
            return self.append(other);
        }
        let mut bytes = other.batches[0];
        let mut count = 1;
        while let Some(next) = other.batches.get(count).filter(|next| bytes + **next <= bytes_max) {
            bytes += next;
            count += 1;
        }
        self.encoded.extend(other.encoded.drain(..bytes));
        self.batches.extend(other.batches.drain(..count));
    }

    pub(crate) fn clear(&mut self) {
        self.encoded.clear();
        self.encoded.shrink_to(IDLE_BYTES_MAX);
        self.batches.clear();
    }

    /// Returns the number of batches.
    pub(crate) fn len(&self) -> usize {
        self.batches.len()
    }

    /// Returns the encoded changes in order. [`decode`] reads them.
    pub(crate) fn encoded(&self) -> &[u8] {
        &self.encoded
    }
}

/// Appends the encoding of a change to `to`.
pub(crate) fn encode(change: Change<'_>, to: &mut Vec<u8>) {
    let (key, value) = change;
    let length = |bytes: &[u8]| {
        u32::try_from(bytes.len()).ok().filter(|length| *length < DELETION).expect("the length is below 4 GiB")
    };
    let value_bytes = value.unwrap_or_default();
    to.reserve(8 + key.len() + value_bytes.len());
    to.extend_from_slice(&length(key).to_le_bytes());
    to.extend_from_slice(&value.map_or(DELETION, length).to_le_bytes());
    to.extend_from_slice(key);
    to.extend_from_slice(value_bytes);
}

/// Decodes the first change and returns it with the remaining bytes, or `None` if it is incomplete.
pub(crate) fn decode(encoded: &[u8]) -> Option<(Change<'_>, &[u8])> {
    let (key_length, rest) = encoded.split_first_chunk()?;
    let (value_length, rest) = rest.split_first_chunk()?;
    let (key, rest) = rest.split_at_checked(u32::from_le_bytes(*key_length) as usize)?;
    match u32::from_le_bytes(*value_length) {
        DELETION => Some(((key, None), rest)),
        length => rest.split_at_checked(length as usize).map(|(value, rest)| ((key, Some(value)), rest)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(puts: &[(&str, &str)], deletes: &[&str]) -> WriteBatch {
        let puts = puts.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
        WriteBatch { puts, deletes: deletes.iter().map(|key| (*key).into()).collect() }
    }

    fn read(group: &Group) -> Vec<(String, Option<String>)> {
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
        let mut seen = Vec::new();
        let mut rest = group.encoded();
        while !rest.is_empty() {
            let ((key, value), remaining) = decode(rest).unwrap();
            seen.push((text(key), value.map(text)));
            rest = remaining;
        }
        seen
    }

    #[test]
    fn a_large_group_is_split_between_its_batches() {
        let mut all = Group::default();
        for bytes in [42, 42, 492, 2] {
            all.push(&WriteBatch { puts: Vec::new(), deletes: vec![vec![7; bytes]] });
        }
        for expected in [(2, 100), (1, 500), (1, 10), (0, 0)] {
            let mut part = Group::default();
            part.take_from(&mut all, 100);
            assert_eq!((part.len(), part.encoded().len()), expected);
        }
    }

    #[test]
    fn changes_come_out_in_the_order_of_the_batches_and_puts_before_deletes() {
        let mut group = Group::default();
        group.push(&batch(&[("a", "1"), ("b", "")], &["c", "a"]));
        let mut later = Group::default();
        later.push(&batch(&[], &[]));
        later.push(&batch(&[("a", "2")], &[]));
        group.append(&mut later);
        assert_eq!((group.len(), later.len(), later.encoded()), (3, 0, [].as_slice()));
        let expected = [("a", Some("1")), ("b", Some("")), ("c", None), ("a", None), ("a", Some("2"))];
        assert_eq!(read(&group), expected.map(|(key, value)| (key.to_owned(), value.map(str::to_owned))));
        later.append(&mut group);
        assert_eq!((group.len(), group.encoded(), later.len()), (0, [].as_slice(), 3));
        assert_eq!(read(&later).len(), 5);
    }

    #[test]
    fn a_truncated_change_is_never_decoded() {
        let mut group = Group::default();
        group.push(&batch(&[("key", "value")], &[]));
        for length in 0..group.encoded().len() {
            assert_eq!(decode(&group.encoded()[..length]), None, "{length} bytes");
        }
    }

    #[test]
    fn an_empty_group_keeps_little_memory() {
        let mut group = Group::default();
        group.push(&batch(&[("key", &"x".repeat(3 * IDLE_BYTES_MAX))], &[]));
        group.clear();
        assert!(group.encoded.capacity() <= IDLE_BYTES_MAX);
    }
}
