//! The failure that shrinking must preserve: a violation, a node crash, or a failure to recover.

use std::fmt;

use hearsay_checkers::Judgement;
use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_engine::facts::Facts;
use hearsay_engine::report::ProblemKind;
use hearsay_workloads::{COMMAND, Expectation, RESTARTS};
use serde::Serialize;

/// A failure that a run exhibited.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Anomaly {
    /// A node's process exited unexpectedly.
    NodeDied {
        /// The panic message, with each number replaced by `#`, or the signature of the exit. An empty
        /// message matches any crash.
        words: String,
    },
    /// A checker found a violation.
    Violation {
        /// The checker's name.
        checker: String,
        /// The kind of violation. In a report, an empty kind matches any violation of the checker.
        kind: String,
    },
    /// The cluster did not recover after the faults.
    NotWhole,
}

impl Anomaly {
    /// Returns whether a run has this anomaly.
    pub fn is_found_in(&self, report: &RunReport, facts: &Facts) -> bool {
        anomalies_of(report, facts).iter().any(|found| match self {
            Anomaly::NodeDied { words } => found.anomaly.is_exit() && has_crash(facts, words),
            Anomaly::Violation { checker, kind } if kind.is_empty() => {
                matches!(&found.anomaly, Anomaly::Violation { checker: other, .. } if other == checker)
            }
            // The kind may name the program of a failed test instead of that test.
            Anomaly::Violation { checker, kind } if checker == COMMAND && found.anomaly != *self => {
                matches!(&found.anomaly, Anomaly::Violation { checker, .. } if checker == COMMAND)
                    && facts.programs.iter().any(|exit| exit.failure_kind() == *kind && !exit.failed_tests().is_empty())
            }
            _ => found.anomaly == *self,
        })
    }

    fn is_exit(&self) -> bool {
        matches!(self, Anomaly::NodeDied { .. })
            || matches!(self, Anomaly::Violation { checker, .. } if checker == RESTARTS)
    }
}

/// Returns whether the exits of a run match the words of [`Anomaly::NodeDied`].
pub(super) fn has_crash(facts: &Facts, words: &str) -> bool {
    words.is_empty() || facts.exits.iter().any(|exit| exit.signature == words || exit.crash == words)
}

impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Anomaly::NodeDied { words } if words.is_empty() => f.write_str("a node died"),
            Anomaly::NodeDied { words } => write!(f, "a node died: {words}"),
            Anomaly::Violation { checker, kind } if kind.is_empty() => f.write_str(checker),
            Anomaly::Violation { checker, kind } => write!(f, "{checker}: {kind}"),
            Anomaly::NotWhole => f.write_str("the cluster did not recover after the faults"),
        }
    }
}

/// An anomaly of a run, and whether the run's expectations allow it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// The anomaly.
    pub anomaly: Anomaly,
    /// Whether the campaign allows the anomaly.
    pub expected: bool,
}

/// Selects the anomaly to shrink when a run has several.
#[derive(Clone, Debug, Default)]
pub struct Choice {
    /// Selects a violation found by this checker, even if it was expected.
    pub checker: Option<String>,
    /// Selects a violation of this kind.
    pub kind: Option<String>,
}

/// The reason why a run has nothing to shrink.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NothingToShrink {
    /// The run has no unexpected failure.
    #[error("{run} has no unexpected failure, so there is nothing to shrink\nhelp: {mend}")]
    AsExpected {
        /// The run.
        run: String,
        /// The help text, which suggests an alternative.
        mend: String,
    },
    /// The run does not have the requested violation.
    #[error("{run} has no {asked}\nhelp: {allowed}")]
    NotFound {
        /// The run.
        run: String,
        /// The requested violation.
        asked: String,
        /// A description of the anomalies that the run has.
        allowed: String,
    },
    /// The run failed because an expected violation did not occur.
    #[error(
        "{run} failed because {checker} did not find the expected violation, which shrinking cannot \
         explain\n\
         help: try other seeds, or make the campaign's faults stronger"
    )]
    NotShown {
        /// The run.
        run: String,
        /// The checker that found nothing.
        checker: String,
    },
}

/// Returns all anomalies of a run, most important first: node crashes, violations whose onset is
/// known, other safety and liveness violations, and a failure to recover.
pub fn anomalies_of(report: &RunReport, facts: &Facts) -> Vec<Found> {
    let problems = |kind| report.problems.iter().filter(move |problem| problem.kind == kind);
    let deaths = problems(ProblemKind::NodeDied).enumerate().map(|(index, _)| {
        let words = facts.exits.get(index).map(|exit| exit.crash.clone()).unwrap_or_default();
        Found { anomaly: Anomaly::NodeDied { words }, expected: false }
    });
    let mut violated: Vec<_> =
        report.verdicts.iter().filter(|judged| judged.verdict.judgement == Judgement::Violated).collect();
    let is_located = |model: &str| report.onset_of(model).is_some_and(|onset| onset.node.is_some());
    violated.sort_by_key(|judged| (!is_located(&judged.verdict.checker), judged.verdict.liveness));
    let violations = violated.into_iter().flat_map(|judged| {
        let verdict = &judged.verdict;
        verdict.kinds.iter().map(|found| Found {
            anomaly: Anomaly::Violation { checker: verdict.checker.clone(), kind: found.kind.clone() },
            expected: judged.outcome == Outcome::AsExpected,
        })
    });
    let not_recovered = problems(ProblemKind::HealNotProven).take(1);
    let not_recovered = not_recovered.map(|_| Found { anomaly: Anomaly::NotWhole, expected: false });
    deaths.chain(violations).chain(not_recovered).collect()
}

/// Returns the anomaly to shrink. An exit is identified by its signature, even if `restarts` reports it.
///
/// # Errors
/// Returns an error if the run has no unexpected anomaly, or none that matches `choice`.
pub fn choose(run: &str, report: &RunReport, facts: &Facts, choice: &Choice) -> Result<Anomaly, NothingToShrink> {
    let found = anomalies_of(report, facts);
    let matches_choice = |anomaly: &Anomaly| match anomaly {
        Anomaly::Violation { checker, kind } => {
            choice.checker.as_ref().is_none_or(|asked| asked == checker)
                && choice.kind.as_ref().is_none_or(|asked| asked == kind)
        }
        Anomaly::NodeDied { .. } | Anomaly::NotWhole => choice.checker.is_none() && choice.kind.is_none(),
    };
    let has_choice = choice.checker.is_some() || choice.kind.is_some();
    let mut matching = found.iter().filter(|found| matches_choice(&found.anomaly) && (has_choice || !found.expected));
    if let Some(found) = matching.next() {
        let exit = facts.main_exit().filter(|exit| found.anomaly.is_exit() && !exit.signature.is_empty());
        return Ok(
            exit.map_or_else(|| found.anomaly.clone(), |exit| Anomaly::NodeDied { words: exit.signature.clone() })
        );
    }

    let run = run.to_owned();
    let all = found.iter().map(|found| found.anomaly.to_string()).collect::<Vec<_>>().join(", ");
    if has_choice {
        let words = [&choice.checker, &choice.kind].into_iter().flatten().map(String::as_str);
        let asked = format!("violation `{}`", words.collect::<Vec<_>>().join(": "));
        let allowed = if all.is_empty() {
            "the run has no failure of any kind".to_owned()
        } else {
            format!("the run found {all}")
        };
        return Err(NothingToShrink::NotFound { run, asked, allowed });
    }

    let missed_violation = report
        .verdicts
        .iter()
        .find(|judged| judged.expectation == Expectation::Violated && judged.verdict.judgement == Judgement::Holds);
    if let Some(judged) = missed_violation {
        return Err(NothingToShrink::NotShown { run, checker: judged.verdict.checker.clone() });
    }

    let mend = if all.is_empty() {
        "shrink a run in which a model was violated or a node died".to_owned()
    } else {
        format!("use --model NAME to shrink an expected violation; the run found {all}")
    };
    Err(NothingToShrink::AsExpected { run, mend })
}
