//! Lets the programs of an image change owners and users on a node that has only one user.
//!
//! The kernel refuses every other ID there. The one user owns all files, so the [filters](super::seccomp)
//! make these calls succeed without an effect.
//!
//! A process that leaves root in this way is still root. Many entry points then execute themselves and
//! leave root again, without end. The harness therefore answers these calls, and stops such a loop.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, Once, OnceLock, PoisonError};

use nix::errno::Errno;

use crate::{logs, process_state};

/// A process is in a loop if it and its ancestors have left root this often without returning.
const SWITCHES_MAX: u32 = 8;
const ANCESTORS_MAX: usize = 64;
/// The counts are reset at this size, which is long before the kernel reuses a thread's ID.
const THREADS_MAX: usize = 1_024;

/// The attempts to leave root during one start of a node.
#[derive(Debug)]
pub(super) struct UserSwitches {
    log: PathBuf,
    /// The number of attempts of each thread.
    counts: Mutex<HashMap<u32, u32>>,
    note: Once,
    /// The user to whom a process switched in a loop.
    refused: OnceLock<u32>,
}

impl UserSwitches {
    pub(super) fn new(log: &Path) -> UserSwitches {
        UserSwitches { log: log.to_owned(), counts: Mutex::default(), note: Once::new(), refused: OnceLock::new() }
    }

    /// Returns the result of a call that sets the real user of a thread.
    pub(super) fn answer(&self, thread: u32, uid: u32) -> Result<(), Errno> {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        if uid == 0 {
            counts.remove(&thread);
            return Ok(());
        }

        // If the program refuses to run as root, its last lines include the fix.
        self.note.call_once(|| {
            let note = format!(
                "# A process switched to user {uid}, but stays root. If that matters, set `user: {uid}` in the role.\n"
            );
            let _ = logs::begin_section(&self.log, &note);
        });

        let lineage = std::iter::successors(Some(thread), |&child| process_state::parent(child)).take(ANCESTORS_MAX);
        if lineage.filter_map(|process| counts.get(&process)).sum::<u32>() >= SWITCHES_MAX {
            let _ = self.refused.set(uid);
            return Err(Errno::EPERM);
        }
        if counts.len() >= THREADS_MAX {
            counts.clear();
        }
        *counts.entry(thread).or_default() += 1;
        Ok(())
    }

    /// Returns the reason why the node's server never ran, if a loop was stopped.
    pub(super) fn launch_failure(&self) -> Option<String> {
        let uid = self.refused.get()?;
        Some(format!(
            "the entry point cannot leave root, because the node has only one user (set `user: {uid}` in its role)"
        ))
    }
}
