//! The flags that select the node to contact, and the `repair` command, which needs no others.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;

use hearsay_support::durations::{InvalidDuration, parse_time};

use super::{KvArgs, KvCommand};

/// The node to contact. These flags may come before or after the subcommand, so their combination
/// is validated after parsing.
#[derive(Clone, Debug, clap::Args)]
pub struct AskedNode {
    /// Contact the node that this configuration file describes. client.pem and client.key are read
    /// from the directory of its CA certificate.
    #[arg(long, value_name = "FILE", global = true)]
    pub config: Option<PathBuf>,
    /// Address of the node to contact.
    #[arg(id = "asked-node", long = "node", value_name = "ADDR", global = true, value_parser = resolve)]
    pub node: Option<SocketAddr>,
    /// Directory that contains ca.pem, client.pem and client.key.
    #[arg(long, value_name = "DIR", global = true)]
    pub certificates: Option<PathBuf>,
    /// Name of the cluster.
    #[arg(long, value_name = "NAME", global = true)]
    pub cluster: Option<String>,
    /// How long to wait for a response, such as 30s.
    #[arg(long = "timeout", value_name = "TIME", default_value = "5s", value_parser = parse_milliseconds, global = true)]
    pub timeout_ms: u64,
}

/// Make a node compare all its data with the other replicas and repair both sides.
///
/// Prints the differences. A large repair needs a longer --timeout.
///
/// Exit codes: 0 success, 1 a replica was skipped, 2 the request failed, 64 bad usage.
#[derive(Clone, Debug, clap::Args)]
pub struct RepairArgs {
    #[command(flatten)]
    asked: AskedNode,
}

impl RepairArgs {
    /// Requests the repair, prints the result and returns the exit code.
    pub fn run(self) -> ExitCode {
        KvArgs { asked: self.asked, command: KvCommand::Repair }.run()
    }
}

fn resolve(text: &str) -> std::io::Result<SocketAddr> {
    text.parse::<crate::config::Address>().map_err(std::io::Error::other)?.resolve(false)
}

/// Parses a duration into milliseconds. A number without a unit counts as milliseconds.
fn parse_milliseconds(text: &str) -> Result<u64, InvalidDuration> {
    match text.parse() {
        Ok(milliseconds) => Ok(milliseconds),
        Err(_) => parse_time(text).map(|time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX)),
    }
}
