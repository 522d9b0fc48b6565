//! Sends [`WriteOptions`] together with a causal context.
//!
//! [`ClientRequest::Write`] has a field only for the level, so the other options precede the opaque
//! context. A node of an earlier release refuses such a context instead of ignoring the options.

use alloc::vec::Vec;

use super::client::{ClientRequest, Level, WriteOptions};
use crate::common::types::{Key, Value};

/// The first byte of a context with options. No format of causal contexts has this number.
const WITH_OPTIONS: u8 = 0xff;

impl ClientRequest {
    /// Returns a write that replaces the values in `context` and must meet all of `options`. A write
    /// without a value is a delete.
    pub fn write(key: Key, value: Option<Value>, options: WriteOptions, mut context: Vec<u8>) -> ClientRequest {
        if options != options.level.into() {
            let prefix =
                postcard::serialize_with_flavor(&options, alloc::vec![WITH_OPTIONS]).expect("options always serialize");
            context = [prefix, context].concat();
        }
        ClientRequest::Write { key, value, level: options.level, context }
    }
}

/// Separates the options from the causal context. Invalid options stay in the context, which the
/// coordinator then refuses.
pub(crate) fn split_context(level: Level, context: Vec<u8>) -> (WriteOptions, Vec<u8>) {
    match context.strip_prefix(&[WITH_OPTIONS]).map(postcard::take_from_bytes::<WriteOptions>) {
        Some(Ok((options, rest))) => (WriteOptions { level, ..options }, rest.to_vec()),
        _ => (level.into(), context),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_travel_with_a_context_only_if_there_are_any() {
        for primaries in [None, Some(Level::All)] {
            let (options, seen) = (WriteOptions { level: Level::One, primaries, durable: None }, alloc::vec![1, 2]);
            let request = ClientRequest::write(Key(alloc::vec![7]), None, options, seen.clone());
            let ClientRequest::Write { level, context, .. } = request else { unreachable!() };
            assert_eq!(context == seen, primaries.is_none());
            assert_eq!(split_context(level, context), (options, seen));
        }
    }
}
