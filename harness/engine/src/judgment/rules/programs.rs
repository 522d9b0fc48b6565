//! The rules about the programs of the `command` workload.
//!
//! A failure that is not a violation means that the test did not finish. A pass needs load during and after the
//! faults, and a program that examined the result.

use hearsay_checkers::{Judgement, Kind, Needs, Properties, RefutedBy, Verdict};
use hearsay_plan::Plan;
use hearsay_support::NS_PER_MS;
use hearsay_workloads::{ASSERTIONS, COMMAND, CommandSpec, Expectation};

use crate::judgment::Run;
use crate::judgment::models::programs::{Failure, failures_of, unknown, violated};
use crate::judgment::models::properties;
use crate::record::{DriverTraffic, Ending, Facts, ProgramExit, seconds};

/// Revises the verdict on the programs, if it has the given judgement.
pub(super) fn weigh_exits(run: &Run<'_>, verdict: &Verdict, judgement: Judgement) -> Option<Verdict> {
    let plan = run.plan?;
    if verdict.checker != COMMAND || verdict.judgement != judgement {
        return None;
    }
    let spec = plan.workload.command()?;
    let Run { case, facts, .. } = run;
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
        if let Some(reason) = reason
            && reasons.is_empty()
        {
            reasons = vec![exit.quote(), reason];
        }
    }

    if let Some(failure) = withheld.first() {
        let mut reason = reasons.pop().or(no_contact).unwrap_or_default();
        reason +=
            &format!("\nThat may explain another failure. {}", failure.explanation.lines().next().unwrap_or_default());
        reasons.push(reason);
    } else if reasons.is_empty() {
        let reason = missing_evidence(run, plan, spec).or(no_contact);
        reasons.extend(reason.or_else(|| missing_traffic(run, plan, spec)));
    }
    let revised = violated(COMMAND, failures).or_else(|| (!reasons.is_empty()).then(|| unknown(COMMAND, reasons)));
    revised.filter(|revised| revised != verdict)
}

pub(super) fn incomplete_history(run: &Run<'_>, verdict: &Verdict) -> Option<Verdict> {
    let model = verdict.checker.as_str();
    let Properties { needs, refuted_by, checks_values, .. } = properties(model);
    // No unrecorded addition can remove an element from a set.
    let is_loss = needs == Needs::FinalSetOfEachNode && verdict.has(Kind::Lost);
    if verdict.judgement != Judgement::Violated || !checks_values || is_loss || refuted_by == RefutedBy::Nothing {
        return None;
    }

    let (until, program) = run.written_history()?.incomplete.as_ref()?;
    let advice = format!(
        "`{program}` did not exit by itself, so its history may lack operations that explain this. Let it close \
         the file and exit when it is asked to stop."
    );
    written_violation_before(run, model, *until)
        .or_else(|| Some(unknown(model, [&verdict.explanation[..], &[advice]].concat())))
}

/// Returns a violation that the programs' records before a time on their clock prove, whatever followed.
pub(super) fn written_violation_before(run: &Run<'_>, model: &str, until: u64) -> Option<Verdict> {
    let history = run.written_history()?;
    if properties(model).refuted_by <= RefutedBy::Any {
        return None;
    }
    history.check(model, &run.options(model), Some(until)).filter(|verdict| verdict.judgement == Judgement::Violated)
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
fn missing_evidence(run: &Run<'_>, plan: &Plan, spec: &CommandSpec) -> Option<String> {
    let Run { case, facts, .. } = run;
    let ended = facts.programs.iter().filter(|exit| exit.ending != Ending::Cancelled).count();
    if ended == 0 || ended < spec.run.len() * usize::from(spec.copies) + spec.check.len() {
        return Some("The programs did not finish, because the run ended early or the cluster did not recover.".into());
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
    if !run.records.histories.is_empty() && models.clone().next().is_none() {
        return Some("The programs wrote a history, but no model checked it. Name a model in `expect`.".to_owned());
    }

    // Operations that were in flight when the fault began say nothing about its effect.
    let operations = run.spans();
    if let Some(last) = case.faults.iter().max_by_key(|fault| fault.from)
        && !operations.is_empty()
        && !operations.iter().any(|span| span.is_ok() && span.time.start >= last.from.midpoint(last.to))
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
        || drivers.clone().any(|exit| facts.assertions.evaluated_by.contains(&exit.name));
    let has_other_judge = !spec.check.is_empty() || has_assertions || models.any(|(_, it)| *it != Expectation::Any);
    let has_passed = |exit: &ProgramExit| exit.succeeded >= Some(last_fault);
    let stopped = drivers.clone().find(|exit| exit.ending == Ending::Stopped && !has_passed(exit));
    let last = drivers.clone().next_back();
    let undecided = if drivers.any(has_passed) { stopped } else { stopped.or(last) };
    if has_other_judge {
        return None;
    }
    let ProgramExit { name, succeeded, ending, .. } = undecided?;
    let advice = "If it is slow, set `stop: wait` or raise `phases.healed`.";
    Some(match succeeded.map(seconds) {
        Some(time) => format!("`{name}` last passed at {time}, before the last fault. {advice}"),
        None if *ending != Ending::Stopped => {
            format!("`{name}` only generated load, and nothing checked the system. Add a `check`.")
        }
        None => format!(
            "SIGTERM ended `{name}` before it reported a result, and nothing else checked the system. Add a `check` or \
             an `always` assertion, or set `stop: wait` if the driver ends by itself."
        ),
    })
}

/// A request that was sent this many nanoseconds before a fault can be in flight during the fault.
const IN_FLIGHT: u64 = 1_000_000_000;

fn required_traffic<'a>(spec: &CommandSpec, facts: &'a Facts) -> Option<&'a DriverTraffic> {
    if spec.run.is_empty() || spec.allows_no_traffic { None } else { facts.driver_traffic.as_ref() }
}

/// Returns an explanation if no driver ever reached a node.
pub(super) fn no_contact(spec: &CommandSpec, facts: &Facts) -> Option<String> {
    let traffic = required_traffic(spec, facts).filter(|traffic| !traffic.reached_node())?;
    let explanation = if traffic.attempts.overlap(&(0..=u64::MAX)) {
        "No node accepted a connection from a driver. Check the driver's port and the subject's `ready` check."
    } else {
        "No driver sent a packet to a node. A driver must use the name or the address of a node, not `localhost`. If \
         it starts slowly, raise `phases.warmup`. If it needs no network, set `requires_traffic: false`."
    };
    Some(explanation.to_owned())
}

/// Returns an explanation if the drivers were silent during the faults or after them.
pub(super) fn missing_traffic(Run { case, facts, .. }: &Run<'_>, plan: &Plan, spec: &CommandSpec) -> Option<String> {
    let traffic = required_traffic(spec, facts)?;
    let start = case.faults.iter().map(|fault| fault.from).min()?;
    let end = case.faults.iter().map(|fault| fault.to).max()?;
    let [start_text, end_text] = [start, end].map(seconds);

    let during = start.saturating_sub(IN_FLIGHT).min(plan.phases.warmup_ms * NS_PER_MS)..=end;
    if !traffic.attempts.overlap(&during) && !traffic.exchanges.overlap(&during) {
        return Some(format!(
            "No driver contacted a node during the faults, from {start_text} to {end_text}. If the drivers start \
             slowly, raise `phases.warmup`."
        ));
    }

    // A driver with a fixed duration can end while a slow node starts. The check then examines the result.
    let has_stopped_driver = facts.programs.iter().any(|exit| exit.ending == Ending::Stopped);
    let after = end..=u64::MAX;
    let kept_trying = !has_stopped_driver && !spec.check.is_empty() && traffic.attempts.overlap(&after);
    (!kept_trying && !traffic.exchanges.overlap(&after)).then(|| {
        format!(
            "No driver reached a node after the last fault ended at {end_text}. Check that the drivers have timeouts, \
             reconnect, and run until they are stopped."
        )
    })
}
