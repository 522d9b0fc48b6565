//! Loops over long slices of numbers. They are here because this crate is optimized for speed, and a
//! crate that is optimized for size does not get vector instructions.

/// Raises each number to its counterpart in `other`, as in a merge of two vector clocks.
#[inline(never)]
pub fn raise_each(numbers: &mut [u32], other: &[u32]) {
    for (number, other) in numbers.iter_mut().zip(other) {
        *number = (*number).max(*other);
    }
}

/// Returns whether any number is less than its counterpart in `other`.
#[inline(never)]
pub fn is_any_less(numbers: &[u32], other: &[u32]) -> bool {
    numbers.iter().zip(other).fold(false, |is_less, (number, other)| is_less | (number < other))
}
