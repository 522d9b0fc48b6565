//! Receives the signals that interrupt a command.
//!
//! A command blocks the [`interrupts`], calls [`wait`], cleans up, and ends with [`propagate_ctrl_c`].

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Once};
use std::time::{Duration, Instant};

use nix::sys::signal::Signal::{self, SIGALRM, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
use nix::sys::signal::{SigSet, raise};

/// A signal that follows another within this time is a duplicate. `timeout`, for example, signals both
/// the process and its group.
pub const DUPLICATE_WITHIN: Duration = Duration::from_millis(500);

/// The signals that stop or control a server.
const CONTROL_SIGNALS: [Signal; 7] = [SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM];

static CTRL_C: AtomicBool = AtomicBool::new(false);

/// Returns SIGINT, SIGTERM and, unless the caller ignores it as `nohup` does, SIGHUP. Linux delivers
/// even an ignored signal to a process that blocks it and waits for it.
///
/// An ignored SIGINT still counts, because shells ignore it in every background job of a script, and
/// scripts stop such jobs with `kill -INT`.
pub fn interrupts() -> SigSet {
    [SIGINT, SIGTERM].into_iter().chain((!caller_ignores(SIGHUP)).then_some(SIGHUP)).collect()
}

/// Waits for one of `signals`, which all threads must have blocked. On Linux, it also
/// [records](record_ctrl_c) a SIGINT that comes from the terminal.
pub fn wait(signals: &SigSet) -> nix::Result<Signal> {
    #[cfg(target_os = "linux")]
    {
        use nix::sys::signalfd::{SfdFlags, SignalFd};

        // After an error, such as a lack of file descriptors, only the sender stays unknown.
        if let Ok(Some(info)) = SignalFd::with_flags(signals, SfdFlags::SFD_CLOEXEC).and_then(|fd| fd.read_signal()) {
            let signal = Signal::try_from(info.ssi_signo as i32)?;
            if signal == SIGINT && info.ssi_code == nix::libc::SI_KERNEL {
                record_ctrl_c();
            }
            return Ok(signal);
        }
    }
    signals.wait()
}

/// Waits for each of `signals` like [`wait`], and skips [duplicates](DUPLICATE_WITHIN).
pub fn distinct(signals: SigSet) -> impl Iterator<Item = Signal> {
    let mut last: Option<Instant> = None;
    std::iter::from_fn(move || wait(&signals).ok()).filter(move |_| {
        let is_new = last.is_none_or(|last| last.elapsed() >= DUPLICATE_WITHIN);
        if is_new {
            last = Some(Instant::now());
        }
        is_new
    })
}

/// Records that Ctrl-C at the terminal has interrupted the command.
pub fn record_ctrl_c() {
    CTRL_C.store(true, Ordering::Relaxed);
}

/// After Ctrl-C, ends this process with SIGINT. A shell continues its loop or script if a command exits
/// with any code, even 130. A program that sent SIGINT with `kill` gets the exit code instead.
pub fn propagate_ctrl_c() {
    if CTRL_C.load(Ordering::Relaxed) {
        // If this fails, or the signal is ignored, the process exits with its code.
        let _ = SigSet::from(SIGINT).thread_unblock().and_then(|()| raise(SIGINT));
    }
}

/// Keeps child processes from inheriting the signals that the caller ignores. Each gets a handler that
/// does nothing, which `exec` replaces with the default action.
pub fn restore_defaults_for_children() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        for signal in CONTROL_SIGNALS.into_iter().filter(|&signal| caller_ignores(signal)) {
            let unread = Arc::new(AtomicBool::new(false));
            signal_hook::flag::register(signal as i32, unread).expect("these signals can have a handler");
        }
    });
}

/// Unblocks SIGCHLD and the signals that control a server, for this thread and whatever it starts.
pub fn unblock() {
    let signals = SigSet::from_iter(CONTROL_SIGNALS) | Signal::SIGCHLD;
    signals.thread_unblock().expect("the set is valid");
}

/// Reads `/proc`, because `sigaction` needs unsafe code.
#[cfg(target_os = "linux")]
fn caller_ignores(signal: Signal) -> bool {
    static IGNORED: std::sync::LazyLock<u64> = std::sync::LazyLock::new(|| {
        procfs::process::Process::myself().and_then(|process| process.stat()).map_or(0, |stat| stat.sigignore)
    });
    *IGNORED & (1 << (signal as u32 - 1)) != 0
}

#[cfg(not(target_os = "linux"))]
fn caller_ignores(_signal: Signal) -> bool {
    false
}
