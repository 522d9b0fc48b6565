//! Process 1 in the [PID namespace](super::pid_namespace) of a node that runs an image.
//!
//! Like the init of `docker run --init`, it reaps orphans and forwards signals to the main process. Its
//! output is the node's log. Its standard input is a socket, on which it sends lines to the harness:
//!
//! 1. [`READY`], or the reason why the setup failed.
//! 2. The raw wait status of each orphan of the main process's group that fails.
//!
//! It exits when the harness shuts down the socket.

use std::io::{self, Write};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

use nix::errno::Errno;
use nix::mount::{MsFlags, mount};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::signalfd::SignalFd;
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, wait, waitid, waitpid};
use nix::unistd::{Pid, getpgid};
use serde::{Deserialize, Serialize};

use crate::image::become_user;
use crate::mounts::context;

/// The ID of the node's main process and of its group. That process starts right after init, which has
/// only one thread.
pub(super) const MAIN_PID: i32 = 2;
pub(super) const READY: &str = "ready";
/// The variable that holds the [`Step`].
const STEP_VARIABLE: &str = "HEARSAY_NODE_INIT";

/// The work of one execution of this program as init.
#[derive(Serialize, Deserialize)]
pub(super) enum Step {
    /// Mounts the namespace's `/proc`, takes on the node's user and group, and then serves.
    SetUp {
        proc: PathBuf,
        user: Option<(u32, u32)>,
    },
    Serve,
}

impl Step {
    pub(super) fn command(&self) -> io::Result<Command> {
        let mut command = Command::new("/proc/self/exe");
        command.arg0("init").current_dir("/").env_clear().env(STEP_VARIABLE, serde_json::to_string(self)?);
        Ok(command)
    }

    fn run(self, harness: &UnixStream) -> io::Result<()> {
        let Step::SetUp { proc, user } = self else { return serve(harness) };
        let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
        mount(Some("proc"), &proc, Some("proc"), flags, None::<&str>).map_err(context("cannot mount /proc"))?;

        let Some(user) = user else { return serve(harness) };
        become_user(user).map_err(context("cannot create a user namespace"))?;
        // A process can open `/proc/1/fd/1` only if init has no more capabilities than it has. `exec` drops them.
        Err(Step::Serve.command()?.exec())
    }
}

/// Does the work of a node's init if this process is one, and then does not return.
pub(crate) fn resume() {
    let step = if std::process::id() == 1 { std::env::var(STEP_VARIABLE).ok() } else { None };
    let Some(step) = step.and_then(|text| serde_json::from_str::<Step>(&text).ok()) else { return };

    let result = io::stdin().as_fd().try_clone_to_owned().map(UnixStream::from).and_then(|harness| {
        // The harness reads only around a shutdown. It has no use for the statuses that overflow before that.
        harness.set_nonblocking(true)?;
        step.run(&harness).inspect_err(|error| send(&harness, error))
    });
    std::process::exit(result.is_err().into());
}

fn serve(harness: &UnixStream) -> io::Result<()> {
    SigSet::all().thread_block()?;
    let signals = SignalFd::new(&SigSet::all())?;
    send(harness, &READY);

    while let Some(number) = next_signal(&signals, harness)? {
        match Signal::try_from(number) {
            Ok(Signal::SIGCHLD) => while reap(harness, Id::All, WaitPidFlag::WNOHANG) {},
            Ok(signal) => drop(kill(Pid::from_raw(MAIN_PID), signal)),
            Err(_) => {}
        }
    }

    // The harness has killed the group, so these waits end.
    while reap(harness, Id::PGid(Pid::from_raw(MAIN_PID)), WaitPidFlag::empty()) {}
    Ok(())
}

/// Waits for a signal and returns its number, or `None` once the harness has shut down the socket.
fn next_signal(signals: &SignalFd, harness: &UnixStream) -> io::Result<Option<i32>> {
    let mut sources = [harness.as_fd(), signals.as_fd()].map(|source| PollFd::new(source, PollFlags::POLLIN));
    poll(&mut sources, PollTimeout::NONE)?;
    if sources[0].any() == Some(true) {
        return Ok(None);
    }
    Ok(signals.read_signal()?.map(|signal| signal.ssi_signo.cast_signed()))
}

/// Reaps one of the `orphans`, and returns false if there is none.
fn reap(harness: &UnixStream, orphans: Id<'_>, flags: WaitPidFlag) -> bool {
    // The group of a process is known only until it is reaped.
    let (pid, status) = match waitid(orphans, flags | WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT) {
        Ok(WaitStatus::Exited(pid, code)) => (pid, code << 8),
        Ok(WaitStatus::Signaled(pid, signal, _)) => (pid, signal as i32),
        // `nix` cannot represent death by a real-time signal.
        Err(Errno::EINVAL) => return wait() != Err(Errno::ECHILD),
        _ => return false,
    };
    if status != 0 && getpgid(Some(pid)) == Ok(Pid::from_raw(MAIN_PID)) {
        send(harness, &status);
    }
    waitpid(pid, None).is_ok()
}

fn send(mut harness: &UnixStream, line: &dyn std::fmt::Display) {
    let _ = harness.write_all(format!("{line}\n").as_bytes());
}
