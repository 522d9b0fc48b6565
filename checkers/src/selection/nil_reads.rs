//! What an ok read of nil says, where a register is read.
//!
//! Knossos takes it as a read whose result is not known: its models let it pass whatever the register holds. Porcupine's logs,
//! Jepsen's stored histories and systems with a value for "absent" mean that nothing was there. By default a history is taken
//! as the tool whose format it has takes it ([`default_for_recording`]).
//!
//! A read that returned what is not known restricts nothing, and neither does one that failed. So the first is turned into the
//! second, and then every model of registers judges exactly what is left. Fewer restrictions never break a model: where the
//! stricter reading holds, or the looser one is violated, the other need not be asked, and nothing was decided by the choice.
//! Where it was, the verdict says so.

use super::uncertain_order;
use crate::checker::Checker;
use crate::checker::case::Case;
use crate::checker::per_key::has_nothing_to_judge;
use crate::history::nil_reads::{as_unknown, default_for_recording, is_nil_read};
use crate::history::recording::interpretation::NilReads;
use crate::verdict::options::CheckOptions;
use crate::verdict::{Judgement, Verdict};

/// Judges a recording of registers, its reads of nil taken as the options or its format say.
pub(crate) fn check_model(checker: &Checker, case: &Case, options: &CheckOptions) -> Verdict {
    let check = |case: &Case| uncertain_order::check_model(checker, case, options);
    let Some(recording) = case.recording.as_ref().filter(|recording| recording.records.iter().any(is_nil_read)) else {
        return check(case);
    };
    let looser = || check(&Case { recording: Some(as_unknown(recording)), ..Case::default() });
    let taken = options.nil_reads.unwrap_or_else(|| default_for_recording(recording));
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
