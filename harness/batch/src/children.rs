//! Children of this program, one after the other, to which signals are passed on.

use std::io::Read;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Command, ExitStatus};
use std::sync::mpsc;
use std::{fmt, thread};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::BatchError;
use crate::signals::block_signals;

enum Heard {
    Signal(Signal),
    Ended(Ended),
}

/// A process that has ended.
pub(crate) struct Ended {
    /// `None`: a signal ended it.
    pub(crate) code: Option<u8>,
    status: Option<ExitStatus>,
    /// What it printed, where that was asked for.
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
    sender: mpsc::Sender<Heard>,
    heard: mpsc::Receiver<Heard>,
    /// Whether a signal came.
    pub(crate) interrupted: bool,
}

impl Children {
    /// Blocks the signals that end a run, for good.
    pub fn new() -> Result<Children, BatchError> {
        let signals = block_signals()?;
        let (sender, heard) = mpsc::channel();
        let for_signals = sender.clone();
        // Lives as long as this process.
        thread::spawn(move || {
            while let Ok(signal) = signals.wait() {
                if for_signals.send(Heard::Signal(signal)).is_err() {
                    return;
                }
            }
        });
        Ok(Children { sender, heard, interrupted: false })
    }

    /// Runs the command to its end. It ends with this process, whatever ends that.
    pub(crate) fn run(&mut self, mut command: Command) -> Result<Ended, BatchError> {
        command.arg("--end-with").arg(std::process::id().to_string());
        // Ctrl-C reaches this process alone, which passes it on.
        let mut child = command.process_group(0).spawn().map_err(BatchError::Spawn)?;
        let pid = Pid::from_raw(i32::try_from(child.id()).expect("a process ID fits in an i32"));
        let sender = self.sender.clone();
        thread::spawn(move || {
            let mut printed = Vec::new();
            if let Some(mut stdout) = child.stdout.take() {
                // What is cut off is no JSON, which is noticed where it is read.
                let _ = stdout.read_to_end(&mut printed);
            }
            let status = child.wait().ok();
            let code = status.and_then(|status| status.code()).and_then(|code| u8::try_from(code).ok());
            let _ = sender.send(Heard::Ended(Ended { code, status, printed }));
        });
        loop {
            match self.heard.recv().expect("this value holds a sender") {
                Heard::Signal(signal) => {
                    self.interrupted = true;
                    // It may have ended already; its end is then the next thing heard.
                    let _ = kill(pid, signal);
                }
                Heard::Ended(ended) => return Ok(ended),
            }
        }
    }
}
