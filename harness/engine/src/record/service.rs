//! Follows whether a cluster serves its clients as it did in the warm-up.
//!
//! Execution reports each result as it arrives, and waits while there is an outage. Judgment replays the history in the
//! same way. An outage is only a suspicion, which one failure can raise. Times are in nanoseconds.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use hearsay_checkers::Outcome;
use hearsay_core::NodeId;
use hearsay_plan::Plan;

use super::baseline::Vocabulary;
use super::{Attempt, Baseline, SECOND};

/// The time after the limit in which operations show that an outage has outlasted it.
pub(crate) const CONFIRMATION: u64 = 5 * SECOND;

/// The share of failures that a warm-up without failures is assumed to have missed.
const FAILED_SHARE_MIN: f64 = 0.045;
/// The probability below which consecutive failures of a key raise a suspicion.
const KEY_CHANCE_MAX: f64 = 1e-3;
/// The most successes that a reliable operation needs after its failures. A system that fails a third of the requests
/// practically never makes up for that many.
const DEBT_MAX: f64 = 42.0;
/// The debt of an unreliable operation grows more slowly, and must disappear as quickly.
const UNRELIABLE_DEBT_MAX: f64 = 5.0;
/// The time after which a failure is forgotten if the clients no longer use its node or its key.
const MEMORY: u64 = 10 * SECOND;
/// The most that a pause between two results counts toward [`MEMORY`]. A stalled machine uses no node or key at all.
const PAUSE_MAX: u64 = SECOND;

/// The length and the number of failures from which a refusal of the service can be the relapse of an earlier one.
const REFUSAL_MIN: u64 = SECOND;
const REFUSAL_FAILURES_MIN: u64 = 4;

/// The periods in which nodes refused the service. Periods that follow each other closely are one outage.
#[derive(Debug, Default)]
struct Refusals {
    /// The start and the number of failures of the current period.
    current: Option<(u64, u64)>,
    /// The time from the start of the first of these periods to the end of the latest.
    earlier: Option<Range<u64>>,
    /// Whether the latest period was a relapse, and so recent that another may follow.
    is_watched: bool,
    watched_until: u64,
}

impl Refusals {
    /// Adds a result, and the state after it. Returns the start of the outage if a relapse has just ended.
    fn add(&mut self, time: &Range<u64>, is_failure: bool, is_refused: bool) -> Option<u64> {
        self.is_watched &= time.end < self.watched_until;
        if is_refused {
            self.current.get_or_insert((time.start, 0)).1 += u64::from(is_failure);
            return None;
        }
        let is_long =
            |(start, failures): &(u64, u64)| start + REFUSAL_MIN <= time.start && *failures >= REFUSAL_FAILURES_MIN;
        let (start, _) = self.current.take().filter(is_long)?;
        let earlier = self.earlier.take().filter(|earlier| start <= earlier.end + MEMORY);
        self.earlier = Some(earlier.as_ref().map_or(start, |earlier| earlier.start)..time.end);
        let earlier = earlier?;
        self.is_watched = true;
        self.watched_until = time.end + MEMORY.min(2 * start.saturating_sub(earlier.end) + SECOND);
        Some(earlier.start)
    }
}

/// The failures of one key since its latest success.
#[derive(Debug)]
struct FailingKey {
    /// The probability of these failures in the warm-up.
    chance: f64,
    forgotten_at: u64,
}

#[derive(Debug)]
struct Latest {
    start: u64,
    forgotten_at: u64,
}

/// The results of one kind of operation since the latest fault.
#[derive(Debug, Default)]
struct Progress {
    /// The nodes whose latest operation succeeded, and the others.
    serving: BTreeSet<NodeId>,
    failing: BTreeSet<NodeId>,
    /// The latest operation at each node.
    latest: BTreeMap<NodeId, Latest>,
    /// The failures of each key at all nodes together, and at single nodes.
    keys: BTreeMap<(Option<NodeId>, String), FailingKey>,
    /// The number of successes that must follow before the failures so far count as over.
    debt: f64,
    /// The nodes that have had a success.
    servers: BTreeSet<NodeId>,
    refusals: Refusals,
    /// The start of the current outage.
    outage: Option<u64>,
}

impl Progress {
    /// Adds a result. `now` is the time of use at its end.
    fn add(&mut self, attempt: &Attempt<'_>, baseline: &Baseline, now: u64) {
        let Attempt { node, key, ref time, .. } = *attempt;
        // A request that waited for its timeout says nothing about the time after a later request.
        if self.latest.get(&node).is_some_and(|latest| latest.start > time.start) && !self.failing.contains(&node) {
            return;
        }
        let forgotten_at = now + MEMORY.max(2 * (time.end - time.start));
        self.latest.insert(node, Latest { start: time.start, forgotten_at });

        let has_failing_keys = !self.keys.is_empty();
        if baseline.is_served(attempt) {
            self.failing.remove(&node);
            self.serving.insert(node);
            if has_failing_keys {
                for place in [None, Some(node)] {
                    self.keys.remove(&(place, key.to_owned()));
                }
            }
            self.debt = (self.debt - 1.0).max(0.0);
            self.servers.insert(node);
            return;
        }
        self.failing.insert(node);
        let is_relapse = self.serving.remove(&node);
        let usual = if !baseline.expects_reliability(self.servers.len()) {
            // The debt grows if the share of successes is below a third of the usual share.
            self.debt = (self.debt + baseline.share() / (3.0 - baseline.share())).min(UNRELIABLE_DEBT_MAX);
            1.0 - baseline.share()
        } else if is_relapse {
            // The usual failures add a third of the debt that the successes repay.
            let usual = baseline.failed_share().max(FAILED_SHARE_MIN);
            self.debt = (self.debt + 1.0 / (3.0 * usual)).min(DEBT_MAX);
            usual
        } else {
            return;
        };
        let places = [Some(None), baseline.expects_every_key_everywhere().then_some(Some(node))].into_iter().flatten();
        if baseline.covers_key(key) && !self.servers.is_empty() {
            for place in places {
                let failing =
                    self.keys.entry((place, key.to_owned())).or_insert(FailingKey { chance: 1.0, forgotten_at });
                *failing = FailingKey { chance: failing.chance * usual, forgotten_at };
            }
        }
    }

    fn forget(&mut self, now: u64) {
        self.failing.retain(|node| self.latest[node].forgotten_at > now);
        self.keys.retain(|_, key| key.forgotten_at > now);
    }

    fn is_refused(&self, baseline: &Baseline) -> bool {
        match baseline.expects_reliability(self.servers.len()) {
            true => baseline.lacks_nodes(&self.failing, &self.serving),
            false => self.servers.is_empty() && !self.failing.is_empty(),
        }
    }

    fn is_suspect(&self, baseline: &Baseline) -> bool {
        self.is_refused(baseline)
            || self.refusals.is_watched
            || self.debt >= 1.0
            || self.keys.values().any(|key| key.chance < KEY_CHANCE_MAX)
    }
}

/// The service of a cluster, for each kind of operation.
#[derive(Debug, Default)]
pub(crate) struct Service {
    vocabulary: Vocabulary,
    is_warmed_up: bool,
    /// The end of the latest fault, unless another is active.
    calm_since: Option<u64>,
    /// The end of the latest operation, and the *time of use* at that moment, which omits most of each long pause.
    latest_end: u64,
    time_of_use: u64,
    baselines: BTreeMap<String, Baseline>,
    progress: BTreeMap<String, Progress>,
}

impl Service {
    /// Starts in the warm-up.
    pub(crate) fn new(plan: &Plan) -> Service {
        Service { vocabulary: Vocabulary::of(plan), ..Service::default() }
    }

    /// Ends the warm-up and the current outages. Only operations that start after `calm_since` count from now on.
    pub(crate) fn restart(&mut self, calm_since: Option<u64>) {
        self.is_warmed_up = true;
        self.calm_since = calm_since;
        self.progress.clear();
    }

    /// Adds a result. Returns the period of the outage that it ends, if it ends one.
    pub(crate) fn add(&mut self, attempt: &Attempt<'_>) -> Option<Range<u64>> {
        self.time_of_use += attempt.time.end.saturating_sub(self.latest_end).min(PAUSE_MAX);
        self.latest_end = self.latest_end.max(attempt.time.end);
        let kind = attempt.kind;
        if !self.baselines.contains_key(kind) {
            self.baselines.insert(kind.to_owned(), Baseline::new(self.vocabulary, kind));
        }
        let baseline = self.baselines.get_mut(kind)?;
        if !self.is_warmed_up {
            baseline.add(attempt);
        } else if attempt.outcome == Outcome::Ok && !baseline.has_succeeded() {
            baseline.is_assumed = true;
        }
        self.calm_since.filter(|since| attempt.time.start >= *since && baseline.has_succeeded())?;
        if !self.progress.contains_key(kind) {
            self.progress.insert(kind.to_owned(), Progress::default());
        }

        let progress = self.progress.get_mut(kind)?;
        progress.forget(self.time_of_use.saturating_sub(attempt.time.end - attempt.time.start));
        progress.add(attempt, baseline, self.time_of_use);
        let is_refused = progress.is_refused(baseline);
        if let Some(since) = progress.refusals.add(&attempt.time, !baseline.is_served(attempt), is_refused) {
            progress.outage = Some(progress.outage.map_or(since, |start| start.min(since)));
        }
        if progress.is_suspect(baseline) {
            progress.outage.get_or_insert(attempt.time.start);
            return None;
        }
        progress.outage.take().map(|since| since..attempt.time.end)
    }

    pub(crate) fn baseline(&self, kind: &str) -> Option<&Baseline> {
        self.baselines.get(kind)
    }

    /// Returns each kind of operation that has an outage, with the start of the outage.
    pub(crate) fn outages(&self) -> impl Iterator<Item = (&str, u64)> {
        self.progress.iter().filter_map(|(kind, progress)| Some((kind.as_str(), progress.outage?)))
    }

    /// Returns the start of the oldest outage for which there is recent evidence.
    pub(crate) fn oldest_outage(&mut self) -> Option<u64> {
        let now = self.time_of_use;
        let outages = self.progress.iter_mut().filter_map(|(kind, progress)| {
            progress.forget(now);
            let is_in_use = progress.latest.values().any(|latest| latest.forgotten_at > now);
            let outage = progress.outage?;
            (is_in_use && progress.is_suspect(&self.baselines[kind])).then_some(outage)
        });
        outages.min()
    }

    /// Returns whether some kind of operation has failed since the latest fault, and has not succeeded.
    pub(crate) fn has_stopped(&self) -> bool {
        self.progress.values().any(|progress| progress.outage.is_some() && progress.servers.is_empty())
    }

    /// Returns the number of kinds whose latest operation at a node succeeded.
    pub(crate) fn kinds_served_by(&self, node: NodeId) -> usize {
        self.progress.values().filter(|progress| progress.serving.contains(&node)).count()
    }

    /// Returns whether a node has had operations, and the latest of each kind has failed.
    pub(crate) fn refuses_all(&self, node: NodeId) -> bool {
        self.kinds_served_by(node) == 0 && self.progress.values().any(|progress| progress.latest.contains_key(&node))
    }

    /// Returns whether fewer nodes serve some kind of operation than in the warm-up.
    pub(crate) fn is_refused(&self) -> bool {
        self.progress.iter().any(|(kind, progress)| progress.is_refused(&self.baselines[kind]))
    }
}
