//! Derives the [`Semantics`] of a run from its plan and its records.

pub(crate) mod replicas;
pub(crate) mod sessions;
pub(crate) mod write_order;

use hearsay_checkers::{
    Case, CheckOptions, Judgement, OrderOfWrites, Semantics, checkers, implies, judge_with_semantics,
};
use hearsay_plan::Plan;
use hearsay_plan::subject::WriteOrder;

use super::Records;
use crate::schedule::{Load, Topic};
use write_order::orders_writes_by_time;

/// Returns the sessions of a run and the knowledge about its order of writes.
pub(crate) fn derive_semantics(plan: &Plan, case: &Case, records: &Records) -> Semantics {
    let mut semantics = Semantics {
        sessions: sessions::sessions(plan, case, records),
        real_time_writes: orders_writes_by_time(plan),
        clock_faults: write_order::clock_faults(plan, case),
        ..Semantics::default()
    };
    if plan.subject.as_ref().is_none_or(|subject| subject.write_order() == WriteOrder::Version) {
        semantics.versions = records.versions.clone();
    }
    if plan.abilities().has_known_protocol && !records.versions.is_empty() {
        semantics.tombstone_lifetime = plan.cluster.tombstone_grace_ms.saturating_mul(1_000_000);
        semantics.deletes_lose_ties = true;
        let starts = case.history.operations.iter().filter_map(|operation| {
            records.versions.get(operation.index)?.checked_sub(semantics.latest(operation.acknowledged()?))
        });
        semantics.start_version = starts.max();
        semantics.lowest_versions = write_order::lowest_versions(plan, case, &semantics).unwrap_or_default();
    }
    if plan.subject.is_some() && plan.abilities().keeps_siblings {
        semantics.context_slots = Some(Load::from_plan(plan).slots());
    } else if let Some(subject) = plan.subject.as_ref()
        && !semantics.real_time_writes
    {
        let promised = subject.promised_models(plan.workload.name());
        semantics.causal_writes = true;
        if Topic::from_plan(plan) == Some(Topic::Replicas) {
            semantics.replacements = write_order::replacements(&records.observations);
        }
        semantics.final_values = write_order::final_values(plan, case);

        // A promise that this run breaks says nothing about the order of its writes.
        let is_kept = |model: &&str| {
            promised.iter().any(|stronger| implies(stronger, model))
                && judge_with_semantics(case, model, &CheckOptions::default(), &semantics)
                    .is_ok_and(|verdict| verdict.judgement != Judgement::Violated)
        };
        let ordered = checkers().iter().filter(|checker| checker.properties.write_order == OrderOfWrites::OfSystem);
        semantics.promised = ordered.map(|checker| checker.name).filter(is_kept).map(str::to_owned).collect();
    }
    semantics
}
