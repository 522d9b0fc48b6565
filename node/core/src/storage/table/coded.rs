//! The coded symbols of a table, which rateless set reconciliation compares.
//!
//! [`crate::storage::symbols`] defines symbols and buckets. The symbols of several ranges are the
//! sums of each range's symbols, so one exchange can cover many ranges. The symbols exist only in
//! memory.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use super::{LeafItem, OwnedRange, Record, Table, owned_range_at};
use crate::common::hash::Digest;
use crate::ring::{RangeId, Token};
use crate::storage::symbols::{Summary, Symbol, SymbolPrefix, capacity_for, tokens_of};

impl OwnedRange {
    /// Replaces a digest in the range's symbols, unless `capacity` is 0. The first change allocates
    /// the symbols.
    pub(super) fn change_symbols(
        &mut self,
        capacity: usize,
        token: Token,
        before: Option<&Digest>,
        after: Option<&Digest>,
    ) {
        if capacity > 0 {
            self.symbols.get_or_insert_with(|| Box::new(SymbolPrefix::new(capacity))).change(token, before, after);
        }
    }
}

impl<V: Record> Table<V> {
    /// Computes the coded symbols of the records, and updates them on every later change.
    /// Anti-entropy uses rateless set reconciliation between two tables that have symbols.
    ///
    /// `vnodes` is the number of ring tokens per node. It determines the number of symbols per
    /// range and must be equal on all replicas.
    pub fn enable_symbols(&mut self, vnodes: u16) {
        self.symbol_capacity = capacity_for(vnodes);
        for range in self.ranges.values_mut() {
            range.symbols = None;
        }
        for (sort_key, stored) in &self.data {
            let token = Token(sort_key.token);
            let range = owned_range_at(&mut self.ranges, token);
            range.change_symbols(self.symbol_capacity, token, None, Some(&stored.digest));
        }
    }

    /// Returns the number of symbols per range, or 0 if the table has no symbols.
    pub(crate) fn symbol_capacity(&self) -> usize {
        self.symbol_capacity
    }

    /// Returns the summary of the records in `ranges`.
    pub(crate) fn summary(&self, ranges: &[RangeId]) -> Summary {
        self.prefixes(ranges).map(SymbolPrefix::summary).fold(Summary::default(), Summary::plus)
    }

    /// Returns the symbols of `ranges` at `indexes`, which must be below the capacity.
    pub(crate) fn symbols(&self, ranges: &[RangeId], indexes: impl Iterator<Item = usize> + Clone) -> Vec<Symbol> {
        let mut sums = vec![Symbol::ZERO; indexes.clone().count()];
        for prefix in self.prefixes(ranges) {
            for (sum, index) in sums.iter_mut().zip(indexes.clone()) {
                *sum = sum.plus(prefix.symbol(index));
            }
        }
        sums
    }

    /// Returns the entries of `bucket` that lie in the sorted `ranges`. A bucket can span the
    /// boundary between two ranges.
    pub(crate) fn bucket<'a>(&'a self, ranges: &'a [RangeId], bucket: u32) -> impl Iterator<Item = LeafItem<'a, V>> {
        let items = self.piece(tokens_of(bucket), None).map(|(sort_key, stored)| LeafItem {
            token: Token(sort_key.token),
            key: &sort_key.key,
            version: &stored.version,
            digest: stored.digest,
        });
        items.filter(|item| self.is_in_ranges(ranges, item.token))
    }

    /// Returns whether `token` lies in one of the sorted, owned `ranges`.
    pub(crate) fn is_in_ranges(&self, ranges: &[RangeId], token: Token) -> bool {
        self.range_of(token).is_some_and(|range| ranges.binary_search(&range.id()).is_ok())
    }

    /// Returns the symbols of those `ranges` that have ever held a record.
    fn prefixes<'a>(&'a self, ranges: &'a [RangeId]) -> impl Iterator<Item = &'a SymbolPrefix> {
        ranges.iter().filter_map(|range| self.ranges.get(&range.0)?.symbols.as_deref())
    }
}
