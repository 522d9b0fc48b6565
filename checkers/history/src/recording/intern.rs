//! Gives each distinct value a small number, for models that look up every element of every read.
//!
//! Hashing once is faster than comparing values at each level of a tree. The result is
//! deterministic, because the table is never iterated and the hash has no random seed.
//!
//! Clients usually write the values of a counter. Small integers therefore index an array, in which
//! operations that are close in time use nearby slots.

use std::hash::{DefaultHasher, Hash, Hasher};

use super::datum::Datum;
use super::size::heap_bytes;
use crate::util::hash::{Table, hash_bytes, hash_pair};

/// The maximum number of array slots for each value that the caller expects.
const SLOTS_PER_VALUE: usize = 4;
/// Marks an empty slot.
const NONE: u32 = u32::MAX;

/// Assigns consecutive numbers to distinct values.
#[derive(Clone, Debug, Default)]
pub struct ValueInterner {
    /// The distinct values, indexed by their numbers.
    data: Vec<Datum>,
    /// The numbers of the integers from 0 to below `slots_max`. The array grows on demand.
    slots: Vec<u32>,
    slots_max: usize,
    /// The hash and the number of every other value.
    hashed: Vec<(u64, u32)>,
    /// A hash table of indices into `hashed`.
    table: Table,
    /// The memory that the values in `data` have allocated.
    heap_bytes: usize,
}

impl ValueInterner {
    /// Creates an interner for about this many values. The estimate affects only speed and memory.
    pub fn expecting(values: usize) -> ValueInterner {
        ValueInterner { slots_max: values.saturating_mul(SLOTS_PER_VALUE), ..ValueInterner::default() }
    }

    /// Reserves space for this many values.
    pub fn reserve(&mut self, values: usize) {
        self.data.reserve(values);
    }

    /// Returns the number of a value, and assigns one if it is new.
    #[inline]
    pub fn number(&mut self, datum: &Datum) -> u32 {
        self.find(datum).unwrap_or_else(|| self.insert(datum))
    }

    /// Stores a value under a new number, by which alone it can be found.
    pub(crate) fn push(&mut self, datum: Datum) -> u32 {
        let new = u32::try_from(self.data.len()).ok().filter(|new| *new != NONE).expect("fewer than 2^32 values");
        self.heap_bytes += heap_bytes(&datum);
        self.data.push(datum);
        new
    }

    /// Assigns the next number to a value that has none.
    fn insert(&mut self, datum: &Datum) -> u32 {
        let new = self.push(datum.clone());
        if let Some(slot) = self.slot(datum) {
            self.slots.resize(self.slots.len().max(slot + 1), NONE);
            self.slots[slot] = new;
        } else {
            let hashed = &self.hashed;
            let hash = hash_of(datum);
            self.table.find_or_insert(hash, hashed.len() as u32, |_| false, |index| hashed[index as usize].0);
            self.hashed.push((hash, new));
        }
        new
    }

    /// Returns the number of a value, if one was assigned.
    #[inline]
    pub fn find(&self, datum: &Datum) -> Option<u32> {
        match self.slot(datum) {
            Some(slot) => self.slots.get(slot).copied().filter(|number| *number != NONE),
            None => self.find_hashed(datum),
        }
    }

    fn find_hashed(&self, datum: &Datum) -> Option<u32> {
        let hash = hash_of(datum);
        let matches = |index: u32| {
            let (known_hash, number) = self.hashed[index as usize];
            known_hash == hash && self.datum(number) == datum
        };
        self.table.find(hash, matches).map(|index| self.hashed[index as usize].1)
    }

    /// Returns the value with the given number.
    #[inline]
    pub fn datum(&self, number: u32) -> &Datum {
        &self.data[number as usize]
    }

    /// Returns the distinct values, indexed by their numbers.
    pub fn values(&self) -> &[Datum] {
        &self.data
    }

    /// The memory in use. The hash table takes about half as much as the entries that it indexes.
    pub fn bytes(&self) -> usize {
        size_of_val(&*self.data) + self.heap_bytes + size_of_val(&*self.slots) + size_of_val(&*self.hashed) * 3 / 2
    }

    /// Returns all values, indexed by their numbers.
    pub fn into_values(self) -> Vec<Datum> {
        self.data
    }

    /// Returns the array slot of a value, or `None` if the value belongs in the hash table.
    #[inline]
    fn slot(&self, datum: &Datum) -> Option<usize> {
        usize::try_from(datum.as_int()?).ok().filter(|slot| *slot < self.slots_max)
    }
}

fn hash_of(datum: &Datum) -> u64 {
    match datum {
        Datum::Nil => 0,
        Datum::Int(number) => hash_pair(number.cast_unsigned(), 1),
        Datum::Str(text) | Datum::Symbol(text) | Datum::Keyword(text) => hash_bytes(text.as_bytes()),
        Datum::List(items) => items.iter().fold(2, |hash, item| hash_pair(hash, hash_of(item)).rotate_left(29)),
        _ => {
            let mut hasher = DefaultHasher::new();
            datum.hash(&mut hasher);
            hasher.finish()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Datum, ValueInterner};

    #[test]
    fn numbers_do_not_depend_on_the_estimate() {
        let integers = (-50..50).map(|number| number * 7).chain([i64::MIN, i64::MAX]).map(Datum::Int);
        let others = [Datum::Nil, Datum::Float(7.0), Datum::text("7"), Datum::keyword("7"), Datum::numbers([7])];
        let values: Vec<Datum> = integers.rev().chain(others).collect();
        let copies = values.clone();
        for estimate in [0, 1, 7, 1_000] {
            let mut interner = ValueInterner::expecting(estimate);
            for (value, number) in values.iter().zip(0..) {
                assert_eq!((interner.find(value), interner.number(value)), (None, number), "{value}");
            }
            for (copy, number) in copies.iter().zip(0..) {
                assert_eq!((interner.find(copy), interner.number(copy)), (Some(number), number), "{copy}");
                assert_eq!(interner.datum(number), copy);
            }
        }
    }
}
