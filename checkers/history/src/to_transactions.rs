//! Builds the index of a history of transactions.

use super::event::Outcome;
use super::transactions::converter::{Converter, is_transaction};
use super::transactions::{TransactionHistory, TransactionsError};
use super::{History, ignorable};
use crate::util::text;

impl TransactionHistory {
    /// Indexes a history. Returns `None` if it contains no transactions.
    ///
    /// # Errors
    /// Returns an error if the records cannot be paired, if a transaction contains anything other
    /// than appends, writes and reads, or if the history is too large.
    pub fn of(history: &History<'_>) -> Result<Option<TransactionHistory>, TransactionsError> {
        if let Some(error) = &history.source.pairing_error {
            return Err(error.clone().into());
        }
        let mut converter = Converter::default();
        let mut found = 0_u64;
        let mut others = 0_u64;
        for operation in history.operations() {
            if is_transaction(&operation) {
                converter.add(&operation)?;
                found += 1;
            } else {
                others += 1;
                if operation.outcome != Outcome::Fail && !ignorable::is_ignorable(&operation) {
                    let line = operation.invocation().line();
                    let f = operation.f();
                    converter.builder.skip(|| format!("Line {line} does not fit: `{f}` is not a transaction."));
                }
            }
        }

        if found == 0 {
            return Ok(None);
        }

        let mut builder = converter.builder;
        if !history.has_real_time() {
            builder.untimed();
        }
        if others > 0 {
            let others = text::counted(others, "operation");
            builder.note(format!("Skipped {others} without micro-operations."));
        }
        Ok(Some(builder.finish()?))
    }
}
