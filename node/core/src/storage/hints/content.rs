//! What is kept for another node: a version under `lww`, a container with its causal context under `dcc`.
//!
//! Versions have an end: an old one could bring back what was deleted, once the tombstone is gone. Containers have none and need
//! none. A value of theirs is news to its owner only if the owner has never accounted for its dot; and a removal that the owner
//! has heard of covers the dots of what it removed. So it makes no difference how old a container is.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::common::types::{Key, Version, WallTime};
use crate::storage::causal::{Container, Dot, Update};
use crate::storage::table::Record;

/// Most dots that a kept container names besides those of its values, the highest: others come by exchanges.
const DOTS_MAX: usize = 64;
/// Bytes of a dot, at most.
const DOT_BYTES: usize = 23;

/// A container for another replica, filled, and dots that it accounts for without their values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ContainerUpdate {
    pub(crate) container: Container,
    pub(crate) dots: Vec<Dot>,
}

/// What is kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum HintContent {
    /// Under `lww`.
    Version(Version),
    /// Under `dcc`.
    ContainerUpdate(ContainerUpdate),
}

impl ContainerUpdate {
    /// Takes over what another container of the same key knows. Both are filled.
    pub(crate) fn join(&mut self, container: &Container, dots: &[Dot]) {
        let known: Vec<Dot> = self.container.dots().chain(container.dots()).chain(dots.iter().copied()).collect();
        self.container.join(container);
        self.name(known);
    }

    /// Names further dots that it accounts for.
    pub(crate) fn name(&mut self, dots: Vec<Dot>) {
        let known: BTreeSet<Dot> = self.dots.drain(..).chain(dots).collect();
        let held: BTreeSet<Dot> = self.container.dots().collect();
        self.dots = known.difference(&held).copied().collect();
        self.dots.drain(..self.dots.len().saturating_sub(DOTS_MAX));
    }

    /// As it is sent.
    pub(crate) fn into_update(self, key: Key) -> Update {
        Update { key, container: self.container, dots: self.dots }
    }
}

impl From<Update> for ContainerUpdate {
    fn from(Update { container, dots, .. }: Update) -> ContainerUpdate {
        ContainerUpdate { container, dots }
    }
}

impl From<Version> for HintContent {
    fn from(version: Version) -> HintContent {
        HintContent::Version(version)
    }
}

impl From<ContainerUpdate> for HintContent {
    fn from(parcel: ContainerUpdate) -> HintContent {
        HintContent::ContainerUpdate(parcel)
    }
}

impl HintContent {
    /// Bytes besides the key and a constant.
    pub(crate) fn payload_bytes(&self) -> usize {
        match self {
            HintContent::Version(version) => version.payload_bytes(),
            HintContent::ContainerUpdate(ContainerUpdate { container, dots }) => {
                Record::payload_bytes(container) + DOT_BYTES * dots.len()
            }
        }
    }

    /// When its life begins: with the stamp of a version, unless that is ahead of the clock.
    pub(crate) fn born(&self, wall: WallTime) -> WallTime {
        match self {
            HintContent::Version(version) => wall.min(version.stamp),
            HintContent::ContainerUpdate(_) => wall,
        }
    }

    /// Whether its life ends by time.
    pub(crate) fn expires(&self) -> bool {
        matches!(self, HintContent::Version(_))
    }

    /// Takes over what is kept already; whether it says more than that.
    pub(crate) fn merge(&mut self, former: &HintContent) -> bool {
        match (&mut *self, former) {
            (HintContent::Version(version), HintContent::Version(former)) => {
                if *former >= *version {
                    version.clone_from(former);
                    return false;
                }
                true
            }
            (
                HintContent::ContainerUpdate(parcel),
                HintContent::ContainerUpdate(ContainerUpdate { container, dots }),
            ) => {
                parcel.join(container, dots);
                self != former
            }
            _ => unreachable!("a cluster has one conflict policy"),
        }
    }

    /// The version, under `lww`.
    pub(crate) fn version(&self) -> Option<&Version> {
        match self {
            HintContent::Version(version) => Some(version),
            HintContent::ContainerUpdate(_) => None,
        }
    }

    /// The container, under `dcc`.
    pub(crate) fn parcel(&self) -> Option<&ContainerUpdate> {
        match self {
            HintContent::Version(_) => None,
            HintContent::ContainerUpdate(parcel) => Some(parcel),
        }
    }
}
