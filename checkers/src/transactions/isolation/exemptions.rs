//! A level without the anomalies that are allowed ([`Allowed`]).
//!
//! Anomalies that are no cycles are left out by [`crate::transactions::inference::observations`]. A cycle that is allowed rests on reads: those say nothing
//! of others any more, and the history is judged again, until nothing allowed is left. So what follows from an allowed read is
//! no violation of another class, and whatever the other reads prove still is one.
//!
//! Invariant: a level that holds holds for all reads but those that were excused, and the verdict says how many those are.

use std::collections::BTreeMap;

use super::check::LevelChecker;
use crate::history::event::Outcome;
use crate::history::transactions::TransactionId;
use crate::transactions::finding::LevelVerdict;
use crate::transactions::inference::observations::INITIAL;
use crate::transactions::inference::{commit_order, lists};
use crate::transactions::level::Level;
use crate::verdict::Judgement;
use crate::verdict::anomaly::{Anomaly, Scope};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::{Inconclusive, Reason};

/// How often the reads of an allowed cycle are excused and the history is judged again.
const ROUNDS_MAX: usize = 1_000;

/// Rounds after which all stale reads are excused at once where they are allowed: there are many.
const SINGLE_ROUNDS_MAX: usize = 50;

/// A verdict, and what was allowed of all that was found.
pub(crate) struct ExemptedVerdict {
    pub(crate) verdict: LevelVerdict,
    /// Anomalies that the level forbids, and how often each was seen.
    pub(crate) seen: BTreeMap<Anomaly, u64>,
}

/// Judges a level by a study, and by new ones where something is allowed.
pub(crate) fn check_with_exemptions(study: &LevelChecker<'_>, level: Level, options: &CheckOptions) -> ExemptedVerdict {
    let allowed = &options.transactions.allow;
    let of_data = study.findings.values().filter(|finding| level.forbids(finding.anomaly));
    let of_data = of_data.filter(|finding| allowed.covers(finding.anomaly));
    let mut seen: BTreeMap<Anomaly, u64> = of_data.map(|finding| (finding.anomaly, finding.count)).collect();
    let is_allowed = |verdict: &LevelVerdict| {
        let anomaly = verdict.broken_by.as_ref().map(|finding| finding.anomaly);
        anomaly.filter(|anomaly| allowed.covers(*anomaly))
    };
    let (mut verdict, _) = study.check(level, level.scope(), options);
    if is_allowed(&verdict).is_none() {
        return ExemptedVerdict { verdict, seen };
    }
    // What is wrong without real time, or without sessions, is found before reads are excused for the sake of those.
    let mut excused: Vec<(u32, u32)> = Vec::new();
    let mut again: Option<LevelChecker<'_>> = None;
    for scope in Scope::ALL.into_iter().filter(|scope| *scope <= level.scope()) {
        for round in 0.. {
            let mut reads;
            (verdict, reads) = again.as_ref().unwrap_or(study).check(level, scope, options);
            let Some(anomaly) = is_allowed(&verdict) else { break };
            if anomaly == Anomaly::GSingle(Scope::RealTime)
                || (round > SINGLE_ROUNDS_MAX && allowed.covers(Anomaly::GSingle(Scope::RealTime)))
            {
                reads.extend(stale(study));
            }
            reads.sort_unstable();
            reads.dedup();
            reads.retain(|read| excused.binary_search(read).is_err());
            *seen.entry(anomaly).or_default() += reads.len().max(1) as u64;
            let is_over = round == ROUNDS_MAX || options.budget.is_over();
            if reads.is_empty() || is_over {
                return ExemptedVerdict { verdict: undecided(verdict, anomaly, is_over), seen };
            }
            excused.append(&mut reads);
            excused.sort_unstable();
            again = Some(LevelChecker::without(study.history, &options.transactions, excused.clone()));
        }
        if verdict.judgement == Judgement::Violated {
            break;
        }
    }
    let has_reads = again.is_none_or(|again| !again.observed.reads.all().is_empty());
    if verdict.judgement == Judgement::Unknown && !has_reads {
        let sentence = "Every external read is part of an allowed anomaly, so nothing is left to check.";
        verdict = verdict.inconclusive(Inconclusive::new(Reason::TooLittle, sentence));
    }
    ExemptedVerdict { verdict, seen }
}

/// The verdict where something allowed was found that rests on no read, or too much of it.
fn undecided(mut verdict: LevelVerdict, anomaly: Anomaly, is_over: bool) -> LevelVerdict {
    let is_all = verdict.level == Level::ReadUncommitted || matches!(anomaly, Anomaly::NoOrder(_));
    if is_over {
        let sentence = format!(
            "The check reached its limit while it was still finding cases of the allowed anomaly {anomaly}. If you set `--budget`, raise it; otherwise check a shorter history."
        );
        return verdict.inconclusive(Inconclusive::new(Reason::Time, sentence));
    }
    if !is_all {
        let sentence = format!("{anomaly} is allowed, and other anomalies cannot be distinguished from it.");
        return verdict.inconclusive(Inconclusive::new(Reason::Ambiguous, sentence));
    }
    verdict.judgement = Judgement::Holds;
    verdict.reason = format!("The only anomaly is {anomaly}, which is allowed.");
    verdict.broken_by = None;
    verdict
}

/// Reads that miss what had been acknowledged before they began, each with its reader: found in one look at the history.
fn stale(study: &LevelChecker<'_>) -> Vec<(u32, u32)> {
    let (history, observed) = (study.history, &study.observed);
    let transaction = |id: u32| history.transaction(TransactionId(id));
    let ended = |id: u32| transaction(id).completed.filter(|_| transaction(id).outcome == Outcome::Ok);
    let mut writers: Vec<Vec<u32>> = vec![Vec::new(); history.key_count()];
    for (id, _) in history.iter() {
        observed.writes.of(id.0).iter().for_each(|key| writers[*key as usize].push(id.0));
    }
    // Of each key: after so many writers in its order the earliest end of a later one.
    let earliest = |key: usize| {
        let unseen = study.lists.unseen[key].iter().filter_map(|id| ended(*id)).min();
        let mut ends = vec![unseen.unwrap_or(u64::MAX)];
        for writer in study.lists.writers[key].iter().rev() {
            let before = ends[ends.len() - 1];
            ends.push(ended(*writer).map_or(before, |end| end.min(before)));
        }
        ends.reverse();
        ends
    };
    // Of registers without a known order: by end, and the last beginning up to there.
    let by_end = |key: usize| {
        let mut ends: Vec<(u64, u64)> =
            writers[key].iter().filter_map(|id| Some((ended(*id)?, transaction(*id).invoked))).collect();
        ends.sort_unstable();
        let mut last = 0;
        ends.iter_mut().for_each(|(_, began)| {
            last = last.max(*began);
            *began = last;
        });
        ends
    };
    let keys = 0..history.key_count();
    let ends: Vec<Vec<u64>> =
        keys.clone().map(|key| if observed.is_ordered[key] { earliest(key) } else { Vec::new() }).collect();
    let spans: Vec<Vec<(u64, u64)>> =
        keys.clone().map(|key| if observed.is_ordered[key] { Vec::new() } else { by_end(key) }).collect();
    let seen: Vec<Vec<u32>> = keys
        .map(|key| {
            if observed.is_list[key] { lists::runs(history, observed, &study.lists, key as u32).1 } else { Vec::new() }
        })
        .collect();
    let mut found = Vec::new();
    for read in &observed.list_reads {
        let key = read.key as usize;
        let list = history.list(read.list);
        let is_stale = history.list(study.lists.longest[key]).starts_with(list)
            && ends[key][seen[key][list.len()] as usize] < transaction(read.reader).invoked;
        found.extend(is_stale.then_some((read.reader, read.key)));
    }
    for (id, reader) in history.iter() {
        for read in observed.reads.of(id.0).iter().filter(|read| !observed.is_list[read.key as usize]) {
            let key = read.key as usize;
            let is_stale = if observed.is_ordered[key] {
                ends[key][commit_order::seen(history, &study.lists.writers[key], read.from)] < reader.invoked
            } else {
                let before = spans[key].partition_point(|(end, _)| *end < reader.invoked);
                let last = before.checked_sub(1).map(|at| spans[key][at].1);
                let replaced = if read.from == INITIAL { Some(0) } else { ended(read.from).map(|end| end + 1) };
                last.zip(replaced).is_some_and(|(last, replaced)| last >= replaced)
            };
            found.extend(is_stale.then_some((id.0, read.key)));
        }
    }
    found
}
