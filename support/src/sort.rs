//! Stable sorts that share one copy of the sorting algorithm.
//!
//! Each call of `sort_by` or `sort_by_key` compiles its own copy of the standard sort, which is about
//! 2,500 lines of LLVM IR. These methods sort the indexes of the items in a function that is not
//! generic, and then move the items into that order.

use std::cmp::Ordering;

/// Sorts of a slice. Items that compare equal stay in their original order.
pub trait OrderBy<T> {
    /// Sorts like `sort_by`. Each comparison is an indirect call.
    fn order_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Sorts like `sort_by_key`. Each comparison is an indirect call.
    fn order_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.order_by(|a, b| key(a).cmp(&key(b)));
    }

    /// Sorts like `sort_by_cached_key`. Prefer this method for long slices.
    fn order_by_number(&mut self, number: impl FnMut(&T) -> u64);

    /// Sorts like [`order_by_number`](Self::order_by_number). The second number breaks ties.
    fn order_by_pair(&mut self, pair: impl FnMut(&T) -> (u64, u64));
}

impl<T> OrderBy<T> for [T] {
    fn order_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let order = order_of_indexes(self.len(), &mut |a, b| compare(&self[a], &self[b]));
        permute(self, order);
    }

    fn order_by_number(&mut self, mut number: impl FnMut(&T) -> u64) {
        let order = order_of_numbers(self.len(), &mut |at| number(&self[at]));
        permute(self, order);
    }

    fn order_by_pair(&mut self, mut pair: impl FnMut(&T) -> (u64, u64)) {
        let order = order_of_pairs(self.len(), &mut |at| pair(&self[at]));
        permute(self, order);
    }
}

/// Returns the indexes in sorted order, or nothing if no item has to move.
fn order_of_indexes(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    if (1..len).all(|at| compare(at - 1, at).is_le()) {
        return Vec::new();
    }
    let mut order: Vec<usize> = (0..len).collect();
    order.sort_by(|a, b| compare(*a, *b));
    order
}

/// Returns the indexes in the order of their numbers, or nothing if no item has to move.
fn order_of_numbers(len: usize, number: &mut dyn FnMut(usize) -> u64) -> Vec<usize> {
    order_of_keys(len, number)
}

fn order_of_pairs(len: usize, pair: &mut dyn FnMut(usize) -> (u64, u64)) -> Vec<usize> {
    order_of_keys(len, pair)
}

fn order_of_keys<K: Ord + Copy>(len: usize, key: &mut dyn FnMut(usize) -> K) -> Vec<usize> {
    if len < 2 || (0..len).map(&mut *key).is_sorted() {
        return Vec::new();
    }
    let mut keyed: Vec<(K, usize)> = (0..len).map(|at| (key(at), at)).collect();
    keyed.sort_by_key(|(key, _)| *key);
    keyed.into_iter().map(|(_, at)| at).collect()
}

/// Moves the item at `order[at]` to `at`, one cycle of the permutation at a time.
pub(crate) fn permute<T>(items: &mut [T], mut order: Vec<usize>) {
    for start in 0..order.len() {
        let mut at = start;
        loop {
            let from = std::mem::replace(&mut order[at], at);
            if from == start {
                break;
            }
            items.swap(at, from);
            at = from;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::OrderBy;

    #[test]
    fn every_short_list_is_sorted_stably() {
        for len in 0..=6 {
            for digits in 0..4_u64.pow(len) {
                let items: Vec<(u64, u32)> = (0..len).map(|at| (digits >> (2 * at) & 3, at)).collect();
                let mut expected = items.clone();
                expected.sort_unstable();

                let mut by_key = items.clone();
                by_key.order_by_key(|item| item.0);
                assert_eq!(by_key, expected);

                let mut by_pair = items.clone();
                by_pair.order_by_pair(|item| (item.0 / 2, item.0 % 2));
                assert_eq!(by_pair, expected);

                let mut by_number = items;
                by_number.order_by_number(|item| item.0);
                assert_eq!(by_number, expected);
            }
        }
    }
}
