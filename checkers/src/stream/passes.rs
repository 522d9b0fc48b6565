//! Checks a history of registers in passes over its file.
//!
//! The first pass may prove the models. Otherwise each further pass loads as many keys as fit into
//! memory, and checks them like any other history.

use std::io::{self, Read};

use hearsay_models::verdict::figure::Figure;
use hearsay_support::sizes::format_size;

use super::imported::ImportedEvents;
use super::single_pass::{Linearizability, PassSettings, PassSummary, pass};
use super::{JudgedFile, OPERATION_BYTES, can_judge, counterexample};
use hearsay_history::History;
use hearsay_history::empty_reads::INITIAL_ZERO_ASSUMPTION;
use hearsay_history::recording::interpretation::NilReads;
use hearsay_history::util::hash::Interner;
use hearsay_history::util::text::counted;
use hearsay_import::ordered::Declined;
use hearsay_models::checker::RegisterProperties;
use hearsay_models::checker::case::Case;
use hearsay_models::registers::fast_path;
use hearsay_models::registers::visibility::check::{self, Counts};
use hearsay_models::selection::check::judge;
use hearsay_models::selection::nil_reads;
use hearsay_models::selection::register_models::find_register_model;
use hearsay_models::verdict::combine::Vacuous;
use hearsay_models::verdict::options::CheckOptions;
use hearsay_models::verdict::reason::Reason;
use hearsay_models::verdict::{Judgement, Verdict};

pub(super) fn check<R: Read>(
    file: &mut ImportedEvents<impl FnMut() -> io::Result<R>>,
    models: &[String],
    options: &CheckOptions,
) -> Result<JudgedFile, Declined> {
    let is_timed = |model: &RegisterProperties| model.guarantee.is_some_and(|guarantee| guarantee.real_time);
    let mut known = models.iter().filter_map(|model| find_register_model(model));
    let with_sessions = known.any(|model| model.one_pass.is_some() && !is_timed(model));
    let memory_max = options.budget.memory_bytes_max;
    let settings = PassSettings { bytes_max: memory_max, ..PassSettings::default() };
    let mut summary = pass(file, with_sessions, settings)?;
    let mut passes = 1;
    let mut verdicts: Vec<Option<Verdict>> = models.iter().map(|model| proven(model, &summary, options)).collect();
    if file.survey.reads.starts_at_zero(&file.survey.source.reading) {
        for verdict in verdicts.iter_mut().flatten() {
            verdict.assume(INITIAL_ZERO_ASSUMPTION);
        }
    }

    let operations = summary.operations.iter().sum::<u64>();
    let fits = operations * OPERATION_BYTES <= memory_max;
    let is_wanted =
        |at: &usize| verdicts[*at].is_none() && if fits { can_judge(&models[*at]) } else { is_by_key(&models[*at]) };
    let wanted: Vec<usize> = (0..models.len()).filter(is_wanted).collect();
    if !wanted.is_empty()
        && let Some(groups) = groups(&summary, memory_max)
    {
        let names: Vec<&String> = wanted.iter().map(|at| &models[*at]).collect();
        let mut parts = vec![Vec::new(); wanted.len()];
        for group in 0..=groups.last().copied().unwrap_or(0) {
            let mut keys = Interner::default();
            let part = file.part(|open| groups[keys.number(&open.key) as usize] == group)?;
            passes += 1;
            for (parts, verdict) in parts.iter_mut().zip(check_part(part, &names, options)) {
                parts.push(verdict);
            }
        }
        for (at, parts) in wanted.into_iter().zip(parts) {
            verdicts[at] = Some(combine_parts(parts));
        }
    }

    // The first pass took nil for an absent key, which is the stricter meaning.
    let source = &file.survey.source;
    let meaning = options.nil_reads.unwrap_or_else(|| file.survey.reads.nil_reads(source.format, &source.reading));
    if verdicts.contains(&None) && file.survey.reads.has_nil && meaning == NilReads::Unknown {
        file.skips_nil_reads = true;
        summary = pass(file, with_sessions, settings)?;
        passes += 1;
        for (model, verdict) in models.iter().zip(&mut verdicts).filter(|(_, verdict)| verdict.is_none()) {
            *verdict = proven(model, &summary, options);
            verdict.iter_mut().for_each(|proven| proven.assume(nil_reads::assumption(meaning)));
        }
    }

    for (model, verdict) in models.iter().zip(&mut verdicts) {
        if let (None, Linearizability::Conflict { key, values }) = (&verdict, &summary.linearizability)
            && model == "linearizable"
            && let Some(starts) = counterexample::select(file, &summary.keys[*key as usize], values)?
        {
            passes += 2;
            let part = file.part(|open| starts.contains(&open.began.into()))?;
            *verdict = first_violation(check_part(part, &[model], options).remove(0), &summary);
        }
    }

    let or_too_large = |(model, verdict): (&String, Option<Verdict>)| {
        verdict.unwrap_or_else(|| too_large(model, &summary, memory_max))
    };
    let verdicts = models.iter().zip(verdicts).map(or_too_large).collect();
    Ok(JudgedFile { verdicts, notes: Vec::new(), operations, passes, versions_max: summary.versions_max })
}

/// Whether the model checks each key independently.
fn is_by_key(model: &str) -> bool {
    find_register_model(model).is_some_and(|model| model.by_key)
}

fn check_part(part: History<'static>, models: &[&String], options: &CheckOptions) -> Vec<Verdict> {
    judge(&Case { streamed: Some(part), ..Case::default() }, models, options).expect("the models were validated")
}

/// Combines the verdicts of a per-key model on groups of keys.
fn combine_parts(parts: Vec<Verdict>) -> Verdict {
    let count = parts.len() as u64;
    let mut verdict = Verdict::combine(parts, Vacuous::Neutral);
    if count > 1 && verdict.judgement == Judgement::Holds {
        let reads = verdict.figure(Figure::ReadsJudged).unwrap_or_default() as u64;
        let reads = counted(reads, "read");
        verdict.explanation =
            vec![format!("Checked {reads} and found no violation. The keys were checked in {count} parts.")];
    }
    verdict
}

/// Completes the verdict on the operations of a counterexample. Returns `None` if they alone are not a
/// violation.
fn first_violation(mut verdict: Verdict, summary: &PassSummary) -> Option<Verdict> {
    verdict.evidence.clear();
    verdict.count("keys_judged", summary.keys.len() as u64);
    verdict.count("operations_judged", summary.reads + summary.changes);
    verdict.count(Figure::ReadsJudged, summary.reads);
    verdict.explanation.push(
        "This is the first violation in the history. Others were not counted, because its key does not fit into the memory limit."
            .to_owned(),
    );
    (verdict.judgement == Judgement::Violated).then_some(verdict)
}

/// Returns the verdict `holds` if the single pass proves it and found evidence.
fn proven(model: &str, summary: &PassSummary, options: &CheckOptions) -> Option<Verdict> {
    if summary.linearizability != Linearizability::Linearizable
        || (model == "linearizable" && !options.real_time_writes)
    {
        return None;
    }

    let properties = find_register_model(model)?;
    let count = properties.one_pass?(&summary.evidence);
    if count == 0 {
        return None;
    }

    let keys = summary.keys.len() as u64;
    let Some(guarantee) = properties.guarantee else {
        let counts = Counts {
            keys,
            sessions: u64::from(summary.sessions),
            operations: summary.reads + summary.changes,
            reads: summary.reads,
            unknown_reads: 0,
            evidence: count,
        };
        return Some(check::holding_verdict(check::initial_verdict(model, &counts), &counts));
    };

    let real_time_writes = options.real_time_writes && model != "sequential";
    let verdict = hearsay_models::registers::versions::check::initial_verdict(
        model,
        guarantee,
        &CheckOptions { real_time_writes, ..options.clone() },
    );
    let counts = fast_path::Counts { keys, reads: summary.reads, changes: summary.changes, possibly_stale: count };
    Some(fast_path::holding_verdict(verdict, &counts))
}

/// Assigns each key to a group so that every group fits in memory. Returns `None` if a single key
/// does not fit.
fn groups(summary: &PassSummary, memory_max: u64) -> Option<Vec<usize>> {
    let capacity = memory_max / OPERATION_BYTES;
    let mut group = 0;
    let mut used = 0;
    let mut groups = Vec::with_capacity(summary.operations.len());
    for operations in &summary.operations {
        if *operations > capacity {
            return None;
        }
        if used + operations > capacity {
            group += 1;
            used = 0;
        }
        used += operations;
        groups.push(group);
    }
    Some(groups)
}

/// Returns an `unknown` verdict that states how much memory the check needs.
fn too_large(model: &str, summary: &PassSummary, memory_max: u64) -> Verdict {
    let mut verdict = Verdict::new(model);
    let is_local = is_by_key(model);
    let all: u64 = summary.operations.iter().sum();
    let needed = if is_local { summary.operations.iter().copied().max().unwrap_or(0) } else { all };
    verdict.count("operations", all);
    if !can_judge(model) {
        let why = "This model needs the complete history in memory.";
        return verdict.unknown(Reason::Memory, format!("{why} Raise --memory above {}.", format_size(memory_max)));
    }
    let why = match &summary.linearizability {
        Linearizability::Linearizable => "One pass over the history cannot decide this model.".to_owned(),
        Linearizability::Conflict { .. } => {
            "Not every register is linearizable, so one pass over the history cannot decide this model.".to_owned()
        }
        Linearizability::Unknown(why) => format!("{why} So one pass over the history cannot decide this model."),
    };
    let scope = if is_local { "the largest key" } else { "the complete history" };
    verdict.explanation.push(why);
    verdict.unknown(
        Reason::Memory,
        format!(
            "Checking {scope} needs {} for {}, but the limit is {}. Raise --memory.",
            format_size(needed * OPERATION_BYTES),
            counted(needed, "operation"),
            format_size(memory_max)
        ),
    )
}
