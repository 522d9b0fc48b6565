//! The order of the entries of a [`SortedMap`](crate::SortedMap).
//!
//! Nothing in this module is generic, so all types of maps share one copy of it.

use std::cmp::Ordering;

/// The length at which a block is split, unless the map is very large.
const BLOCK_LEN: usize = 128;

/// The indexes of a map's entries, in ascending order of their keys.
#[derive(Clone, Default)]
pub(crate) struct KeyOrder {
    /// No block is empty.
    blocks: Vec<Vec<u32>>,
}

/// A place in a [`KeyOrder`]. Any insertion or removal invalidates it.
#[derive(Clone, Copy)]
pub(crate) struct Position {
    block: usize,
    offset: usize,
}

/// Compares the key of the entry at an index with the key that is searched for.
type Compare<'a> = &'a dyn Fn(usize) -> Ordering;

impl KeyOrder {
    pub(crate) const fn new() -> KeyOrder {
        KeyOrder { blocks: Vec::new() }
    }

    /// Returns the order of `len` entries that are already sorted.
    pub(crate) fn of_sorted(len: usize) -> KeyOrder {
        let block = |start: usize| (narrow(start)..narrow(len.min(start + BLOCK_LEN))).collect();
        KeyOrder { blocks: (0..len).step_by(BLOCK_LEN).map(block).collect() }
    }

    #[inline]
    pub(crate) fn indexes(&self) -> Indexes<'_> {
        Indexes { current: &[], blocks: &self.blocks }
    }

    pub(crate) fn last(&self) -> Option<usize> {
        self.blocks.last()?.last().map(|index| *index as usize)
    }

    /// Returns all indexes, or nothing if they are in ascending order.
    pub(crate) fn permutation(&self) -> Vec<usize> {
        if self.indexes().is_sorted() { Vec::new() } else { self.indexes().collect() }
    }

    /// Returns the index of the entry with a key, or else the position at which to insert it.
    pub(crate) fn find(&self, compare: Compare<'_>) -> Result<usize, Position> {
        self.search(compare).map(|at| self.blocks[at.block][at.offset] as usize)
    }

    pub(crate) fn insert(&mut self, mut at: Position, index: usize) {
        let count = self.blocks.len();
        if count == 0 {
            self.blocks = vec![Vec::new()];
        }

        // The blocks of a very large map are longer, because a split moves the list of blocks.
        let block = &mut self.blocks[at.block];
        if block.len() >= BLOCK_LEN.max(count / BLOCK_LEN) {
            // A key at the end starts a new block, so ascending keys leave full blocks behind.
            let split = if at.offset == block.len() { at.offset } else { block.len() / 2 };
            let upper = block.split_off(split);
            self.blocks.insert(at.block + 1, upper);
            if at.offset >= split {
                at = Position { block: at.block + 1, offset: at.offset - split };
            }
        }
        self.blocks[at.block].insert(at.offset, narrow(index));
    }

    /// Removes the entry with a key, and returns its index.
    pub(crate) fn remove(&mut self, compare: Compare<'_>) -> Option<usize> {
        let at = self.search(compare).ok()?;
        let index = self.blocks[at.block].remove(at.offset);
        if self.blocks[at.block].is_empty() {
            self.blocks.remove(at.block);
        }
        Some(index as usize)
    }

    /// Gives the entry with a key a new index. Does nothing if no entry has the key.
    pub(crate) fn renumber(&mut self, compare: Compare<'_>, index: usize) {
        if let Ok(at) = self.search(compare) {
            self.blocks[at.block][at.offset] = narrow(index);
        }
    }

    fn search(&self, compare: Compare<'_>) -> Result<Position, Position> {
        let [earlier @ .., last] = self.blocks.as_slice() else { return Err(Position { block: 0, offset: 0 }) };
        let compare_last = |block: &Vec<u32>| compare(block[block.len() - 1] as usize);
        // Keys often arrive in ascending order.
        match compare_last(last) {
            Ordering::Less => return Err(Position { block: earlier.len(), offset: last.len() }),
            Ordering::Equal => return Ok(Position { block: earlier.len(), offset: last.len() - 1 }),
            Ordering::Greater => {}
        }

        let (Ok(block) | Err(block)) = bisect(earlier, compare_last);
        match bisect(&self.blocks[block], |index| compare(*index as usize)) {
            Ok(offset) => Ok(Position { block, offset }),
            Err(offset) => Err(Position { block, offset }),
        }
    }
}

fn narrow(index: usize) -> u32 {
    u32::try_from(index).expect("a map has fewer than 2^32 entries")
}

/// A binary search. The standard one avoids branches, which is slower for keys behind a pointer.
fn bisect<T>(items: &[T], compare: impl Fn(&T) -> Ordering) -> Result<usize, usize> {
    let mut low = 0;
    let mut high = items.len();
    while low < high {
        let middle = low + (high - low) / 2;
        match compare(&items[middle]) {
            Ordering::Less => low = middle + 1,
            Ordering::Equal => return Ok(middle),
            Ordering::Greater => high = middle,
        }
    }
    Err(low)
}

/// The indexes of a [`KeyOrder`]. `Flatten` would compile to much more code in each caller.
#[derive(Clone)]
pub(crate) struct Indexes<'o> {
    current: &'o [u32],
    blocks: &'o [Vec<u32>],
}

impl Iterator for Indexes<'_> {
    type Item = usize;

    #[inline]
    fn next(&mut self) -> Option<usize> {
        if self.current.is_empty() {
            self.current = self.blocks.split_off_first()?;
        }
        self.current.split_off_first().map(|index| *index as usize)
    }
}
