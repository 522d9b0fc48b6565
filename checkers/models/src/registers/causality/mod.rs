//! The variants of causal consistency, and PRAM.

pub(crate) mod causal;
pub(crate) mod causal_convergence;
pub(crate) mod causal_memory;
pub(crate) mod pram;
