//! Models for locks, semaphores and leader elections.
//!
//! | The history has | Model |
//! |---|---|
//! | acquires that return tokens | fenced-lock |
//! | acquires of several permits, or a number of permits | semaphore |
//! | an owner that acquires the lock again before releasing it | reentrant-mutex |
//! | any other acquires and releases | mutex |
//! | leaders with their terms | leader-election |
//!
//! Fencing tokens exist for locks that a holder can lose without notice, and they make two holders
//! safe. A history with tokens is therefore checked only by its tokens, unless the user also names
//! `mutex`. The `lock` workload promises both models, so both apply to its history.

mod check;
pub mod fenced_lock;
mod holders;
pub(crate) mod leader_election;
pub(crate) mod mutex;
mod operations;
pub(crate) mod reentrant_mutex;
mod search;
pub(crate) mod semaphore;

pub(crate) use operations::is_lock_workload;
pub use operations::{acquires, is_refused, named_lock, renews};

/// Whether a function's value may be spread over several fields of a record.
pub fn has_compound_value(f: &str) -> bool {
    operations::acquires(f).is_some() || leader_election::is_leader_function(f)
}

/// Whether a field can be part of such a value.
pub fn is_value_field(field: &str) -> bool {
    operations::is_field(field) || leader_election::is_field(field)
}
