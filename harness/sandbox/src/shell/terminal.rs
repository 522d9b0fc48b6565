//! Lends the controlling terminal to an interactive shell.
//!
//! The caller's process group has no ID in the sandbox's PID namespace, so a shell there can neither
//! recognize that group nor return the terminal to it.

use std::fs::File;
use std::process::Child;

use rustix::io::{Errno, Result};
use rustix::process::{Pid, getpgrp, test_kill_process_group};
use rustix::termios::{tcgetpgrp, tcsetpgrp};

/// The controlling terminal of this process.
pub(super) struct Terminal(File);

impl Terminal {
    pub(super) fn open() -> Option<Terminal> {
        File::open("/dev/tty").ok().map(Terminal)
    }

    /// Makes this process the foreground job. Unless SIGTTOU is blocked, a background job stops
    /// until the user resumes it in the foreground.
    pub(super) fn claim(&self) -> Result<()> {
        tcsetpgrp(&self.0, getpgrp())
    }

    /// Makes the process group that `shell` leads the foreground job.
    pub(super) fn lend_to(&self, shell: &Child) -> Result<()> {
        tcsetpgrp(&self.0, Pid::from_child(shell))
    }

    /// Takes the terminal back if its foreground job no longer exists.
    pub(super) fn reclaim(&self) -> Result<()> {
        if test_kill_process_group(tcgetpgrp(&self.0)?) == Err(Errno::SRCH) { self.claim() } else { Ok(()) }
    }
}
