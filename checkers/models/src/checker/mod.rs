//! The interface that every model implements, and the code that models share.
//!
//! A model declares one [`Checker`] constant in its own file and has one line in the registry. The
//! constant determines which histories the model applies to, whether it can check a stream, and how
//! it is checked when the real-time order of operations is uncertain.

pub mod case;
pub(crate) mod clock_error;
pub(crate) mod context;
pub mod final_reads;
pub mod guarantee;
pub mod per_key;
pub mod properties;
pub mod read_results;
pub mod semantics;
pub mod shape;
pub mod vocabulary;
pub mod workload;

use crate::verdict::Verdict;
use context::Context;
use guarantee::{Evidence, Guarantee};
use hearsay_history::History;

use vocabulary::Vocabulary;

pub(crate) use properties::{Needs, OrderOfWrites, Properties, RefutedBy, Timing};
use workload::Workload;

/// A consistency model and the function that checks it.
#[derive(Clone, Copy, Debug)]
pub struct Checker {
    /// The model's name in campaigns and verdicts.
    pub name: &'static str,
    /// One sentence that states what a `holds` verdict guarantees.
    pub meaning: &'static str,
    /// The publication that defines the model.
    pub source: &'static str,
    /// The kind of history that the model checks.
    pub(crate) domain: Domain,
    /// The model's requirement on the real-time order between clients.
    pub(crate) order: TimeOrder,
    /// The properties that a run needs to know.
    pub properties: Properties,
    /// Checks a history against the model.
    pub(crate) check: fn(&History<'_>, &Context<'_>) -> Verdict,
}

/// The kind of history that a model checks.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Domain {
    /// Observations of a cluster and its clients other than the values that reads returned.
    Run,
    /// Registers.
    Registers(RegisterProperties),
    /// Transactions.
    Transactions,
    /// Another data type. The function returns whether a recording is of that type, and the vocabulary
    /// lists the operations that the model understands.
    Data(fn(&Workload<'_>) -> bool, &'static Vocabulary),
    /// A data type whose function names other models also recognize. If `applies` accepts a
    /// recording, the only other models that can be selected are those in `compatible`.
    Exclusive {
        vocabulary: &'static Vocabulary,
        applies: fn(&Workload<'_>) -> bool,
        compatible: &'static [&'static str],
    },
}

/// The properties of a register model.
#[derive(Clone, Copy, Debug)]
pub struct RegisterProperties {
    /// Whether each key is checked independently.
    pub by_key: bool,
    /// Whether imported histories are checked against this model by default.
    pub(crate) is_default: bool,
    /// The guarantee about versions, if it fully defines the model.
    pub guarantee: Option<Guarantee>,
    /// Set for models that hold whenever each register is linearizable, which a single pass can
    /// show. Returns the number of operations in that pass that could have violated the model.
    pub one_pass: Option<fn(&Evidence) -> u64>,
}

impl RegisterProperties {
    /// A model that checks all keys together.
    pub(crate) const ALL_KEYS: RegisterProperties =
        RegisterProperties { by_key: false, is_default: true, guarantee: None, one_pass: None };
    /// A model that checks each key independently.
    pub(crate) const BY_KEY: RegisterProperties = RegisterProperties { by_key: true, ..RegisterProperties::ALL_KEYS };
}

/// A model's requirement on the real-time order between operations of different clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimeOrder {
    /// The model never compares the times of different clients.
    Any,
    /// The model only needs to know which operations belong to the same session.
    Sessions,
    /// The model uses the order where it is known, and allows any order elsewhere. `in_sessions` is
    /// the strongest implied model that needs only sessions.
    Known { in_sessions: Option<&'static str> },
    /// The model cannot be checked without a real-time order.
    Needed,
}

impl Checker {
    /// Returns the register properties, if this is a register model.
    pub(crate) fn register_properties(&self) -> Option<&RegisterProperties> {
        match &self.domain {
            Domain::Registers(properties) => Some(properties),
            _ => None,
        }
    }
}
