//! Decides what the exits of the drivers and the checks mean.
//!
//! A program reports a violation only with a failed test or with one of the campaign's exit codes.
//! Every other failure means that the test did not finish. A pass needs load during and after the
//! faults, and a program that examined the result.

use hearsay_checkers::{Case, Verdict};
use hearsay_plan::internal::Plan;
use hearsay_support::counted;
use hearsay_support::internal::NS_PER_MS;
use hearsay_workloads::{ASSERTIONS, COMMAND, CommandSpec, Expectation};

use super::traffic::{missing_traffic, no_contact};
use super::{Failure, holds, seconds, unknown, violated};
use crate::facts::{Ending, Facts, ProgramExit};
use crate::spans::spans;

/// Returns the verdict on the programs. `has_history` states whether any of them wrote a history.
pub(crate) fn judge_exits(
    (plan, spec): (&Plan, &CommandSpec),
    case: &Case,
    facts: &Facts,
    has_history: bool,
) -> Verdict {
    // A test can notice a crash before the harness has confirmed and recorded it.
    let planned = plan.faults.iter().map(|fault| fault.at_ms * NS_PER_MS).min().unwrap_or(u64::MAX);
    let first_fault = case.faults.iter().map(|fault| fault.from.min(planned)).min();
    let no_contact = no_contact(spec, facts);
    let mut failures = Vec::new();
    let mut withheld = Vec::new();
    let mut reasons = Vec::new();
    // A check can fail only because a driver did not do its part. The drivers end before the checks.
    let mut has_broken_driver = false;
    for exit in &facts.programs {
        let mut reported = failures_of(spec, exit);
        let is_early = |failure: &mut Failure| exit.succeeded.is_none() && Some(failure.time) < first_fault;
        let early = Vec::from_iter(reported.extract_if(.., is_early));
        let reason = match early.first() {
            _ if !reported.is_empty() => None,
            Some(failure) => Some(format!(
                "A program failed before the first fault, so make it pass without faults first. {}",
                failure.explanation.lines().next().unwrap_or_default()
            )),
            None => unfinished(exit),
        };

        if no_contact.is_some() || (exit.is_check && has_broken_driver) {
            withheld.extend(reported);
        } else {
            failures.extend(reported);
        }
        has_broken_driver |= !exit.is_check && reason.is_some() && exit.ending != Ending::TimedOut;
        // Copies of a driver tend to fail in the same way, and a table shows only the last paragraph.
        if let Some(reason) = reason.filter(|_| reasons.is_empty()) {
            reasons = vec![exit.quote(), reason];
        }
    }

    if let Some(failure) = withheld.first() {
        let mut reason = reasons.pop().or(no_contact).unwrap_or_default();
        reason +=
            &format!("\nThat may explain another failure. {}", failure.explanation.lines().next().unwrap_or_default());
        reasons.push(reason);
    } else if reasons.is_empty() {
        let reason = missing_evidence((plan, spec), case, facts, has_history).or(no_contact);
        reasons.extend(reason.or_else(|| missing_traffic((plan, spec), case, facts)));
    }
    violated(COMMAND, failures).unwrap_or_else(|| match reasons.is_empty() {
        true => holds(COMMAND, vec![summary(&facts.programs)]),
        false => unknown(COMMAND, reasons),
    })
}

/// Returns the violations that a program reported. Short reports show only the first line of an explanation.
fn failures_of(spec: &CommandSpec, exit: &ProgramExit) -> Vec<Failure> {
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

/// Returns the reason why a program that reported no violation did not finish its test.
fn unfinished(exit: &ProgramExit) -> Option<String> {
    let name = &exit.name;
    let time = seconds(exit.ended);
    Some(match &exit.ending {
        Ending::Exited(0) => {
            let tests = exit.tests.as_ref().filter(|it| it.passed == 0 && (exit.is_check || !it.generates_load))?;
            format!("`{name}` ran no test, and skipped {}. Check its filters and its environment.", tests.skipped)
        }
        Ending::Stopped | Ending::Cancelled | Ending::WorkerFailed(_) => return None,
        Ending::Exited(code) => format!(
            "`{name}` exited with code {code} at {time}. If that code reports a violation, add it to `violation_codes`."
        ),
        Ending::TimedOut if exit.is_check => format!("`{name}` did not finish in time. Raise `timeout` if it is slow."),
        Ending::TimedOut => format!("`{name}` did not stop in time. Check `stop`, or raise `timeout` if it is slow."),
        Ending::Error(error) if exit.tests.is_some() => format!("`{name}` has no complete result at {time}: {error}."),
        Ending::Error(error) => format!(
            "`{name}` did not finish its test at {time}: {error}. Fix or handle this error. If it is a violation, \
             report it with `assert` or with the exit code."
        ),
    })
}

/// Returns the reason why a run in which no program failed is not a pass.
fn missing_evidence(
    (plan, spec): (&Plan, &CommandSpec),
    case: &Case,
    facts: &Facts,
    has_history: bool,
) -> Option<String> {
    let ended = facts.programs.iter().filter(|exit| exit.ending != Ending::Cancelled).count();
    if ended == 0 || ended < spec.run.len() * usize::from(spec.copies) + spec.check.len() {
        return Some(
            "The programs did not finish, because the run ended early or the cluster did not recover.".to_owned(),
        );
    }

    let mut drivers = facts.programs.iter().filter(|exit| !exit.is_check);
    let last_fault = case.faults.iter().map(|fault| fault.from).max().unwrap_or(0);
    if let Some(end) = drivers.clone().map(|exit| exit.ended).max().filter(|end| *end < last_fault) {
        return Some(format!(
            "The last driver exited at {}, so the fault at {} met no load. Let it run until it is stopped, or set \
             `repeat: true`.",
            seconds(end),
            seconds(last_fault)
        ));
    }

    let mut models = plan.expect.iter().filter(|(name, _)| hearsay_checkers::find(name).is_some());
    if has_history && models.clone().next().is_none() {
        return Some("The programs wrote a history, but no model checked it. Name a model in `expect`.".to_owned());
    }

    // Operations that were in flight when the fault began say nothing about its effect.
    let operations = spans(case);
    if let Some(last) = case.faults.iter().max_by_key(|fault| fault.from)
        && !operations.is_empty()
        && !operations.iter().any(|span| span.is_ok && span.time.start >= last.from.midpoint(last.to))
    {
        return Some(format!(
            "No operation in the history succeeded after the fault at {}. Check that the driver reconnects, or \
             raise `phases.healed`.",
            seconds(last.from)
        ));
    }

    // The assertions of a node may have run only at its start, so they count only if the campaign relies on them.
    let relies_on_assertions = plan.expect.get(ASSERTIONS).is_some_and(|it| *it != Expectation::Any);
    let has_assertions = (relies_on_assertions && !facts.assertions.evaluated_by.is_empty())
        || drivers.clone().any(|exit| facts.assertions.has_invariant_of(&exit.name));
    let has_other_judge = !spec.check.is_empty() || has_assertions || models.any(|(_, it)| *it != Expectation::Any);
    let has_passed = |exit: &ProgramExit| exit.succeeded >= Some(last_fault);
    let stopped = drivers.clone().find(|exit| exit.ending == Ending::Stopped && !has_passed(exit));
    let undecided = stopped.or(drivers.clone().next_back().filter(|_| !drivers.any(has_passed)));
    undecided.filter(|_| !has_other_judge).map(|exit| {
        if let Some(time) = exit.succeeded {
            let advice = "If it is slow, set `stop: wait` or raise `phases.healed`.";
            return format!("`{}` last passed at {}, before the last fault. {advice}", exit.name, seconds(time));
        }
        if exit.ending != Ending::Stopped {
            return format!("`{}` only generated load, and nothing checked the system. Add a `check`.", exit.name);
        }
        format!(
            "SIGTERM ended `{}` before it reported a result, and nothing else checked the system. Add a `check` or an \
             `always` assertion, or set `stop: wait` if the driver ends by itself.",
            exit.name
        )
    })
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
