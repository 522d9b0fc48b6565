//! Looks up the release that added a campaign key, so that newer keys cannot take its short name.

use std::sync::LazyLock;

use hearsay_support::SortedMap;

/// The position of a release in `key_history.txt`.
pub(super) type Release = usize;

/// The first release that had `--set`.
pub(super) const FIRST_RELEASE: Release = 0;

/// The contents of `key_history.txt`.
#[derive(Default)]
pub(super) struct KeyHistory {
    /// The names of the releases, oldest first.
    pub(super) releases: Vec<&'static str>,
    /// The release of each key, by the path of its map and its name.
    pub(super) keys: SortedMap<(&'static str, &'static str), Release>,
}

pub(super) static HISTORY: LazyLock<KeyHistory> = LazyLock::new(|| {
    let mut history = KeyHistory::default();
    for line in include_str!("key_history.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match line.split_once(':') {
            Some((map, names)) => {
                let release = history.releases.len() - 1;
                history.keys.extend(names.split_whitespace().map(|name| ((map, name), release)));
            }
            None => history.releases.push(line.trim_matches(['[', ']'])),
        }
    }
    history
});

/// Returns the release that added a key to a map. An unlisted key is newer than every release.
pub(super) fn added_in(map: &str, name: &str) -> Release {
    HISTORY.keys.get(&(map, name)).copied().unwrap_or(HISTORY.releases.len())
}
