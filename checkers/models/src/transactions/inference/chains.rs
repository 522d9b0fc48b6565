//! Divides the transactions into *chains*, each of which is totally ordered. A vector clock has one
//! entry for each chain.

use super::observations::Observed;
use crate::transactions::graph::Graph;
use hearsay_history::event::Outcome;
use hearsay_history::transactions::TransactionHistory;

/// The number of vector clock entries that one pass computes. More chains take several passes,
/// which bounds the memory.
pub(super) const COLUMNS: usize = 16;
const NONE: u32 = u32::MAX;

pub(super) type Clock = [u32; COLUMNS];

/// Raises the clocks of the successors of `node` to `clock`.
#[inline]
pub(super) fn pass_on(clock: Clock, node: u32, before: &Graph, mask: u8, clocks: &mut [Clock]) {
    for arc in before.outgoing(node).iter().filter(|arc| arc.kind & mask != 0) {
        for (to, from) in clocks[arc.to as usize].iter_mut().zip(clock) {
            *to = (*to).max(from);
        }
    }
}

/// The places of the transactions in their chains.
pub(super) struct Layout {
    pub(super) count: u32,
    /// The chain and position of each transaction. One that takes no part has no chain.
    pub(super) positions: Vec<(u32, u32)>,
}

impl Layout {
    /// The committed transactions of a session form a chain. Each indeterminate transaction is its own
    /// chain, because the rest of its session does not follow it.
    pub(super) fn of_sessions(history: &TransactionHistory, observed: &Observed) -> Layout {
        let mut count = history.session_count() as u32;
        let mut lengths = vec![0_u32; count as usize];
        let mut positions = vec![(NONE, 0); history.transactions().len()];
        for (id, transaction) in history.iter().filter(|(id, _)| observed.participates[id.0 as usize]) {
            let session = transaction.session as usize;
            if transaction.outcome == Outcome::Ok {
                positions[id.0 as usize] = (session as u32, lengths[session]);
                lengths[session] += 1;
            } else {
                positions[id.0 as usize] = (count, 0);
                count += 1;
            }
        }
        Layout { count, positions }
    }

    /// Appends chains to others whose end precedes their start. If the edges include real time, the
    /// number of chains then depends on the concurrency of the history instead of its length. `order`
    /// is a topological order of the nodes.
    pub(super) fn join_chains(&mut self, before: &Graph, mask: u8, order: &[u32]) {
        if self.count as usize <= 4 * COLUMNS {
            return;
        }
        let mut lengths = vec![0; self.count as usize];
        for (chain, _) in self.positions.iter().filter(|(chain, _)| *chain != NONE) {
            lengths[*chain as usize] += 1;
        }

        // For each chain, the joined chain that contains it and its offset there.
        let mut places = vec![(NONE, 0); self.count as usize];
        let mut joined = 0;
        loop {
            let placed = self.fill_columns(before, mask, order, &lengths, joined, &mut places);
            joined += placed.min(COLUMNS) as u32;
            if placed < 2 * COLUMNS {
                break;
            }
        }
        for (place, _) in places.iter_mut().zip(lengths).filter(|(place, length)| place.0 == NONE && *length > 0) {
            place.0 = joined;
            joined += 1;
        }

        self.count = joined;
        for (chain, position) in self.positions.iter_mut().filter(|(chain, _)| *chain != NONE) {
            let (new_chain, offset) = places[*chain as usize];
            *chain = new_chain;
            *position += offset;
        }
    }

    /// Places as many chains as possible in the joined chains from `first` to `first + COLUMNS`, and
    /// returns their number.
    fn fill_columns(
        &self,
        before: &Graph,
        mask: u8,
        order: &[u32],
        lengths: &[u32],
        first: u32,
        places: &mut [(u32, u32)],
    ) -> usize {
        let mut clocks = vec![[0; COLUMNS]; before.nodes() as usize];
        let mut filled: Clock = [0; COLUMNS];
        let mut placed = 0;
        for &node in order {
            let mut clock = clocks[node as usize];
            if let Some(&(chain, position)) = self.positions.get(node as usize).filter(|(chain, _)| *chain != NONE) {
                let place = &mut places[chain as usize];
                if position == 0
                    && place.0 == NONE
                    && let Some(column) = (0..COLUMNS).find(|column| clock[*column] == filled[*column])
                {
                    *place = (first + column as u32, filled[column]);
                    filled[column] += lengths[chain as usize];
                    placed += 1;
                }
                if place.0 != NONE && place.0 >= first {
                    clock[(place.0 - first) as usize] = place.1 + position + 1;
                }
            }
            pass_on(clock, node, before, mask, &mut clocks);
        }
        placed
    }
}
