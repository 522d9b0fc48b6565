//! Lists and texts that are built by appends, decided without a search where the reads themselves show the order.
//!
//! What is only ever appended to grows: each read is the beginning of every longer one. So the longest read shows the order
//! of the appends, if it can be taken apart in one way only (`a1` and `a10` may or may not be told apart), and each shorter
//! read shows its place in that order. What was appended and is not in the longest read comes after all reads. The rest is
//! real time ([`crate::search::shortcuts::known_order`]).
//!
//! Where something else was put in place of the object, the order of what was put is not known. Then only what is wrong
//! whatever that order is counts: a read that holds what nobody appended, or that lacks what was appended and acknowledged
//! before it began and can't have been replaced. The search decides the rest. All conclusions on a text are on its letters,
//! so parts that can't be told apart never make a violation. Left out: which of two equal appends a read holds.

use std::collections::BTreeMap;

use super::known_order::{Decided, Placed, contradiction};
use crate::search::frontier::Called;
use crate::search::specs::append::AppendCall;
use crate::util::text;
use crate::verdict::budget::Budget;

/// Places of texts looked at between two questions whether to stop.
const WORK_PER_QUESTION: u64 = 1 << 14;
/// Letters looked at where reads have to be looked at one by one.
const LETTERS_MAX: u64 = 200_000_000;

/// An ok read: its position, and what it returned.
type ReadOf<'c> = (usize, &'c str);

/// Decides what can be decided without a search. `show` writes a part of the object as the history does.
pub(crate) fn decide(calls: &[Called<AppendCall>], show: &dyn Fn(&str) -> String, budget: &Budget) -> Decided {
    let reads = calls.iter().enumerate().filter(|(_, call)| call.ended.is_some() && !call.optional);
    let reads: Vec<ReadOf<'_>> = reads
        .filter_map(|(at, call)| if let AppendCall::Get(text) = &call.call { Some((at, &**text)) } else { None })
        .collect();
    let Some(last_end) = reads.iter().filter_map(|(at, _)| calls[*at].ended).max() else {
        // Nobody looked, so nothing can be wrong.
        return Decided::Holds;
    };
    let mut work = Work { done: 0, asked: 0, budget };
    let parts = Parts::new(calls);
    let appended = Appended { calls, reads, parts, show };
    let is_put = |call: &Called<AppendCall>| matches!(call.call, AppendCall::Put(_)) && call.began <= last_end;
    let decided = if calls.iter().any(is_put) { appended.locally(&mut work) } else { appended.by_order(&mut work) };
    decided.unwrap_or(Decided::Open)
}

/// Work done, against the budget.
struct Work<'b> {
    done: u64,
    asked: u64,
    budget: &'b Budget,
}

impl Work<'_> {
    /// Counts; `None`: it has to end.
    fn spend(&mut self, work: u64) -> Option<()> {
        self.done += work;
        if self.done - self.asked < WORK_PER_QUESTION {
            return Some(());
        }
        self.asked = self.done;
        (!self.budget.is_over()).then_some(())
    }
}

/// What was appended.
struct Parts<'c> {
    /// The calls that appended it.
    calls: BTreeMap<&'c str, Vec<usize>>,
    /// Different lengths in bytes.
    lengths: Vec<usize>,
}

/// A text taken apart.
struct Parsed {
    /// Of each place in it: in how many ways the text up to there can be taken apart, 2 for more.
    ways: Vec<u8>,
    /// Where the last part before each place begins.
    from: Vec<u32>,
}

impl<'c> Parts<'c> {
    fn new(calls: &'c [Called<AppendCall>]) -> Parts<'c> {
        let mut of: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for (at, call) in calls.iter().enumerate() {
            if let AppendCall::Append(text) = &call.call
                && !text.is_empty()
            {
                of.entry(text).or_default().push(at);
            }
        }
        let mut lengths: Vec<usize> = of.keys().map(|text| text.len()).collect();
        lengths.sort_unstable();
        lengths.dedup();
        Parts { calls: of, lengths }
    }

    /// Takes a text apart that may begin with what ends at any of `starts`. `None`: the budget ended.
    fn parse(&self, text: &str, starts: &[usize], work: &mut Work<'_>) -> Option<Parsed> {
        let mut parsed = Parsed { ways: vec![0; text.len() + 1], from: vec![0; text.len() + 1] };
        starts.iter().for_each(|start| parsed.ways[*start] = 1);
        for from in 0..text.len() {
            if parsed.ways[from] == 0 {
                continue;
            }
            work.spend(1 + self.lengths.len() as u64)?;
            for length in &self.lengths {
                let Some(part) = text.get(from..from + length) else { continue };
                if self.calls.contains_key(part) {
                    parsed.ways[from + length] = (parsed.ways[from + length] + parsed.ways[from]).min(2);
                    parsed.from[from + length] = from as u32;
                }
            }
        }
        Some(parsed)
    }
}

impl Parsed {
    /// The farthest place up to which the text can be taken apart.
    fn farthest(&self) -> usize {
        self.ways.iter().rposition(|ways| *ways > 0).unwrap_or(0)
    }

    /// Where its parts end, from the first on, if there is one way only.
    fn ends(&self) -> Option<Vec<usize>> {
        let mut at = self.ways.len() - 1;
        if self.ways[at] != 1 {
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

struct Appended<'c, 's> {
    calls: &'c [Called<AppendCall>],
    reads: Vec<ReadOf<'c>>,
    parts: Parts<'c>,
    show: &'s dyn Fn(&str) -> String,
}

impl Appended<'_, '_> {
    fn ended(&self, call: usize) -> u64 {
        self.calls[call].ended.filter(|_| !self.calls[call].optional).unwrap_or(u64::MAX)
    }

    /// Decides an object that was only appended to.
    fn by_order(&self, work: &mut Work<'_>) -> Option<Decided> {
        let longest = *self.reads.iter().rev().max_by_key(|(_, text)| text.len())?;
        let parsed = self.parts.parse(longest.1, &[0], work)?;
        if let Some(unknown) = self.thin_air(longest, &parsed) {
            return Some(unknown);
        }
        for read in &self.reads {
            work.spend(1 + read.1.len() as u64 / 64)?;
            if !longest.1.starts_with(read.1) {
                return self.strays(*read, longest, work);
            }
            // The longest read can be taken apart, but not at the end of this one.
            if parsed.ways[read.1.len()] == 0 {
                let parsed = self.parts.parse(read.1, &[0], work)?;
                return self.thin_air(*read, &parsed);
            }
        }
        let Some(ends) = parsed.ends() else { return self.by_letters(work) };
        let texts: Vec<&str> =
            std::iter::once(0).chain(ends.iter().copied()).zip(&ends).map(|(from, to)| &longest.1[from..*to]).collect();
        // Equal appends are taken in the order of their ends: if that fits, it is an order; if not, another may be.
        let mut left: BTreeMap<&str, std::vec::IntoIter<usize>> = BTreeMap::new();
        let mut is_sure = true;
        let mut all: Vec<Placed> = Vec::with_capacity(self.calls.len());
        let change = |place: usize, call: usize| Placed {
            place: 2 * place as u64,
            is_read: false,
            began: self.calls[call].began,
            ended: self.ended(call),
            call,
        };
        for (at, text) in (1..).zip(&texts) {
            let of_text = left.entry(text).or_insert_with(|| {
                let mut calls = self.parts.calls[text].clone();
                calls.sort_by_cached_key(|call| (self.ended(*call), *call));
                calls.into_iter()
            });
            let Some(call) = of_text.next() else {
                return Some(self.repeated(text, ends[at - 1]));
            };
            is_sure &= self.parts.calls[text].len() == 1;
            all.push(change(at, call));
        }
        for (text, calls) in &self.parts.calls {
            let unseen: Vec<usize> = left.remove(text).map_or_else(|| calls.clone(), Iterator::collect);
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
                    return Some(Decided::violated("contradiction", vec![*at, longest.0], sentence));
                }
            };
            let Called { began, ended, .. } = self.calls[*at];
            all.push(Placed { place: 2 * place as u64 + 1, is_read: true, began, ended: ended?, call: *at });
        }
        let Some((early, late)) = contradiction(&mut all) else { return Some(Decided::Holds) };
        if !is_sure {
            return self.by_letters(work);
        }
        Some(self.tell(early, late, 2 * (texts.len() as u64 + 1)))
    }

    /// A call and one behind it in the order of the reads, which was over before the first began.
    fn tell(&self, early: Placed, late: Placed, unseen: u64) -> Decided {
        let is_lost = late.place == unseen;
        match (early.is_read, late.is_read) {
            (true, false) => Decided::violated(
                if is_lost { "lost-append" } else { "stale-read" },
                vec![late.call, early.call],
                "The append was acknowledged before the read started, but the read does not contain the appended value.",
            ),
            (true, true) => Decided::violated(
                "stale-read",
                vec![late.call, early.call],
                "The first read completed before the second started, but the second is missing the end of the first result.",
            ),
            (false, true) => Decided::violated(
                "read-before-write",
                vec![late.call, early.call],
                "The read contains the appended value, but it completed before the append started.",
            ),
            (false, false) => {
                let shows = self.reads.iter().filter(|(_, text)| text.len() >= self.shown_from(early.place));
                let (shows, _) =
                    shows.min_by_key(|(_, text)| text.len()).expect("a read shows the place of each append");
                Decided::violated(
                    if is_lost { "lost-append" } else { "append-order" },
                    vec![late.call, early.call, *shows],
                    "The first append was over before the second began, and the read has the second without the first \
                     before it.",
                )
            }
        }
    }

    /// Bytes of the shortest read that holds so many appends; counted again, since it is needed once.
    fn shown_from(&self, place: u64) -> usize {
        let longest = self.reads.iter().map(|(_, text)| *text).max_by_key(|text| text.len()).unwrap_or_default();
        let endless = Budget::default();
        let parsed = self.parts.parse(longest, &[0], &mut Work { done: 0, asked: 0, budget: &endless });
        let ends = parsed.and_then(|parsed| parsed.ends()).unwrap_or_default();
        ends.get((place / 2 - 1) as usize).copied().unwrap_or_default()
    }

    /// A read that holds something that nobody appended, if it is one.
    fn thin_air(&self, (read, text): ReadOf<'_>, parsed: &Parsed) -> Option<Decided> {
        if parsed.ways[text.len()] > 0 {
            return None;
        }
        let from = parsed.farthest();
        let what = (self.show)(&text[from..]);
        let after = if from == 0 {
            "The result starts with".to_owned()
        } else {
            "After the appends that can be identified, the result contains".to_owned()
        };
        let sentence = format!("{after} {what}, which no sequence of appends produces.");
        Some(Decided::violated("thin-air", vec![read], sentence))
    }

    /// A text that is held more often than it was appended, at last by the part that ends at `end`.
    fn repeated(&self, text: &str, end: usize) -> Decided {
        let of_text = &self.parts.calls[text];
        let (read, _) = self
            .reads
            .iter()
            .filter(|(_, text)| text.len() >= end)
            .min_by_key(|(_, text)| text.len())
            .expect("the longest does");
        let appended = text::counted(of_text.len() as u64, "time");
        let sentence = format!("The read contains {} more often than it was appended: {appended}.", (self.show)(text));
        Decided::violated("duplicate", of_text.iter().rev().take(3).rev().chain([read]).copied().collect(), sentence)
    }

    /// Two reads of which neither begins as the other: the clearest reason for that.
    fn strays(&self, one: ReadOf<'_>, other: ReadOf<'_>, work: &mut Work<'_>) -> Option<Decided> {
        for read in [one, other] {
            let parsed = self.parts.parse(read.1, &[0], work)?;
            if let Some(unknown) = self.thin_air(read, &parsed) {
                return Some(unknown);
            }
        }
        let lacks = [one, other].into_iter().filter_map(|read| self.lacks(read, 0)).next();
        Some(lacks.unwrap_or_else(|| {
            let mut reads = [one.0, other.0];
            reads.sort_by_cached_key(|read| (self.ended(*read), *read));
            Decided::violated(
                "contradiction",
                reads.to_vec(),
                "Neither read is a prefix of the other, which is impossible for an append-only value.",
            )
        }))
    }

    /// An append that was acknowledged before a read began, and is nowhere in it. Only those count that began after `since`.
    fn lacks(&self, (read, text): ReadOf<'_>, since: u64) -> Option<Decided> {
        if text.len() as u64 * self.parts.calls.len() as u64 > LETTERS_MAX {
            return None;
        }
        let began = self.calls[read].began;
        let acknowledged = |call: &usize| self.ended(*call) < began && self.calls[*call].began >= since;
        let missing = self.parts.calls.iter().filter(|(part, _)| !text.contains(**part));
        let missing = missing.filter_map(|(_, calls)| calls.iter().copied().find(acknowledged)).min()?;
        Some(Decided::violated(
            "lost-append",
            vec![missing, read],
            "The append was acknowledged before the read started, but the read does not contain the appended value.",
        ))
    }

    /// What the letters alone say, where parts can't be told apart: no read may lack an append that was acknowledged before
    /// it, be shorter than all of those together, or longer than all that had begun.
    fn by_letters(&self, work: &mut Work<'_>) -> Option<Decided> {
        let mut begun: Vec<(u64, u64)> = Vec::new();
        let mut over: Vec<(u64, u64)> = Vec::new();
        for (text, calls) in &self.parts.calls {
            for call in calls {
                begun.push((self.calls[*call].began, text.len() as u64));
                over.push((self.ended(*call), text.len() as u64));
            }
        }
        for list in [&mut begun, &mut over] {
            list.sort_unstable();
            let mut sum = 0;
            list.iter_mut().for_each(|(_, length)| {
                sum += *length;
                *length = sum;
            });
        }
        let up_to = |list: &[(u64, u64)], count: usize| if count == 0 { (0, 0) } else { (count, list[count - 1].1) };
        let mut letters = 0;
        for (read, text) in &self.reads {
            let call = &self.calls[*read];
            let before = up_to(&over, over.partition_point(|(ended, _)| *ended < call.began));
            let until = up_to(&begun, begun.partition_point(|(began, _)| Some(*began) <= call.ended));
            letters += text.len() as u64 * self.parts.calls.len() as u64;
            work.spend(1 + text.len() as u64 * self.parts.calls.len() as u64 / 16)?;
            if letters < LETTERS_MAX
                && let Some(lacks) = self.lacks((*read, text), 0)
            {
                return Some(lacks);
            }
            let appends = |count: usize| text::counted(count as u64, "append");
            if (text.len() as u64) < before.1 {
                let sentence = format!(
                    "The result is shorter than the combined length of the {} acknowledged before the read started, so an append is missing.",
                    appends(before.0)
                );
                return Some(Decided::violated("lost-append", vec![*read], sentence));
            }
            if text.len() as u64 > until.1 {
                let sentence = format!(
                    "The result is longer than the combined length of the {} that started before the read completed, so an append is duplicated.",
                    appends(until.0)
                );
                return Some(Decided::violated("duplicate", vec![*read], sentence));
            }
        }
        None
    }

    /// What is wrong with a read by itself, where something was put in place of the object.
    fn locally(&self, work: &mut Work<'_>) -> Option<Decided> {
        let mut puts: Vec<(u64, u64, &str)> = Vec::new();
        for (at, call) in self.calls.iter().enumerate() {
            if let AppendCall::Put(text) = &call.call {
                puts.push((call.began, self.ended(at), text));
            }
        }
        puts.sort_unstable();
        // Of the puts up to each: until when the last of them may have taken effect.
        let mut until: Vec<u64> = puts.iter().map(|(_, ended, _)| *ended).collect();
        for at in 1..until.len() {
            until[at] = until[at].max(until[at - 1]);
        }
        let texts: std::collections::BTreeSet<&str> = puts.iter().map(|(_, _, text)| *text).collect();
        let mut letters = 0;
        for (read, text) in &self.reads {
            letters += text.len() as u64 + texts.len() as u64;
            if letters > LETTERS_MAX {
                return None;
            }
            let mut starts: Vec<usize> =
                texts.iter().filter(|put| text.starts_with(**put)).map(|put| put.len()).collect();
            starts.push(0);
            let parsed = self.parts.parse(text, &starts, work)?;
            if parsed.ways[text.len()] == 0 {
                let sentence = "No put followed by appends produces this result.";
                return Some(Decided::violated("thin-air", vec![*read], sentence));
            }
            let call = &self.calls[*read];
            let begun = puts.partition_point(|(began, ..)| Some(*began) <= call.ended);
            let since = if begun == 0 { 0 } else { until[begun - 1].saturating_add(1) };
            // Looking through all appends for each read is for short histories.
            letters += (text.len() * self.parts.calls.len()) as u64;
            work.spend(1 + (text.len() * self.parts.calls.len()) as u64 / 16)?;
            if letters <= LETTERS_MAX
                && since < call.began
                && let Some(lacks) = self.lacks((*read, text), since)
            {
                return Some(lacks);
            }
        }
        None
    }
}
