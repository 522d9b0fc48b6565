//! The released forms of items that have changed. Current code does not use them.

#[cfg(all(feature = "sandbox", target_os = "linux"))]
pub(crate) mod bench;
#[cfg(feature = "planted-bugs")]
pub(crate) mod planted;
pub(crate) mod promises;
