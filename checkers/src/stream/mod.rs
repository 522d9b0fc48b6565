//! Histories larger than memory: judged as they are read, and read again where that is not enough.
//!
//! A first pass (`pass`) shows whether every register is linearizable, in memory that depends on the operations in flight
//! and not on the length of the history. If each is, every model of registers holds. If not, a model that judges each key by
//! itself is judged on so many keys at a time as fit the memory allowed; one that looks at all keys at once needs all of the
//! history in memory, and is unknown, with the memory it would take, where that is not allowed. Of a history that is not
//! linearizable the contradiction itself is told even if one key alone does not fit (`suspects`).
//!
//! That goes for `history.jsonl` ([`judge_jsonl`]) and for registers in any format of records ([`judge_records`]). Whatever
//! else a file of another system holds, transactions among it, is `unknown` here: its models need all of it at once.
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

mod counterexample;
mod imported;
mod merge;
mod single_pass;
mod versions;

use std::io::{self, BufRead, Read};

use thiserror::Error;

use crate::checker::case::Case;
use crate::checker::per_key::has_nothing_to_judge;
use crate::checker::{RegisterProperties, clock_error};
use crate::formats::import;
use crate::formats::import::error::ImportError;
use crate::formats::import::options::{ImportOptions, Settings};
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
use crate::selection::{nil_reads, uncertain_order};
use crate::util::text::counted;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use imported::{ImportedEvents, NoStream, survey};
use single_pass::{Fit, Pace, Passed, pass};

/// Bytes that judging takes for an operation that is held in memory, with what the widest model of one key at a time builds
/// beside it. Measured: `cargo bench -p hearsay-checkers --bench processor`.
pub const OPERATION_BYTES: u64 = 700;

/// What the judging of a file came to.
#[derive(Clone, Debug, PartialEq)]
pub struct JudgedFile {
    /// By the models asked for, in their order.
    pub verdicts: Vec<Verdict>,
    /// What a reader of the verdicts should know about the recording, in sentences.
    pub notes: Vec<String>,
    /// Operations there are.
    pub operations: u64,
    /// Times that the file was read.
    pub passes: u64,
    /// Most versions of one key that the first pass had to remember at once, 48 bytes each.
    pub versions_max: usize,
}

/// Why a file could not be judged.
#[derive(Debug, Error)]
pub enum JudgeFileError {
    /// A model that there is not.
    #[error(transparent)]
    Unknown(#[from] UnknownChecker),
    /// It can't be opened.
    #[error("cannot read the file: {0}")]
    Open(io::Error),
    /// It is no history.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// It is no history of another system.
    #[error(transparent)]
    Import(ImportError),
}

/// Whether the model judges each key by itself.
fn is_by_key(model: &str) -> bool {
    find_register_model(model).is_some_and(|model| model.by_key)
}

/// Whether [`judge_jsonl`] knows how to judge by a model; others need what only a whole [`crate::History`] holds.
pub fn can_judge(model: &str) -> bool {
    find_register_model(model).is_some()
}

/// Judges a `history.jsonl` by models of registers, in as little memory as each allows; `open` gives the file from its
/// beginning, once for each time that it is read. [`crate::Budget::memory_bytes_max`] bounds what is held of it.
///
/// # Errors
/// A model that there is not, or a file that is no history: the first line that is wrong, with what was expected.
pub fn judge_jsonl<R: BufRead, S: AsRef<str>>(
    mut open: impl FnMut() -> io::Result<R>,
    models: &[S],
    options: &CheckOptions,
) -> Result<JudgedFile, JudgeFileError> {
    judge_own(&mut || Ok(Box::new(open()?)), &names(models), options)
}

/// Opens a file. What takes one is not generic: it is compiled once, and optimised as this crate is, not as its caller is.
type Open<'a, R> = &'a mut dyn FnMut() -> io::Result<Box<R>>;

fn names(models: &[impl AsRef<str>]) -> Vec<String> {
    models.iter().map(|model| model.as_ref().to_owned()).collect()
}

fn judge_own(
    open: Open<'_, dyn BufRead + '_>,
    models: &[String],
    options: &CheckOptions,
) -> Result<JudgedFile, JudgeFileError> {
    are_known(models)?;
    judge_events(&mut Own(open), models, options)
}

/// A `history.jsonl` that can be opened.
struct Own<F>(F);

impl<R: BufRead, F: FnMut() -> io::Result<R>> Events for Own<F> {
    type Error = JudgeFileError;

    fn read(
        &mut self,
        sink: impl FnMut(&RegisterEvent<'_>) -> Result<(), String>,
    ) -> Result<Vec<String>, JudgeFileError> {
        Ok(read_events((self.0)().map_err(JudgeFileError::Open)?, sink)?)
    }
}

/// A file of another system.
#[derive(Clone, Copy, Debug)]
pub struct ForeignFile<F> {
    /// Gives it from its beginning, once for each time that it is read.
    pub open: F,
    /// How to read it.
    pub import: ImportOptions,
    /// Its size.
    pub bytes: u64,
}

/// What judging a file of another system came to.
#[derive(Clone, Debug, PartialEq)]
pub struct JudgedForeign {
    /// The format.
    pub format: Format,
    /// Records there are; 0 where that was not found out.
    pub records: u64,
    /// Nothing was judged: its models need all of it in memory.
    pub needs_whole: bool,
    /// The judgement.
    pub judged: JudgedFile,
}

/// Bytes that each byte of a file of another system takes when it is judged in memory as a whole, roughly. From the most that
/// `hearsay check` held of files of 40 MB (EDN 5, of transactions 11; JSON 6; log 8; Plume 7), with room for what violations
/// take; for AWDIT's own format and DBCop's it is a guess.
pub fn whole_bytes(file_bytes: u64, format: Format) -> u64 {
    file_bytes.saturating_mul(match format {
        Format::Json | Format::Edn => 12,
        Format::Log | Format::Csv => 16,
        Format::Plume | Format::Awdit => 10,
        Format::Dbcop => 20,
    })
}

/// The format of a file of another system, by its first bytes; the one named, if one is.
///
/// # Errors
/// It can't be read, or no format fits.
pub fn format_of(mut reader: impl Read, format: Option<Format>) -> Result<Format, ImportError> {
    import::format_of(&mut reader, &ImportOptions { format, keyed: None }.into())
}

/// Judges a file of another system without holding it in memory, by the models that its beginning is about unless some are
/// named. As [`crate::formats::import`] reads it: verdicts are those of the whole file in memory, or `unknown` with what that takes.
///
/// # Errors
/// As [`judge_jsonl`].
pub fn judge_records<R: Read, S: AsRef<str>>(
    file: ForeignFile<impl FnMut() -> io::Result<R>>,
    models: &[S],
    options: &CheckOptions,
) -> Result<JudgedForeign, JudgeFileError> {
    let ForeignFile { mut open, import, bytes } = file;
    check_stream(&mut || Ok(Box::new(open()?)), bytes, &import.into(), &names(models), options)
}

/// As [`judge_records`], with a field mapping and a time unit. `open` returns the file from its start, and `bytes` is its size.
///
/// # Errors
/// As [`judge_jsonl`].
pub fn check_stream<'r>(
    mut open: &mut dyn FnMut() -> io::Result<Box<dyn Read + 'r>>,
    bytes: u64,
    settings: &Settings,
    models: &[String],
    options: &CheckOptions,
) -> Result<JudgedForeign, JudgeFileError> {
    are_known(models)?;
    let memory_max = options.budget.memory_bytes_max;
    let format =
        import::format_of(&mut open().map_err(JudgeFileError::Open)?, settings).map_err(JudgeFileError::Import)?;
    let unknown = |models: Vec<String>, why: &str, records: u64, notes: Vec<String>| {
        let verdict = |model: String| {
            let needed = whole_bytes(bytes, format);
            Verdict::new(&model).unknown(Reason::Memory, why.to_owned()).unknown(
                Reason::Memory,
                format!(
                    "Checking the complete history needs about {} for this file of {}, but the limit is {}. Raise --memory.",
                    size(needed),
                    size(bytes),
                    size(memory_max)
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
        let of_transactions = || models_of(&case).into_iter().map(str::to_owned).collect();
        let models = if models.is_empty() { of_transactions() } else { models.to_vec() };
        return Ok(unknown(models, why, 0, Vec::new()));
    }
    let survey = survey(&mut open, settings, options.nil_reads)?;
    let models: Vec<String> = match models {
        [] => applicable(&survey.sample).into_iter().map(str::to_owned).collect(),
        _ => models.to_vec(),
    };
    let (records, notes) = (survey.records, survey.notes.clone());
    if options.clock_error > 0 {
        let why = "With a clock error, the complete history has to be in memory.";
        return Ok(unknown(models, why, records, notes));
    }
    if let Some(why) = &survey.unfit {
        return Ok(unknown(models, why, records, notes));
    }
    if !applicable(&survey.sample).iter().any(|model| can_judge(model)) {
        return Ok(unknown(models, "The operations are not plain reads and writes of registers.", records, notes));
    }
    let is_zero_first = survey.zeros.is_some();
    let is_zero_written = survey.zeros.as_ref().is_some_and(|zeros| !zeros.is_empty());
    let mut file = ImportedEvents::new(open, settings.clone(), survey, memory_max / 4);
    let mut judged = match judge_events(&mut file, &models, options) {
        Ok(judged) => judged,
        Err(NoStream::Unfit(why)) => return Ok(unknown(models, &why, records, notes)),
        Err(NoStream::Wrong(error)) => return Err(error),
    };
    if let Some(taken) = file.survey.nil_reads {
        judged.passes += nil_reads_decide(&mut judged.verdicts, taken, file, options)?;
    }
    judged.notes.splice(0..0, notes);
    judged.passes += 1;
    for verdict in &mut judged.verdicts {
        if is_zero_written && verdict.checker == "linearizable" && verdict.judgement == Judgement::Violated {
            let why = "A read returned 0, which could be the initial value or a written value, so one pass cannot decide this model.";
            let needed = size(whole_bytes(bytes, format));
            let help = format!(
                "Checking the complete history needs about {needed}, but the limit is {}. Raise --memory.",
                size(memory_max)
            );
            *verdict = Verdict::new("linearizable").unknown(Reason::Memory, why).unknown(Reason::Memory, help);
        }
        if is_zero_first {
            verdict.assume(INITIAL_ZERO_ASSUMPTION);
        }
    }
    Ok(JudgedForeign { format, records, needs_whole: false, judged })
}

/// Says with a verdict that what reads of nil are taken for decides it, by judging with the other choice where that may differ.
/// Returns how often the file was read for that.
fn nil_reads_decide<R: Read>(
    verdicts: &mut [Verdict],
    taken: NilReads,
    mut file: ImportedEvents<impl FnMut() -> io::Result<R>>,
    options: &CheckOptions,
) -> Result<u64, JudgeFileError> {
    let other = if taken == NilReads::Absent { NilReads::Unknown } else { NilReads::Absent };
    // Fewer restrictions never break a model.
    let may_differ = |verdict: &&mut Verdict| (verdict.judgement == Judgement::Violated) == (taken == NilReads::Absent);
    let mut verdicts: Vec<&mut Verdict> = verdicts.iter_mut().filter(may_differ).collect();
    if verdicts.is_empty() {
        return Ok(0);
    }
    file.survey = file.survey.with_nil_reads(Some(other));
    let models: Vec<String> = verdicts.iter().map(|verdict| verdict.checker.clone()).collect();
    let others = match judge_events(&mut file, &models, options) {
        Ok(others) => others,
        Err(NoStream::Unfit(_)) => return Ok(0),
        Err(NoStream::Wrong(error)) => return Err(error),
    };
    for (verdict, other) in verdicts.iter_mut().zip(&others.verdicts) {
        let (looser, stricter) = if taken == NilReads::Absent { (other, &**verdict) } else { (&**verdict, other) };
        let holds = looser.judgement == Judgement::Holds || has_nothing_to_judge(looser);
        if holds && stricter.judgement == Judgement::Violated {
            verdict.assumptions.push(nil_reads::assumption(taken).to_owned());
        }
    }
    Ok(others.passes)
}

fn are_known<S: AsRef<str>>(models: &[S]) -> Result<(), UnknownChecker> {
    match models.iter().map(AsRef::as_ref).find(|model| find(model).is_none()) {
        Some(model) => Err(UnknownChecker { name: model.to_owned() }),
        None => Ok(()),
    }
}

fn judge_events<E: Events, S: AsRef<str>>(
    events: &mut E,
    models: &[S],
    options: &CheckOptions,
) -> Result<JudgedFile, E::Error> {
    let names = || models.iter().map(AsRef::as_ref);
    let by_session = |model: &str| {
        let is_timed = |model: &RegisterProperties| model.guarantee.is_some_and(|promise| promise.real_time);
        find_register_model(model).is_some_and(|model| model.one_pass.is_some() && !is_timed(model))
    };
    let with_sessions = names().any(by_session);
    let memory_max = options.budget.memory_bytes_max;
    let passed = pass(events, with_sessions, Pace { bytes_max: memory_max, ..Pace::default() })?;
    let mut passes = 1;
    // What fits clocks that are equal fits clocks that differ.
    let shown = |model| shown(model, &passed, options).map(|verdict| clock_error::note_clock_error(verdict, options));
    let mut verdicts: Vec<Option<Verdict>> = names().map(shown).collect();
    let left = |verdicts: &[Option<Verdict>], wanted: &dyn Fn(&str) -> bool| -> Vec<usize> {
        let at = |at: &usize| verdicts[*at].is_none() && wanted(models[*at].as_ref());
        (0..models.len()).filter(at).collect()
    };
    let operations = passed.operations.iter().sum::<u64>();
    let fits_whole = operations * OPERATION_BYTES <= memory_max;
    let is_local = is_by_key;
    let mut verdicts_by_part: Vec<Vec<Verdict>> = models.iter().map(|_| Vec::new()).collect();
    let groups = if fits_whole { Some(vec![0; passed.keys.len()]) } else { groups(&passed, memory_max) };
    let wanted = if fits_whole { left(&verdicts, &can_judge) } else { left(&verdicts, &is_local) };
    if let Some(groups) = groups.filter(|_| !wanted.is_empty()) {
        for group in 0..groups.iter().max().map_or(1, |last| last + 1) {
            let in_group = |key: usize| groups[key] == group;
            let size = |key: usize| if in_group(key) { passed.operations[key] } else { 0 };
            let expected = (0..passed.keys.len()).map(size).sum::<u64>() as usize;
            let mut key = 0;
            let registers = registers_of_keys(events, expected, |_| {
                key += 1;
                in_group(key - 1)
            })?;
            passes += 1;
            let case = Case { registers: Some(registers), ..Case::default() };
            for at in &wanted {
                let checker = find(models[*at].as_ref()).expect("looked for above");
                verdicts_by_part[*at].push(uncertain_order::check_model(checker, &case, options));
            }
        }
        for at in wanted {
            verdicts[at] = Some(merge::together(std::mem::take(&mut verdicts_by_part[at])));
        }
    }
    for at in left(&verdicts, &|_| true) {
        let model = models[at].as_ref();
        let told = match &passed.fit {
            Fit::Misfit { key, values } if model == "linearizable" => {
                passes += 1;
                let name = &passed.keys[*key as usize];
                counterexample::tell(events, name, values, &passed, options)?
            }
            _ => None,
        };
        verdicts[at] = Some(told.unwrap_or_else(|| too_large(model, &passed, memory_max)));
    }
    let verdicts = verdicts.into_iter().map(|verdict| verdict.expect("each was judged")).collect();
    Ok(JudgedFile { verdicts, notes: passed.notes, operations, passes, versions_max: passed.versions_max })
}

/// The verdict `holds`, if the one pass shows it and there is evidence.
fn shown(model: &str, passed: &Passed, options: &CheckOptions) -> Option<Verdict> {
    if passed.fit != Fit::Linearizable || (model == "linearizable" && !options.real_time_writes) {
        return None;
    }
    let of_registers = find_register_model(model)?;
    let count = of_registers.one_pass?(&passed.evidence);
    if count == 0 {
        return None;
    }
    let keys = passed.keys.len() as u64;
    let Some(promise) = of_registers.guarantee else {
        let counts = Counts {
            keys,
            sessions: u64::from(passed.sessions),
            operations: passed.reads + passed.changes,
            reads: passed.reads,
            unknown_reads: 0,
            evidence: count,
        };
        return Some(check::holding_verdict(check::initial_verdict(model, &counts), &counts));
    };
    let real_time_writes = options.real_time_writes && model != "sequential";
    let verdict = crate::registers::versions::check::initial_verdict(
        model,
        promise,
        &CheckOptions { real_time_writes, ..options.clone() },
    );
    let counts = fast_path::Counts { keys, reads: passed.reads, changes: passed.changes, possibly_stale: count };
    Some(fast_path::holding_verdict(verdict, &counts))
}

/// A group for each key so that every group fits the memory; `None`: one key alone does not.
fn groups(passed: &Passed, memory_max: u64) -> Option<Vec<usize>> {
    let room = memory_max / OPERATION_BYTES;
    let (mut group, mut used) = (0, 0);
    let mut groups = Vec::with_capacity(passed.operations.len());
    for operations in &passed.operations {
        if *operations > room {
            return None;
        }
        if used + operations > room {
            (group, used) = (group + 1, 0);
        }
        used += operations;
        groups.push(group);
    }
    Some(groups)
}

/// `unknown`, with what it would take.
fn too_large(model: &str, passed: &Passed, memory_max: u64) -> Verdict {
    let mut verdict = Verdict::new(model);
    let is_local = is_by_key(model);
    let all: u64 = passed.operations.iter().sum();
    let needed = if is_local { passed.operations.iter().copied().max().unwrap_or(0) } else { all };
    verdict.count("operations", all);
    if !can_judge(model) {
        let why = "This model needs the complete history in memory.";
        return verdict.unknown(Reason::Memory, format!("{why} Raise --memory above {}.", size(memory_max)));
    }
    let why = match &passed.fit {
        Fit::Linearizable => "One pass over the history cannot decide this model.".to_owned(),
        Fit::Misfit { .. } => {
            "Not every register is linearizable, so one pass over the history cannot decide this model.".to_owned()
        }
        Fit::Unknown(why) => format!("{why} So one pass over the history cannot decide this model."),
    };
    let what = if is_local { "the largest key" } else { "the complete history" };
    verdict.explanation.push(why);
    verdict.unknown(
        Reason::Memory,
        format!(
            "Checking {what} needs {} for {}, but the limit is {}. Raise --memory.",
            size(needed * OPERATION_BYTES),
            counted(needed, "operation"),
            size(memory_max)
        ),
    )
}

/// `120 kB`, `31 MB`.
fn size(bytes: u64) -> String {
    if bytes < 10_000_000 { format!("{} kB", bytes / 1_000) } else { format!("{} MB", bytes / 1_000_000) }
}
