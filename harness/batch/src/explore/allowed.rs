//! Derives the limits of an exploration from the faults of a campaign.
//!
//! A system may be correct only while one node fails at a time. An episode therefore disturbs
//! several nodes at once only if the campaign can do so too.

use std::collections::BTreeSet;

use hearsay_core::NodeId;
use hearsay_faults::{Fault, FaultKind, PartitionShape, Variant};
use hearsay_plan::campaign::Campaign;
use hearsay_plan::subject::Purpose;
use hearsay_plan::{PacketChoice, Subject};
use hearsay_workloads::stream;

use super::episode::{Action, Episode, Exposure, Route};

/// The time between two episodes, if the system needs no time to repair itself.
const SHORT_GAP_MS: u64 = 150;

pub(super) const JOIN: &str = "join";
const RETIRE: &str = "retire";

/// One variant of an entry in the campaign's faults.
pub(super) struct Entry {
    pub(super) kind: FaultKind,
    pub(super) variant: Variant,
    name: String,
    targets: Vec<NodeId>,
    sample: Fault,
    /// Whether the entry is a maintenance or repair command that a fault may interrupt.
    is_interruptible: bool,
}

pub(super) struct Allowed {
    pub(super) nodes: Vec<NodeId>,
    pub(super) has_leader: bool,
    pub(super) has_roles: bool,
    /// The actions that the campaign allows but this machine cannot inject.
    pub(super) unavailable: Vec<Action>,
    entries: Vec<Entry>,
    /// The names of the changes of the members that an episode may interrupt.
    changes: Vec<&'static str>,
    overlaps: bool,
    between_ms: u64,
}

impl Allowed {
    pub(super) fn of(campaign: &Campaign) -> Allowed {
        let nodes = campaign.cluster.members.clone();
        let subject = campaign.subject.as_ref();
        let may_interrupt = subject.is_some_and(Subject::allows_interruptions);
        let mut entries = Vec::new();
        for kind in campaign.faults.iter().flat_map(|schedule| &schedule.kinds) {
            // A crash is a power cut in which all unsynced data happens to survive.
            let crashes = kind.variants.iter().filter_map(|variant| match *variant {
                Variant::PowerCut(size) | Variant::UntornPowerCut(size) => Some(Variant::Crash(size)),
                _ => None,
            });

            if kind.at_least > 0 || kind.weight > 0 {
                for variant in kind.variants.iter().copied().chain(crashes) {
                    let targets = campaign.fault_candidates(kind, variant);
                    let draw = |count: usize| variant.draw(count as u16, &mut stream(0, "fault-sample", 0));
                    // Sizes count within the target.
                    let sample =
                        draw(if draw(nodes.len()).processes().is_empty() { nodes.len() } else { targets.len() });
                    let name = match &kind.packets {
                        // No episode uses this name, because an episode relies on its partitions to isolate nodes.
                        PacketChoice::Filter(filter) => format!("partition {filter}"),
                        _ => sample.custom_name().unwrap_or(sample.kind()).to_owned(),
                    };
                    let purpose = subject.zip(sample.custom_name()).map(|(subject, name)| subject.purpose_of(name));
                    let is_interruptible = may_interrupt && purpose.is_some_and(|purpose| purpose != Purpose::Fault);
                    entries.push(Entry { kind: kind.clone(), variant, name, targets, sample, is_interruptible });
                }
            }
        }
        entries.retain(|entry| entry.variant != Variant::Partition(PartitionShape::Clients));

        // A zone or a role may need a certain node, and a change must leave two other members.
        let has_roles = subject.is_some_and(|subject| !subject.roles.is_empty());
        let may_change = may_interrupt && !has_roles && campaign.zones.is_empty();
        let mut changes = Vec::new();
        for (name, nodes_min) in [(JOIN, 2), (RETIRE, 3)] {
            if may_change && nodes.len() >= nodes_min && entries.iter().any(|it| it.name == name) {
                changes.push(name);
            }
        }

        let schedule = campaign.faults.as_ref();
        Allowed {
            has_leader: nodes.len() > 1 && subject.is_some_and(Subject::can_name_leader),
            has_roles,
            changes,
            overlaps: schedule.is_some_and(|schedule| schedule.at_once > 1),
            between_ms: schedule.map_or(0, |schedule| schedule.between.min_ms),
            nodes,
            unavailable: Vec::new(),
            entries,
        }
    }

    pub(super) fn actions(&self) -> Vec<Action> {
        let available = Action::ALL.into_iter().filter(|action| !self.unavailable.contains(action));
        available.filter(|action| self.named(action.name()).next().is_some()).collect()
    }

    /// Returns the routes that the campaign's own faults and commands provide.
    pub(super) fn routes(&self) -> Vec<Route> {
        let route = |name: &str| match self.named(name).any(|entry| entry.is_interruptible) {
            true => Route::During(name.to_owned()),
            false => Route::After(name.to_owned()),
        };
        let changes = self.changes.iter().map(|name| Route::Change((*name).to_owned()));
        self.provoking_faults().into_iter().map(route).chain(changes).collect()
    }

    /// Returns the names of the faults that provide a route.
    fn provoking_faults(&self) -> BTreeSet<&str> {
        let is_usable = |entry: &&Entry| {
            matches!(entry.sample.kind(), "crash" | "power-cut" | "pause" | "partition" | "leave" | "custom")
                && entry.sample.empties().is_empty()
                && entry.kind.packets == PacketChoice::All
        };
        self.entries.iter().filter(is_usable).map(|entry| entry.name.as_str()).collect()
    }

    /// Returns the names of the campaign's faults that no episode uses.
    pub(super) fn unused_faults(&self) -> BTreeSet<&str> {
        let mut used = self.provoking_faults();
        used.extend(Action::ALL.map(Action::name));
        used.extend(&self.changes);
        self.entries.iter().map(|entry| entry.name.as_str()).filter(|name| !used.contains(name)).collect()
    }

    /// Returns the entry that allows the fault `name` on a node.
    pub(super) fn entry(&self, name: &str, node: NodeId) -> Option<&Entry> {
        self.named(name).find(|entry| entry.targets.contains(&node))
    }

    /// Returns the shortest time that the campaign gives a change of the members.
    pub(super) fn change_ms(&self, name: &str) -> u64 {
        let entries = self.entries.iter().filter(|entry| entry.name == name);
        entries.map(|entry| entry.kind.duration.min_ms).min().expect("the episode is permitted")
    }

    fn named<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a Entry> {
        self.entries.iter().filter(move |entry| entry.name == name && entry.sample.empties().is_empty())
    }

    /// Returns the nodes on which all faults of an episode are allowed.
    pub(super) fn targets(&self, episode: &Episode) -> Vec<NodeId> {
        let allows = |name: &str, node: NodeId| self.entry(name, node).is_some();
        let mut nodes = match &episode.route {
            Route::Aftermath(earlier) => self.targets(earlier),
            _ => self.nodes.clone(),
        };

        nodes.retain(|&node| match &episode.route {
            Route::Steady | Route::Aftermath(_) | Route::Change(_) => true,
            Route::After(name) | Route::During(name) => allows(name, node),
            _ => allows(Action::Crash.name(), node),
        });
        nodes.retain(|&node| episode.action.is_none_or(|action| allows(action.name(), node)));
        nodes.retain(|node| episode.on_peer || episode.nodes.is_empty() || episode.nodes.contains(node));
        nodes
    }

    /// Returns the largest number of arbitrary nodes that one fault affects.
    fn size_max(&self, action: Action) -> usize {
        let unrestricted = self.named(action.name()).filter(|entry| entry.targets == self.nodes);
        unrestricted.map(|entry| entry.sample.processes().len().max(1)).max().unwrap_or(0)
    }

    /// Returns the largest number of nodes that may be down at once.
    pub(super) fn down_max(&self) -> usize {
        self.size_max(Action::Crash)
    }

    /// Returns the largest number of nodes that a quorum can lack.
    pub(super) fn minority(&self) -> usize {
        (self.nodes.len() - 1) / 2
    }

    /// Returns whether `action` may affect a node while `others` further nodes are down.
    fn may_add(&self, action: Action, others: usize) -> bool {
        match action {
            Action::Crash => self.down_max() > others,
            _ => self.down_max() >= others && (self.overlaps || self.size_max(action) > others),
        }
    }

    /// Returns the fault that may take a minority out of service while `action` affects another node.
    pub(super) fn outage(&self, action: Action) -> Option<Action> {
        let splits = |entry: &Entry| match entry.variant {
            Variant::Partition(PartitionShape::IsolateOne) => self.minority() == 1,
            Variant::Partition(shape) => matches!(shape, PartitionShape::Halves | PartitionShape::RandomHalves),
            _ => false,
        };

        if self.may_add(action, self.minority()) {
            return Some(Action::Crash);
        }
        let may_split = self.entries.iter().any(|entry| splits(entry) && entry.targets == self.nodes);
        (may_split && self.overlaps).then_some(Action::Partition)
    }

    pub(super) fn permits(&self, episode: &Episode) -> bool {
        let count = self.nodes.len();
        let targets = self.targets(episode).len();
        let has_route = match &episode.route {
            Route::Steady | Route::Restart | Route::After(_) | Route::During(_) => true,
            Route::RestartAll => count > 1 && self.down_max() == count,
            Route::Failover => self.has_leader && targets == count,
            Route::CatchUp(_) => count > 1,
            Route::Change(name) => self.changes.contains(&name.as_str()),
            Route::Aftermath(earlier) => self.permits(earlier),
        };
        let Some(action) = episode.action else { return has_route && targets > 0 };
        if episode.changes_members() {
            // The node that retires cannot be the target as well.
            return has_route && episode.on_peer && episode.exposure == Exposure::None && targets > 1;
        }

        let has_exposure = match episode.exposure {
            Exposure::None => true,
            Exposure::AllNodes => {
                action.kills() && count > 1 && self.size_max(action) == count && episode.route != Route::Failover
            }
            Exposure::Failover => {
                let outage =
                    self.outage(action).filter(|_| self.minority() > 0 && (action.kills() || action.is_error()));
                match episode.first_route() {
                    Route::Steady => outage.is_some(),
                    Route::Restart => !episode.on_peer && outage.is_some() && outage == self.outage(Action::Crash),
                    Route::RestartAll => outage == Some(Action::Crash),
                    Route::Failover => outage == Some(Action::Crash) && self.minority() == 1,
                    _ => false,
                }
            }
        };
        has_route && has_exposure && if episode.on_peer { targets > 1 && self.may_add(action, 1) } else { targets > 0 }
    }

    /// Returns the time after an episode. If the campaign only ever damages a minority, the system may
    /// depend on its time between faults.
    pub(super) fn gap_ms(&self) -> u64 {
        let damaging = [Action::PowerCut, Action::FailingDisk].into_iter().filter(|it| self.actions().contains(it));
        let is_tolerant = damaging.map(|action| self.size_max(action)).all(|size| size > self.minority())
            && self.down_max() > self.minority();

        let used =
            self.entries.iter().filter(|entry| entry.sample.empties().is_empty() && !entry.sample.changes_ring());
        let quiet_ms = used.map(|entry| entry.kind.quiet_ms).max().unwrap_or(0);
        SHORT_GAP_MS.max(quiet_ms).max(if is_tolerant { 0 } else { self.between_ms })
    }
}
