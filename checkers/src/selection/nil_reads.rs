//! Applies the chosen meaning of a successful register read that returned nil.
//!
//! Knossos treats such a read as having an unknown result, which matches any register value. In
//! Porcupine's logs, Jepsen's stored histories and systems with an "absent" value, it means that
//! the key was absent. The default follows the tool whose format the history has
//! ([`default_for_recording`]).
//!
//! A read with an unknown result constrains nothing, just like a failed read, so it is converted to
//! one. Removing constraints never causes a violation. The other interpretation therefore needs
//! checking only if the stricter one is violated or the looser one is not. If the choice changes
//! the verdict, the verdict lists it as an assumption.

use super::uncertain_order;
use crate::checker::Checker;
use crate::checker::case::Case;
use crate::checker::per_key::has_nothing_to_judge;
use crate::history::nil_reads::{as_unknown, default_for_recording, is_nil_read};
use crate::history::recording::interpretation::NilReads;
use crate::verdict::options::CheckOptions;
use crate::verdict::{Judgement, Verdict};

/// Checks a register recording, and interprets nil reads according to the options or the format.
pub(crate) fn check_model(checker: &Checker, case: &Case, options: &CheckOptions) -> Verdict {
    let check = |case: &Case| uncertain_order::check_model(checker, case, options);
    let Some(recording) = case.recording.as_ref().filter(|recording| recording.records.iter().any(is_nil_read)) else {
        return check(case);
    };
    let looser = || check(&Case { recording: Some(as_unknown(recording)), ..Case::default() });
    let meaning = options.nil_reads.unwrap_or_else(|| default_for_recording(recording));
    let mut verdict = if meaning == NilReads::Unknown { looser() } else { check(case) };
    let is_violated = verdict.judgement == Judgement::Violated;
    // An exhausted budget does not show that the choice matters.
    let is_satisfied = |verdict: &Verdict| verdict.judgement == Judgement::Holds || has_nothing_to_judge(verdict);
    let decides = match meaning {
        NilReads::Absent => is_violated && is_satisfied(&looser()),
        NilReads::Unknown => !is_violated && check(case).judgement == Judgement::Violated,
    };
    if decides {
        verdict.assumptions.push(assumption(meaning).to_owned());
    }
    verdict
}

/// Returns the assumption to list when the choice changes the verdict.
pub(crate) fn assumption(meaning: NilReads) -> &'static str {
    match meaning {
        NilReads::Absent => {
            "A read of nil means that the key had no value. Pass `--nil-reads unknown` to treat its result as unknown."
        }
        NilReads::Unknown => {
            "A read of nil has an unknown result, as in Knossos. Pass `--nil-reads absent` if it means that the key had no value."
        }
    }
}
