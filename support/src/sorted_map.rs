//! An ordered map that compiles to little code.
//!
//! The compiler generates about 5,000 lines of LLVM IR for each type of `BTreeMap`, and a complete
//! sort for each `collect` into one. Hearsay has hundreds of map types. [`SortedMap`] has the same
//! methods and the same order, but it is only a list of entries. A [`KeyOrder`], which is not generic,
//! sorts their indexes.
//!
//! A lookup takes O(log n) indirect comparisons. An insertion or a removal also moves one block of
//! indexes, which is O(√n) with a small constant. Use `BTreeMap` in public types and for range queries,
//! and `BTreeMap` or a hash table in inner loops.

use std::borrow::Borrow;
use std::ops::Index;
use std::{fmt, mem, slice, vec};

use crate::key_order::{Indexes, KeyOrder, Position};
use crate::sort::permute;

/// A map that iterates in the order of its keys.
#[derive(Clone)]
pub struct SortedMap<K, V> {
    entries: Vec<(K, V)>,
    order: KeyOrder,
}

impl<K, V> SortedMap<K, V> {
    /// Creates an empty map without allocating.
    pub const fn new() -> Self {
        SortedMap { entries: Vec::new(), order: KeyOrder::new() }
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns true if the map has no entries.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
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
        let (key, value) = &self.entries[self.order.last()?];
        Some((key, value))
    }

    /// Iterates over the entries.
    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter { entries: &self.entries, indexes: self.order.indexes() }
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
        self.sort_entries();
        IterMut(self.entries.iter_mut())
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
        self.sort_entries();
        let len = self.entries.len();
        self.entries.retain_mut(|(key, value)| is_wanted(key, value));
        if self.entries.len() < len {
            self.order = KeyOrder::of_sorted(self.entries.len());
        }
    }

    /// Returns the value of a key.
    #[inline]
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let Ok(index) = self.search(key) else { return None };
        Some(&self.entries[index].1)
    }

    /// Returns the mutable value of a key.
    #[inline]
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let Ok(index) = self.search(key) else { return None };
        Some(&mut self.entries[index].1)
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
        let index = self.order.remove(&|index| self.entries[index].0.borrow().cmp(key))?;
        // The last entry moves into the gap.
        let moved: &Q = self.entries[self.entries.len() - 1].0.borrow();
        self.order.renumber(&|index| self.entries[index].0.borrow().cmp(moved), index);
        Some(self.entries.swap_remove(index).1)
    }

    /// Returns the index of a key's entry, or else the position at which to insert it.
    fn search<Q: Ord + ?Sized>(&self, key: &Q) -> Result<usize, Position>
    where
        K: Borrow<Q>,
    {
        self.order.find(&|index| self.entries[index].0.borrow().cmp(key))
    }

    // A copy in every caller would cost more build time than the call costs at run time.
    #[inline(never)]
    fn insert_at(&mut self, at: Position, entry: (K, V)) -> &mut V {
        self.order.insert(at, self.entries.len());
        &mut self.entries.push_mut(entry).1
    }

    /// Moves the entries into the order of their keys.
    fn sort_entries(&mut self) {
        let permutation = self.order.permutation();
        if !permutation.is_empty() {
            permute(&mut self.entries, permutation);
            self.order = KeyOrder::of_sorted(self.entries.len());
        }
    }
}

impl<K: Ord, V> SortedMap<K, V> {
    /// Sets the value of a key, and returns the previous value.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.search(&key) {
            Ok(index) => Some(mem::replace(&mut self.entries[index].1, value)),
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
            Ok(index) => self.entries[index] = entry,
            Err(at) => _ = self.insert_at(at, entry),
        }
    }
}

/// The place of a key in a [`SortedMap`], which may be vacant.
pub struct Entry<'m, K, V> {
    map: &'m mut SortedMap<K, V>,
    key: K,
    found: Result<usize, Position>,
}

impl<'m, K, V> Entry<'m, K, V> {
    /// Returns the key's value. A new key gets the result of `create`.
    pub fn or_insert_with(self, create: impl FnOnce() -> V) -> &'m mut V {
        match self.found {
            Ok(index) => &mut self.map.entries[index].1,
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
        if let Ok(index) = self.found {
            change(&mut self.map.entries[index].1);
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
        self.len() == other.len() && self.iter().eq(other)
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

/// The entries of a [`SortedMap`].
pub struct Iter<'m, K, V> {
    entries: &'m [(K, V)],
    indexes: Indexes<'m>,
}

impl<K, V> Clone for Iter<'_, K, V> {
    fn clone(&self) -> Self {
        Iter { entries: self.entries, indexes: self.indexes.clone() }
    }
}

impl<'m, K, V> Iterator for Iter<'m, K, V> {
    type Item = (&'m K, &'m V);

    fn next(&mut self) -> Option<Self::Item> {
        let (key, value) = &self.entries[self.indexes.next()?];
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
pub struct IterMut<'m, K, V>(slice::IterMut<'m, (K, V)>);

impl<'m, K, V> Iterator for IterMut<'m, K, V> {
    type Item = (&'m K, &'m mut V);

    fn next(&mut self) -> Option<Self::Item> {
        let (key, value) = self.0.next()?;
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

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = vec::IntoIter<(K, V)>;

    fn into_iter(mut self) -> Self::IntoIter {
        self.sort_entries();
        self.entries.into_iter()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

    use super::SortedMap;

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
                if step % 700 == 0 {
                    assert!(map.iter_mut().eq(&mut expected));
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
            assert!(map.into_iter().eq(expected));
        }
    }

    #[test]
    fn equality_does_not_depend_on_the_order_of_insertion() {
        let entries = (0..1_000).map(|key| (key, key));
        let ascending: SortedMap<_, _> = entries.clone().collect();
        let mut descending: SortedMap<_, _> = entries.rev().collect();
        assert_eq!(ascending, descending);

        descending.insert(0, 1);
        assert_ne!(ascending, descending);
        assert!(ascending.keys().all(|key| descending.remove(key).is_some()));
        assert_eq!(descending.iter().next(), None);
    }

    #[test]
    fn collecting_retains_the_last_value_of_a_key() {
        let map = SortedMap::from_iter([(2, 'a'), (1, 'b'), (2, 'c')]);
        assert_eq!(String::from_iter(map.values()), "bc");
    }
}
