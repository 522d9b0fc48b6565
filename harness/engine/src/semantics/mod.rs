//! Derives the [`Semantics`] of a run from its plan and its records.

pub(crate) mod sessions;
#[cfg(test)]
mod tests;
mod write_order;

use hearsay_checkers::{Case, CheckOptions, Judgement, Reason, Semantics, Verdict, implies, judge_with_semantics};
use hearsay_plan::internal::Plan;
use hearsay_plan::subject::WriteOrder;

pub(crate) use self::write_order::{clocks_by_node, orders_writes_by_time};
use crate::evidence::add_note;
use crate::records::Records;

#[cfg(not(without_legacy))]
pub use crate::legacy::queries::semantics_of;

/// The models that compare the versions of a key in the system's own order of writes.
pub(crate) const USE_WRITE_ORDER: [&str; 5] =
    ["monotonic-reads", "monotonic-quorum-reads", "read-your-writes", "monotonic-writes", "writes-follow-reads"];

/// Returns the sessions of a run and the knowledge about its order of writes.
#[doc(hidden)]
pub fn derive_semantics(plan: &Plan, case: &Case, records: &Records) -> Semantics {
    let mut semantics = Semantics::default();
    semantics.sessions = sessions::sessions(plan, case, records.facts.is_none());
    semantics.real_time_writes = orders_writes_by_time(plan);
    semantics.clock_faults = write_order::clock_faults(plan, case);
    if plan.subject.as_ref().is_none_or(|subject| subject.write_order() == WriteOrder::Version) {
        semantics.versions = records.versions.clone();
    }
    if plan.subject.is_none() && !records.versions.is_empty() {
        semantics.tombstone_lifetime = plan.cluster.tombstone_grace_ms.saturating_mul(1_000_000);
        semantics.deletes_lose_ties = true;
        let starts = case.history.operations.iter().filter_map(|operation| {
            records.versions.get(operation.index)?.checked_sub(semantics.latest(operation.acknowledged()?))
        });
        semantics.start_version = starts.max();
        semantics.lowest_versions = write_order::lowest_versions(plan, case, &semantics).unwrap_or_default();
    }
    if let Some(subject) = plan.subject.as_ref().filter(|_| !semantics.real_time_writes) {
        let promised = subject.promised_models(plan.workload.name());
        semantics.causal_writes = true;
        semantics.replacements = write_order::replacements(&records.observations);
        semantics.final_values = write_order::final_values(plan, case);

        // A promise that this run breaks says nothing about the order of its writes.
        let is_kept = |model: &&str| {
            promised.iter().any(|stronger| implies(stronger, model))
                && judge_with_semantics(case, model, &CheckOptions::default(), &semantics)
                    .is_ok_and(|verdict| verdict.judgement != Judgement::Violated)
        };
        semantics.promised = USE_WRITE_ORDER.into_iter().filter(is_kept).map(str::to_owned).collect();
    }
    semantics
}

/// Qualifies the pass of a subject whose file does not say enough about it. `check` returns the
/// model's judgement under other semantics.
pub(crate) fn qualify_pass(
    (plan, case, records): (&Plan, &Case, &Records),
    semantics: &Semantics,
    verdict: &mut Verdict,
    check: impl Fn(&Semantics) -> Judgement,
) {
    let Some(subject) = plan.subject.as_ref().filter(|_| verdict.judgement == Judgement::Holds) else { return };
    let fails_with = |change: &dyn Fn(&mut Semantics)| {
        let mut stricter = semantics.clone();
        change(&mut stricter);
        check(&stricter) == Judgement::Violated
    };

    if hearsay_checkers::depends_on_sessions(&verdict.checker) && subject.session_scope().is_none() {
        let clients = sessions::clients(plan, case);
        if clients != semantics.sessions && fails_with(&|stricter| stricter.sessions.clone_from(&clients)) {
            let note = "The model does not hold across restarts of the client. If it should, set `session: client` \
                in the subject file.";
            add_note(verdict, note);
        }
    }
    let compares_replicas = verdict.checker == "convergence" && plan.workload.name() == "register";
    if !compares_replicas && !USE_WRITE_ORDER.contains(&verdict.checker.as_str()) {
        return;
    }
    match (subject.write_order() == WriteOrder::Version, records.versions.is_empty()) {
        (true, true) => {
            verdict.judgement = Judgement::Unknown;
            verdict.evidence.insert(Reason::NotObserved.name().to_owned(), 1.0);
            let reason = "The subject has `write_order: version`, but its client reported no version. Add `version` \
                to the client's responses, or remove `write_order`.";
            verdict.explanation = vec![reason.to_owned()];
        }
        (false, false) => add_note(verdict, "To use the client's versions, set `write_order: version`."),
        (false, true) if semantics.causal_writes && fails_with(&|stricter| stricter.real_time_writes = true) => {
            let note = "This run passes only because an earlier write may win. If the later write must win, set \
                `write_order: real-time` in the subject file.";
            add_note(verdict, note);
        }
        _ => {}
    }
}
