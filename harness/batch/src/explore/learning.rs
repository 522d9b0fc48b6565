//! Learns sites from the events of a run.
//!
//! Events before the first fault belong to normal operation. An event after a route belongs to that
//! route if it came sooner than its rate in normal operation explains.

use std::collections::BTreeMap;
use std::ops::Range;

use hearsay_core::NodeId;
use hearsay_engine::sightings::{Burst, Sightings};
use hearsay_faults::{Event, Operation};

use super::episode::{Action, Episode, Exposure, Route};
use super::failure::Played;
use super::sites::{SITES_MAX, Site, Sites};

/// The start of the workload has events that never recur, such as new connections.
const SETTLING_MS: u64 = 400;
/// A node can cause events for this long before the end of its fault is recorded.
const LEAD_MS: u64 = 60;

/// The repetitions of an event in some time range.
struct Observation {
    /// The numbers of events and of bursts on each node.
    counts: BTreeMap<NodeId, (u64, u64)>,
    delay_ms: u64,
}

impl Observation {
    fn of(bursts: &[Burst], time_ms: &Range<u64>, is_watched: impl Fn(NodeId) -> bool) -> Option<Observation> {
        let mut bursts =
            bursts.iter().filter(|burst| time_ms.contains(&burst.at_ms) && is_watched(burst.node)).peekable();
        let delay_ms = bursts.peek()?.at_ms - time_ms.start;

        let mut counts = BTreeMap::new();
        for burst in bursts {
            let count: &mut (u64, u64) = counts.entry(burst.node).or_default();
            *count = (count.0 + u64::from(burst.count), count.1 + 1);
        }
        Some(Observation { counts, delay_ms })
    }
}

impl Sites {
    /// Adds the sites of a run whose first fault was due after `warmup_ms`.
    pub(super) fn learn(&mut self, sightings: &Sightings, warmup_ms: u64, played: &[Played]) {
        self.steady_ms += warmup_ms.saturating_sub(SETTLING_MS);
        for (event, bursts) in sightings.iter() {
            if let Some(seen) = Observation::of(bursts, &(SETTLING_MS..warmup_ms), |_| true) {
                self.add(event, &Route::Steady, false, &seen);
            }
        }

        for played in played.iter().filter(|played| played.is_complete) {
            match played.episode.action {
                None => self.learn_route(sightings, played),
                Some(action) => self.learn_aftermath(sightings, played, action),
            }
        }
    }

    fn learn_route(&mut self, sightings: &Sightings, played: &Played) {
        let route = &played.episode.route;
        match self.surveys.iter_mut().find(|(known, _)| known == route) {
            Some((_, count)) => *count += 1,
            None => self.surveys.push((route.clone(), 1)),
        }

        let time_ms = match route {
            Route::Failover => played.fault_ms.clone(),
            Route::During(_) | Route::Change(_) => played.fault_ms.start..recovery_ms(played).end,
            _ => recovery_ms(played),
        };
        if *route == Route::Failover {
            let change = Observation { counts: BTreeMap::new(), delay_ms: time_ms.end - time_ms.start };
            self.add(&Event::LeaderChange, route, true, &change);
        }

        for (event, bursts) in sightings.iter() {
            let period_ms = self.find(event, true).map(|index| self.period_ms(&self.all[index]));
            let is_disturbed = |node| played.node.is_none_or(|disturbed| disturbed == node);
            let has_own_sites = !matches!(route, Route::Failover | Route::Change(_));
            let own = if has_own_sites { Observation::of(bursts, &time_ms, is_disturbed) } else { None };

            match (own, Observation::of(bursts, &time_ms, |node| !is_disturbed(node))) {
                (Some(seen), _) if period_ms.is_none_or(|period_ms| 2 * (seen.delay_ms + LEAD_MS) < period_ms) => {
                    self.add(event, route, false, &seen);
                }
                (_, Some(seen)) if period_ms.is_none() => self.add(event, route, true, &seen),
                _ => {}
            }
        }
    }

    /// Adds the unknown events in the recovery from a fault at a site, such as the repair of a torn file.
    fn learn_aftermath(&mut self, sightings: &Sightings, played: &Played, action: Action) {
        let episode = &played.episode;
        let Some(origin) = self.index_of(episode) else { return };
        // An interruption is healed while its command runs, before another trigger can be armed.
        if !action.kills() || episode.on_peer || matches!(episode.route, Route::Aftermath(_) | Route::During(_)) {
            return;
        }

        let route = Route::Aftermath(Box::new(Episode { exposure: Exposure::None, ..episode.clone() }));
        for (event, bursts) in sightings.iter() {
            if self.find(event, true).or(self.find(event, false)).is_none()
                && let Some(seen) = Observation::of(bursts, &recovery_ms(played), |node| played.node == Some(node))
            {
                self.add(event, &route, false, &seen);
                self.all[origin].has_revealed = true;
            }
        }
    }

    fn add(&mut self, event: &Event, route: &Route, on_peer: bool, seen: &Observation) {
        // The moment after another operation is the moment before the next operation on the same file.
        let ends_step = |operation| matches!(operation, Operation::Rename | Operation::Remove | Operation::Sync);
        let after = event.file_operation().filter(|file| ends_step(file.operation)).cloned().map(Event::After);
        let is_steady = *route == Route::Steady;

        for event in [event.clone()].into_iter().chain(after) {
            let index = self.find(&event, is_steady).unwrap_or(self.all.len());
            if index == self.all.len() && index < SITES_MAX {
                self.all.push(Site::new(event, is_steady));
            }
            let Some(site) = self.all.get_mut(index) else { return };
            site.nodes.extend(seen.counts.keys());
            site.searches_unseen = 0;

            let approach = site.approach(route, on_peer);
            approach.sightings += 1;
            let (events, bursts) = seen.counts.values().max().unwrap_or(&(1, 1));
            approach.events += events;
            approach.bursts += bursts;
            approach.delay_ms = approach.delay_ms.max(seen.delay_ms);
        }
    }
}

/// Returns the time from the end of an episode's fault to the next episode.
fn recovery_ms(played: &Played) -> Range<u64> {
    // Restarting several nodes takes time, and none of them has any events while it is down.
    let lead_ms = if played.node.is_some() { LEAD_MS } else { u64::MAX };
    played.fault_ms.end.saturating_sub(lead_ms).max(played.fault_ms.start + LEAD_MS)
        ..played.time_ms.end.saturating_sub(LEAD_MS)
}
