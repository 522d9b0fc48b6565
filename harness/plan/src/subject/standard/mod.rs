//! Derives the standard campaign of a subject from its promises, and from the shape that a seed has chosen.

mod faults;
mod load;
mod omissions;
mod patterns;

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::depends_on_sessions;
use hearsay_workloads::COMMAND;

use self::faults::Faults;
pub(crate) use self::faults::{can_have_bare_quorums, can_interrupt};
pub(crate) use self::load::{KeyPattern, client_counts, value_sizes};
pub use self::omissions::Omission;
use super::Subject;
pub(crate) use super::fault_pattern::{ExtraFaults, FaultPattern};
use super::load::has_key;
use super::swarm::DELETE;
pub(crate) use super::swarm::{BARE_QUORUMS, INTERRUPTIONS};
use crate::bounds::CONVERGE_WITHIN_DEFAULT_MS;

/// The ways in which one run differs from the plain standard campaign, which is the default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CampaignShape {
    pub(crate) nodes: Option<u16>,
    pub(crate) parameters: BTreeMap<String, String>,
    /// The faults, models and other parts that the campaign must omit.
    pub(crate) ruled_out: BTreeSet<String>,
    pub(crate) pattern: Option<FaultPattern>,
    /// The index of the node that a pattern hits again and again.
    pub(crate) focus: u16,
    pub(crate) extra_faults: Option<ExtraFaults>,
    pub(crate) has_interruptions: bool,
    /// The number of rounds of bare quorums.
    pub(crate) bare_quorums: u16,
    pub(crate) clients: Option<u32>,
    pub(crate) keys: KeyPattern,
    pub(crate) has_cold_keys: bool,
    /// The size of a value, or 0 for no padding.
    pub(crate) value_bytes: u64,
    pub(crate) has_revisits: bool,
}

impl CampaignShape {
    pub(crate) fn rules_out(&self, name: &str) -> bool {
        self.ruled_out.contains(name)
    }
}

/// The text of a standard campaign.
pub(crate) struct StandardCampaign {
    pub(crate) text: String,
    /// The kinds of faults that the plain shape lacks. A machine or a system that cannot have them is no failure.
    pub(crate) optional_faults: BTreeSet<String>,
}

/// Returns whether `text` is a subject file rather than a campaign file.
pub(crate) fn is_subject(text: &str) -> bool {
    ["start", "client", "roles", "image", "extends", "ready", "promises"].iter().any(|key| has_key(text, key))
        && !has_key(text, "campaign")
}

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

/// Returns the standard campaign. `path` is the path of the subject file, and `chosen` is one of the
/// [`standard_workloads`].
pub(crate) fn standard_campaign(
    subject: &Subject,
    path: &str,
    chosen: Option<&str>,
    shape: &CampaignShape,
) -> StandardCampaign {
    let promised = standard_workloads(subject);
    let workload = chosen.or(promised.first().copied()).unwrap_or("register");
    let mut sized = subject.clone();
    sized.nodes = shape.nodes.unwrap_or(subject.nodes);
    let needs = Needs::of(subject, workload);
    let faults = Faults::of(&sized, workload, needs, shape);

    let converge_within = match 3 * subject.repair_interval_ms().unwrap_or(0).div_ceil(1_000) {
        seconds if seconds * 1_000 > CONVERGE_WITHIN_DEFAULT_MS => format!(", converge_within: {seconds}s"),
        _ => String::new(),
    };
    let mut text = format!(
        "campaign: {name}{suffix}\n\
         about: checks the guarantees of {name} under partitions, crashes, pauses and {last_faults}\n\
         subject: {path:?}\n\
         workload:\n  {workload}: {{{load}}}\n\
         phases: {{warmup: 3s, faults: {seconds}s, healed: 5s{converge_within}}}\n\
         {faults}",
        name = subject.name,
        suffix = chosen.map(|workload| format!("-{workload}")).unwrap_or_default(),
        last_faults = if faults::has_power_cuts(subject, workload) { "power cuts" } else { "graceful restarts" },
        load = load::settings(subject, workload, needs, shape),
        seconds = faults.seconds,
    );
    if sized.nodes != subject.nodes {
        text += &format!("cluster: {{nodes: {}}}\n", sized.nodes);
    }
    if !shape.parameters.is_empty() {
        text += &format!("parameters: {}\n", serde_json::json!(shape.parameters));
    }

    // A subject without guarantees can still be tried out. It is checked for linearizability, the
    // most commonly intended model.
    let mut expect = Vec::from_iter(promised.is_empty().then(|| "linearizable: holds".to_owned()));
    // A model cannot hold without those that it implies.
    for model in subject.promised_checkers(workload).into_keys() {
        if shape.ruled_out.iter().any(|weaker| weaker == model || hearsay_checkers::implies(model, weaker)) {
            expect.push(format!("{model}: any"));
        }
    }
    if !expect.is_empty() {
        text += &format!("expect: {{{}}}\n", expect.join(", "));
    }
    StandardCampaign { text, optional_faults: faults.optional }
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
