//! Segment trees for range queries in logarithmic time.

/// A segment tree with point updates and range-minimum queries.
#[derive(Clone, Debug)]
pub(super) struct MinTree {
    /// The root is at index 1, and the leaves are the second half.
    nodes: Vec<u64>,
}

impl MinTree {
    pub(super) fn new(numbers: impl ExactSizeIterator<Item = u64>) -> MinTree {
        let size = numbers.len().next_power_of_two();
        let mut nodes = vec![u64::MAX; 2 * size];
        for (at, number) in numbers.enumerate() {
            nodes[size + at] = number;
        }
        for at in (1..size).rev() {
            nodes[at] = nodes[2 * at].min(nodes[2 * at + 1]);
        }
        MinTree { nodes }
    }

    pub(super) fn set(&mut self, position: usize, number: u64) {
        let mut at = self.nodes.len() / 2 + position;
        self.nodes[at] = number;
        while at > 1 {
            at /= 2;
            self.nodes[at] = self.nodes[2 * at].min(self.nodes[2 * at + 1]);
        }
    }

    /// Returns the minimum in the inclusive range, and its position.
    pub(super) fn range_minimum(&self, first: usize, last: usize) -> (u64, usize) {
        let size = self.nodes.len() / 2;
        let mut from = size + first;
        let mut to = size + last + 1;
        let mut best = size + first;
        while from < to {
            if from % 2 == 1 {
                best = if self.nodes[from] < self.nodes[best] { from } else { best };
                from += 1;
            }
            if to % 2 == 1 {
                to -= 1;
                best = if self.nodes[to] < self.nodes[best] { to } else { best };
            }
            from /= 2;
            to /= 2;
        }
        let number = self.nodes[best];
        while best < size {
            best = if self.nodes[2 * best] == number { 2 * best } else { 2 * best + 1 };
        }
        (number, best - size)
    }
}

/// A segment tree of counts with range updates.
#[derive(Clone, Debug)]
pub(super) struct CountTree {
    /// For each node, the amount added to its entire range, and the range's minimum including that.
    nodes: Vec<(i64, i64)>,
}

impl CountTree {
    /// Creates a tree in which every count is zero.
    pub(super) fn new(positions: usize) -> CountTree {
        CountTree { nodes: vec![(0, 0); 2 * positions.next_power_of_two()] }
    }

    /// Adds `number` to every count in the inclusive range.
    pub(super) fn add(&mut self, first: usize, last: usize, number: i64) {
        if first <= last {
            self.add_in_subtree(1, 0, self.nodes.len() / 2, first, last + 1, number);
        }
    }

    /// Adds `number` to the counts in `first..end`, in the subtree of `node`, which spans
    /// `from..to`.
    fn add_in_subtree(&mut self, node: usize, from: usize, to: usize, first: usize, end: usize, number: i64) {
        if end <= from || to <= first {
            return;
        }
        if first <= from && to <= end {
            self.nodes[node].0 += number;
            self.nodes[node].1 += number;
            return;
        }
        let middle = from.midpoint(to);
        self.add_in_subtree(2 * node, from, middle, first, end, number);
        self.add_in_subtree(2 * node + 1, middle, to, first, end, number);
        self.nodes[node].1 = self.nodes[node].0 + self.nodes[2 * node].1.min(self.nodes[2 * node + 1].1);
    }

    /// Returns a position in the inclusive range whose count is zero. No count may be negative.
    pub(super) fn find_zero(&self, first: usize, last: usize) -> Option<usize> {
        if first > last { None } else { self.find_zero_in_subtree(1, 0, self.nodes.len() / 2, first, last + 1, 0) }
    }

    /// Finds a zero count in `first..end`, in the subtree of `node`, which spans `from..to`.
    /// `ancestor_sum` is the total amount that was added to the node's ancestors.
    fn find_zero_in_subtree(
        &self,
        node: usize,
        from: usize,
        to: usize,
        first: usize,
        end: usize,
        ancestor_sum: i64,
    ) -> Option<usize> {
        if end <= from || to <= first || self.nodes[node].1 + ancestor_sum > 0 {
            return None;
        }
        if to - from == 1 {
            return Some(from);
        }
        let middle = from.midpoint(to);
        let ancestor_sum = ancestor_sum + self.nodes[node].0;
        let left = self.find_zero_in_subtree(2 * node, from, middle, first, end, ancestor_sum);
        left.or_else(|| self.find_zero_in_subtree(2 * node + 1, middle, to, first, end, ancestor_sum))
    }
}
