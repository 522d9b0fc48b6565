//! The released constructors of the cluster metadata.

use alloc::vec::Vec;

use rand_chacha::ChaCha8Rng;

use super::planted::Planted;
use crate::common::types::Time;
use crate::gossip::metadata::plane::{Plane, PlaneEffects};
use crate::storage::metadata::map::{MetadataMap, Name, Record};
use crate::storage::metadata::members::Member;

impl MetadataMap {
    /// Returns an empty map.
    #[inline]
    pub fn new(planted: Planted) -> MetadataMap {
        MetadataMap::empty(planted.into())
    }
}

impl Plane {
    /// Starts the metadata plane and returns it with its initial effects.
    ///
    /// `own` and `members` come from the configuration, and `recovered` comes from the store.
    /// `interval_ms` is the time between digest exchanges.
    #[inline]
    pub fn start(
        own: Member,
        members: impl Iterator<Item = Member>,
        recovered: Vec<(Name, Record)>,
        interval_ms: u64,
        rng: ChaCha8Rng,
        planted: Planted,
        now: Time,
    ) -> (Plane, PlaneEffects) {
        Plane::start_on(MetadataMap::configured(members), own, recovered, interval_ms, rng, planted.into(), now)
    }
}
