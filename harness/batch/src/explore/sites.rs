//! The sites of a system, the routes that reach them, and the faults that were tried at each.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::NodeId;
use hearsay_faults::Event;
use serde::{Deserialize, Serialize};

use super::episode::{Action, Episode, Route};

/// The maximum number of sites.
pub(super) const SITES_MAX: usize = 3_000;

/// Everything that the runs have shown about a system.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Sites {
    pub(super) all: Vec<Site>,
    /// The time for which the system was observed without faults.
    pub(super) steady_ms: u64,
    /// The number of surveys of each route.
    pub(super) surveys: Vec<(Route, u32)>,
}

/// An event, either in normal operation or in the reaction to a fault. The same event in both
/// situations gives two sites, because different code usually causes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Site {
    pub(super) event: Event,
    pub(super) is_steady: bool,
    pub(super) approaches: Vec<Approach>,
    /// The nodes on which the event occurred.
    pub(super) nodes: BTreeSet<NodeId>,
    /// The number of completed episodes with each fault.
    pub(super) tries: BTreeMap<Action, u32>,
    /// The faults after which the system failed.
    pub(super) failed: BTreeSet<Action>,
    /// The number of triggers that did not fire since the last that did.
    pub(super) misses: u32,
    /// The number of faults without a result since the last with a result.
    pub(super) undecided: u32,
    /// Whether a fault at this site led to a site that was not known.
    pub(super) has_revealed: bool,
    /// The number of searches that began since the event last occurred.
    pub(super) searches_unseen: u32,
}

/// The experience with one route to a site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Approach {
    pub(super) route: Route,
    pub(super) on_peer: bool,
    /// The number of surveys that showed the event.
    pub(super) sightings: u32,
    /// The number of events in those surveys, on the node that had the most.
    pub(super) events: u64,
    /// The number of bursts that those events formed.
    pub(super) bursts: u64,
    /// The longest time from the end of the route to the first event.
    pub(super) delay_ms: u64,
    /// The number of triggers that fired.
    pub(super) hits: u32,
    /// The number of triggers that did not fire.
    pub(super) misses: u32,
}

impl Sites {
    pub(super) fn find(&self, event: &Event, is_steady: bool) -> Option<usize> {
        self.all.iter().position(|site| site.is_steady == is_steady && site.event == *event)
    }

    pub(super) fn steady_events(&self) -> BTreeSet<Event> {
        self.all.iter().filter(|site| site.is_steady).map(|site| site.event.clone()).collect()
    }

    /// Returns the index of the site at which an episode aims.
    pub(super) fn index_of(&self, episode: &Episode) -> Option<usize> {
        self.find(&episode.aim.as_ref()?.event, episode.route == Route::Steady)
    }

    /// Returns the mean time between two bursts of a steady site on one node.
    pub(super) fn period_ms(&self, site: &Site) -> u64 {
        self.steady_ms / site.approaches.iter().map(|approach| approach.bursts).sum::<u64>().max(1)
    }

    /// Estimates the probability that an approach reaches its site.
    pub(super) fn reliability(&self, approach: &Approach) -> f64 {
        // An aftermath has no surveys, and its one sighting may have been a coincidence.
        let surveys = self.surveys.iter().find(|(route, _)| *route == approach.route).map_or(2, |(_, count)| *count);
        let [sightings, surveys, hits, misses] =
            [approach.sightings, surveys, approach.hits, approach.misses].map(f64::from);
        (sightings + hits) / (surveys + hits + 2.0 * misses + 0.5)
    }

    /// Records whether the trigger of an episode fired, and whether the episode had a result.
    pub(super) fn record_attempt(&mut self, episode: &Episode, has_fired: bool, has_result: bool) {
        let (Some(index), Some(action)) = (self.index_of(episode), episode.action) else { return };
        let site = &mut self.all[index];
        if has_result {
            *site.tries.entry(action).or_default() += 1;
        }
        site.misses = if has_fired { 0 } else { site.misses + 1 };
        site.undecided = if has_result { 0 } else { site.undecided + u32::from(has_fired) };

        for approach in
            site.approaches.iter_mut().filter(|it| it.route == episode.route && it.on_peer == episode.on_peer)
        {
            approach.hits += u32::from(has_fired);
            approach.misses += u32::from(!has_fired);
        }
    }

    pub(super) fn record_failure(&mut self, episode: &Episode) {
        if let Some(index) = self.index_of(episode)
            && let Some(action) = episode.action
        {
            self.all[index].failed.insert(action);
            self.all[index].tries.entry(action).or_insert(1);
        }
    }
}

impl Site {
    pub(super) fn new(event: Event, is_steady: bool) -> Site {
        Site {
            event,
            is_steady,
            approaches: Vec::new(),
            nodes: BTreeSet::new(),
            tries: BTreeMap::new(),
            failed: BTreeSet::new(),
            misses: 0,
            undecided: 0,
            has_revealed: false,
            searches_unseen: 0,
        }
    }

    /// Returns the approach by this route, and adds it if it is new.
    pub(super) fn approach(&mut self, route: &Route, on_peer: bool) -> &mut Approach {
        let known = self.approaches.iter().position(|it| it.route == *route && it.on_peer == on_peer);
        let index = known.unwrap_or_else(|| {
            let route = route.clone();
            self.approaches.push(Approach {
                route,
                on_peer,
                sightings: 0,
                events: 0,
                bursts: 0,
                delay_ms: 0,
                hits: 0,
                misses: 0,
            });
            self.approaches.len() - 1
        });
        &mut self.approaches[index]
    }

    pub(super) fn tries(&self, action: Action) -> u32 {
        self.tries.get(&action).copied().unwrap_or(0)
    }
}
