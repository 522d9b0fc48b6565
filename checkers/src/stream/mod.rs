//! Reads the files of a history by the cheapest route ([`Reader`]), and checks histories that are
//! larger than memory by reading them in one or more passes.
//!
//! The first pass (`single_pass`) determines whether every register is linearizable. Its memory
//! depends on the operations in flight, not on the length of the history. If every register is
//! linearizable, every register model holds. Otherwise, a per-key model is checked on as many keys
//! at a time as fit in the memory limit. A model that spans keys needs the complete history, and is
//! unknown if that does not fit. A violation of linearizability gets a counterexample even if its
//! key alone does not fit (`counterexample`).
//!
//! This works for `history.jsonl` ([`judge_jsonl`]) and for register histories in any record format
//! ([`judge_records`]). Other imported histories, including transactions, are `unknown` here
//! because their models need the complete history. [`check_compact`] holds such a history in a
//! fraction of the memory that its records take.
//!
//! ```
//! use hearsay_checkers::{CheckOptions, Judgement, stream::judge_jsonl};
//!
//! let text = "{\"index\":0,\"time\":5,\"type\":\"invoke\",\"process\":0,\"f\":\"read\",\"key\":\"x\",\"value\":null}\n\
//!             {\"index\":1,\"time\":9,\"type\":\"ok\",\"process\":0,\"f\":\"read\",\"key\":\"x\",\"value\":7}\n";
//! let judged = judge_jsonl(|| Ok(text.as_bytes()), &["linearizable"], &CheckOptions::default()).unwrap();
//! assert_eq!(judged.verdicts[0].judgement, Judgement::Violated);
//! assert_eq!(judged.verdicts[0].explanation[0], "Key x: process 0 read 7 at 0.000 s (op 0).");
//! ```

mod compact;
mod counterexample;
mod imported;
mod merge;
mod native;
mod route;
mod single_pass;
mod versions;

use std::io::{self, BufRead, Read};

use hearsay_support::sizes::format_size;
use thiserror::Error;

use crate::checker::case::Case;
use crate::checker::per_key::has_nothing_to_judge;
use crate::checker::{RegisterProperties, clock_error};
use crate::formats::import;
use crate::formats::import::error::ImportError;
use crate::formats::import::options::{ImportOptions, Settings};
use crate::formats::import::ordered::{Declined, read_sample};
use crate::history::jsonl::ReadError;
use crate::history::recording::format::Format;
use crate::history::recording::interpretation::NilReads;
use crate::history::registers::events::{Events, RegisterEvent, read_events};
use crate::history::registers::from_recording::INITIAL_ZERO_ASSUMPTION;
use crate::history::registers::jsonl::registers_of_keys;
use crate::history::transactions::TransactionHistory;
use crate::registers::fast_path;
use crate::registers::visibility::check::{self, Counts};
use crate::selection::applicable::{applicable, models_of};
use crate::selection::register_models::find_register_model;
use crate::selection::registry::{UnknownChecker, find};
use crate::selection::{initial_zero, nil_reads, preparation, uncertain_order};
use crate::util::text::counted;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
pub use compact::{CompactCheck, check_compact};
use imported::{ImportedEvents, survey};
pub use route::{Checked, Reader, Request, Route, RouteError, Routed};
use single_pass::{Linearizability, PassSettings, PassSummary, pass};

/// The bytes needed to check one operation in memory, including the data structures of the most
/// demanding per-key model. Measured with `cargo bench -p hearsay-checkers --bench cpu_time`.
pub const OPERATION_BYTES: u64 = 700;
/// The number of initial records from which the models of a streamed history are selected.
const SAMPLE_RECORDS: usize = 10_000;

/// The result of checking a file.
#[derive(Clone, Debug, PartialEq)]
pub struct JudgedFile {
    /// One verdict per requested model, in the requested order.
    pub verdicts: Vec<Verdict>,
    /// Remarks about the recording to show with the verdicts.
    pub notes: Vec<String>,
    /// The number of operations.
    pub operations: u64,
    /// The number of times that the file was read.
    pub passes: u64,
    /// The peak number of versions of one key that the first pass stored, at 48 bytes each.
    pub versions_max: usize,
}

/// The reason why a file could not be checked.
#[derive(Debug, Error)]
pub enum JudgeFileError {
    /// A requested model does not exist.
    #[error(transparent)]
    Unknown(#[from] UnknownChecker),
    /// The file cannot be opened.
    #[error("cannot read the file: {0}")]
    Open(io::Error),
    /// The file is not a valid `history.jsonl`.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The file cannot be imported.
    #[error(transparent)]
    Import(ImportError),
}

/// Whether the model checks each key independently.
fn is_by_key(model: &str) -> bool {
    find_register_model(model).is_some_and(|model| model.by_key)
}

/// Whether [`judge_jsonl`] supports a model. Other models need a complete [`crate::History`].
pub fn can_judge(model: &str) -> bool {
    find_register_model(model).is_some()
}

/// Checks a `history.jsonl` against register models, in as little memory as each allows. `open` is
/// called once per pass and must return the file from its start.
/// [`crate::Budget::memory_bytes_max`] limits the memory.
///
/// # Errors
/// Returns an error if a model is unknown, or if the file cannot be read or has an invalid line.
pub fn judge_jsonl<R: BufRead, S: AsRef<str>>(
    mut open: impl FnMut() -> io::Result<R>,
    models: &[S],
    options: &CheckOptions,
) -> Result<JudgedFile, JudgeFileError> {
    check_jsonl(&mut || Ok(Box::new(open()?)), &names(models), options)
}

/// A function that opens a file. It is a trait object so that its users are compiled once, with
/// this crate's optimization level instead of the caller's.
type Open<'a, R> = &'a mut dyn FnMut() -> io::Result<Box<R>>;

fn names(models: &[impl AsRef<str>]) -> Vec<String> {
    models.iter().map(|model| model.as_ref().to_owned()).collect()
}

fn check_jsonl(
    open: Open<'_, dyn BufRead + '_>,
    models: &[String],
    options: &CheckOptions,
) -> Result<JudgedFile, JudgeFileError> {
    validate_models(models)?;
    check_events(&mut JsonlFile(open), models, options)
}

/// A `history.jsonl` that can be reopened for each pass.
struct JsonlFile<F>(F);

impl<R: BufRead, F: FnMut() -> io::Result<R>> Events for JsonlFile<F> {
    type Error = JudgeFileError;

    fn read(
        &mut self,
        sink: impl FnMut(&RegisterEvent<'_>) -> Result<(), String>,
    ) -> Result<Vec<String>, JudgeFileError> {
        Ok(read_events((self.0)().map_err(JudgeFileError::Open)?, sink)?)
    }
}

/// A history file from another system.
#[derive(Clone, Copy, Debug)]
pub struct ForeignFile<F> {
    /// Returns the file from its start. It is called once per pass.
    pub open: F,
    /// The import options.
    pub import: ImportOptions,
    /// The size of the file in bytes.
    pub bytes: u64,
}

/// The result of checking a history file from another system.
#[derive(Clone, Debug, PartialEq)]
pub struct JudgedForeign {
    /// The format.
    pub format: Format,
    /// The number of records, or 0 if the file was not read to its end.
    pub records: u64,
    /// Whether the check was skipped because it needs the complete history in memory.
    pub needs_whole: bool,
    /// The verdicts and statistics.
    pub judged: JudgedFile,
}

/// Estimates the memory needed to check an imported file without streaming.
///
/// The factors are based on the peak memory of `hearsay check` on 40 MB files (EDN 5, EDN
/// transactions 11, JSON 6, log 8, Plume 7), plus a margin for violations. The factors for AWDIT
/// and DBCop are guesses.
pub fn whole_bytes(file_bytes: u64, format: Format) -> u64 {
    file_bytes.saturating_mul(match format {
        Format::Json | Format::Edn => 12,
        Format::Log | Format::Csv => 16,
        Format::Plume | Format::Awdit => 10,
        Format::Dbcop => 20,
    })
}

/// Returns `format` if it is given, and otherwise detects the format from the file's first bytes.
///
/// # Errors
/// Returns an error if the file cannot be read or matches no format.
pub fn format_of(mut reader: impl Read, format: Option<Format>) -> Result<Format, ImportError> {
    import::format_of(&mut reader, &ImportOptions { format, keyed: None }.into())
}

/// Checks an imported file without holding it in memory. If `models` is empty, they are selected
/// from the first records. Each verdict is either the one that an in-memory check would give, or
/// `unknown` with the memory that such a check needs.
///
/// # Errors
/// See [`judge_jsonl`].
pub fn judge_records<R: Read, S: AsRef<str>>(
    file: ForeignFile<impl FnMut() -> io::Result<R>>,
    models: &[S],
    options: &CheckOptions,
) -> Result<JudgedForeign, JudgeFileError> {
    let ForeignFile { mut open, import, bytes } = file;
    check_stream(&mut || Ok(Box::new(open()?)), bytes, &import.into(), &names(models), options)
}

/// Like [`judge_records`], with a field mapping and a time unit. `open` returns the file from its
/// start, and `bytes` is its size.
///
/// # Errors
/// See [`judge_jsonl`].
pub fn check_stream<'r>(
    open: &mut dyn FnMut() -> io::Result<Box<dyn Read + 'r>>,
    bytes: u64,
    settings: &Settings,
    models: &[String],
    options: &CheckOptions,
) -> Result<JudgedForeign, JudgeFileError> {
    validate_models(models)?;
    let memory_max = options.budget.memory_bytes_max;
    let format =
        import::format_of(&mut open().map_err(JudgeFileError::Open)?, settings).map_err(JudgeFileError::Import)?;
    let unknown = |models: Vec<String>, why: &str, records: u64, notes: Vec<String>| {
        let verdict = |model: String| {
            let needed = whole_bytes(bytes, format);
            Verdict::new(&model).unknown(Reason::Memory, why.to_owned()).unknown(
                Reason::Memory,
                format!(
                    "Checking the complete history may need up to {} for this file of {}, but the limit is {}. Raise --memory.",
                    format_size(needed),
                    format_size(bytes),
                    format_size(memory_max)
                ),
            )
        };
        let verdicts = models.into_iter().map(verdict).collect();
        let judged = JudgedFile { verdicts, notes, operations: 0, passes: 1, versions_max: 0 };
        JudgedForeign { format, records, needs_whole: true, judged }
    };
    if matches!(format, Format::Plume | Format::Awdit | Format::Dbcop) {
        let why = "Transaction models need the complete history in memory.";
        let case = Case { transactions: Some(TransactionHistory::default()), ..Case::default() };
        let transaction_models = || models_of(&case).into_iter().map(str::to_owned).collect();
        let models = if models.is_empty() { transaction_models() } else { models.to_vec() };
        return Ok(unknown(models, why, 0, Vec::new()));
    }

    let mut beginning = open().map_err(JudgeFileError::Open)?;
    let sample = read_sample(&mut beginning, settings, SAMPLE_RECORDS).map_err(JudgeFileError::Import)?;
    let defaults = applicable(&sample.recording);
    drop((beginning, sample.recording));
    let models = if models.is_empty() { names(&defaults) } else { models.to_vec() };
    if options.clock_error > 0 {
        return Ok(unknown(models, "With a clock error, the complete history has to be in memory.", 0, Vec::new()));
    }

    let surveyed = match survey(open(), settings, sample.is_keyed, options.nil_reads) {
        Err(Declined::WrongKeys) => survey(open(), settings, !sample.is_keyed, options.nil_reads),
        surveyed => surveyed,
    };
    let survey = match surveyed {
        Ok(survey) => survey,
        Err(declined) => return Ok(unknown(models, &explain(declined)?, 0, Vec::new())),
    };
    let records = survey.records;
    let notes = survey.notes.clone();
    if !defaults.iter().any(|model| can_judge(model)) {
        return Ok(unknown(models, "The operations are not plain reads and writes of registers.", records, notes));
    }

    let observations = survey.observations;
    let is_zero_first = survey.zeros().is_some();
    let is_zero_written = survey.zeros().is_some_and(|zeros| !zeros.is_empty());
    let mut file = ImportedEvents::new(open, settings.clone(), survey, memory_max / 4);
    let mut judged = match check_events(&mut file, &models, options) {
        Ok(judged) => judged,
        Err(declined) => return Ok(unknown(models, &explain(declined)?, records, notes)),
    };

    if is_zero_written {
        match recheck_initial_zero(&mut judged.verdicts, &mut file, options) {
            Ok(passes) => judged.passes += passes,
            Err(declined) => return Ok(unknown(models, &explain(declined)?, records, notes)),
        }
    }
    if let Some(meaning) = file.survey.nil_reads {
        judged.passes += note_nil_read_dependence(&mut judged.verdicts, meaning, file, options)?;
    }
    judged.notes.splice(0..0, notes);
    judged.passes += 1;
    for verdict in &mut judged.verdicts {
        if verdict.checker == "linearizable" {
            *verdict = preparation::upgrade_if_observed(verdict.clone(), observations);
        }
        if is_zero_written && verdict.checker == "linearizable" && verdict.judgement == Judgement::Violated {
            let why = "A read returned 0, which could be the initial value or a written value, so one pass cannot decide this model.";
            let needed = format_size(whole_bytes(bytes, format));
            let help = format!(
                "Checking the complete history may need up to {needed}, but the limit is {}. Raise --memory.",
                format_size(memory_max)
            );
            *verdict = Verdict::new("linearizable").unknown(Reason::Memory, why).unknown(Reason::Memory, help);
        }
        if sample.is_textual && !verdict.kinds.is_empty() && verdict.kinds.iter().all(|found| found.kind == "thin-air")
        {
            let why = "A read returned a value that no client wrote. It could be an initial value, which one pass cannot \
                       decide. Raise --memory.";
            *verdict = Verdict::new(&verdict.checker).unknown(Reason::Memory, why);
        }
        if is_zero_first {
            verdict.assume(INITIAL_ZERO_ASSUMPTION);
        }
    }
    Ok(JudgedForeign { format, records, needs_whole: false, judged })
}

/// Returns the reason why a file cannot be streamed, or the error if the file is invalid.
fn explain(declined: Declined) -> Result<String, JudgeFileError> {
    match declined {
        Declined::NeedsMemory(why) => Ok(why),
        Declined::WrongKeys => Ok("The file changed while it was read.".to_owned()),
        Declined::Invalid(error) => Err(JudgeFileError::Import(error)),
    }
}

/// Rechecks the violations of the models that are weaker than `linearizable`, as [`initial_zero`]
/// describes. Returns the number of additional passes.
fn recheck_initial_zero<R: Read>(
    verdicts: &mut [Verdict],
    file: &mut ImportedEvents<impl FnMut() -> io::Result<R>>,
    options: &CheckOptions,
) -> Result<u64, Declined> {
    let is_doubtful = |it: &&mut Verdict| it.judgement == Judgement::Violated && it.checker != "linearizable";
    let doubtful: Vec<&mut Verdict> = verdicts.iter_mut().filter(is_doubtful).collect();
    if doubtful.is_empty() {
        return Ok(0);
    }

    let models: Vec<String> = doubtful.iter().map(|verdict| verdict.checker.clone()).collect();
    file.deletes_zeros = true;
    let rechecked = check_events(file, &models, options)?;
    file.deletes_zeros = false;
    for (verdict, with_deletes) in doubtful.into_iter().zip(rechecked.verdicts) {
        *verdict = initial_zero::reconcile(verdict.clone(), with_deletes);
    }
    Ok(rechecked.passes)
}

/// Rechecks with the other meaning of nil reads, and adds an assumption to each verdict that
/// depends on the choice. Returns the number of additional passes.
fn note_nil_read_dependence<R: Read>(
    verdicts: &mut [Verdict],
    meaning: NilReads,
    mut file: ImportedEvents<impl FnMut() -> io::Result<R>>,
    options: &CheckOptions,
) -> Result<u64, JudgeFileError> {
    let other = if meaning == NilReads::Absent { NilReads::Unknown } else { NilReads::Absent };
    // Removing constraints never causes a violation.
    let may_differ =
        |verdict: &&mut Verdict| (verdict.judgement == Judgement::Violated) == (meaning == NilReads::Absent);
    let mut verdicts: Vec<&mut Verdict> = verdicts.iter_mut().filter(may_differ).collect();
    if verdicts.is_empty() {
        return Ok(0);
    }
    file.survey.nil_reads = Some(other);
    let models: Vec<String> = verdicts.iter().map(|verdict| verdict.checker.clone()).collect();
    let others = match check_events(&mut file, &models, options) {
        Ok(others) => others,
        Err(declined) => return explain(declined).map(|_| 0),
    };
    for (verdict, other) in verdicts.iter_mut().zip(&others.verdicts) {
        let (looser, stricter) = if meaning == NilReads::Absent { (other, &**verdict) } else { (&**verdict, other) };
        let holds = looser.judgement == Judgement::Holds || has_nothing_to_judge(looser);
        if holds && stricter.judgement == Judgement::Violated {
            verdict.assumptions.push(nil_reads::assumption(meaning).to_owned());
        }
    }
    Ok(others.passes)
}

fn validate_models<S: AsRef<str>>(models: &[S]) -> Result<(), UnknownChecker> {
    match models.iter().map(AsRef::as_ref).find(|model| find(model).is_none()) {
        Some(model) => Err(UnknownChecker { name: model.to_owned() }),
        None => Ok(()),
    }
}

fn check_events<E: Events, S: AsRef<str>>(
    events: &mut E,
    models: &[S],
    options: &CheckOptions,
) -> Result<JudgedFile, E::Error> {
    let names = || models.iter().map(AsRef::as_ref);
    let by_session = |model: &str| {
        let is_timed = |model: &RegisterProperties| model.guarantee.is_some_and(|guarantee| guarantee.real_time);
        find_register_model(model).is_some_and(|model| model.one_pass.is_some() && !is_timed(model))
    };
    let with_sessions = names().any(by_session);
    let memory_max = options.budget.memory_bytes_max;
    let summary = pass(events, with_sessions, PassSettings { bytes_max: memory_max, ..PassSettings::default() })?;
    let mut passes = 1;

    // A history that is valid with equal clocks is also valid with a clock error.
    let proven =
        |model| proven(model, &summary, options).map(|verdict| clock_error::note_clock_error(verdict, options));
    let mut verdicts: Vec<Option<Verdict>> = names().map(proven).collect();

    let undecided = |verdicts: &[Option<Verdict>], wanted: &dyn Fn(&str) -> bool| -> Vec<usize> {
        let at = |at: &usize| verdicts[*at].is_none() && wanted(models[*at].as_ref());
        (0..models.len()).filter(at).collect()
    };
    let operations = summary.operations.iter().sum::<u64>();
    let fits_in_memory = operations * OPERATION_BYTES <= memory_max;
    let is_local = is_by_key;

    let mut verdicts_by_part: Vec<Vec<Verdict>> = models.iter().map(|_| Vec::new()).collect();
    let groups = if fits_in_memory { Some(vec![0; summary.keys.len()]) } else { groups(&summary, memory_max) };
    let wanted = if fits_in_memory { undecided(&verdicts, &can_judge) } else { undecided(&verdicts, &is_local) };
    if !wanted.is_empty()
        && let Some(groups) = groups
    {
        for group in 0..groups.iter().max().map_or(1, |last| last + 1) {
            let in_group = |key: usize| groups[key] == group;
            let size = |key: usize| if in_group(key) { summary.operations[key] } else { 0 };
            let expected = (0..summary.keys.len()).map(size).sum::<u64>() as usize;
            let mut key = 0;
            let registers = registers_of_keys(events, expected, |_| {
                key += 1;
                in_group(key - 1)
            })?;
            passes += 1;

            let case = Case { registers: Some(registers), ..Case::default() };
            for at in &wanted {
                let checker = find(models[*at].as_ref()).expect("the models were validated above");
                verdicts_by_part[*at].push(uncertain_order::check_part(checker, &case, options));
            }
        }
        for at in wanted {
            verdicts[at] = Some(merge::merge_verdicts(std::mem::take(&mut verdicts_by_part[at])));
        }
    }

    for at in undecided(&verdicts, &|_| true) {
        let model = models[at].as_ref();
        let explained = match &summary.linearizability {
            Linearizability::Conflict { key, values } if model == "linearizable" => {
                passes += 1;
                let name = &summary.keys[*key as usize];
                counterexample::build(events, name, values, &summary, options)?
            }
            _ => None,
        };
        verdicts[at] = Some(explained.unwrap_or_else(|| too_large(model, &summary, memory_max)));
    }

    let verdicts = verdicts.into_iter().map(|verdict| verdict.expect("every model was checked")).collect();
    Ok(JudgedFile { verdicts, notes: summary.notes, operations, passes, versions_max: summary.versions_max })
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
    let verdict = crate::registers::versions::check::initial_verdict(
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
