//! Supervises one process of a driver or a check, together with its children.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, ExitStatus};
use std::time::{Duration, Instant};

use hearsay_engine::facts::Ending;
use nix::sys::signal::{Signal, killpg};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

use crate::group::Group;

const POLL_INTERVAL: Duration = Duration::from_millis(10);
const PAUSE_TIMEOUT: Duration = Duration::from_secs(2);
/// Shells and Java report a signal as this number plus the number of the signal.
const SIGNAL_BASE: i32 = 128;

/// The instruction for a running program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    Run,
    /// The program must end before the deadline.
    Finish {
        deadline: Instant,
        sends_signal: bool,
    },
    /// The program is killed, and its result does not count.
    Cancel,
}

/// Waits for a process that leads its own group, and follows the changing `order`. No process of the
/// group survives. Returns the ending, and whether the group got SIGTERM.
pub(super) async fn supervise(child: Child, order: impl Fn() -> Order) -> io::Result<(Ending, bool)> {
    let id = Pid::from_raw(child.id().cast_signed());
    let mut group = Group::of(child);
    let members = Pid::from_raw(-id.as_raw());
    let mut ending = None;
    let mut is_signalled = false;
    let ending = loop {
        ending = ending.or(group.try_wait()?.map(|status| ending_of(status, is_signalled)));
        // A wrapper script dies of the signal at once, while its children may still have a result to report.
        while ending.is_some()
            && let Ok(status @ (WaitStatus::Exited(..) | WaitStatus::Signaled(..))) =
                waitpid(members, Some(WaitPidFlag::WNOHANG))
        {
            if let Some(Ending::Stopped) = &ending
                && let WaitStatus::Exited(_, code @ 1..SIGNAL_BASE) = status
            {
                ending = Some(Ending::Exited(code));
            }
        }

        match (&ending, order()) {
            (Some(ending), _) if !is_signalled || killpg(id, None).is_err() => break ending.clone(),
            (_, Order::Cancel) => break Ending::Cancelled,
            (_, Order::Finish { deadline, .. }) if Instant::now() >= deadline => break Ending::TimedOut,
            (_, Order::Finish { sends_signal: true, .. }) if !is_signalled => {
                is_signalled = true;
                terminate(id).await;
            }
            _ => {}
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    };
    let _ = killpg(id, Signal::SIGKILL);
    Ok((ending, is_signalled))
}

/// Sends SIGTERM to a group, which may have just ended.
///
/// The group is paused first. A dying wrapper script that is still in `wait` could otherwise collect the exit
/// code of a faster child, and that code would be lost.
async fn terminate(group: Pid) {
    let _ = killpg(group, Signal::SIGSTOP);
    let deadline = Instant::now() + PAUSE_TIMEOUT;
    while has_running_process(group) && Instant::now() < deadline {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let _ = killpg(group, Signal::SIGTERM);
    let _ = killpg(group, Signal::SIGCONT);
}

fn has_running_process(group: Pid) -> bool {
    let processes = procfs::process::all_processes().into_iter().flatten().flatten();
    processes.filter_map(|process| process.stat().ok()).any(|stat| stat.state == 'R' && stat.pgrp == group.as_raw())
}

fn ending_of(status: ExitStatus, is_signalled: bool) -> Ending {
    let signal = status.signal().or(status.code().map(|code| code - SIGNAL_BASE));
    match status.code() {
        _ if is_signalled && signal == Some(Signal::SIGTERM as i32) => Ending::Stopped,
        Some(code) => Ending::Exited(code),
        None => Ending::Error(status.to_string()),
    }
}
