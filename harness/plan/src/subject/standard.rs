//! Derives the standard campaign of a subject from its promises.

use hearsay_checkers::depends_on_sessions;
use hearsay_workloads::{COMMAND, WorkloadSpec};

use super::behavior::{Storage, Survived};
use super::load::has_key;
use super::{Deletes, Purpose, Subject};
use crate::campaign::Phases;

/// Keys retire all the time, so every fault leaves some that only anti-entropy can repair. The popular
/// keys provoke races. The others live for many seconds, so they reach every replica before a fault.
const RETIRING_KEYS: &str = "keys: 10, key_choice: zipf, writes_per_key: 8, clients: 6, rate: 100";

/// Lossy links leave a write on few replicas, where only some reads see it. They overlap no other
/// fault, because those reads need a quorum, and the write could not survive a lost disk.
const LOSSY_LINKS: &str = "loss: 40%, jitter: 20ms, distribution: pareto, for: [1500ms, 12s], quiet: 300ms";
/// The timing of an address change.
const MOVE: &str = "for: [500ms, 2s], dns_delay: [1s, 3s], weight: 0";

/// Returns whether `text` is a subject file rather than a campaign file.
pub(crate) fn is_subject(text: &str) -> bool {
    ["start", "client", "roles", "image"].iter().any(|key| has_key(text, key)) && !has_key(text, "campaign")
}

/// The shortest time that a node gets to recover lost data before the next fault.
const QUIET_MIN_S: u64 = 4;

/// Returns the promised workloads that have a standard campaign. The first is the default.
pub(crate) fn standard_workloads(subject: &Subject) -> Vec<&str> {
    // Prefer a workload whose guarantee any fault can violate.
    let preferred = ["register", "cas", "set", "counter", "list-append"];
    let mut promised = subject.promised_workloads();
    // Only a campaign can define the operations of a custom workload.
    promised.remove("custom");
    promised.remove(COMMAND);
    if promised.is_empty() && !subject.client.exists() {
        // `shell` and `subject check` need no programs, and `--set` can add them for a run.
        promised.insert(COMMAND);
    }
    let first = Vec::from_iter(preferred.into_iter().filter(|workload| promised.remove(workload)));
    first.into_iter().chain(promised).collect()
}

/// Returns the YAML text of the standard campaign. `path` is the path of the subject file, and `chosen`
/// is one of the [`standard_workloads`].
pub(crate) fn standard_campaign(subject: &Subject, path: &str, chosen: Option<&str>) -> String {
    let promised = standard_workloads(subject);
    let workload = chosen.or(promised.first().copied()).unwrap_or("register");
    // A subject without guarantees can still be tried out. It is checked for linearizability, the
    // most commonly intended model.
    let expect = if promised.is_empty() { "expect: {linearizable: holds}\n" } else { "" };

    // A gossip layer or a stateless server may write nothing to its disk, and a power cut would then have no effect.
    let stores_data = !matches!(workload, "membership" | "broadcast" | COMMAND);
    let is_in_memory = stores_data && subject.levels.behavior.storage == Storage::Memory;
    let (last_faults, last_fault) = match is_in_memory || !stores_data {
        true => ("graceful restarts", "leave: {nodes: one"),
        false => ("power cuts", "power-cut: {nodes: [one, all]"),
    };
    let repair_s = subject.repair_interval_ms().unwrap_or(0).div_ceil(1_000);
    // A repair may just have started, and the next one needs time as well.
    let quiet_s = QUIET_MIN_S.max(repair_s + repair_s / 4 + 2);
    let needs = Needs::of(subject, workload);
    let roles = subject.roles.iter().filter(|(_, role)| !role.job).count().max(1) as u64;
    let survived: Vec<Survived> = Survived::ALL.into_iter().filter(|fault| fault.applies_to(subject)).collect();
    let mut faults = match subject.nodes > 1 && needs.stale_replicas() {
        true => Faults::for_stale_replicas(needs, roles),
        false => Faults::general(subject.nodes, roles, workload, last_fault),
    };
    if is_in_memory {
        faults.keep_data_in_memory(subject.nodes, quiet_s);
    }
    faults.add(subject, &survived, workload, quiet_s);
    let converge_within = match 3 * repair_s {
        seconds if seconds * 1_000 > Phases::CONVERGE_WITHIN_DEFAULT_MS => format!(", converge_within: {seconds}s"),
        _ => String::new(),
    };

    format!(
        "campaign: {name}{suffix}\n\
         about: checks the guarantees of {name} under partitions, crashes, pauses and {last_faults}\n\
         subject: {path:?}\n\
         workload:\n  {workload}: {{{load}}}\n\
         phases: {{warmup: 3s, faults: {seconds}s, healed: 5s{converge_within}}}\n\
         faults:\n  {settings}\n  kinds:\n    - {kinds}\n{expect}",
        name = subject.name,
        suffix = chosen.map(|workload| format!("-{workload}")).unwrap_or_default(),
        load = load(subject, workload, needs),
        seconds = faults.seconds,
        settings = faults.settings.join("\n  "),
        kinds = faults.kinds.join("\n    - "),
    )
}

/// The kinds of guarantee that need more than the general campaign. The promises of all levels
/// count, so that runs at different levels are comparable.
#[derive(Clone, Copy)]
struct Needs {
    convergence: bool,
    sessions: bool,
}

impl Needs {
    fn of(subject: &Subject, workload: &str) -> Needs {
        let models = subject.promised_checkers(workload);
        let orders_reads = |model: &&str| depends_on_sessions(model) || *model == "monotonic-quorum-reads";
        Needs {
            convergence: workload == "register" && models.contains_key("convergence"),
            sessions: subject.maelstrom().is_none() && models.keys().any(orders_reads),
        }
    }

    fn stale_replicas(self) -> bool {
        self.convergence || self.sessions
    }
}

/// Returns the settings of the workload.
fn load(subject: &Subject, workload: &str, needs: Needs) -> String {
    match workload {
        "membership" | COMMAND => String::new(),
        "broadcast" => "clients: 3, rate: 10".to_owned(),
        "unique-ids" => "clients: 6, rate: 100".to_owned(),
        "register" if needs.convergence || (needs.sessions && subject.deletes().is_some()) => {
            format!("{RETIRING_KEYS}, mix: {{read: 70, write: 20, delete: 10}}, deletes: if-supported")
        }
        "register" if needs.sessions => format!("{RETIRING_KEYS}, mix: {{read: 75, write: 25}}"),
        "register" if subject.deletes() == Some(Deletes::Permanent) => {
            "keys: 5, clients: 6, rate: 100, mix: {read: 50, write: 40, delete: 10}".to_owned()
        }
        // A page is shorter than most scans, and many rows are deleted.
        "scan" => {
            let deletes = if subject.deletes() == Some(Deletes::Unsupported) { 0 } else { 20 };
            format!(
                "keys: 60, groups: 3, page: 3, clients: 6, rate: 100, mix: {{read: 10, scan: 30, write: 40, delete: {deletes}}}"
            )
        }
        "set" | "counter" if may_skip_cold_keys(subject, workload) && !needs.sessions => {
            "keys: 5, clients: 6, sessions: 4, rate: 100".to_owned()
        }
        _ => "keys: 5, clients: 6, rate: 100".to_owned(),
    }
}

/// Only the cold keys of the last partition can show the repair of a collection. A client that waits for a quorum would
/// skip their adds, unless it has further sessions. Those of a shared program need no further process.
fn may_skip_cold_keys(subject: &Subject, workload: &str) -> bool {
    subject.promised_checkers(workload).contains_key("eventual")
        && !subject.levels.names(super::Direction::Write).is_empty()
        && matches!(subject.client, super::Client::Program { shared: true, .. })
}

/// The length of the fault phase, and the lines of the `faults` section.
struct Faults {
    seconds: u64,
    settings: Vec<String>,
    kinds: Vec<String>,
}

impl Faults {
    /// Returns faults for any system, with at least one pause for each of its `roles`.
    fn general(nodes: u16, roles: u64, workload: &str, last_fault: &str) -> Faults {
        // A failure detector needs several seconds to notice a failure.
        let (seconds, [partition, pause, crash]) = match workload {
            "membership" => (58 + 12 * roles, ["[10s, 12s]"; 3]),
            _ => (36 + 4 * roles, ["[3s, 6s]", "[1s, 4s]", "[1s, 3s]"]),
        };
        let mut kinds = Vec::new();
        if nodes > 1 {
            kinds.push(format!("partition: {{shapes: [isolate-one, halves], for: {partition}}}"));
            kinds.push(format!("pause: {{nodes: one, for: {pause}, at_least: {roles}}}"));
        }
        kinds.push(format!("crash: {{nodes: [one, all], for: {crash}}}"));
        kinds.push(format!("{last_fault}, for: [1s, 3s]}}"));
        Faults { seconds, settings: vec!["between: [1s, 3s]".to_owned()], kinds }
    }

    /// Returns faults that keep replicas stale for most of the time.
    fn for_stale_replicas(needs: Needs, roles: u64) -> Faults {
        // A pause or a crash during a partition makes clients time out and fail over to a stale replica.
        let (concurrent, pauses, links) = if needs.sessions { (2, 3, 3) } else { (1, 1, 2) };
        let pauses = pauses + roles - 1;
        let kinds = [
            "partition: {shapes: [isolate-one, halves], for: [2s, 8s], at_least: 3, weight: 2}",
            &format!("pause: {{nodes: one, for: [700ms, 3s], at_least: {pauses}}}"),
            "crash: {nodes: [one, all], for: [500ms, 2s], weight: 0}",
            "power-cut: {nodes: [one, all], for: [500ms, 2s], weight: 0}",
            &format!("links: {{{LOSSY_LINKS}, at_least: {links}}}"),
        ];
        let settings = vec!["between: [300ms, 1500ms]".to_owned(), format!("max_concurrent: {concurrent}")];
        Faults { seconds: 62 + 3 * roles, settings, kinds: kinds.map(str::to_owned).into() }
    }

    /// Replaces the restarts with those that a system survives without files: one node at a time, which
    /// then gets `quiet_s` to copy the data from the others.
    fn keep_data_in_memory(&mut self, nodes: u16, quiet_s: u64) {
        self.kinds.retain(|kind| !["crash:", "power-cut:", "leave:"].iter().any(|name| kind.starts_with(name)));
        if nodes == 1 {
            return self.kinds.push("pause: {nodes: one, for: [1s, 4s]}".to_owned());
        }
        for name in ["crash", "leave"] {
            self.kinds.push(format!("{name}: {{nodes: one, for: [500ms, 2s], quiet: {quiet_s}s, weight: 0}}"));
            self.seconds += 2 * quiet_s;
        }
        self.settings.retain(|setting| !setting.starts_with("max_concurrent:"));
    }

    /// Adds the faults that the subject survives, and the time that they need. A node that has lost data
    /// gets `quiet_s` to recover it.
    fn add(&mut self, subject: &Subject, survived: &[Survived], workload: &str, quiet_s: u64) {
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
                Survived::AddressChange if subject.levels.behavior.storage == Storage::Memory => {
                    (3 + 2 * quiet_s, format!("nodes: one, {MOVE}, quiet: {quiet_s}s"))
                }
                Survived::AddressChange if subject.nodes == 1 => (5, format!("nodes: one, {MOVE}")),
                Survived::AddressChange => {
                    self.kinds.push(format!("address-change: {{nodes: 2, swap: true, {MOVE}}}"));
                    (15, format!("nodes: [one, all], {MOVE}"))
                }
                _ => (change_s + 2 * (quiet_s - 1), format!("for: {change_s}s, quiet: {}s", quiet_s - 1)),
            };
            self.seconds += seconds;
            self.kinds.push(format!("{}: {{{parameters}}}", fault.name()));
        }

        // A command of one role would need a `target`.
        for (name, _) in subject.faults.iter().filter(|(_, fault)| fault.purpose != Purpose::Fault) {
            self.seconds += 4;
            self.kinds.push(format!("custom: {{name: {name:?}, for: 500ms, weight: 0}}"));
        }

        let lasting = lasting_faults(subject, survived).join(", ");
        self.settings.extend((!lasting.is_empty()).then(|| format!("lasting: [{lasting}]")));

        let spares = survived.iter().filter(|fault| matches!(fault, Survived::Join | Survived::Replace)).count();
        self.settings.extend((spares > 0).then(|| format!("spares: {spares}")));
    }
}

/// Returns the choices for a last fault that is never healed.
fn lasting_faults(subject: &Subject, survived: &[Survived]) -> Vec<String> {
    // A fault cannot name its nodes if the members change.
    let has_fixed_members =
        !survived.iter().any(|it| matches!(it, Survived::Join | Survived::Retire | Survived::Replace));
    let target = if subject.can_name_leader() && has_fixed_members { ", target: leader" } else { "" };
    let mut faults = Vec::new();
    if Survived::LastingCrash.applies_to(subject) {
        faults.push(format!("crash: {{nodes: one{target}}}"));
    }
    if Survived::LastingPartition.applies_to(subject) {
        faults.push(format!("partition: {{shapes: isolate-one{target}}}"));
        let partial = ["partition: {target: n1, shapes: one-way}", "partition: {target: n1, from: n2}"];
        if has_fixed_members {
            faults.extend(partial.map(str::to_owned));
        }
    }
    faults
}

impl Survived {
    const ALL: [Survived; 6] = [
        Survived::Wipe,
        Survived::Restore,
        Survived::Join,
        Survived::Retire,
        Survived::Replace,
        Survived::AddressChange,
    ];

    fn name(self) -> &'static str {
        match self {
            Survived::Wipe => "wipe",
            Survived::Restore => "restore",
            Survived::Join => "join",
            Survived::Retire => "retire",
            Survived::Replace => "replace",
            Survived::AddressChange => "address-change",
            Survived::LastingCrash => "lasting-crash",
            Survived::LastingPartition => "lasting-partition",
        }
    }

    /// A lost disk needs a second copy, and the faults after a retirement need two members.
    fn nodes_min(self) -> u16 {
        match self {
            Survived::Join | Survived::AddressChange => 1,
            Survived::Wipe | Survived::Restore | Survived::Replace | Survived::LastingCrash => 2,
            Survived::Retire | Survived::LastingPartition => 3,
        }
    }

    fn applies_to(self, subject: &Subject) -> bool {
        subject.levels.behavior.survives.contains(&self) && subject.nodes >= self.nodes_min()
    }
}

/// A part of a subject's promises that its standard campaign does not test.
#[derive(Debug)]
pub struct Omission {
    /// The name of the fault, the operation or the workload.
    pub name: String,
    /// The reason, or the way to test it.
    pub explanation: String,
}

impl Subject {
    /// Returns the omissions of a standard campaign with these `faults`.
    pub(crate) fn omissions(&self, workload: &WorkloadSpec, members: usize, faults: &[&str]) -> Vec<Omission> {
        let mut omissions = Vec::new();
        let mut omit = |name: String, explanation: String| omissions.push(Omission { name, explanation });
        let mut undeclared = Vec::new();
        let lasting = [Survived::LastingCrash, Survived::LastingPartition]
            .into_iter()
            .filter(|fault| members < fault.nodes_min().into());
        for fault in Survived::ALL.into_iter().filter(|fault| !faults.contains(&fault.name())).chain(lasting) {
            let name = format!("`{}`", fault.name());
            let nodes = fault.nodes_min();
            match (self.levels.behavior.survives.contains(&fault), members >= nodes.into()) {
                (true, false) => omit(name, format!("This fault needs at least {nodes} nodes.")),
                (false, true) => undeclared.push(name),
                _ => {}
            }
        }

        if members == 1 && self.levels.behavior.storage == Storage::Memory && !faults.contains(&"crash") {
            omit("restarts".to_owned(), "A single node with `storage: memory` would lose all data.".to_owned());
        }
        let lacks_deletes = workload.name() == "register" && workload.load().mix.delete == 0;
        if lacks_deletes && self.deletes().is_none() && Needs::of(self, "register").sessions {
            let explanation = "The standard campaign sends them if the subject declares `deletes`.";
            omit("deletes".to_owned(), explanation.to_owned());
        }
        if !undeclared.is_empty() && Needs::of(self, workload.name()).stale_replicas() {
            let explanation = "The standard campaign injects such a fault if the subject lists it under `survives`.";
            omit(undeclared.join(", "), explanation.to_owned());
        }

        let others = Vec::from_iter(standard_workloads(self).into_iter().filter(|other| *other != workload.name()));
        if !others.is_empty() {
            omit(
                format!("the promises for `{}`", others.join("`, `")),
                "A run has one workload. To run each of them, add `:all` to the subject's name or path.".to_owned(),
            );
        }
        omissions
    }
}
