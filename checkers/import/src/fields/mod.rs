//! Rows, the roles of their fields, and the interpretation of single field values.

pub mod functions;
pub(crate) mod marks;
pub(crate) mod numbers;
pub(crate) mod outcome;
pub(crate) mod reading;
pub(crate) mod reply;
pub(crate) mod roles;
pub(crate) mod row;
pub(crate) mod synonyms;
pub(crate) mod time;
