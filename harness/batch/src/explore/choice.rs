//! Chooses the next pairs of a site and a fault, and the episodes that try them.

use std::collections::BTreeSet;

use hearsay_faults::{Event, Operation};
use rand::seq::IndexedRandom;
use rand::{Rng, RngExt};

use super::allowed::Allowed;
use super::episode::{Action, Aim, Episode, Exposure, Route};
use super::sites::{Approach, Site, Sites};
use crate::Shard;

/// The rank that each completed try adds. It exceeds all other terms, so untried pairs come first.
const RANK_PER_TRY: u64 = 24;
/// The rank that each trigger that did not fire adds to all pairs of its site.
const RANK_PER_MISS: u64 = 8;
/// The limits of the wait for a site.
const WITHIN_MS: (u64, u64) = (1_500, 120_000);
/// An event with a shorter period than this is probably a step of every write.
const FREQUENT_MS: u64 = 300;
/// The highest occurrence of an event at which a fault is tried.
const OCCURRENCE_MAX: u64 = 20;

/// The index of a site, and a fault.
pub(super) type Pair = (usize, Action);

/// Returns how unlikely a fault is to expose a bug at an event, or `None` if it does not apply there.
fn base_rank(event: &Event, action: Action) -> Option<u64> {
    use Action::{ConnectionReset, Crash, FailingDisk, FullDisk, LostReplies, Partition, Pause, PowerCut};
    use Operation::{Allocate, Create, Open, Sync, Write};

    Some(match event {
        Event::Before(file) => match (action, file.operation) {
            (Crash | PowerCut, Open) => 4,
            (Crash, Sync) => 2,
            (Crash, _) | (PowerCut, Sync) => 0,
            (FullDisk, Write) | (FailingDisk, Sync) => 1,
            (PowerCut, _) | (FullDisk, Create | Allocate) => 3,
            (FullDisk, _) => return None,
            (FailingDisk, _) => 4,
            (Pause, _) => 6,
            (Partition, _) => 7,
            (LostReplies | ConnectionReset, Sync | Write) => 2,
            (LostReplies | ConnectionReset, _) => return None,
        },
        Event::After(file) => match (action, file.operation) {
            (Crash, Sync) => 5,
            (Crash | PowerCut, _) => 3,
            // A pause or a partition before the operation does not prevent it, so it has the same effect.
            _ => return None,
        },
        _ => match action {
            Crash => 1,
            LostReplies | ConnectionReset => 2,
            PowerCut | Pause | Partition => 3,
            FullDisk | FailingDisk => return None,
        },
    })
}

pub(super) struct Chooser<'a> {
    pub(super) sites: &'a Sites,
    pub(super) allowed: &'a Allowed,
    pub(super) shard: Shard,
}

impl Chooser<'_> {
    /// Returns whether the fault applies at the site, and the campaign allows a route to it.
    pub(super) fn applies(&self, site: &Site, action: Action) -> bool {
        base_rank(&site.event, action).is_some() && self.approaches(site, action).next().is_some()
    }

    /// Returns whether a pair belongs to this shard. That does not depend on the order of discovery.
    pub(super) fn owns(&self, site: &Site, action: Action) -> bool {
        let name = serde_json::to_vec(&(&site.event, site.is_steady, action)).expect("events always serialize");
        let hash = blake3::hash(&name).as_bytes().first_chunk().copied().map_or(0, u64::from_le_bytes);
        hash % self.shard.of + 1 == self.shard.number
    }

    /// Returns the most promising pairs that are not `in_flight`, each at a different site.
    pub(super) fn choose(&self, count: usize, in_flight: &BTreeSet<Pair>, rng: &mut impl Rng) -> Vec<Pair> {
        let is_log = |site: &Site| matches!(site.event, Event::Log(_));
        // Most messages of a verbose system are close to another site.
        let log_rank = (self.sites.all.iter().filter(|site| is_log(site)).count() as u64 / 12).min(6);
        let actions = self.allowed.actions();

        let mut ranked = Vec::new();
        for (index, site) in self.sites.all.iter().enumerate() {
            let is_detour = site.approaches.iter().all(|approach| approach.route > Route::Failover);
            let is_unproven = site.tries.is_empty() && in_flight.iter().any(|(other, _)| *other == index);
            let site_rank = u64::from(site.misses) * RANK_PER_MISS
                + u64::from(site.undecided) * 2
                + u64::from(!site.has_revealed)
                + u64::from(is_detour)
                + u64::from(is_unproven)
                + if is_log(site) { log_rank } else { 0 }
                + if site.is_steady { (self.sites.period_ms(site) / 4_000).min(4) } else { 0 };

            let open = actions.iter().copied().filter(|&action| {
                !in_flight.contains(&(index, action)) && self.applies(site, action) && self.owns(site, action)
            });
            let ranks = open.filter_map(|action| {
                let tries = u64::from(site.tries(action)) + 2 * u64::from(site.failed.contains(&action));
                Some((
                    site_rank + base_rank(&site.event, action)? + tries * RANK_PER_TRY,
                    rng.next_u32(),
                    index,
                    action,
                ))
            });
            ranked.extend(ranks.min());
        }

        ranked.sort_unstable();
        ranked.into_iter().take(count).map(|(_, _, index, action)| (index, action)).collect()
    }

    /// Returns an episode for a pair. The first is the most reliable, and later episodes vary.
    pub(super) fn episode(&self, pair: Pair, rng: &mut impl Rng) -> Episode {
        let (index, action) = pair;
        let site = &self.sites.all[index];
        let is_varied = site.tries(action) > 0;

        let mut approaches: Vec<&Approach> = self.approaches(site, action).collect();
        let reliability = |approach: &Approach| self.sites.reliability(approach);
        approaches.sort_by(|a, b| reliability(b).total_cmp(&reliability(a)).then(a.route.cmp(&b.route)));
        let varied = approaches.choose_weighted(rng, |approach| reliability(approach).powi(2)).ok();
        let approach = if is_varied && let Some(varied) = varied { varied } else { &approaches[0] };

        let (expected_ms, per_occasion) = match site.is_steady {
            true => (self.sites.period_ms(site), approach.events.div_ceil(approach.bursts.max(1))),
            false => (approach.delay_ms, approach.events / u64::from(approach.sightings.max(1))),
        };
        let occurrence_max = (per_occasion * (1 + u64::from(site.is_steady))).clamp(1, OCCURRENCE_MAX);
        let occurrence = if is_varied { rng.random_range(1..=occurrence_max) } else { 1 };

        // A cluster with nodes out of service is slower, and so is a busy machine.
        let margin = 1 + u64::from(site.misses.min(3)) + 2 * occurrence.div_ceil(per_occasion.max(1));
        let waited_ms = expected_ms.saturating_mul(margin);
        let within_ms = waited_ms.saturating_add(WITHIN_MS.0).min(WITHIN_MS.1);

        // The leader is always the first to reach the steps of a replicated write.
        let watches_one_node = site.is_steady && expected_ms < FREQUENT_MS && site.misses == 0;
        let episode = Episode {
            aim: Some(Aim { event: site.event.clone(), occurrence: occurrence as u32, within_ms, watches_one_node }),
            is_long: is_varied && rng.random_ratio(1, 3),
            seed: rng.next_u32().into(),
            ..self.outline(site, approach, action)
        };
        let exposure = match rng.random_range(0..4) {
            // The event may need all nodes.
            _ if site.misses % 2 == 1 => Exposure::None,
            0 if is_varied => Exposure::None,
            1 if is_varied => Exposure::AllNodes,
            _ => Exposure::Failover,
        };
        Some(Episode { exposure, ..episode.clone() }).filter(|exposed| self.allowed.permits(exposed)).unwrap_or(episode)
    }

    fn approaches<'a>(&self, site: &'a Site, action: Action) -> impl Iterator<Item = &'a Approach> {
        site.approaches.iter().filter(move |approach| self.allowed.permits(&self.outline(site, approach, action)))
    }

    fn outline(&self, site: &Site, approach: &Approach, action: Action) -> Episode {
        Episode {
            on_peer: approach.on_peer,
            action: Some(action),
            nodes: if self.allowed.has_roles { site.nodes.clone() } else { BTreeSet::new() },
            ..Episode::survey(approach.route.clone(), 0)
        }
    }
}
