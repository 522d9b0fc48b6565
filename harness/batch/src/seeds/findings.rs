//! Groups the findings (unexpected results) of many runs by checker and kind of violation, or by
//! kind of problem. The names are stable, so that CI can pass them to `--stop-on`.

use std::collections::BTreeMap;
use std::fmt::Write;

use hearsay_analysis::shrink::{Anomaly, anomalies_of};
use hearsay_checkers::Judgement;
use hearsay_engine::exit::Outcome;
use hearsay_engine::facts::Facts;
use hearsay_engine::report::ProblemKind;
use hearsay_engine::{FAULT_INJECTION, RunReport};
use hearsay_plan::Plan;
use serde::Serialize;

/// The maximum number of seeds listed per finding.
const SEEDS_NAMED_MAX: usize = 5;

/// Stable names that JSON output and `--stop-on` use, with the titles that the text summary shows.
const TITLES: [(&str, &str); 4] = [
    (NO_EFFECT, "a fault did not take effect"),
    (NOT_RECOVERED, "the cluster did not recover after the faults"),
    (PROBES_NOT_HIT, "coverage probes were never hit"),
    (NOT_FINISHED, "the run did not finish"),
];
/// The problems that `hearsay shrink` cannot reproduce, because they are no failures of the system.
const UNDECIDED: [&str; 5] = [NO_EFFECT, PROBES_NOT_HIT, NOT_FINISHED, SYNC_IGNORED, HARNESS_FAILED];
const NO_EFFECT: &str = "a fault never bit";
const NOT_RECOVERED: &str = "the cluster was not whole again after the faults";
const PROBES_NOT_HIT: &str = "marks were never hit";
const NOT_FINISHED: &str = "the run did not end";
const NOT_READY: &str = "the cluster was not ready to serve";
const SIDECAR_FAILED: &str = "a sidecar failed";
const SYNC_IGNORED: &str = "sync calls may have had no effect";
const NO_SUCCESS: &str = "no operation succeeded";
const KIND_NEVER_SUCCEEDED: &str = "one kind of operation never succeeded";
const PROTOCOL_ERROR: &str = "a node broke the protocol";
const HARNESS_FAILED: &str = "the harness failed";

/// The findings of many runs, by name.
#[derive(Debug, Default, Serialize)]
#[serde(transparent)]
pub(super) struct Findings {
    by_name: BTreeMap<String, Finding>,
}

/// One kind of unexpected result.
#[derive(Debug, Serialize)]
pub(super) struct Finding {
    /// The number of runs with this finding.
    pub(super) count: u64,
    /// The seeds of those runs, sorted.
    pub(super) seeds: Vec<u64>,
    /// The run with the fewest faults, then the fewest operations.
    pub(super) shortest: Shortest,
}

/// The run with the smallest plan for a finding. Ordered by size, then by seed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct Shortest {
    pub(super) faults: usize,
    pub(super) operations: usize,
    pub(super) seed: u64,
    /// The run's directory.
    pub(super) directory: String,
}

impl Shortest {
    /// Describes a stored run of this plan.
    pub(super) fn of(plan: &Plan, report: &RunReport) -> Shortest {
        Shortest {
            faults: plan.faults.len(),
            operations: plan.actions().count(),
            seed: report.seed,
            directory: report.directory.clone(),
        }
    }
}

impl Findings {
    /// Records a run's findings. Returns whether one matches `stop_on` by name, checker or kind.
    pub(super) fn add(&mut self, report: &RunReport, shortest: &Shortest, stop_on: Option<&str>) -> bool {
        // `stop_on` also matches violations that the campaign expects.
        let matches_stop_on = stop_on.is_some_and(|wanted| {
            let found = anomalies_of(report, &facts_of(report)).into_iter().map(|found| stable_name(&found.anomaly));
            found.chain(names(report)).any(|name| matches_name(&name, wanted))
        });
        for name in names(report) {
            let finding = self.by_name.entry(name).or_insert_with(|| Finding {
                count: 0,
                seeds: Vec::new(),
                shortest: shortest.clone(),
            });
            finding.count += 1;
            let position = finding.seeds.binary_search(&report.seed).unwrap_or_else(|position| position);
            finding.seeds.insert(position, report.seed);
            if *shortest < finding.shortest {
                finding.shortest = shortest.clone();
            }
        }
        matches_stop_on
    }

    /// Writes two lines per finding. `command` is the replay command, to which a seed is appended.
    pub(super) fn write(&self, out: &mut String, command: &str) -> std::fmt::Result {
        if self.by_name.is_empty() {
            return Ok(());
        }
        writeln!(out, "\nFindings")?;
        for (name, Finding { count, seeds, shortest }) in &self.by_name {
            let named: Vec<String> = seeds.iter().take(SEEDS_NAMED_MAX).map(ToString::to_string).collect();
            let more = seeds.len().saturating_sub(SEEDS_NAMED_MAX);
            let more = if more > 0 { format!(" and {more} more") } else { String::new() };
            let Shortest { faults, operations, seed, directory } = shortest;
            let faults = hearsay_report::counted(*faults as u64, "fault");
            writeln!(out, "  {count:>5}  {}; seeds {}{more}", display_title(name), named.join(", "))?;
            let is_undecided = name.ends_with(": unknown") || UNDECIDED.contains(&name.as_str());
            let next = if is_undecided { "show" } else { "shrink" };
            writeln!(
                out,
                "         smallest plan: {command} {seed} ({faults}, {operations} operations); hearsay {next} {directory}"
            )?;
        }
        Ok(())
    }
}

/// Returns the names of a run's unexpected results, such as `convergence: not-equal`.
pub(super) fn names(report: &RunReport) -> Vec<String> {
    let anomalies = anomalies_of(report, &facts_of(report)).into_iter().filter(|found| !found.expected);
    let mut names: Vec<String> = anomalies.map(|found| stable_name(&found.anomaly)).collect();

    for judged in report.verdicts.iter().filter(|judged| judged.outcome != Outcome::AsExpected) {
        let checker = &judged.verdict.checker;
        match judged.verdict.judgement {
            Judgement::Violated => {}
            Judgement::Unknown => names.push(format!("{checker}: unknown")),
            Judgement::Holds => names.push(format!("{checker}: not violated")),
        }
    }
    names.extend(report.unavailable.failure().map(|_| format!("{FAULT_INJECTION}: unknown")));

    for problem in &report.problems {
        names.push(match problem.kind {
            // These were already added as anomalies.
            ProblemKind::NodeDied | ProblemKind::HealNotProven => continue,
            ProblemKind::FaultDidNotBite => NO_EFFECT.to_owned(),
            ProblemKind::Cluster => NOT_READY.to_owned(),
            ProblemKind::SidecarFailed => SIDECAR_FAILED.to_owned(),
            ProblemKind::SyncNotHonored => SYNC_IGNORED.to_owned(),
            ProblemKind::NothingRan => NO_SUCCESS.to_owned(),
            ProblemKind::OperationNeverSucceeded => KIND_NEVER_SUCCEEDED.to_owned(),
            ProblemKind::ProtocolError => PROTOCOL_ERROR.to_owned(),
            ProblemKind::Harness => HARNESS_FAILED.to_owned(),
            ProblemKind::DidNotEnd => NOT_FINISHED.to_owned(),
            ProblemKind::MarksNotHit => PROBES_NOT_HIT.to_owned(),
        });
    }

    names.sort();
    names.dedup();
    names
}

/// Returns the names and titles of the findings that belong to no checker.
pub(super) fn problem_names() -> impl Iterator<Item = &'static str> {
    let untitled =
        [NOT_READY, SIDECAR_FAILED, SYNC_IGNORED, NO_SUCCESS, KIND_NEVER_SUCCEEDED, PROTOCOL_ERROR, HARNESS_FAILED];
    TITLES.iter().flat_map(|(name, title)| [*name, *title]).chain(untitled)
}

/// Without readable facts, an exit is still a finding, but its name lacks the message of the crash.
fn facts_of(report: &RunReport) -> Facts {
    Facts::for_report(report).unwrap_or_default()
}

fn stable_name(anomaly: &Anomaly) -> String {
    if *anomaly == Anomaly::NotWhole { NOT_RECOVERED.to_owned() } else { anomaly.to_string() }
}

fn display_title(name: &str) -> &str {
    TITLES.iter().find(|(stable, _)| *stable == name).map_or(name, |(_, display_title)| display_title)
}

fn matches_name(name: &str, wanted: &str) -> bool {
    name == wanted
        || display_title(name) == wanted
        || name.split_once(": ").is_some_and(|(checker, kind)| checker == wanted || kind == wanted)
}

#[cfg(test)]
mod tests {
    use super::*;
    use hearsay_plan::{campaign, make_plan};
    use hearsay_sim::{Settings, simulate};

    #[test]
    fn a_finding_matches_its_released_name_and_its_title() {
        let name = stable_name(&Anomaly::NotWhole);
        assert_eq!(name, "the cluster was not whole again after the faults");
        assert_eq!(display_title(&name), Anomaly::NotWhole.to_string());
        assert!(matches_name(&name, &name) && matches_name(&name, display_title(&name)));
    }

    #[test]
    fn findings_are_counted_by_kind_with_the_shortest_plan() {
        let plan = make_plan(&campaign::load("stale-reads").unwrap(), 4);
        let mut report = simulate(&plan, Settings::default()).build_report(&plan, String::new(), String::new());
        assert_eq!(names(&report), [""; 0], "an expected violation is not a finding");
        let expected = Shortest { faults: 3, operations: 1, seed: 4, directory: String::new() };
        assert!(
            Findings::default().add(&report, &expected, Some("stale-read")),
            "--stop-on matches an expected violation"
        );
        for judged in &mut report.verdicts {
            if judged.verdict.checker == "monotonic-reads" {
                judged.outcome = Outcome::Violation;
            }
        }
        let mut findings = Findings::default();
        let mut seen = |seed, operations, stop_on| {
            report.seed = seed;
            let directory = format!("store/{seed}");
            findings.add(&report, &Shortest { faults: 3, operations, seed, directory }, stop_on)
        };
        assert!(!seen(9, 200, None));
        assert!(!seen(4, 100, Some("lost-write")));
        for wanted in ["stale-read", "monotonic-reads", "monotonic-reads: stale-read"] {
            assert!(seen(11, 300, Some(wanted)), "{wanted}");
        }
        let mut text = String::new();
        findings.write(&mut text, "hearsay run q --sim --seed").unwrap();
        let expected = "\nFindings\n      5  monotonic-reads: stale-read; seeds 4, 9, 11, 11, 11\n         smallest plan: hearsay run q \
                        --sim --seed 4 (3 faults, 100 operations); hearsay shrink store/4\n";
        assert_eq!(text, expected);
    }
}
