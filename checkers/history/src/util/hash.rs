//! Hash tables for *interning*, which gives each distinct item a small number. They are built on
//! [`hashbrown::HashTable`].
//!
//! The hash functions have no random seed, and the tables offer no iteration. Items are numbered in
//! the order of their insertion, so no result depends on the layout of a table.

use hashbrown::HashTable;

/// Skips the first two growth steps of a table, which dominate the cost of the many small ones.
const INITIAL_CAPACITY: usize = 14;

/// A hash index over a list that the caller owns. It stores only positions in that list.
#[derive(Clone, Debug, Default)]
pub struct Table(HashTable<u32>);

impl Table {
    /// Creates a table with space for this many positions.
    pub fn with_capacity(positions: usize) -> Table {
        Table(HashTable::with_capacity(positions))
    }

    /// Returns the position that `matches` accepts. If there is none, inserts and returns `new`.
    ///
    /// `hash_of` must return the hash of any stored position. It is called when the table grows.
    #[inline]
    pub fn find_or_insert(
        &mut self,
        hash: u64,
        new: u32,
        matches: impl Fn(u32) -> bool,
        hash_of: impl Fn(u32) -> u64,
    ) -> u32 {
        if let Some(index) = self.find(hash, matches) {
            return index;
        }
        let rehash = |index: &u32| spread(hash_of(*index));
        if self.0.capacity() == 0 {
            self.0 = HashTable::with_capacity(INITIAL_CAPACITY);
        }
        self.0.insert_unique(spread(hash), new, rehash);
        new
    }

    /// Returns the position that `matches` accepts.
    #[inline]
    pub fn find(&self, hash: u64, matches: impl Fn(u32) -> bool) -> Option<u32> {
        self.0.find(spread(hash), |index| matches(*index)).copied()
    }

    /// Removes all positions and keeps the capacity.
    pub fn clear(&mut self) {
        self.0.clear();
    }
}

/// Mixes a hash so that its low bits, which select the bucket, depend on all of its bits.
fn spread(hash: u64) -> u64 {
    let mixed = (hash ^ (hash >> 32)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    mixed ^ (mixed >> 29)
}

/// A hash of bytes.
pub fn hash_bytes(bytes: &[u8]) -> u64 {
    let mut hash = 0xcbf2_9ce4_8422_2325_u64 ^ bytes.len() as u64;
    let (chunks, remainder) = bytes.as_chunks();
    for chunk in chunks {
        let word = u64::from_le_bytes(*chunk);
        hash = (hash ^ word).wrapping_mul(0x9fb2_1c65_1e98_df25);
        hash ^= hash >> 35;
    }
    for byte in remainder {
        hash = (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    }
    hash
}

/// A hash of two numbers.
pub fn hash_pair(a: u64, b: u64) -> u64 {
    (a.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ b).wrapping_mul(0x9fb2_1c65_1e98_df25)
}

/// Assigns consecutive numbers to distinct strings.
#[derive(Clone, Debug, Default)]
pub struct Interner {
    texts: Vec<Box<str>>,
    table: Table,
    /// The number that the last lookup returned.
    last: u32,
    /// The memory that the texts have allocated.
    text_bytes: usize,
}

impl Interner {
    /// The memory in use. The hash table takes about half as much as the entries that it indexes.
    pub fn bytes(&self) -> usize {
        size_of_val(&*self.texts) * 3 / 2 + self.text_bytes
    }

    /// Returns the number of a string, and assigns one if it is new.
    pub fn number(&mut self, text: &str) -> u32 {
        // An invocation and its completion often look up the same key twice in a row.
        if self.texts.get(self.last as usize).is_some_and(|last| **last == *text) {
            return self.last;
        }
        let texts = &self.texts;
        let new = texts.len() as u32;
        let matches = |index: u32| &*texts[index as usize] == text;
        let hash_of = |index: u32| hash_bytes(texts[index as usize].as_bytes());
        let number = self.table.find_or_insert(hash_bytes(text.as_bytes()), new, matches, hash_of);
        if number == new {
            self.texts.push(text.into());
            self.text_bytes += text.len().next_multiple_of(8);
        }
        self.last = number;
        number
    }

    /// All texts so far, by number.
    pub fn texts(&self) -> &[Box<str>] {
        &self.texts
    }

    /// All texts, by number.
    pub fn into_texts(self) -> Vec<Box<str>> {
        self.texts
    }
}

/// Interners are equal if they give the same numbers to the same texts.
impl PartialEq for Interner {
    fn eq(&self, other: &Interner) -> bool {
        self.texts == other.texts
    }
}

impl Eq for Interner {}

/// Assigns consecutive numbers to pairs of integers, such as a key and a value.
#[derive(Clone, Debug, Default)]
pub struct PairInterner {
    pairs: Vec<(u64, u64)>,
    table: Table,
}

impl PairInterner {
    /// Returns the number of a pair, or `None` if it has not been interned.
    #[inline]
    pub fn find(&self, first: u64, second: u64) -> Option<u32> {
        self.table.find(hash_pair(first, second), |index| self.pairs[index as usize] == (first, second))
    }

    /// Returns the number of a pair, and whether the pair is new.
    pub fn number(&mut self, first: u64, second: u64) -> (u32, bool) {
        let new = u32::try_from(self.pairs.len()).expect("the number of operations limits the number of pairs");
        let pair = |index: u32| self.pairs[index as usize];
        let hash_of = |index| hash_pair(pair(index).0, pair(index).1);
        let matches = |index| pair(index) == (first, second);
        let number = self.table.find_or_insert(hash_pair(first, second), new, matches, hash_of);
        if number == new {
            self.pairs.push((first, second));
        }
        (number, number == new)
    }
}

/// A map from pairs of integers to small values.
#[derive(Clone, Debug, Default)]
pub struct PairMap<V> {
    numbers: PairInterner,
    values: Vec<V>,
}

impl<V: Copy> PairMap<V> {
    /// Returns the value of a pair.
    pub fn get(&self, first: u64, second: u64) -> Option<V> {
        self.numbers.find(first, second).map(|number| self.values[number as usize])
    }

    /// Returns the value of a pair. A new pair gets `initial`.
    pub fn get_or_insert(&mut self, first: u64, second: u64, initial: V) -> &mut V {
        let (number, is_new) = self.numbers.number(first, second);
        if is_new {
            self.values.push(initial);
        }
        &mut self.values[number as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_get_one_number_each_however_many_there_are() {
        let mut interner = Interner::default();
        let numbers: Vec<u32> = (0..5_000).map(|key| interner.number(&format!("key-{key}"))).collect();
        assert_eq!(numbers, (0..5_000).collect::<Vec<u32>>());
        assert!((0..5_000).rev().all(|key| interner.number(&format!("key-{key}")) == key));
        assert_eq!(&*interner.into_texts()[4_321], "key-4321");
    }

    #[test]
    fn pairs_are_numbered_in_insertion_order() {
        let mut pairs = PairInterner::default();
        for round in 0..2 {
            for number in 0..1_000_u32 {
                assert_eq!(pairs.number(u64::from(number % 7), u64::from(number)), (number, round == 0));
            }
        }
        assert_eq!((pairs.find(3, 10), pairs.find(4, 10)), (Some(10), None));
    }
}
