//! The supervisor of a shell. It runs the user's command once the cluster is ready.
//!
//! The supervisor shares the sandbox's mounts, and its children start in the sandbox's PID namespace.
//! The command inherits everything else from the caller, including its process group. Pipelines,
//! Ctrl-C and Ctrl-Z therefore work as they do without Hearsay.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::fd::AsFd;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use anyhow::Context;
use nix::poll::{PollFd, PollFlags, poll};
use nix::sched::{CloneFlags, setns};
use nix::sys::signal::{SigSet, SigmaskHow, Signal, kill};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid};
use nix::unistd::Pid;

use super::protocol::{PROGRAMS, SESSION, Session};
use super::terminal::Terminal;
use crate::enter::{Init, outer_code, remove_proxies};
use crate::host::names;

/// The time that the command gets to exit after SIGTERM or SIGHUP.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_MS: u8 = 50;
/// The exit codes of POSIX shells.
const NOT_EXECUTABLE: u8 = 126;
const NOT_FOUND: u8 = 127;
const SIGNAL_BASE: u8 = 128;

/// Creates a sandbox whose harness serves the cluster, and runs `command` in the clients'
/// network. An interactive shell needs `job_control`. `report` receives the reason why the command
/// cannot be started.
///
/// Returns the exit code of the command, or that of the harness if it failed. No process of the
/// sandbox remains.
///
/// # Errors
/// Returns an error if the sandbox cannot be created or entered.
pub fn supervise(command: Command, job_control: bool, report: impl FnOnce(&str)) -> anyhow::Result<u8> {
    let terminal = Terminal::open();
    let original_mask = SigSet::thread_get_mask()?;
    let init = Init::with_harness()?;
    let watched = init.signals | Signal::SIGQUIT;
    watched.thread_block()?;
    let signals = SignalFd::with_flags(&watched, SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK)?;

    let lent_terminal = if job_control { terminal.as_ref() } else { None };
    let mut supervisor = Supervisor { init, signals, original_mask, lent_terminal, has_seen_ctrl_c: false };
    let code = supervisor.run(command, report)?;
    // The command may have exited before this process read the same signal.
    while supervisor.pending_signal()?.is_some() {}
    if supervisor.has_seen_ctrl_c && code == SIGNAL_BASE + Signal::SIGINT as u8 {
        hearsay_machine::signals::record_ctrl_c();
    }

    // The nodes' data disappears with the sandbox, so a graceful shutdown would gain nothing.
    supervisor.init.child.kill()?;
    supervisor.init.child.wait()?;
    // This fails if the terminal has been closed.
    let _ = terminal.as_ref().map(Terminal::reclaim);
    Ok(code)
}

struct Supervisor<'a> {
    init: Init,
    signals: SignalFd,
    original_mask: SigSet,
    /// The terminal, if the command is an interactive shell.
    lent_terminal: Option<&'a Terminal>,
    has_seen_ctrl_c: bool,
}

impl Supervisor<'_> {
    fn run(&mut self, mut command: Command, report: impl FnOnce(&str)) -> anyhow::Result<u8> {
        // The harness exits if the cluster is not ready in time.
        let session = loop {
            if let Some((signal, _)) = self.next_signal()?.filter(|(signal, _)| *signal != Signal::SIGCHLD) {
                return Ok(SIGNAL_BASE + signal as u8);
            }
            if let Some(status) = self.init.child.try_wait()? {
                return Ok(outer_code(status));
            }
            if let Ok(session) = fs::read(SESSION) {
                break serde_json::from_slice(&session)?;
            }
        };
        enter(&session, &mut command).context("cannot enter the cluster's network")?;

        // The command inherits the signal mask.
        let mask = self.original_mask.thread_swap_mask(SigmaskHow::SIG_SETMASK)?;
        if let Some(terminal) = self.lent_terminal {
            terminal.claim().context("cannot use the terminal")?;
            command.process_group(0);
        }
        let child = command.spawn();
        mask.thread_set_mask()?;

        match child {
            Ok(child) => self.wait_for(child, &session),
            Err(error) => {
                let program = command.get_program().display();
                report(&format!("cannot run `{program}`: {error}\nhelp: check the program's path and permissions"));
                Ok(if error.kind() == ErrorKind::NotFound { NOT_FOUND } else { NOT_EXECUTABLE })
            }
        }
    }

    /// Forwards signals to the command until it exits. The kernel kills it if the harness fails.
    fn wait_for(&mut self, mut child: Child, session: &Session) -> anyhow::Result<u8> {
        let pid = Pid::from_raw(child.id() as i32);
        let mut deadline = None;
        let is_interactive = self.lent_terminal.is_some_and(|terminal| terminal.lend_to(&child).is_ok());

        loop {
            if let Some(status) = child.try_wait()? {
                // This path disappears with the harness. Init exits only after the command is reaped.
                if !session.network_namespace.exists() {
                    return Ok(outer_code(self.init.child.wait()?));
                }
                let killed = || SIGNAL_BASE + status.signal().unwrap_or_default() as u8;
                return Ok(status.code().map_or_else(killed, |code| code as u8));
            }

            // A shell stops itself if it starts before it has the terminal.
            let stopped = WaitPidFlag::WSTOPPED | WaitPidFlag::WNOHANG;
            if is_interactive && matches!(waitid(Id::Pid(pid), stopped), Ok(WaitStatus::Stopped(..))) {
                kill(pid, Signal::SIGCONT)?;
            }
            if deadline.is_some_and(|deadline| Instant::now() > deadline) {
                child.kill()?;
            }

            match self.next_signal()? {
                Some((signal @ (Signal::SIGTERM | Signal::SIGHUP), _)) => {
                    deadline.get_or_insert(Instant::now() + EXIT_TIMEOUT);
                    // An interactive shell ignores SIGTERM.
                    kill(pid, if is_interactive { Signal::SIGHUP } else { signal })?;
                }
                // The terminal has already sent its signals to the command.
                Some((Signal::SIGCHLD, _) | (_, true)) | None => {}
                Some((signal, false)) => kill(pid, signal)?,
            }
        }
    }

    /// Waits briefly for a signal. Also returns whether the terminal sent it.
    fn next_signal(&mut self) -> nix::Result<Option<(Signal, bool)>> {
        // If the call is interrupted, the caller repeats it.
        let _ = poll(&mut [PollFd::new(self.signals.as_fd(), PollFlags::POLLIN)], POLL_MS);
        self.pending_signal()
    }

    fn pending_signal(&mut self) -> nix::Result<Option<(Signal, bool)>> {
        let Some(info) = self.signals.read_signal()? else { return Ok(None) };
        let received = (Signal::try_from(info.ssi_signo as i32)?, info.ssi_code == nix::libc::SI_KERNEL);
        self.has_seen_ctrl_c |= received == (Signal::SIGINT, true);
        Ok(Some(received))
    }
}

/// Moves this process into the clients' network, and sets the command's variables.
fn enter(session: &Session, command: &mut Command) -> io::Result<()> {
    setns(File::open(&session.network_namespace)?, CloneFlags::CLONE_NEWNET)?;
    names::set_host_name(names::CLIENTS, command)?;
    remove_proxies(command);

    let mut path = OsString::from(format!("{PROGRAMS}:"));
    path.push(std::env::var_os("PATH").unwrap_or_else(|| "/usr/bin:/bin".into()));
    command.env("PATH", path).env("HEARSAY_NODES", session.nodes.join(" ")).env("HEARSAY_LOGS", &session.logs);
    Ok(())
}
