//! A lock whose acquires return tokens that rise.
//!
//! Each acquire returns a higher token than every acquire that had ended before it began, and no token is given to two owners. The same
//! owner may get its token again while it has not released it: it enters again. Of acquires that overlap either may have
//! been first.
//!
//! Who holds the lock is not judged: tokens are there for locks that are lost without a word, and who checks them is safe from an old
//! holder. Acquires that got a lock which somebody else surely held are counted and told; [`crate::datatypes::locks::mutex`] judges them.
//! Unknown: fewer than two acquires returned a token.

use super::check::each_lock;
use super::holders::{Flaw, Rules, judge as find};
use super::operations::{self, LockOperation, LockOperations};
use crate::checker::case::Case;
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, TimeOrder, per_key};
use crate::util::text::{capitalized, counted};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "fenced-lock",
    meaning: "Fencing tokens increase: each acquire returns a higher token than every acquire that completed \
        before it began, unless the holder re-enters the lock, and no two owners receive the same token.",
    source: "Kleppmann, How to do distributed locking, 2016; Kingsbury, Jepsen: hazelcast (fenced lock), 2019",
    domain: Domain::Exclusive { applies: is_about, compatible: &[] },
    order: TimeOrder::Needed,
    check,
};

/// Tokens are there for locks whose holder may lose them without knowing: a history with tokens is judged by its tokens.
fn is_about(seen: &Workload<'_>) -> bool {
    operations::is_about(seen.recording) && operations::has_tokens(seen.recording)
}

/// Judges a case.
fn check(case: &Case, _options: &CheckOptions) -> Verdict {
    each_lock(CHECKER.name, case, |_, deeds, verdict| check_one(deeds, verdict))
}

fn check_one(deeds: &LockOperations<'_, '_>, mut verdict: Verdict) -> Verdict {
    // In the order of their beginnings, and those that ended in the order of their ends.
    let got: Vec<(&LockOperation<'_, '_>, i64)> =
        deeds.all.iter().filter_map(|deed| Some((deed, deed.token?))).collect();
    let mut ended: Vec<usize> = (0..got.len()).collect();
    ended.sort_by_cached_key(|at| got[*at].0.ended());
    verdict.count("tokens", got.len() as u64);
    let mut releases: Vec<Vec<u64>> = vec![Vec::new(); deeds.owners.len()];
    for deed in deeds.all.iter().filter(|deed| !deed.acquires) {
        releases[deed.owner as usize].extend(deed.ended());
    }
    releases.iter_mut().for_each(|ends| ends.sort_unstable());
    // Whether the owner had released between two acquires of its own.
    let released = |before: &LockOperation<'_, '_>, after: &LockOperation<'_, '_>| {
        let ends = &releases[before.owner as usize];
        let next = ends.partition_point(|end| Some(*end) <= before.ended());
        ends.get(next).is_some_and(|end| *end < after.began())
    };
    let mut broken: Vec<(&'static str, usize, usize)> = Vec::new();
    let mut by_token: Vec<usize> = (0..got.len()).collect();
    by_token.sort_by_key(|at| (got[*at].1, got[*at].0.ended()));
    for pair in by_token.windows(2).filter(|pair| got[pair[0]].1 == got[pair[1]].1) {
        let (a, b) = (got[pair[0]].0, got[pair[1]].0);
        if a.owner != b.owner || released(a, b) {
            broken.push(("equal-token", pair[0], pair[1]));
        }
    }
    let (mut next, mut highest): (usize, Option<usize>) = (0, None);
    for (at, (deed, token)) in got.iter().enumerate() {
        while let Some(other) = ended.get(next).filter(|other| got[**other].0.ended() < Some(deed.began())) {
            if highest.is_none_or(|highest| got[*other].1 > got[highest].1) {
                highest = Some(*other);
            }
            next += 1;
        }
        if let Some(highest) = highest.filter(|highest| got[*highest].1 > *token) {
            broken.push(("falling-token", highest, at));
        }
    }
    broken.sort_by_cached_key(|(_, _, after)| got[*after].0.ended());
    if let Some((kind, before, after)) = broken.first() {
        verdict.violations = broken.len() as u64;
        verdict.found(kind, broken.iter().filter(|(other, ..)| other == kind).count() as u64);
        if let Some((other, ..)) = broken.iter().find(|(other, ..)| other != kind) {
            verdict.found(other, broken.iter().filter(|(kind, ..)| kind == other).count() as u64);
        }
        let tell = |at: &usize| {
            let (deed, token) = got[*at];
            let owner = &deeds.owners[deed.owner as usize];
            let whose = if deeds.are_named { format!(" for {owner}") } else { String::new() };
            format!(
                "{} acquired the lock{whose} with token {token}",
                capitalized(&per_key::operation_label(deed.operation))
            )
        };
        verdict.involve(got[*before].0.operation.index());
        verdict.involve(got[*after].0.operation.index());
        verdict.explanation.push(format!("{}.", tell(before)));
        let ending = match *kind {
            "equal-token" => "but that token had already been issued",
            _ => "which is lower, although this acquire began after the first one had completed",
        };
        return verdict.because(Judgement::Violated, format!("{}, {ending}.", tell(after)));
    }
    if got.len() < 2 {
        verdict.count(per_key::IDLE_KEYS, 1);
        return verdict.unknown(
            Reason::TooLittle,
            "Fewer than two acquires returned a fencing token, so there is nothing to compare.",
        );
    }
    let held = find(deeds, Rules { is_exclusive: true, is_reentrant: true, permits: 1 });
    let taken = if held.is_unsure || held.flaws.iter().any(|flaw| !matches!(flaw, Flaw::Taken { .. })) {
        0
    } else {
        held.violations
    };
    verdict.count("taken", taken);
    let mut told = format!("Checked {}: the fencing tokens increase", counted(got.len() as u64, "acquire"));
    if taken > 0 {
        told += &format!(
            ". In {taken} of them, another owner still held the lock. Fencing tokens make that safe; use the \
             `mutex` model to check mutual exclusion"
        );
    }
    verdict.because(Judgement::Holds, told + ".")
}
