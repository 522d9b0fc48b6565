//! The settings of the broadcast and overlay protocols. Durations are in milliseconds on the
//! monotonic clock.
//!
//! The *overlay* is the graph of neighbors along which broadcasts travel. HyParView maintains it: a
//! node's *active view* is its set of neighbors, and its *passive view* holds candidates to replace
//! them. Nodes refresh their passive views by exchanging samples, which is called a *shuffle*. In
//! Plumtree, a node *announces* the IDs of broadcasts to some neighbors, and a *graft* requests a
//! broadcast that was announced but did not arrive. In rumor mongering and the digest exchange, a
//! *contact* is one interaction with a random peer.

use alloc::format;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::ConfigError;
use crate::common::types::NodeId;

/// The broadcast protocol.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum BroadcastKind {
    /// The origin sends to all members.
    Direct,
    /// Broadcasts spread only through the periodic digest exchange.
    Periodic,
    /// Rumor mongering.
    Rumor,
    /// A static spanning tree.
    Tree,
    /// Plumtree.
    #[default]
    Plumtree,
}

/// The set of peers with which a node gossips.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MembershipKind {
    /// All members.
    Full,
    /// A partial view, maintained by HyParView.
    #[default]
    HyParView,
}

/// The direction in which broadcasts flow during a contact.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Direction {
    /// The initiator sends.
    Push,
    /// The initiator receives.
    Pull,
    /// The initiator both sends and receives.
    #[default]
    PushPull,
}

impl Direction {
    /// Returns whether the initiator of a contact sends.
    pub fn pushes(self) -> bool {
        self != Direction::Pull
    }
    /// Returns whether the initiator of a contact receives.
    pub fn pulls(self) -> bool {
        self != Direction::Push
    }
}

/// Selects the contacts that reduce a node's interest in spreading a rumor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Interest {
    /// Every contact.
    Blind,
    /// Contacts with a peer that already knew the rumor.
    #[default]
    Feedback,
}

/// The rule by which a node stops spreading a rumor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LossBy {
    /// The node stops with probability 1/k at each contact that reduces its interest.
    Coin,
    /// The node stops after k contacts that reduce its interest.
    #[default]
    Counter,
}

/// Rumor mongering.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RumorConfig {
    /// The direction in which rumors flow.
    pub direction: Direction,
    /// The contacts that reduce interest in a rumor.
    pub interest: Interest,
    /// The rule by which a node stops spreading a rumor.
    pub loss_by: LossBy,
    /// The parameter k of [`LossBy`].
    pub k: u32,
    /// The number of peers that a node contacts per round.
    pub fan_out: usize,
    /// The interval between rounds.
    pub round_ms: u64,
}

impl Default for RumorConfig {
    fn default() -> RumorConfig {
        RumorConfig {
            direction: Direction::Push,
            interest: Interest::Feedback,
            loss_by: LossBy::Counter,
            k: 3,
            fan_out: 1,
            round_ms: 100,
        }
    }
}

/// The periodic exchange of digests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ExchangeConfig {
    /// The direction in which broadcasts flow.
    pub direction: Direction,
    /// The interval between exchanges that a node starts. 0 disables them.
    pub interval_ms: u64,
    /// The number of peers per exchange.
    pub fan_out: usize,
}

impl Default for ExchangeConfig {
    fn default() -> ExchangeConfig {
        ExchangeConfig { direction: Direction::PushPull, interval_ms: 2_000, fan_out: 1 }
    }
}

/// The static tree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TreeConfig {
    /// The maximum number of children of a node.
    pub fan_out: usize,
}

impl Default for TreeConfig {
    fn default() -> TreeConfig {
        TreeConfig { fan_out: 4 }
    }
}

/// Plumtree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PlumtreeConfig {
    /// The delay for which announcements are collected into a batch.
    pub announce_delay_ms: u64,
    /// The maximum wait for an announced message to arrive through the tree before the node
    /// requests it. The node adapts the actual timeout to observed delays.
    pub graft_timeout_ms: u64,
    /// The lower bound of the adaptive graft timeout.
    pub graft_timeout_min_ms: u64,
    /// The time that a node waits for a requested broadcast before it asks the next announcer.
    pub graft_retry_ms: u64,
    /// The time after which a node forgets an announced broadcast that never arrived.
    pub missing_ms: u64,
    /// The maximum age of messages that are announced to a new neighbor.
    pub recent_ms: u64,
    /// The number of hops that an announced route must save before it replaces the current route.
    pub threshold: u16,
}

impl Default for PlumtreeConfig {
    fn default() -> PlumtreeConfig {
        PlumtreeConfig {
            announce_delay_ms: 20,
            graft_timeout_ms: 300,
            graft_timeout_min_ms: 40,
            graft_retry_ms: 100,
            missing_ms: 30_000,
            recent_ms: 30_000,
            threshold: 7,
        }
    }
}

/// HyParView. The sizes are the paper's for 10,000 nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct HyParViewConfig {
    /// Size of the active view: fan-out + 1.
    pub active_max: usize,
    /// Size of the passive view.
    pub passive_max: usize,
    /// The active random walk length: the number of hops over which a join is forwarded.
    pub arwl: u8,
    /// The passive random walk length. A node that forwards a join with this many hops left adds
    /// the joining node to its passive view.
    pub prwl: u8,
    /// The number of peers from the active view that a shuffle carries.
    pub shuffle_active: usize,
    /// The number of peers from the passive view that a shuffle carries.
    pub shuffle_passive: usize,
    /// The number of hops over which a shuffle is forwarded.
    pub shuffle_ttl: u8,
    /// The interval between shuffles.
    pub shuffle_interval_ms: u64,
    /// The timeout for the reply to a request to join or to become a neighbor.
    pub neighbor_timeout_ms: u64,
    /// The delay before a node searches for neighbors again after all candidates have failed. It
    /// doubles up to 32 times this value.
    pub replenish_interval_ms: u64,
    /// The delay before a node tries to reconnect to a peer whose link failed or to one of
    /// `contacts`. It doubles up to 8 times this value.
    pub probe_interval_ms: u64,
    /// The delay before a node trades a neighbor to mix the overlay. It quadruples after each
    /// trade, up to 1024 times this value. 0 disables trading.
    pub swap_interval_ms: u64,
    /// The nodes through which to join. If empty, the first members are used.
    pub contacts: Vec<NodeId>,
}

impl Default for HyParViewConfig {
    fn default() -> HyParViewConfig {
        HyParViewConfig {
            active_max: 5,
            passive_max: 30,
            arwl: 6,
            prwl: 3,
            shuffle_active: 3,
            shuffle_passive: 4,
            shuffle_ttl: 6,
            shuffle_interval_ms: 10_000,
            neighbor_timeout_ms: 1_000,
            replenish_interval_ms: 1_000,
            probe_interval_ms: 10_000,
            swap_interval_ms: 4_000,
            contacts: Vec::new(),
        }
    }
}

/// The settings of the dissemination layer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DisseminationConfig {
    /// The broadcast protocol.
    pub protocol: BroadcastKind,
    /// The set of peers with which a node gossips.
    pub membership: MembershipKind,
    /// The digest exchange that backs up every protocol. `periodic` uses nothing else.
    pub exchange: ExchangeConfig,
    /// The settings for `rumor`.
    pub rumor: RumorConfig,
    /// The settings for `tree`.
    pub tree: TreeConfig,
    /// The settings for `plumtree`.
    pub plumtree: PlumtreeConfig,
    /// The settings for `hyparview`.
    pub hyparview: HyParViewConfig,
}

impl DisseminationConfig {
    /// Checks every condition that the protocols rely on.
    ///
    /// # Errors
    /// Returns an error that describes the first invalid setting and how to fix it.
    pub fn validate(&self) -> Result<(), ConfigError> {
        let hyparview = self.membership == MembershipKind::HyParView;
        let views = &self.hyparview;
        let checks = [
            (
                hyparview && matches!(self.protocol, BroadcastKind::Direct | BroadcastKind::Tree),
                "the protocols direct and tree send to all members and cannot use a partial view\n\
                 help: set membership to full",
            ),
            (
                self.protocol == BroadcastKind::Periodic && self.exchange.interval_ms == 0,
                "protocol periodic sends nothing without exchanges\nhelp: set exchange.interval_ms above 0",
            ),
            (self.exchange.fan_out == 0, "exchange.fan_out is 0\nhelp: choose at least 1"),
            (self.rumor.k == 0, "rumor.k is 0\nhelp: choose at least 1"),
            (self.rumor.fan_out == 0, "rumor.fan_out is 0\nhelp: choose at least 1"),
            (self.rumor.round_ms == 0, "rumor.round_ms is 0\nhelp: choose at least 1"),
            (self.tree.fan_out == 0, "tree.fan_out is 0\nhelp: choose at least 1"),
            (
                [self.plumtree.graft_timeout_ms, self.plumtree.graft_retry_ms, self.plumtree.missing_ms].contains(&0),
                "plumtree.graft_timeout_ms, graft_retry_ms or missing_ms is 0\nhelp: choose at least 1",
            ),
            (views.active_max == 0, "hyparview.active_max is 0\nhelp: choose at least 1"),
            (views.active_max > 64, "hyparview.active_max is above 64\nhelp: lower it, or set membership to full"),
            (
                views.passive_max > 1_000 || views.passive_max < views.active_max,
                "hyparview.passive_max is not between active_max and 1000\nhelp: choose about six times active_max",
            ),
            (
                [
                    views.shuffle_interval_ms,
                    views.neighbor_timeout_ms,
                    views.replenish_interval_ms,
                    views.probe_interval_ms,
                ]
                .contains(&0),
                "an interval or timeout of hyparview is 0\nhelp: choose at least 1",
            ),
        ];

        match checks.iter().find(|(failed, _)| *failed) {
            Some((_, message)) => Err(ConfigError(format!("dissemination: {message}"))),
            None => Ok(()),
        }
    }
}

/// Checks that `count` neighbors can be chosen by proximity.
pub(crate) fn validate_near_neighbors(config: Option<&DisseminationConfig>, count: u8) -> Result<(), ConfigError> {
    let hyparview = config.filter(|config| config.membership == MembershipKind::HyParView);
    match hyparview.map(|config| config.hyparview.active_max) {
        None if count > 0 => Err(ConfigError(format!(
            "near_neighbors is {count}, but the cluster does not use HyParView\n\
             help: set dissemination.membership to hyparview, or remove near_neighbors"
        ))),
        Some(active_max) if usize::from(count) >= active_max => Err(ConfigError(format!(
            "near_neighbors is {count}, which leaves no random neighbor to keep the overlay connected\n\
             help: choose less than {active_max}, or enlarge the active view with dissemination.active_view in a \
             campaign or dissemination.hyparview.active_max in a node's file"
        ))),
        _ => Ok(()),
    }
}
