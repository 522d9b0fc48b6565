//! Checks each object of a history for linearizability, and combines the results into a verdict.
//!
//! Linearizability is local (Herlihy and Wing 1990), so each key is checked separately. The state
//! of a key is an *object*, and its operations are *calls*. Two fast *shortcuts* run first. One
//! uses the order of the writes, if version numbers or the reads of a list reveal it. The other
//! uses timing to identify the write that each read observed. The general search runs only if
//! neither decides the key.
//!
//! An *observation* is a read that started after some change had completed. A history without
//! observations is no evidence, so its verdict is `unknown`. Two calls are *tied* if one starts at
//! the instant at which the previous call of the same client ended.

use std::convert::Infallible;

use crate::verdict::figure::Figure;
use crate::verdict::kind::Kind;
use hearsay_support::parallel;

use super::counterexample::{Borrowed, Core, Why, core};
use super::explanation::{Describe, explain_core, named};
use super::frontier::{Called, Effect, Ended, Limits, SequentialModel};
use super::objects::{Calls, Elements, Object, Objects, describe_register_op, describer, object_of_key};
use super::shortcuts::beam;
use super::shortcuts::known_order::Decided;
use super::shortcuts::two_atomic::{Access, TimingResult, check_last_two};
use super::shortcuts::versioned::{self, Register};
use super::shortcuts::{appends, duplicate_writes};
use super::specs::append::{AppendCall, AppendModel};
use super::specs::register::{CasRegister, LastVersions, RegisterCall};
use super::tied_times::{TiedCalls, TiedResult, linearize_with_ties};
use crate::verdict::budget::{Budget, step_limit_reached, time_limit_reached};
use crate::verdict::combine::Vacuous;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::{Inconclusive, Reason, no_real_time};
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::by_key::KeyHistory;
use hearsay_history::empty_reads::INITIAL_ZERO_ASSUMPTION;
use hearsay_history::registers::Registers;
use hearsay_history::util::text::{self, counted};

/// The maximum number of register values for which minimization tries every value as the starting
/// state.
const ANY_STATE_MAX: u32 = 64;
/// The maximum number of calls for which a search is run only to explain a known violation.
const EXPLAINED_CALLS_MAX: usize = 64;
/// The step limit of that explanatory search.
const EXPLAINED_STEPS_MAX: u64 = 2_000_000;

/// The result of checking one object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ObjectResult {
    Holds,
    Violated {
        /// The index of the call whose result is impossible.
        failed: usize,
        /// The counterexample.
        core: Core,
    },
    Unknown(Inconclusive),
}

/// Checks one object, which starts in any of the `initial` states. `all_states` lists every
/// possible state if there are few; it is used to minimize a counterexample.
pub(crate) fn check_object<M: SequentialModel>(
    model: &M,
    initial: &[M::State],
    all_states: Option<&[M::State]>,
    calls: &[Called<M::Call>],
    tied_calls: Option<&TiedCalls>,
    budget: &Budget,
) -> ObjectResult
where
    M::Call: Clone,
{
    match linearize_with_ties(model, initial, calls, tied_calls, Limits { budget }) {
        TiedResult::Ended(Ended::Linearizable) => ObjectResult::Holds,
        TiedResult::Ended(Ended::Impossible(failed)) => {
            ObjectResult::Violated { failed, core: core(model, initial, all_states, calls, failed, budget) }
        }
        TiedResult::Ended(Ended::Unknown(why)) => ObjectResult::Unknown(why),
        TiedResult::Impossible { failed, core } => ObjectResult::Violated { failed, core },
    }
}

/// Checks a history of compare-and-set registers or appendable values, key by key.
///
/// # Errors
/// Returns an error if the history contains other kinds of operations or values.
pub(crate) fn check_history(checker: &str, history: &History<'_>, options: &CheckOptions) -> Result<Verdict, String> {
    let objects = Objects::of(history)?;
    let mut verdict = Verdict::new(checker);
    verdict.assumptions.push("The records are in real-time order.".to_owned());
    if !history.has_real_time() {
        objects.keys.iter().try_for_each(|key| objects.build(key).map(drop))?;
        return Ok(verdict.inconclusive(no_real_time()));
    }
    let reports = check_each(&objects.keys, options, objects.has_varying_versions(), |key| objects.build(key))?;
    Ok(conclude_linearizability(reports, &describer(history), verdict))
}

/// Checks some keys of plain registers by a search.
pub(crate) fn check_keys(
    checker: &str,
    registers: &Registers,
    keys: &[&KeyHistory<'_>],
    options: &CheckOptions,
) -> Verdict {
    let Ok(reports) = check_each(keys, options, false, |key| Ok::<_, Infallible>(object_of_key(registers, key)));
    let mut verdict = Verdict::new(checker);
    verdict.assume_one_clock(options);
    conclude_linearizability(reports, &|number| describe_register_op(registers, number), verdict)
}

/// Returns true if the search finds a linearization of a key.
pub(crate) fn is_linearizable(registers: &Registers, key: &KeyHistory<'_>, budget: &Budget) -> bool {
    let Calls::Register { calls, tied_calls, .. } = object_of_key(registers, key).calls else { return false };
    let found = linearize_with_ties(&CasRegister, &[0], &calls, tied_calls.as_ref(), Limits { budget });
    matches!(found, TiedResult::Ended(Ended::Linearizable))
}

/// Evidence counts from keys that were already checked by another algorithm.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PriorCounts {
    pub(crate) keys: u64,
    pub(crate) operations: u64,
    /// The number of operations that observed the state after a change.
    pub(crate) observations: u64,
}

/// Checks that every read returns one of the last two versions. `before` counts other keys that are
/// already known to satisfy this.
pub(crate) fn check_two_atomic(
    checker: &str,
    registers: &Registers,
    keys: &[KeyHistory<'_>],
    options: &CheckOptions,
    before: PriorCounts,
) -> Verdict {
    let objects = parallel::map(keys, options.threads, |key| object_of_key(registers, key));
    let describe = |number| describe_register_op(registers, number);
    let mut verdict = Verdict::new(checker);
    verdict.assume_one_clock(options);
    check_objects(&objects, &describe, verdict, options, Kind::NotTwoAtomic, before, |object| match &object.calls {
        Calls::Register { calls, tied_calls, .. } => {
            let outcome = check_register_two_atomic(calls, tied_calls.as_ref(), &options.budget);
            (outcome, count_observations(&CasRegister, calls), None)
        }
        Calls::Text { .. } => {
            (ObjectResult::Unknown(Inconclusive::new(Reason::NotApplicable, "The key is not a register.")), 0, None)
        }
    })
}

/// Checks one register for 2-atomicity with the zone algorithm, and falls back to the search.
fn check_register_two_atomic(
    calls: &[Called<RegisterCall>],
    tied_calls: Option<&TiedCalls>,
    budget: &Budget,
) -> ObjectResult {
    let two = LastVersions { versions: 2 };
    let by_search = |calls: &[Called<RegisterCall>], budget: &Budget| {
        check_object(&two, &[vec![0]], None, calls, tied_calls, budget)
    };

    if calls.len() as u64 > budget.steps_max {
        return ObjectResult::Unknown(step_limit_reached(budget));
    }
    if budget.is_over() {
        return ObjectResult::Unknown(time_limit_reached());
    }

    let accesses: Vec<Access> = calls.iter().map(access).collect();
    match check_last_two(&accesses) {
        TimingResult::Valid => match tied_calls {
            None => ObjectResult::Holds,
            // Separating tied calls can over-constrain the order, so only a positive result counts.
            Some(tied_calls) if check_last_two(&tied_calls.separate_accesses(&accesses)) == TimingResult::Valid => {
                ObjectResult::Holds
            }
            Some(_) => by_search(calls, budget),
        },
        TimingResult::Violated(chosen) => {
            // The search gives the best explanation, but it can be slow, so it gets a small budget.
            let short = Budget { steps_max: budget.steps_max.min(EXPLAINED_STEPS_MAX), ..budget.clone() };
            if calls.len() <= EXPLAINED_CALLS_MAX
                && let violated @ ObjectResult::Violated { .. } = by_search(calls, &short)
            {
                return violated;
            }

            let subset: Vec<Called<RegisterCall>> = chosen.iter().map(|at| calls[*at].clone()).collect();
            if let ObjectResult::Violated { failed, core } = check_object(&two, &[vec![0]], None, &subset, None, &short)
            {
                let positions = |all: Vec<usize>| all.into_iter().map(|at| chosen[at]).collect();
                let core = Core { needed: positions(core.needed), others: positions(core.others), ..core };
                return ObjectResult::Violated { failed: chosen[failed], core };
            }

            let failed = chosen.iter().copied().max_by_key(|at| (calls[*at].ended.unwrap_or(0), *at));
            let core = Core { needed: chosen, ..Core::default() };
            ObjectResult::Violated { failed: failed.expect("a non-linearizable history is nonempty"), core }
        }
        TimingResult::Ambiguous => {
            // A linearizable register is also 2-atomic.
            let linearized = linearize_with_ties(&CasRegister, &[0], calls, tied_calls, Limits { budget });
            if matches!(linearized, TiedResult::Ended(Ended::Linearizable)) {
                return ObjectResult::Holds;
            }
            by_search(calls, budget)
        }
    }
}

/// Converts a read or write to an `Access`. The caller has ruled out compare-and-set.
fn access(call: &Called<RegisterCall>) -> Access {
    let (is_read, value) = match call.call {
        RegisterCall::Read(value) => (true, value),
        RegisterCall::Write(value) | RegisterCall::CompareAndSet(_, value) => (false, value),
    };
    Access { value: Some(u64::from(value)).filter(|value| *value > 0), is_read, began: call.began, ended: call.ended }
}

/// The result of checking one key for linearizability.
struct KeyReport {
    report: ObjectReport,
    method: Method,
    operations: u64,
    /// The object, unless it holds and so needs no explanation.
    object: Option<Object>,
}

/// Builds the object of each key and checks it for linearizability, in parallel.
fn check_each<K: Sync, E: Send>(
    keys: &[K],
    options: &CheckOptions,
    has_varying_versions: bool,
    build: impl Fn(&K) -> Result<Object, E> + Sync,
) -> Result<Vec<KeyReport>, E> {
    let check = |object: Object, budget: &Budget| {
        let (report, method) = match &object.calls {
            Calls::Register { .. } => check_register(&object.calls, has_varying_versions, budget),
            Calls::Text { calls, elements } => check_text(calls, elements, budget),
        };
        let operations = object.operations.len() as u64;
        KeyReport { object: (report.0 != ObjectResult::Holds).then_some(object), report, method, operations }
    };

    // Keys that are checked in parallel share the memory budget. A key that exceeds its share is
    // checked again alone with the full budget, so the verdict does not depend on the number of
    // threads.
    let parallelism = options.threads.clamp(1, keys.len().max(1) as u64);
    let part = Budget { memory_bytes_max: options.budget.memory_bytes_max / parallelism, ..options.budget.clone() };
    let reports = parallel::map(keys, options.threads, |key| Ok(check(build(key)?, &part)));
    let mut reports = reports.into_iter().collect::<Result<Vec<_>, E>>()?;
    for key in &mut reports {
        if parallelism > 1
            && matches!(&key.report.0, ObjectResult::Unknown(why) if why.reason == Reason::Memory)
            && let Some(object) = key.object.take()
        {
            *key = check(object, &options.budget);
        }
    }
    Ok(reports)
}

/// Completes `verdict` with the results of all keys.
fn conclude_linearizability(reports: Vec<KeyReport>, describe: Describe<'_>, mut verdict: Verdict) -> Verdict {
    let mut method_counts = [0_u64; 3];
    let mut held = PriorCounts::default();
    let mut objects = Vec::new();
    let mut results = Vec::new();
    for KeyReport { report, method, operations, object } in reports {
        method_counts[method as usize] += 1;
        if let Some(object) = object {
            objects.push(object);
            results.push(report);
            continue;
        }
        let (_, observations, assumption) = report;
        held.keys += 1;
        held.operations += operations;
        held.observations += observations;
        if let Some(assumption) = assumption {
            verdict.assume(assumption);
        }
    }

    let mut verdict = conclude(&objects, describe, results, verdict, Kind::NotLinearizable, held);
    for (name, count) in ["keys_by_version", "keys_by_time", "keys_by_search"].into_iter().zip(method_counts) {
        verdict.count(name, count);
    }
    if verdict.judgement == Judgement::Holds {
        verdict.explanation.extend(describe_methods(method_counts));
    }
    verdict
}

/// The algorithm that decided a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Method {
    /// Version numbers or the reads of a list revealed the order of the writes.
    Versions,
    /// Timing identified the write that each read observed.
    Time,
    /// The general search was needed.
    Search,
}

/// Returns a sentence that states how many keys each algorithm decided.
fn describe_methods([by_version, by_time, by_search]: [u64; 3]) -> Option<String> {
    let method = [
        (by_version, "from the versions or reads that show the order of the writes"),
        (by_time, "from the timing, which identifies the write that each read observed"),
        (by_search, "by a search of the possible orders"),
    ];
    let method: Vec<&(u64, &str)> = method.iter().filter(|(count, _)| *count > 0).collect();
    match method[..] {
        [] => None,
        [(_, method)] => Some(format!("The verdict was reached {method}.")),
        _ => {
            let parts: Vec<String> =
                method.iter().map(|(count, method)| format!("{} {method}", counted(*count, "key"))).collect();
            Some(format!("The verdict was reached for {}.", text::listed(&parts)))
        }
    }
}

/// Checks a string or list, using the append order that its reads reveal if possible and the search
/// otherwise.
fn check_text(calls: &[Called<AppendCall>], elements: &Elements, budget: &Budget) -> (ObjectReport, Method) {
    let evidence = count_observations(&AppendModel, calls);
    match appends::decide(calls, &|part| elements.show(part), budget) {
        Decided::Holds => return ((ObjectResult::Holds, evidence, None), Method::Versions),
        Decided::Violated { failed, core } => {
            return ((ObjectResult::Violated { failed, core }, evidence, None), Method::Versions);
        }
        Decided::Open | Decided::Contradictory => {}
    }
    // Calls that start after the last read were never observed, so they need no order.
    let reads = calls.iter().filter(|call| matches!(call.call, AppendCall::Get(_)));
    let last = reads.filter_map(|call| call.ended).max().unwrap_or(0);
    let seen = calls.iter().take_while(|call| call.began <= last).map(|call| Called {
        call: &call.call,
        began: call.began,
        ended: call.ended.filter(|ended| *ended <= last),
        optional: call.optional,
    });
    let seen: Vec<Called<&AppendCall>> = seen.collect();
    let outcome = check_object(&Borrowed::new(&AppendModel), &["".into()], None, &seen, None, budget);
    ((outcome, evidence, None), Method::Search)
}

/// The result for one object, its number of observations, and the assumption it needed, if any.
pub(crate) type ObjectReport = (ObjectResult, u64, Option<&'static str>);

/// Runs `check` on every object in parallel and completes `verdict`. `kind` is the default kind of
/// violation.
pub(crate) fn check_objects<C: Sync>(
    objects: &[Object<C>],
    describe: Describe<'_>,
    verdict: Verdict,
    options: &CheckOptions,
    kind: Kind,
    before: PriorCounts,
    check: impl Fn(&Object<C>) -> ObjectReport + Sync,
) -> Verdict {
    conclude(objects, describe, parallel::map(objects, options.threads, check), verdict, kind, before)
}

/// Combines the results of all objects into a verdict. The smallest counterexample is explained.
fn conclude<C>(
    objects: &[Object<C>],
    describe: Describe<'_>,
    results: Vec<ObjectReport>,
    mut verdict: Verdict,
    kind: Kind,
    before: PriorCounts,
) -> Verdict {
    let PriorCounts { mut keys, mut operations, mut observations } = before;
    keys += objects.len() as u64;
    // The verdict of each object that does not hold, with the size of its counterexample.
    let mut parts = Vec::new();
    for (object, (outcome, evidence, assumption)) in objects.iter().zip(results) {
        operations += object.operations.len() as u64;
        observations += evidence;
        if let Some(assumption) = assumption {
            verdict.assume(assumption);
        }
        match outcome {
            ObjectResult::Holds => {}
            ObjectResult::Unknown(Inconclusive { reason, message }) => {
                let key = object.key.as_ref().map_or_else(String::new, |key| format!("Key {key}: "));
                parts.push((0, Verdict::new(&verdict.checker).unknown(reason, key + &message)));
            }
            ObjectResult::Violated { failed, core } => {
                let mut violated =
                    Verdict { judgement: Judgement::Violated, violations: 1, ..Verdict::new(&verdict.checker) };
                violated.found(core.why.as_ref().map_or(kind, |why| why.kind), 1);
                violated.explanation = explain_core(object, describe, failed, &core);
                for at in named(&core, failed) {
                    violated.involve(object.operations[at].index);
                }
                parts.push((core.needed.len(), violated));
            }
        }
    }

    verdict.count("keys_judged", keys);
    verdict.count("operations_judged", operations);
    verdict.count(Figure::ReadsJudged, observations);
    if !parts.is_empty() {
        parts.sort_by_key(|(size, _)| *size);
        let others = Verdict { judgement: Judgement::Holds, ..verdict };
        return Verdict::combine(parts.into_iter().map(|(_, part)| part).chain([others]).collect(), Vacuous::Undecided);
    }
    if observations == 0 {
        let reason = format!(
            "No operation could have returned anything else: the history has {}, and none observed a key after it changed.",
            counted(operations, "operation")
        );
        return verdict.unknown(Reason::NothingToJudge, reason);
    }

    let sentence = format!(
        "Checked {} on {}; {observations} observed a key after it changed. One order explains every result.",
        counted(operations, "operation"),
        counted(keys, "key"),
    );
    verdict.because(Judgement::Holds, sentence)
}

const CONTRADICTORY_VERSIONS: &str = "The values are linearizable, but most of their versions are repeated or \
    contradict them. If the field does not order the writes of a key, pass `--assume versions=ignored`.";

/// Checks a register by versions, then by timing, then by search.
///
/// A register starts as nil. Many systems start at 0 instead, so 0 is tried next if the history allows it.
fn check_register(register: &Calls, has_varying_versions: bool, budget: &Budget) -> (ObjectReport, Method) {
    let Calls::Register { calls, values, zero, tied_calls, versions } = register else {
        unreachable!("the object is a register")
    };
    let tied_calls = tied_calls.as_ref();
    let evidence = count_observations(&CasRegister, calls) + count_observing_cas(calls);
    let zero = *zero;
    let assumed = |initial: u32| (initial > 0).then_some(INITIAL_ZERO_ASSUMPTION);

    let initial_values = std::iter::once(0).chain(zero);
    for initial in initial_values.clone() {
        match versioned::decide(Register { calls, versions, initial, has_varying_versions }) {
            Decided::Holds => return ((ObjectResult::Holds, evidence, assumed(initial)), Method::Versions),
            Decided::Violated { failed, core } => {
                return ((ObjectResult::Violated { failed, core }, evidence, None), Method::Versions);
            }
            Decided::Open => {}
            Decided::Contradictory => {
                let plain = Calls::Register {
                    calls: calls.clone(),
                    values: *values,
                    zero,
                    tied_calls: tied_calls.cloned(),
                    versions: Vec::new(),
                };
                let ((result, evidence, assumed), method) = check_register(&plain, false, budget);
                let doubt = ObjectResult::Unknown(Inconclusive::new(Reason::Ambiguous, CONTRADICTORY_VERSIONS));
                return (
                    (if matches!(result, ObjectResult::Holds) { doubt } else { result }, evidence, assumed),
                    method,
                );
            }
        }
    }

    let by_time = |initial: u32| by_time(calls, tied_calls, initial);
    // The initial value and the calls of a violation. It is kept only if timing rules out every
    // possible initial value.
    let mut broken = None;
    for initial in initial_values.clone() {
        match by_time(initial) {
            TimingResult::Valid => return ((ObjectResult::Holds, evidence, assumed(initial)), Method::Time),
            TimingResult::Violated(found) => broken = Some((initial, found)),
            TimingResult::Ambiguous => {
                broken = None;
                break;
            }
        }
    }

    let all_states: Option<Vec<u32>> = (*values <= ANY_STATE_MAX).then(|| (0..*values).collect());
    if let Some((initial, found)) = broken {
        return (
            (
                explain_timing_violation(calls, initial, all_states.as_deref(), &found, budget),
                evidence,
                assumed(initial),
            ),
            Method::Time,
        );
    }

    // Separating tied calls can over-constrain the order, which cannot cause a wrong pass.
    let separated = tied_calls.map(|tied_calls| tied_calls.separated_calls(calls));
    for initial in initial_values {
        if beam::finds_order(separated.as_ref().unwrap_or(calls), *values, initial, budget) {
            return ((ObjectResult::Holds, evidence, assumed(initial)), Method::Search);
        }
    }

    let result = match linearize_with_ties(&CasRegister, &[0], calls, tied_calls, Limits { budget }) {
        TiedResult::Ended(Ended::Linearizable) => (ObjectResult::Holds, evidence, None),
        TiedResult::Ended(Ended::Unknown(why)) => (ObjectResult::Unknown(why), evidence, None),
        TiedResult::Impossible { failed, core } if zero.is_none() => {
            (ObjectResult::Violated { failed, core }, evidence, None)
        }
        TiedResult::Ended(Ended::Impossible(failed)) if zero.is_none() => {
            let core = core(&CasRegister, &[0], all_states.as_deref(), calls, failed, budget);
            (ObjectResult::Violated { failed, core }, evidence, None)
        }
        TiedResult::Ended(Ended::Impossible(_)) | TiedResult::Impossible { .. } => {
            let initial = zero.unwrap_or(0);
            let outcome = check_object(&CasRegister, &[initial], all_states.as_deref(), calls, tied_calls, budget);
            (outcome, evidence, assumed(initial))
        }
    };
    (result, Method::Search)
}

/// Decides a register from the timing of its calls alone, if possible.
fn by_time(calls: &[Called<RegisterCall>], tied_calls: Option<&TiedCalls>, initial: u32) -> TimingResult {
    let is_plain =
        |call: &Called<RegisterCall>| !matches!(call.call, RegisterCall::CompareAndSet(..)) && !call.optional;
    if !calls.iter().all(is_plain) {
        return TimingResult::Ambiguous;
    }
    let accesses: Vec<Access> = calls.iter().map(access).collect();
    let initial = Some(u64::from(initial)).filter(|value| *value > 0);
    match (duplicate_writes::decide(&accesses, initial), tied_calls) {
        // Separating tied calls can over-constrain the order, so only a positive result counts.
        (TimingResult::Valid, Some(tied_calls))
            if duplicate_writes::decide(&tied_calls.separate_accesses(&accesses), initial) != TimingResult::Valid =>
        {
            TimingResult::Ambiguous
        }
        (timing, _) => timing,
    }
}

/// Explains a violation that the timing of the `found` calls proves. Prefers the minimized
/// counterexample of the search if that finishes within its budget.
fn explain_timing_violation(
    calls: &[Called<RegisterCall>],
    initial: u32,
    all_states: Option<&[u32]>,
    found: &[usize],
    budget: &Budget,
) -> ObjectResult {
    let completed = found.iter().copied().filter(|at| calls[*at].ended.is_some());
    let failed = completed.max_by_key(|at| (calls[*at].ended, *at)).expect("a conflicting call has completed");
    let minimized = core(&CasRegister, &[initial], all_states, calls, failed, budget);
    if !minimized.is_cut_short || found.len() < 2 {
        return ObjectResult::Violated { failed, core: minimized };
    }
    let why = Why {
        kind: Kind::NotLinearizable,
        sentence: "These operations involve two writes. Each write took effect before the last operation on the other \
             write started, so neither write can be the older one."
            .to_owned(),
    };
    ObjectResult::Violated { failed, core: Core { needed: found.to_vec(), why: Some(why), ..Core::default() } }
}

/// Counts the completed observing calls that started after some change had completed.
pub(super) fn count_observations<M: SequentialModel>(model: &M, calls: &[Called<M::Call>]) -> u64 {
    let changes = calls.iter().filter(|call| model.effect(&call.call) != Effect::Observes);
    let Some(first) = changes.filter_map(|call| call.ended).min() else { return 0 };
    let sees = |call: &&Called<M::Call>| model.effect(&call.call) == Effect::Observes && call.ended.is_some();
    calls.iter().filter(sees).filter(|call| call.began > first).count() as u64
}

/// Counts the successful compare-and-sets that started after some change had completed. Like reads,
/// they observed the state.
fn count_observing_cas(calls: &[Called<RegisterCall>]) -> u64 {
    let Some(first) =
        calls.iter().filter(|call| !matches!(call.call, RegisterCall::Read(_))).filter_map(|call| call.ended).min()
    else {
        return 0;
    };
    let compared =
        |call: &&Called<RegisterCall>| matches!(call.call, RegisterCall::CompareAndSet(..)) && call.ended.is_some();
    calls.iter().filter(compared).filter(|call| call.began > first).count() as u64
}
