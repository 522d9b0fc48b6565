//! General helpers that know nothing about histories or models.

pub(crate) mod hash;
pub(crate) mod partial_order;
pub(crate) mod text;

pub(crate) use hearsay_support::suggest;
