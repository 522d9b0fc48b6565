//! The result of a search: its coverage and its findings, also in the form of a batch.

use std::time::Duration;

use hearsay_engine::exit::Outcome;
use hearsay_engine::report::ProblemKind;
use hearsay_report::batch::sites::{PairStatus, SiteRow, SiteTable};
use hearsay_report::batch::{self, Example, RUNS, Retries, problem_name};
use hearsay_report::{BatchTally, CampaignTally, counted};
use hearsay_workloads::Expectation;
use serde::Serialize;

use super::episode::Action;
use super::failure::Symptom;
use super::findings::Finding;
use super::script::keeps_expectation;
use super::search::{PASSES_TO_CLEAR, Search};
use super::sites::{SITES_MAX, Site};

/// The number of runs that a report names for each finding.
const SEEDS_NAMED_MAX: usize = 5;
/// The name under which a report lists the sites that need emulated disks.
const DISK_SITES: &str = "faults at disk operations";

/// The result of a search, as `--json` prints it.
#[derive(Clone, Debug, Serialize)]
pub struct Summary {
    /// The overall outcome.
    pub outcome: Outcome,
    /// The exit code of the outcome.
    pub exit_code: u8,
    /// The name of the campaign.
    pub campaign: String,
    /// The seed of the search.
    pub seed: u64,
    /// Whether a signal ended the search.
    pub interrupted: bool,
    /// The number of runs, including replays.
    pub runs: u64,
    /// The counts of sites and pairs.
    pub coverage: Coverage,
    /// The findings, with new and severe ones first.
    pub findings: Vec<ReportedFinding>,
    /// The reasons other than findings for which the search does not pass.
    pub problems: Vec<String>,
    /// Circumstances that limit the search.
    pub notes: Vec<String>,
    /// The status of each pair.
    pub table: SiteTable,
    /// The runs and findings as a batch, from which the JUnit and HTML reports are written.
    #[serde(skip)]
    pub batch: BatchTally,
}

/// The progress of this search and of the searches that it continues.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Coverage {
    /// The number of known sites.
    pub sites: usize,
    /// The number of pairs of a site and a fault in this shard.
    pub pairs: usize,
    /// The number of pairs that were tried, including those that failed.
    pub tried: usize,
    /// The number of pairs after which the system failed.
    pub failed: usize,
    /// The number of faults that this search alone injected at sites, not counting replays.
    pub injected: u64,
}

/// The failures that have one cause.
#[derive(Clone, Debug, Serialize)]
pub struct ReportedFinding {
    /// The worst outcome of the failures.
    pub outcome: Outcome,
    /// The failure and its cause in one sentence.
    pub sentence: String,
    /// The counterexample, or an excerpt of the node's log.
    pub details: String,
    /// The model or the kind of problem. With `kind`, it identifies a known finding.
    pub check: String,
    /// The name of the cause.
    pub kind: String,
    /// The number of runs with this failure, not counting replays.
    pub runs: u64,
    /// The replays of the shrunk plan.
    pub replays: Retries,
    /// The directory of a failed run of that plan.
    pub directory: String,
    /// The command that replays the plan.
    pub replay: String,
    /// The date on which the finding was first seen, if it is in the file of known findings.
    pub known_since: Option<String>,
}

impl Summary {
    /// Records a reason for which the search does not pass.
    pub(super) fn add_problem(&mut self, kind: &str, outcome: Outcome, message: &str) {
        self.batch.campaigns[0].record_missing_runs(kind, outcome, message);
        self.problems.push(message.to_owned());
        self.outcome = self.outcome.max(outcome);
        self.exit_code = self.outcome.exit_code();
    }

    /// Copies the dates of known findings from the batch, and sorts the findings.
    pub(super) fn adopt_known_dates(&mut self) {
        let rows = self.batch.rows();
        for finding in &mut self.findings {
            let row = rows.iter().find(|row| row.check == finding.check && row.kind == finding.kind);
            finding.known_since = row.and_then(|row| row.known_since()).map(str::to_owned);
        }
        self.findings.sort_by_key(|finding| (finding.known_since.is_some(), std::cmp::Reverse(finding.outcome)));
    }
}

impl Search {
    /// Summarizes the search so far.
    pub(super) fn summary(&self, elapsed: Duration) -> Summary {
        let mut tally = CampaignTally::new(&self.campaign.name, &self.options.command);
        tally.by_outcome = self.counts.runs.clone();
        tally.real_s = elapsed.as_secs_f64();
        tally.finished = tally.runs();
        tally.problems.entry(RUNS.to_owned()).or_default().runs = tally.finished;
        for (model, runs) in self.counts.models.iter().filter_map(|(model, runs)| Some((model, (*runs)?))) {
            tally.checkers.entry(model.clone()).or_default().runs = runs;
        }

        let (accidents, findings): (Vec<_>, Vec<_>) = self.findings.all().into_iter().partition(Finding::is_accident);
        let table = self.table(&findings);
        let notes = self.notes(&accidents);
        let findings: Vec<_> = findings.iter().map(|finding| self.report(finding, &mut tally)).collect();
        tally.outcome = findings.iter().map(|finding| finding.outcome).max().unwrap_or(Outcome::AsExpected);

        let failed = table.count(PairStatus::Failed);
        let tried = failed + table.count(PairStatus::Tried);
        let pairs = tried + table.count(PairStatus::Untried);
        let mut summary = Summary {
            outcome: tally.outcome,
            exit_code: tally.outcome.exit_code(),
            campaign: self.campaign.name.clone(),
            seed: self.options.seed,
            interrupted: false,
            runs: tally.finished,
            coverage: Coverage { sites: table.rows.len(), pairs, tried, failed, injected: self.counts.tries },
            findings,
            problems: Vec::new(),
            table,
            batch: BatchTally { campaigns: vec![tally], notes: notes.clone(), ..BatchTally::default() },
            notes,
        };

        if let Some((outcome, reason)) = &self.error {
            summary.add_problem(outcome.words(), *outcome, reason);
        }
        let unavailable = |needs: fn(Action) -> bool| {
            self.allowed.unavailable.iter().filter(move |it| needs(**it)).map(|it| it.name())
        };
        let on_disks = unavailable(Action::needs_disks).chain([DISK_SITES]).collect();
        self.report_unavailable_faults(&mut summary, on_disks, self.options.disk_problem.as_deref());
        self.report_unavailable_faults(
            &mut summary,
            unavailable(Action::needs_links).collect(),
            self.options.link_problem.as_deref(),
        );
        summary
    }

    /// Reports the faults and the sites that the search lacks if the machine has a `problem` with a device.
    fn report_unavailable_faults(&self, summary: &mut Summary, kinds: Vec<&str>, problem: Option<&str>) {
        let Some(reason) = problem else { return };
        if kinds.is_empty() {
            return;
        }
        // The campaign asks for its faults, but not for particular sites.
        let optional = self.campaign.faults.as_ref().map(|schedule| &schedule.optional);
        let is_required = |kind: &&str| *kind != DISK_SITES && optional.is_none_or(|it| !it.contains(*kind));
        let (outcome, messages) = match self.options.require_faults || kinds.iter().any(is_required) {
            true => (Outcome::Unknown, &mut summary.problems),
            false => (Outcome::AsExpected, &mut summary.notes),
        };

        let message = format!("The search could not inject {}: {reason}. Run `hearsay doctor`.", kinds.join(", "));
        for kind in kinds {
            summary.batch.campaigns[0].record_unavailable_fault(kind, outcome, &message);
        }
        messages.push(message);
        summary.outcome = summary.outcome.max(outcome);
        summary.exit_code = summary.outcome.exit_code();
    }

    /// Summarizes a search that has ended.
    pub(super) fn final_summary(&self, elapsed: Duration, interrupted: bool) -> Summary {
        let mut summary = Summary { interrupted, ..self.summary(elapsed) };
        if interrupted {
            summary.add_problem("interrupted", Outcome::Unknown, "the search was interrupted before its time limit");
        } else if summary.outcome == Outcome::AsExpected && self.counts.tries == 0 {
            let help = match summary.coverage.sites {
                0 if self.options.disk_problem.is_some() => "without emulated disks, only log lines are sites",
                0 if summary.runs > 0 => "the nodes must write to their data directories or to their logs",
                _ => "raise --for or --jobs",
            };
            summary.add_problem("no site was tried", Outcome::Unknown, &format!("the search tried no site; {help}"));
        }

        for (model, explanation) in self.counts.untested.iter().filter(|(it, _)| self.counts.models[*it] == Some(0)) {
            summary.add_problem("untested model", Outcome::Unknown, &format!("No run tested `{model}`. {explanation}"));
        }
        if self.state.failures.iter().any(|saved| !saved.has_passed) {
            let message = "a finding of the previous search could not be checked again, so the next search repeats it";
            summary.add_problem("an earlier finding was not checked", Outcome::Unknown, message);
        }
        summary
    }

    /// Describes a finding, and adds it to the tally.
    fn report(&self, finding: &Finding, tally: &mut CampaignTally) -> ReportedFinding {
        let failure = finding.diagnosis.failure.clone();
        let replays = finding.diagnosis.replays;
        let (checks, name) = match &failure.symptom {
            Symptom::Violation(model) => (&mut tally.checkers, model.as_str()),
            Symptom::Exit(_) => (&mut tally.problems, problem_name(ProblemKind::NodeDied)),
            Symptom::NoRecovery => (&mut tally.problems, problem_name(ProblemKind::HealNotProven)),
            Symptom::Undecided => (&mut tally.problems, "no verdict"),
        };
        let outcome = failure.outcome;
        let runs = finding.seeds.len() as u64;
        let sentence = finding.diagnosis.sentence();
        let details = failure.details;

        // Short reports show the first line of a violation, and the last line of any other finding.
        let said = if outcome == Outcome::Violation {
            format!("{sentence}\n{details}")
        } else {
            format!("{details}\n{sentence}")
        };
        let directory = failure.run.directory;
        let replay = failure.run.replay;
        let seed = failure.run.seed;
        let example = Example {
            faults: failure.run.faults,
            seed: Some(seed),
            said,
            replay: replay.clone(),
            directory: directory.clone(),
        };
        let retries = Some(replays).filter(|replays| replays.times > 0);

        let check = checks.entry(name.to_owned()).or_default();
        check.outcome = check.outcome.max(outcome);
        check.runs = tally.finished;
        check.findings.insert(
            finding.key(),
            batch::Finding {
                outcome,
                runs,
                seeds: finding.seeds.iter().copied().take(SEEDS_NAMED_MAX).collect(),
                example,
                known_since: None,
                retries,
            },
        );

        let check = name.to_owned();
        let kind = finding.key();
        ReportedFinding { outcome, sentence, details, check, kind, runs, replays, directory, replay, known_since: None }
    }

    fn table(&self, findings: &[Finding]) -> SiteTable {
        let mut sites = self.state.sites.clone();
        let undiagnosed = findings.iter().map(|finding| &finding.diagnosis).filter(|it| it.culprit.is_none());
        for suspect in undiagnosed.filter_map(|it| it.failure.suspects.first()) {
            sites.record_failure(suspect);
        }

        let chooser = self.chooser();
        let actions = self.allowed.actions();
        let status = |site: &Site, action: Action| match site.tries(action) {
            _ if site.failed.contains(&action) => PairStatus::Failed,
            _ if !chooser.applies(site, action) => PairStatus::NotApplicable,
            _ if !chooser.owns(site, action) => PairStatus::OtherShard,
            0 => PairStatus::Untried,
            _ => PairStatus::Tried,
        };
        let row = |site: &Site| {
            let route = site.approaches.iter().map(|approach| &approach.route).min();
            let pairs = actions.iter().map(|&action| status(site, action)).collect();
            SiteRow::new(site.event.to_string(), route.map(ToString::to_string).unwrap_or_default(), pairs)
        };

        sites.all.sort_by_cached_key(|site| {
            let file = site.event.file_operation().cloned();
            (site.failed.is_empty(), file.is_none(), !site.is_steady, file, site.event.clone())
        });
        SiteTable::new(
            actions.iter().map(|action| action.name().to_owned()).collect(),
            sites.all.iter().map(row).collect(),
        )
    }

    fn notes(&self, accidents: &[Finding]) -> Vec<String> {
        let mut notes = Vec::new();
        if self.counts.cleared > 0 {
            let cleared = counted(self.counts.cleared, "earlier finding");
            notes.push(format!("The search dropped {cleared} after {PASSES_TO_CLEAR} consecutive passes."));
        }
        let passed = self.state.failures.iter().filter(|saved| saved.has_passed).count() as u64;
        if passed > 0 {
            notes.push(format!("{} did not recur. The next search checks again.", counted(passed, "earlier finding")));
        }

        if self.campaign.faults.iter().flat_map(|schedule| &schedule.kinds).any(|kind| kind.when.is_some()) {
            notes.push("The search chooses its own moments. Only `hearsay run` uses the campaign's `when`.".to_owned());
        }

        let unused = Vec::from_iter(self.allowed.unused_faults());
        if !unused.is_empty() {
            notes.push(format!("The search does not use these faults of the campaign: {}.", unused.join(", ")));
        }

        if self.campaign.faults.as_ref().is_some_and(|schedule| !schedule.lasting.is_empty()) {
            notes.push("The search heals every fault, so it does not use `faults.lasting`.".to_owned());
        }

        let expected = self.campaign.expect.iter().filter(|(_, expectation)| **expectation != Expectation::Any);
        let dropped = expected.filter(|(model, it)| !keeps_expectation(model, **it)).map(|(model, _)| model.as_str());
        let dropped: Vec<&str> = dropped.chain((!self.campaign.limits.is_empty()).then_some("limits")).collect();
        if !dropped.is_empty() {
            notes
                .push(format!("The search does not check these expectations of the campaign: {}.", dropped.join(", ")));
        }

        let sites = &self.state.sites.all;
        if !sites.is_empty() && sites.iter().all(|site| site.event.file_operation().is_none()) {
            let note = "No disk operation was seen. The nodes must keep their files in `{data}`, and Hearsay needs access to /dev/fuse.";
            notes.push(note.to_owned());
        }
        if sites.len() >= SITES_MAX {
            notes.push(format!("The system has more than {SITES_MAX} sites, and the further ones are ignored."));
        }

        notes.extend(accidents.iter().map(|accident| {
            format!(
                "{} had no verdict, which replays did not reproduce, so those sites remain untried. See {}.",
                counted(accident.seeds.len() as u64, "run"),
                accident.diagnosis.failure.run.directory
            )
        }));
        notes
    }
}
