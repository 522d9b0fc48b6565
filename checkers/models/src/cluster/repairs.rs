//! Counts the keys that prove that the system repairs its replicas by itself.
//!
//! A key counts if a replica lacked a change because of a fault, and had it later, and no client used
//! the key in between. A later write would have replaced the value, and a read may repair it. If a
//! restart can explain the arrival, the key shows only that a node *catches up* when it starts.

use std::collections::{BTreeMap, BTreeSet};

use super::facts::{Facts, Outage, node_number};
use crate::verdict::figure::Figure;
use hearsay_history::event::{Function, Operation, Outcome, RunHistory};
use hearsay_history::util::text::counted;

/// The time after an operation in which replication or read repair may be in flight.
const REPLICATION_LAG: u64 = 200_000_000;

/// The arrival of a change at a replica.
pub(crate) struct Arrival<'a> {
    pub(crate) change: &'a Operation,
    /// The time by which the change had certainly taken effect on some node.
    pub(crate) visible_at: Option<u64>,
    pub(crate) node: u16,
    /// The start of the last poll in which the replica lacked the change, or 0.
    pub(crate) lacked_at: u64,
    /// A time at which the replica had the change.
    pub(crate) seen: u64,
}

/// The repaired keys of a run.
pub(crate) struct Repairs<'a> {
    facts: &'a Facts<'a>,
    /// For each key, the operations that may have reached a replica, in the order of invocation. Each
    /// has the time by which it and all earlier ones had ended.
    uses: BTreeMap<&'a str, Vec<(&'a Operation, u64)>>,
    /// The end of the last scan of each prefix.
    scans: BTreeMap<&'a str, u64>,
    keys: BTreeSet<&'a str>,
    deleted_keys: BTreeSet<&'a str>,
    caught_up_keys: BTreeSet<&'a str>,
}

impl<'a> Repairs<'a> {
    pub(crate) fn new(history: &'a RunHistory, facts: &'a Facts<'a>) -> Repairs<'a> {
        let (uses, scans, keys, deleted_keys, caught_up_keys) = Default::default();
        let mut repairs = Repairs { facts, uses, scans, keys, deleted_keys, caught_up_keys };
        for operation in history.operations.iter().take_while(|_| !facts.outages.is_empty()) {
            let ended = operation.completed.unwrap_or(operation.invoked.saturating_add(facts.client_timeout));
            if operation.f == Function::Scan {
                let last = repairs.scans.entry(&operation.key).or_default();
                *last = ended.max(*last);
            } else if operation.f.is_read() || operation.outcome != Outcome::Fail {
                let uses = repairs.uses.entry(&operation.key).or_default();
                uses.push((operation, uses.last().map_or(ended, |(_, earlier)| ended.max(*earlier))));
            }
        }
        repairs
    }

    /// Returns the uses of a key that began before `time`.
    fn uses_before(&self, key: &str, time: u64) -> &[(&'a Operation, u64)] {
        let uses = self.uses.get(key).map_or(&[][..], Vec::as_slice);
        &uses[..uses.partition_point(|(operation, _)| operation.invoked < time)]
    }

    /// Returns the last change of a key that began before `time` and satisfies `is_source`.
    pub(crate) fn last_change(
        &self,
        key: &str,
        time: u64,
        is_source: impl Fn(&Operation) -> bool,
    ) -> Option<&'a Operation> {
        let mut operations = self.uses_before(key, time).iter().map(|(operation, _)| *operation);
        operations.rfind(|operation| !operation.f.is_read() && is_source(operation))
    }

    /// Counts the key of an arrival if that was a repair. `usable` returns the time between two
    /// moments in which the machine did not delay the nodes.
    pub(crate) fn add(&mut self, arrival: &Arrival<'a>, usable: impl Fn(u64, u64) -> u64) {
        let Arrival { change, node, lacked_at, seen, .. } = *arrival;
        let key = change.key.as_str();
        let uses = self.uses_before(key, seen);
        let Some(((_, used_until), visible_at)) = uses.last().zip(arrival.visible_at) else { return };
        let scans = (0..=key.len()).filter_map(|length| self.scans.get(key.get(..length)?));
        let unused_since = visible_at.max(*scans.fold(used_until, Ord::max));

        let proves_repair =
            |time: u64| (unused_since..=seen).contains(&time) && usable(unused_since, time) >= REPLICATION_LAG;
        let is_repair = self.facts.outages.iter().any(|outage| {
            let may_be_cause = outage.period.start <= lacked_at && change.invoked <= outage.period.end;
            (may_be_cause && proves_repair(lacked_at))
                || (unused_since < outage.period.end && self.withheld_until(outage, arrival).is_some_and(proves_repair))
        });
        if is_repair {
            let explains = |outage: &Outage| {
                outage.catching_up.contains(&node) && change.invoked <= outage.period.end && outage.period.start <= seen
            };
            let keys = if self.facts.outages.iter().any(explains) { &mut self.caught_up_keys } else { &mut self.keys };
            keys.insert(key);
            self.deleted_keys.extend(matches!(change.f, Function::Delete | Function::Remove).then_some(key));
        }
    }

    /// Returns the time until which a fault kept a change from a replica, if it certainly did. No poll
    /// has to show that, because a node may catch up before its first answer.
    fn withheld_until(
        &self,
        outage: &Outage,
        &Arrival { change, node, lacked_at, seen, .. }: &Arrival<'_>,
    ) -> Option<u64> {
        if outage.joined == Some(node) || outage.emptied.contains(&node) {
            // An empty replica needs no delete.
            let time = if outage.joined == Some(node) { outage.period.start } else { outage.period.end };
            return (change.f != Function::Delete).then_some(time);
        }

        if outage.rolled_back_to.is_some_and(|time| (time..outage.period.end).contains(&change.invoked)) {
            // Until the next fault, only the restored node answers for the first time since a restart.
            let is_latest = || {
                !self.facts.outages.iter().any(|other| (outage.period.start + 1..seen).contains(&other.period.start))
            };
            let is_restored = outage.down.contains(&node) || (outage.down.is_empty() && lacked_at == 0 && is_latest());
            return is_restored.then_some(outage.period.end);
        }

        let is_blocked = |from: u16, to: u16| outage.blocked.contains(&(from, to));
        let is_cut_off = |(operation, _): &(&Operation, u64)| {
            let mut relays = self.facts.owners.get(&change.key).into_iter().flatten();
            operation.node.as_deref().and_then(node_number).is_some_and(|from| {
                relays.all(|by| is_blocked(from, *by) || is_blocked(*by, node)) && is_blocked(from, node)
            })
        };
        let uses = self.uses_before(&change.key, seen).iter().rev();
        let mut uses = uses.take_while(|(operation, _)| operation.index >= change.index);
        (outage.period.contains(&change.invoked) && (outage.down.contains(&node) || uses.all(is_cut_off)))
            .then_some(outage.period.end)
    }

    /// Explains why the run has not tested convergence. Only a partition needs a repair without a restart.
    pub(crate) fn untested(&self) -> Option<&'static str> {
        if self.facts.outages.is_empty() || !self.keys.is_empty() || !self.facts.requires_repair {
            None
        } else if self.caught_up_keys.is_empty() {
            Some(
                "No key is known to have needed repair, so the run did not test anti-entropy. Set `key_life: 1s` in \
                 the workload, and use faults that make replicas miss writes, such as `partition` or `crash`.",
            )
        } else {
            self.facts.outages.iter().any(|outage| outage.separates).then_some(
                "A restart can explain every repair, so the run did not test anti-entropy. Lengthen the partitions \
                 or `phases.faults`, or set `key_life: 1s` in the workload.",
            )
        }
    }

    /// Records the counts, and returns the sentences to append to the explanation of a pass.
    pub(crate) fn report(&self, evidence: &mut BTreeMap<String, f64>) -> String {
        if self.facts.outages.is_empty() {
            return String::new();
        }
        evidence.insert(Figure::KeysRepaired.into(), self.keys.len() as f64);
        evidence.insert("keys_caught_up".to_owned(), self.caught_up_keys.len() as f64);
        evidence.insert("deletes_repaired".to_owned(), self.deleted_keys.len() as f64);

        let keys = |keys: &BTreeSet<&str>| counted(keys.len() as u64, "key");
        match (self.keys.is_empty(), self.caught_up_keys.is_empty()) {
            (true, true) => String::new(),
            (true, false) => format!(" Restarted nodes caught up on {}.", keys(&self.caught_up_keys)),
            (false, _) => format!(" The nodes repaired {} without a later write, read or restart.", keys(&self.keys)),
        }
    }
}
