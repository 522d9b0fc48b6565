//! Reads the preloaded keys from the replicas, in rounds until they are right or the deadline has passed.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use hearsay_core::ring::Ring;
use hearsay_core::{Key, LocalEntry, NodeId};
use hearsay_plan::{Preload, topology_at_end};

use super::{Preloader, Survey};
use crate::execution::probe::convergence::siblings;
use crate::execution::{Access, CallError, Deadline, Pauses, PreloadClient, ScanError, number_in};
use crate::record::Defect;

/// The multiple of `converge_within` for which a repair may continue while it makes progress.
const DEADLINES_MAX: u64 = 10;
/// Overdue replicas must show progress within `converge_within` divided by this number.
const OVERDUE_DIVISOR: u64 = 10;
/// The number of consecutive failures after which a reader gives up its node for one round.
const FAILURES_MAX: u32 = 3;
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// The number of keys that stand for all keys before the final check.
const SPOT_CHECK_KEYS: u32 = 16;

impl Preloader<'_> {
    /// Performs the final check. If another check has waited in vain for all of `converge_within`, the replicas are
    /// `overdue`. They then get more time only if they show progress soon.
    pub(crate) async fn check(&self, is_overdue: bool) {
        self.environment.phase("checking the preloaded keys", None);
        self.is_overdue.set(is_overdue);
        let mut check = if !self.plan.abilities().lists_entries {
            self.read_until_right(&self.servers(), self.checked_keys()).await.finish()
        } else {
            self.in_rounds(async || self.scan_all().await).await.finish()
        };
        self.wrong_reads.borrow().add_to(&mut check);
        self.facts().check = Some(check);
    }

    /// Waits until the nodes of a subject have the written keys. The final check reports those that never arrive.
    pub(super) async fn await_replication(&self) {
        let count = self.data.borrow().keys;
        // An eventually consistent system replicates in any order, and a fault must not destroy a key's only copy.
        let mut keys = if self.is_eventual() && self.reads_locally() {
            self.checked_keys()
        } else {
            self.data.borrow().scattered("preload-written", SPOT_CHECK_KEYS)
        };
        keys.extend(count.saturating_sub(self.concurrency() as u32)..count);
        self.read_until_right(&self.servers(), sorted(keys)).await;
    }

    /// Returns whether a subject's replicas can be read without causing a repair.
    pub(crate) fn reads_locally(&self) -> bool {
        self.client().reads_locally()
    }

    /// Waits until some nodes of a subject have all unchanged keys, and returns whether they do.
    pub(crate) async fn await_copies(&self, nodes: &[NodeId]) -> bool {
        let survey = self.read_until_right(nodes, self.unchanged(self.checked_keys())).await;
        survey.open_count() == 0
    }

    /// Waits until all nodes of an eventually consistent subject have the acknowledged changes, and returns whether
    /// they do. The loss of a disk then no longer excuses the loss of those changes. If the cluster `is_healthy`,
    /// the same applies to a change that no node has shown by the deadline.
    pub(crate) async fn settle_changes(&self, is_healthy: bool) -> bool {
        let keys = self.data.borrow().unsettled();
        if !self.is_eventual() || keys.is_empty() {
            return true;
        }
        let survey = self.read_until_right(&self.servers(), keys.clone()).await;
        let is_settled = |index: &u32| {
            let answers = survey.answers[*index as usize];
            !answers.has_gap && (!answers.has_wrong || (is_healthy && !answers.has_right))
        };
        self.data.borrow_mut().settled.extend(keys.into_iter().filter(is_settled));
        survey.open_count() == 0
    }

    /// Returns whether a node of a subject lacks some of a few keys, or `None` if it does not answer.
    pub(crate) async fn lacks_keys(&self, client: &mut dyn PreloadClient, node: NodeId) -> Option<bool> {
        // A transfer in the order of the keys ends with the last key.
        let mut keys = Vec::from_iter(self.data.borrow().keys.checked_sub(1));
        keys.extend(self.data.borrow().scattered("preload-copied", SPOT_CHECK_KEYS));
        let keys = self.unchanged(keys);
        let first = lacks_any(client, node, &keys).await;
        // The client may have had a connection to the node's previous process.
        if first.is_ok() { first.ok() } else { lacks_any(client, node, &keys).await.ok() }
    }

    fn unchanged(&self, mut keys: Vec<u32>) -> Vec<u32> {
        let data = self.data.borrow();
        keys.retain(|index| !data.changes.contains_key(index) && !data.of_steps.contains(index));
        keys
    }

    /// Returns the sorted keys of the final check. A sample includes every changed key.
    fn checked_keys(&self) -> Vec<u32> {
        let data = self.data.borrow();
        let Some(sample) = self.settings.sample else { return (0..data.keys).collect() };
        sorted(data.scattered("preload-sample", sample).into_iter().chain(data.changes.keys().copied()))
    }

    /// Repeats a round until it decides the verdict, or until `converge_within` has passed without progress.
    async fn in_rounds(&self, mut round: impl AsyncFnMut() -> Survey) -> Survey {
        let deadline = Deadline::of_convergence(self.environment, self.plan);
        let latest = self.now() + DEADLINES_MAX * deadline.limit;
        let overdue = Deadline::after(self.environment, deadline.limit / OVERDUE_DIVISOR);
        let mut needs_progress = self.is_overdue.get();
        let mut fewest = u64::MAX;
        let round = async |_| {
            let started = self.now();
            let survey = round().await;
            if survey.open_count() < fewest {
                needs_progress &= fewest == u64::MAX;
                fewest = survey.open_count();
                deadline.count_from(started);
            }
            let has_stalled = needs_progress && started >= overdue.end();
            (survey.is_decided() || has_stalled || started >= latest.min(deadline.end())).then_some(survey)
        };
        let mut survey = deadline.poll(Pauses::Doubling(deadline.limit / 4), round).await;
        for findings in survey.check.findings.values_mut() {
            findings.examples.sort();
        }
        survey
    }

    /// Reads keys from some nodes of a subject. Each round repeats only the keys that are still open.
    async fn read_until_right(&self, nodes: &[NodeId], mut keys: Vec<u32>) -> Survey {
        let all = keys.clone();
        let round = async || {
            let survey = self.read_round(nodes, &keys).await;
            keys.retain(|index| survey.answers[*index as usize].has_wrong || survey.answers[*index as usize].has_gap);
            survey
        };
        let mut survey = self.in_rounds(round).await;
        for index in all.iter().filter(|index| keys.binary_search(index).is_err()) {
            survey.answers[*index as usize].has_right = true;
        }
        survey.check.keys = all.len() as u32;
        survey
    }

    async fn read_round(&self, nodes: &[NodeId], keys: &[u32]) -> Survey {
        let survey = RefCell::new(Survey::new(&self.data.borrow(), self.reads_locally()));
        let done = Cell::new(0);
        let count_read = || self.environment.progress(done.replace(done.get() + 1), (nodes.len() * keys.len()) as u64);
        let readers = self.concurrency().div_ceil(nodes.len().max(1));
        let parts =
            nodes.iter().flat_map(|node| keys.chunks(keys.len().div_ceil(readers).max(1)).map(|it| (*node, it)));
        join_all(parts.map(|(node, part)| self.read_part(node, part, &survey, &count_read))).await;

        let mut survey = survey.into_inner();
        let covers_cluster = nodes.len() == self.servers().len();
        for &index in keys {
            let answers = survey.answers[index as usize];
            let has_copy = answers.has_right || answers.has_wrong;
            // Ordinary reads describe the entire cluster, so a standby may refuse them.
            survey.check.is_incomplete |= answers.has_gap && (survey.check.is_local || !has_copy);
            if covers_cluster && !has_copy && !answers.has_gap {
                // Every node denies that it is a replica.
                survey.examine(&self.data.borrow(), index, nodes[0], &[]);
            }
        }
        survey
    }

    async fn read_part(&self, node: NodeId, mut keys: &[u32], survey: &RefCell<Survey>, count_read: &dyn Fn()) {
        let mut client = self.client();
        let mut failures = 0;
        while let [index, rest @ ..] = keys {
            match client.send(node, Preload::key(*index), Access::Inspect).await {
                Ok(held) => {
                    if let Some(values) = held {
                        survey.borrow_mut().examine(&self.data.borrow(), *index, node, &values);
                        if !client.reads_locally() {
                            self.note_read(*index, node, &values);
                        }
                    }
                    count_read();
                    failures = 0;
                    keys = rest;
                }
                Err(CallError::NotSent(reason) | CallError::Unknown(reason)) if failures + 1 == FAILURES_MAX => {
                    let mut survey = survey.borrow_mut();
                    survey.check.silent.insert(node.to_string(), format!("{}: {reason}", Preload::key(*index)));
                    for index in keys {
                        survey.answers[*index as usize].has_gap = true;
                    }
                    return;
                }
                Err(_) => {
                    failures += 1;
                    self.environment.primitives().sleep(RETRY_PAUSE).await;
                }
            }
        }
    }

    /// Scans the stored entries of Hearsay's own nodes. Their Merkle trees and digests play no part.
    async fn scan_all(&self) -> Survey {
        let topology = topology_at_end(self.plan);
        let ring = topology.natural();
        let keys = self.data.borrow().keys;
        let mut survey = Survey::new(&self.data.borrow(), true);
        let members = self.probe.members();
        if !self.probe.has_members_of(ring) {
            let reason = "a planned change of the members did not happen, so the replicas are unknown";
            survey.check.silent.insert("The cluster".to_owned(), reason.to_owned());
            survey.check.is_incomplete = true;
            return survey;
        }

        let scan = RefCell::new(Scan { survey, ring, found: vec![0; keys as usize], entries: 0 });
        let results = join_all(members.iter().map(|node| self.scan_node(*node, &scan))).await;
        let Scan { mut survey, found, .. } = scan.into_inner();
        let mut silent = Vec::from_iter(self.probe.non_members.borrow().lost().iter().copied());
        for (node, result) in members.into_iter().zip(results) {
            if let Err(reason) = result {
                survey.check.silent.insert(node.to_string(), reason.to_string());
                survey.check.is_incomplete = true;
                silent.push(node);
            }
        }
        for (index, found) in (0..).zip(found).filter(|(_, found)| found.count_ones() as usize != ring.copies()) {
            for (position, node) in ring.replicas(&Key(Preload::key(index).into_bytes())).iter().enumerate() {
                if found >> position & 1 == 0 && !silent.contains(node) {
                    survey.examine(&self.data.borrow(), index, *node, &[]);
                }
            }
        }
        survey
    }

    async fn scan_node(&self, node: NodeId, scan: &RefCell<Scan<'_>>) -> Result<(), ScanError> {
        let mut after = None;
        loop {
            let (entries, more) = match self.probe.scan_page(node, after.clone()).await {
                Ok(page) => page,
                // One slow answer among thousands must not cost an entire round.
                Err(_) => self.probe.scan_page(node, after).await?,
            };
            after = entries.last().map(|entry| entry.key.clone()).filter(|key| *key.0 < *Preload::END.as_bytes());
            let scan = &mut *scan.borrow_mut();
            scan.entries += entries.len() as u64;
            for entry in entries {
                self.examine_entry(node, entry, scan);
            }
            self.environment.progress(scan.entries, (scan.found.len() * scan.ring.copies()) as u64);
            if !more || after.is_none() {
                return Ok(());
            }
        }
    }

    fn examine_entry(&self, node: NodeId, LocalEntry { key, value, .. }: LocalEntry, scan: &mut Scan<'_>) {
        let Some(index) = Preload::index_of(&key.0) else { return };
        let Some(found) = scan.found.get_mut(index as usize) else {
            return scan.survey.report(Defect::Unwritten, index, node, || "was never written".to_owned());
        };
        let Some(position) = scan.ring.replicas(&key).iter().position(|replica| *replica == node) else {
            let describe = || "is stored although the node is not a replica".to_owned();
            if value.is_some() {
                scan.survey.report(Defect::Misplaced, index, node, describe);
            }
            return;
        };
        *found |= 1 << position;
        let bytes = self.client_settings.value_bytes;
        let values = match value {
            Some(value) if value.0.contains(&b'\n') => {
                siblings(&value).map(|sibling| number_in(&sibling, bytes)).collect()
            }
            value => Vec::from_iter(value.map(|value| number_in(&value, bytes))),
        };
        scan.survey.examine(&self.data.borrow(), index, node, &values);
    }
}

fn sorted(keys: impl IntoIterator<Item = u32>) -> Vec<u32> {
    Vec::from_iter(BTreeSet::from_iter(keys))
}

async fn lacks_any(client: &mut dyn PreloadClient, node: NodeId, keys: &[u32]) -> Result<bool, CallError> {
    for index in keys {
        if client.send(node, Preload::key(*index), Access::Inspect).await? == Some(Vec::new()) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The state that the scans of all nodes share.
struct Scan<'a> {
    survey: Survey,
    ring: &'a Ring,
    /// For each key, the set of positions in its list of replicas at which it was found.
    found: Vec<u32>,
    entries: u64,
}
