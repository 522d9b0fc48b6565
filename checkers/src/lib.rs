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
//! Each directory imports only from the directories above it in this table.
//!
//! | Directory | Contents |
//! |---|---|
//! | `util` | Hash tables, partial orders and text formatting |
//! | `history` | The `History` that every model reads, and its sources |
//! | `verdict` | Verdicts, reasons, options and budgets |
//! | `checker` | The interface that every model implements, and code that models share |
//! | `search` | The generic linearizability search, and the `Model` trait |
//! | `registers` | Session, causal and linearizability models |
//! | `transactions` | Isolation levels |
//! | `datatypes` | Sets, counters, queues, locks, logs, banks and broadcasts |
//! | `cluster` | Availability, convergence and other properties of a cluster's run |
//! | `gossip` | Membership, broadcast and convergence, from polls of each node's local state |
//! | `durability` | The comparison of a run's final reads with its acknowledged writes |
//! | `selection` | The registry, and the choice of models for a history |
//! | `opportunities` | Counts of the situations in which a model could have been violated |
//! | `formats` | Import and export |
//! | `stream` | Checks of histories that are too large to keep as records |
//! | `render` | SVG diagrams |

mod checker;
mod cluster;
mod datatypes;
mod durability;
mod formats;
pub mod gossip;
mod history;
mod opportunities;
mod registers;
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
pub use checker::properties::{Needs, OrderOfWrites, Properties, RefutedBy, Timing};
pub use checker::semantics::{ClockFault, Semantics};
pub use checker::vocabulary::Misfit;
pub use cluster::availability::check as check_availability;
pub use cluster::final_state::READ_DIFFERS;
pub use datatypes::locks::fenced_lock::doubt_fencing_tokens;
pub use durability::{LOSS_KINDS, has_complete_final_polls, lost_writes};
pub use formats::{dsl, export, import, jepsen_store};
pub use history::History;
pub use history::builder::{HistoryBuilder, HistoryError};
pub use history::event::{Event, EventType, Function, Items, OpIndex, Operation, Outcome, ProcessId, RunHistory};
pub use history::jsonl::{ReadError, read_jsonl};
pub use history::recording as record;
pub use history::recording::interpretation::NilReads;
pub use history::siblings::{SIBLINGS_MARKER, encode_siblings};
pub use history::versions::ReportedVersions;
pub use opportunities::{Opportunities, Opportunity, opportunities};
pub use registers::atomicity::staleness::figures::{ReadCounts, Staleness, Visibility};
pub use registers::atomicity::staleness::{STALENESS, check_staleness, measure_staleness};
pub use render::anomaly::anomaly_svg;
pub use render::timeline::{timeline_svg, verdicts_svg, violation_svg};
pub use search::model;
pub use selection::aliases::model_aliases;
pub use selection::applicable::{applicable, closest_model, models_for, models_of};
pub use selection::check::judge;
pub use selection::lattice::{Lattice, Standing, implies, strongest, strongest_by};
pub use selection::linearization;
pub use selection::linearization::linearizations;
pub use selection::readings::shared_verdict;
pub use selection::register_models::{REGISTER_MODELS, RegisterModel};
pub use selection::registry::{UnknownChecker, checkers, find};
pub use selection::sessions::{depends_on_sessions, judge_with_semantics};
pub use selection::vocabularies::{declares_its_functions, have_same_functions};
pub use util::suggest::nearest;
pub use verdict::budget::{Budget, Stop, StopFn};
pub use verdict::edge::Edge;
pub use verdict::observer::{CheckEvent, Observer};
pub use verdict::options::{AvailabilityBounds, CheckOptions, DataOptions, GossipBounds};
pub use verdict::reason::Reason;
pub use verdict::witness::Linearization;
pub use verdict::{Judgement, KindCount, Verdict};
