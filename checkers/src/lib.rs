//! Histories and the pure functions that judge them.
//!
//! A checker is a pure function: [`Case`] in, [`Verdict`] out. It shares no code with the system it judges, and infers
//! the order of versions from the history alone. [`judge`] runs checkers by name; [`checkers`] lists them.
//!
//! The way of a history: `history.jsonl` ([`read_jsonl`]) -> [`Event`]s -> [`History`] (validated) -> operations by key
//! (`key_history`) -> what is known about the order of versions (`version_graph`, `order`) -> a verdict in sentences.
//! Files that are larger than memory are judged as they are read ([`stream`]).
//!
//! Registers, here in the short form of [`dsl`]: sessions, causality, regular, linearizable, staleness.
//!
//! ```
//! use hearsay_checkers::{CheckOptions, Judgement, dsl, judge};
//!
//! let history = "p1 w x=5 [0..10]\np1 w x=7 [20..30]\np3 r x=7 [40..50]\np3 r x=5 [60..70]";
//! let case = dsl::case(history).unwrap();
//! let verdicts = judge(&case, &["monotonic-reads", "read-your-writes"], &CheckOptions::default()).unwrap();
//! assert_eq!((verdicts[0].judgement, verdicts[0].kinds[0].kind.as_str()), (Judgement::Violated, "stale-read"));
//! // Nobody read what it had written itself: that is not known, and not green.
//! assert_eq!(verdicts[1].judgement, Judgement::Unknown);
//! ```
//!
//! What replicas held at the end: convergence and acknowledged writes.
//!
//! ```
//! use hearsay_checkers::{CheckOptions, Judgement, dsl, judge};
//!
//! let run = "p1 w x=5 [0..10]\np2 w x=7 [20..30]\n\
//!            final replication=2 converged=100 deadline=1000\nfinal n1 x=5\nfinal n2 x=5";
//! let verdicts = judge(&dsl::case(run).unwrap(), &["acknowledged-writes"], &CheckOptions::default()).unwrap();
//! assert_eq!((verdicts[0].judgement, verdicts[0].kinds[0].kind.as_str()), (Judgement::Violated, "lost-write"));
//! ```
//!
//! Other data types, from a file of another system: sets, counters, queues, ids, banks, broadcasts.
//!
//! ```
//! use hearsay_checkers::import::{ImportOptions, read_recording};
//! use hearsay_checkers::{Case, CheckOptions, Judgement, applicable, judge};
//!
//! let file = "{:process 0, :type :invoke, :f :add, :value 1}\n{:process 0, :type :ok, :f :add, :value 1}\n\
//!             {:process 0, :type :invoke, :f :read, :value nil}\n{:process 0, :type :ok, :f :read, :value []}\n";
//! let recording = read_recording(file.as_bytes(), &ImportOptions::default()).unwrap();
//! let models = applicable(&recording);
//! assert_eq!(models, ["set", "set-full"]);
//! let case = Case { recording: Some(recording), ..Case::default() };
//! let verdicts = judge(&case, &models, &CheckOptions::default()).unwrap();
//! assert!(verdicts.iter().all(|verdict| verdict.judgement == Judgement::Violated));
//! ```

mod checker;
mod cluster;
mod compat;
mod datatypes;
mod formats;
mod history;
pub mod registers;
mod render;
pub mod search;
mod selection;
pub mod stream;
pub mod transactions;
mod util;
mod verdict;

#[cfg(test)]
use hearsay_soak as soak;

pub use checker::Checker;
pub use checker::case::{Case, DotLog, FaultWindow, FinalEntry, FinalNode, FinalState, Gossip, Phase, SecondExchange};
pub use checker::per_key::has_nothing_to_judge;
pub use checker::vocabulary::Misfit;
pub use compat::*;
pub use history::builder::{HistoryBuilder, HistoryError};
pub use history::event::{Event, EventType, Function, History, Items, OpIndex, Operation, Outcome, ProcessId};
pub use history::jsonl::{ReadError, read_jsonl};
pub use history::recording::interpretation::NilReads;
pub use history::registers::jsonl::registers_from_jsonl;
pub use render::timeline::{timeline_svg, verdicts_svg, violation_svg};
pub use selection::aliases::model_aliases;
pub use selection::applicable::{applicable, closest_model, models_for, models_of};
pub use selection::check::judge;
pub use selection::lattice::{Lattice, Standing, strongest, strongest_by};
pub use selection::linearization::linearizations;
pub use selection::register_models::{REGISTER_MODELS, RegisterModel};
pub use selection::registry::{UnknownChecker, checkers, find};
pub use util::suggest::nearest;
pub use verdict::budget::{Budget, Stop, StopFn};
pub use verdict::options::{AvailabilityBounds, CheckOptions, DataOptions, GossipBounds};
pub use verdict::reason::Reason;
pub use verdict::witness::Linearization;
pub use verdict::{Judgement, KindCount, Verdict};
