//! Lets the reads of a list share their elements.
//!
//! In a valid history, every read of a list is a prefix of the later reads. If each read had its own
//! copy, the memory for a key would grow with the square of its appends. Instead, a key has one
//! stored list with spare capacity. Longer reads extend it in place, and a stored element never
//! changes.

use super::{List, Value};

/// The longest recent read of one key, and the number of elements reserved for it.
#[derive(Clone, Copy, Debug)]
pub(super) struct SharedPrefix {
    list: List,
    capacity: u32,
}

impl SharedPrefix {
    /// The state of a key that has not been read.
    pub(super) const NONE: SharedPrefix = SharedPrefix { list: List::EMPTY, capacity: 0 };

    /// Takes a read that occupies the end of `elements`, and returns a range with the same
    /// contents. If the stored list can hold the read, the read's own copy is removed.
    pub(super) fn share(&mut self, elements: &mut Vec<Value>, read: List) -> List {
        let stored_from = self.list.from as usize;
        let read_from = read.from as usize;
        let common = self.list.len.min(read.len) as usize;
        let agrees = elements[stored_from..][..common] == elements[read_from..][..common];
        if agrees && read.len <= self.capacity {
            elements.copy_within(read_from + common.., stored_from + common);
            elements.truncate(read_from);
            self.list.len = self.list.len.max(read.len);
            return self.list.first(read.len);
        }
        // Reserve capacity only for a list that was seen to grow. Positions must fit in 32 bits.
        let is_growing = agrees && common > 0;
        let spare = if is_growing { read.len.min(u32::MAX - read.from - read.len) } else { 0 };
        elements.resize(elements.len() + spare as usize, Value(0));
        *self = SharedPrefix { list: read, capacity: read.len + spare };
        read
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use crate::event::{OpIndex, ProcessId};
    use crate::transactions::{MicroOp, TransactionHistory, TransactionHistoryBuilder, TransactionId, Value};

    /// Builds one transaction from reads, each given as its key and its elements.
    fn history_of(reads: &[(u8, Vec<Value>)]) -> TransactionHistory {
        let mut builder = TransactionHistoryBuilder::default();
        builder.begin(OpIndex(0), ProcessId(0), 0);
        for (key, elements) in reads {
            let key = builder.key(&key.to_string());
            builder.read_list(key, elements.iter().copied());
        }
        builder.finish().unwrap()
    }

    #[test]
    fn the_reads_of_a_growing_list_take_linear_memory() {
        let reads: Vec<_> = (0..1_000).map(|length| (0, (0..length).map(Value).collect())).collect();
        assert!(history_of(&reads).elements.len() < 4_000);
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        /// Each read is a prefix of 1, 2, 3 and so on, in which one element may be wrong.
        #[test]
        fn every_read_keeps_its_elements(reads in proptest::collection::vec((0..3_u8, 0..12_i64, 1..40_i64), 0..40)) {
            let elements = |length, wrong| (1..=length).map(|at| Value(if at == wrong { -1 } else { at })).collect();
            let reads: Vec<(u8, Vec<Value>)> = reads.into_iter().map(|(key, length, wrong)| (key, elements(length, wrong))).collect();
            let history = history_of(&reads);
            prop_assert_eq!(history.operations(TransactionId(0)).len(), reads.len());
            for (operation, (_, expected)) in history.operations(TransactionId(0)).iter().zip(&reads) {
                let MicroOp::ReadList(_, list) = operation else { panic!("every operation is a read") };
                prop_assert_eq!(history.list(*list), expected.as_slice());
            }
        }
    }
}
