//! Generates campaigns that test the guarantees of a configuration. The runs are short and have
//! many faults and few keys, so that reads overlap with writes in flight.
//!
//! `dcc` (dotted causal containers) is the conflict mode that keeps concurrent values.

use std::fmt::Write;

use hearsay_core::Conflict;
use hearsay_faults::PartitionShape;
use hearsay_workloads::Expectation;

use crate::campaign::{Campaign, parse};
use crate::promises::{ClientZones, Configuration, Scenario, Standing};

/// The names and settings of the workloads that check the models of last-write-wins.
const LWW_WORKLOADS: &[(&str, &str)] = &[
    ("register", "keys: 6, key_life: 4s, mix: {read: 60, write: 35, delete: 5}"),
    ("scan", "keys: 30, groups: 3, mix: {read: 15, scan: 30, write: 45, delete: 10}"),
];
/// The names and settings of the workloads that check the models of dotted causal containers.
const DCC_WORKLOADS: &[(&str, &str)] = &[
    ("set", "keys: 6, key_life: 4s, mix: {read: 50, add: 50}"),
    ("set", "keys: 6, mix: {read: 40, add: 35, remove: 25}"),
    ("counter", "keys: 6, mix: {read: 50, add: 20, update: 30}"),
    ("register", "keys: 6, key_life: 1s, mix: {read: 60, write: 40}"),
    ("scan", "keys: 30, groups: 3, mix: {read: 15, scan: 30, write: 45, delete: 10}"),
];

/// A campaign that tests some of a configuration's guarantees.
#[derive(Clone, Debug)]
pub struct PromiseTrial {
    /// The campaign. It expects the guaranteed models to hold, and checks the other models without
    /// an expectation.
    pub campaign: Campaign,
    /// Whether the campaign skews wall clocks.
    pub clocks_off: bool,
}

/// Returns campaigns that together check every model under the faults of a scenario. With
/// last-write-wins, an additional campaign skews the wall clocks.
///
/// # Panics
/// Panics if the configuration is invalid ([`Scenario::problem`]).
pub fn scenario_trials(scenario: &Scenario) -> Vec<PromiseTrial> {
    let configuration = &scenario.configuration;
    let workloads = match configuration.conflict {
        Conflict::Lww => LWW_WORKLOADS,
        Conflict::Dcc => DCC_WORKLOADS,
    };
    // Only the clients of registers can ask for primary replicas.
    let has_primaries =
        configuration.sloppy && configuration.read_primaries.or(configuration.write_primaries).is_some();
    let workloads = workloads.iter().filter(|(name, _)| *name == "register" || !has_primaries);
    let unskewed = workloads.map(|workload| trial(scenario, *workload, false));
    let skewed = (configuration.conflict == Conflict::Lww).then(|| trial(scenario, LWW_WORKLOADS[0], true));
    unskewed.chain(skewed).collect()
}

fn trial(scenario: &Scenario, workload: (&str, &str), clocks_off: bool) -> PromiseTrial {
    let text = text(scenario, workload, clocks_off);
    let mut campaign = parse("promises.yaml", &text).unwrap_or_else(|mistakes| panic!("{mistakes}\n{text}"));
    let checkers = [campaign.workload.checkers(), &campaign.workload.checkers_on_demand()].concat();
    let promises = scenario.promises().into_iter().filter(|promise| checkers.contains(&promise.model));
    campaign.expect = promises
        .map(|promise| {
            let holds = match promise.standing {
                Standing::Promised => true,
                Standing::WhileClocksAgree => !clocks_off,
                Standing::NotPromised => false,
            };
            (promise.model.to_owned(), if holds { Expectation::Holds } else { Expectation::Any })
        })
        .collect();
    PromiseTrial { campaign, clocks_off }
}

/// Returns the `zones` section. The nodes beyond the replicas are spread over the zones.
fn zones_text(scenario: &Scenario) -> String {
    let Scenario { zones, configuration, .. } = scenario;
    if zones.is_empty() {
        return String::new();
    }
    let replicas = zones.iter().enumerate().flat_map(|(zone, factor)| std::iter::repeat_n(zone, (*factor).into()));
    let placed = (1..=configuration.nodes).zip(replicas.chain((0..zones.len()).cycle()));
    let nodes_in = |zone| placed.clone().filter(move |(_, own)| *own == zone).map(|(node, _)| format!("n{node}"));
    let list = |value: &dyn Fn(usize) -> String| {
        Vec::from_iter((0..zones.len()).map(|zone| format!("z{}{}", zone + 1, value(zone)))).join(", ")
    };

    let names = list(&|_| String::new());
    let factors = list(&|zone| format!(": {}", zones[zone]));
    let nodes = list(&|zone| format!(": [{}]", Vec::from_iter(nodes_in(zone)).join(", ")));
    let clients = match scenario.clients {
        ClientZones::One(zone) => format!(", clients: z{}", zone + 1),
        ClientZones::Stay => String::new(),
        ClientZones::Move => ", failover: 50ms".to_owned(),
    };
    format!("zones: {{names: [{names}], nodes: {{{nodes}}}, replication: {{{factors}}}, latency: 10ms{clients}}}")
}

/// Returns the YAML text of the campaign, without expectations.
fn text(scenario: &Scenario, load: (&str, &str), clocks_off: bool) -> String {
    let (workload, keys) = load;
    let configuration = &scenario.configuration;
    let keys = match keys.split_once(", delete") {
        Some((others, _)) if !scenario.deletes => format!("{others}}}"),
        _ => keys.to_owned(),
    };
    let Configuration { nodes, replication, read, write, sloppy, .. } = configuration;
    // Campaign files use the variant names in lowercase.
    let repair = format!("{:?}", configuration.read_repair).to_lowercase();
    let conflict = format!("{:?}", configuration.conflict).to_lowercase();
    let hints = format!("{:?}", configuration.hints).to_lowercase();
    let expiry = format!("{:?}", configuration.tombstone_expiry).to_lowercase();
    let skew_protection = configuration.skew_protection;
    let interval = if configuration.compares { "1s" } else { "0s" };

    // To test outages or skew beyond the tombstone grace period, scale both down to seconds,
    // regardless of the configured values.
    let (grace, outage, faults_s) =
        if scenario.exceeds_grace() { ("1s", "[4s, 5s]", 20) } else { ("10d", "[500ms, 2s]", 14) };
    // A replacement copies its data from another replica.
    let returns = scenario.returning_nodes && *replication > 1;
    let spares = u8::from(scenario.ring_changes) + u8::from(returns);
    let faults_s = faults_s + 5 * spares + 6 * u8::from(scenario.restores());
    let zones = zones_text(scenario);
    let faults_s = faults_s + if scenario.zones.is_empty() { 0 } else { 8 };

    let primaries =
        [("read_primaries", configuration.read_primaries), ("write_primaries", configuration.write_primaries)];
    let primaries = primaries.into_iter().filter(|_| *sloppy && workload == "register");
    let primaries: String =
        primaries.filter_map(|(key, level)| level.map(|level| format!(", {key}: {level}"))).collect();
    let sticky = if configuration.sticky { 10 } else { 0 };

    let shapes = PartitionShape::ALL
        .into_iter()
        .filter(|shape| *nodes >= shape.nodes_min() && *shape != PartitionShape::Clients);
    let shapes: Vec<String> = shapes.map(|shape| shape.to_string()).collect();
    let mut kinds = String::new();
    let mut kind = |text: String| writeln!(kinds, "    - {text}").expect("writing to a String cannot fail");
    if !shapes.is_empty() {
        kind(format!("partition: {{shapes: [{}], for: {outage}, at_least: 2, weight: 4}}", shapes.join(", ")));
        kind("links: {between: nodes, latency: 1ms, jitter: [10ms, 40ms], for: [2s, 4s]}".to_owned());
    }

    if !scenario.zones.is_empty() {
        kind(format!("partition: {{target: zone, for: {outage}, weight: 2}}"));
        kind("power-cut: {target: zone, nodes: all, for: [1500ms, 2s], at_least: 2, weight: 2}".to_owned());
    }
    kind("crash: {nodes: [one, all], for: [300ms, 1s]}".to_owned());
    kind("power-cut: {nodes: all, for: [300ms, 1s]}".to_owned());
    kind("pause: {nodes: one, for: [500ms, 1s]}".to_owned());
    if configuration.lost_disks {
        kind("wipe: {for: [300ms, 600ms], quiet: 1s, at_least: 2}".to_owned());
    }
    if scenario.restores() {
        let age = if scenario.exceeds_grace() { "[4s, 6s]" } else { "[200ms, 3s]" };
        kind(format!("restore: {{age: {age}, for: [100ms, 300ms], quiet: 1s, at_least: 2}}"));
    }
    if scenario.ring_changes {
        kind("join: {for: 1s}".to_owned());
        if *nodes > u16::from(*replication).max(3) {
            kind("retire: {for: 1s}".to_owned());
        }
    }
    if returns {
        kind("replace-and-return: {for: 4s}".to_owned());
    }
    if clocks_off {
        let offset = if scenario.keeps_write_order() { "2s" } else { "[-2s, 2s]" };
        kind(format!("clock: {{nodes: one, offset: {offset}, for: [1s, 2s], at_least: 2}}"));
    }

    // The loss of a node is the loss of its disk. Every level must be met without it.
    let levels = [*read, *write].into_iter().chain(configuration.read_primaries).chain(configuration.write_primaries);
    let outlives_node =
        levels.map(|level| level.replicas(*replication)).all(|it| it.is_some_and(|it| it < *replication));
    let lasting = match configuration.lost_disks && outlives_node && *nodes > 2 {
        true => "lasting: [crash: {nodes: one}, partition: {shapes: isolate-one}]",
        false => "",
    };

    format!(
        "campaign: promises
about: checks the guarantees of {replication} replicas with reads at {read} and writes at {write}
cluster:
  nodes: {nodes}
  replication: {replication}
  read_repair: {repair}
  conflict: {conflict}
  sloppy: {sloppy}
  hints: {hints}
  merkle_interval: {interval}
  exchange_interval: {interval}
  tombstone_grace: {grace}
  tombstone_expiry: {expiry}
  skew_protection: {skew_protection}
  request_timeout: 400ms
  heartbeat_interval: 100ms
  heartbeat_timeout: 400ms
{zones}
workload:
  {workload}: {{{keys}, clients: 10, rate: 250, read_level: {read}, write_level: {write}, sticky: {sticky}{primaries}}}
phases: {{warmup: 1s, faults: {faults_s}s, healed: 1s, converge_within: 1m}}
faults:
  between: [200ms, 600ms]
  max_concurrent: 2
  spares: {spares}
  {lasting}
  kinds:
{kinds}"
    )
}
