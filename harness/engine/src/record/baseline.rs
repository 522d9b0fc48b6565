//! Describes how a cluster served one kind of operation in the warm-up.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use hearsay_checkers::Outcome;
use hearsay_checkers::record::Refusal;
use hearsay_core::{Conflict, NodeId};
use hearsay_plan::Plan;
use hearsay_workloads::{Setting, WorkloadSpec};

/// The operations that a healthy system accepts, whatever it stores.
const READS: [&str; 3] = ["read", "scan", "poll"];
const PLAIN_WRITES: [&str; 9] =
    ["write", "delete", "delete-range", "add", "append", "enqueue", "send", "publish", "generate"];
/// The operations that a healthy system may refuse because of conflicts or balances, and the share that it may refuse
/// even if it refused none in the warm-up.
const CONTENDED: [&str; 2] = ["txn", "transfer"];
const CONTENDED_FAILURES: f64 = 0.15;
/// A lock with at most this lease cannot stay held for long, even if its release was lost.
const SHORT_LEASE_MS: u64 = 5_000;
/// The number of successes from which a kind of operation can count as reliable, and its highest share of failures.
const RELIABLE_SUCCESSES_MIN: u64 = 5;
const RELIABLE_FAILURES_MAX: f64 = 0.25;
/// The share of successes that is assumed for an operation which first succeeded after the warm-up.
const ASSUMED_SHARE: f64 = 0.2;

/// The result of one operation of the workload. Times are in nanoseconds.
#[derive(Clone, Debug)]
pub(crate) struct Attempt<'a> {
    pub(crate) kind: &'a str,
    pub(crate) node: NodeId,
    pub(crate) key: &'a str,
    pub(crate) time: Range<u64>,
    pub(crate) outcome: Outcome,
    pub(crate) error: Option<&'a str>,
}

impl Attempt<'_> {
    /// Returns whether the error has the code of a false condition.
    fn states_condition(&self) -> bool {
        let code = self.error.and_then(|error| error.split(':').next());
        [Refusal::Mismatch, Refusal::Absent].iter().any(|refusal| code == Some(refusal.code()))
    }
}

/// The reasons for which a healthy system refuses a kind of operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Nature {
    /// It never does.
    Plain,
    /// It refuses some operations because of conflicts or balances.
    Contended,
    /// It refuses most operations, because another client holds the lock, but not all.
    Exclusive,
    /// It may refuse every operation.
    Conditional,
}

/// The properties of a plan that decide the nature of its operations.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Vocabulary {
    /// Whether any operation may have a condition. Maelstrom lets a node refuse any request.
    is_open: bool,
    /// Whether a node refuses a write that has not seen enough of the siblings of its key.
    limits_siblings: bool,
    has_short_lease: bool,
}

impl Vocabulary {
    pub(super) fn of(plan: &Plan) -> Vocabulary {
        let is_maelstrom = plan.subject.as_ref().is_some_and(|subject| subject.maelstrom().is_some());
        Vocabulary {
            is_open: is_maelstrom || matches!(plan.workload, WorkloadSpec::Custom(_)),
            limits_siblings: plan.abilities().has_known_protocol && plan.cluster.conflict == Conflict::Dcc,
            has_short_lease: plan.workload.load().settings.get(Setting::Lease).is_some_and(|ms| ms <= SHORT_LEASE_MS),
        }
    }

    fn nature(self, kind: &str) -> Nature {
        match kind {
            _ if self.is_open => Nature::Conditional,
            _ if READS.contains(&kind) || (PLAIN_WRITES.contains(&kind) && !self.limits_siblings) => Nature::Plain,
            _ if CONTENDED.contains(&kind) => Nature::Contended,
            "acquire" if self.has_short_lease => Nature::Exclusive,
            _ => Nature::Conditional,
        }
    }
}

/// The results at some nodes, from the first success at each node on.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) successes: u64,
    pub(crate) failures: u64,
}

/// The results of one kind of operation in the warm-up.
#[derive(Debug)]
pub(crate) struct Baseline {
    nature: Nature,
    nodes: BTreeMap<NodeId, Tally>,
    pub(crate) total: Tally,
    /// The number of nodes that had a success.
    servers: usize,
    served_keys: BTreeSet<String>,
    /// Whether every refusal so far named a false condition, once there has been a refusal.
    states_conditions: Option<bool>,
    /// Whether the operation first succeeded after the warm-up.
    pub(super) is_assumed: bool,
}

impl Baseline {
    pub(super) fn new(vocabulary: Vocabulary, kind: &str) -> Baseline {
        Baseline {
            nature: vocabulary.nature(kind),
            nodes: BTreeMap::new(),
            total: Tally::default(),
            servers: 0,
            served_keys: BTreeSet::new(),
            states_conditions: None,
            is_assumed: false,
        }
    }

    pub(super) fn add(&mut self, attempt: &Attempt<'_>) {
        if attempt.outcome == Outcome::Fail {
            self.states_conditions = Some(self.states_conditions != Some(false) && attempt.states_condition());
        }
        let is_served = self.is_served(attempt);
        if is_served && !self.served_keys.contains(attempt.key) {
            self.served_keys.insert(attempt.key.to_owned());
        }
        let tally = self.nodes.entry(attempt.node).or_default();
        self.servers += usize::from(is_served && tally.successes == 0);
        let has_failed = !is_served && tally.successes > 0;
        for tally in [tally, &mut self.total] {
            tally.successes += u64::from(is_served);
            tally.failures += u64::from(has_failed);
        }
    }

    /// Returns whether an operation succeeded, or may have been refused because its condition was false.
    pub(crate) fn is_served(&self, attempt: &Attempt<'_>) -> bool {
        let may_be_condition = || self.states_conditions != Some(true) || attempt.states_condition();
        attempt.outcome == Outcome::Ok
            || (attempt.outcome == Outcome::Fail && self.nature == Nature::Conditional && may_be_condition())
    }

    /// Returns whether a write failed for a stated condition that the workload did not ask for. A client with optimistic
    /// concurrency control adds such a condition. Its failures depend on the contention, and not on the cluster's health.
    pub(crate) fn is_conflict(&self, attempt: &Attempt<'_>) -> bool {
        self.nature == Nature::Plain && !READS.contains(&attempt.kind) && attempt.states_condition()
    }

    pub(super) fn has_succeeded(&self) -> bool {
        self.total.successes > 0 || self.is_assumed
    }

    /// Returns whether a key must be available. If operations often fail, only a key that had a success must be.
    pub(crate) fn covers_key(&self, key: &str) -> bool {
        self.nature != Nature::Exclusive && (self.is_reliable() || self.served_keys.contains(key))
    }

    /// Returns the share of failures that is normal at a node which serves the operation.
    pub(crate) fn failed_share(&self) -> f64 {
        let observed = self.total.failures as f64 / (self.total.successes + self.total.failures).max(1) as f64;
        if self.nature == Nature::Contended { observed.max(CONTENDED_FAILURES) } else { observed }
    }

    fn is_reliable(&self) -> bool {
        self.nature != Nature::Exclusive
            && self.failed_share() <= RELIABLE_FAILURES_MAX
            && self.total.successes >= RELIABLE_SUCCESSES_MIN
    }

    /// Returns whether each of this many nodes must serve most requests. Nodes that have divided the work of a former
    /// leader need not.
    pub(crate) fn expects_reliability(&self, servers: usize) -> bool {
        self.is_reliable() && (self.has_equal_nodes() || servers <= self.servers)
    }

    /// Returns whether each node must serve each key. A few failures may come from nodes that do not own their key.
    pub(crate) fn expects_every_key_everywhere(&self) -> bool {
        self.is_reliable() && self.has_equal_nodes() && self.total.failures == 0 && self.nature == Nature::Plain
    }

    fn has_equal_nodes(&self) -> bool {
        self.servers > 1 && self.servers == self.nodes.len()
    }

    /// Returns a cautious estimate of the share of successes. Any node that never served may get as many requests.
    pub(crate) fn share(&self) -> f64 {
        let at_servers = self.total.successes as f64 / (self.total.successes + self.total.failures + 1) as f64;
        if self.is_assumed { ASSUMED_SHARE } else { at_servers * self.servers as f64 / self.nodes.len().max(1) as f64 }
    }

    /// Returns whether fewer nodes serve than in the warm-up. If only some nodes served then, others may take over.
    pub(crate) fn lacks_nodes(&self, failing: &BTreeSet<NodeId>, serving: &BTreeSet<NodeId>) -> bool {
        let has_served = |node: &&NodeId| self.nodes.get(*node).is_some_and(|tally| tally.successes > 0);
        let lost = failing.iter().filter(has_served).count();
        let is_replaced = || serving.iter().filter(|node| !has_served(node)).take(lost).count() == lost;
        !failing.is_empty() && (serving.is_empty() || self.has_equal_nodes() || !is_replaced())
    }
}
