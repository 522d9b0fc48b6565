//! An ordered set that compiles to little code. It is a [`SortedMap`] without values.

use std::borrow::Borrow;
use std::fmt;

use crate::sorted_map::{self, SortedMap};

/// A set that iterates in ascending order. Its methods behave like those of `BTreeSet`.
#[derive(Clone, PartialEq, Eq)]
pub struct SortedSet<T>(SortedMap<T, ()>);

impl<T> SortedSet<T> {
    /// Creates an empty set without allocating.
    pub const fn new() -> Self {
        SortedSet(SortedMap::new())
    }

    /// The number of items.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns true if the set has no items.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes all items.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// The lowest item.
    pub fn first(&self) -> Option<&T> {
        self.iter().next()
    }

    /// The highest item.
    pub fn last(&self) -> Option<&T> {
        Some(self.0.last_key_value()?.0)
    }

    /// Iterates over the items.
    pub fn iter(&self) -> Items<sorted_map::Iter<'_, T, ()>> {
        Items(self.0.iter())
    }

    /// Visits the items in order, and removes those that `is_wanted` rejects.
    pub fn retain(&mut self, mut is_wanted: impl FnMut(&T) -> bool) {
        self.0.retain(|item, ()| is_wanted(item));
    }

    /// Returns true if the set has the item.
    pub fn contains<Q: Ord + ?Sized>(&self, item: &Q) -> bool
    where
        T: Borrow<Q>,
    {
        self.0.contains_key(item)
    }

    /// Removes an item, and returns true if it was present.
    pub fn remove<Q: Ord + ?Sized>(&mut self, item: &Q) -> bool
    where
        T: Borrow<Q>,
    {
        self.0.remove(item).is_some()
    }
}

impl<T: Ord> SortedSet<T> {
    /// Adds an item, and returns true if it is new.
    pub fn insert(&mut self, item: T) -> bool {
        self.0.insert(item, ()).is_none()
    }

    /// Iterates over the items that are not in `other`.
    pub fn difference<'s>(&'s self, other: &'s Self) -> impl Iterator<Item = &'s T> + Clone {
        self.iter().filter(|item| !other.contains(item))
    }

    /// Returns true if every item is also in `other`.
    pub fn is_subset(&self, other: &Self) -> bool {
        self.difference(other).next().is_none()
    }
}

impl<T> Default for SortedSet<T> {
    fn default() -> Self {
        SortedSet::new()
    }
}

impl<T: fmt::Debug> fmt::Debug for SortedSet<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self).finish()
    }
}

impl<T: Ord> Extend<T> for SortedSet<T> {
    fn extend<I: IntoIterator<Item = T>>(&mut self, items: I) {
        for item in items {
            self.insert(item);
        }
    }
}

impl<'i, T: Ord + Copy> Extend<&'i T> for SortedSet<T> {
    fn extend<I: IntoIterator<Item = &'i T>>(&mut self, items: I) {
        self.extend(items.into_iter().copied());
    }
}

impl<T: Ord> FromIterator<T> for SortedSet<T> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        let mut map = SortedMap::new();
        for item in items {
            map.replace((item, ()));
        }
        SortedSet(map)
    }
}

/// The items of a [`SortedSet`], which are the keys of its map.
#[derive(Clone)]
pub struct Items<I>(I);

impl<T, V, I: Iterator<Item = (T, V)>> Iterator for Items<I> {
    type Item = T;

    fn next(&mut self) -> Option<T> {
        Some(self.0.next()?.0)
    }
}

impl<'s, T> IntoIterator for &'s SortedSet<T> {
    type Item = &'s T;
    type IntoIter = Items<sorted_map::Iter<'s, T, ()>>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<T> IntoIterator for SortedSet<T> {
    type Item = T;
    type IntoIter = Items<std::vec::IntoIter<(T, ())>>;

    fn into_iter(self) -> Self::IntoIter {
        Items(self.0.into_iter())
    }
}

#[cfg(test)]
mod tests {
    use super::SortedSet;

    #[test]
    fn items_are_distinct_and_ordered() {
        let mut set = SortedSet::from_iter([3, 1, 3]);
        assert!(set.insert(2) && !set.insert(2));
        assert_eq!(format!("{set:?}"), "{1, 2, 3}");
        assert_eq!((set.first(), set.last()), (Some(&1), Some(&3)));
        assert!(set.remove(&1) && !set.remove(&1));
        assert_eq!(Vec::from_iter(set), [2, 3]);
    }

    #[test]
    fn a_subset_has_no_difference() {
        let all = SortedSet::from_iter(1..=4);
        let even = SortedSet::from_iter([2, 4]);
        assert!(all.difference(&even).eq(&[1, 3]));
        assert!(even.is_subset(&all) && !all.is_subset(&even));
    }
}
