//! The decisions of a search: which run comes next, and what its result means. This module starts no
//! process and reads no clock.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::time::Duration;

use hearsay_checkers::Judgement;
use hearsay_engine::exit::Outcome;
use hearsay_engine::sightings::Sightings;
use hearsay_engine::{RunReport, goals};
use hearsay_plan::campaign::Campaign;
use hearsay_plan::campaign::overrides::Override;
use hearsay_report::batch::Retries;
use hearsay_workloads::stream;
use rand::Rng;

use super::allowed::Allowed;
use super::choice::{Chooser, Pair};
use super::diagnosis::Diagnosis;
use super::episode::{Action, Episode, Route};
use super::failure::{Failure, Played, Symptom, lacks_opportunity};
use super::findings::Findings;
use super::script::Script;
use super::state::{SavedFinding, State};
use crate::execution::check_store;
use crate::reports::short_hash;
use crate::{BatchError, Shard};

/// The intended length of the episodes of one run. Each run costs a start and a check, but a failure in
/// a long run has more possible causes.
const RUN_MS: u64 = 30_000;
/// The limits of the number of episodes in one run.
const EPISODES: (u64, u64) = (2, 12);
/// The factor by which a preload multiplies the episodes of a run, all of which share that preload.
const PRELOAD_FACTOR: u64 = 4;
/// The time for which a survey observes normal operation.
const STEADY_MS: u64 = 3_500;
/// The downtimes of a lagging node. The longer one is for later surveys.
const CATCH_UP_MS: [u64; 2] = [2_500, 10_000];
/// The number of surveys with which a search begins.
const FIRST_SURVEYS: u64 = 3;
/// After those, one in this many runs is a survey.
const RUNS_PER_SURVEY: u64 = 10;
/// The search gives up after this many consecutive runs that could not be executed.
const BROKEN_RUNS_MAX: u32 = 3;
/// An earlier finding may be intermittent, so it is dropped only after this many consecutive passes.
pub(super) const PASSES_TO_CLEAR: u32 = 9;
/// The maximum number of runs that one search spends on an earlier finding.
const RECHECKS_MAX: u32 = 3;

/// The settings of a search.
#[derive(Clone, Debug)]
pub struct Options {
    /// The variables that pass the secrets of `--set` to the runs.
    pub secrets: Vec<(String, hearsay_plan::subject::Secret)>,
    /// The seed of all choices.
    pub seed: u64,
    /// No new site is tried after this time.
    pub time: Duration,
    /// The number of runs in parallel.
    pub jobs: usize,
    /// Whether fewer than `jobs` runs execute while the machine has no resources for more.
    pub is_throttled: bool,
    /// The part of the pairs that this search tries.
    pub shard: Shard,
    /// No new site is tried after this many findings.
    pub stop_after: Option<usize>,
    /// The directory in which runs are stored.
    pub store: PathBuf,
    /// The file that holds the state between searches.
    pub state: PathBuf,
    /// The command line of the search, for reports.
    pub command: String,
    /// The reason why this machine has no emulated disks. The search then omits the faults that need them.
    pub disk_problem: Option<String>,
    /// The reason why this machine has no link emulator. The search then omits the faults on connections.
    pub link_problem: Option<String>,
    /// Whether a kind of fault that the machine cannot inject makes the outcome `unknown`.
    pub require_faults: bool,
}

impl Options {
    /// Returns the options of a search with one job. The state's file depends on the campaign's name,
    /// its `overrides` and the shard.
    pub fn from_campaign(
        campaign: &Campaign,
        overrides: &[Override],
        shard: Option<Shard>,
        store: &Path,
        time: Duration,
    ) -> Options {
        let mut name = format!("explore-{}", campaign.name);
        if !overrides.is_empty() {
            let settings: Vec<String> = overrides.iter().map(|setting| setting.concealed().to_string()).collect();
            name += &format!("-{}", &short_hash(settings.join("\n").as_bytes())[..8]);
        }
        name.extend(shard.map(|shard| format!("-{}-of-{}", shard.number, shard.of)));

        let shard = shard.unwrap_or(Shard::WHOLE);
        let state = store.join(name + ".json");
        Options {
            secrets: campaign.subject.iter().flat_map(|subject| subject.given_secrets()).collect(),
            seed: 0,
            time,
            jobs: 1,
            is_throttled: false,
            shard,
            stop_after: None,
            store: store.to_owned(),
            state,
            command: String::new(),
            disk_problem: None,
            link_problem: None,
            require_faults: false,
        }
    }
}

/// The inputs of one run.
pub(super) struct Trial {
    pub(super) episodes: Vec<Episode>,
    pub(super) warmup_ms: u64,
    pub(super) seed: u64,
}

/// The result of one run.
pub(super) struct Ran {
    pub(super) report: RunReport,
    pub(super) sightings: Sightings,
    pub(super) played: Vec<Played>,
    pub(super) failures: Vec<Failure>,
}

/// The counts of one search, without those of earlier searches.
#[derive(Default)]
pub(super) struct Counts {
    pub(super) runs: BTreeMap<Outcome, u64>,
    /// The number of runs in which each model held, or `None` if it was ever violated.
    pub(super) models: BTreeMap<String, Option<u64>>,
    /// The latest explanation of each required model that a run gave no opportunity to fail.
    pub(super) untested: BTreeMap<String, String>,
    /// The number of faults that were injected at a site and had a result.
    pub(super) tries: u64,
    /// The number of earlier findings that were dropped.
    pub(super) cleared: u64,
    trials: u64,
    trials_since_recheck: u64,
    surveys: u64,
    episodes: u64,
    episodes_ms: u64,
    consecutive_errors: u32,
}

/// A search in progress.
pub struct Search {
    pub(super) campaign: Campaign,
    pub(super) options: Options,
    pub(super) allowed: Allowed,
    pub(super) state: State,
    pub(super) findings: Findings,
    pub(super) counts: Counts,
    /// The outcome and the reason of the first run that could not be executed.
    pub(super) error: Option<(Outcome, String)>,
    /// The earlier findings that are waiting for a run.
    rechecks: VecDeque<SavedFinding>,
    in_flight: BTreeSet<Pair>,
}

impl Search {
    /// Prepares a search, which continues from the state in [`Options::state`] if that file exists.
    ///
    /// # Errors
    /// Returns an error if the campaign has no fault to aim, or if the state cannot be read or written.
    pub fn from_campaign(campaign: Campaign, options: Options) -> Result<Search, BatchError> {
        let mut allowed = Allowed::of(&campaign);
        if allowed.actions().is_empty() {
            return Err(BatchError::NothingToAim(campaign.name));
        }

        check_store(&options.store)?;
        let mut state = State::open(&options.state, &campaign.name)?;
        state.failures.retain(|saved| saved.episodes.iter().all(|episode| allowed.permits(episode)));
        state.save(&options.state)?;

        let lacks_device = |action: &Action| {
            (action.needs_disks() && options.disk_problem.is_some())
                || (action.needs_links() && options.link_problem.is_some())
        };
        allowed.unavailable = allowed.actions().into_iter().filter(lacks_device).collect();

        let rechecks = state.failures.clone().into();
        let findings = Findings::default();
        let counts = Counts::default();
        Ok(Search {
            campaign,
            options,
            allowed,
            state,
            findings,
            counts,
            error: None,
            rechecks,
            in_flight: BTreeSet::new(),
        })
    }

    pub(super) fn chooser(&self) -> Chooser<'_> {
        Chooser { sites: &self.state.sites, allowed: &self.allowed, shard: self.options.shard }
    }

    pub(super) fn script(&self, trial: &Trial) -> Script {
        Script::new(&self.campaign, &self.allowed, &trial.episodes, trial.warmup_ms, trial.seed)
    }

    /// Returns whether further runs are useless or unwanted.
    pub(super) fn is_over(&self) -> bool {
        let mut found = self.findings.all();
        found.retain(|finding| finding.diagnosis.failure.outcome > Outcome::Unknown);
        let fails_without_faults =
            found.iter().any(|it| it.diagnosis.episodes.is_empty() && it.diagnosis.replays.found > 1);

        let errors_max = if self.counts.episodes == 0 { 1 } else { BROKEN_RUNS_MAX };
        fails_without_faults
            || self.counts.consecutive_errors >= errors_max
            || self.options.stop_after.is_some_and(|limit| found.len() >= limit)
    }

    /// Chooses the next run, which should take no more than `remaining_ms`.
    pub(super) fn next_trial(&mut self, remaining_ms: u64) -> Trial {
        let mut rng = stream(self.options.seed, "explore", self.state.plans);
        let seed = u64::from(rng.next_u32() >> 2);
        self.state.plans += 1;

        // After their first runs, earlier findings get a third of the runs, so that the search still advances.
        let is_due = |saved: &SavedFinding| saved.rechecks == 0 || self.counts.trials_since_recheck >= 2;
        if self.rechecks.front().is_some_and(is_due)
            && let Some(SavedFinding { episodes, warmup_ms, seed, .. }) = self.rechecks.pop_front()
        {
            self.counts.trials_since_recheck = 0;
            return Trial { episodes, warmup_ms, seed };
        }

        let episode_ms = (self.counts.episodes_ms + 3_000) / (self.counts.episodes + 1);
        let factor = if self.campaign.preload.is_some_and(|preload| preload.keys > 0) { PRELOAD_FACTOR } else { 1 };
        let count = (factor * RUN_MS).min(remaining_ms) / episode_ms.max(1);
        let count = count.clamp(EPISODES.0, factor * EPISODES.1);
        let pairs = self.chooser().choose(count as usize, &self.in_flight, &mut rng);

        // Surveys alternate with other runs at first, so that even a short search tries some sites.
        self.counts.trials += 1;
        self.counts.trials_since_recheck += 1;
        let interval = if self.counts.surveys < FIRST_SURVEYS { 2 } else { RUNS_PER_SURVEY };
        if pairs.is_empty() || self.counts.trials % interval == 1 {
            return self.next_survey(remaining_ms, seed);
        }

        self.in_flight.extend(&pairs);
        let episodes = pairs.into_iter().map(|pair| self.chooser().episode(pair, &mut rng)).collect();
        Trial { episodes, warmup_ms: 0, seed }
    }

    fn next_survey(&mut self, remaining_ms: u64, seed: u64) -> Trial {
        let mut warmup_ms = STEADY_MS;
        let routes = match self.counts.surveys % (FIRST_SURVEYS + 1) {
            0 => vec![Route::Restart, Route::RestartAll, Route::Restart, Route::RestartAll],
            1 => vec![Route::Restart, Route::CatchUp(CATCH_UP_MS[0]), Route::Failover],
            2 => self.allowed.routes(),
            _ => {
                // Rare work, such as a compaction, needs as much time as the campaign's own runs have.
                warmup_ms = self.campaign.phases.faults_ms.min(remaining_ms / 4).max(STEADY_MS);
                vec![Route::Restart, Route::CatchUp(CATCH_UP_MS[1])]
            }
        };
        self.counts.surveys += 1;

        let episodes = routes.into_iter().zip(seed..).map(|(route, seed)| Episode::survey(route, seed));
        Trial { episodes: episodes.filter(|episode| self.allowed.permits(episode)).collect(), warmup_ms, seed }
    }

    /// Makes the pairs of a trial available again.
    pub(super) fn release(&mut self, trial: &Trial) {
        for episode in &trial.episodes {
            if let Some(pair) = self.state.sites.index_of(episode).zip(episode.action) {
                self.in_flight.remove(&pair);
            }
        }
    }

    /// Records a run that could not be executed.
    pub(super) fn record_error(&mut self, outcome: Outcome, reason: String) {
        *self.counts.runs.entry(outcome).or_default() += 1;
        self.counts.consecutive_errors += 1;
        self.error.get_or_insert((outcome, reason));
    }

    /// Counts any run, including a replay.
    pub(super) fn count(&mut self, ran: &Ran) {
        let outcome = ran.failures.iter().map(|failure| failure.outcome).max();
        let otherwise = if ran.report.interrupted { Outcome::Unknown } else { Outcome::AsExpected };
        *self.counts.runs.entry(outcome.unwrap_or(otherwise)).or_default() += 1;
        self.counts.consecutive_errors = 0;

        for (goal, is_reached) in goals(&ran.report.verdicts) {
            *self.counts.models.entry(goal.to_owned()).or_default().get_or_insert(0) += u64::from(is_reached);
        }
        if !ran.report.interrupted {
            for judged in ran.report.verdicts.iter() {
                let held = self.counts.models.entry(judged.verdict.checker.clone()).or_insert(Some(0));
                match judged.verdict.judgement {
                    Judgement::Holds => *held = held.map(|runs| runs + 1),
                    Judgement::Violated => *held = None,
                    Judgement::Unknown => {}
                }
                if judged.outcome != Outcome::AsExpected && lacks_opportunity(&judged.verdict) {
                    self.counts.untested.insert(judged.verdict.checker.clone(), judged.verdict.explanation.join(" "));
                }
            }
        }
    }

    /// Learns from a run that [`Search::next_trial`] chose.
    pub(super) fn learn(&mut self, ran: &Ran) {
        // Without the final reads, damage may have gone unnoticed.
        let is_checked = !ran.report.interrupted && ran.failures.iter().all(|it| it.symptom != Symptom::Undecided);
        let warmup_ms = ran.report.phases.first().map_or(0, |phase| phase.to / 1_000_000);
        self.state.sites.learn(
            &ran.sightings,
            warmup_ms,
            if ran.failures.is_empty() { &ran.played } else { surveys(ran) },
        );

        // After a failure, a trigger may have missed only because the system was broken.
        let counts = |played: &&Played| played.has_struck || (played.is_unfired && ran.failures.is_empty());
        if !ran.report.interrupted {
            for played in ran.played.iter().filter(counts) {
                // One failure can hide another, so only a run without failures clears its pairs.
                let has_passed = played.is_complete && ran.failures.is_empty();
                self.state.sites.record_attempt(&played.episode, played.has_struck, has_passed);
                self.counts.tries += u64::from(played.is_complete && is_checked && played.episode.aim.is_some());
                self.counts.episodes += 1;
                self.counts.episodes_ms += played.time_ms.end.saturating_sub(played.time_ms.start);
            }
        }
    }

    /// If a run repeated the plan of earlier findings, updates these findings. A failure that a finding
    /// explains is removed from `ran`, because it needs no second diagnosis.
    pub(super) fn settle_recheck(&mut self, trial: &Trial, ran: &mut Ran) {
        let is_repeated = |saved: &SavedFinding| saved.seed == trial.seed && saved.episodes == trial.episodes;
        let has_passed = ran.failures.is_empty() && !ran.report.interrupted;
        self.rechecks.retain(|saved| !is_repeated(saved));

        for mut saved in Vec::from_iter(self.state.failures.extract_if(.., |saved| is_repeated(saved))) {
            saved.rechecks += 1;
            saved.passes += u32::from(has_passed);
            saved.has_passed |= has_passed;

            let is_same = |failure: &Failure| {
                failure.symptom.resembles(&saved.symptom) && failure.episodes.is_empty() == saved.episodes.is_empty()
            };
            match ran.failures.iter().position(is_same) {
                Some(same) if saved.cause.is_some() => {
                    let SavedFinding { episodes, culprit, cause, rechecks, .. } = saved;
                    let failure = ran.failures.remove(same);
                    let replays = Retries { times: rechecks.into(), found: 1 };
                    let diagnosis = Diagnosis { failure, episodes, culprit, cause, replays };
                    self.findings.add_diagnosed(diagnosis, &mut self.state.sites);
                }
                Some(_) => {}
                None if saved.passes >= PASSES_TO_CLEAR => self.counts.cleared += 1,
                None => {
                    self.rechecks.extend((saved.rechecks < RECHECKS_MAX).then(|| saved.clone()));
                    self.state.failures.push(saved);
                }
            }
        }
    }

    /// Saves the state, including the findings so far.
    pub(super) fn save(&self) -> Result<(), BatchError> {
        let mut state = self.state.clone();
        let findings = self.findings.all().into_iter().filter(|finding| !finding.is_accident());
        state.failures.extend(findings.map(|finding| finding.diagnosis.into()));
        state.save(&self.options.state)
    }
}

/// Returns the surveys of a run that failed. The events of its other episodes may be part of the failure.
fn surveys(ran: &Ran) -> &[Played] {
    &ran.played[..ran.played.iter().take_while(|played| played.episode.action.is_none()).count()]
}
