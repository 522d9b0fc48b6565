//! Finds the period in which a counter went wrong.
//!
//! A concurrent add can hide a lost one, so a read within its bounds does not show that the counter was right. A read
//! counts as right only if it has every acknowledged add that it could have seen.

use super::Located;
use super::operations::{Access, between};
use crate::record::Span;

/// The sums of some amounts up to each time.
struct Totals(Vec<(u64, i128)>);

impl Totals {
    fn new(amounts: impl Iterator<Item = (u64, i64)>) -> Totals {
        let mut totals = Vec::from_iter(amounts.map(|(time, amount)| (time, i128::from(amount))));
        totals.sort_unstable();
        for position in 1..totals.len() {
            totals[position].1 += totals[position - 1].1;
        }
        Totals(totals)
    }

    fn before(&self, time: u64) -> i128 {
        self.0[..self.0.partition_point(|(at, _)| *at < time)].last().map_or(0, |(_, total)| *total)
    }
}

/// Locates the violation that the read `wrong` shows, given all operations on its key.
pub(super) fn locate(key: &str, all: &[Access<'_>], wrong: &Span<'_>) -> Option<Located> {
    let adds = || all.iter().filter(|add| add.is_change()).filter_map(|add| Some((add.span, add.amount?)));
    let acknowledged = || adds().filter(|(add, _)| add.is_ok());
    let begun = Totals::new(acknowledged().map(|(add, amount)| (add.time.start, amount)));
    let ended = Totals::new(acknowledged().map(|(add, amount)| (add.time.end, amount)));
    let possible = Totals::new(adds().map(|(add, amount)| (add.time.start, amount)));
    let total = |read: &Access<'_>| i128::from(read.amount.unwrap_or(0));
    let wrong = all.iter().find(|read| read.span.index == wrong.index && read.is_result())?;

    let only_grows = adds().all(|(_, amount)| amount >= 0);
    let is_too_low = |read: &Access<'_>| total(read) < ended.before(read.span.time.start);
    let is_right = |read: &Access<'_>| match only_grows {
        true if is_too_low(wrong) => total(read) >= begun.before(read.span.time.end),
        true => total(read) <= possible.before(read.span.time.start),
        false => total(read) == ended.before(read.span.time.start),
    };
    let reads = || all.iter().filter(|read| read.is_result());
    let right = reads().rfind(|read| read.span.time.end <= wrong.span.time.start && is_right(read));
    let right = right.or_else(|| all.iter().find(|add| add.is_change()))?.span;
    let is_first = |read: &&Access<'_>| only_grows && read.span.time.start >= right.time.end && is_too_low(read);
    let first = reads().find(is_first).filter(|read| read.span.time.start < wrong.span.time.start).unwrap_or(wrong);
    (right.time.start <= first.span.time.start).then(|| between(key, right, first.span))
}
