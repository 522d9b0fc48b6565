//! The commands that describe Hearsay itself: `list`, `schema`, `completions` and `manual`.

pub(super) mod list;
pub(super) mod manual;
#[cfg(all(test, sandbox))]
mod pages;
pub(super) mod schema;
