//! The entry point that runs checkers by name.

use super::preparation::PreparedCase;
use super::registry::{UnknownChecker, find};
use super::{aliases, fit};
use crate::checker::Checker;
use crate::checker::case::Case;
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// Checks a case against the named models, and returns their verdicts in the same order.
///
/// Each process is one session. In a run of Hearsay, a client can continue as a new process, so check
/// a run with `hearsay::engine::judge::judge_run` instead.
///
/// # Errors
/// Returns an error if a name is unknown. No model is checked in that case.
pub fn judge<S: AsRef<str>>(case: &Case, names: &[S], options: &CheckOptions) -> Result<Vec<Verdict>, UnknownChecker> {
    let checkers = names.iter().map(|name| {
        let name = name.as_ref();
        find(name).ok_or_else(|| UnknownChecker { name: name.to_owned() })
    });
    let checkers = checkers.collect::<Result<Vec<_>, _>>()?;
    let prepared = PreparedCase::of(case);
    let check = |(checker, name): (&Checker, &S)| {
        note_alias(options.observer.around(checker.name, || fit::check(checker, &prepared, options)), name.as_ref())
    };
    Ok(checkers.into_iter().zip(names).map(check).collect())
}

/// Adds an assumption to the verdict if the model was requested by an alias.
pub fn note_alias(mut verdict: Verdict, requested_name: &str) -> Verdict {
    verdict.assumptions.extend(aliases::note(requested_name));
    verdict
}
