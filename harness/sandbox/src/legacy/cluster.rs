//! The released functions of [`crate::cluster`] that Hearsay does not call.

use hearsay_core::NodeId;

use crate::Sandbox;
use crate::cluster::{Disks, make_disks_with};
use crate::disk::{DiskKind, DiskOptions};

/// Calls [`make_disks_with`] with the default options.
///
/// # Errors
/// Returns an error if `kind` requires FUSE disks and this machine cannot serve them.
#[inline]
pub fn make_disks(members: &[NodeId], sandbox: &Sandbox, kind: DiskKind) -> anyhow::Result<(Disks, Option<String>)> {
    make_disks_with(members, sandbox, kind, DiskOptions::default())
}
