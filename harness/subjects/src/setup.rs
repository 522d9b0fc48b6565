//! Runs a subject's `setup` commands, which form a cluster out of freshly started nodes.
//!
//! The commands run in order after every node listens. Each command is retried until it succeeds,
//! and all of them share one deadline.

use std::process::Stdio;
use std::time::{Duration, Instant};

use hearsay_core::NodeId;
use hearsay_faults::ActionError;
use hearsay_plan::subject::Ready;
use hearsay_sandbox::process::log_tail;

use crate::operator::SubjectOperator;

const LISTEN_POLL_INTERVAL: Duration = Duration::from_millis(50);
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// The reason why the cluster could not be set up.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SetupError {
    #[error("{node} did not listen within {} s: {reason}", within.as_secs())]
    NotListening { node: NodeId, within: Duration, reason: String },
    #[error(
        "setup command {number} did not succeed within {} s (`setup_within`), in {attempts} attempts: {reason}{output}",
        within.as_secs()
    )]
    Command { number: usize, within: Duration, attempts: u32, reason: String, output: String },
}

impl SubjectOperator {
    /// Waits for at most `listen_within` until every node listens, and then runs the setup commands.
    pub(crate) async fn set_up(&self, listen_within: Duration) -> Result<(), SetupError> {
        let first = self.places.members.initial()[0].0;
        let subject = self.places.subject_of(first);
        self.wait_until_listening(listen_within).await?;

        let within = subject.setup_within.duration();
        let deadline = Instant::now() + within;
        for (number, command) in (1..).zip(&subject.setup) {
            let mut attempts = 0;
            let mut earlier_reason = None;
            loop {
                attempts += 1;
                let log = hearsay_sandbox::logs::writer(&self.log);
                let remaining = deadline.saturating_duration_since(Instant::now());
                let Err(reason) = self.run(first, command, remaining, log.map_or(Stdio::null(), Stdio::from)).await
                else {
                    break;
                };

                let now = Instant::now();
                if now + RETRY_DELAY >= deadline {
                    // If the deadline cut this attempt short, the previous attempt explains more.
                    let reason = if now >= deadline { earlier_reason.unwrap_or(reason) } else { reason };
                    let output =
                        log_tail(&self.log).lines().last().map(|line| format!("; its last output was: {line}"));
                    return Err(SetupError::Command {
                        number,
                        within,
                        attempts,
                        reason: reason.0,
                        output: output.unwrap_or_default(),
                    });
                }

                earlier_reason = Some(reason);
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
        Ok(())
    }

    async fn wait_until_listening(&self, within: Duration) -> Result<(), SetupError> {
        let deadline = Instant::now() + within;
        for &(node, _) in self.places.members.initial() {
            let subject = self.places.subject_of(node);
            let checks = subject.listening.clone().unwrap_or_else(|| port_of(&subject.ready));
            while let Err(ActionError(reason)) = self.passes(node, &checks).await {
                if Instant::now() >= deadline {
                    return Err(SetupError::NotListening { node, within, reason });
                }
                tokio::time::sleep(LISTEN_POLL_INTERVAL).await;
            }
        }
        Ok(())
    }
}

/// Returns a check that the port of the readiness checks is open. The checks themselves may pass
/// only after the setup.
fn port_of(ready: &Ready) -> Ready {
    let http_host = ready.http.as_deref().and_then(|url| url.trim_start_matches("http://").split('/').next());
    Ready { tcp: ready.tcp.as_deref().or(http_host).map(str::to_owned), ..Ready::default() }
}
