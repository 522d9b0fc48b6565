//! Checks which isolation levels a history of transactions satisfies, and explains violations.
//!
//! The input is a [`TransactionHistory`] of list appends, register writes, or both. `inference`
//! determines the writer that each read saw and the order of versions. `graph` holds the resulting
//! dependencies and finds their cycles. `isolation` decides each [`Level`] and reports the shortest
//! cycle. Anomalies that a database permits on purpose can be exempted with [`Allowed`].
//!
//! Sources: Adya, Weak consistency, 1999 (phenomena); Cerone, Bernardi and Gotsman 2015 and Cerone
//! and Gotsman 2018 (levels by allowed cycles); Biswas and Enea 2019 and Moldt et al. 2025
//! (polynomial levels of registers); Kingsbury and Alvaro, Elle, 2020 (inferring the order of
//! versions from lists, explanations).
//!
//! Invariants: a reported violation holds under every version order that the history allows, and
//! `holds` means that some version order satisfies the level. The graph algorithms require unique
//! values per key. If values repeat, `duplicate_writes` searches for a serial order instead.
//! Predicate reads are not supported, so repeatable read and serializability coincide.
//!
//! ```
//! use hearsay_checkers::transactions::{Anomaly, Level, Scope, analyse, notation};
//! use hearsay_checkers::{CheckOptions, Judgement};
//!
//! // Write skew: each of two transactions reads what the other one changes.
//! let text = "p0 txn r(x)=[] append(y,1) [0..10]\np1 txn r(y)=[] append(x,1) [0..10]\np2 txn r(x)=[1] r(y)=[1] [20..30]";
//! let history = notation::transactions(text).unwrap();
//! let analysis = analyse(&history, &CheckOptions::default());
//! assert_eq!(analysis.level(Level::SnapshotIsolation).judgement, Judgement::Holds);
//! assert_eq!(analysis.level(Level::Serializable).judgement, Judgement::Violated);
//! assert!(analysis.findings.iter().any(|finding| finding.anomaly == Anomaly::G2Item(Scope::Plain)));
//! ```

mod analysis;
mod budget;
pub(crate) mod checker;
pub(crate) mod finding;
mod graph;
pub(crate) mod inference;
pub(crate) mod isolation;
pub mod level;
pub(crate) mod serial_order;
pub mod vocabulary;

pub use crate::verdict::allowed_anomalies::{Allowed, UnknownAnomaly, anomaly_names};
pub use crate::verdict::anomaly::{Anomaly, Scope};
pub use crate::verdict::options::TransactionOptions;
pub use analysis::{Analysis, analyse};
pub use finding::{Finding, FindingEdge, LevelVerdict};
pub use hearsay_history::transactions::TransactionsError;
pub use hearsay_history::transactions::{
    MicroOp, Transaction, TransactionHistory, TransactionHistoryBuilder, TransactionId, Value, notation,
};
pub use level::Level;
