//! General helpers that know nothing about histories or models.

pub(crate) mod hash;
pub(crate) mod partial_order;
pub(crate) mod suggest;
pub(crate) mod text;
