//! Runs `hearsay` child processes and forwards signals to them.

use std::collections::BTreeSet;
use std::io::Read;
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Child, Command, ExitStatus};
use std::sync::{Arc, Mutex, MutexGuard};
use std::{fmt, thread};

use nix::sys::signal::kill;
use nix::unistd::Pid;

use crate::BatchError;
use crate::channel::{Message, SOCKET, serve};
use crate::signals::block_signals;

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

/// Starts processes and waits for them. Several threads can do so at the same time.
#[derive(Clone, Debug)]
pub(crate) struct Children {
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    running: BTreeSet<Pid>,
    /// Whether a signal was received.
    interrupted: bool,
}

impl Children {
    /// Creates the runner and permanently blocks SIGINT, SIGTERM and SIGHUP. It must be called
    /// before any thread starts.
    pub(crate) fn new() -> Result<Children, BatchError> {
        let signals = block_signals()?;
        let children = Children { state: Arc::default() };
        let shared = children.clone();
        // Lives as long as this process.
        thread::spawn(move || {
            while let Ok(signal) = hearsay_machine::signals::wait(&signals) {
                let mut state = shared.lock();
                state.interrupted = true;
                for pid in &state.running {
                    // This fails only if the child has just exited.
                    let _ = kill(*pid, signal);
                }
            }
        });
        Ok(children)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the lock is not poisoned")
    }

    /// Returns whether a signal was received.
    pub(crate) fn is_interrupted(&self) -> bool {
        self.lock().interrupted
    }

    /// Runs the command to completion. The child exits if the calling thread dies. After a signal,
    /// nothing is started and the result is `None`. `receive` gets the child's messages.
    pub(crate) fn run(&self, mut command: Command, receive: impl FnMut(Message)) -> Result<Option<Ended>, BatchError> {
        command.arg("--end-with").arg(std::process::id().to_string());
        let (socket, child_socket) = UnixStream::pair().map_err(BatchError::Spawn)?;
        command.args(["--hand-over", SOCKET]).stdin(OwnedFd::from(child_socket));

        // The lock ensures that a signal either prevents the start or reaches the child.
        let mut state = self.lock();
        if state.interrupted {
            return Ok(None);
        }
        // In its own process group, the child gets Ctrl-C only when this process forwards it.
        let child = command.process_group(0).spawn().map_err(BatchError::Spawn)?;
        let pid = Pid::from_raw(i32::try_from(child.id()).expect("a process ID fits in an i32"));
        state.running.insert(pid);
        drop((state, command));

        Ok(Some(thread::scope(|scope| {
            let waiter = scope.spawn(|| {
                let ended = self.wait(child, pid);
                // A process that the child left behind may keep the other end open.
                let _ = socket.shutdown(Shutdown::Both);
                ended
            });
            // The exit status and the missing tally reveal a broken connection.
            let _ = serve(&socket, receive);
            let _ = socket.shutdown(Shutdown::Both);
            waiter.join().expect("waiting does not panic")
        })))
    }

    fn wait(&self, mut child: Child, pid: Pid) -> Ended {
        let mut printed = Vec::new();
        if let Some(mut stdout) = child.stdout.take() {
            // Truncated output is detected when it is parsed as JSON.
            let _ = stdout.read_to_end(&mut printed);
        }
        let status = child.wait().ok();
        self.lock().running.remove(&pid);
        let code = status.and_then(|status| status.code()).and_then(|code| u8::try_from(code).ok());
        Ended { code, status, printed }
    }
}
