//! Finds the moment at which the replicas of a key became wrong for good.
//!
//! A replica either *relapses*, when it returns to an older value, or it is *stuck*, when it misses a change.

use hearsay_checkers::gossip::CONVERGENCE;
use hearsay_checkers::{KindCount, Verdict};
use hearsay_core::NodeId;
use hearsay_plan::Plan;

use super::operations::{Access, accesses};
use super::{Located, moment};
use crate::judgment::Run;
use crate::judgment::keys::check_each_key;
use crate::record::{Period, Timeline, timelines};
use crate::report::Onset;
use crate::schedule::may_stop_nodes;

/// The number of violating keys whose polls are followed. Keys with lower numbers come into use earlier.
const KEYS_MAX: usize = 300;
/// A replica that has relapsed this often flaps, so it has been wrong since its first relapse.
const FLAPS_MIN: usize = 3;

/// Returns an onset for each kind of violation. Unless `keeps_keys` is set, the verdict then explains the keys that
/// became wrong first, because they are closest to the cause.
pub(super) fn locate(run: &Run<'_>, plan: &Plan, verdict: &mut Verdict, keeps_keys: bool) -> Vec<Located> {
    let mut keys = check_each_key(plan, run, CONVERGENCE, &run.options(CONVERGENCE));
    keys.retain(|(_, of_key)| !keeps_keys || of_key.explanation.first() == verdict.explanation.first());
    keys.sort_by_key(|(key, _)| key.len());
    keys.truncate(KEYS_MAX);

    let names = Vec::from_iter(keys.iter().map(|(key, _)| Some(key.as_str())));
    let timelines = timelines(&run.records.observations, &names);
    let accesses = accesses(run, |key| timelines.contains_key(&Some(key)));
    let has_restart = |from: u64, to: u64| {
        let restarts = plan.faults.iter().filter(|planned| may_stop_nodes(plan, &planned.fault));
        let mut periods = restarts.filter_map(|planned| run.case.faults.iter().find(|fault| fault.id == planned.id));
        periods.any(|fault| fault.from <= to && from <= fault.to)
    };
    let locate_key = |key: &str| {
        Key { name: key, timeline: &timelines[&Some(key)], accesses: accesses.get(key)? }.locate(&has_restart)
    };
    let mut found = Vec::from_iter(keys.iter().filter_map(|(key, of_key)| Some((locate_key(key)?, of_key))));
    found.sort_by_key(|(located, _)| located.onset.from);

    let mut onsets = Vec::new();
    for (located, of_key) in found {
        let is_open = |own: &KindCount| verdict.kinds[onsets.len()..].iter().any(|found| found.kind == own.kind);
        let Some(own) = of_key.kinds.iter().position(is_open) else { continue };
        let position = verdict.kinds.iter().position(|found| found.kind == of_key.kinds[own].kind);
        let position = position.expect("the verdict has the kind");
        if !keeps_keys {
            verdict.kinds.swap(onsets.len(), position);
            verdict.explanation.swap(onsets.len(), position);
            verdict.explanation[onsets.len()].clone_from(&of_key.explanation[own]);
            if onsets.is_empty() {
                verdict.operations.clone_from(&of_key.operations);
            }
        } else if position != onsets.len() {
            break;
        }
        onsets.push(located);
    }
    onsets
}

/// The polls and the operations of one key.
struct Key<'a> {
    name: &'a str,
    timeline: &'a Timeline,
    accesses: &'a [Access<'a>],
}

impl Key<'_> {
    /// `has_restart` returns whether a fault stopped a node in a period.
    fn locate(&self, has_restart: &dyn Fn(u64, u64) -> bool) -> Option<Located> {
        let (_, oldest) = self.ends().min_by_key(|(_, period)| self.age(period))?;
        let relapse = self.locate_relapse(|periods| self.lasting_relapse(periods, oldest));
        match (relapse, self.locate_stuck(oldest)) {
            // Without a restart, a replica that had missed the change has infected the others.
            (Some(relapse), Some(stuck)) if stuck.onset.to < relapse.onset.to => {
                Some(if has_restart(relapse.onset.from, relapse.onset.to) { relapse } else { stuck })
            }
            (None, None) => self.locate_relapse(|periods| self.flaps(periods).first().copied()),
            (relapse, stuck) => relapse.or(stuck),
        }
    }

    /// Locates the earliest of the relapses that `choose` takes from the periods of each replica.
    fn locate_relapse<'p>(&'p self, choose: impl Fn(&'p [Period]) -> Option<&'p [Period; 2]>) -> Option<Located> {
        let relapses = self.replicas().filter_map(|(node, periods)| Some((node, choose(periods)?)));
        let (node, [before, after]) = relapses.min_by_key(|(_, [_, after])| after.first())?;
        let right = format!("when {node} {}", describe(before));
        Some(self.located(node, before.last(), &right, after.first(), &describe(after)))
    }

    /// Returns the relapse from which a replica has not recovered for good.
    fn lasting_relapse<'p>(&self, periods: &'p [Period], oldest: &Period) -> Option<&'p [Period; 2]> {
        match self.flaps(periods)[..] {
            ref flaps @ [first, ..] if flaps.len() >= FLAPS_MIN => Some(first),
            _ => self.relapses(periods.last_chunk::<2>()?, oldest).next(),
        }
    }

    /// Returns the relapses to the older of a replica's last two states, because a replica that flaps may have ended
    /// with the right value.
    fn flaps<'p>(&self, periods: &'p [Period]) -> Vec<&'p [Period; 2]> {
        let wrong = periods.iter().rev().take(2).min_by_key(|period| self.age(period));
        wrong.map(|wrong| self.relapses(periods, wrong).collect()).unwrap_or_default()
    }

    /// Locates the first change that a replica with the `oldest` state has never shown.
    fn locate_stuck(&self, oldest: &Period) -> Option<Located> {
        let since = self.source(oldest).map_or(0, |source| source.span.time.end);
        let missed = self.changes().find(|change| change.span.time.start >= since && change.span.is_ok());
        // Replicas can also differ because of concurrent or indeterminate changes.
        let differ = self.ends().any(|(_, end)| end.state != oldest.state);
        let missed = missed.or_else(|| if differ { self.changes().next_back() } else { None })?.span;

        let stuck = self.replicas().filter_map(|(node, periods)| {
            let is_stuck = self.relapses(periods.last_chunk::<2>().map_or(&[], |pair| pair), oldest).next().is_none();
            let last = periods.last().filter(|last| last.state == oldest.state && is_stuck)?;
            Some((*last.times.iter().find(|time| **time > missed.time.end)?, node))
        });
        let (time, node) = stuck.min()?;
        let via = missed.node.map(|node| format!(" via {node}")).unwrap_or_default();
        let right = format!("before the {}{via} ({})", missed.f, missed.index);
        let located = self.located(node, missed.time.start, &right, time, &format!("still {}", describe(oldest)));
        Some(Located { is_missed_change: true, ..located })
    }

    fn located(&self, node: NodeId, from: u64, right: &str, to: u64, wrong: &str) -> Located {
        let sentence = format!(
            "{} was last right at {}, {right}. It was first wrong at {}, when {node} {wrong}.",
            self.name,
            moment(from),
            moment(to)
        );
        let onset =
            Onset { key: Some(self.name.to_owned()), node: Some(node.to_string()), from, to, ..Onset::default() };
        Located::described(onset, sentence)
    }

    /// Returns the nodes that are replicas at the end of the run.
    fn replicas(&self) -> impl Iterator<Item = (NodeId, &[Period])> {
        let all = self.timeline.iter().map(|(node, periods)| (*node, periods.as_slice()));
        all.filter(|(_, periods)| periods.last().is_some_and(|last| last.state.is_some()))
    }

    fn ends(&self) -> impl Iterator<Item = (NodeId, &Period)> {
        self.replicas().filter_map(|(node, periods)| Some((node, periods.last()?)))
    }

    /// Returns the pairs of periods in which a node went from a newer state to the state of `wrong`. A new replica
    /// relapses if it begins with an outdated state.
    fn relapses<'p>(&self, periods: &'p [Period], wrong: &Period) -> impl Iterator<Item = &'p [Period; 2]> {
        periods.array_windows().filter(move |[before, after]| {
            let is_outdated = || {
                let newest = self.changes().rfind(|it| it.span.is_ok() && it.span.time.end < before.last());
                newest.map(|change| change.span.time.start) > self.age(after)
            };
            after.state == wrong.state
                && if before.state.is_some() { self.age(before) > self.age(after) } else { is_outdated() }
        })
    }

    fn changes(&self) -> impl DoubleEndedIterator<Item = &Access<'_>> {
        self.accesses.iter().filter(|access| access.is_change())
    }

    /// Returns the newest change that explains a state.
    fn source(&self, period: &Period) -> Option<&Access<'_>> {
        let state = period.state.as_deref()?;
        let explains = |change: &&Access<'_>| match change.values.first() {
            Some(value) => state.contains(value),
            None => state.is_empty() && change.span.time.start < period.last(),
        };
        self.changes().rfind(explains)
    }

    fn age(&self, period: &Period) -> Option<u64> {
        self.source(period).map(|change| change.span.time.start)
    }
}

fn describe(period: &Period) -> String {
    match period.state.as_deref() {
        None => "was no replica".to_owned(),
        Some([]) => "had no value".to_owned(),
        Some([value]) => format!("had {value}"),
        Some(values) => format!("had {values:?}"),
    }
}
