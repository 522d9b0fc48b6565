//! `hearsay node`: runs a node until SIGTERM or SIGINT.
//!
//! A *planted bug* is a bug that is enabled on purpose, to test that the checkers find it.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;

use tokio::signal::unix::{Signal, SignalKind, signal};

use super::{EXIT_USAGE, fail};
use crate::config::NodeConfig;
use crate::{logs, node};

/// Run a node until it receives SIGTERM or SIGINT.
///
/// On either signal the node stops accepting requests, finishes those in flight, and notifies its
/// peers and clients.
///
/// Exit codes: 0 shut down gracefully with all requests answered, 1 could not start or had to stop
/// (the end of the log gives the reason), 64 bad usage or configuration, 101 panic.
#[derive(Clone, Debug, clap::Args)]
pub struct NodeArgs {
    /// The node's configuration file (YAML).
    #[arg(long, value_name = "FILE")]
    pub config: PathBuf,
    /// UDP address to listen on. Overrides the configuration file.
    #[arg(long, value_name = "ADDR")]
    pub listen: Option<SocketAddr>,
    /// Data directory. Overrides the configuration file.
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// Enable this planted bug in the node.
    #[cfg(feature = "planted-bugs")]
    #[arg(long, value_name = "BUG", value_parser = bug_name)]
    pub plant: Option<String>,
}

/// A name that no planted bug has.
#[cfg(feature = "planted-bugs")]
#[derive(Debug, thiserror::Error)]
#[error("unknown planted bug; the valid names are {}", .0.join(", "))]
pub struct UnknownBug(Vec<&'static str>);

/// Validates the name of a planted bug and returns it.
///
/// # Errors
/// Returns a message that lists the valid names if `name` is not one of them.
#[cfg(feature = "planted-bugs")]
pub fn bug_name(name: &str) -> Result<String, UnknownBug> {
    let names = Vec::from_iter(hearsay_core::Bug::every().map(|bug| bug.name()));
    if names.contains(&name) { Ok(name.to_owned()) } else { Err(UnknownBug(names)) }
}

impl NodeArgs {
    /// Runs the node until it stops, and returns the exit code.
    pub fn run(self) -> ExitCode {
        let mut config = match NodeConfig::read(&self.config) {
            Ok(config) => config,
            Err(error) => return fail(EXIT_USAGE, &error),
        };
        config.listen = self.listen.or(config.listen);
        if let Some(data) = self.data {
            config.data = data;
        }

        if let Err(error) = logs::start(&config.log) {
            return fail(EXIT_USAGE, &error);
        }
        logs::exit_on_panic();

        #[cfg(feature = "planted-bugs")]
        let planted = self.plant.as_deref().and_then(hearsay_core::Planted::named).unwrap_or_default();
        #[cfg(not(feature = "planted-bugs"))]
        let planted = hearsay_core::Planted::default();
        if planted != hearsay_core::Planted::default() {
            tracing::warn!("this node runs with a planted bug: {planted:?}");
        }

        let name = config.node.0;
        let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime,
            Err(error) => return fail(1, &error),
        };
        let result = runtime.block_on(async {
            let terminate = signal(SignalKind::terminate())?;
            let interrupt = signal(SignalKind::interrupt())?;
            Ok::<_, std::io::Error>(node::run_with(planted, &config, wait_for_signal(name, terminate, interrupt)).await)
        });

        match result {
            Ok(Ok(())) => {
                tracing::info!("{name} has stopped");
                ExitCode::SUCCESS
            }
            Ok(Err(node::NodeError::Config(error))) => fail(EXIT_USAGE, &error),
            Ok(Err(error)) => {
                tracing::error!("{name} is exiting: {error}");
                ExitCode::FAILURE
            }
            Err(error) => fail(1, &error),
        }
    }
}

async fn wait_for_signal(name: hearsay_core::NodeId, mut terminate: Signal, mut interrupt: Signal) {
    let signal = tokio::select! {
        _ = terminate.recv() => "SIGTERM",
        _ = interrupt.recv() => "SIGINT",
    };
    tracing::info!("{name} is shutting down: received {signal}");
}
