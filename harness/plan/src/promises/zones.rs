//! The quorum properties of the levels that count replicas by zone.
//!
//! A *quorum* here is the number of primary replicas that are certain to take part in a request, in total and
//! in each zone. It depends on the zone of the client, so a property must hold for every pair of zones in which
//! two requests can run.

use hearsay_core::{ClusterConfig, ReadRepair};
use hearsay_workloads::Level;

use super::configuration::Configuration;
use super::scenario::{Answer, Scenario};

/// The zones through which clients send their requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ClientZones {
    /// All clients use the zone at this position.
    One(usize),
    /// Each client stays in its own zone.
    #[default]
    Stay,
    /// Clients can fail over to other zones.
    Move,
}

/// The requests between which a property must hold.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Between {
    OneClient,
    AllClients,
}

struct Quorum {
    total: u8,
    by_zone: Vec<u8>,
}

impl Scenario {
    /// Returns an error message with a suggested fix if the scenario is invalid.
    pub fn problem(&self) -> Option<String> {
        let mut configuration = self.configuration.clone();
        let Configuration { read, write, read_primaries, write_primaries, .. } = &mut configuration;
        for (level, primaries) in [(read, read_primaries), (write, write_primaries)] {
            if let Some(problem) = primaries_problem(*level, *primaries) {
                return Some(format!("{problem}\nhelp: use the same level for both"));
            }
            if level.counts_zones() && self.zones.is_empty() {
                return Some(format!("the level {level} needs zones\nhelp: add --zones 3,3,3"));
            }
            if level.counts_zones() {
                *level = Level::One;
                *primaries = None;
            }
        }

        let zones = self.zones.len();
        let max = ClusterConfig::REPLICATION_MAX;
        let total: usize = self.zones.iter().copied().map(usize::from).sum();
        let has_clients = !matches!(self.clients, ClientZones::One(zone) if zone >= zones);
        let is_valid = zones > 1 && !self.zones.contains(&0) && total <= usize::from(max) && has_clients;
        if zones > 0 && !(is_valid && total == usize::from(configuration.replication)) {
            return Some(format!(
                "a cluster needs at least 2 zones, with at least 1 replica each and at most {max} in total\n\
                 help: list the number of replicas in each zone, as in --zones 3,3,3"
            ));
        }
        configuration.problem()
    }

    /// Returns the smallest number of nodes that take part in a request at a level that counts zones.
    pub(super) fn zone_node_count(&self, level: Level) -> u8 {
        self.zone_primary_count(level, Some(level))
    }

    /// Returns how many of those nodes are certain to be primary replicas.
    pub(super) fn zone_primary_count(&self, level: Level, primaries: Option<Level>) -> u8 {
        let pairs = self.zone_pairs(Between::OneClient);
        pairs.map(|(zone, _)| self.quorum(level, primaries, zone).total).min().unwrap_or(0)
    }

    /// Checks that every read contacts a replica that has each acknowledged write.
    pub(super) fn zone_overlap(&self, between: Between, read_primaries: Option<Level>) -> Answer {
        let Configuration { read, write, write_primaries, .. } = self.configuration;
        self.check_shared(between, (write, write_primaries), (read, read_primaries), "an acknowledged write")?;
        self.survives_disk_loss(self.primary_count(write, write_primaries))?;
        let whose = if between == Between::OneClient { "the client's writes" } else { "every write" };
        Ok(format!("a read at {read} shares a replica with {whose} at {write}"))
    }

    /// Checks that every read contacts a replica that has the value returned by an earlier read.
    pub(super) fn zone_agreement(&self, between: Between) -> Answer {
        let Configuration { read, read_primaries, read_repair, lost_disks, .. } = self.configuration;
        self.check_shared(between, (read, read_primaries), (read, read_primaries), "the value of an earlier read")?;

        let is_complete = |(zone, _)| {
            let replicas = if read == Level::EACH_QUORUM { self.configuration.replication } else { self.zones[zone] };
            self.quorum(read, read_primaries, zone).total == replicas
        };
        if read_repair != ReadRepair::Blocking && (lost_disks || !self.zone_pairs(between).all(is_complete)) {
            return Err("without blocking read repair, a read may return a value that most replicas lack".to_owned());
        }
        let next = if between == Between::OneClient { "the client's next read" } else { "the next read" };
        Ok(format!("{next} at {read} contacts a replica that stores the value of the previous read"))
    }

    /// Checks that a `later` read shares a replica with an `earlier` request, even if one replica is restored.
    fn check_shared(
        &self,
        between: Between,
        earlier: (Level, Option<Level>),
        later: (Level, Option<Level>),
        missed: &str,
    ) -> Result<(), String> {
        let shared = |(first, second)| {
            let one = self.quorum(earlier.0, earlier.1, first);
            let other = self.quorum(later.0, later.1, second);
            let in_zone = |zone: usize| (one.by_zone[zone] + other.by_zone[zone]).saturating_sub(self.zones[zone]);
            let in_total = (one.total + other.total).saturating_sub(self.configuration.replication);
            (in_total.max((0..self.zones.len()).map(in_zone).sum()), first != second)
        };
        let cause = match self.zone_pairs(between).map(shared).min().unwrap_or_default() {
            (0, true) if between == Between::OneClient => "after a failover to another zone",
            (0, true) => "through another zone",
            (0, false) if self.fallback_count() > 0 => "with fallback replicas",
            (0, false) => "even within one zone",
            (1, _) if self.restores() => "if one replica is restored",
            _ => return Ok(()),
        };
        Err(format!("{cause}, a read at {} may miss {missed}", later.0))
    }

    /// Returns the pairs of zones in which an earlier and a later request can run.
    fn zone_pairs(&self, between: Between) -> impl Iterator<Item = (usize, usize)> {
        let zones = 0..self.zones.len();
        let pairs = zones.clone().flat_map(move |first| zones.clone().map(move |second| (first, second)));
        pairs.filter(move |&(first, second)| match self.clients {
            // The final reads of a run go through all zones, which agree only after anti-entropy.
            ClientZones::One(zone) if self.configuration.compares => (first, second) == (zone, zone),
            ClientZones::One(_) | ClientZones::Stay => first == second || between == Between::AllClients,
            ClientZones::Move => true,
        })
    }

    /// Returns the quorum of a request whose coordinator is in the zone `own`.
    fn quorum(&self, level: Level, primaries: Option<Level>, own: usize) -> Quorum {
        let Some(level) = level.by_zone() else {
            return Quorum { total: self.primary_count(level, primaries), by_zone: vec![0; self.zones.len()] };
        };
        let fallbacks = if primaries.is_some() { 0 } else { self.fallback_count() };
        let needed = |(zone, &factor): (usize, &u8)| level.replicas(factor, zone == own);
        let by_zone = Vec::from_iter(self.zones.iter().enumerate().map(|zone| needed(zone).saturating_sub(fallbacks)));
        Quorum { total: by_zone.iter().sum(), by_zone }
    }
}

/// Returns the reason why a request cannot have this level for its primary replicas.
pub(crate) fn primaries_problem(level: Level, primaries: Option<Level>) -> Option<String> {
    let other = primaries.filter(|other| *other != level && (level.counts_zones() || other.counts_zones()))?;
    Some(format!("the level {level} and the level {other} of its primary replicas count different zones"))
}
