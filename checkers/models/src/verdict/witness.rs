//! The operation orders that a check returns as evidence for its verdict.

use std::sync::{Arc, Mutex, PoisonError};

use serde::{Deserialize, Serialize};

use hearsay_history::event::OpIndex;

/// An order of the operations on one key, or of transactions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Linearization {
    /// The key; `None` where the history has none, and for transactions.
    pub key: Option<String>,
    /// The operations, ordered so that each result follows from the preceding operations. Failed
    /// operations and unneeded indeterminate ones are omitted. Empty if transactions have no order.
    pub order: Vec<OpIndex>,
    /// The completed operations that do not fit in the order. For transactions, these are the
    /// conflicting ones that the verdict names. Empty if the order explains everything.
    pub left_out: Vec<OpIndex>,
}

/// A collector for the witness orders that models find.
#[derive(Clone, Debug, Default)]
pub struct Orders(Arc<Mutex<Vec<Linearization>>>);

/// All collectors are equal, because they do not affect the verdict.
impl PartialEq for Orders {
    fn eq(&self, _: &Orders) -> bool {
        true
    }
}

impl Orders {
    /// Removes and returns the collected orders. They are not sorted by key.
    pub fn take(&self) -> Vec<Linearization> {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn push(&self, order: Linearization) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(order);
    }
}
