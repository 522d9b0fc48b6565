//! Runs a model program and exchanges request and response lines with it.
//!
//! All pipe I/O is non-blocking and has a timeout. The program runs in its own process group, which
//! is killed on drop. If this process is killed first, a watchdog shell kills the group.

use std::io::{ErrorKind, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use thiserror::Error;

use crate::platform::peek_exit_status;

/// The interval between timeout checks.
const POLL_INTERVAL_MS: u16 = 50;
/// The maximum size of a response.
const RESPONSE_BYTES_MAX: usize = 64 << 20;
/// The number of trailing bytes of standard error that are retained.
const STDERR_BYTES_MAX: usize = 4 << 10;
/// The time that a program gets to exit after it closes its output.
const EXIT_WAIT_MS: u64 = 500;
/// The watchdog script. Its input closes when this process exits, and it then kills the group.
const WATCHDOG_SCRIPT: &str = "read -r _; kill -s KILL -- \"-$1\"";

/// The reason why a request got no response.
#[derive(Debug, Error)]
pub(super) enum RequestError {
    #[error("exited ({0})")]
    Ended(String),
    #[error("closed its output")]
    Closed,
    #[error("did not respond within {} s", .0.as_secs_f64())]
    Hangs(Duration),
    #[error("sent a response larger than {} MB", RESPONSE_BYTES_MAX >> 20)]
    Endless,
    #[error("caused an I/O error ({0})")]
    Broken(#[from] std::io::Error),
    #[error("The check exceeded its time limit.")]
    Over,
}

/// A running model program and its pipes.
#[derive(Debug)]
pub(super) struct ModelProcess {
    program: Child,
    watchdog: Option<Child>,
    input: ChildStdin,
    output: ChildStdout,
    errors: ChildStderr,
    received: Vec<u8>,
    stderr_tail: Vec<u8>,
}

impl ModelProcess {
    /// Starts the program and its watchdog, and makes the pipes non-blocking.
    /// Without a `directory`, the program runs in the current directory.
    pub(super) fn start(
        program: &str,
        arguments: &[String],
        directory: Option<&Path>,
    ) -> std::io::Result<ModelProcess> {
        let mut command = Command::new(program);
        if let Some(directory) = directory {
            command.current_dir(directory);
        }
        command.args(arguments).process_group(0);
        let mut program = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let mut watchdog = Command::new("sh");
        watchdog.args(["-c", WATCHDOG_SCRIPT, "sh"]).arg(program.id().to_string()).process_group(0);
        let watchdog = watchdog.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().ok();
        let input = program.stdin.take();
        let output = program.stdout.take();
        let errors = program.stderr.take();
        let child_process = ModelProcess {
            program,
            watchdog,
            input: input.expect("the stream is piped"),
            output: output.expect("the stream is piped"),
            errors: errors.expect("the stream is piped"),
            received: Vec::new(),
            stderr_tail: Vec::new(),
        };
        for pipe in [child_process.input.as_fd(), child_process.output.as_fd(), child_process.errors.as_fd()] {
            fcntl(pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        }
        Ok(child_process)
    }

    /// Sends a request line and waits for the response line.
    pub(super) fn ask(
        &mut self,
        request: &str,
        timeout: Duration,
        is_out_of_time: impl Fn() -> bool,
    ) -> Result<String, RequestError> {
        let mut unsent = request.as_bytes();
        let mut end_of_line: &[u8] = b"\n";
        let began = Instant::now();
        let mut scanned = 0;

        loop {
            if unsent.is_empty() {
                unsent = std::mem::take(&mut end_of_line);
            }
            if unsent.is_empty()
                && let Some(end) = self.received[scanned..].iter().position(|byte| *byte == b'\n')
            {
                let rest = self.received.split_off(scanned + end + 1);
                let mut line = std::mem::replace(&mut self.received, rest);
                line.pop();
                return Ok(String::from_utf8_lossy(&line).into_owned());
            }
            scanned = if unsent.is_empty() { self.received.len() } else { 0 };

            if self.received.len() > RESPONSE_BYTES_MAX {
                return Err(RequestError::Endless);
            }
            if is_out_of_time() {
                return Err(RequestError::Over);
            }
            if began.elapsed() > timeout {
                return Err(RequestError::Hangs(timeout));
            }

            let mut pipes = vec![
                PollFd::new(self.output.as_fd(), PollFlags::POLLIN),
                PollFd::new(self.errors.as_fd(), PollFlags::POLLIN),
            ];
            if !unsent.is_empty() {
                pipes.push(PollFd::new(self.input.as_fd(), PollFlags::POLLOUT));
            }
            match poll(&mut pipes, PollTimeout::from(POLL_INTERVAL_MS)) {
                Ok(_) | Err(Errno::EINTR) => {}
                Err(error) => return Err(std::io::Error::from(error).into()),
            }

            self.read_stderr();
            let is_closed = read_all(&mut self.output, &mut self.received)?;
            if !unsent.is_empty() {
                match self.input.write(unsent) {
                    Ok(sent) => unsent = &unsent[sent..],
                    Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {}
                    // The exit status is more informative than the broken pipe.
                    Err(error) if error.kind() == ErrorKind::BrokenPipe => return Err(self.end()),
                    Err(error) => return Err(error.into()),
                }
            }

            if is_closed && !(unsent.is_empty() && self.received.contains(&b'\n')) {
                return Err(self.end());
            }
        }
    }

    /// Returns the last non-empty line of the program's standard error.
    pub(super) fn stderr_tail(&mut self) -> Option<String> {
        self.read_stderr();
        let stderr_text = String::from_utf8_lossy(&self.stderr_tail).into_owned();
        stderr_text.lines().map(str::trim).rfind(|line| !line.is_empty()).map(str::to_owned)
    }

    fn read_stderr(&mut self) {
        // A failure to read standard error does not affect the responses.
        let _ = read_all(&mut self.errors, &mut self.stderr_tail);
        let surplus = self.stderr_tail.len().saturating_sub(STDERR_BYTES_MAX);
        self.stderr_tail.drain(..surplus);
    }

    /// Determines how the program exited. It is not reaped, so its process ID stays reserved.
    fn end(&mut self) -> RequestError {
        let began = Instant::now();
        loop {
            match peek_exit_status(self.pid()) {
                Some(status) => return RequestError::Ended(status),
                _ if began.elapsed() > Duration::from_millis(EXIT_WAIT_MS) => return RequestError::Closed,
                _ => std::thread::sleep(Duration::from_millis(2)),
            }
        }
    }

    fn pid(&self) -> Pid {
        Pid::from_raw(i32::try_from(self.program.id()).expect("a process ID fits in an i32"))
    }
}

impl Drop for ModelProcess {
    fn drop(&mut self) {
        // Kill the watchdog first. Otherwise it could later kill a group that reuses the ID.
        if let Some(watchdog) = &mut self.watchdog {
            let _ = watchdog.kill();
            let _ = watchdog.wait();
        }
        // The program has not been reaped, so the ID is still its own.
        let _ = killpg(self.pid(), Signal::SIGKILL);
        let _ = self.program.wait();
    }
}

/// Reads the available bytes and returns whether the pipe is closed.
fn read_all(pipe: &mut impl Read, into: &mut Vec<u8>) -> std::io::Result<bool> {
    let mut piece = [0; 1 << 14];
    loop {
        match pipe.read(&mut piece) {
            Ok(0) => return Ok(true),
            Ok(count) => into.extend_from_slice(&piece[..count]),
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
        // Endless output must not keep this loop running.
        if into.len() > RESPONSE_BYTES_MAX {
            return Ok(false);
        }
    }
}
