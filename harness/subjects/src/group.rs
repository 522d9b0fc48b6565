//! A process group that is killed when its handle is dropped.

use std::io;
use std::process::{Child, ExitStatus};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

/// A handle to a process group. It is empty after the group's leader has been reaped.
pub(crate) struct Group(Option<Child>);

impl Group {
    /// Wraps a child process that leads its own process group.
    pub(crate) fn of(leader: Child) -> Group {
        Group(Some(leader))
    }

    /// Returns the leader's exit status if it has exited. The status is returned only once.
    pub(crate) fn try_wait(&mut self) -> io::Result<Option<ExitStatus>> {
        let status = self.0.as_mut().map_or(Ok(None), Child::try_wait)?;
        self.0.take_if(|_| status.is_some());
        Ok(status)
    }

    /// Waits for the leader to exit. Returns `None` if it is still running after `timeout`.
    pub(crate) async fn wait(&mut self, timeout: Duration) -> io::Result<Option<ExitStatus>> {
        let began = Instant::now();
        loop {
            match self.try_wait()? {
                None if began.elapsed() < timeout => tokio::time::sleep(Duration::from_millis(5)).await,
                status => return Ok(status),
            }
        }
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        let Some(mut child) = self.0.take() else { return };
        // The group's ID cannot be reused until the leader is reaped. Any process that survives
        // ends with the sandbox.
        let _ = killpg(Pid::from_raw(child.id().cast_signed()), Signal::SIGKILL);
        let _ = std::thread::Builder::new().spawn(move || child.wait());
    }
}
