//! Stores each distinct name of an imported history once, so that all records can share it.

use std::collections::BTreeSet;

use super::datum::Text;

/// The number of recent names that are searched before the tree.
const RECENT_MAX: usize = 8;
/// The maximum number of interned names. Further names are allocated on each use.
const NAMES_MAX: usize = 1 << 20;

/// The names of one file: functions, keywords, keys, nodes.
#[derive(Debug, Default)]
pub struct Names {
    /// A small cache of the most recently used names.
    recent: Vec<Text>,
    /// The entry of `recent` to replace next.
    next: usize,
    all: BTreeSet<Text>,
}

impl Names {
    /// Returns a shared copy of the name.
    pub fn get(&mut self, name: &str) -> Text {
        if let Some(cached) = self.recent.iter().find(|cached| cached.as_ref() == name) {
            return Text::clone(cached);
        }
        let text = self.all.get(name).cloned().unwrap_or_else(|| {
            let text = Text::from(name);
            if self.all.len() < NAMES_MAX {
                self.all.insert(Text::clone(&text));
            }
            text
        });
        if self.recent.len() < RECENT_MAX {
            self.recent.push(Text::clone(&text));
        } else {
            self.recent[self.next] = Text::clone(&text);
            self.next = (self.next + 1) % RECENT_MAX;
        }
        text
    }
}
