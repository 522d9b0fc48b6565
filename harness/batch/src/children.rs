//! Runs `hearsay` child processes one at a time and forwards signals to them.

use std::io::Read;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Command, ExitStatus};
use std::sync::mpsc;
use std::{fmt, thread};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::BatchError;
use crate::signals::block_signals;

/// An event that `Children::run` waits for: a signal to forward, or the exit of the child.
enum Notification {
    Signal(Signal),
    Ended(Ended),
}

/// A process that has ended.
pub(crate) struct Ended {
    /// The exit code, or `None` if a signal killed the process.
    pub(crate) code: Option<u8>,
    status: Option<ExitStatus>,
    /// The standard output, if it was piped.
    pub(crate) printed: Vec<u8>,
}

impl fmt::Display for Ended {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.code, self.status.and_then(|status| status.signal())) {
            (Some(code), _) => write!(f, "the process exited with code {code}"),
            (None, Some(signal)) => write!(f, "the process was killed by signal {signal}"),
            (None, None) => f.write_str("the process exited with an unknown status"),
        }
    }
}

/// Starts processes and waits for them.
pub struct Children {
    sender: mpsc::Sender<Notification>,
    notifications: mpsc::Receiver<Notification>,
    /// Whether a signal was received.
    pub(crate) interrupted: bool,
}

impl Children {
    /// Creates the runner and permanently blocks SIGINT, SIGTERM and SIGHUP.
    pub fn new() -> Result<Children, BatchError> {
        let signals = block_signals()?;
        let (sender, notifications) = mpsc::channel();
        let for_signals = sender.clone();
        // Lives as long as this process.
        thread::spawn(move || {
            while let Ok(signal) = signals.wait() {
                if for_signals.send(Notification::Signal(signal)).is_err() {
                    return;
                }
            }
        });
        Ok(Children { sender, notifications, interrupted: false })
    }

    /// Runs the command to completion. The child exits if this process dies.
    pub(crate) fn run(&mut self, mut command: Command) -> Result<Ended, BatchError> {
        command.arg("--end-with").arg(std::process::id().to_string());
        // In its own process group, the child gets Ctrl-C only when this process forwards it.
        let mut child = command.process_group(0).spawn().map_err(BatchError::Spawn)?;
        let pid = Pid::from_raw(i32::try_from(child.id()).expect("a process ID fits in an i32"));
        let sender = self.sender.clone();
        thread::spawn(move || {
            let mut printed = Vec::new();
            if let Some(mut stdout) = child.stdout.take() {
                // Truncated output is detected when it is parsed as JSON.
                let _ = stdout.read_to_end(&mut printed);
            }
            let status = child.wait().ok();
            let code = status.and_then(|status| status.code()).and_then(|code| u8::try_from(code).ok());
            let _ = sender.send(Notification::Ended(Ended { code, status, printed }));
        });
        loop {
            match self.notifications.recv().expect("this value holds a sender") {
                Notification::Signal(signal) => {
                    self.interrupted = true;
                    // If the child has already exited, that is the next notification.
                    let _ = kill(pid, signal);
                }
                Notification::Ended(ended) => return Ok(ended),
            }
        }
    }
}
