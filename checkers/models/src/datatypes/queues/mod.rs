//! Models for queues, stacks and priority queues.
//!
//! | functions | models |
//! |---|---|
//! | `push`, `pop`, `peek` | stack |
//! | `insert` or `add` and `delete-min`, `extract-min`, `pop-min` (or `-max`), `insert` and `pop` | priority-queue |
//! | `enqueue` of `{:priority 3, ..}` and `dequeue` | priority-queue |
//!
//! Plain queues (`enqueue`, `dequeue`) use the models `queue` and `total-queue`.

mod indeterminate;
mod interval_cover;
mod lifetimes;
mod nesting;
pub(crate) mod priority_queue;
pub(crate) mod queue;
mod range_trees;
pub(crate) mod stack;
pub(crate) mod total_queue;
