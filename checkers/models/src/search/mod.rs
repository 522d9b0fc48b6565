//! A linearizability checker for a single object of any deterministic data type.
//!
//! The search processes the history event by event. Its *frontier* holds every *configuration* that
//! can explain the events so far: a model state, and the status of each in-flight operation. An
//! operation takes effect only when it must, just before a completion. This is just-in-time
//! linearization (Lowe, *Testing for linearizability*, 2017, after Wing and Gong 1993). The size of
//! the frontier therefore depends on the concurrency of the history, not on its length.
//!
//! These rules keep the frontier small. Each is sound because it drops a configuration only in
//! favor of another that allows all of the same continuations.
//!
//! - A read takes effect as soon as the state matches it.
//! - When an overwrite takes effect, every other in-flight overwrite becomes *free*, because it may
//!   have happened unobserved just before. A free operation may take effect but need not.
//! - An indeterminate operation is free from its invocation.
//! - Among equivalent operations, the one that completes first takes effect first.
//! - A configuration is dropped if another has the same state and fewer obligations.
//!
//! If the search exceeds its step limit, memory limit or deadline, the verdict is `unknown`. A
//! violation is minimized to a short suffix and few operations (`counterexample`). If the budget
//! runs out during minimization, the violation stands and is reported as possibly not minimal.
//!
//! The `shortcuts` module decides some histories in O(n log n) without a search: append-only
//! values, registers with recorded versions, and registers whose timing identifies the write that
//! each read observed. For other registers, a beam search usually finds a linearization if one exists.
//!
//! ```
//! use hearsay_checkers::Budget;
//! use hearsay_checkers::search::{Called, CasRegister, Ended, Limits, RegisterCall, linearize};
//!
//! let call = |call, began, ended| Called { call, began, ended: Some(ended), optional: false };
//! let swap = call(RegisterCall::CompareAndSet(0, 1), 0, 10);
//! let budget = Budget { steps_max: 1_000, ..Budget::default() };
//! let limits = || Limits { budget: &budget };
//! let during = [swap.clone(), call(RegisterCall::Read(0), 5, 15)];
//! let after = [swap, call(RegisterCall::Read(0), 20, 30)];
//! assert_eq!(linearize(&CasRegister, &[0], &during, limits()), Ended::Linearizable);
//! assert_eq!(linearize(&CasRegister, &[0], &after, limits()), Ended::Impossible(1));
//! ```

pub(crate) mod check;
pub(crate) mod conditional;
mod counterexample;
mod explanation;
pub(crate) mod frontier;
pub mod model;
pub(crate) mod objects;
pub(crate) mod sessions;
pub(crate) mod shortcuts;
pub(crate) mod specs;
mod state_space;
mod tied_times;
mod trail;
pub(crate) mod witness;

pub use frontier::{Called, Effect, Ended, Limits, SequentialModel, linearize};
pub use specs::append::{AppendCall, AppendModel};
pub use specs::register::{CasRegister, LastVersions, RegisterCall};
