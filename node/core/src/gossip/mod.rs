//! The gossip layer, which spreads application broadcasts and cluster metadata to all nodes.
//!
//! [`dissemination`] holds the broadcast protocols and the overlays that they run on. [`broadcast`]
//! connects them to the network and to clients. [`metadata`] replicates the members and options of
//! the cluster on top of them.

mod broadcast;
pub(crate) mod dissemination;
pub(crate) mod metadata;

use alloc::boxed::Box;
use alloc::vec::Vec;

use self::broadcast::BroadcastService;
use self::dissemination::{Dissemination, DisseminationInput};
use self::metadata::plane::Plane;
use self::metadata::service::MetadataService;
use crate::common::types::Time;
use crate::config::ClusterConfig;
use crate::context::NodeContext;
use crate::membership::Membership;
use crate::storage::metadata::map::{MetadataMap, Name, Record};

/// The parts of the node that [`Gossip`] reads and changes.
pub(crate) struct Context<'a> {
    pub(crate) node: &'a mut NodeContext,
    pub(crate) membership: &'a mut Membership,
    /// Passes a changed configuration to the other layers.
    pub(crate) on_reconfigure: &'a mut dyn FnMut(&ClusterConfig, Time),
}

/// The broadcasts and the cluster metadata of a node. Both are absent if the configuration has no
/// dissemination protocol.
#[derive(Debug, Default)]
pub(crate) struct Gossip {
    broadcast: Option<Box<BroadcastService>>,
    metadata: Option<Box<MetadataService>>,
}

impl Gossip {
    /// Starts the layer at boot, from the `configured` metadata and the records on the disk.
    pub(crate) fn start(
        &mut self,
        cx: &mut Context<'_>,
        configured: &MetadataMap,
        recovered: Vec<(Name, Record)>,
        seed: &[u8; 32],
    ) {
        let NodeContext { identity, incarnation, now, .. } = *cx.node;
        let planted = cx.node.planted;
        if let Some((mut host, effects)) =
            BroadcastService::start(&cx.node.config, planted, identity, incarnation, cx.membership.ring(), seed, now)
        {
            host.set_near_neighbors(cx.node.config.near_neighbors, seed, now.time);
            host.set_retention(cx.node.config.broadcast_retention_kib as usize);
            self.apply_dissemination_effects(cx, &mut host, effects);
            self.broadcast = Some(host);
        }
        if let Some((host, effects)) =
            MetadataService::start(cx.node, configured, cx.membership.topology(), recovered, seed)
        {
            self.start_metadata(cx, host, effects);
        }
    }

    /// Returns the broadcast protocol and its overlay.
    pub(crate) fn dissemination(&self) -> Option<&Dissemination> {
        self.broadcast.as_ref().map(|host| host.layer())
    }

    /// Returns the state machine of the cluster metadata.
    pub(crate) fn metadata_plane(&self) -> Option<&Plane> {
        self.metadata.as_ref().map(|host| host.plane())
    }

    /// Returns the time at which [`Gossip::on_deadline`] is due.
    pub(crate) fn next_deadline(&self) -> Option<Time> {
        Time::earlier(self.dissemination_deadline(), self.metadata_deadline())
    }

    /// Runs the periodic work that is due.
    pub(crate) fn on_deadline(&mut self, cx: &mut Context<'_>) {
        let now = cx.node.now.time;
        if self.dissemination_deadline().is_some_and(|at| at <= now) {
            self.on_dissemination(cx, DisseminationInput::Deadline);
        }
        if self.metadata_deadline().is_some_and(|at| at <= now) {
            self.on_metadata_deadline(cx);
        }
    }
}
