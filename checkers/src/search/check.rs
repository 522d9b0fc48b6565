//! From objects to verdicts.

use std::collections::BTreeMap;

use hearsay_support::parallel;

use super::counterexample::{Borrowed, Core, Why, core};
use super::explanation::{explain_core, named};
use super::frontier::{Called, Effect, Ended, Limits, SequentialModel};
use super::objects::{Calls, Elements, Object, objects, objects_of_history};
use super::shortcuts::known_order::Decided;
use super::shortcuts::two_atomic::{Access, Fit, fit_last_two};
use super::shortcuts::versioned::{self, Register};
use super::shortcuts::{appends, duplicate_writes};
use super::specs::append::{AppendCall, AppendModel};
use super::specs::register::{CasRegister, LastVersions, RegisterCall};
use super::tied_times::{Touched, Touching, linearize_touching};
use crate::history::event::History;
use crate::history::recording::Recording;
use crate::history::recording::datum::Datum;
use crate::history::registers::from_recording::INITIAL_ZERO_ASSUMPTION;
use crate::util::text::{self, counted};
use crate::verdict::budget::{Budget, step_limit_reached, time_limit_reached};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::{Inconclusive, Reason};
use crate::verdict::{Judgement, Verdict};

/// States that are few enough to begin from any of them.
const ANY_STATE_MAX: usize = 64;
/// Calls of which a search tells why they have no order.
const EXPLAINED_CALLS_MAX: usize = 64;
/// Its steps.
const EXPLAINED_STEPS_MAX: u64 = 2_000_000;

/// What was found about one object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ObjectResult {
    Holds,
    Violated {
        /// Position of the call that can't have ended as it did.
        failed: usize,
        core: Core,
    },
    Unknown(Inconclusive),
}

/// Judges one object from any of the states in `initial`; `any` are all the states that there can be, if they are few.
pub(crate) fn check_object<M: SequentialModel>(
    model: &M,
    initial: &[M::State],
    any: Option<&[M::State]>,
    calls: &[Called<M::Call>],
    touching: Option<&Touching>,
    budget: &Budget,
) -> ObjectResult
where
    M::Call: Clone,
{
    match linearize_touching(model, initial, calls, touching, Limits { budget }) {
        Touched::Ended(Ended::Linearizable) => ObjectResult::Holds,
        Touched::Ended(Ended::Impossible(failed)) => {
            ObjectResult::Violated { failed, core: core(model, initial, any, calls, failed, budget) }
        }
        Touched::Ended(Ended::Unknown(why)) => ObjectResult::Unknown(why),
        Touched::Impossible { failed, core } => ObjectResult::Violated { failed, core },
    }
}

/// Judges a recording of registers with compare-and-set, or of texts, key by key.
///
/// # Errors
/// It is no such recording: why.
pub(crate) fn check_recording(checker: &str, recording: &Recording, options: &CheckOptions) -> Result<Verdict, String> {
    let objects = objects(recording)?;
    let mut verdict = Verdict::new(checker);
    verdict.assumptions.push("The records are in real-time order.".to_owned());
    if recording.no_real_time {
        return Ok(
            verdict.unknown(Reason::NoRealTime, "The history has no real-time order, which this model requires.")
        );
    }
    Ok(judge_objects(&objects, options, verdict))
}

/// Judges the keys of a history whose values are not unique, and adds what is found to the verdict on all other keys.
pub(crate) fn check_duplicate_writes(history: &History, options: &CheckOptions, others: Verdict) -> Verdict {
    let objects = objects_of_history(history);
    let mut verdict = Verdict::new(&others.checker);
    verdict.assume_one_clock(options);
    let mut verdict = judge_objects(&objects, options, verdict);
    if verdict.judgement == Judgement::Holds && others.judgement == Judgement::Holds {
        verdict.explanation.extend(others.explanation);
    }
    verdict.add_evidence(others.evidence);
    verdict
}

/// Orders the operations on keys whose versions show no violation. What contradicts the verdict on them, or can't be found
/// out, replaces it; the evidence stays.
pub(crate) fn confirm_by_search(history: &History, options: &CheckOptions, verdict: Verdict) -> Verdict {
    let objects = objects_of_history(history);
    let begun = Verdict { assumptions: verdict.assumptions.clone(), ..Verdict::new(&verdict.checker) };
    let found = judge_objects(&objects, options, begun);
    match found.judgement {
        Judgement::Violated => {
            let mut found = Verdict { evidence: BTreeMap::new(), ..found };
            found.add_evidence(verdict.evidence);
            found
        }
        // That nothing was seen after a change says nothing about the order.
        Judgement::Unknown if found.reason() != Some(Reason::NothingToJudge) => {
            let reason = found.reason().expect("what is unknown says why");
            Verdict { explanation: Vec::new(), ..verdict }.unknown(reason, found.explanation.join(" "))
        }
        Judgement::Unknown | Judgement::Holds => verdict,
    }
}

/// Whether the operations on the one key of this history are known to fit one order.
pub(crate) fn is_linearizable(of_key: &History, budget: &Budget) -> bool {
    objects_of_history(of_key).iter().all(|object| match &object.calls {
        Calls::Register { calls, touching, .. } => {
            let found = linearize_touching(&CasRegister, &[0], calls, touching.as_ref(), Limits { budget });
            matches!(found, Touched::Ended(Ended::Linearizable))
        }
        Calls::Text { .. } => false,
    })
}

/// What was found about keys that were judged before.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PriorCounts {
    pub(crate) keys: u64,
    pub(crate) operations: u64,
    /// Operations that saw what was there after a change.
    pub(crate) observations: u64,
}

/// Judges whether each read of a history may be of one of the last two versions. Of the keys that are counted in `before`
/// that is known.
pub(crate) fn check_two_atomic(
    checker: &str,
    history: &History,
    options: &CheckOptions,
    before: PriorCounts,
) -> Verdict {
    let objects = objects_of_history(history);
    let mut verdict = Verdict::new(checker);
    verdict.assume_one_clock(options);
    check_objects(&objects, verdict, options, "not-2-atomic", before, |object| match &object.calls {
        Calls::Register { calls, touching, .. } => {
            let judged = judge_last_two_of(calls, touching.as_ref(), &options.budget);
            (judged, count_observations(&CasRegister, calls), None)
        }
        Calls::Text { .. } => {
            (ObjectResult::Unknown(Inconclusive::new(Reason::NotApplicable, "The key is not a register.")), 0, None)
        }
    })
}

fn judge_last_two_of(calls: &[Called<RegisterCall>], touching: Option<&Touching>, budget: &Budget) -> ObjectResult {
    let two = LastVersions { versions: 2 };
    let by_search =
        |calls: &[Called<RegisterCall>], budget: &Budget| check_object(&two, &[vec![0]], None, calls, touching, budget);
    if calls.len() as u64 > budget.steps_max {
        return ObjectResult::Unknown(step_limit_reached(budget));
    }
    if budget.is_over() {
        return ObjectResult::Unknown(time_limit_reached());
    }
    let accesses: Vec<Access> = calls.iter().map(access).collect();
    match fit_last_two(&accesses) {
        Fit::Fits => match touching {
            None => ObjectResult::Holds,
            // Such calls put apart may be ordered too much: an order of them is one, and none says nothing.
            Some(touching) if fit_last_two(&touching.put_apart(&accesses)) == Fit::Fits => ObjectResult::Holds,
            Some(_) => by_search(calls, budget),
        },
        Fit::Breaks(chosen) => {
            // The search tells it best, and may take long where the zones do not.
            let short = Budget { steps_max: budget.steps_max.min(EXPLAINED_STEPS_MAX), ..budget.clone() };
            if calls.len() <= EXPLAINED_CALLS_MAX
                && let violated @ ObjectResult::Violated { .. } = by_search(calls, &short)
            {
                return violated;
            }
            let of_them: Vec<Called<RegisterCall>> = chosen.iter().map(|at| calls[*at].clone()).collect();
            if let ObjectResult::Violated { failed, core } =
                check_object(&two, &[vec![0]], None, &of_them, None, &short)
            {
                let positions = |all: Vec<usize>| all.into_iter().map(|at| chosen[at]).collect();
                let core = Core { needed: positions(core.needed), others: positions(core.others), ..core };
                return ObjectResult::Violated { failed: chosen[failed], core };
            }
            let failed = chosen.iter().copied().max_by_key(|at| (calls[*at].ended.unwrap_or(0), *at));
            let core = Core { needed: chosen, ..Core::default() };
            ObjectResult::Violated { failed: failed.expect("what has no order is not nothing"), core }
        }
        Fit::Unsure => {
            // What one version explains, two do.
            let one = linearize_touching(&CasRegister, &[0], calls, touching, Limits { budget });
            if matches!(one, Touched::Ended(Ended::Linearizable)) {
                return ObjectResult::Holds;
            }
            by_search(calls, budget)
        }
    }
}

/// A call of a history, where nothing is compared and set.
fn access(call: &Called<RegisterCall>) -> Access {
    let (is_read, value) = match call.call {
        RegisterCall::Read(value) => (true, value),
        RegisterCall::Write(value) | RegisterCall::CompareAndSet(_, value) => (false, value),
    };
    Access { value: Some(u64::from(value)).filter(|value| *value > 0), is_read, began: call.began, ended: call.ended }
}

fn judge_objects(objects: &[Object], options: &CheckOptions, verdict: Verdict) -> Verdict {
    let saw_nil = |call: &Called<RegisterCall>| call.call == RegisterCall::Read(0);
    let any_nil = objects.iter().any(|object| match &object.calls {
        Calls::Register { calls, .. } => calls.iter().any(saw_nil),
        Calls::Text { .. } => false,
    });
    let judge = |object: &Object, budget: &Budget| match &object.calls {
        Calls::Register { .. } => judge_register(&object.calls, any_nil, budget),
        Calls::Text { calls, elements } => judge_text(calls, elements, budget),
    };
    // Keys judged side by side share the memory. One that needs more than its part has all of it afterwards, alone: so the
    // verdict does not depend on how many there are.
    let side_by_side = options.threads.clamp(1, objects.len().max(1) as u64);
    let part = Budget { memory_bytes_max: options.budget.memory_bytes_max / side_by_side, ..options.budget.clone() };
    let mut results = parallel::map(objects, options.threads, |object| judge(object, &part));
    for (object, result) in objects.iter().zip(&mut results).filter(|_| side_by_side > 1) {
        if matches!(&result.0.0, ObjectResult::Unknown(why) if why.reason == Reason::Memory) {
            *result = judge(object, &options.budget);
        }
    }
    let mut by = [0_u64; 3];
    results.iter().for_each(|(_, how)| by[*how as usize] += 1);
    let results = results.into_iter().map(|(result, _)| result).collect();
    let mut verdict = conclude(objects, results, verdict, "not-linearizable", PriorCounts::default());
    for (name, count) in ["keys_by_version", "keys_by_time", "keys_by_search"].into_iter().zip(by) {
        verdict.count(name, count);
    }
    if verdict.judgement == Judgement::Holds {
        verdict.explanation.extend(tell_how(by));
    }
    verdict
}

/// How the order of the operations on a key was found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum How {
    Versions,
    Time,
    Search,
}

/// Says how keys were decided.
fn tell_how([by_version, by_time, by_search]: [u64; 3]) -> Option<String> {
    let how = [
        (by_version, "from the versions or reads that show the order of the writes"),
        (by_time, "from the timing, which identifies the write that each read observed"),
        (by_search, "by a search of the possible orders"),
    ];
    let how: Vec<&(u64, &str)> = how.iter().filter(|(count, _)| *count > 0).collect();
    match how[..] {
        [] => None,
        [(_, how)] => Some(format!("The verdict was reached {how}.")),
        _ => {
            let parts: Vec<String> =
                how.iter().map(|(count, how)| format!("{} {how}", counted(*count, "key"))).collect();
            Some(format!("The verdict was reached for {}.", text::listed(&parts)))
        }
    }
}

/// Judges a text or a list: by what its reads show of the order, else by the search.
fn judge_text(calls: &[Called<AppendCall>], elements: &Elements, budget: &Budget) -> (OfObject, How) {
    let evidence = count_observations(&AppendModel, calls);
    match appends::decide(calls, &|part| elements.show(part), budget) {
        Decided::Holds => return ((ObjectResult::Holds, evidence, None), How::Versions),
        Decided::Violated { failed, core } => {
            return ((ObjectResult::Violated { failed, core }, evidence, None), How::Versions);
        }
        Decided::Open => {}
    }
    // Nobody saw what came after the last read: it need not be put in order.
    let reads = calls.iter().filter(|call| matches!(call.call, AppendCall::Get(_)));
    let last = reads.filter_map(|call| call.ended).max().unwrap_or(0);
    let seen = calls.iter().take_while(|call| call.began <= last).map(|call| Called {
        call: &call.call,
        began: call.began,
        ended: call.ended.filter(|ended| *ended <= last),
        optional: call.optional,
    });
    let seen: Vec<Called<&AppendCall>> = seen.collect();
    let judged = check_object(&Borrowed::new(&AppendModel), &["".into()], None, &seen, None, budget);
    ((judged, evidence, None), How::Search)
}

/// What was found about an object, how many operations saw something, and what had to be assumed for it.
pub(crate) type OfObject = (ObjectResult, u64, Option<&'static str>);

pub(crate) fn check_objects<C: Sync>(
    objects: &[Object<C>],
    verdict: Verdict,
    options: &CheckOptions,
    kind: &str,
    before: PriorCounts,
    judge: impl Fn(&Object<C>) -> OfObject + Sync,
) -> Verdict {
    conclude(objects, parallel::map(objects, options.threads, judge), verdict, kind, before)
}

/// The verdict on objects that were judged.
fn conclude<C>(
    objects: &[Object<C>],
    results: Vec<OfObject>,
    mut verdict: Verdict,
    kind: &str,
    before: PriorCounts,
) -> Verdict {
    let PriorCounts { mut keys, mut operations, mut observations } = before;
    keys += objects.len() as u64;
    let mut unknown = None;
    let mut clearest: Option<(usize, &Object<C>, usize, Core)> = None;
    let mut violated = 0;
    let mut kinds: Vec<&'static str> = Vec::new();
    for (object, of_object) in objects.iter().zip(results) {
        operations += object.labels.len() as u64;
        let (judged, evidence, assumption) = of_object;
        observations += evidence;
        assumption.into_iter().for_each(|assumption| verdict.assume(assumption));
        match judged {
            ObjectResult::Holds => {}
            ObjectResult::Unknown(why) => {
                unknown.get_or_insert_with(|| match &object.key {
                    Some(key) => Inconclusive::new(why.reason, format!("Key {key}: {}", why.message)),
                    None => why,
                });
            }
            ObjectResult::Violated { failed, core } => {
                violated += 1;
                kinds.extend(core.why.as_ref().map(|why| why.kind));
                if clearest.as_ref().is_none_or(|(needed, ..)| core.needed.len() < *needed) {
                    clearest = Some((core.needed.len(), object, failed, core));
                }
            }
        }
    }
    verdict.count("keys_judged", keys);
    verdict.count("operations_judged", operations);
    verdict.count("reads_judged", observations);
    if let Some((_, object, failed, core)) = clearest {
        verdict.judgement = Judgement::Violated;
        verdict.violations = violated;
        // That of the explanation first.
        verdict.found(core.why.as_ref().map_or(kind, |why| why.kind), 0);
        let others = violated - kinds.len() as u64;
        kinds.into_iter().for_each(|kind| verdict.found(kind, 1));
        if others > 0 {
            verdict.found(kind, others);
        }
        verdict.explanation = explain_core(object.key.as_deref(), &object.labels, failed, &core);
        for at in named(&core, failed) {
            verdict.involve(object.labels[at].index);
        }
        return verdict;
    }
    if let Some(why) = unknown {
        return verdict.inconclusive(why);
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

/// A register begins as nil; if that can't be and nobody ever read nil of any (`any_nil`), as 0 where 0 is one of its
/// values, as systems under test often do.
fn judge_register(register: &Calls, any_nil: bool, budget: &Budget) -> (OfObject, How) {
    let Calls::Register { calls, values, touching, versions } = register else { unreachable!("it is a register") };
    let touching = touching.as_ref();
    let evidence = count_observations(&CasRegister, calls) + count_compared(calls);
    let zero = values.iter().position(|value| *value == Datum::Int(0)).filter(|_| !any_nil).map(|zero| zero as u32);
    let assumed = |initial: u32| (initial > 0).then_some(INITIAL_ZERO_ASSUMPTION);
    let begins = std::iter::once(0).chain(zero);
    for initial in begins.clone() {
        match versioned::decide(Register { calls, versions, initial }) {
            Decided::Holds => return ((ObjectResult::Holds, evidence, assumed(initial)), How::Versions),
            Decided::Violated { failed, core } => {
                return ((ObjectResult::Violated { failed, core }, evidence, None), How::Versions);
            }
            Decided::Open => {}
        }
    }
    let by_time = |initial: u32| by_time(calls, touching, initial);
    let mut broken = None;
    for initial in begins {
        match by_time(initial) {
            Fit::Fits => return ((ObjectResult::Holds, evidence, assumed(initial)), How::Time),
            Fit::Breaks(found) => broken = Some((initial, found)),
            Fit::Unsure => {
                broken = None;
                break;
            }
        }
    }
    let any: Option<Vec<u32>> = (values.len() <= ANY_STATE_MAX).then(|| (0..values.len() as u32).collect());
    if let Some((initial, found)) = broken {
        return ((tell_by_time(calls, initial, any.as_deref(), &found, budget), evidence, assumed(initial)), How::Time);
    }
    let result = match linearize_touching(&CasRegister, &[0], calls, touching, Limits { budget }) {
        Touched::Ended(Ended::Linearizable) => (ObjectResult::Holds, evidence, None),
        Touched::Ended(Ended::Unknown(why)) => (ObjectResult::Unknown(why), evidence, None),
        Touched::Impossible { failed, core } if zero.is_none() => {
            (ObjectResult::Violated { failed, core }, evidence, None)
        }
        Touched::Ended(Ended::Impossible(failed)) if zero.is_none() => {
            let core = core(&CasRegister, &[0], any.as_deref(), calls, failed, budget);
            (ObjectResult::Violated { failed, core }, evidence, None)
        }
        Touched::Ended(Ended::Impossible(_)) | Touched::Impossible { .. } => {
            let initial = zero.unwrap_or(0);
            let judged = check_object(&CasRegister, &[initial], any.as_deref(), calls, touching, budget);
            (judged, evidence, assumed(initial))
        }
    };
    (result, How::Search)
}

/// Whether time alone says that there is an order, or none.
fn by_time(calls: &[Called<RegisterCall>], touching: Option<&Touching>, initial: u32) -> Fit {
    let is_plain =
        |call: &Called<RegisterCall>| !matches!(call.call, RegisterCall::CompareAndSet(..)) && !call.optional;
    if !calls.iter().all(is_plain) {
        return Fit::Unsure;
    }
    let accesses: Vec<Access> = calls.iter().map(access).collect();
    let initial = Some(u64::from(initial)).filter(|value| *value > 0);
    match (duplicate_writes::fit(&accesses, initial), touching) {
        // Such calls put apart may be ordered too much: an order of them is one, and none says nothing.
        (Fit::Fits, Some(touching)) if duplicate_writes::fit(&touching.put_apart(&accesses), initial) != Fit::Fits => {
            Fit::Unsure
        }
        (fit, _) => fit,
    }
}

/// A violation that time shows through some calls: as the search tells it, if that can in its budget.
fn tell_by_time(
    calls: &[Called<RegisterCall>],
    initial: u32,
    any: Option<&[u32]>,
    found: &[usize],
    budget: &Budget,
) -> ObjectResult {
    let over = found.iter().copied().filter(|at| calls[*at].ended.is_some());
    let failed = over.max_by_key(|at| (calls[*at].ended, *at)).expect("what contradicts was over");
    let told = core(&CasRegister, &[initial], any, calls, failed, budget);
    if !told.is_cut_short || found.len() < 2 {
        return ObjectResult::Violated { failed, core: told };
    }
    let why = Why {
        kind: "not-linearizable",
        sentence:
            "These are of two writes, each of which had taken effect before the last of them on the other began: \
                   neither can be the older one."
                .to_owned(),
    };
    ObjectResult::Violated { failed, core: Core { needed: found.to_vec(), why: Some(why), ..Core::default() } }
}

/// Calls whose result depends on the state, and that began after a change had ended.
fn count_observations<M: SequentialModel>(model: &M, calls: &[Called<M::Call>]) -> u64 {
    let changes = calls.iter().filter(|call| model.effect(&call.call) != Effect::Observes);
    let Some(first) = changes.filter_map(|call| call.ended).min() else { return 0 };
    let sees = |call: &&Called<M::Call>| model.effect(&call.call) == Effect::Observes && call.ended.is_some();
    calls.iter().filter(sees).filter(|call| call.began > first).count() as u64
}

/// Compare-and-sets that succeeded and began after a change had ended: they saw what was there, as a read does.
fn count_compared(calls: &[Called<RegisterCall>]) -> u64 {
    let Some(first) =
        calls.iter().filter(|call| !matches!(call.call, RegisterCall::Read(_))).filter_map(|call| call.ended).min()
    else {
        return 0;
    };
    let compared =
        |call: &&Called<RegisterCall>| matches!(call.call, RegisterCall::CompareAndSet(..)) && call.ended.is_some();
    calls.iter().filter(compared).filter(|call| call.began > first).count() as u64
}
