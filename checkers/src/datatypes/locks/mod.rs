//! Models for locks, semaphores and leader elections.
//!
//! | the history | models |
//! |---|---|
//! | acquires that return tokens | fenced-lock |
//! | acquires of several permits, or a number of permits | semaphore |
//! | an owner got the lock again before it began to release it | reentrant-mutex |
//! | any other acquires and releases | mutex |
//! | leaders with their terms | leader-election |
//!
//! Tokens are there for locks whose holder may lose them without knowing: who checks them may live with two holders. So a
//! history with tokens is judged by its tokens; `mutex` judges the rest for those who ask, and the verdict counts it.

mod check;
pub(crate) mod fenced_lock;
mod holders;
pub(crate) mod leader_election;
pub(crate) mod mutex;
mod operations;
pub(crate) mod reentrant_mutex;
mod search;
pub(crate) mod semaphore;

/// Whether what a function did may be said in several fields.
pub(crate) fn has_compound_value(f: &str) -> bool {
    operations::acquires(f).is_some() || leader_election::speaks(f)
}

/// Whether a field says a part of what such a function did.
pub(crate) fn is_value_field(field: &str) -> bool {
    operations::is_field(field) || leader_election::is_field(field)
}
