//! The interface that every model implements, and the code that models share.
//!
//! A model declares one [`Checker`] constant in its own file and has one line in the registry. The
//! constant determines which histories the model applies to, whether it can check a stream, and how
//! it is checked when the real-time order of operations is uncertain.

pub(crate) mod case;
pub(crate) mod clock_error;
pub(crate) mod guarantee;
pub(crate) mod ignorable;
pub(crate) mod per_key;
pub(crate) mod read_results;
pub(crate) mod shape;
pub(crate) mod vocabulary;
pub(crate) mod workload;

use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;
use case::Case;
use guarantee::{Evidence, Guarantee};
use workload::Workload;

/// A checker.
#[derive(Clone, Copy, Debug)]
pub struct Checker {
    /// What it is called in campaigns and verdicts.
    pub name: &'static str,
    /// What holds when it says `holds`, in one sentence.
    pub meaning: &'static str,
    /// Where the model comes from.
    pub source: &'static str,
    /// What it judges.
    pub(crate) domain: Domain,
    /// What it asks of the order between clients.
    pub(crate) order: TimeOrder,
    /// Judges a case.
    pub check: fn(&Case, &CheckOptions) -> Verdict,
}

/// What a model judges.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Domain {
    /// What was seen of a cluster and its clients beside what the registers returned.
    Run,
    /// Registers.
    Registers(RegisterProperties),
    /// Transactions.
    Transactions,
    /// Another data type: whether a recording is of it.
    Data(fn(&Workload<'_>) -> bool),
    /// A data type whose functions others take for theirs, too. If a recording is of it, only the models `compatible` it are asked as
    /// well, if it is also of those.
    Exclusive { applies: fn(&Workload<'_>) -> bool, compatible: &'static [&'static str] },
}

/// What else is known of a model of registers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RegisterProperties {
    /// Whether each key is judged by itself.
    pub(crate) by_key: bool,
    /// Whether a history of another system is judged by it unasked.
    pub(crate) is_default: bool,
    /// What it promises about versions, if that is all of it.
    pub(crate) guarantee: Option<Guarantee>,
    /// Of a model that holds where each register is linearizable, so that one pass over a history can show it: how much of what
    /// that pass saw could have broken it.
    pub(crate) one_pass: Option<fn(&Evidence) -> u64>,
}

impl RegisterProperties {
    /// A model that looks at all keys at once.
    pub(crate) const ALL_KEYS: RegisterProperties =
        RegisterProperties { by_key: false, is_default: true, guarantee: None, one_pass: None };
    /// A model that judges each key by itself.
    pub(crate) const BY_KEY: RegisterProperties = RegisterProperties { by_key: true, ..RegisterProperties::ALL_KEYS };
}

/// What a model asks of the order in time between operations of different clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimeOrder {
    /// Nothing: it compares no times of different clients.
    Any,
    /// Nothing, but which operations belong to one session.
    Sessions,
    /// What is known of it counts, and the rest may have been any. `in_sessions`: the strongest model that this one implies and
    /// that asks for sessions alone.
    Known { in_sessions: Option<&'static str> },
    /// Without it there is nothing to say.
    Needed,
}

impl Checker {
    /// What else is known of it, if it is a model of registers.
    pub(crate) fn register_properties(&self) -> Option<&RegisterProperties> {
        match &self.domain {
            Domain::Registers(of_registers) => Some(of_registers),
            _ => None,
        }
    }
}
