//! An ordered map that compiles to little code.
//!
//! The compiler generates about 5,000 lines of LLVM IR for each type of `BTreeMap`, and a complete
//! sort for each `collect` into one. Hearsay has hundreds of map types. [`SortedMap`] has the same
//! methods and the same order, but it is only a sorted list that is split into blocks.
//!
//! A lookup takes O(log n) time. An insertion or a removal also moves the rest of one block, which
//! is O(√n) with a small constant. Use `BTreeMap` in public types, for range queries, and for queues
//! in inner loops.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::ops::Index;
use std::{fmt, mem, slice, vec};

/// The length at which a block is split, unless the map is very large.
const BLOCK_LEN: usize = 64;

/// A map that iterates in the order of its keys.
#[derive(Clone)]
pub struct SortedMap<K, V> {
    /// The entries in ascending order. No block is empty.
    blocks: Vec<Vec<(K, V)>>,
    len: usize,
}

#[derive(Clone, Copy)]
struct Position {
    block: usize,
    offset: usize,
}

impl<K, V> SortedMap<K, V> {
    /// Creates an empty map without allocating.
    pub const fn new() -> Self {
        SortedMap { blocks: Vec::new(), len: 0 }
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns true if the map has no entries.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        *self = SortedMap::new();
    }

    /// The entry with the lowest key.
    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        self.iter().next()
    }

    /// The entry with the highest key.
    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        let (key, value) = self.blocks.last()?.last()?;
        Some((key, value))
    }

    /// Iterates over the entries.
    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter { current: &[], blocks: &self.blocks }
    }

    /// Iterates over the keys.
    pub fn keys(&self) -> impl Iterator<Item = &K> + Clone {
        self.iter().map(|(key, _)| key)
    }

    /// Iterates over the values.
    pub fn values(&self) -> impl Iterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }

    /// Iterates over the entries, with mutable values.
    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        IterMut { current: slice::IterMut::default(), blocks: self.blocks.iter_mut() }
    }

    /// Iterates over mutable values.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.iter_mut().map(|(_, value)| value)
    }

    /// Converts the map into its keys.
    pub fn into_keys(self) -> impl Iterator<Item = K> {
        self.into_iter().map(|(key, _)| key)
    }

    /// Converts the map into its values.
    pub fn into_values(self) -> impl Iterator<Item = V> {
        self.into_iter().map(|(_, value)| value)
    }

    /// Visits the entries in order, and removes those that `is_wanted` rejects.
    pub fn retain(&mut self, mut is_wanted: impl FnMut(&K, &mut V) -> bool) {
        self.len = 0;
        self.blocks.retain_mut(|block| {
            block.retain_mut(|(key, value)| is_wanted(key, value));
            self.len += block.len();
            !block.is_empty()
        });
    }

    /// Returns the value of a key.
    #[inline]
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let Ok(at) = self.search(key) else { return None };
        Some(&self.blocks[at.block][at.offset].1)
    }

    /// Returns the mutable value of a key.
    #[inline]
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let Ok(at) = self.search(key) else { return None };
        Some(&mut self.at_mut(at).1)
    }

    /// Returns true if the map has an entry for the key.
    #[inline]
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.search(key).is_ok()
    }

    /// Removes a key, and returns its value.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let Ok(at) = self.search(key) else { return None };
        let block = &mut self.blocks[at.block];
        let (_, value) = block.remove(at.offset);
        if block.is_empty() {
            self.blocks.remove(at.block);
        }
        self.len -= 1;
        Some(value)
    }

    /// Returns the position of a key, or else the position at which to insert it.
    fn search<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Position, Position>
    where
        K: Borrow<Q>,
    {
        let [earlier @ .., last] = self.blocks.as_slice() else { return Err(Position { block: 0, offset: 0 }) };
        // Keys often arrive in ascending order.
        if last[last.len() - 1].0.borrow().cmp(key) == Ordering::Less {
            return Err(Position { block: earlier.len(), offset: last.len() });
        }

        let (Ok(block) | Err(block)) = bisect(earlier, |block| block[block.len() - 1].0.borrow().cmp(key));
        match bisect(&self.blocks[block], |entry| entry.0.borrow().cmp(key)) {
            Ok(offset) => Ok(Position { block, offset }),
            Err(offset) => Err(Position { block, offset }),
        }
    }

    #[inline]
    fn at_mut(&mut self, at: Position) -> &mut (K, V) {
        &mut self.blocks[at.block][at.offset]
    }

    // A copy in every caller would cost more build time than the call costs at run time.
    #[inline(never)]
    fn insert_at(&mut self, mut at: Position, entry: (K, V)) -> &mut V {
        let count = self.blocks.len();
        if count == 0 {
            self.blocks.insert(0, Vec::new());
        }

        // The blocks of a very large map are longer, because a split moves the list of blocks.
        let block = &mut self.blocks[at.block];
        if block.len() >= BLOCK_LEN.max(count / BLOCK_LEN) {
            // A key at the end starts a new block, so ascending keys leave full blocks behind.
            let split = if at.offset == block.len() { at.offset } else { block.len() / 2 };
            let upper = block.split_off(split);
            self.blocks.insert(at.block + 1, upper);
            if at.offset >= split {
                at = Position { block: at.block + 1, offset: at.offset - split };
            }
        }

        self.len += 1;
        &mut self.blocks[at.block].insert_mut(at.offset, entry).1
    }
}

impl<K: Ord, V> SortedMap<K, V> {
    /// Sets the value of a key, and returns the previous value.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.search(&key) {
            Ok(at) => Some(mem::replace(&mut self.at_mut(at).1, value)),
            Err(at) => {
                self.insert_at(at, (key, value));
                None
            }
        }
    }

    /// Looks up a key in order to change or insert its value.
    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        Entry { found: self.search(&key), map: self, key }
    }

    /// Inserts an entry. Unlike `insert`, it also replaces an equal key.
    pub(crate) fn replace(&mut self, entry: (K, V)) {
        match self.search(&entry.0) {
            Ok(at) => *self.at_mut(at) = entry,
            Err(at) => _ = self.insert_at(at, entry),
        }
    }
}

/// A binary search. The standard one avoids branches, which is slower for keys behind a pointer.
#[inline]
fn bisect<T>(items: &[T], compare: impl Fn(&T) -> Ordering) -> Result<usize, usize> {
    let mut low = 0;
    let mut high = items.len();
    while low < high {
        let middle = low + (high - low) / 2;
        match compare(&items[middle]) {
            Ordering::Less => low = middle + 1,
            Ordering::Equal => return Ok(middle),
            Ordering::Greater => high = middle,
        }
    }
    Err(low)
}

/// The place of a key in a [`SortedMap`], which may be vacant.
pub struct Entry<'m, K, V> {
    map: &'m mut SortedMap<K, V>,
    key: K,
    found: Result<Position, Position>,
}

impl<'m, K, V> Entry<'m, K, V> {
    /// Returns the key's value. A new key gets the result of `create`.
    pub fn or_insert_with(self, create: impl FnOnce() -> V) -> &'m mut V {
        match self.found {
            Ok(at) => &mut self.map.at_mut(at).1,
            Err(at) => self.map.insert_at(at, (self.key, create())),
        }
    }

    /// Returns the key's value. A new key gets `value`.
    pub fn or_insert(self, value: V) -> &'m mut V {
        self.or_insert_with(|| value)
    }

    /// Returns the key's value. A new key gets the default value.
    pub fn or_default(self) -> &'m mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }

    /// Changes the key's value if it has one.
    pub fn and_modify(self, change: impl FnOnce(&mut V)) -> Self {
        if let Ok(at) = self.found {
            change(&mut self.map.at_mut(at).1);
        }
        self
    }
}

impl<K, V> Default for SortedMap<K, V> {
    fn default() -> Self {
        SortedMap::new()
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SortedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self).finish()
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for SortedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.iter().eq(other)
    }
}

impl<K: Eq, V: Eq> Eq for SortedMap<K, V> {}

impl<K: Borrow<Q>, Q: Ord + ?Sized, V> Index<&Q> for SortedMap<K, V> {
    type Output = V;

    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the map contains the key")
    }
}

impl<K: Ord, V> Extend<(K, V)> for SortedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

/// If keys are equal, the last entry wins.
impl<K: Ord, V> FromIterator<(K, V)> for SortedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = SortedMap::new();
        for entry in entries {
            map.replace(entry);
        }
        map
    }
}

/// The entries of a [`SortedMap`]. The iterators avoid `Flatten`, which compiles to much more code.
pub struct Iter<'m, K, V> {
    current: &'m [(K, V)],
    blocks: &'m [Vec<(K, V)>],
}

impl<K, V> Clone for Iter<'_, K, V> {
    fn clone(&self) -> Self {
        Iter { current: self.current, blocks: self.blocks }
    }
}

impl<'m, K, V> Iterator for Iter<'m, K, V> {
    type Item = (&'m K, &'m V);

    fn next(&mut self) -> Option<Self::Item> {
        if self.current.is_empty() {
            self.current = self.blocks.split_off_first()?;
        }
        let (key, value) = self.current.split_off_first()?;
        Some((key, value))
    }
}

impl<'m, K, V> IntoIterator for &'m SortedMap<K, V> {
    type Item = (&'m K, &'m V);
    type IntoIter = Iter<'m, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

/// The entries of a [`SortedMap`], with mutable values.
pub struct IterMut<'m, K, V> {
    current: slice::IterMut<'m, (K, V)>,
    blocks: slice::IterMut<'m, Vec<(K, V)>>,
}

impl<'m, K, V> Iterator for IterMut<'m, K, V> {
    type Item = (&'m K, &'m mut V);

    fn next(&mut self) -> Option<Self::Item> {
        if self.current.len() == 0 {
            self.current = self.blocks.next()?.iter_mut();
        }
        let (key, value) = self.current.next()?;
        Some((key, value))
    }
}

impl<'m, K, V> IntoIterator for &'m mut SortedMap<K, V> {
    type Item = (&'m K, &'m mut V);
    type IntoIter = IterMut<'m, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter_mut()
    }
}

/// The entries of a consumed [`SortedMap`].
pub struct IntoIter<K, V> {
    current: vec::IntoIter<(K, V)>,
    blocks: vec::IntoIter<Vec<(K, V)>>,
}

impl<K, V> Iterator for IntoIter<K, V> {
    type Item = (K, V);

    fn next(&mut self) -> Option<(K, V)> {
        if self.current.as_slice().is_empty() {
            self.current = self.blocks.next()?.into_iter();
        }
        self.current.next()
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = IntoIter<K, V>;

    fn into_iter(self) -> Self::IntoIter {
        IntoIter { current: vec::IntoIter::default(), blocks: self.blocks.into_iter() }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

    use super::{BLOCK_LEN, SortedMap};

    #[test]
    fn random_operations_agree_with_the_standard_map() {
        for keys in [1, 3, 100, 2_000] {
            let mut map = SortedMap::new();
            let mut expected = BTreeMap::new();
            for step in 0..20_000_u64 {
                let random = BuildHasherDefault::<DefaultHasher>::new().hash_one(step);
                let key = (random >> 8) % keys;
                match random % 5 {
                    0 => assert_eq!(map.insert(key, step), expected.insert(key, step)),
                    1 => assert_eq!(map.remove(&key), expected.remove(&key)),
                    2 => assert_eq!(map.get(&key), expected.get(&key)),
                    3 => assert_eq!(map.get_mut(&key), expected.get_mut(&key)),
                    _ => assert_eq!(
                        map.entry(key).and_modify(|value| *value += 1).or_insert(step),
                        expected.entry(key).and_modify(|value| *value += 1).or_insert(step)
                    ),
                }
                if step % 3_000 == 0 {
                    assert!(map.iter().eq(&expected));
                    map.retain(|other, _| other.abs_diff(key) > keys / 4);
                    expected.retain(|other, _| other.abs_diff(key) > keys / 4);
                }
                assert_eq!(map.len(), expected.len());
                assert_eq!(map.first_key_value(), expected.first_key_value());
                assert_eq!(map.last_key_value(), expected.last_key_value());
            }
            assert_eq!(format!("{map:?}"), format!("{expected:?}"));
            assert!(map.iter_mut().eq(&mut expected));
            assert!(map.into_iter().eq(expected));
        }
    }

    #[test]
    fn equality_does_not_depend_on_the_blocks() {
        let entries = (0..10 * BLOCK_LEN).map(|key| (key, key));
        let ascending: SortedMap<_, _> = entries.clone().collect();
        let mut descending: SortedMap<_, _> = entries.rev().collect();
        assert_eq!(ascending.blocks.len(), 10);
        assert!(descending.blocks.len() > 10);
        assert_eq!(ascending, descending);

        descending.insert(0, 1);
        assert_ne!(ascending, descending);
        assert!(ascending.keys().all(|key| descending.remove(key).is_some()));
        assert!(descending.blocks.is_empty());
    }

    #[test]
    fn collecting_retains_the_last_value_of_a_key() {
        let map = SortedMap::from_iter([(2, 'a'), (1, 'b'), (2, 'c')]);
        assert_eq!(String::from_iter(map.values()), "bc");
    }
}
