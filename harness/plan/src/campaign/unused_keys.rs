//! Finds the keys of a campaign that would have no effect on its system.
//!
//! Such a key is an error. It is only a warning if released campaigns use it, or if the campaign
//! runs on Hearsay's own node, so that those campaigns keep working.
//!
//! A *subject* is a third-party system under test.

use hearsay_core::Conflict;
use hearsay_faults::reading::{Mistake, Node, Place, Reader, Value};
use hearsay_workloads::{DataSpec, DataType, Expectation, Level, MaelstromWorkload, STALENESS, WorkloadSpec, stream};

use super::capabilities::{Capabilities, Feature};
use super::types::Campaign;
use crate::diagnostic::Diagnostic;
use crate::promises::primaries_problem;
use crate::script::starts_workload;
use crate::subject::Subject;

/// The keys under `swarm` that configure Hearsay's own node or need its guarantees.
const NODE_SWARM_KEYS: [&str; 14] = [
    "replication",
    "vnodes",
    "read_repair",
    "merkle_interval",
    "merkle_depth",
    "reconciliation",
    "read_level",
    "write_level",
    "hints",
    "hints_bytes",
    "sloppy",
    "value_bytes",
    "tombstone_grace",
    "requests_max",
];

/// The workloads in which the client of a subject receives values of `value_bytes` bytes.
const LARGE_VALUE_WORKLOADS: [&str; 8] =
    ["register", "cas", "set", "watch", "queue", "list-append", "rw-register", "log"];

/// The number of faults to sample from each variant, to see whether it ever has a single target.
const TARGET_SAMPLES: u64 = 32;

/// Reports the keys that no subject supports.
///
/// This check runs on the raw file, because the parsers of these keys would suggest settings of
/// Hearsay's own node.
pub(super) fn refuse_node_keys(root: &Node, reader: &mut Reader) {
    let workload = ["read_primaries", "write_primaries", "routing"].map(|key| vec!["workload", "*", key]);
    let swarm = NODE_SWARM_KEYS.map(|key| vec!["swarm", key]);
    let zones = ["replication", "near_neighbors"].map(|key| vec!["zones", key]);
    for path in workload.iter().chain(&swarm).chain(&zones) {
        if let Some((place, _)) = find_key(root, path) {
            let key = path[path.len() - 1];
            let message = format!("`{key}` has no effect on a subject; it applies only to Hearsay's own node");
            reader.note(Mistake::new(place, message).help(format!("remove `{key}`")));
        }
    }
}

/// Reports the keys that have no effect in an otherwise valid campaign. Errors go to `reader`, and
/// warnings are returned.
pub(super) fn audit(root: &Node, campaign: &Campaign, reader: &mut Reader) -> Vec<Mistake> {
    let mut audit = Audit { root, campaign, errors: Vec::new(), warnings: Vec::new() };
    audit.check_common_keys();
    audit.check_zone_levels();
    audit.check_zone_keys();
    audit.check_log_keys();
    if let Some(subject) = &campaign.subject {
        audit.check_built_in_client(subject);
        audit.check_workload_keys();
        audit.check_command_keys(subject);
        audit.check_level_keys(subject);
        audit.check_role_keys(subject);
        audit.check_fault_keys(subject);
        audit.check_maelstrom_subject(subject);
    }
    for error in audit.errors {
        reader.note(error);
    }
    audit.warnings
}

/// Returns the position and the value of a nested key. `*` matches any key.
fn find_key<'a>(node: &'a Node, path: &[&str]) -> Option<(Place, &'a Node)> {
    let (Value::Map(entries), [name, rest @ ..]) = (&node.value, path) else { return None };
    let (key, value) = entries.iter().find(|(key, _)| *name == "*" || key.name == *name)?;
    if rest.is_empty() { Some((key.place, value)) } else { find_key(value, rest) }
}

/// Collects the diagnostics about one campaign.
struct Audit<'a> {
    /// The campaign's YAML tree, which supplies the positions for diagnostics.
    root: &'a Node,
    campaign: &'a Campaign,
    errors: Vec<Mistake>,
    warnings: Vec<Mistake>,
}

impl Audit<'_> {
    /// Returns a diagnostic at the key `path`, or `None` if the file does not have that key.
    fn diagnostic(&self, path: &[&str], message: &str, help: &str) -> Option<Mistake> {
        find_key(self.root, path).map(|(place, _)| Mistake::new(place, message).help(help))
    }

    /// Records an error if the file has the key at `path`.
    fn refuse(&mut self, path: &[&str], message: &str, help: &str) {
        self.errors.extend(self.diagnostic(path, message, help));
    }

    /// Records a warning if the file has this workload key.
    fn warn(&mut self, key: &str, reason: &str) {
        let message = format!("`{key}` has no effect, because {reason}");
        let help = format!("remove `{key}`");
        self.warnings.extend(self.diagnostic(&["workload", "*", key], &message, &help));
    }

    /// Checks the workload keys whose effect does not depend on the system under test.
    fn check_common_keys(&mut self) {
        let load = self.campaign.workload.load();
        if self.campaign.subject.is_none() {
            self.warn("deletes", "Hearsay's own node can always delete");
        }
        if self.campaign.preload.is_none_or(|preload| preload.keys == 0) {
            let message = "`expect.preload` has no effect, because the campaign preloads no keys";
            self.refuse(&["expect", "preload"], message, "add `preload: {keys: 10000}`, or remove the expectation");
        }
        if load.sticky_clients == load.clients {
            self.warn("routing", "all clients are sticky");
        }
        if self.campaign.expect.get(STALENESS) == Some(&Expectation::Holds)
            && !load.settings.bounds_staleness()
            && self.campaign.workload.command().is_none()
        {
            let message = "without a bound, `staleness` holds however stale the reads are";
            let help = "set `max_staleness` or `max_stale_reads` in the `register` workload";
            self.warnings.extend(self.diagnostic(&["expect", STALENESS], message, help));
        }
        if load.settings.bounds_staleness() && load.mix.delete > 0 && self.campaign.cluster.conflict == Conflict::Dcc {
            let message = "the bound on staleness can be `unknown`, because a delete may leave an older sibling";
            self.warnings.extend(self.diagnostic(&["cluster", "conflict"], message, "remove `delete` from `mix`"));
        }
        let broadcasts = self.campaign.phases.load_ms() * u64::from(load.rate_per_s) / 1_000;
        let retained = u64::from(self.campaign.cluster.broadcast_retention_kib);
        if self.campaign.expect.get("broadcast") == Some(&Expectation::Holds)
            && self.campaign.faults.is_some()
            && broadcasts >= retained
        {
            let message = format!("nodes retain {retained} of about {broadcasts} broadcasts, so a fault can lose some");
            let help = "raise `broadcast_retention_kib`, or change the expectation of `broadcast`";
            self.warnings.extend(self.diagnostic(&["cluster", "broadcast_retention_kib"], &message, help));
        }
        if load.hot.is_some() {
            self.warn("key_choice", "`hot` determines the distribution of the keys");
        }
        if !self.campaign.may_have_faults() && self.campaign.workload.name() != "maelstrom" {
            self.warn("success_in_faults", "the campaign has no faults");
        }
    }

    /// Checks that the levels which count zones have zones to count, and agree with the levels of the primaries.
    fn check_zone_levels(&mut self) {
        let Campaign { zones, swarm, workload, subject, .. } = self.campaign;
        let load = workload.load();
        let (needed, is_missing) = if subject.is_some() {
            ("zones", zones.is_empty())
        } else {
            ("zones.replication", zones.factors().is_empty())
        };
        for (key, fixed, varied, primaries) in [
            ("read_level", load.read_level, &swarm.read_levels, ("read_primaries", load.read_primaries)),
            ("write_level", load.write_level, &swarm.write_levels, ("write_primaries", load.write_primaries)),
        ] {
            let varied = varied.iter().map(|level| (*level, vec!["swarm", key]));
            for (level, path) in varied.chain([(fixed, vec!["workload", "*", key])]) {
                if level.counts_zones() && is_missing {
                    let help = format!("add `{needed}` to the campaign, or use the level `one` or `quorum`");
                    self.refuse(&path, &format!("the level `{level}` needs `{needed}`"), &help);
                } else if let Some(problem) = primaries_problem(level, primaries.1) {
                    self.refuse(&["workload", "*", primaries.0], &problem, "use the same level for both");
                }
            }
        }
    }

    /// Checks the keys that have no effect with, or in, the campaign's zones.
    fn check_zone_keys(&mut self) {
        if find_key(self.root, &["cluster", "near_neighbors"]).is_some() {
            self.refuse(
                &["zones", "near_neighbors"],
                "`near_neighbors` is set twice",
                "keep only the key in `cluster`",
            );
        }
        let Campaign { zones, cluster, workload, subject, faults, .. } = self.campaign;
        if zones.is_empty() {
            return;
        }
        self.refuse(&["swarm", "nodes"], "`swarm` cannot vary the nodes of zones", "remove `nodes`");
        if !zones.factors().is_empty() {
            let message = format!("`zones.replication` already gives each key {} replicas", cluster.replication);
            self.refuse(&["swarm", "replication"], &message, "remove `swarm.replication`");
            let path = ["cluster", "replication"];
            let total = Value::Integer(cluster.replication.into());
            if find_key(self.root, &path).is_some_and(|(_, given)| given.value != total) {
                self.refuse(&path, &message, "remove `cluster.replication`, and change `zones.replication` instead");
            }
        }

        if matches!(workload.name(), "command" | "membership") {
            for key in ["clients", "failover"] {
                let message =
                    format!("`{key}` has no effect, because this workload has no clients that Hearsay routes");
                self.refuse(&["zones", key], &message, &format!("remove `{key}`"));
            }
        } else if (workload.load().clients as usize) < zones.with_clients().len() {
            let message = "some zones have no client, because the workload has fewer clients than zones";
            let help = "raise the workload's `clients`, or list the zones with clients in `zones.clients`";
            self.warnings.extend(self.diagnostic(&["zones"], message, help));
        }
        if faults.is_none() && !self.campaign.script.as_ref().is_some_and(|it| starts_workload(&it.steps)) {
            let message = "`failover` has no effect, because the campaign has no faults";
            self.warnings.extend(self.diagnostic(&["zones", "failover"], message, "remove `failover`"));
        }
        if zones.have_latency() && subject.as_ref().is_some_and(|subject| subject.maelstrom().is_some()) {
            let message = "`latency` is not available for Maelstrom nodes, which use no real network";
            self.refuse(
                &["zones", "latency"],
                message,
                "set `client.maelstrom.latency_ms` in the subject file instead",
            );
        }
    }

    /// Returns whether the file gives an operation a nonzero weight in `mix`.
    fn has_operation(&self, operation: &str) -> bool {
        let weight = find_key(self.root, &["workload", "*", "mix", operation]);
        weight.is_some_and(|(_, weight)| !matches!(weight.value, Value::Integer(0)))
    }

    /// Checks that a built-in client supports the workload, its settings and its checkers.
    fn check_built_in_client(&mut self, subject: &Subject) {
        let name = self.campaign.workload.name();
        if !subject.statements.is_empty() && !subject.statements.can_run(name) {
            let message = format!("the subject lacks the statements of the `{name}` workload");
            let help =
                "add them to `statements`, which can describe `register`, `cas`, `rw-register`, `set` and `counter`";
            return self.refuse(&["workload", "*"], &message, help);
        }
        let Some(Capabilities { client, workloads, features }) = subject.client.built_in().and_then(Capabilities::of)
        else {
            return;
        };
        let workload = &self.campaign.workload;
        if !workloads.contains(&workload.name()) {
            let message = format!("the `{client}` client does not support the `{}` workload", workload.name());
            let help = format!("use one of {}, or write a client program", workloads.join(", "));
            return self.refuse(&["workload", "*"], &message, &help);
        }

        let load = workload.load();
        let lease_ms = load.settings.lease_ms();
        let has_fraction = features.contains(&Feature::Lease) && lease_ms.is_some_and(|lease_ms| lease_ms % 1_000 != 0);
        let uses: [(Feature, bool, &[&str]); 5] = [
            (Feature::SetRemoval, self.has_operation("remove"), &["workload", "*", "mix", "remove"]),
            (Feature::Isolation, load.settings.isolation().is_some(), &["workload", "*", "isolation"]),
            (Feature::Lease, lease_ms.is_some(), &["workload", "*", "lease"]),
            (Feature::SubsecondLease, has_fraction, &["workload", "*", "lease"]),
            (Feature::FencingTokens, self.campaign.expect.contains_key("fenced-lock"), &["expect", "fenced-lock"]),
        ];

        for (feature, _, path) in
            uses.into_iter().filter(|(feature, is_used, _)| *is_used && !features.contains(feature))
        {
            let (name, fix) = feature.name_and_fix();
            let message = format!("the `{client}` client does not support {name}");
            let help =
                format!("{fix}, or use a client program or one of these clients: {}", feature.clients().join(", "));
            // A checker can also come from the subject's `promises`.
            let path = if find_key(self.root, path).is_some() { path } else { &["subject"] };
            self.refuse(path, &message, &help);
        }
    }

    /// Checks the workload keys that have no effect with any client.
    fn check_workload_keys(&mut self) {
        let workload = &self.campaign.workload;
        if self.has_operation("update") {
            let message = "the clients of a subject have no `update` operation";
            self.refuse(&["workload", "*", "mix", "update"], message, "use `add` instead of `update` in `mix`");
        }
        if !LARGE_VALUE_WORKLOADS.contains(&workload.name()) {
            let message = format!("`value_bytes` has no effect on a subject in the `{}` workload", workload.name());
            let help = format!("remove `value_bytes`, or use one of {}", LARGE_VALUE_WORKLOADS.join(", "));
            self.refuse(&["workload", "*", "value_bytes"], &message, &help);
        }
        if let WorkloadSpec::Data(DataSpec { data: DataType::Maelstrom(spec), .. }) = workload
            && !matches!(spec.workload, MaelstromWorkload::TxnListAppend | MaelstromWorkload::TxnRwRegister)
        {
            self.warn("txn_length", "this workload has no transactions");
        }
    }

    /// Checks the programs of the `command` workload, and the keys that need a driver or a model.
    fn check_command_keys(&mut self, subject: &Subject) {
        let Some(spec) = self.campaign.workload.command() else { return };
        for (key, programs) in [("run", &spec.run), ("check", &spec.check)] {
            let Some((place, _)) = find_key(self.root, &["workload", "*", key]) else { continue };
            let problems = programs.iter().flat_map(|program| subject.program_problems(spec, key, program));
            self.errors.extend(problems.map(|problem| Diagnostic::from_message(&problem).at(place)));
        }

        if let Some(role) = spec.role.as_ref()
            && subject.node_for_programs(spec).is_none()
        {
            let message = format!("the subject has no running role `{role}`");
            self.refuse(&["workload", "*", "role"], &message, "name one of its `roles` that is not a job");
        }
        if let Some(node) = subject.unchecked_node()
            && spec.programs().next().is_some()
        {
            let name = subject.role_of(node).map_or("the subject".to_owned(), |(role, _)| format!("the role `{role}`"));
            let message = format!("{name} has no readiness check, so the programs may run before it has started");
            let help = "add a `ready` check that passes only if the service works";
            self.warnings.extend(self.diagnostic(&["subject"], &message, help));
        }
        if spec.run.is_empty() {
            for key in ["copies", "repeat", "stop", "run_results", "requires_traffic"] {
                self.refuse(&["workload", "*", key], &format!("`{key}` has no effect without a driver"), "add `run`");
            }
        }
        if spec.check.is_empty() {
            self.refuse(
                &["workload", "*", "check_results"],
                "`check_results` has no effect without a check",
                "add `check`",
            );
        }
        let has_model = self.campaign.expect.keys().any(|name| hearsay_checkers::find(name).is_some());
        if !has_model {
            for key in ["assume", "options"] {
                let message = format!("`{key}` has no effect, because no model checks a history");
                self.refuse(&["workload", "*", key], &message, "name a model in `expect`");
            }
        }
        for key in ["keys", "clients", "rate", "key_life", "mix"] {
            let message = format!("`swarm.{key}` has no effect, because the drivers choose their own operations");
            self.refuse(&["swarm", key], &message, &format!("remove `{key}`"));
        }
    }

    /// Warns about consistency levels that the subject's client ignores.
    fn check_level_keys(&mut self, subject: &Subject) {
        let workload = &self.campaign.workload;
        for (key, level) in [("read_level", workload.read_level()), ("write_level", workload.write_level())] {
            let has_local_reads = key == "read_level" && matches!(workload.name(), "register" | "cas" | "revision");
            match subject.client.built_in() {
                Some("etcd") if has_local_reads && matches!(level, Level::One | Level::Quorum) => {}
                Some("etcd") if has_local_reads => self.warn(key, "etcd has only the levels `one` and `quorum`"),
                Some(client) => self.warn(key, &format!("the `{client}` client has no levels for these operations")),
                None if subject.maelstrom().is_some() && level != Level::One => {
                    self.warn(key, "Maelstrom's protocol has no levels");
                }
                // A client program receives the level with each request.
                None => {}
            }
        }
    }

    fn check_role_keys(&mut self, subject: &Subject) {
        if !subject.roles.is_empty() {
            let message = "`swarm.nodes` cannot vary the size of a subject that has roles";
            self.refuse(&["swarm", "nodes"], message, "remove `nodes`");
        }
    }

    /// Checks that the keys about forbidden log lines have lines to apply to.
    fn check_log_keys(&mut self) {
        if !self.campaign.log_patterns.forbids_any(self.campaign.subject.as_ref()) {
            for path in [&["allowed_logs"][..], &["expect", crate::FORBIDDEN_LOGS]] {
                let message = format!("`{}` has no effect, because no log lines are forbidden", path.join("."));
                self.refuse(path, &message, "add `forbidden_logs`, such as `forbidden_logs: [panic]`");
            }
        }
    }

    /// Checks the keys `spares` and `target` under `faults`.
    fn check_fault_keys(&mut self, subject: &Subject) {
        let Some(schedule) = &self.campaign.faults else { return };
        if schedule.spares > 0 && (subject.rejoin.is_none() || !subject.roles.is_empty()) {
            self.refuse(
                &["faults", "spares"],
                "a subject with `roles` or without `rejoin` cannot have spare nodes",
                "remove `spares`",
            );
        }
        if !schedule.at_leader {
            return;
        }
        let path = ["faults", "target"];
        let untargeted = schedule.kinds.iter().filter(|kind| kind.target.is_none());
        let has_single_target = untargeted.flat_map(|kind| &kind.variants).any(|variant| {
            let sample = |index| variant.draw(self.campaign.nodes(), &mut stream(0, "fault-sample", index));
            (0..TARGET_SAMPLES).any(|index| sample(index).only_node().is_some())
        });
        if !subject.can_name_leader() {
            let message =
                format!("`target: leader` needs a subject that can name its leader, but {} cannot", subject.name);
            self.refuse(&path, &message, "add a `leader` key to the subject file, or remove `target`");
        } else if !has_single_target {
            let message = "`target: leader` has no effect, because none of the faults affects a single node and \
                           lacks its own `target`";
            self.refuse(&path, message, "add a fault such as `crash: {nodes: one, for: 1s}`, or remove `target`");
        }
    }

    /// Refuses the keys of a subject file that the runner of Maelstrom nodes does not use.
    fn check_maelstrom_subject(&mut self, subject: &Subject) {
        let keys = [
            ("roles", !subject.roles.is_empty()),
            ("first_start", subject.first_start.is_some()),
            ("setup", !subject.setup.is_empty()),
            ("sidecars", !subject.beside.is_empty()),
            ("prepare", !subject.prepare.is_empty()),
            ("leave", !subject.leave.is_empty()),
            ("rejoin", subject.rejoin.is_some()),
            ("files", !subject.files.is_empty()),
            ("environment", !subject.environment.is_empty()),
            ("ready", subject.ready != Default::default()),
            ("stop_signal", subject.stop_signal.is_some()),
            ("restart", subject.restart_policy(hearsay_core::NodeId(1)) != Default::default()),
            ("leader", subject.leader.is_some()),
            ("image", subject.image.is_some()),
            ("faults", !subject.faults.is_empty()),
            ("upgrade", subject.upgrade.is_some()),
        ];
        for (key, _) in keys.iter().filter(|(_, is_set)| *is_set && subject.maelstrom().is_some()) {
            let message = format!("the subject's key `{key}` has no effect on nodes that use Maelstrom's protocol");
            self.refuse(&["subject"], &message, &format!("remove `{key}` from the subject file"));
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::campaign::{Campaign, parse};

    fn campaign(subject: &str, workload: &str, rest: &str) -> Result<Campaign, String> {
        let text = format!("campaign: c\n{subject}\nworkload: {{{workload}}}\nphases: {{faults: 9s}}\n{rest}\n");
        let faults =
            if rest.contains("faults:") { "" } else { "faults: {between: 1s, kinds: [crash: {nodes: one, for: 1s}]}" };
        parse("c.yaml", &(text + faults).replace("LOAD", "keys: 3, clients: 2, rate: 10"))
            .map_err(|error| error.to_string())
    }

    #[test]
    fn keys_without_effect_on_a_subject_are_errors() {
        let all = "faults: {between: 1s, target: leader, kinds: [crash: {nodes: all, for: 1s}]}";
        let spares = "faults: {between: 1s, spares: 1, kinds: [crash: {nodes: one, for: 1s}]}";
        for (subject, workload, rest, error) in [
            ("redis", "counter: {LOAD, value_bytes: 100}", "", "`value_bytes`"),
            ("nats", "set: {LOAD, mix: {read: 1, add: 1, remove: 1}}", "", "does not support removing elements"),
            ("etcd", "bank: {LOAD, isolation: serializable}", "", "does not support isolation levels"),
            ("etcd", "lock: {LOAD, lease: 2500ms}", "", "round `lease` to seconds"),
            ("postgres", "lock: {LOAD, lease: 2s}", "", "does not support leases"),
            ("redis", "lock: {LOAD}", "expect: {fenced-lock: holds}", "these clients: etcd, zookeeper"),
            ("etcd", "register: {LOAD, read_primaries: one}", "", "`read_primaries` has no effect on a subject"),
            ("etcd", "register: {LOAD}", "swarm: {vnodes: [1, 4]}", "`vnodes` has no effect on a subject"),
            ("etcd", "register: {LOAD}", all, "none of the faults affects a single node"),
            ("redis", "register: {LOAD}", spares, "cannot have spare nodes"),
            ("etcd", "set: {LOAD}", "expect: {set: holds}", "does not support the `set` workload"),
            ("redis", "set: {LOAD, mix: {add: 1, update: 1}}", "expect: {set: holds}", "no `update` operation"),
        ] {
            let found = campaign(&format!("subject: {subject}"), workload, rest).unwrap_err();
            assert!(found.contains(error), "{workload} {rest}: {found}");
        }
    }

    #[test]
    fn keys_that_released_campaigns_use_are_warnings() {
        let warnings = |system, workload| campaign(system, workload, "").unwrap().warnings.join("\n");
        assert_eq!(warnings("subject: etcd", "register: {LOAD, read_level: one}"), "");
        let level = warnings("subject: etcd", "register: {LOAD, write_level: one}");
        assert!(level.starts_with("c.yaml:3:") && level.contains("`write_level` has no effect"), "{level}");
        let hot = warnings("cluster: {nodes: 3}", "register: {LOAD, key_choice: zipf, hot: {keys: 1, share: 50}}");
        assert!(hot.contains("`key_choice` has no effect"), "{hot}");
    }

    #[test]
    fn shipped_campaigns_have_no_warnings() {
        for (name, text) in hearsay_workloads::all_campaigns().iter().chain(hearsay_workloads::TEST_CAMPAIGNS) {
            assert_eq!(parse(name, text).unwrap().warnings, [""; 0]);
        }
    }
}
