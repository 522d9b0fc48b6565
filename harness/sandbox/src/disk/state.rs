//! The state that the FUSE thread and the harness share, and the effect of faults on syncs.
//!
//! | mode | effect on a sync | background writeback |
//! |---|---|---|
//! | healthy | completes at once | runs |
//! | slow | completes after a delay | runs |
//! | holding | waits until the mode changes | paused |
//! | failing | depends on the [`FailureMode`] | paused |
//! | off | fails with `EIO`, like all other requests | paused |

use std::collections::VecDeque;
use std::sync::atomic::AtomicBool;
use std::sync::{Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use hearsay_faults::kinds::FailureMode;
use hearsay_faults::{DiskMode, Syncs};
use nix::errno::Errno;

use super::interception::Interceptor;
use super::volume::{Result, SyncScope, Volume};
use super::{Cut, DiskOptions};

/// The maximum number of waiting syncs. Each thread of a node has at most one.
const WAITING_MAX: usize = 4_096;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    Healthy,
    Holding { since: Instant },
    Slow { delay: Duration },
    Failing,
    Off,
}

/// A sync that has not been answered yet.
struct PendingSync {
    scope: SyncScope,
    requested_at: Instant,
    reply: Box<dyn FnOnce(Result<()>) + Send>,
}

pub(super) struct State {
    pub(super) volume: Volume,
    /// The number of the current mount. Requests through earlier mounts fail.
    pub(super) generation: u64,
    /// The statistics since the mode was last set.
    pub(super) syncs: Syncs,
    mode: Mode,
    failure_mode: FailureMode,
    waiting: VecDeque<PendingSync>,
}

impl State {
    pub(super) fn is_off(&self) -> bool {
        self.mode == Mode::Off
    }

    pub(super) fn has_waiting_syncs(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Returns whether syncs complete at once.
    pub(super) fn is_healthy(&self) -> bool {
        self.mode == Mode::Healthy
    }

    /// Applies the effect of a single sync that fails with `EIO`.
    pub(super) fn fail_sync(&mut self, scope: SyncScope) {
        if self.failure_mode != FailureMode::Permanent {
            let _ = self.volume.sync(scope, true);
        }
    }

    pub(super) fn power_on(&mut self) {
        self.mode = Mode::Healthy;
    }

    /// Performs a sync according to the current mode, and answers it.
    fn complete(&mut self, sync: PendingSync) {
        (sync.reply)(self.sync_now(sync.scope, sync.requested_at));
    }

    /// Performs a sync according to the current mode, without any delay.
    pub(super) fn sync_now(&mut self, scope: SyncScope, requested_at: Instant) -> Result<()> {
        let result = match self.mode {
            Mode::Off => Err(Errno::EIO),
            Mode::Failing if self.failure_mode == FailureMode::Permanent => Err(Errno::EIO),
            mode => self.volume.sync(scope, mode == Mode::Failing),
        };
        if result.is_ok() {
            let took_ns = u64::try_from(requested_at.elapsed().as_nanos()).unwrap_or(u64::MAX);
            self.syncs = self.syncs.and(Syncs { done: 1, took_ns, shortest_ns: took_ns, refused: 0 });
        } else {
            self.syncs.refused += 1;
        }
        result
    }
}

pub(super) struct Shared {
    state: Mutex<State>,
    /// Signaled when the mode changes or a sync starts to wait.
    changed: Condvar,
    created_at: Instant,
    pub(super) interceptor: OnceLock<Interceptor>,
    /// Whether the interceptor is seeing a write that can no longer fail.
    pub(super) holds_completed_write: AtomicBool,
    /// Whether the interceptor is bypassed, because the operations come from the harness.
    pub(super) is_unobserved: AtomicBool,
}

impl Shared {
    pub(super) fn new(options: DiskOptions) -> Shared {
        let owner = (nix::unistd::getuid().as_raw(), nix::unistd::getgid().as_raw());
        let state = State {
            volume: Volume::new(options, owner),
            generation: 0,
            syncs: Syncs::default(),
            mode: Mode::Healthy,
            failure_mode: options.failure_mode,
            waiting: VecDeque::new(),
        };
        Shared {
            state: Mutex::new(state),
            changed: Condvar::new(),
            created_at: Instant::now(),
            interceptor: OnceLock::new(),
            holds_completed_write: AtomicBool::new(false),
            is_unobserved: AtomicBool::new(false),
        }
    }

    /// Locks the state, and performs the background writeback that has become due.
    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let is_writable = matches!(state.mode, Mode::Healthy | Mode::Slow { .. });
        state.volume.advance(self.created_at.elapsed(), is_writable);
        state
    }

    /// Starts a sync. `reply` receives its result, possibly later and on another thread.
    pub(super) fn sync(&self, state: &mut State, scope: SyncScope, reply: impl FnOnce(Result<()>) + Send + 'static) {
        let sync = PendingSync { scope, requested_at: Instant::now(), reply: Box::new(reply) };
        match state.mode {
            Mode::Holding { .. } | Mode::Slow { .. } if state.waiting.len() < WAITING_MAX => {
                state.waiting.push_back(sync);
                self.changed.notify_all();
            }
            Mode::Holding { .. } | Mode::Slow { .. } => (sync.reply)(Err(Errno::ENOMEM)),
            Mode::Healthy | Mode::Failing | Mode::Off => state.complete(sync),
        }
    }

    /// Changes the mode, and returns the statistics of the previous mode.
    pub(super) fn set_mode(&self, mode: DiskMode) -> Syncs {
        let mut state = self.lock();
        let mut previous = state.syncs;
        // Waiting syncs complete early, so they count for neither mode.
        while let Some(sync) = state.waiting.pop_front() {
            state.complete(sync);
        }
        state.syncs = Syncs::default();
        previous.refused += state.volume.force_full(mode == DiskMode::Full);
        state.mode = match mode {
            DiskMode::Well | DiskMode::Full => Mode::Healthy,
            DiskMode::Holding => Mode::Holding { since: Instant::now() },
            DiskMode::Slow(delay) => Mode::Slow { delay },
            DiskMode::Refusing => Mode::Failing,
        };
        self.changed.notify_all();
        previous
    }

    /// Switches the power off, and fails all waiting syncs.
    pub(super) fn power_off(&self) -> Cut {
        let mut state = self.lock();
        let held_for = if let Mode::Holding { since } = state.mode { since.elapsed() } else { Duration::ZERO };
        let cut = Cut { syncs_held: state.waiting.len() as u64, held_for };
        state.mode = Mode::Off;
        for sync in state.waiting.drain(..) {
            (sync.reply)(Err(Errno::EIO));
        }
        self.changed.notify_all();
        cut
    }

    /// Completes delayed syncs when they are due. Returns when the disk is no longer slow.
    pub(super) fn complete_delayed_syncs(&self) {
        let mut state = self.lock();
        while let Mode::Slow { delay } = state.mode {
            match state.waiting.front().map(|first| delay.saturating_sub(first.requested_at.elapsed())) {
                Some(Duration::ZERO) => {
                    let first = state.waiting.pop_front().expect("the queue is not empty");
                    state.complete(first);
                }
                Some(remaining) => {
                    state = self.changed.wait_timeout(state, remaining).unwrap_or_else(PoisonError::into_inner).0;
                }
                None => state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner),
            }
        }
    }
}
