//! Aggregates the results of many runs. A [`BatchTally`] is a batch of campaigns. It has one
//! [`CampaignTally`] per campaign, which has one [`Check`] per checker, which has one [`Finding`]
//! per kind of unexpected result. Tallies of the same campaign can be added, so that a batch can be
//! split across machines.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use hearsay_checkers::{Judgement, Verdict};
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::ProblemKind;
use hearsay_engine::{FAULT_INJECTION, GOAL_PREFIX, RunReport, explains_each_kind, goals};
use serde::{Deserialize, Serialize};

use super::causes::Causes;
use super::coverage::CoverageTally;
use super::labels::label;
use crate::unavailable::clause;

/// The maximum number of seeds recorded per finding.
const SEEDS_NAMED_MAX: usize = 20;
/// The maximum number of characters recorded of an explanation.
pub(super) const EXPLANATION_CHARS_MAX: usize = 2_000;

/// The name of the check that the requested runs took place. Every campaign has this check.
pub const RUNS: &str = "runs";

/// The results of a batch of campaigns, such as a nightly run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct BatchTally {
    /// One tally for each campaign.
    pub campaigns: Vec<CampaignTally>,
    /// Problems of the batch itself, such as a missing shard, as titles and messages.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub problems: BTreeMap<String, String>,
    /// Notes that do not affect the outcome.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}

/// The aggregate results of all runs of one campaign.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CampaignTally {
    /// The campaign's name.
    pub campaign: String,
    /// The command that runs it, without a seed.
    pub command: String,
    /// The worst outcome of its runs, or the outcome for having too few runs.
    pub outcome: Outcome,
    /// The number of runs that reached a verdict.
    pub finished: u64,
    /// The number of runs per outcome.
    pub by_outcome: BTreeMap<Outcome, u64>,
    /// The total wall-clock time, in seconds.
    pub real_s: f64,
    /// The results of each checker, by name.
    pub checkers: BTreeMap<String, Check>,
    /// Problems that no checker covers, by kind, such as `a node died`. Also contains [`RUNS`].
    pub problems: BTreeMap<String, Check>,
    /// For each assertion that a run should reach, the number of runs that reached it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub goals: BTreeMap<String, u64>,
    /// The account of what the runs tested.
    #[serde(default, skip_serializing_if = "CoverageTally::is_empty")]
    pub coverage: CoverageTally,
    /// The kinds of faults that the findings followed.
    #[serde(default, skip_serializing_if = "Causes::is_empty")]
    pub causes: Causes,
}

/// The results of one checker, or one kind of problem, across runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    /// The worst outcome.
    pub outcome: Outcome,
    /// The number of runs that were checked.
    pub runs: u64,
    /// The unexpected results, by kind, such as `stale-read`. The check `fault-injection` lists the
    /// unavailable kinds of faults here, even if they do not fail a run.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub findings: BTreeMap<String, Finding>,
}

/// One kind of unexpected result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// The outcome that this finding gives a run.
    pub outcome: Outcome,
    /// The number of runs with this finding.
    pub runs: u64,
    /// The lowest seeds of those runs.
    pub seeds: Vec<u64>,
    /// The run that is easiest to investigate.
    pub example: Example,
    /// The date on which the finding was first seen. `None` if it is new or no known findings were
    /// given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known_since: Option<String>,
    /// The result of replaying the failed plans, if any were replayed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retries: Option<Retries>,
}

/// How often a finding recurred in replays. Faults and load repeat exactly, but the timing of real
/// processes does not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retries {
    /// The number of replays.
    pub times: u64,
    /// The number of replays that had the finding.
    pub found: u64,
}

/// A run that exhibits a finding. Ordered by number of faults, then by seed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Example {
    /// Faults in its plan.
    pub faults: usize,
    /// The seed, or `None` if the finding does not concern a single run.
    pub seed: Option<u64>,
    /// The explanation of the finding.
    pub said: String,
    /// The replay command, which may be empty.
    pub replay: String,
    /// The run's directory, which may be empty.
    pub directory: String,
}

impl Example {
    fn without_run(explanation: &str) -> Example {
        Example { faults: 0, seed: None, said: explanation.to_owned(), replay: String::new(), directory: String::new() }
    }
}

impl Default for Check {
    fn default() -> Check {
        Check { outcome: Outcome::AsExpected, runs: 0, findings: BTreeMap::new() }
    }
}

impl Check {
    /// Records that one run, `example`, had a finding of this kind.
    fn record_finding(&mut self, kind: &str, outcome: Outcome, example: Example) {
        let seeds = example.seed.into_iter().collect();
        self.add_finding(kind, Finding { outcome, runs: 1, seeds, example, known_since: None, retries: None });
    }

    /// Merges `other` into the finding of the same kind, or inserts it.
    fn add_finding(&mut self, kind: &str, other: Finding) {
        self.outcome = self.outcome.max(other.outcome);
        let Some(existing) = self.findings.get_mut(kind) else {
            self.findings.insert(kind.to_owned(), other);
            return;
        };
        existing.outcome = existing.outcome.max(other.outcome);
        existing.runs += other.runs;
        existing.seeds.extend(other.seeds);
        existing.seeds.sort_unstable();
        existing.seeds.dedup();
        existing.seeds.truncate(SEEDS_NAMED_MAX);
        // A finding that is known to one shard is known to the batch.
        existing.known_since = existing.known_since.take().into_iter().chain(other.known_since).min();
        if let Some(retries) = other.retries {
            existing.add_retries(retries);
        }
        if other.example < existing.example {
            existing.example = other.example;
        }
    }

    fn add(&mut self, other: Check) {
        self.outcome = self.outcome.max(other.outcome);
        self.runs += other.runs;
        for (kind, finding) in other.findings {
            self.add_finding(&kind, finding);
        }
    }

    /// Returns the findings, worst first.
    pub fn worst_first(&self) -> Vec<(&str, &Finding)> {
        let mut findings: Vec<_> = self.findings.iter().map(|(kind, finding)| (kind.as_str(), finding)).collect();
        findings.sort_by_key(|(_, finding)| (Reverse(finding.outcome), Reverse(finding.runs)));
        findings
    }
}

impl Finding {
    fn add_retries(&mut self, more: Retries) {
        let retries = self.retries.get_or_insert_default();
        retries.times += more.times;
        retries.found += more.found;
    }

    /// Describes the seeds, such as `seeds 4, 9, 11 and 7 more` or `seed 4; reproduced in 3 of 10
    /// retries`. Empty if the finding does not concern a single run.
    pub fn seeds_words(&self) -> String {
        let named: Vec<String> = self.seeds.iter().map(ToString::to_string).collect();
        let more = self.runs.saturating_sub(named.len() as u64);
        let seeds = match (named.len(), more) {
            (0, _) => String::new(),
            (1, 0) => format!("seed {}", named[0]),
            (_, 0) => format!("seeds {}", named.join(", ")),
            _ => format!("seeds {} and {more} more", named.join(", ")),
        };
        let Some(Retries { times, found }) = self.retries else { return seeds };
        format!("{seeds}; reproduced in {found} of {times} retries")
    }
}

impl CampaignTally {
    /// Creates an empty tally. `command` runs the campaign and does not include a seed.
    pub fn new(campaign: &str, command: &str) -> CampaignTally {
        CampaignTally {
            campaign: campaign.to_owned(),
            command: command.to_owned(),
            outcome: Outcome::NothingRan,
            finished: 0,
            by_outcome: BTreeMap::new(),
            real_s: 0.0,
            checkers: BTreeMap::new(),
            problems: [(RUNS.to_owned(), Check::default())].into(),
            goals: BTreeMap::new(),
            coverage: CoverageTally::default(),
            causes: Causes::default(),
        }
    }

    /// Counts a run. `replay` is a command that repeats it on any machine.
    pub fn record_run(&mut self, report: &RunReport, replay: &str) {
        self.count_run(report.outcome);
        let example = |said: &str| Example {
            faults: report.faults.len(),
            seed: Some(report.seed),
            said: said.chars().take(EXPLANATION_CHARS_MAX).collect(),
            replay: replay.to_owned(),
            directory: report.directory.clone(),
        };

        for judged in &report.verdicts {
            let verdict = &judged.verdict;
            let check = self.checkers.entry(verdict.checker.clone()).or_default();
            check.runs += 1;
            if judged.outcome == Outcome::AsExpected {
                continue;
            }

            let kinds: Vec<&str> = match verdict.judgement {
                Judgement::Violated if verdict.kinds.is_empty() => vec!["violated"],
                Judgement::Violated => verdict.kinds.iter().map(|found| found.kind.as_str()).collect(),
                Judgement::Unknown => vec!["unknown"],
                Judgement::Holds => vec!["not violated, though expected"],
            };
            for (index, kind) in kinds.into_iter().enumerate() {
                check.record_finding(kind, judged.outcome, example(&explain_kind(report, verdict, index)));
            }
        }

        if !report.unavailable.kinds.is_empty() {
            let check = self.checkers.entry(FAULT_INJECTION.to_owned()).or_default();
            check.runs += 1;
            for fault in &report.unavailable.kinds {
                check.record_finding(&fault.kind, report.unavailable.outcome(), example(&fault.explanation));
            }
        }

        self.coverage.record(report);
        self.causes.record(report);
        for (goal, is_reached) in goals(&report.verdicts) {
            *self.goals.entry(goal[GOAL_PREFIX.len()..].to_owned()).or_default() += u64::from(is_reached);
        }

        // A run counts once, however many problems of one kind it has.
        let mut seen = std::collections::BTreeSet::new();
        for problem in report.problems.iter().filter(|problem| seen.insert(problem_name(problem.kind))) {
            let name = problem_name(problem.kind);
            let outcome = problem.kind.outcome();
            self.problems.entry(name.to_owned()).or_default().record_finding(name, outcome, example(&problem.message));
        }

        let is_complete = !report.interrupted && report.problems.iter().all(|it| it.kind != ProblemKind::DidNotEnd);
        if is_complete && !matches!(report.outcome, Outcome::NothingRan | Outcome::HarnessFailed) {
            self.finished += 1;
        }
    }

    /// Records, for each finding of the already counted run `first`, whether its replay `retry` has
    /// it too.
    pub fn record_retry(&mut self, first: &RunReport, retry: &RunReport) {
        let [first, retry] = [first, retry].map(|report| {
            let mut single_run = CampaignTally::new("", "");
            single_run.record_run(report, "");
            single_run
        });
        for (name, check) in self.checkers.iter_mut().chain(&mut self.problems) {
            for (kind, finding) in check.findings.iter_mut().filter(|(kind, _)| first.has_finding(name, kind)) {
                finding.add_retries(Retries { times: 1, found: retry.has_finding(name, kind).into() });
            }
        }
    }

    fn has_finding(&self, check: &str, kind: &str) -> bool {
        self.checkers.get(check).or(self.problems.get(check)).is_some_and(|check| check.findings.contains_key(kind))
    }

    /// Counts a run that ended without a verdict.
    pub fn add_crash(&mut self, seed: u64, said: &str, replay: &str) {
        self.count_run(Outcome::HarnessFailed);
        let example = Example {
            faults: 0,
            seed: Some(seed),
            said: said.to_owned(),
            replay: replay.to_owned(),
            directory: String::new(),
        };
        let name = problem_name(ProblemKind::Harness);
        self.problems.entry(name.to_owned()).or_default().record_finding(name, Outcome::HarnessFailed, example);
    }

    fn count_run(&mut self, outcome: Outcome) {
        // The first run replaces the initial outcome, `NothingRan`.
        self.outcome = if self.by_outcome.is_empty() { outcome } else { self.outcome.max(outcome) };
        *self.by_outcome.entry(outcome).or_default() += 1;
        self.problems.entry(RUNS.to_owned()).or_default().runs += 1;
    }

    /// Records that the requested runs did not all take place. `kind` names the cause, such as
    /// `interrupted`, and `said` explains it.
    pub fn record_missing_runs(&mut self, kind: &str, outcome: Outcome, said: &str) {
        let example = Example::without_run(said);
        self.problems.entry(RUNS.to_owned()).or_default().record_finding(kind, outcome, example);
        self.outcome = self.outcome.max(outcome);
    }

    /// Records that no run could inject a kind of fault, and the explanation.
    pub fn record_unavailable_fault(&mut self, kind: &str, outcome: Outcome, explanation: &str) {
        let check = self.checkers.entry(FAULT_INJECTION.to_owned()).or_default();
        check.record_finding(kind, outcome, Example::without_run(explanation));
        self.outcome = self.outcome.max(outcome);
    }

    /// Returns the number of runs.
    pub fn runs(&self) -> u64 {
        self.by_outcome.values().sum()
    }

    /// Returns a paragraph for each part that some runs did not test.
    pub(super) fn gaps(&self) -> Vec<String> {
        self.coverage.gaps(&self.campaign, self.runs())
    }

    /// Describes the runs, such as `2 VIOLATION, 98 as expected`.
    pub(super) fn describe_runs(&self) -> String {
        let by_outcome = self.by_outcome.iter().rev();
        let runs: Vec<String> = by_outcome.map(|(outcome, runs)| format!("{runs} {}", outcome.words())).collect();
        if runs.is_empty() { "none".to_owned() } else { runs.join(", ") }
    }

    /// Adds the runs of another shard of the same campaign.
    pub fn add(&mut self, other: CampaignTally) {
        self.outcome = self.outcome.max(other.outcome);
        self.finished += other.finished;
        self.real_s += other.real_s;
        for (outcome, runs) in other.by_outcome {
            *self.by_outcome.entry(outcome).or_default() += runs;
        }
        self.coverage.add(&other.coverage);
        self.causes.add(other.causes);
        for (message, runs) in other.goals {
            *self.goals.entry(message).or_default() += runs;
        }
        for (name, check) in other.checkers {
            self.checkers.entry(name).or_default().add(check);
        }
        for (name, check) in other.problems {
            self.problems.entry(name).or_default().add(check);
        }
    }
}

/// Returns the explanation of the kind of violation at `index`. It begins with the sentence that states that kind.
fn explain_kind(report: &RunReport, verdict: &Verdict, index: usize) -> String {
    let Some(found) = verdict.kinds.get(index) else {
        return verdict.explanation.join("\n");
    };
    if verdict.judgement != Judgement::Violated {
        return verdict.explanation.join("\n");
    }
    let paragraphs = if explains_each_kind(verdict) { verdict.kinds.len() } else { 1 };
    let own = if index < paragraphs { verdict.explanation.get(index) } else { None };
    let Some(own) = own else {
        let count = crate::counted(found.count, "violation");
        return format!("The run had {count} of this kind. Its report explains `{}`.", verdict.kinds[0].kind);
    };
    let rest = match report.onsets.iter().find(|it| it.model == verdict.checker && it.kind == found.kind) {
        _ if index == 0 => verdict.explanation.iter().skip(paragraphs).cloned().collect(),
        onset => Vec::from_iter(onset.map(|onset| onset.describe_faults(&report.faults))),
    };
    [vec![own.clone()], rest].concat().join("\n")
}

/// A finding with its campaign and checker, as one row of a report.
#[derive(Clone, Copy, Debug)]
pub struct Row<'a> {
    /// The outcome that this finding gives the batch.
    pub outcome: Outcome,
    /// The campaign, or empty for a problem of the batch itself.
    pub campaign: &'a str,
    /// The checker or the kind of problem, or empty for a problem of the batch itself.
    pub check: &'a str,
    /// The kind of finding.
    pub kind: &'a str,
    /// The finding, or `None` for a problem of the batch itself.
    pub finding: Option<&'a Finding>,
    /// The explanation.
    pub said: &'a str,
}

impl BatchTally {
    /// Returns the worst outcome. A batch without campaigns has the outcome `NothingRan`.
    pub fn outcome(&self) -> Outcome {
        let campaigns = self.campaigns.iter().map(|tally| tally.outcome);
        let worst = campaigns.max().unwrap_or(Outcome::NothingRan);
        if self.problems.is_empty() { worst } else { worst.max(Outcome::Unknown) }
    }

    /// Returns the number of runs.
    pub fn runs(&self) -> u64 {
        self.campaigns.iter().map(CampaignTally::runs).sum()
    }

    /// Returns a summary such as `2 campaigns (1 not as expected), 8 runs`. `noun` is the name for
    /// a tally.
    pub(super) fn headline(&self, noun: &str) -> String {
        let failing = self.campaigns.iter().filter(|tally| tally.outcome != Outcome::AsExpected).count();
        let verdict = if failing == 0 { String::new() } else { format!(" ({failing} not as expected)") };
        let campaigns = crate::counted(self.campaigns.len() as u64, noun);
        let runs = crate::counted(self.runs(), "run");
        format!("{campaigns}{verdict}, {runs}{}", unavailable_clause(&self.campaigns))
    }

    /// Returns the sum of the accounts of all campaigns.
    pub(super) fn coverage(&self) -> CoverageTally {
        let mut sum = CoverageTally::default();
        for tally in &self.campaigns {
            sum.add(&tally.coverage);
        }
        sum
    }

    /// Returns a paragraph for each part of a campaign that some runs did not test.
    pub(crate) fn gaps(&self) -> Vec<String> {
        self.campaigns.iter().flat_map(CampaignTally::gaps).collect()
    }

    /// Returns the headings and the lines that list the shapes and the slow recoveries of each campaign.
    pub(super) fn sections(&self) -> impl Iterator<Item = (String, Vec<String>)> {
        self.campaigns.iter().flat_map(|tally| tally.coverage.sections(&tally.campaign))
    }

    /// Renders the account of what the runs tested, for a terminal.
    pub fn coverage_text(&self, verbose: bool) -> String {
        let sections = String::from_iter(self.campaigns.iter().map(|it| it.coverage.sections_text(&it.campaign)));
        let sum = self.coverage();
        sections + &if verbose { sum.text_with(&self.gaps()) } else { sum.brief_text(self.runs()) }
    }

    /// Returns the new findings, worst first, followed by the known findings, most frequent first.
    pub fn rows(&self) -> Vec<Row<'_>> {
        rows_of(
            &self.problems,
            self.campaigns.iter().map(|tally| (&tally.campaign, [&tally.checkers, &tally.problems])),
        )
    }
}

/// Returns the rows for the problems of a batch, and for the checks of each named campaign.
pub(crate) fn rows_of<'a>(
    problems: &'a BTreeMap<String, String>,
    campaigns: impl Iterator<Item = (&'a String, [&'a BTreeMap<String, Check>; 2])>,
) -> Vec<Row<'a>> {
    let batch_problems = problems.iter().map(|(kind, said)| Row {
        outcome: Outcome::Unknown,
        campaign: "",
        check: "",
        kind,
        finding: None,
        said,
    });
    let campaign_findings = campaigns.flat_map(|(campaign, checks)| {
        checks.into_iter().flatten().flat_map(move |(check, found)| {
            found.findings.iter().map(move |(kind, finding)| Row {
                outcome: finding.outcome,
                campaign,
                check,
                kind,
                finding: Some(finding),
                said: &finding.example.said,
            })
        })
    });
    let mut rows: Vec<Row<'_>> = batch_problems.chain(campaign_findings).collect();
    rows.retain(|row| row.outcome != Outcome::AsExpected);
    rows.sort_by_key(|row| {
        let runs = row.finding.map_or(u64::MAX, |finding| finding.runs);
        let is_known = row.known_since().is_some();
        (is_known, Reverse(((!is_known).then_some(row.outcome), runs)))
    });
    rows
}

impl Row<'_> {
    /// Returns the key line of the explanation. For a violation it is the first, which states the
    /// observation. Otherwise it is the last, which states what was missing.
    pub fn gist(&self) -> &str {
        let mut lines = self.said.lines();
        let is_violation = matches!(self.outcome, Outcome::Violation | Outcome::NotConverged);
        if is_violation { lines.next() } else { lines.last() }.unwrap_or_default()
    }

    /// Returns a title such as `small: monotonic-reads: stale-read`.
    pub fn title(&self) -> String {
        let mut parts = vec![self.campaign, label(self.check), label(self.kind)];
        parts.retain(|part| !part.is_empty());
        parts.dedup();
        parts.join(": ")
    }

    /// Returns the replay command, which may be empty.
    pub fn replay(&self) -> &str {
        self.finding.map_or("", |finding| &finding.example.replay)
    }

    /// Returns the date on which an earlier batch first had this finding.
    pub fn known_since(&self) -> Option<&str> {
        self.finding.and_then(|finding| finding.known_since.as_deref())
    }

    /// Describes the seeds, such as `seeds 4, 9`. The result may be empty.
    pub fn seeds(&self) -> String {
        self.finding.map_or_else(String::new, Finding::seeds_words)
    }
}

/// Returns a clause such as `; could not inject: links, power-cut` for the verdict line of these
/// campaigns. It also names the assertions that no run reached. The result is empty if nothing is missing.
pub fn unavailable_clause(campaigns: &[CampaignTally]) -> String {
    let checks = campaigns.iter().filter_map(|tally| tally.checkers.get(FAULT_INJECTION));
    clause(checks.flat_map(|check| check.findings.keys().map(String::as_str)).collect()) + &untested_clause(campaigns)
}

fn untested_clause(campaigns: &[CampaignTally]) -> String {
    const NAMED_MAX: usize = 10;
    let mut runs: BTreeMap<&str, u64> = BTreeMap::new();
    for (message, count) in campaigns.iter().flat_map(|tally| &tally.goals) {
        *runs.entry(message).or_default() += count;
    }

    runs.retain(|_, runs| *runs == 0);
    let names = Vec::from_iter(runs.keys().take(NAMED_MAX).map(|message| format!("\"{message}\""))).join(", ");
    match runs.len() {
        0 => String::new(),
        1..=NAMED_MAX => format!("; untested assertions: {names}"),
        count => format!("; untested assertions: {names} and {} more", count - NAMED_MAX),
    }
}

/// Returns the name under which a problem is stored. Stored results depend on it; reword its
/// `label` instead.
pub fn problem_name(kind: ProblemKind) -> &'static str {
    match kind {
        ProblemKind::FaultDidNotBite => "a fault never bit",
        ProblemKind::HealNotProven => "the cluster was not whole again after the faults",
        ProblemKind::NodeDied => "a node died",
        ProblemKind::Cluster => "the cluster was not ready to serve",
        ProblemKind::MarksNotHit => "marks were never hit",
        ProblemKind::SidecarFailed => "a sidecar failed",
        ProblemKind::SyncNotHonored => "sync calls may have had no effect",
        ProblemKind::NothingRan => "no operation succeeded",
        ProblemKind::OperationNeverSucceeded => "one kind of operation never succeeded",
        ProblemKind::ProtocolError => "a node broke the protocol",
        ProblemKind::Harness => "the harness failed",
        ProblemKind::DidNotEnd => "the run did not end",
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Returns a failing tally whose finding has the explanation `text`.
    pub(in super::super) fn failing(campaign: &str, text: &str) -> CampaignTally {
        let mut tally = CampaignTally::new(campaign, "hearsay run small --sim");
        let example = |seed, faults| Example {
            faults,
            seed: Some(seed),
            said: text.to_owned(),
            replay: format!("hearsay run small --sim --seed {seed}"),
            directory: format!("store/small/{seed}"),
        };
        for (seed, faults) in [(9, 3), (4, 3), (7, 5)] {
            tally.count_run(Outcome::Violation);
            tally.finished += 1;
            let check = tally.checkers.entry("monotonic-reads".to_owned()).or_default();
            check.runs += 1;
            check.record_finding("stale-read", Outcome::Violation, example(seed, faults));
        }
        tally.count_run(Outcome::AsExpected);
        tally.checkers.entry("convergence".to_owned()).or_default().runs += 4;
        tally
    }

    #[test]
    fn a_finding_names_its_seeds_and_the_easiest_run() {
        let tally = failing("small", "It went backward.");
        assert_eq!((tally.outcome, tally.runs()), (Outcome::Violation, 4));
        let finding = &tally.checkers["monotonic-reads"].findings["stale-read"];
        assert_eq!((finding.seeds_words().as_str(), finding.example.seed), ("seeds 4, 7, 9", Some(4)));
    }

    #[test]
    fn tallies_of_shards_add_up() {
        let mut total = failing("small", "");
        total.add(failing("small", ""));
        assert_eq!((total.runs(), total.finished), (8, 6));
        let finding = &total.checkers["monotonic-reads"].findings["stale-read"];
        assert_eq!(finding.runs, 6);
        assert_eq!(total.problems[RUNS].runs, 8);
    }

    #[test]
    fn a_problem_keeps_its_stored_name_and_is_shown_with_its_label() {
        let stored = "a fault never bit";
        assert_eq!(problem_name(ProblemKind::FaultDidNotBite), stored);
        let mut tally = CampaignTally::new("small", "");
        let example = failing("", "").checkers["monotonic-reads"].findings["stale-read"].example.clone();
        tally.problems.entry(stored.to_owned()).or_default().record_finding(stored, Outcome::Unknown, example);
        let batch = BatchTally { campaigns: vec![tally], ..BatchTally::default() };
        assert_eq!(batch.rows()[0].title(), "small: a fault did not take effect");
        let xml = crate::junit(&batch);
        assert!(xml.contains(r#"message="a fault did not take effect: seed 4" type="a fault never bit""#), "{xml}");
    }

    #[test]
    fn a_batch_without_runs_does_not_pass() {
        assert_eq!(BatchTally::default().outcome(), Outcome::NothingRan);
        let campaigns = vec![CampaignTally::new("small", "")];
        assert_eq!(BatchTally { campaigns, ..BatchTally::default() }.outcome(), Outcome::NothingRan);
    }
}
