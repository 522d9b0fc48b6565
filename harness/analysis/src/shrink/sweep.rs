//! Removes chunks from a list, largest first. This is the complement step of delta debugging,
//! without its restarts.

/// Removes as many of `count` elements as possible and returns the number that remain.
///
/// `remove_first` receives ranges of positions among the remaining elements. It removes the first
/// range that can be removed and returns that range's index. The last round uses chunks of one
/// element, so every remaining element was necessary when it was last tried.
pub fn sweep(count: usize, mut remove_first: impl FnMut(&[std::ops::Range<usize>]) -> Option<usize>) -> usize {
    let mut remaining = count;
    let mut size = remaining;
    while size > 0 && remaining > 0 {
        let mut from = 0;
        loop {
            let chunks: Vec<_> = (from..remaining).step_by(size).map(|at| at..remaining.min(at + size)).collect();
            let Some(removed) = remove_first(&chunks) else { break };
            remaining -= chunks[removed].len();
            // The next chunk has moved to where this one was.
            from = chunks[removed].start;
            if from >= remaining {
                break;
            }
        }
        size = if size == 1 { 0 } else { size.div_ceil(2).min(remaining.max(1)) };
    }
    remaining
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sweeps a list that must keep `needed`. Returns the remaining elements and the number of
    /// chunks tried.
    fn swept(count: usize, needed: &[usize]) -> (Vec<usize>, usize) {
        let mut list: Vec<usize> = (0..count).collect();
        let mut tried = 0;
        let remaining = sweep(count, |chunks| {
            let position = chunks.iter().position(|chunk| {
                tried += 1;
                !list[chunk.clone()].iter().any(|item| needed.contains(item))
            })?;
            list.drain(chunks[position].clone());
            Some(position)
        });
        assert_eq!(remaining, list.len());
        (list, tried)
    }

    #[test]
    fn only_the_needed_elements_remain() {
        for (count, needed) in [
            (0, &[][..]),
            (1, &[]),
            (1, &[0]),
            (7, &[3]),
            (8, &[0, 7]),
            (1_000, &[17, 18, 500, 999]),
            (5, &[0, 1, 2, 3, 4]),
        ] {
            assert_eq!(swept(count, needed).0, needed, "{count} things");
        }
    }

    #[test]
    fn a_long_list_needs_few_trials() {
        let (_, tried) = swept(30_000, &[100, 15_000, 29_000]);
        assert!(tried < 150, "{tried} tries");
    }
}
