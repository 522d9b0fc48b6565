//! The released forms of items that have changed. Current code does not use them.

mod search;
pub(crate) mod shrink;
pub(crate) mod trace;
