//! An episode: the faults that provoke one site, strike there, and expose the damage.

use std::collections::BTreeSet;
use std::fmt;

use hearsay_core::NodeId;
use hearsay_faults::Event;
use serde::{Deserialize, Serialize};

/// A fault that can be injected at a site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Action {
    Crash,
    PowerCut,
    FullDisk,
    FailingDisk,
    Pause,
    Partition,
    LostReplies,
    ConnectionReset,
}

impl Action {
    pub(super) const ALL: [Action; 8] = [
        Action::Crash,
        Action::PowerCut,
        Action::FullDisk,
        Action::FailingDisk,
        Action::Pause,
        Action::Partition,
        Action::LostReplies,
        Action::ConnectionReset,
    ];

    /// Returns the name of the fault in a campaign.
    pub(super) fn name(self) -> &'static str {
        match self {
            Action::Crash => "crash",
            Action::PowerCut => "power-cut",
            Action::FullDisk => "full-disk",
            Action::FailingDisk => "failing-disk",
            Action::Pause => "pause",
            Action::Partition => "partition",
            Action::LostReplies => "lost-replies",
            Action::ConnectionReset => "connection-reset",
        }
    }

    /// Returns whether the node's process ends at the site.
    pub(super) fn kills(self) -> bool {
        matches!(self, Action::Crash | Action::PowerCut)
    }

    /// Returns whether the disk operation at the site fails.
    pub(super) fn is_error(self) -> bool {
        matches!(self, Action::FullDisk | Action::FailingDisk)
    }

    /// Returns whether the fault works only on emulated disks.
    pub(super) fn needs_disks(self) -> bool {
        self == Action::PowerCut || self.is_error()
    }

    /// Returns whether the fault works only with the link emulator.
    pub(super) fn needs_links(self) -> bool {
        matches!(self, Action::LostReplies | Action::ConnectionReset)
    }

    fn noun(self) -> &'static str {
        match self {
            Action::Crash => "a crash",
            Action::PowerCut => "a power cut",
            Action::FullDisk => "an ENOSPC error",
            Action::FailingDisk => "an EIO error",
            Action::Pause => "a pause",
            Action::Partition => "a partition",
            Action::LostReplies => "lost replies",
            Action::ConnectionReset => "a connection reset",
        }
    }
}

/// A way to make a cluster reach some of its sites. Simpler routes sort first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Route {
    /// Only the workload runs.
    Steady,
    /// One node restarts.
    Restart,
    /// All nodes restart.
    RestartAll,
    /// The leader is down.
    Failover,
    /// One node restarts after this many milliseconds, in which it missed writes.
    CatchUp(u64),
    /// The campaign's fault of this name is healed. It affected the leader, if there is one.
    After(String),
    /// The maintenance or repair command of this name runs.
    During(String),
    /// A node joins or retires, as the campaign's fault of this name specifies. The sites are on the other members.
    Change(String),
    /// A node restarts after the fault of this episode.
    Aftermath(Box<Episode>),
}

impl fmt::Display for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Route::Steady => f.write_str("normal operation"),
            Route::Restart => f.write_str("a restart"),
            Route::RestartAll => f.write_str("a restart of all nodes"),
            Route::Failover => f.write_str("a failover"),
            Route::CatchUp(_) => f.write_str("the return of a lagging node"),
            Route::After(name) => write!(f, "the recovery from `{name}`"),
            Route::During(name) => write!(f, "the command `{name}`"),
            Route::Change(name) => write!(f, "a `{name}`"),
            Route::Aftermath(earlier) => write!(f, "the recovery from {earlier}"),
        }
    }
}

/// The faults that keep other replicas from hiding the damage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Exposure {
    /// The node only restarts or resumes.
    None,
    /// A minority misses the latest writes. After the fault, it must form a quorum with the damaged
    /// node, because the other nodes are out of service.
    Failover,
    /// The fault affects all nodes at once.
    AllNodes,
}

/// The moment of a fault.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Aim {
    pub(super) event: Event,
    pub(super) occurrence: u32,
    pub(super) within_ms: u64,
    /// Whether only one random node is watched. Otherwise the first node with the event gets the fault.
    pub(super) watches_one_node: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Episode {
    pub(super) route: Route,
    /// Whether the site is on another node than the one that the route disturbs.
    pub(super) on_peer: bool,
    /// The fault, or `None` in a survey, which only observes the route.
    pub(super) action: Option<Action>,
    /// The site, or `None` if the fault does not wait.
    pub(super) aim: Option<Aim>,
    pub(super) exposure: Exposure,
    /// Whether the fault lasts as long as the campaign specifies, instead of as briefly as possible.
    pub(super) is_long: bool,
    /// The nodes that have the site. The set is empty if all nodes are alike.
    pub(super) nodes: BTreeSet<NodeId>,
    /// Selects the nodes and the parameters of the faults.
    pub(super) seed: u64,
}

impl Episode {
    pub(super) fn survey(route: Route, seed: u64) -> Episode {
        let exposure = Exposure::None;
        let nodes = BTreeSet::new();
        Episode { route, on_peer: false, action: None, aim: None, exposure, is_long: false, nodes, seed }
    }

    /// Returns this episode, followed by repetitions with other seeds.
    pub(super) fn repeated(&self, count: u64) -> Vec<Episode> {
        (0..count).map(|index| Episode { seed: self.seed.wrapping_add(index), ..self.clone() }).collect()
    }

    pub(super) fn changes_members(&self) -> bool {
        matches!(self.route, Route::Change(_))
    }

    /// Returns the route with which the episode begins.
    pub(super) fn first_route(&self) -> &Route {
        if let Route::Aftermath(earlier) = &self.route { earlier.first_route() } else { &self.route }
    }
}

/// Formats a noun phrase, such as "a crash between the truncation and the write of `vote`".
impl fmt::Display for Episode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(action) = self.action else { return self.route.fmt(f) };
        f.write_str(action.noun())?;
        if self.exposure == Exposure::AllNodes {
            f.write_str(" of all nodes")?;
        }

        match self.aim.as_ref().map(|aim| &aim.event) {
            Some(Event::Before(file)) if action.is_error() => write!(f, " in {file}")?,
            Some(event) => write!(f, " {event}")?,
            None => {}
        }
        if self.route != Route::Steady {
            write!(f, " during {}", self.route)?;
        }
        if self.exposure == Exposure::Failover {
            f.write_str(", followed by a failover to that node")?;
        }
        Ok(())
    }
}
