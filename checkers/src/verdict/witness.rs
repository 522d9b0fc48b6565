//! The operation orders that a check returns as evidence for its verdict.

use std::sync::{Arc, Mutex, PoisonError};

use serde::{Deserialize, Serialize};

use crate::history::event::OpIndex;

/// An order of the operations on one key, or of transactions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Linearization {
    /// The key; `None` where the history has none, and for transactions.
    pub key: Option<String>,
    /// The operations, each of which explains its result by those before it. What failed is not there, and neither is an
    /// indeterminate operation that need not have happened. Empty for transactions that have no order.
    pub order: Vec<OpIndex>,
    /// Completed operations that do not fit. Empty: the order explains everything. Of transactions those that contradict each
    /// other: the ones that the verdict names.
    pub left_out: Vec<OpIndex>,
}

/// Where models put the orders that they find.
#[derive(Clone, Debug, Default)]
pub struct Orders(Arc<Mutex<Vec<Linearization>>>);

/// It says where results go, and nothing about what is judged.
impl PartialEq for Orders {
    fn eq(&self, _: &Orders) -> bool {
        true
    }
}

impl Orders {
    /// All that were put in, in no order of the keys.
    pub fn take(&self) -> Vec<Linearization> {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn push(&self, order: Linearization) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(order);
    }
}
