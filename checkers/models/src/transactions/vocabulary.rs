//! The operations that the isolation levels understand.

use crate::checker::shape::is_composite;
use crate::checker::vocabulary::{Conflict, Operations, Signature, Vocabulary};
use hearsay_history::event::Outcome;
use hearsay_history::ignorable::is_acknowledgement;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::transactions::converter::{is_transaction, micro_operations};
use hearsay_history::transactions::micro_operations::{Function, list_items, parse_micro_operation};

/// The operations that the isolation levels understand. The name of the function does not matter.
pub static OPERATIONS: Vocabulary = Vocabulary { conflicts, ..Vocabulary::of(&[Signature::any(is_transaction)]) };

/// Finds the transactions that contain anything other than reads, writes and appends of single
/// keys.
fn conflicts(operations: Operations<'_>) -> Vec<Conflict> {
    let operations = &Vec::from_iter(operations.iter());
    // Whether some write stores a collection. Only then may a read return a map or a set.
    let writes_collections = std::cell::LazyCell::new(|| {
        let all = operations.iter().flat_map(micro_operations).filter_map(parse_micro_operation);
        all.into_iter().any(|(f, _, value)| matches!(f, Function::Write) && is_composite(value))
    });
    let conflict = |operation: &PairedOperation<'_>| {
        let all = micro_operations(operation);
        let has_results = operation.result().is_none_or(|result| list_items(result).len() == all.len());
        if !has_results && !is_acknowledgement(operation.value(), operation) {
            return Some("the model expects the micro-operations with their results");
        }
        if all.len() < list_items(operation.argument()).len() {
            return Some("the transaction was invoked with more micro-operations");
        }
        all.iter().find_map(|micro| match parse_micro_operation(micro) {
            None => Some("the model only knows the micro-operations `r`, `w` and `append`, each with one key"),
            Some((Function::Read, ..)) if !has_results => Some("the results of its reads are missing"),
            Some((Function::Read, _, Datum::Map(_) | Datum::Set(_))) if !*writes_collections => {
                Some("the model expects each read to return one value or a list")
            }
            Some((Function::Write, _, Datum::Nil)) if operation.outcome != Outcome::Fail => {
                Some("the model cannot check a write of nil")
            }
            Some(_) => None,
        })
    };
    operations.iter().enumerate().filter_map(|(at, operation)| Some((at, conflict(operation)?))).collect()
}
