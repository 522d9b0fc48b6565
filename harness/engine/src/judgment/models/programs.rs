//! Checks the exits of the nodes, and of the drivers and the checks of the `command` workload. A program reports a
//! violation only with a failed test or with one of the campaign's exit codes.

use hearsay_checkers::{Judgement, Kind, Reason, Verdict};
use hearsay_support::counted;
use hearsay_workloads::{COMMAND, CommandSpec, RESTARTS};

use super::forbidden_logs::MATCH_TIMES;
use crate::judgment::Run;
use crate::record::{Ending, ProblemKind, ProgramExit, seconds};

/// A failure that a program reported.
pub(crate) struct Failure {
    pub(crate) kind: String,
    /// The nanoseconds since the start of the workload.
    pub(crate) time: u64,
    pub(crate) explanation: String,
}

pub(super) fn check(run: &Run<'_>) -> Option<Verdict> {
    let spec = run.plan?.workload.command()?;
    let failures = run.facts.programs.iter().flat_map(|exit| failures_of(spec, exit));
    let pass = || Verdict::new(COMMAND).because(Judgement::Holds, summary(&run.facts.programs));
    Some(violated(COMMAND, failures.collect()).unwrap_or_else(pass))
}

/// Returns an unknown verdict with several paragraphs.
pub(crate) fn unknown(checker: &str, explanation: Vec<String>) -> Verdict {
    Verdict { explanation, ..Verdict::new(checker).unknown(Reason::NotObserved, "") }
}

/// Returns a violation that explains the first failure of each kind, or `None` without failures.
pub(crate) fn violated(checker: &str, mut failures: Vec<Failure>) -> Option<Verdict> {
    const EXPLAINED_MAX: usize = 10;
    failures.sort_by_key(|failure| failure.time);
    let evidence = [(MATCH_TIMES[0].to_owned(), failures.first()?.time as f64 / 1e6)].into();
    let violations = failures.len() as u64;
    let mut verdict = Verdict { judgement: Judgement::Violated, violations, evidence, ..Verdict::new(checker) };

    for Failure { kind, explanation, .. } in failures {
        verdict.explanation.extend(verdict.kinds.iter().all(|known| known.kind != kind).then_some(explanation));
        verdict.found_named(&kind, 1);
    }
    verdict.explanation.truncate(EXPLAINED_MAX);
    Some(verdict)
}

/// Returns the violations that a program reported. Short reports show only the first line of an explanation.
pub(crate) fn failures_of(spec: &CommandSpec, exit: &ProgramExit) -> Vec<Failure> {
    let name = &exit.name;
    let tests = Vec::from_iter(exit.failed_tests().iter().map(|test| Failure {
        kind: test.name.clone(),
        time: test.time.unwrap_or(exit.ended),
        explanation: format!("`{}` failed: {}\nSee logs/{name}.log.", test.name, test.message),
    }));

    let time = seconds(exit.ended);
    let explanation = match &exit.ending {
        _ if !tests.is_empty() => return tests,
        Ending::Exited(code) if spec.violation_codes.iter().any(|listed| i32::from(*listed) == *code) => {
            let mut explanation = format!("`{name}` exited with code {code} at {time}");
            // Most programs print their reason last, but Node.js ends a crash report with its version.
            let last = exit.output.lines().next_back().filter(|line| !line.starts_with("Node.js v"));
            let reason = last.or_else(|| exit.output.lines().find(|line| line.starts_with("AssertionError")));
            explanation += &reason.map_or(".".to_owned(), |line| format!(": {line}"));
            explanation.extend(exit.output.contains('\n').then(|| format!("\n{}", exit.quote())));
            explanation
        }
        Ending::WorkerFailed(error) => {
            format!("A worker of `{name}` failed before {time}: {error}\nSee logs/{name}.log.")
        }
        _ => return Vec::new(),
    };
    vec![Failure { kind: exit.failure_kind(), time: exit.ended, explanation }]
}

fn summary(programs: &[ProgramExit]) -> String {
    let groups = [
        (false, Ending::Exited(0), "driver", "exited with code 0"),
        (false, Ending::Stopped, "driver", "ran until SIGTERM"),
        (true, Ending::Exited(0), "check", "passed"),
    ];
    let sentences = groups.into_iter().filter_map(|(is_check, ending, noun, result)| {
        let count = programs.iter().filter(|exit| exit.is_check == is_check && exit.ending == ending).count();
        (count > 0).then(|| format!("{} {result}.", counted(count as u64, noun)))
    });
    let repeats: u64 = programs.iter().map(|exit| exit.starts.saturating_sub(1)).sum();
    let repeats = (repeats > 0).then(|| format!("{} of the drivers passed.", counted(repeats, "earlier start")));
    let results = programs.iter().filter_map(|exit| exit.tests.as_ref());
    let passed: u64 = results.clone().map(|tests| tests.passed).sum();
    let skipped: u64 = results.map(|tests| tests.skipped).sum();
    let tests = (passed > 0).then(|| format!("Tests: {passed} passed, {skipped} skipped."));
    sentences.chain(repeats).chain(tests).collect::<Vec<_>>().join(" ")
}

pub(super) fn check_restarts(run: &Run<'_>) -> Verdict {
    let exits = run.record.outcome.problems.iter().filter(|problem| problem.kind == ProblemKind::NodeDied);
    let mut verdict = Verdict { violations: exits.clone().count() as u64, ..Verdict::new(RESTARTS) };
    verdict.count("ended_by_itself", verdict.violations);
    if verdict.violations == 0 {
        return verdict.because(Judgement::Holds, "No node exited unexpectedly.");
    }
    verdict.found(Kind::EndedByItself, verdict.violations);
    exits.fold(verdict, |verdict, exit| verdict.because(Judgement::Violated, &exit.message))
}
