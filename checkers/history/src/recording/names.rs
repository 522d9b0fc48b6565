//! Stores each distinct name of an imported history once, so that all records can share it.

use std::collections::BTreeSet;

use super::datum::Text;

/// The number of slots in the cache of recent names.
const RECENT_SLOTS: usize = 256;
/// The maximum number of interned names. Further names are allocated on each use.
const NAMES_MAX: usize = 1 << 20;

/// The names of one file: functions, keywords, keys, nodes.
#[derive(Debug, Default)]
pub struct Names {
    /// A cache in front of `all`. A hash of the name selects the slot.
    recent: Vec<Option<Text>>,
    all: BTreeSet<Text>,
}

impl Names {
    /// Returns a shared copy of the name.
    pub fn get(&mut self, name: &str) -> Text {
        if let Some(cached) = self.cached(name.as_bytes()) {
            return cached;
        }
        let text = self.all.get(name).cloned().unwrap_or_else(|| {
            let text = Text::from(name);
            if self.all.len() < NAMES_MAX {
                self.all.insert(Text::clone(&text));
            }
            text
        });
        self.recent.resize(RECENT_SLOTS, None);
        self.recent[slot(name.as_bytes())] = Some(Text::clone(&text));
        text
    }

    /// The number of stored names.
    pub fn count(&self) -> usize {
        self.all.len()
    }

    /// Returns the name if it is in the cache. The caller then need not validate its encoding.
    #[inline]
    pub fn cached(&self, name: &[u8]) -> Option<Text> {
        let cached = self.recent.get(slot(name))?.as_ref()?;
        // For names this short, a loop is faster than the call to `memcmp` that `==` makes.
        let is_equal = cached.len() == name.len() && cached.bytes().zip(name).all(|(a, b)| a == *b);
        is_equal.then(|| Text::clone(cached))
    }
}

fn slot(name: &[u8]) -> usize {
    name.iter().fold(0, |hash: usize, byte| hash.wrapping_mul(31).wrapping_add(usize::from(*byte))) % RECENT_SLOTS
}

#[cfg(test)]
mod tests {
    use super::{Names, RECENT_SLOTS, Text};

    #[test]
    fn names_that_share_a_slot_stay_distinct_and_shared() {
        let mut names = Names::default();
        let spellings: Vec<String> = (0..4 * RECENT_SLOTS).map(|number| format!("k{number}")).collect();
        let first: Vec<Text> = spellings.iter().map(|name| names.get(name)).collect();
        for (name, first) in spellings.iter().zip(&first) {
            assert_eq!(&**first, name);
            assert!(Text::ptr_eq(first, &names.get(name)), "{name}");
        }
    }
}
