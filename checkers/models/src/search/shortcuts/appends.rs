//! Decides whether an append-only list or string is linearizable, without a search. This is
//! possible when the reads reveal the order of the appends. Lists are encoded as strings, and a
//! *part* is the string that one append added.
//!
//! An append-only value only grows, so every read is a prefix of every longer read. If the longest
//! read can be split into appended parts in exactly one way (`a1` and `a10` can make this
//! ambiguous), it gives the order of the appends. Each shorter read gives its own position in that
//! order. Appends that are missing from the longest read come after all reads. It remains to check
//! this order against real time ([`crate::search::shortcuts::known_order`]).
//!
//! If a put replaces the value, the order is unknown. Then only violations that hold for every
//! order are reported: a read that contains data that was never written, or that lacks an
//! acknowledged append that no put can have replaced. The search decides the remaining cases.
//!
//! Ambiguous splits never cause a violation, because the fallback reasons only about substrings and
//! lengths. This module does not determine which of two equal appends a read contains.

use std::collections::{BTreeMap, BTreeSet};

use super::known_order::{Decided, Placed, contradiction};
use crate::search::frontier::Called;
use crate::search::specs::append::AppendCall;
use crate::verdict::budget::Budget;
use crate::verdict::kind::Kind;
use hearsay_history::util::text;

/// The units of work between deadline checks.
const WORK_PER_BUDGET_CHECK: u64 = 1 << 14;
/// The maximum number of bytes to scan when reads are examined one by one.
const SCANNED_BYTES_MAX: u64 = 200_000_000;

/// The call index and the result of a successful read.
type IndexedRead<'c> = (usize, &'c str);

/// Decides the object if that is possible without a search. `show` formats a part of the value.
pub(crate) fn decide(calls: &[Called<AppendCall>], show: &dyn Fn(&str) -> String, budget: &Budget) -> Decided {
    let reads = calls.iter().enumerate().filter(|(_, call)| call.ended.is_some() && !call.optional);
    let reads: Vec<IndexedRead<'_>> = reads
        .filter_map(|(at, call)| if let AppendCall::Get(text) = &call.call { Some((at, &**text)) } else { None })
        .collect();
    let Some(last_end) = reads.iter().filter_map(|(at, _)| calls[*at].ended).max() else {
        // Without reads, every order is valid.
        return Decided::Holds;
    };
    let mut work = Work { done: 0, last_checked: 0, budget };
    let parts = Parts::new(calls);
    let appended = Appended { calls, reads, parts, show };
    let is_put = |call: &Called<AppendCall>| matches!(call.call, AppendCall::Put(_)) && call.began <= last_end;
    let decided = if calls.iter().any(is_put) {
        appended.check_each_read(&mut work)
    } else {
        appended.decide_by_order(&mut work)
    };
    decided.unwrap_or(Decided::Open)
}

/// Counts work and periodically checks the deadline.
struct Work<'b> {
    done: u64,
    last_checked: u64,
    budget: &'b Budget,
}

impl Work<'_> {
    /// Adds work, and returns `None` if the deadline has passed.
    fn spend(&mut self, work: u64) -> Option<()> {
        self.done += work;
        if self.done - self.last_checked < WORK_PER_BUDGET_CHECK {
            return Some(());
        }
        self.last_checked = self.done;
        (!self.budget.is_over()).then_some(())
    }
}

/// The appended strings.
struct Parts<'c> {
    /// The indices of the calls that appended each string.
    calls: BTreeMap<&'c str, Vec<usize>>,
    /// The distinct lengths of the strings, in bytes.
    lengths: Vec<usize>,
}

/// The ways to split a string into appended parts, computed by dynamic programming.
struct Parsed {
    /// The number of ways to split the prefix that ends at each offset, capped at 2.
    split_counts: Vec<u8>,
    /// The start of the last part that ends at each offset.
    from: Vec<u32>,
}

impl<'c> Parts<'c> {
    fn new(calls: &'c [Called<AppendCall>]) -> Parts<'c> {
        let mut calls_by_text: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for (at, call) in calls.iter().enumerate() {
            if let AppendCall::Append(text) = &call.call
                && !text.is_empty()
            {
                calls_by_text.entry(text).or_default().push(at);
            }
        }
        let mut lengths: Vec<usize> = calls_by_text.keys().map(|text| text.len()).collect();
        lengths.sort_unstable();
        lengths.dedup();
        Parts { calls: calls_by_text, lengths }
    }

    /// Splits `text` into appended parts, starting at any of the offsets in `starts`. Returns
    /// `None` if the deadline passes.
    fn parse(&self, text: &str, starts: &[usize], work: &mut Work<'_>) -> Option<Parsed> {
        let mut parsed = Parsed { split_counts: vec![0; text.len() + 1], from: vec![0; text.len() + 1] };
        for start in starts {
            parsed.split_counts[*start] = 1;
        }
        for from in 0..text.len() {
            if parsed.split_counts[from] == 0 {
                continue;
            }
            work.spend(1 + self.lengths.len() as u64)?;
            for length in &self.lengths {
                let Some(part) = text.get(from..from + length) else { continue };
                if self.calls.contains_key(part) {
                    parsed.split_counts[from + length] =
                        (parsed.split_counts[from + length] + parsed.split_counts[from]).min(2);
                    parsed.from[from + length] = from as u32;
                }
            }
        }
        Some(parsed)
    }
}

impl Parsed {
    /// Returns the length of the longest prefix that can be split.
    fn farthest(&self) -> usize {
        self.split_counts.iter().rposition(|split_counts| *split_counts > 0).unwrap_or(0)
    }

    /// Returns the end offset of each part, if the split is unique.
    fn ends(&self) -> Option<Vec<usize>> {
        let mut at = self.split_counts.len() - 1;
        if self.split_counts[at] != 1 {
            return None;
        }
        let mut ends = Vec::new();
        while at > 0 {
            ends.push(at);
            at = self.from[at] as usize;
        }
        ends.reverse();
        Some(ends)
    }
}

/// The calls on one appendable object, indexed for checking.
struct Appended<'c, 's> {
    calls: &'c [Called<AppendCall>],
    reads: Vec<IndexedRead<'c>>,
    parts: Parts<'c>,
    show: &'s dyn Fn(&str) -> String,
}

impl Appended<'_, '_> {
    /// Returns the time by which a call must have taken effect, or `u64::MAX` if it need not.
    fn ended(&self, call: usize) -> u64 {
        match self.calls[call].ended {
            Some(ended) if !self.calls[call].optional => ended,
            _ => u64::MAX,
        }
    }

    /// Decides an object that has no puts, using the order in the longest read.
    fn decide_by_order(&self, work: &mut Work<'_>) -> Option<Decided> {
        let longest = *self.reads.iter().rev().max_by_key(|(_, text)| text.len())?;
        let parsed = self.parts.parse(longest.1, &[0], work)?;
        if let Some(violation) = self.thin_air(longest, &parsed) {
            return Some(violation);
        }

        for read in &self.reads {
            work.spend(1 + read.1.len() as u64 / 64)?;
            if !longest.1.starts_with(read.1) {
                return self.explain_divergent_reads(*read, longest, work);
            }
            // This read is a prefix of the longest read, but it ends in the middle of a part.
            if parsed.split_counts[read.1.len()] == 0 {
                let parsed = self.parts.parse(read.1, &[0], work)?;
                return self.thin_air(*read, &parsed);
            }
        }

        let Some(ends) = parsed.ends() else { return self.check_contents_and_lengths(work) };
        let texts: Vec<&str> =
            std::iter::once(0).chain(ends.iter().copied()).zip(&ends).map(|(from, to)| &longest.1[from..*to]).collect();

        // Match equal appends in order of completion. Success gives a valid order, but failure
        // proves nothing, because another matching may work.
        let mut unmatched: BTreeMap<&str, std::vec::IntoIter<usize>> = BTreeMap::new();
        let mut is_unambiguous = true;
        let mut all: Vec<Placed> = Vec::with_capacity(self.calls.len());
        // The nth append gets position `2 * n`, and a read that ends with it gets `2 * n + 1`.
        let change = |place: usize, call: usize| Placed {
            place: 2 * place as u64,
            is_read: false,
            began: self.calls[call].began,
            ended: self.ended(call),
            call,
        };
        for (at, text) in (1..).zip(&texts) {
            let appends = unmatched.entry(text).or_insert_with(|| {
                let mut calls = self.parts.calls[text].clone();
                calls.sort_by_cached_key(|call| (self.ended(*call), *call as u64));
                calls.into_iter()
            });
            let Some(call) = appends.next() else {
                return Some(self.duplicate_violation(text, ends[at - 1]));
            };
            is_unambiguous &= self.parts.calls[text].len() == 1;
            all.push(change(at, call));
        }

        // Acknowledged appends that no read contains come after all reads.
        for (text, calls) in &self.parts.calls {
            let unseen: Vec<usize> = unmatched.remove(text).map_or_else(|| calls.clone(), Iterator::collect);
            all.extend(
                unseen.into_iter().map(|call| change(texts.len() + 1, call)).filter(|call| call.ended != u64::MAX),
            );
        }

        for (at, text) in &self.reads {
            let place = match ends.binary_search(&text.len()) {
                _ if text.is_empty() => 0,
                Ok(end) => end + 1,
                Err(_) => {
                    let sentence =
                        "The longer result extends the shorter result with data that no sequence of appends produces.";
                    return Some(Decided::violated(Kind::Contradiction, vec![*at, longest.0], sentence));
                }
            };
            let Called { began, ended, .. } = self.calls[*at];
            all.push(Placed { place: 2 * place as u64 + 1, is_read: true, began, ended: ended?, call: *at });
        }

        let Some((early, late)) = contradiction(&mut all) else { return Some(Decided::Holds) };
        if !is_unambiguous {
            return self.check_contents_and_lengths(work);
        }
        Some(self.explain_inversion(early, late, 2 * (texts.len() as u64 + 1)))
    }

    /// Explains why `late`, which is ordered after `early`, cannot have completed before `early`
    /// started. `unseen` is the position of appends that no read contains.
    fn explain_inversion(&self, early: Placed, late: Placed, unseen: u64) -> Decided {
        let is_lost = late.place == unseen;
        match (early.is_read, late.is_read) {
            (true, false) => Decided::violated(
                if is_lost { Kind::LostAppend } else { Kind::StaleRead },
                vec![late.call, early.call],
                "The append was acknowledged before the read started, but the read does not contain the appended value.",
            ),
            (true, true) => Decided::violated(
                Kind::StaleRead,
                vec![late.call, early.call],
                "The first read completed before the second started, but the second is missing the end of the first result.",
            ),
            (false, true) => Decided::violated(
                Kind::ReadBeforeWrite,
                vec![late.call, early.call],
                "The read contains the appended value, but it completed before the append started.",
            ),
            (false, false) => {
                let shows = self.reads.iter().filter(|(_, text)| text.len() >= self.prefix_length_at(early.place));
                let (shows, _) =
                    shows.min_by_key(|(_, text)| text.len()).expect("a read shows the place of each append");
                Decided::violated(
                    if is_lost { Kind::LostAppend } else { Kind::AppendOrder },
                    vec![late.call, early.call, *shows],
                    "The first append completed before the second started, but the read contains the second value \
                     without the first value before it.",
                )
            }
        }
    }

    /// Returns the length of the shortest prefix that contains the append at position `place`. The
    /// split is recomputed because only one explanation needs it.
    fn prefix_length_at(&self, place: u64) -> usize {
        let longest = self.reads.iter().map(|(_, text)| *text).max_by_key(|text| text.len()).unwrap_or_default();
        let default_budget = Budget::default();
        let parsed = self.parts.parse(longest, &[0], &mut Work { done: 0, last_checked: 0, budget: &default_budget });
        let ends = parsed.and_then(|parsed| parsed.ends()).unwrap_or_default();
        ends.get((place / 2 - 1) as usize).copied().unwrap_or_default()
    }

    /// Returns a violation if the read contains data that no appends produce.
    fn thin_air(&self, indexed_read: IndexedRead<'_>, parsed: &Parsed) -> Option<Decided> {
        let (read, text) = indexed_read;
        if parsed.split_counts[text.len()] > 0 {
            return None;
        }
        let from = parsed.farthest();
        let rest = (self.show)(&text[from..]);
        let after = if from == 0 {
            "The result starts with".to_owned()
        } else {
            "After the appends that can be identified, the result contains".to_owned()
        };
        let sentence = format!("{after} {rest}, which no sequence of appends produces.");
        Some(Decided::violated(Kind::ThinAir, vec![read], sentence))
    }

    /// Reports a string that a read contains more often than it was appended. The surplus copy ends
    /// at offset `end`.
    fn duplicate_violation(&self, text: &str, end: usize) -> Decided {
        let appends = &self.parts.calls[text];
        let (read, _) = self
            .reads
            .iter()
            .filter(|(_, text)| text.len() >= end)
            .min_by_key(|(_, text)| text.len())
            .expect("the longest read is long enough");
        let appended = text::counted(appends.len() as u64, "time");
        let sentence = format!("The read contains {} more often than it was appended: {appended}.", (self.show)(text));
        Decided::violated(
            Kind::Duplicate,
            appends.iter().rev().take(3).rev().chain([read]).copied().collect(),
            sentence,
        )
    }

    /// Returns the clearest violation for two reads of which neither is a prefix of the other.
    fn explain_divergent_reads(
        &self,
        first: IndexedRead<'_>,
        other: IndexedRead<'_>,
        work: &mut Work<'_>,
    ) -> Option<Decided> {
        for read in [first, other] {
            let parsed = self.parts.parse(read.1, &[0], work)?;
            if let Some(violation) = self.thin_air(read, &parsed) {
                return Some(violation);
            }
        }
        let lost_append = [first, other].into_iter().filter_map(|read| self.lost_append(read, 0)).next();
        Some(lost_append.unwrap_or_else(|| {
            let mut reads = [first.0, other.0];
            reads.sort_by_cached_key(|read| (self.ended(*read), *read as u64));
            Decided::violated(
                Kind::Contradiction,
                reads.to_vec(),
                "Neither read is a prefix of the other, which is impossible for an append-only value.",
            )
        }))
    }

    /// Returns a violation if the read lacks an append that was acknowledged before the read
    /// started. Only appends that started at or after `since` count.
    fn lost_append(&self, indexed_read: IndexedRead<'_>, since: u64) -> Option<Decided> {
        let (read, text) = indexed_read;
        if text.len() as u64 * self.parts.calls.len() as u64 > SCANNED_BYTES_MAX {
            return None;
        }
        let began = self.calls[read].began;
        let acknowledged = |call: &usize| self.ended(*call) < began && self.calls[*call].began >= since;
        let missing = self.parts.calls.iter().filter(|(part, _)| !text.contains(**part));
        let missing = missing.filter_map(|(_, calls)| calls.iter().copied().find(acknowledged)).min()?;
        Some(Decided::violated(
            Kind::LostAppend,
            vec![missing, read],
            "The append was acknowledged before the read started, but the read does not contain the appended value.",
        ))
    }

    /// Checks necessary conditions when the split is ambiguous. A read must contain every append
    /// that was acknowledged before it, and be at least as long as those appends together. It must
    /// not be longer than all appends that had started.
    fn check_contents_and_lengths(&self, work: &mut Work<'_>) -> Option<Decided> {
        // The start or completion time of each append with its length. The loop below sorts both
        // lists and turns the lengths into running totals.
        let mut begun: Vec<(u64, u64)> = Vec::new();
        let mut completed: Vec<(u64, u64)> = Vec::new();
        for (text, calls) in &self.parts.calls {
            for call in calls {
                begun.push((self.calls[*call].began, text.len() as u64));
                completed.push((self.ended(*call), text.len() as u64));
            }
        }
        for list in [&mut begun, &mut completed] {
            list.sort_unstable();
            let mut sum = 0;
            for (_, length) in list.iter_mut() {
                sum += *length;
                *length = sum;
            }
        }

        // Returns `count` with the total length of the first `count` appends of a list.
        let up_to = |list: &[(u64, u64)], count: usize| if count == 0 { (0, 0) } else { (count, list[count - 1].1) };
        let mut scanned_bytes = 0;
        for (read, text) in &self.reads {
            let call = &self.calls[*read];
            let before = up_to(&completed, completed.partition_point(|(ended, _)| *ended < call.began));
            let until = up_to(&begun, begun.partition_point(|(began, _)| Some(*began) <= call.ended));
            scanned_bytes += text.len() as u64 * self.parts.calls.len() as u64;
            work.spend(1 + text.len() as u64 * self.parts.calls.len() as u64 / 16)?;
            if scanned_bytes < SCANNED_BYTES_MAX
                && let Some(lost_append) = self.lost_append((*read, text), 0)
            {
                return Some(lost_append);
            }

            let appends = |count: usize| text::counted(count as u64, "append");
            if (text.len() as u64) < before.1 {
                let sentence = format!(
                    "The result is shorter than the combined length of the {} acknowledged before the read started, so an append is missing.",
                    appends(before.0)
                );
                return Some(Decided::violated(Kind::LostAppend, vec![*read], sentence));
            }
            if text.len() as u64 > until.1 {
                let sentence = format!(
                    "The result is longer than the combined length of the {} that started before the read completed, so an append is duplicated.",
                    appends(until.0)
                );
                return Some(Decided::violated(Kind::Duplicate, vec![*read], sentence));
            }
        }
        None
    }

    /// Checks each read in isolation, for objects that have puts.
    fn check_each_read(&self, work: &mut Work<'_>) -> Option<Decided> {
        // The start time, completion time and value of each put.
        let mut puts: Vec<(u64, u64, &str)> = Vec::new();
        for (at, call) in self.calls.iter().enumerate() {
            if let AppendCall::Put(text) = &call.call {
                puts.push((call.began, self.ended(at), text));
            }
        }
        puts.sort_by(Ord::cmp);

        // A running maximum: the latest time at which any put so far may have taken effect.
        let mut until: Vec<u64> = puts.iter().map(|(_, ended, _)| *ended).collect();
        for at in 1..until.len() {
            until[at] = until[at].max(until[at - 1]);
        }

        let texts: BTreeSet<&str> = puts.iter().map(|(_, _, text)| *text).collect();
        let mut scanned_bytes = 0;
        for (read, text) in &self.reads {
            scanned_bytes += text.len() as u64 + texts.len() as u64;
            if scanned_bytes > SCANNED_BYTES_MAX {
                return None;
            }

            let mut starts: Vec<usize> =
                texts.iter().filter(|put| text.starts_with(**put)).map(|put| put.len()).collect();
            starts.push(0);
            let parsed = self.parts.parse(text, &starts, work)?;
            if parsed.split_counts[text.len()] == 0 {
                let sentence = "No put followed by appends produces this result.";
                return Some(Decided::violated(Kind::ThinAir, vec![*read], sentence));
            }

            let call = &self.calls[*read];
            let begun = puts.partition_point(|(began, ..)| Some(*began) <= call.ended);
            // No put can have replaced an append that started at or after this time.
            let since = if begun == 0 { 0 } else { until[begun - 1].saturating_add(1) };
            // Scanning all appends for each read is quadratic, so it is limited to short histories.
            scanned_bytes += (text.len() * self.parts.calls.len()) as u64;
            work.spend(1 + (text.len() * self.parts.calls.len()) as u64 / 16)?;
            if scanned_bytes <= SCANNED_BYTES_MAX
                && since < call.began
                && let Some(lost_append) = self.lost_append((*read, text), since)
            {
                return Some(lost_append);
            }
        }
        None
    }
}
