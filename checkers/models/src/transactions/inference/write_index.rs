//! Finds the write that stored a given value in a given key. If the values lie close together, the
//! index is an array with one *slot* for each possible value, which is faster than a hash table.
//!
//! Clients usually write counter values, so operations that are close in time use nearby slots.
//! Each key gets its own range of slots if the ranges together are not much larger than the number
//! of writes. Otherwise all keys share one range, if that is small enough. A pair whose slot is
//! taken, or that has no slot, goes into a hash table.

use hearsay_history::util::hash::PairInterner;

/// The maximum number of table slots per write.
const SLOTS_PER_VALUE: u64 = 4;
/// Marks an empty slot.
const NONE: u32 = u32::MAX;

/// The number of writes and the range of their values.
pub(crate) struct ValueRanges {
    count: u64,
    /// The minimum and maximum value of each key.
    spans: Vec<(i64, i64)>,
}

impl ValueRanges {
    pub(crate) fn new(keys: usize) -> ValueRanges {
        ValueRanges { count: 0, spans: vec![(i64::MAX, i64::MIN); keys] }
    }

    pub(crate) fn add(&mut self, key: u32, value: i64) {
        self.count += 1;
        let span = &mut self.spans[key as usize];
        *span = (span.0.min(value), span.1.max(value));
    }

    pub(crate) fn count(&self) -> usize {
        self.count as usize
    }
}

/// A map from (key, value) pairs to write indices.
#[derive(Debug, Default)]
pub(crate) struct WriteIndex {
    /// For each key, its minimum value, the slot of that value, and the number of slots.
    parts: Vec<(i64, u32, u32)>,
    /// The write index in each slot.
    table: Vec<u32>,
    /// The pairs that are not in `table`. `numbers` holds their write indices.
    others: PairInterner,
    numbers: Vec<u32>,
}

impl WriteIndex {
    /// Creates an empty index, and chooses its layout from the ranges of the written values.
    pub(crate) fn new(written: ValueRanges) -> WriteIndex {
        let length = |(min, max): (i64, i64)| match max.checked_sub(min) {
            _ if min > max => 0,
            Some(length) => length.unsigned_abs().saturating_add(1),
            None => u64::MAX,
        };
        let longest = (SLOTS_PER_VALUE * written.count).min(u64::from(NONE));
        let all = written.spans.iter().fold((i64::MAX, i64::MIN), |all, span| (all.0.min(span.0), all.1.max(span.1)));
        let by_key = written.spans.iter().fold(0, |sum: u64, span| sum.saturating_add(length(*span)));
        let mut parts = Vec::new();
        let mut places = 0;
        if by_key <= longest {
            for span in written.spans {
                let length = length(span);
                parts.push((span.0, places as u32, length as u32));
                places += length;
            }
        } else if length(all) <= longest {
            places = length(all);
            parts = vec![(all.0, 0, places as u32); written.spans.len()];
        } else {
            parts = vec![(0, 0, 0); written.spans.len()];
        }
        WriteIndex { parts, table: vec![NONE; places as usize], others: PairInterner::default(), numbers: Vec::new() }
    }

    /// Returns the slot of a pair, or `None` if the value is outside the key's range of slots.
    fn slot(&self, key: u32, value: i64) -> Option<usize> {
        let (min, first, length) = self.parts[key as usize];
        let at = value.checked_sub(min).filter(|at| (0..i64::from(length)).contains(at))?;
        Some(first as usize + at as usize)
    }

    /// Returns the index of the write of `value` to `key`. `key_of` returns the key of a write
    /// index.
    pub(crate) fn find(&self, key: u32, value: i64, key_of: impl Fn(u32) -> u32) -> Option<u32> {
        let existing = self.slot(key, value).map(|slot| self.table[slot]);
        match existing {
            Some(NONE) => None,
            Some(number) if key_of(number) == key => Some(number),
            _ => self.others.find(u64::from(key), value as u64).map(|other| self.numbers[other as usize]),
        }
    }

    /// Adds the write with index `number`.
    ///
    /// # Errors
    /// Returns the index of the existing write if the pair is already present.
    pub(crate) fn add(&mut self, key: u32, value: i64, number: u32, key_of: impl Fn(u32) -> u32) -> Result<(), u32> {
        if let Some(slot) = self.slot(key, value) {
            match self.table[slot] {
                NONE => {
                    self.table[slot] = number;
                    return Ok(());
                }
                existing if key_of(existing) == key => return Err(existing),
                _ => {}
            }
        }
        let (other, is_new) = self.others.number(u64::from(key), value as u64);
        if !is_new {
            return Err(self.numbers[other as usize]);
        }
        self.numbers.push(number);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::{ValueRanges, WriteIndex};

    #[test]
    fn finds_exactly_the_written_pairs() {
        type Shape = (&'static str, fn(i64) -> (u32, i64));
        let shapes: [Shape; 6] = [
            ("counted by key", |at| ((at % 7) as u32, at / 7)),
            ("counted all over", |at| ((at * at % 7) as u32, at)),
            ("the same values of two keys, counted all over", |at| ((at % 7) as u32, at / 2 * 3)),
            ("spread", |at| ((at % 7) as u32, at.wrapping_mul(0x2545_f491_4f6c_dd1d))),
            ("both ends", |at| ((at % 3) as u32, if at % 2 == 0 { i64::MIN + at } else { i64::MAX - at })),
            ("twice", |at| ((at % 5) as u32, at % 500)),
        ];

        for (shape, pair) in shapes {
            let pairs: Vec<(u32, i64)> = (0..1_000).map(pair).collect();
            let mut written = ValueRanges::new(8);
            for (key, value) in &pairs {
                written.add(*key, *value);
            }
            let mut places = WriteIndex::new(written);

            let mut existing = BTreeMap::new();
            let mut keys = Vec::new();
            for (key, value) in &pairs {
                let number = keys.len() as u32;
                let added = places.add(*key, *value, number, |number| keys[number as usize]);
                let first = *existing.entry((*key, *value)).or_insert(number);
                assert_eq!(added, if first == number { Ok(()) } else { Err(first) }, "{shape}: {key} = {value}");
                if added.is_ok() {
                    keys.push(*key);
                }
            }

            for (key, value) in pairs {
                for (key, value) in [(key, value), (key, value.wrapping_add(1)), (7, value), (0, i64::MAX)] {
                    let found = places.find(key, value, |number| keys[number as usize]);
                    assert_eq!(found, existing.get(&(key, value)).copied(), "{shape}: {key} = {value}");
                }
            }
        }
    }
}
