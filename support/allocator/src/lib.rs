//! Makes mimalloc the global allocator of a binary that contains `use hearsay_allocator as _;`.
//!
//! The allocation functions are compiled in the crate that declares the allocator. This crate keeps
//! them optimized although the command line is not.

/// The simulator allocates many small objects. With the system allocator, a run takes about 14%
/// longer.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
