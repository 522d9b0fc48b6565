//! Consistency checkers for histories of operations on distributed systems.
//!
//! A checker is a pure function from a [`History`] and its context to a [`Verdict`]. A [`Case`] holds
//! the sources of both. The verdict is `holds`,
//! `violated` with a counterexample, or `unknown` with a [`Reason`]. Checkers share no code with
//! the system that they check. [`checkers`] lists them, and [`judge`] runs them by name.
//!
//! # Examples
//!
//! This history is written in the short notation of [`dsl`]. Process 3 reads 7 and then the older
//! value 5, which violates monotonic reads.
//!
//! ```
//! use hearsay_checkers::{CheckOptions, Judgement, dsl, judge};
//!
//! let history = "p1 w x=5 [0..10]\np1 w x=7 [20..30]\np3 r x=7 [40..50]\np3 r x=5 [60..70]";
//! let case = dsl::case(history).unwrap();
//! let models = ["monotonic-reads", "read-your-writes"];
//! let verdicts = judge(&case, &models, &CheckOptions::default()).unwrap();
//! assert_eq!(verdicts[0].judgement, Judgement::Violated);
//! assert_eq!(verdicts[0].kinds[0].kind, "stale-read");
//! // No process read a key that it had written, so there is no evidence for read-your-writes.
//! assert_eq!(verdicts[1].judgement, Judgement::Unknown);
//! ```
//!
//! A case can include the final state of the replicas. Here both replicas lost the second write.
//!
//! ```
//! use hearsay_checkers::{CheckOptions, dsl, judge};
//!
//! let run = "p1 w x=5 [0..10]\np2 w x=7 [20..30]\n\
//!            final replication=2 converged=100 deadline=1000\nfinal n1 x=5\nfinal n2 x=5";
//! let case = dsl::case(run).unwrap();
//! let verdicts = judge(&case, &["acknowledged-writes"], &CheckOptions::default()).unwrap();
//! assert_eq!(verdicts[0].kinds[0].kind, "lost-write");
//! ```
//!
//! [`import`] reads the histories of other systems, and [`applicable`] selects the models for them.
//! This Jepsen history adds an element to a set and then reads an empty set.
//!
//! ```
//! use hearsay_checkers::import::{ImportOptions, read_recording};
//! use hearsay_checkers::{Case, CheckOptions, Judgement, applicable, judge};
//!
//! let file = "{:process 0, :type :invoke, :f :add, :value 1}
//!             {:process 0, :type :ok, :f :add, :value 1}
//!             {:process 0, :type :invoke, :f :read, :value nil}
//!             {:process 0, :type :ok, :f :read, :value []}\n";
//! let recording = read_recording(file.as_bytes(), &ImportOptions::default()).unwrap();
//! let models = applicable(&recording);
//! assert_eq!(models, ["set", "set-full"]);
//! let case = Case { recording: Some(recording), ..Case::default() };
//! let verdicts = judge(&case, &models, &CheckOptions::default()).unwrap();
//! assert!(verdicts.iter().all(|verdict| verdict.judgement == Judgement::Violated));
//! ```
//!
//! To check a data type of your own, implement [`model::Model`]. To check a history that does not
//! fit in memory, use [`stream`].
//!
//! # Source layout
//!
//! This crate joins three others:
//!
//! - [`hearsay_history`] has the [`History`] that every model reads, and decides what its operations mean.
//! - [`hearsay_models`] has the models, and selects those that apply to a history.
//! - [`hearsay_import`] reads files. It asks the models only whether they understand the functions of a file.

pub mod dsl;
pub mod export;
pub mod jepsen_store;
pub mod stream;

pub use hearsay_history::History;
pub use hearsay_history::builder::{HistoryBuilder, HistoryError};
pub use hearsay_history::event::{
    Event, EventType, Function, Items, OpIndex, Operation, Outcome, ProcessId, RunHistory,
};
pub use hearsay_history::jsonl::{ReadError, read_jsonl};
pub use hearsay_history::recording as record;
pub use hearsay_history::recording::interpretation::NilReads;
pub use hearsay_history::siblings::{SIBLINGS_MARKER, encode_siblings};
pub use hearsay_history::versions::ReportedVersions;
pub use hearsay_import as import;
pub use hearsay_models::checker::Checker;
pub use hearsay_models::checker::case::{
    Case, DotLog, FaultWindow, FinalEntry, FinalNode, FinalState, Gossip, Phase, SecondExchange,
};
pub use hearsay_models::checker::per_key::has_nothing_to_judge;
pub use hearsay_models::checker::properties::{Needs, OrderOfWrites, Properties, RefutedBy, Timing};
pub use hearsay_models::checker::semantics::{ClockFault, Semantics};
pub use hearsay_models::checker::vocabulary::Misfit;
pub use hearsay_models::cluster::availability::check as check_availability;
pub use hearsay_models::datatypes::locks::fenced_lock::doubt_fencing_tokens;
pub use hearsay_models::durability::{LOSS_KINDS, has_complete_final_polls, lost_writes};
pub use hearsay_models::opportunities::{Opportunities, Opportunity, opportunities};
pub use hearsay_models::registers::atomicity::staleness::figures::{ReadCounts, Staleness, Visibility};
pub use hearsay_models::registers::atomicity::staleness::{STALENESS, check_staleness, measure_staleness};
pub use hearsay_models::render::anomaly::anomaly_svg;
pub use hearsay_models::render::timeline::{timeline_svg, verdicts_svg, violation_svg};
pub use hearsay_models::search::model;
pub use hearsay_models::selection::aliases::model_aliases;
pub use hearsay_models::selection::applicable::{applicable, closest_model, models_for, models_of};
pub use hearsay_models::selection::check::judge;
pub use hearsay_models::selection::defaults::{CheckError, Doubt, Findings};
pub use hearsay_models::selection::lattice::{Lattice, Standing, implies, strongest, strongest_by};
pub use hearsay_models::selection::linearization;
pub use hearsay_models::selection::linearization::linearizations;
pub use hearsay_models::selection::readings::shared_verdict;
pub use hearsay_models::selection::register_models::{REGISTER_MODELS, RegisterModel};
pub use hearsay_models::selection::registry::{UnknownChecker, checkers, find};
pub use hearsay_models::selection::sessions::{depends_on_sessions, judge_with_semantics};
pub use hearsay_models::selection::vocabularies::{declares_its_functions, have_same_functions};
pub use hearsay_models::verdict::budget::{Budget, Stop, StopFn};
pub use hearsay_models::verdict::edge::Edge;
pub use hearsay_models::verdict::figure::Figure;
pub use hearsay_models::verdict::kind::Kind;
pub use hearsay_models::verdict::observer::{CheckEvent, Observer};
pub use hearsay_models::verdict::options::{AvailabilityBounds, CheckOptions, DataOptions, GossipBounds};
pub use hearsay_models::verdict::reason::Reason;
pub use hearsay_models::verdict::witness::Linearization;
pub use hearsay_models::verdict::{Judgement, KindCount, Verdict};
pub use hearsay_models::{gossip, search, transactions};
pub use hearsay_support::suggest::nearest;
