//! The process of a model program: one line in, one line out.
//!
//! Its pipes are never waited for without a limit, whatever the program does with them. It has a process group of its own,
//! which is killed when this value is dropped. Where this process is killed itself, a small shell that waits for that does it.

use std::io::{ErrorKind, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use thiserror::Error;

use crate::platform::peek_exit_status;

/// Between two questions whether the time is over.
const LOOK_MS: u16 = 50;
/// Longest answer.
const ANSWER_BYTES_MAX: usize = 64 << 20;
/// What is kept of standard error.
const LAST_WORDS_BYTES_MAX: usize = 4 << 10;
/// For a program that closed its output to end.
const END_MS_MAX: u64 = 500;
/// Waits until its input ends, which it does with this process, and then kills the group.
const WATCH: &str = "read -r _; kill -s KILL -- \"-$1\"";

/// Why there is no answer.
#[derive(Debug, Error)]
pub(super) enum Silence {
    #[error("exited ({0})")]
    Ended(String),
    #[error("closed its output")]
    Closed,
    #[error("did not respond within {} s", .0.as_secs_f64())]
    Hangs(Duration),
    #[error("sent a response larger than {} MB", ANSWER_BYTES_MAX >> 20)]
    Endless,
    #[error("caused an I/O error ({0})")]
    Broken(#[from] std::io::Error),
    #[error("The check exceeded its time limit.")]
    Over,
}

/// A program that answers.
#[derive(Debug)]
pub(super) struct Talk {
    program: Child,
    watch: Option<Child>,
    input: ChildStdin,
    output: ChildStdout,
    errors: ChildStderr,
    received: Vec<u8>,
    last_words: Vec<u8>,
}

impl Talk {
    pub(super) fn start(program: &str, arguments: &[String]) -> std::io::Result<Talk> {
        let mut command = Command::new(program);
        command.args(arguments).process_group(0);
        let mut program = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let mut watch = Command::new("sh");
        watch.args(["-c", WATCH, "sh"]).arg(program.id().to_string()).process_group(0);
        let watch = watch.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().ok();
        let (input, output, errors) = (program.stdin.take(), program.stdout.take(), program.stderr.take());
        let talk = Talk {
            program,
            watch,
            input: input.expect("the stream is piped"),
            output: output.expect("the stream is piped"),
            errors: errors.expect("the stream is piped"),
            received: Vec::new(),
            last_words: Vec::new(),
        };
        for pipe in [talk.input.as_fd(), talk.output.as_fd(), talk.errors.as_fd()] {
            fcntl(pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        }
        Ok(talk)
    }

    /// Asks a question of one line, and waits for a line.
    pub(super) fn ask(
        &mut self,
        question: &str,
        patience: Duration,
        is_over: impl Fn() -> bool,
    ) -> Result<String, Silence> {
        let mut unsent = question.as_bytes();
        let mut end_of_line: &[u8] = b"\n";
        let began = Instant::now();
        let mut looked = 0;
        loop {
            if unsent.is_empty() {
                unsent = std::mem::take(&mut end_of_line);
            }
            if unsent.is_empty()
                && let Some(end) = self.received[looked..].iter().position(|byte| *byte == b'\n')
            {
                let rest = self.received.split_off(looked + end + 1);
                let mut line = std::mem::replace(&mut self.received, rest);
                line.pop();
                return Ok(String::from_utf8_lossy(&line).into_owned());
            }
            looked = if unsent.is_empty() { self.received.len() } else { 0 };
            if self.received.len() > ANSWER_BYTES_MAX {
                return Err(Silence::Endless);
            }
            if is_over() {
                return Err(Silence::Over);
            }
            if began.elapsed() > patience {
                return Err(Silence::Hangs(patience));
            }
            let mut pipes = vec![
                PollFd::new(self.output.as_fd(), PollFlags::POLLIN),
                PollFd::new(self.errors.as_fd(), PollFlags::POLLIN),
            ];
            if !unsent.is_empty() {
                pipes.push(PollFd::new(self.input.as_fd(), PollFlags::POLLOUT));
            }
            match poll(&mut pipes, PollTimeout::from(LOOK_MS)) {
                Ok(_) | Err(Errno::EINTR) => {}
                Err(error) => return Err(std::io::Error::from(error).into()),
            }
            self.hear_errors();
            let is_closed = read_all(&mut self.output, &mut self.received)?;
            if !unsent.is_empty() {
                match self.input.write(unsent) {
                    Ok(sent) => unsent = &unsent[sent..],
                    Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {}
                    // It reads no more; how it ended says more than that.
                    Err(error) if error.kind() == ErrorKind::BrokenPipe => return Err(self.end()),
                    Err(error) => return Err(error.into()),
                }
            }
            if is_closed && !(unsent.is_empty() && self.received.contains(&b'\n')) {
                return Err(self.end());
            }
        }
    }

    /// The last line that it wrote to standard error, if it wrote any.
    pub(super) fn last_words(&mut self) -> Option<String> {
        self.hear_errors();
        let words = String::from_utf8_lossy(&self.last_words).into_owned();
        words.lines().map(str::trim).rfind(|line| !line.is_empty()).map(str::to_owned)
    }

    fn hear_errors(&mut self) {
        // That nobody can hear them changes nothing about the answers.
        let _ = read_all(&mut self.errors, &mut self.last_words);
        let surplus = self.last_words.len().saturating_sub(LAST_WORDS_BYTES_MAX);
        self.last_words.drain(..surplus);
    }

    /// How a program that talks no more has ended. It is not waited for in a way that would free its number.
    fn end(&mut self) -> Silence {
        let began = Instant::now();
        loop {
            match peek_exit_status(self.pid()) {
                Some(status) => return Silence::Ended(status),
                _ if began.elapsed() > Duration::from_millis(END_MS_MAX) => return Silence::Closed,
                _ => std::thread::sleep(Duration::from_millis(2)),
            }
        }
    }

    fn pid(&self) -> Pid {
        Pid::from_raw(i32::try_from(self.program.id()).expect("a process ID fits in an i32"))
    }
}

impl Drop for Talk {
    fn drop(&mut self) {
        // First the one that would kill the group later, when its number may be another's.
        if let Some(watch) = &mut self.watch {
            let _ = watch.kill();
            let _ = watch.wait();
        }
        // It has not been waited for, so the number is still its own.
        let _ = killpg(self.pid(), Signal::SIGKILL);
        let _ = self.program.wait();
    }
}

/// Reads what there is; whether the other side is closed.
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
        // A program that never stops must not keep this one here.
        if into.len() > ANSWER_BYTES_MAX {
            return Ok(false);
        }
    }
}
