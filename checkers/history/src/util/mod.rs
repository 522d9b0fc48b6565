//! General helpers that know nothing about histories or models.

pub mod hash;
pub mod partial_order;
pub mod text;
