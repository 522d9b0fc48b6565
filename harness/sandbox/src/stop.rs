//! The reasons for stopping a run, and the channel that announces them to its tasks.

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::{mpsc, watch};

use crate::NodeDied;
use crate::recorder::RecorderError;

/// A reason to stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The workload ended as planned.
    LoadEnded,
    /// Ctrl-C or SIGTERM.
    Interrupted,
    /// A node exited unexpectedly.
    NodeDied(NodeDied),
    /// The history can't be written.
    Recorder(RecorderError),
}

/// Announces a reason to stop. The first reason is kept, except that any other replaces
/// [`Stop::LoadEnded`], because the wait for convergence and the final reads can still be cut
/// short.
pub fn stop_for(sender: &watch::Sender<Option<Stop>>, reason: Stop) {
    sender.send_if_modified(|current| {
        let first = matches!(current, None | Some(Stop::LoadEnded));
        if first {
            *current = Some(reason);
        }
        first
    });
}

/// Waits for any reason to stop other than the planned end of the workload.
pub async fn until_ended_early(stop: &mut watch::Receiver<Option<Stop>>) {
    let early = |reason: &Option<Stop>| reason.as_ref().is_some_and(|reason| *reason != Stop::LoadEnded);
    if stop.wait_for(early).await.is_err() {
        // The sender lives as long as the run, and without it the run can no longer be stopped.
        std::future::pending::<()>().await;
    }
}

/// Watches for external reasons to stop: signals, unexpected exits and recorder failures.
#[derive(Debug)]
pub struct Watch {
    interrupt: Signal,
    terminate: Signal,
    died: mpsc::Receiver<NodeDied>,
}

impl Watch {
    /// Installs handlers so that SIGINT and SIGTERM no longer terminate this process. `died`
    /// reports unexpected exits of nodes.
    ///
    /// # Errors
    /// Returns an error if the signal handlers cannot be installed.
    pub fn new(died: mpsc::Receiver<NodeDied>) -> std::io::Result<Watch> {
        Ok(Watch { interrupt: signal(SignalKind::interrupt())?, terminate: signal(SignalKind::terminate())?, died })
    }

    /// Replaces the channel that reports unexpected exits of nodes.
    pub(crate) fn with_deaths(self, died: mpsc::Receiver<NodeDied>) -> Watch {
        Watch { died, ..self }
    }

    /// Waits for the first external reason to stop. `failed` completes if the recorder fails.
    pub async fn first_reason(&mut self, failed: impl Future<Output = RecorderError>) -> Stop {
        let death = async {
            match self.died.recv().await {
                Some(died) => died,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = self.interrupt.recv() => Stop::Interrupted,
            _ = self.terminate.recv() => Stop::Interrupted,
            died = death => Stop::NodeDied(died),
            error = failed => Stop::Recorder(error),
        }
    }

    /// Returns the next unexpected exit that has not been reported yet, without waiting.
    pub fn next_death(&mut self) -> Option<NodeDied> {
        self.died.try_recv().ok()
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn the_first_reason_is_kept_and_the_planned_end_is_not_early() {
        let (sender, receiver) = watch::channel(None);
        let ended_early =
            |mut receiver: watch::Receiver<Option<Stop>>| until_ended_early(&mut receiver).now_or_never().is_some();
        assert!(!ended_early(receiver.clone()));
        stop_for(&sender, Stop::LoadEnded);
        assert!(!ended_early(receiver.clone()));
        stop_for(&sender, Stop::Interrupted);
        stop_for(&sender, Stop::LoadEnded);
        assert_eq!(*receiver.borrow(), Some(Stop::Interrupted));
        assert!(ended_early(receiver));
    }
}
