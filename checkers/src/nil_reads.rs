//! What an ok read of nil says, where a register is read.
//!
//! Knossos takes it as a read whose result is not known: its models let it pass whatever the register holds. Porcupine's logs,
//! Jepsen's stored histories and systems with a value for "absent" mean that nothing was there. By default a history is taken
//! as the tool whose format it has takes it ([`by_format`]).
//!
//! A read that returned what is not known restricts nothing, and neither does one that failed. So the first is turned into the
//! second, and then every model of registers judges exactly what is left. Fewer restrictions never break a model: where the
//! stricter reading holds, or the looser one is violated, the other need not be asked, and nothing was decided by the choice.
//! Where it was, the verdict says so.

use crate::checker::Checker;
use crate::import::Format;
use crate::record::{Record, Recording};
use crate::registers::register_function;
use crate::{Case, CheckOptions, EventType, Function, Judgement, NilReads, Verdict, has_nothing_to_judge, uncertain};

/// Whether a read returned nil.
pub(crate) fn is_of_nil(record: &Record) -> bool {
    record.kind == EventType::Ok
        && record.value.is_nil()
        && record.process.is_client()
        && register_function(&record.f) == Some(Function::Read)
}

/// What the tool whose format it is takes an ok read of nil for: Knossos' own files have neither times nor indices, and no key
/// beside the value.
pub(crate) fn by_format(recording: &Recording) -> NilReads {
    let is_of_knossos = |format| of_format(format, recording.reading.numbered, recording.client_records().all(is_bare));
    recording.reading.nil_reads.unwrap_or_else(|| recording.format.map_or(NilReads::Absent, is_of_knossos))
}

/// The same by what is known of the file: whether it has indices, and whether its records are bare.
pub(crate) fn of_format(format: Format, indexed: bool, is_bare: bool) -> NilReads {
    if format == Format::Edn && !indexed && is_bare { NilReads::Unknown } else { NilReads::Absent }
}

/// Whether a record has no time, and a function that Knossos' registers know.
pub(crate) fn is_bare(record: &Record) -> bool {
    record.time.is_none() && &*record.f != "get"
}

/// The recording with what its reads of nil returned taken as not known.
pub(crate) fn as_unknown(recording: &Recording) -> Recording {
    let mut recording = recording.clone();
    recording.records.iter_mut().filter(|record| is_of_nil(record)).for_each(|record| record.kind = EventType::Fail);
    recording
}

/// Judges a recording of registers, its reads of nil taken as the options or its format say.
pub(crate) fn judge(checker: &Checker, case: &Case, options: &CheckOptions) -> Verdict {
    let check = |case: &Case| uncertain::judge(checker, case, options);
    let Some(recording) = case.recording.as_ref().filter(|recording| recording.records.iter().any(is_of_nil)) else {
        return check(case);
    };
    let looser = || check(&Case { recording: Some(as_unknown(recording)), ..Case::default() });
    let taken = options.nil_reads.unwrap_or_else(|| by_format(recording));
    let mut verdict = if taken == NilReads::Unknown { looser() } else { check(case) };
    let is_violated = verdict.judgement == Judgement::Violated;
    // That a budget ended says nothing about the choice.
    let is_not_broken = |verdict: &Verdict| verdict.judgement == Judgement::Holds || has_nothing_to_judge(verdict);
    let decides = match taken {
        NilReads::Absent => is_violated && is_not_broken(&looser()),
        NilReads::Unknown => !is_violated && check(case).judgement == Judgement::Violated,
    };
    if decides {
        verdict.assumptions.push(assumption(taken).to_owned());
    }
    verdict
}

/// What is said where the choice decides.
pub(crate) fn assumption(taken: NilReads) -> &'static str {
    match taken {
        NilReads::Absent => {
            "A read of nil means that the key had no value. Pass `--nil-reads unknown` to treat its result as unknown."
        }
        NilReads::Unknown => {
            "A read of nil has an unknown result, as in Knossos. Pass `--nil-reads absent` if it means that the key had no value."
        }
    }
}
