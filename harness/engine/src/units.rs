//! Converts the milliseconds of a plan to the nanoseconds of a history.

pub(crate) use hearsay_support::internal::NS_PER_MS;
