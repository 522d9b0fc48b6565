//! The released forms of items that have changed. Current code does not use them.

pub(crate) mod shrink;
pub(crate) mod trace;
