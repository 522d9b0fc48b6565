//! Interns values for the log and comments models, which look up every element of every read.
//!
//! Hashing once is faster than comparing values at each level of a tree. The result is
//! deterministic, because the table is never iterated and the hash has no random seed.

use std::hash::{DefaultHasher, Hash, Hasher};

use crate::history::recording::datum::Datum;
use crate::util::hash::{Table, hash_pair};

/// Assigns consecutive numbers to distinct values.
#[derive(Default)]
pub(super) struct ValueInterner<'d> {
    /// The distinct values, indexed by their numbers.
    data: Vec<&'d Datum>,
    /// The hash of each value in `data`.
    hashes: Vec<u64>,
    /// A hash table of indices into `data`.
    table: Table,
}

impl<'d> ValueInterner<'d> {
    /// Returns the number of a value, and assigns one if it is new.
    pub(super) fn number(&mut self, datum: &'d Datum) -> u32 {
        let (data, hashes, hash) = (&self.data, &self.hashes, hash_of(datum));
        let new = u32::try_from(data.len()).expect("fewer than 2^32 values");
        let matches = |index: u32| hashes[index as usize] == hash && data[index as usize] == datum;
        let number = self.table.find_or_insert(hash, new, matches, |index| hashes[index as usize]);
        if number == new {
            self.data.push(datum);
            self.hashes.push(hash);
        }
        number
    }

    /// Returns the number of a value, if one was assigned.
    pub(super) fn find(&self, datum: &Datum) -> Option<u32> {
        let hash = hash_of(datum);
        self.table.find(hash, |index| self.hashes[index as usize] == hash && self.data[index as usize] == datum)
    }

    /// Returns the value with the given number.
    pub(super) fn datum(&self, number: u32) -> &'d Datum {
        self.data[number as usize]
    }
}

fn hash_of(datum: &Datum) -> u64 {
    if let Datum::Int(number) = datum {
        return hash_pair(number.cast_unsigned(), 1);
    }
    let mut hasher = DefaultHasher::new();
    datum.hash(&mut hasher);
    hasher.finish()
}
