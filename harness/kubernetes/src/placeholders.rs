//! Detects that a program in a pod reads a file that the client did not send.
//!
//! Such a program could fall back to its defaults, and the shard would test another configuration.
//! Each unsent file therefore exists in the pod as an empty file, which inotify watches.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify, WatchDescriptor};

pub(crate) struct Placeholders {
    inotify: Inotify,
    paths: BTreeMap<WatchDescriptor, PathBuf>,
}

impl Placeholders {
    /// Creates the files that it can watch. Returns `None` if the node has no inotify instance left.
    pub(crate) fn create(unsent: &[PathBuf]) -> Option<Placeholders> {
        let inotify = Inotify::init(InitFlags::IN_NONBLOCK | InitFlags::IN_CLOEXEC).ok()?;
        let paths = unsent.iter().filter_map(|path| Some((create_watched(&inotify, path)?, path.clone()))).collect();
        Some(Placeholders { inotify, paths })
    }

    /// Returns a file that a program has read since the last call.
    pub(crate) fn take_read(&self) -> Option<&PathBuf> {
        let mut events = std::iter::from_fn(|| self.inotify.read_events().ok()).flatten();
        self.paths.get(&events.find(|event| event.mask.contains(AddWatchFlags::IN_CLOSE_NOWRITE))?.wd)
    }
}

fn create_watched(inotify: &Inotify, path: &Path) -> Option<WatchDescriptor> {
    fs::create_dir_all(path.parent()?).ok()?;
    File::create_new(path).ok()?;

    // Only the first use counts, because a file that a program writes first is not an input.
    let first_use = AddWatchFlags::IN_CLOSE | AddWatchFlags::IN_MODIFY | AddWatchFlags::IN_ONESHOT;
    inotify.add_watch(path, first_use).inspect_err(|_| drop(fs::remove_file(path))).ok()
}
