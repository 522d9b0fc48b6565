//! The cluster and the consistency levels of one run.

use std::fmt;

use hearsay_core::{
    Cluster, ClusterConfig, NodeId, ReadOptions, Reconciliation, SETTINGS, Setting, SettingDefault, SettingValues,
    WriteOptions, ZoneReplication,
};
use hearsay_plan::promises::{Configuration, Scenario};
use hearsay_workloads::{Level, ZoneLevel};

use crate::random::Random;

/// The factor by which a number may exceed its default.
const SPREAD: u64 = 100;
/// The upper bound of a number whose default is 0 or missing.
const UNSET_MAX: u64 = 100_000;
/// The number of Merkle depths that most runs choose from.
const CHEAP_DEPTHS: u8 = 5;
/// The number of attempts to generate a valid setup.
const ATTEMPTS: usize = 1_000;

/// A valid cluster, and the levels that all clients use.
#[derive(Clone)]
pub(crate) struct Setup {
    pub(crate) cluster: Cluster,
    /// The settings from which the guarantees follow, before any fault.
    pub(crate) scenario: Scenario,
}

impl Setup {
    pub(crate) fn generate(random: &mut Random) -> Setup {
        (0..ATTEMPTS).find_map(|_| Setup::try_generate(random)).expect("some settings are valid")
    }

    fn try_generate(random: &mut Random) -> Option<Setup> {
        let mut config = ClusterConfig::default();
        for setting in SETTINGS {
            vary(setting, &mut config, random);
        }
        // Many ranges, deep trees and coded symbols make a run many times slower, so few runs have them.
        if !random.one_in(20) {
            config.vnodes = config.vnodes.min(random.pick(&[1, 1, 2, 3]));
            config.merkle_depth %= CHEAP_DEPTHS;
        }
        if !random.one_in(4) {
            config.reconciliation = Reconciliation::Merkle;
        }

        let factors: &[u8] =
            if random.one_in(4) { random.pick(&[&[1, 1][..], &[2, 1], &[2, 2], &[1, 1, 1]]) } else { &[] };
        let mut zones = ZoneReplication::default();
        for (zone, &factor) in factors.iter().enumerate() {
            let nodes = Vec::from_iter(config.members.iter().copied().skip(zone).step_by(factors.len()));
            zones.add(&format!("zone-{zone}"), factor, &nodes).ok()?;
            config.replication = factors.iter().sum();
        }

        let mut levels = vec![Level::One, Level::Two, Level::Quorum, Level::Quorum, Level::Quorum, Level::All];
        if !zones.is_empty() {
            levels.extend([ZoneLevel::LocalOne, ZoneLevel::LocalQuorum, ZoneLevel::EachQuorum].map(Level::Zoned));
        }
        let read = random.pick(&levels);
        let write = if random.one_in(12) { Level::Any } else { random.pick(&levels) };
        // The requests through one node form a session.
        let mut configuration = Configuration { sticky: true, ..Configuration::new(&config, read, write) };
        if config.sloppy && write != Level::Any && random.one_in(3) {
            configuration.read_primaries = Some(random.pick(&[read, read, Level::One]));
            configuration.write_primaries = Some(random.pick(&[write, write, Level::One]));
        }

        let mut scenario = Scenario::new(&config, configuration);
        scenario.zones = factors.to_vec();
        scenario.deletes = false;
        let cluster = Cluster::new(config).ok()?.with_zones(zones).ok()?;
        scenario.problem().is_none().then_some(Setup { cluster, scenario })
    }

    pub(crate) fn read_options(&self) -> ReadOptions {
        let Configuration { read, read_primaries, .. } = self.scenario.configuration;
        ReadOptions { level: node_level(read), primaries: read_primaries.map(node_level) }
    }

    pub(crate) fn write_options(&self) -> WriteOptions {
        let Configuration { write, write_primaries, .. } = self.scenario.configuration;
        WriteOptions { level: node_level(write), primaries: write_primaries.map(node_level), durable: None }
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:?}", self.cluster.config())?;
        writeln!(f, "replicas by zone: {:?}", self.scenario.zones)?;
        write!(f, "{:?}, {:?}", self.read_options(), self.write_options())
    }
}

fn node_level(level: Level) -> hearsay_core::Level {
    level.to_string().parse().expect("the node knows every level")
}

/// Changes a setting, or keeps its default.
fn vary(setting: &Setting, config: &mut ClusterConfig, random: &mut Random) {
    let text = match setting.values {
        SettingValues::Members => return config.members = (1..=random.pick(&[3, 4, 5])).map(NodeId).collect(),
        SettingValues::Dissemination => return config.dissemination = random.one_in(8).then(Default::default),
        SettingValues::Boolean => random.one_in(2).to_string(),
        SettingValues::Word(words) => random.pick(words).to_owned(),
        SettingValues::Integer(..) | SettingValues::Milliseconds(..) if random.one_in(2) => return,
        SettingValues::Integer(min, max) | SettingValues::Milliseconds(min, max) => {
            let default = if let SettingDefault::Value(text) = setting.default { text.parse().ok() } else { None };
            let bound = default.filter(|default| *default > 0).map_or(UNSET_MAX, |default: u64| default * SPREAD);
            random.logarithmic(min, max.min(bound)).to_string()
        }
    };
    setting.set(config, &text).expect("the table allows the value");
}
