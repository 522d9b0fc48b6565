//! Confirms a failure by replay, and shrinks its plan to the episode that causes it.
//!
//! An episode may expose its bug only sometimes, for example if the damaged node is a follower. A
//! candidate therefore repeats the episode on different nodes. `hearsay shrink` can reduce the result
//! further, including its operations, but needs far more runs.

use std::collections::BTreeSet;

use hearsay_analysis::shrink::sweep;
use hearsay_faults::Event;
use hearsay_report::batch::Retries;

use super::episode::{Action, Aim, Episode, Exposure, Route};
use super::failure::Failure;

/// The number of repetitions of a suspected episode.
const REPETITIONS: u64 = 8;
/// The number of repetitions of a simplified episode. It is lower, so that reliability is not traded
/// for simplicity.
const SIMPLIFIED_REPETITIONS: u64 = 4;
/// The wait for an event without the route that provoked it.
const UNPROVOKED_WITHIN_MS: u64 = 6_000;
/// The number of runs of the final plan.
const REPLAYS: u64 = 3;

/// The result of running some episodes.
pub(super) enum Replay {
    Reproduced(Box<Failure>),
    NotReproduced,
    /// The search has ended.
    Cancelled,
}

/// A failure with its cause, as far as that is known.
#[derive(Clone, Debug)]
pub(super) struct Diagnosis {
    /// The failure in a run of the smallest plan.
    pub(super) failure: Failure,
    /// The episodes of that plan.
    pub(super) episodes: Vec<Episode>,
    /// The episode of the original run that causes the failure alone.
    pub(super) culprit: Option<Episode>,
    /// The simplest form of that episode.
    pub(super) cause: Option<Episode>,
    /// The runs of the smallest plan, not counting the original run.
    pub(super) replays: Retries,
}

impl Diagnosis {
    pub(super) fn unconfirmed(failure: Failure) -> Diagnosis {
        let episodes = failure.episodes.clone();
        Diagnosis { failure, episodes, culprit: None, cause: None, replays: Retries::default() }
    }

    /// Diagnoses a failure. If a replay is cancelled, the result is the knowledge up to then.
    /// `steady` has the events that also occur in normal operation.
    pub(super) fn of(
        failure: Failure,
        steady: &BTreeSet<Event>,
        replay: &mut dyn FnMut(&[Episode]) -> Replay,
    ) -> Diagnosis {
        let mut diagnosis = Diagnosis::unconfirmed(failure);
        Shrinker { diagnosis: &mut diagnosis, steady, replay }.run();
        diagnosis
    }

    /// Adopts the outcome of another occurrence, if that is worse.
    pub(super) fn include(&mut self, other: &Failure) {
        if other.outcome > self.failure.outcome {
            self.failure.outcome = other.outcome;
            self.failure.details = other.details.clone();
        }
    }

    /// Describes the failure and its cause in one sentence.
    pub(super) fn sentence(&self) -> String {
        let effect = &self.failure.effect;
        match (&self.cause, self.failure.suspects.first()) {
            (Some(cause), _) => format!("{effect} after {cause}"),
            (None, _) if self.replays.found > 0 && (1..=2).contains(&self.episodes.len()) => {
                format!(
                    "{effect} after {}",
                    Vec::from_iter(self.episodes.iter().map(Episode::to_string)).join(", and then ")
                )
            }
            (None, Some(suspect)) => format!("{effect} after a series of faults that includes {suspect}"),
            (None, None) if self.episodes.is_empty() => format!("{effect} without any fault"),
            (None, None) => format!("{effect} before any trigger fired"),
        }
    }
}

type Simplification = fn(Episode) -> Episode;

fn unprovoked(episode: Episode) -> Episode {
    let aim = episode.aim.map(|aim| Aim { within_ms: UNPROVOKED_WITHIN_MS, ..aim });
    Episode { aim, route: Route::Steady, on_peer: false, ..episode }
}

/// Each method returns `None` after a cancelled replay.
struct Shrinker<'a> {
    diagnosis: &'a mut Diagnosis,
    steady: &'a BTreeSet<Event>,
    replay: &'a mut dyn FnMut(&[Episode]) -> Replay,
}

impl Shrinker<'_> {
    fn run(&mut self) -> Option<()> {
        let suspects = self.diagnosis.failure.suspects.clone();
        if !self.isolate(&suspects)? && self.replay_best()? {
            self.remove_episodes()?;
        }

        if let Some(cause) = self.diagnosis.cause.clone() {
            self.simplify(cause)?;
        }
        while self.diagnosis.replays.times < REPLAYS {
            self.replay_best()?;
        }
        Some(())
    }

    /// Looks for an episode that causes the failure alone.
    fn isolate(&mut self, suspects: &[Episode]) -> Option<bool> {
        for suspect in suspects {
            if self.accept(suspect.repeated(REPETITIONS), 1)? {
                self.diagnosis.culprit = Some(suspect.clone());
                self.diagnosis.cause = Some(suspect.clone());
                return Some(true);
            }
        }
        Some(false)
    }

    /// Removes ever smaller groups of episodes for as long as the failure remains.
    fn remove_episodes(&mut self) -> Option<bool> {
        sweep(self.diagnosis.episodes.len(), |chunks| {
            chunks.iter().position(|chunk| {
                let mut rest = self.diagnosis.episodes.clone();
                rest.drain(chunk.clone());
                !rest.is_empty() && self.accept(rest, 1) == Some(true)
            })
        });

        let rest = self.diagnosis.episodes.clone();
        Some(rest.len() == 1 && self.isolate(&rest)?)
    }

    fn simplify(&mut self, mut cause: Episode) -> Option<()> {
        let is_also_steady =
            cause.route != Route::Steady && cause.aim.as_ref().is_some_and(|aim| self.steady.contains(&aim.event));
        // Without its trigger, a disk fault fails many operations instead of one.
        let is_error = cause.action.is_some_and(Action::is_error);
        let simplifications: [(bool, Simplification); 3] = [
            (true, |episode| Episode { exposure: Exposure::None, ..episode }),
            (!is_error, |episode| Episode { aim: None, ..unprovoked(episode) }),
            (is_also_steady, unprovoked),
        ];

        for (_, simplify) in simplifications.into_iter().filter(|(applies, _)| *applies) {
            let simpler = simplify(cause.clone());
            if cause.action.is_some() && simpler != cause && self.accept(simpler.repeated(SIMPLIFIED_REPETITIONS), 2)? {
                self.diagnosis.cause = Some(simpler.clone());
                cause = simpler;
            }
        }

        if cause.aim.is_none() && self.accept(Vec::new(), 1)? {
            self.diagnosis.culprit = None;
            self.diagnosis.cause = None;
            return Some(());
        }
        let single = self.diagnosis.failure.suspects.first().cloned().unwrap_or(cause);
        self.accept(vec![single], REPLAYS).map(drop)
    }

    /// Makes the episodes the smallest plan if they fail `times` in a row.
    fn accept(&mut self, episodes: Vec<Episode>, times: u64) -> Option<bool> {
        let mut failures = Vec::new();
        for _ in 0..times {
            let Some(failure) = self.replay(&episodes)? else { return Some(false) };
            failures.push(failure);
        }

        let worst = failures.into_iter().max_by_key(|failure| failure.outcome)?;
        let known = self.diagnosis.failure.clone();
        let details = if worst.outcome < known.outcome { known.details } else { worst.details.clone() };
        self.diagnosis.failure = Failure { symptom: known.symptom, outcome: known.outcome, details, ..worst };
        self.diagnosis.episodes = episodes;
        self.diagnosis.replays = Retries { times, found: times };
        Some(true)
    }

    fn replay_best(&mut self) -> Option<bool> {
        let is_reproduced = self.replay(&self.diagnosis.episodes.clone())?.is_some();
        self.diagnosis.replays.times += 1;
        self.diagnosis.replays.found += u64::from(is_reproduced);
        Some(is_reproduced)
    }

    fn replay(&mut self, episodes: &[Episode]) -> Option<Option<Failure>> {
        match (self.replay)(episodes) {
            Replay::Reproduced(failure) => {
                self.diagnosis.include(&failure);
                Some(Some(*failure))
            }
            Replay::NotReproduced => Some(None),
            Replay::Cancelled => None,
        }
    }
}
