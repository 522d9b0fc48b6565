//! Decides when the results of a running batch are saved.
//!
//! A run that was stored or had an unexpected result is saved at once. The simulator can pass
//! hundreds of other runs per second, so those are saved in groups if saving would slow it down.

use std::time::Instant;

/// After a save, runs that can wait do so for this multiple of the time that the save took.
const PAUSE_FACTOR: u32 = 20;

/// The number of changes to a tally.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Changes {
    /// The changes that must be saved at once.
    pub(crate) urgent: u64,
    pub(crate) other: u64,
}

/// The state of the last save.
#[derive(Debug, Default)]
pub(crate) struct Pace {
    saved: Changes,
    paused_until: Option<Instant>,
}

impl Pace {
    /// Calls `save` if the changes to these tallies are due. The caller must repeat the call
    /// periodically.
    pub(crate) fn save_if_due(&mut self, tallies: impl IntoIterator<Item = Changes>, save: impl FnOnce()) {
        let add = |a: Changes, b: Changes| Changes { urgent: a.urgent + b.urgent, other: a.other + b.other };
        let changes = tallies.into_iter().fold(Changes::default(), add);
        let began = Instant::now();
        let is_paused = self.paused_until.is_some_and(|until| began < until);
        if changes == self.saved || (is_paused && changes.urgent == self.saved.urgent) {
            return;
        }

        save();
        *self = Pace { saved: changes, paused_until: Some(Instant::now() + began.elapsed() * PAUSE_FACTOR) };
    }
}
