//! The `faults` section of a standard campaign: a pattern, and the further faults that the subject survives.

use std::collections::BTreeSet;
use std::fmt;

use hearsay_workloads::COMMAND;

use super::patterns::mixed;
use super::{CampaignShape, ExtraFaults, FaultPattern, Needs};
use crate::bounds::bare_quorums_ms;
use crate::subject::behavior::Survived;
use crate::subject::{Purpose, Subject};

/// The shortest time that a node gets to recover lost data before the next fault.
const QUIET_MIN_S: u64 = 4;
/// The timing of an address change.
const MOVE: &str = "for: [500ms, 2s], dns_delay: [1s, 3s], weight: 0";

/// A gossip layer or a stateless server may write nothing to its disk, and a power cut would then have no effect.
pub(super) fn has_power_cuts(subject: &Subject, workload: &str) -> bool {
    stores_data(workload) && !subject.is_in_memory()
}

fn stores_data(workload: &str) -> bool {
    !matches!(workload, "membership" | "broadcast" | COMMAND)
}

/// Returns whether the standard campaign has changes of the members or maintenance commands.
pub(crate) fn can_interrupt(subject: &Subject) -> bool {
    subject.changes_members() || subject.faults.values().any(|fault| fault.purpose != Purpose::Fault)
}

/// Returns whether the standard campaign of a subject can have bare quorums.
pub(crate) fn can_have_bare_quorums(subject: &Subject, workload: &str) -> bool {
    subject.nodes > 2 && subject.has_equal_nodes_with_disks() && stores_data(workload) && subject.maelstrom().is_none()
}

impl Subject {
    pub(crate) fn has_equal_nodes_with_disks(&self) -> bool {
        self.roles.is_empty() && !self.is_in_memory()
    }

    pub(super) fn changes_members(&self) -> bool {
        [Survived::Join, Survived::Retire, Survived::Replace].iter().any(|change| change.applies_to(self))
    }
}

/// The length of the fault phase, and the contents of the `faults` section.
pub(super) struct Faults {
    pub(super) seconds: u64,
    pub(super) between: &'static str,
    pub(super) concurrent: u32,
    /// The kinds without which a run can pass.
    pub(super) optional: BTreeSet<String>,
    /// The name and the parameters of each entry under `kinds`.
    kinds: Vec<(&'static str, String)>,
    /// The other lines of the section.
    settings: Vec<String>,
}

impl Faults {
    pub(super) fn of(subject: &Subject, workload: &str, needs: Needs, shape: &CampaignShape) -> Faults {
        let repair_s = subject.repair_interval_ms().unwrap_or(0).div_ceil(1_000);
        // A repair may just have started, and the next one needs time as well.
        let quiet_s = QUIET_MIN_S.max(repair_s + repair_s / 4 + 2);

        let pattern = shape.pattern.unwrap_or(FaultPattern::Mixed);
        let mut faults = pattern.faults(subject, workload, needs, shape.focus);
        shape.extra_faults.unwrap_or(ExtraFaults::None).add_to(&mut faults, subject);
        if shape.bare_quorums > 0 {
            faults.add_bare_quorums(shape.bare_quorums);
        }
        let plain = mixed(subject, workload, needs);
        faults.optional = faults.names().filter(|kind| !plain.has(kind)).map(str::to_owned).collect();
        if stores_data(workload) && subject.is_in_memory() {
            faults.keep_data_in_memory(subject.nodes, quiet_s);
        }
        faults.remove(|kind| shape.rules_out(kind));
        if faults.kinds.is_empty() {
            faults.add("pause", "nodes: one, for: [1s, 4s]");
        }

        let is_wanted = |fault: &Survived| fault.applies_to(subject) && !shape.rules_out(fault.name());
        let survived = Vec::from_iter(Survived::ALL.into_iter().filter(is_wanted));
        faults.add_survived(subject, &survived, workload, quiet_s);
        faults.add_maintenance(subject, shape);

        let lasting = lasting_faults(subject, &is_wanted).join(", ");
        let spares = survived.iter().filter(|fault| matches!(fault, Survived::Join | Survived::Replace)).count();
        faults.settings.extend((!lasting.is_empty()).then(|| format!("lasting: [{lasting}]")));
        faults.settings.extend((spares > 0).then(|| format!("spares: {spares}")));
        let has_target = ["join", "retire", "replace", "custom"].iter().any(|kind| faults.has(kind));
        let has_means = ["crash", "power-cut", "pause", "partition"].iter().any(|kind| faults.has(kind));
        if shape.has_interruptions && has_target && has_means {
            faults.settings.push("interruptions: true".to_owned());
        }
        faults
    }

    pub(super) fn new(seconds: u64, between: &'static str) -> Faults {
        Faults { seconds, between, concurrent: 1, optional: BTreeSet::new(), kinds: Vec::new(), settings: Vec::new() }
    }

    pub(super) fn add(&mut self, kind: &'static str, parameters: impl Into<String>) {
        self.kinds.push((kind, parameters.into()));
    }

    pub(super) fn remove(&mut self, is_unwanted: impl Fn(&str) -> bool) {
        self.kinds.retain(|(kind, _)| !is_unwanted(kind));
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &'static str> {
        self.kinds.iter().map(|(kind, _)| *kind)
    }

    pub(super) fn has(&self, kind: &str) -> bool {
        self.names().any(|name| name == kind)
    }

    /// Adds the rounds of bare quorums, and lists the kinds of faults that only they have in this pattern.
    fn add_bare_quorums(&mut self, rounds: u16) {
        for (kind, parameters) in [("crash", ""), ("power-cut", ""), ("leave", ""), ("slow-disk", "sync: 150ms, ")] {
            self.add(kind, format!("nodes: one, {parameters}for: 200ms, at_least: 0, weight: 0"));
        }
        self.seconds += bare_quorums_ms(rounds).div_ceil(1_000);
        self.settings.push(format!("bare_quorums: {rounds}"));
    }

    /// Replaces the restarts with those that a system survives without files: one node at a time, which
    /// then gets `quiet_s` to copy the data from the others.
    fn keep_data_in_memory(&mut self, nodes: u16, quiet_s: u64) {
        let has_restarts = self.has("crash");
        self.remove(|kind| matches!(kind, "crash" | "power-cut" | "leave"));
        if nodes == 1 {
            self.add("pause", "nodes: one, for: [1s, 4s]");
        } else if has_restarts {
            for kind in ["crash", "leave"] {
                self.add(kind, format!("nodes: one, for: [500ms, 2s], quiet: {quiet_s}s, weight: 0"));
                self.seconds += 2 * quiet_s;
            }
            self.concurrent = 1;
        }
    }

    /// Adds the faults that the subject survives, and the time that they need. A node that has lost data
    /// gets `quiet_s` to recover it.
    fn add_survived(&mut self, subject: &Subject, survived: &[Survived], workload: &str, quiet_s: u64) {
        let change_s = if workload == "membership" { 10 } else { 5 };
        let losses = |quiet_s: u64| format!("for: [100ms, 500ms], quiet: {quiet_s}s, at_least: 2, weight: 0");
        for fault in survived {
            let (seconds, parameters) = match fault {
                // The node returns while clients still use the keys that it has lost. Refilling a
                // disk can hide earlier divergence, so other faults need time after the last wipe.
                Survived::Wipe => (19 + 4 * quiet_s, losses(quiet_s)),
                // An old backup and a recent one undo different kinds of state. One of the restored
                // nodes is cut off for 2 s.
                Survived::Restore => (27 + 4 * quiet_s, format!("age: [1s, 10s], {}", losses(quiet_s + 2))),
                // A system without files survives only the restart of one node at a time.
                Survived::AddressChange if subject.is_in_memory() => {
                    self.concurrent = 1;
                    (3 + 2 * quiet_s, format!("nodes: one, {MOVE}, quiet: {quiet_s}s"))
                }
                Survived::AddressChange if subject.nodes == 1 => (5, format!("nodes: one, {MOVE}")),
                Survived::AddressChange => {
                    self.add("address-change", format!("nodes: 2, swap: true, {MOVE}"));
                    (15, format!("nodes: [one, all], {MOVE}"))
                }
                _ => (change_s + 2 * (quiet_s - 1), format!("for: {change_s}s, quiet: {}s", quiet_s - 1)),
            };
            self.seconds += seconds;
            self.add(fault.name(), parameters);
        }
    }

    /// Adds the commands that an operator would run. A command of one role would need a `target`.
    fn add_maintenance(&mut self, subject: &Subject, shape: &CampaignShape) {
        // The first run of a command is not interrupted, because it measures the duration.
        let (seconds, parameters) = match shape.has_interruptions {
            true => (10, "for: 1s, at_least: 4"),
            false => (4, "for: 500ms"),
        };
        for (name, fault) in &subject.faults {
            if fault.purpose != Purpose::Fault && !shape.rules_out(name) {
                self.seconds += seconds;
                self.add("custom", format!("name: {name:?}, {parameters}, weight: 0"));
            }
        }
    }
}

impl fmt::Display for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "faults:\n  between: {}", self.between)?;
        if self.concurrent > 1 {
            writeln!(f, "  max_concurrent: {}", self.concurrent)?;
        }
        for setting in &self.settings {
            writeln!(f, "  {setting}")?;
        }
        writeln!(f, "  kinds:")?;
        for (kind, parameters) in &self.kinds {
            writeln!(f, "    - {kind}: {{{parameters}}}")?;
        }
        Ok(())
    }
}

/// Returns the choices for a last fault that is never healed.
fn lasting_faults(subject: &Subject, is_wanted: &dyn Fn(&Survived) -> bool) -> Vec<String> {
    // A fault cannot name its nodes if the members change.
    let has_fixed_members = !subject.changes_members();
    let target = if subject.can_name_leader() && has_fixed_members { ", target: leader" } else { "" };
    let mut faults = Vec::new();
    if is_wanted(&Survived::LastingCrash) {
        faults.push(format!("crash: {{nodes: one{target}}}"));
    }
    if is_wanted(&Survived::LastingPartition) {
        faults.push(format!("partition: {{shapes: isolate-one{target}}}"));
        let partial = ["partition: {target: n1, shapes: one-way}", "partition: {target: n1, from: n2}"];
        if has_fixed_members {
            faults.extend(partial.map(str::to_owned));
        }
    }
    faults
}
