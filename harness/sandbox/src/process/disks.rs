//! Operations on the disks of all nodes of a run.

use std::sync::Arc;
use std::{fs, io};

use anyhow::Context;
use hearsay_core::NodeId;
use hearsay_engine::store::RunDirectory;

use super::Nodes;
use crate::disk::Disk;
use crate::node_disk::DiskPlace;

impl Nodes {
    /// Returns whether the nodes' disks are plain directories.
    pub fn has_plain_disks(&self) -> bool {
        self.served_disks().next().is_none()
    }

    /// Returns the nodes that ran out of disk space at some point.
    pub fn full_disks(&self) -> Vec<NodeId> {
        self.served_disks().filter(|(_, disk)| disk.filled_at().is_some()).map(|(node, _)| node).collect()
    }

    /// Returns the first time at which a node ran out of disk space without a fault, and that node.
    pub(super) fn first_full_disk(&self) -> Option<(std::time::Instant, NodeId)> {
        self.served_disks().filter_map(|(node, disk)| Some((disk.filled_at()?, node))).min()
    }

    /// Returns the used percentage of the fullest disk, or 0 if the disks are plain directories.
    pub(crate) fn disk_percent(&self) -> u64 {
        self.served_disks().map(|(_, disk)| disk.used_percent()).max().unwrap_or(0)
    }

    /// Returns the first time at which a node could read the bytes of a write that its disk refused, and that node.
    pub(super) fn first_exposed_write(&self) -> Option<(std::time::Instant, NodeId)> {
        self.served_disks().filter_map(|(node, disk)| Some((disk.exposed_refused_bytes()?, node))).min()
    }

    /// Makes everything that the nodes have written to their disks durable.
    ///
    /// # Errors
    /// Returns an error if a disk is failing.
    pub fn sync_disks(&self) -> io::Result<()> {
        self.served_disks().try_for_each(|(_, disk)| disk.sync_all())
    }

    /// Copies the contents of all FUSE disks into the run's data directory for inspection.
    ///
    /// # Errors
    /// Returns an error if a copy cannot be written.
    pub fn export_disks(&self, directory: &RunDirectory) -> anyhow::Result<()> {
        for (node, disk) in self.served_disks() {
            let to = directory.data().join(node.to_string());
            let copied = fs::create_dir_all(&to).and_then(|()| disk.export(&to));
            copied.with_context(|| format!("cannot copy the disk of {node} to {}", to.display()))?;
        }
        Ok(())
    }

    fn served_disks(&self) -> impl Iterator<Item = (NodeId, Arc<Disk>)> {
        self.all().into_iter().filter_map(|node| match self.places(node)?.disk {
            DiskPlace::Served(disk) => Some((node, disk)),
            DiskPlace::Plain(_) => None,
        })
    }
}
