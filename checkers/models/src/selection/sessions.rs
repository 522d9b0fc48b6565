//! Checks the models that depend on sessions, with the [`Semantics`] of a run.
//!
//! A history gives a client a new process number after each indeterminate operation, but the
//! client's session continues. The indeterminate operation follows the earlier operations of its
//! session, and no later operation has to reflect it.

use super::check::{judge, note_alias};
use super::lattice::implies;
use super::preparation::PreparedCase;
use super::registry::{UnknownChecker, find};
use crate::checker::case::Case;
use crate::checker::context::Context;
use crate::checker::guarantee::SessionGuarantee;
use crate::checker::semantics::Semantics;
use crate::checker::{Checker, TimeOrder};
use crate::datatypes::key_value::scans;
use crate::registers::failed_deletes;
use crate::registers::known_order::KnownOrder;
use crate::registers::sessions::siblings::{self, Scope};
use crate::registers::sessions::{
    monotonic_quorum_reads, monotonic_reads, monotonic_writes, read_your_writes, writes_follow_reads,
};
use crate::registers::versions::check::check_guarantee_with;
use crate::registers::visibility::check::{Model, check_visibility};
use crate::registers::visibility::vector_clocks::SessionEdges;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::empty_reads::NIL_IN_RUNS;
use hearsay_history::recording::interpretation::NilReads;
use hearsay_history::registers::Registers;

/// The models that have a meaning for registers with siblings.
const SIBLING_SCOPES: [(&str, Scope); 5] = [
    (monotonic_reads::CHECKER.name, Scope::OwnReads),
    (monotonic_quorum_reads::CHECKER.name, Scope::AllReads),
    (read_your_writes::CHECKER.name, Scope::OwnWrites),
    (monotonic_writes::CHECKER.name, Scope::WritesOfWriters),
    (writes_follow_reads::CHECKER.name, Scope::ReadsOfWriters),
];

/// Returns whether the verdict of a model depends on which operations form a session.
pub fn depends_on_sessions(model: &str) -> bool {
    find(model).is_some_and(|checker| checker.order == TimeOrder::Sessions)
}

/// Checks a run against a model, like [`judge`]. The session models use `semantics`.
///
/// # Errors
/// Returns an error if the name is unknown.
pub fn judge_with_semantics(
    case: &Case,
    model: &str,
    options: &CheckOptions,
    semantics: &Semantics,
) -> Result<Verdict, UnknownChecker> {
    let plain = |case: &Case| Ok(judge(case, &[model], options)?.remove(0));
    if semantics.has_client_contexts() && model == scans::CHECKER.name && options.clock_error == 0 {
        return Ok(scans::check(&case.to_history(), options, semantics));
    }
    let applies =
        |checker: &&Checker| depends_on_sessions(model) || checker.name == monotonic_quorum_reads::CHECKER.name;
    let Some(checker) = find(model).filter(applies) else { return plain(case) };
    // These options reinterpret the history, which only the general route can do. It lacks the semantics.
    if options.clock_error > 0 || options.nil_reads.unwrap_or(NIL_IN_RUNS) == NilReads::Unknown {
        let verdict = plain(case)?;
        let as_recorded =
            CheckOptions { clock_error: 0, nil_reads: Some(NilReads::Absent), orders: None, ..options.clone() };
        let recorded = judge_with_semantics(case, model, &as_recorded, semantics)?;
        return Ok(match (verdict.judgement, recorded.judgement) {
            (Judgement::Holds, Judgement::Violated) | (Judgement::Violated, Judgement::Holds) => {
                let reason = "The run's sessions and order of writes give another verdict, and they cannot be \
                    combined with `--clock-error` or `--nil-reads`. Omit those options.";
                Verdict::new(model).unknown(Reason::Ambiguous, reason)
            }
            _ => verdict,
        });
    }

    let has_registers = !case.history.operations.is_empty() && !case.history.has_collections;
    if has_registers && checker.register_properties().is_some() {
        let mut verdict =
            check_registers(checker, &History::of_run(&case.history), &Context::new(case, options), semantics);
        // A subject's client may retry a delete, and so give it a version that it does not report.
        if verdict.judgement != Judgement::Violated && semantics.start_version.is_some() {
            verdict = failed_deletes::check(&case.history, &semantics.versions, verdict);
        }
        return Ok(note_alias(verdict, model));
    }
    if semantics.sessions.is_empty() || case.recording.is_none() {
        return plain(case);
    }
    // These models take a process for a session.
    let renumbered = case.to_history().with_processes(&semantics.sessions);
    let mut verdict = note_alias(PreparedCase::with_history(case, renumbered).check(checker, options), model);
    verdict.assume("Process numbers stand for sessions, so they can differ from those in the history.");
    Ok(verdict)
}

fn check_registers(checker: &Checker, history: &History<'_>, context: &Context<'_>, semantics: &Semantics) -> Verdict {
    let options = context.options;
    if let Some((name, scope)) = SIBLING_SCOPES.into_iter().find(|(name, _)| options.siblings && *name == checker.name)
    {
        return siblings::check(name, scope, &context.run.history, options, semantics);
    }

    let by_process = history.registers().expect("the log has only register operations");
    let by_session = || by_process.with_sessions(|op| semantics.session_of(op).0);
    if let Some(guarantee) = checker.register_properties().and_then(|properties| properties.guarantee) {
        if guarantee.session == SessionGuarantee::Everything {
            // Sequential consistency allows any order of writes that explains the reads.
            let unordered = Semantics { sessions: semantics.sessions.clone(), ..Semantics::default() };
            return check_guarantee_with(checker.name, guarantee, by_process, context, &unordered);
        }
        let verdict = check_guarantee_with(checker.name, guarantee, by_process, context, semantics);
        if verdict.judgement == Judgement::Violated || semantics.versions.is_empty() {
            return verdict;
        }
        return match KnownOrder::new(&by_session(), semantics) {
            Some(order) => order.report(&order.inversions_by_key(guarantee), verdict),
            None => verdict,
        };
    }

    let registers = &by_session();
    let edges = match checker.name {
        name if name == monotonic_writes::CHECKER.name => SessionEdges::WritesAndReads,
        name if name == writes_follow_reads::CHECKER.name => SessionEdges::AfterReads,
        name => {
            let verdict = (checker.check)(&history.with_registers(registers.clone()), context);
            return match verdict.judgement != Judgement::Violated && implies(name, "causal") {
                true => check_visible(verdict, SessionEdges::Everything, registers, options, &Semantics::default()),
                false => verdict,
            };
        }
    };
    let verdict = check_visibility(checker.name, Model::Session(edges), registers, options);
    if verdict.judgement == Judgement::Violated {
        return verdict;
    }

    // Both models include monotonic reads, whose check knows more about the order and about deletes.
    let reads = check_guarantee_with(checker.name, monotonic_reads::GUARANTEE, by_process, context, semantics);
    match reads.judgement {
        Judgement::Violated => reads,
        Judgement::Unknown if reads.reason() == Some(Reason::Ambiguous) => {
            let visible = check_visible(verdict, edges, registers, options, semantics);
            if visible.judgement == Judgement::Holds { reads } else { visible }
        }
        _ => check_visible(Verdict { assumptions: reads.assumptions, ..verdict }, edges, registers, options, semantics),
    }
}

fn check_visible(
    mut verdict: Verdict,
    edges: SessionEdges,
    registers: &Registers,
    options: &CheckOptions,
    semantics: &Semantics,
) -> Verdict {
    let Some(order) = KnownOrder::new(registers, semantics) else {
        return verdict;
    };
    let Some(inversions) = order.visible_inversions(edges, options.budget.memory_bytes_max) else {
        verdict.assume("Versions and reads of null were not compared across keys, because of the memory limit.");
        return verdict;
    };
    match inversions.is_empty() && !semantics.versions.is_empty() {
        true => order.check_order_across_keys(edges, verdict),
        false => order.report(&inversions, verdict),
    }
}
