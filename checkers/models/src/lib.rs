//! The consistency models. Each is a pure function from a history and its context to a verdict.
//!
//! Programs use this crate through `hearsay_checkers`. Each directory imports only from the directories above it in
//! this table.
//!
//! | Directory | Contents |
//! |---|---|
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
//! | `render` | SVG diagrams |

pub mod checker;
pub mod cluster;
pub mod datatypes;
pub mod durability;
pub mod gossip;
pub mod opportunities;
pub mod registers;
pub mod render;
pub mod search;
pub mod selection;
pub mod transactions;
pub mod verdict;
