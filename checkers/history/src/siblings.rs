//! The concurrent values of a register, which reads and final entries list as `2 siblings: [285, 292]`.

use super::event::Operation;

/// Returns the stored form of a list of siblings.
pub fn encode_siblings(values: &[u64]) -> String {
    format!("{} siblings: {values:?}", values.len())
}

/// The text that precedes the values in a list of siblings.
pub const SIBLINGS_MARKER: &str = " siblings: [";

/// Parses a list of siblings. Returns `None` for any other text.
pub fn parse(text: Option<&str>) -> Option<Vec<u64>> {
    let list = text?.split_once(SIBLINGS_MARKER)?.1.strip_suffix(']')?;
    list.split(", ").map(|number| number.parse().ok()).collect()
}

/// Returns all values that a successful read returned.
pub fn values_read(read: &Operation) -> Vec<u64> {
    if read.siblings.is_empty() { read.value.into_iter().collect() } else { read.siblings.to_vec() }
}
