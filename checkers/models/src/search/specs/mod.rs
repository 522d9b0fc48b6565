//! Sequential specifications of the built-in objects: registers and append-only values.

pub(crate) mod append;
pub(crate) mod conditional;
pub(crate) mod register;
