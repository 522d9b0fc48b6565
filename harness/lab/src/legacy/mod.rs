//! The released forms of items that have changed. Current code does not use them.

#[cfg(feature = "planted-bugs")]
pub(crate) mod planted;
pub(crate) mod promises;
