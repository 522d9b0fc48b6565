//! General helpers that know nothing about histories or models.

pub(crate) mod hash;
pub mod parallel;
pub(crate) mod partial_order;
pub(crate) mod suggest;
pub mod svg;
pub(crate) mod text;
