//! Models across all keys that are defined by which versions are visible to each operation.
//!
//! A version is *visible* to an operation if a path of session and reads-from edges leads from its
//! write to the operation. The models differ in which session edges count
//! (`vector_clocks::SessionEdges`). The sources are Bouajjani, Enea, Guerraoui and Hamza, *On
//! verifying causal consistency*, POPL 2017 (bad patterns); Terry et al. 1994, and Viotti and
//! Vukolic, *Consistency in non-transactional distributed storage systems*, 2016 (session
//! guarantees as visibility and arbitration); and Lipton and Sandberg 1988 (PRAM).
//!
//! Values must be unique per key so that reads-from is known. Otherwise the verdict is `unknown`.
//! Real time is used only to detect impossible reads. A `null` read whose source stays unknown
//! takes part in session order but is not checked itself (`null_reads`).
//!
//! A *version* is the state of a key that one write or delete produced. A *session* is the sequence
//! of operations of one client. A *session edge* leads to a later operation of the same session,
//! and a *reads-from edge* leads from a write to a read that returned its value.

pub mod check;
pub(crate) mod common_order;
pub(crate) mod cycles;
mod explanation;
mod null_reads;
mod saturation;
pub(crate) mod vector_clocks;
mod windows;
