//! The contents of a regular file: its length, its sparse pages and the space that it occupies.
//!
//! Pages are shared between clones and copied on write.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use super::extents::Extents;

/// The size of a page, and of a file system block, in bytes.
pub(super) const PAGE: usize = 4096;
/// [`PAGE`] as a file offset.
pub(super) const PAGE_BYTES: u64 = PAGE as u64;
/// The maximum length of a file in bytes, as on ext4 with 4 KiB blocks.
pub(super) const LENGTH_MAX: u64 = (1 << 44) - PAGE_BYTES;

pub(super) type Page = Arc<[u8; PAGE]>;

/// The contents of a file. A missing page reads as zeros.
///
/// Invariants: no page lies entirely past the end of the file, and the bytes past the end in the
/// last page are zero.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Pages {
    length: u64,
    pages: BTreeMap<u64, Page>,
    /// The pages that occupy space, because they were written or reserved.
    allocated: Extents,
    /// The pages that `fallocate` reserved. They may lie past the end of the file.
    reserved: Extents,
}

/// Returns the numbers of the pages that a byte range touches.
pub(super) fn pages_touched(bytes: &Range<u64>) -> Range<u64> {
    let first = bytes.start / PAGE_BYTES;
    first..if bytes.is_empty() { first } else { bytes.end.div_ceil(PAGE_BYTES) }
}

/// Returns the part of a byte range that lies in a page, as offsets into that page.
fn part_in_page(bytes: &Range<u64>, page: u64) -> Range<usize> {
    let offset = |position: u64| position.saturating_sub(page * PAGE_BYTES).min(PAGE_BYTES) as usize;
    offset(bytes.start)..offset(bytes.end)
}

impl Pages {
    /// Returns the length in bytes, including holes.
    pub(super) fn length(&self) -> u64 {
        self.length
    }

    pub(super) fn allocated(&self) -> &Extents {
        &self.allocated
    }

    pub(super) fn reserved(&self) -> &Extents {
        &self.reserved
    }

    /// Returns a page, or `None` if it was never written.
    pub(super) fn page(&self, page: u64) -> Option<&Page> {
        self.pages.get(&page)
    }

    /// Iterates over the pages that were written.
    pub(super) fn iter(&self) -> impl Iterator<Item = (u64, &Page)> {
        self.pages.iter().map(|(&page, content)| (page, content))
    }

    /// Returns how many bytes of a page lie before the end of the file.
    pub(super) fn bytes_in(&self, page: u64) -> usize {
        part_in_page(&(0..self.length), page).end
    }

    /// Reads up to `length` bytes. The result is shorter at the end of the file.
    pub(super) fn read(&self, offset: u64, length: usize) -> Vec<u8> {
        let range = offset..offset + self.length.saturating_sub(offset).min(length as u64);
        let mut bytes = Vec::new();
        for page in pages_touched(&range) {
            let content = self.pages.get(&page).map_or(&[0; PAGE], |content| &**content);
            bytes.extend_from_slice(&content[part_in_page(&range, page)]);
        }
        bytes
    }

    /// Writes bytes, and extends the file if necessary.
    pub(super) fn write(&mut self, offset: u64, mut bytes: &[u8]) {
        let range = offset..offset + bytes.len() as u64;
        for page in pages_touched(&range) {
            let part = part_in_page(&range, page);
            let (head, rest) = bytes.split_at(part.len());
            self.page_mut(page)[part].copy_from_slice(head);
            bytes = rest;
        }
        self.allocated.insert(pages_touched(&range));
        self.extend_to(range.end);
    }

    /// Replaces a page. The caller must extend the file to cover it.
    pub(super) fn set_page(&mut self, page: u64, content: Page) {
        self.pages.insert(page, content);
        self.allocated.insert(page..page + 1);
    }

    /// Reserves space for a byte range without changing the contents or the length.
    pub(super) fn reserve(&mut self, bytes: &Range<u64>) {
        self.allocated.insert(pages_touched(bytes));
        self.reserved.insert(pages_touched(bytes));
    }

    /// Zeroes a byte range and frees the pages that it covers entirely. The length is unchanged.
    pub(super) fn punch_hole(&mut self, bytes: &Range<u64>) {
        let written: Vec<u64> = self.pages.range(pages_touched(bytes)).map(|(&page, _)| page).collect();
        for page in written {
            let part = part_in_page(bytes, page);
            if part.len() == PAGE {
                self.pages.remove(&page);
            } else {
                self.page_mut(page)[part].fill(0);
            }
        }
        let covered = bytes.start.div_ceil(PAGE_BYTES)..bytes.end / PAGE_BYTES;
        self.allocated.remove(covered.clone());
        self.reserved.remove(covered);
    }

    /// Truncates or extends the file. Unless the file grows, this frees all space past its end.
    pub(super) fn set_length(&mut self, length: u64) {
        if length <= self.length {
            self.punch_hole(&(length..LENGTH_MAX));
        }
        self.length = length;
    }

    /// Extends the file with a hole if it is shorter than `length`.
    pub(super) fn extend_to(&mut self, length: u64) {
        self.length = self.length.max(length);
    }

    fn page_mut(&mut self, page: u64) -> &mut [u8; PAGE] {
        Arc::make_mut(self.pages.entry(page).or_insert_with(|| Arc::new([0; PAGE])))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[derive(Clone, Debug)]
    enum Operation {
        Write(usize, Vec<u8>),
        PunchHole(usize, usize),
        SetLength(usize),
    }

    fn operation() -> impl Strategy<Value = Operation> {
        let offset = 0..3 * PAGE;
        prop_oneof![
            (offset.clone(), 1..255u8, 1..2 * PAGE)
                .prop_map(|(at, byte, count)| Operation::Write(at, vec![byte; count])),
            (offset.clone(), 0..2 * PAGE).prop_map(|(at, length)| Operation::PunchHole(at, length)),
            offset.prop_map(Operation::SetLength),
        ]
    }

    proptest! {
            #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

            #[test]
            fn pages_behave_like_a_byte_vector(operations in prop::collection::vec(operation(), 1..20)) {
                let mut pages = Pages::default();
    let mut plain = Vec::new();
                for operation in operations {
                    match operation {
                        Operation::Write(at, bytes) => {
                            pages.write(at as u64, &bytes);
                            plain.resize(plain.len().max(at + bytes.len()), 0);
                            plain[at..at + bytes.len()].copy_from_slice(&bytes);
                        }
                        Operation::PunchHole(at, length) => {
                            pages.punch_hole(&(at as u64..(at + length) as u64));
                            let end = (at + length).min(plain.len());
                            plain[at.min(end)..end].fill(0);
                        }
                        Operation::SetLength(length) => {
                            pages.set_length(length as u64);
                            plain.resize(length, 0);
                        }
                    }
                    prop_assert_eq!(&pages.read(0, plain.len() + 1), &plain);
                    let middle = plain.len() / 3;
                    prop_assert_eq!(&pages.read(middle as u64, 100)[..], &plain[middle..plain.len().min(middle + 100)]);
                    prop_assert!(pages.iter().all(|(page, _)| pages.bytes_in(page) > 0));
                    prop_assert_eq!(pages.allocated().count(), pages.iter().count() as u64);
                }
            }
        }
}
