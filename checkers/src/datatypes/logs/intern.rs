//! Data by number, each once: what logs and comments hold is looked up once for each element of each read.
//!
//! A tree would compare data at each level; this hashes once. Deterministic: nothing is iterated, and the hash has no
//! random seed.

use std::hash::{DefaultHasher, Hash, Hasher};

use crate::history::recording::datum::Datum;
use crate::util::hash::{Table, hash_pair};

/// Numbers of data, from 0 on.
#[derive(Default)]
pub(super) struct Numbered<'d> {
    data: Vec<&'d Datum>,
    hashes: Vec<u64>,
    table: Table,
}

impl<'d> Numbered<'d> {
    /// The number of a datum, which is a new one if it has none.
    pub(super) fn number(&mut self, datum: &'d Datum) -> u32 {
        let (data, hashes, hash) = (&self.data, &self.hashes, hash_of(datum));
        let new = u32::try_from(data.len()).expect("fewer than 2^32 values");
        let is_it = |known: u32| hashes[known as usize] == hash && data[known as usize] == datum;
        let number = self.table.find_or_insert(hash, new, is_it, |known| hashes[known as usize]);
        if number == new {
            self.data.push(datum);
            self.hashes.push(hash);
        }
        number
    }

    /// The number of a datum, if it has one.
    pub(super) fn find(&self, datum: &Datum) -> Option<u32> {
        let hash = hash_of(datum);
        self.table.find(hash, |known| self.hashes[known as usize] == hash && self.data[known as usize] == datum)
    }

    /// The datum of a number.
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
