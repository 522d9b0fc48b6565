//! The entry point that runs checkers by name.

use super::aliases;
use super::preparation::PreparedCase;
use super::registry::{UnknownChecker, find};
use crate::checker::Checker;
use crate::checker::case::Case;
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// Judges a case by the named checkers, in that order.
///
/// # Errors
/// A name that no checker has; then nothing was judged.
pub fn judge<S: AsRef<str>>(case: &Case, names: &[S], options: &CheckOptions) -> Result<Vec<Verdict>, UnknownChecker> {
    let checkers = names.iter().map(|name| {
        let name = name.as_ref();
        find(name).ok_or_else(|| UnknownChecker { name: name.to_owned() })
    });
    let checkers = checkers.collect::<Result<Vec<_>, _>>()?;
    let taken = PreparedCase::of(case);
    let check = |(checker, name): (&Checker, &S)| {
        let mut verdict = taken.check(checker, options);
        verdict.assumptions.extend(aliases::note(name.as_ref()));
        verdict
    };
    Ok(checkers.into_iter().zip(names).map(check).collect())
}
