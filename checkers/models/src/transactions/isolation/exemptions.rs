//! Checks an isolation level while ignoring the anomalies that the user has allowed
//! ([`Allowed`](crate::verdict::allowed_anomalies::Allowed)).
//!
//! Some anomalies are cycles of dependencies between transactions. When the check finds an allowed
//! cycle, the reads on which the cycle depends are *exempted*, that is, removed. The history is
//! then checked again, until no allowed cycle remains. An exempt read therefore cannot reappear as
//! another anomaly, and violations among the other reads are still found.
//! [`crate::transactions::inference::observations`] handles allowed anomalies that are not cycles.
//!
//! Invariant: `holds` applies to all reads except the exempt ones, and the verdict reports their
//! number.

use std::collections::BTreeMap;

use super::check::LevelChecker;
use crate::transactions::finding::LevelVerdict;
use crate::transactions::inference::observations::INITIAL;
use crate::transactions::inference::{commit_order, lists};
use crate::transactions::level::Level;
use crate::verdict::Judgement;
use crate::verdict::anomaly::{Anomaly, Scope};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::{Inconclusive, Reason};
use hearsay_history::event::Outcome;
use hearsay_history::transactions::TransactionId;

/// The maximum number of rounds of exempting reads and checking again.
const ROUNDS_MAX: usize = 1_000;

/// The number of rounds after which all stale reads are exempted at once, if they are allowed.
const SINGLE_ROUNDS_MAX: usize = 50;

/// A verdict, with the allowed anomalies that were encountered.
pub(crate) struct ExemptedVerdict {
    pub(crate) verdict: LevelVerdict,
    /// The number of occurrences of each allowed anomaly that the level would otherwise forbid.
    pub(crate) seen: BTreeMap<Anomaly, u64>,
}

/// Checks a level, and repeats the check without the responsible reads whenever it finds an allowed
/// anomaly.
pub(crate) fn check_with_exemptions(
    level_checker: &LevelChecker<'_>,
    level: Level,
    options: &CheckOptions,
) -> ExemptedVerdict {
    let ExemptedVerdict { mut verdict, seen } = check_without_allowed_reads(level_checker, level, options);
    // A failed search does not show which cycles the orders have.
    let is_cycle = |anomaly: &Anomaly| anomaly.within(Scope::RealTime).scope() == Scope::RealTime;
    let mut excuses = options.transactions.allow.iter().filter(|anomaly| is_cycle(anomaly) && level.forbids(*anomaly));
    if verdict.broken_by.as_ref().is_some_and(|finding| matches!(finding.anomaly, Anomaly::NoOrder(_)))
        && let Some(anomaly) = excuses.next()
    {
        let sentence = format!(
            "No order of the transactions explains every read, but the allowed anomaly {anomaly} may be the reason."
        );
        verdict = verdict.inconclusive(Inconclusive::new(Reason::Ambiguous, sentence));
    }
    ExemptedVerdict { verdict, seen }
}

fn check_without_allowed_reads(
    level_checker: &LevelChecker<'_>,
    level: Level,
    options: &CheckOptions,
) -> ExemptedVerdict {
    let allowed = &options.transactions.allow;
    let non_cycles = level_checker.findings.values().filter(|finding| level.forbids(finding.anomaly));
    let non_cycles = non_cycles.filter(|finding| allowed.covers(finding.anomaly));
    let mut seen: BTreeMap<Anomaly, u64> = non_cycles.map(|finding| (finding.anomaly, finding.count)).collect();

    let is_allowed = |verdict: &LevelVerdict| {
        let anomaly = verdict.broken_by.as_ref().map(|finding| finding.anomaly);
        anomaly.filter(|anomaly| allowed.covers(*anomaly))
    };
    let (mut verdict, _) = level_checker.check(level, level.scope(), options);
    if is_allowed(&verdict).is_none() {
        return ExemptedVerdict { verdict, seen };
    }

    // Check the weaker scopes first, so that reads exempted for session or real-time anomalies
    // cannot hide their violations.
    let mut exempt_reads: Vec<(u32, u32)> = Vec::new();
    let mut rechecked: Option<LevelChecker<'_>> = None;
    for scope in Scope::ALL.into_iter().filter(|scope| *scope <= level.scope()) {
        for round in 0.. {
            let mut reads;
            (verdict, reads) = rechecked.as_ref().unwrap_or(level_checker).check(level, scope, options);
            let Some(anomaly) = is_allowed(&verdict) else { break };

            // This anomaly is a stale read. Exempt all stale reads at once instead of one per
            // round.
            if anomaly == Anomaly::GSingle(Scope::RealTime)
                || (round > SINGLE_ROUNDS_MAX && allowed.covers(Anomaly::GSingle(Scope::RealTime)))
            {
                reads.extend(stale_reads(level_checker));
            }
            reads.sort_unstable();
            reads.dedup();
            reads.retain(|read| exempt_reads.binary_search(read).is_err());

            *seen.entry(anomaly).or_default() += reads.len().max(1) as u64;
            let is_exhausted = round == ROUNDS_MAX || options.budget.is_over();
            if reads.is_empty() || is_exhausted {
                return ExemptedVerdict { verdict: undecided(verdict, anomaly, is_exhausted), seen };
            }

            exempt_reads.append(&mut reads);
            exempt_reads.sort_unstable();
            rechecked = Some(LevelChecker::without(level_checker.history, &options.transactions, exempt_reads.clone()));
        }
        if verdict.judgement == Judgement::Violated {
            break;
        }
    }

    let has_reads = rechecked.is_none_or(|rechecked| !rechecked.observed.reads.all().is_empty());
    if verdict.judgement == Judgement::Unknown && !has_reads {
        let sentence = "Every external read is part of an allowed anomaly, so nothing is left to check.";
        verdict = verdict.inconclusive(Inconclusive::new(Reason::TooLittle, sentence));
    }
    ExemptedVerdict { verdict, seen }
}

/// Returns the verdict when an allowed anomaly depends on no removable read, or when the limit on
/// rounds or time is reached.
fn undecided(mut verdict: LevelVerdict, anomaly: Anomaly, is_exhausted: bool) -> LevelVerdict {
    let is_conclusive = verdict.level == Level::ReadUncommitted || matches!(anomaly, Anomaly::NoOrder(_));
    if is_exhausted {
        let sentence = format!(
            "The check reached its limit while it was still finding cases of the allowed anomaly {anomaly}. If you set `--budget`, raise it; otherwise check a shorter history."
        );
        return verdict.inconclusive(Inconclusive::new(Reason::Time, sentence));
    }
    if !is_conclusive {
        let sentence = format!("{anomaly} is allowed, and other anomalies cannot be distinguished from it.");
        return verdict.inconclusive(Inconclusive::new(Reason::Ambiguous, sentence));
    }
    verdict.judgement = Judgement::Holds;
    verdict.reason = format!("The only anomaly is {anomaly}, which is allowed.");
    verdict.broken_by = None;
    verdict
}

/// Returns the (reader, key) pairs of all reads that miss a write acknowledged before they started.
fn stale_reads(level_checker: &LevelChecker<'_>) -> Vec<(u32, u32)> {
    let history = level_checker.history;
    let observed = &level_checker.observed;
    let transaction = |id: u32| history.transaction(TransactionId(id));
    let ended = |id: u32| if transaction(id).outcome == Outcome::Ok { transaction(id).completed } else { None };
    let mut writers: Vec<Vec<u32>> = vec![Vec::new(); history.key_count()];
    for (id, _) in history.iter() {
        for key in observed.writes.of(id.0).iter() {
            writers[*key as usize].push(id.0);
        }
    }

    // For a key with a known order of writers, returns one time for each position in that order:
    // the earliest completion among the writers from that position on. A read is stale if it
    // started after the time at the first position that it missed.
    let earliest = |key: usize| {
        let unseen = level_checker.lists.unseen[key].iter().filter_map(|id| ended(*id)).min();
        let mut ends = vec![unseen.unwrap_or(u64::MAX)];
        for writer in level_checker.lists.writers[key].iter().rev() {
            let before = ends[ends.len() - 1];
            ends.push(ended(*writer).map_or(before, |end| end.min(before)));
        }
        ends.reverse();
        ends
    };

    // For a register without a known order, returns the completion times of its writers, sorted.
    // Each is paired with the latest invocation among the writers that had completed by then.
    let by_end = |key: usize| {
        let mut ends: Vec<(u64, u64)> =
            writers[key].iter().filter_map(|id| Some((ended(*id)?, transaction(*id).invoked))).collect();
        ends.sort_unstable();
        let mut last = 0;
        for (_, began) in &mut ends {
            last = last.max(*began);
            *began = last;
        }
        ends
    };

    let keys = 0..history.key_count();
    let ends: Vec<Vec<u64>> =
        keys.clone().map(|key| if observed.is_ordered[key] { earliest(key) } else { Vec::new() }).collect();
    let spans: Vec<Vec<(u64, u64)>> =
        keys.clone().map(|key| if observed.is_ordered[key] { Vec::new() } else { by_end(key) }).collect();

    // For each list and each prefix length, the number of writers that the prefix shows.
    let seen: Vec<Vec<u32>> = keys
        .map(|key| {
            if observed.is_list[key] {
                lists::runs(history, observed, &level_checker.lists, key as u32).1
            } else {
                Vec::new()
            }
        })
        .collect();

    let mut found = Vec::new();
    for read in &observed.list_reads {
        let key = read.key as usize;
        let list = history.list(read.list);
        let is_stale = history.list(level_checker.lists.longest[key]).starts_with(list)
            && ends[key][seen[key][list.len()] as usize] < transaction(read.reader).invoked;
        found.extend(is_stale.then_some((read.reader, read.key)));
    }

    for (id, reader) in history.iter() {
        for read in observed.reads.of(id.0).iter().filter(|read| !observed.is_list[read.key as usize]) {
            let key = read.key as usize;
            let is_stale = if observed.is_ordered[key] {
                ends[key][commit_order::seen(history, &level_checker.lists.writers[key], read.from)] < reader.invoked
            } else {
                // The read is stale if some writer ran entirely between the read's source and the
                // read.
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
