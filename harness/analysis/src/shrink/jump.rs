//! The first shrinking pass. It jumps directly to a few operations around the violation, instead of
//! halving the plan repeatedly.
//!
//! A witness records where the failure occurred in a run. A focus is a group of operations that the
//! checker's verdict names. A candidate is a smaller plan to try, and a variation is a candidate
//! with another seed and slightly shifted times.
//!
//! Candidates are tried from smallest to largest, each in many variations. Retrying a tiny plan
//! that rarely fails is faster than reducing a huge plan that always fails. Operations are
//! scheduled at their observed start times, because the removed operations no longer delay their
//! clients.

use hearsay_plan::{Plan, PlannedOperation};

use super::times::{gaps, with_fitting_phases, with_gaps};
use super::{Focus, Witness};
use crate::shrink::Search;

/// The number of variations of each small candidate, per round.
const ROUNDS: [u64; 4] = [2, 8, 32, 128];
/// The maximum total number of operations in a candidate's variations in one round. Large
/// candidates thus get fewer variations.
const OPERATIONS_MAX: u64 = 24_000;
/// The number of variations of candidates that keep operations on all keys.
const LARGE_VARIATIONS: u64 = 2;
/// The maximum length of the time window around a focus operation. Later concurrent operations are
/// left to larger candidates.
const WINDOW_MAX_MS: u64 = 400;
/// The lengths of the time windows before a violation that are tried on real processes.
const WINDOWS_MS: [u64; 4] = [5_000, 10_000, 20_000, 40_000];
/// The maximum idle time before a candidate's first event.
const LEAD_IN_MS: u64 = 200;

impl Search<'_> {
    /// Repeatedly reduces the plan to the surroundings of the violation's operations, until that
    /// fails.
    pub(super) fn jump(&mut self) {
        while self.jump_once() {}
        self.variations = 1;
    }

    /// Tries candidates from smallest to largest, and returns whether one was accepted.
    fn jump_once(&mut self) -> bool {
        let best = self.best().clone();
        let witness = self.witness().clone();
        // A failure on real processes may depend on all concurrent load, and each trial takes as
        // long as its plan. So try short windows with full load first.
        if self.variations_max() == 1 {
            let last = retain_smaller(&best, final_window_candidates(&best, &witness));
            let small = retain_smaller(&best, candidates_around_focuses(&best, &witness));
            let all = [last, small, retain_smaller(&best, candidates_until_witness(&best, &witness))].concat();
            return self.accept_first(all.len(), &|_, number| Some(all[number].clone())).is_some();
        }
        let small = retain_smaller(&best, candidates_around_focuses(&best, &witness));
        for variations in ROUNDS {
            for candidate in &small {
                let affordable = OPERATIONS_MAX / candidate.operations.len().max(1) as u64;
                self.variations = variations.min(affordable.max(1));
                if self.accept_first(1, &|_, _| Some(candidate.clone())).is_some() {
                    return true;
                }
            }
        }
        let large = retain_smaller(&best, candidates_until_witness(&best, &witness));
        self.variations = LARGE_VARIATIONS;
        large.iter().any(|candidate| self.accept_first(1, &|_, _| Some(candidate.clone())).is_some())
    }
}

/// Returns the distinct candidates that are smaller than `best`.
fn retain_smaller(best: &Plan, candidates: Vec<Plan>) -> Vec<Plan> {
    let size = |plan: &Plan| (plan.operations.len(), plan.faults.len());
    let mut smaller: Vec<Plan> = Vec::new();
    for candidate in candidates {
        let (operations, faults) = size(&candidate);
        let is_smaller = operations > 0 && operations <= best.operations.len() && faults <= best.faults.len();
        if is_smaller && size(&candidate) != size(best) && !smaller.contains(&candidate) {
            smaller.push(candidate);
        }
    }
    smaller
}

/// Returns candidates of growing size: the operations of each focus alone, then more operations on
/// its keys, then concurrent operations on any key.
fn candidates_around_focuses(plan: &Plan, witness: &Witness) -> Vec<Plan> {
    let mut candidates = Vec::new();
    type OperationFilter = fn(&Focus, usize, &PlannedOperation) -> bool;
    let choices: [OperationFilter; 7] = [
        |focus, position, _| focus.places.contains(&position),
        |focus, _, operation| is_near(focus, operation, 300),
        |focus, _, operation| is_near(focus, operation, 2_000),
        |focus, _, operation| is_near(focus, operation, u64::MAX),
        |focus, _, operation| is_concurrent(focus, operation, 10),
        |focus, _, operation| is_concurrent(focus, operation, 50),
        |focus, _, operation| is_concurrent(focus, operation, 200),
    ];
    for chosen in choices {
        for focus in &witness.focuses {
            for overlapping in [true, false] {
                let mut candidate = plan.clone();
                candidate.operations =
                    at_observed_times(plan, witness, |position, operation| chosen(focus, position, operation));
                candidate.faults.retain(|fault| {
                    let overlaps = fault.at_ms <= focus.until_ms && fault.until_ms() + 100 >= focus.from_ms;
                    if overlapping { overlaps } else { fault.at_ms <= focus.until_ms.max(witness.until_ms) }
                });
                candidates.push(without_lead_in(&candidate));
            }
        }
    }
    candidates
}

/// Whether the operation uses a key of the focus and starts between `before_ms` before the focus
/// and its end. Operations that the verdict does not name may still determine the stored value.
fn is_near(focus: &Focus, operation: &PlannedOperation, before_ms: u64) -> bool {
    let from_ms = focus.from_ms.saturating_sub(before_ms);
    focus.keys.contains(operation.action.key()) && (from_ms..=focus.until_ms).contains(&operation.at_ms)
}

/// Whether the operation starts during a focus operation or up to `before_ms` earlier. The key is
/// ignored, because the failure may depend on a node's load.
fn is_concurrent(focus: &Focus, operation: &PlannedOperation, before_ms: u64) -> bool {
    let is_within = |&(from_ms, until_ms): &(u64, u64)| {
        let from_ms = from_ms.saturating_sub(before_ms);
        (from_ms..=until_ms.min(from_ms + WINDOW_MAX_MS)).contains(&operation.at_ms)
    };
    focus.spans.iter().any(is_within)
}

/// Returns candidates that keep everything in a short window before the end of the first focus.
fn final_window_candidates(plan: &Plan, witness: &Witness) -> Vec<Plan> {
    let Some(focus) = witness.focuses.first() else { return Vec::new() };
    let candidates = WINDOWS_MS.map(|before_ms| {
        let window = focus.until_ms.saturating_sub(before_ms)..=focus.until_ms;
        let mut candidate = plan.clone();
        candidate.operations.retain(|operation| window.contains(&operation.at_ms));
        candidate.faults.retain(|fault| fault.at_ms <= *window.end() && fault.until_ms() >= *window.start());
        without_lead_in(&candidate)
    });
    candidates.into()
}

/// Returns larger candidates that end at the time of the witness.
fn candidates_until_witness(plan: &Plan, witness: &Witness) -> Vec<Plan> {
    let mut candidates = Vec::new();
    let until_ms = witness.until_ms;
    let drop_later_faults = |plan: &mut Plan| plan.faults.retain(|fault| fault.at_ms <= until_ms);
    if let Some(focus) = witness.focuses.first() {
        let mut candidate = plan.clone();
        let from_ms = focus.from_ms.saturating_sub(1_000);
        candidate.operations =
            at_observed_times(plan, witness, |_, operation| (from_ms..=focus.until_ms).contains(&operation.at_ms));
        drop_later_faults(&mut candidate);
        candidates.push(without_lead_in(&candidate));
    }
    for (keys, clients) in [(true, true), (true, false), (false, false)] {
        let mut candidate = plan.clone();
        candidate.operations.retain(|operation| {
            operation.at_ms <= until_ms
                && (!keys || witness.keys.is_empty() || witness.keys.contains(operation.action.key()))
                && (!clients || witness.clients.is_empty() || witness.clients.contains(&operation.client))
        });
        drop_later_faults(&mut candidate);
        candidates.push(candidate);
    }
    candidates
}

/// Returns the chosen operations among those that started, scheduled at their observed start times.
fn at_observed_times(
    plan: &Plan,
    witness: &Witness,
    chosen: impl Fn(usize, &PlannedOperation) -> bool,
) -> Vec<PlannedOperation> {
    let started = witness.started.iter().filter_map(|(&position, &at_ms)| {
        let operation = PlannedOperation { at_ms, ..plan.operations.get(position)?.clone() };
        chosen(position, &operation).then_some(operation)
    });
    started.collect()
}

/// Shortens the idle time before the plan's first event to at most `LEAD_IN_MS`.
fn without_lead_in(plan: &Plan) -> Plan {
    if plan.operations.is_empty() {
        return plan.clone();
    }
    let mut gaps = gaps(plan);
    if let Some(first) = gaps.first_mut() {
        *first = (*first).min(LEAD_IN_MS);
        return with_gaps(plan, &gaps);
    }
    with_fitting_phases(plan.clone())
}
