//! Finds and compares the vocabularies of models.

use crate::checker::vocabulary::Vocabulary;
use crate::checker::{Checker, Domain};
use crate::registers::atomicity::linearizable;
use crate::transactions;

/// Returns the vocabulary of a model. Models of a run, such as `availability`, accept every
/// operation and have none.
pub(crate) fn of(checker: &Checker) -> Option<&'static Vocabulary> {
    match checker.domain {
        Domain::Run => None,
        Domain::Registers(_) => Some(&linearizable::OPERATIONS),
        Domain::Transactions => Some(&transactions::vocabulary::OPERATIONS),
        Domain::Data(_, vocabulary) | Domain::Exclusive { vocabulary, .. } => Some(vocabulary),
    }
}

/// Whether a model has a vocabulary, or needs none.
pub fn declares_its_functions(checker: &Checker) -> bool {
    of(checker).is_none_or(|vocabulary| !vocabulary.signatures.is_empty())
}

/// Whether two models check the same kind of workload.
pub fn have_same_functions(first: &Checker, second: &Checker) -> bool {
    match (of(first), of(second)) {
        (Some(first), Some(second)) => first.shares_functions_with(second),
        (first, second) => first.is_none() && second.is_none(),
    }
}
