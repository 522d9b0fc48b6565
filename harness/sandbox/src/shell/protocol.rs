//! The files and messages through which the processes of a shell communicate.
//!
//! The paths are in the sandbox's private scratch directory. They are fixed, so that `hearsay fault`
//! also works under a test runner that clears the environment.

use std::io::{self, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use hearsay_engine::exit::{EXIT_USAGE, Outcome};
use hearsay_faults::HarnessError;
use serde::{Deserialize, Serialize};

/// Each connection carries one [`Request`] as a line of JSON, and then one [`Reply`].
pub(super) const SOCKET: &str = "/run/hearsay/shell.socket";
/// The harness writes the [`Session`] to this file when the cluster is ready.
pub(super) const SESSION: &str = "/run/hearsay/shell.json";
/// The directory that contains `hearsay`.
pub(super) const PROGRAMS: &str = "/run/hearsay/bin";

/// The surroundings of the user's command.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Session {
    pub(super) network_namespace: PathBuf,
    pub(super) logs: PathBuf,
    pub(super) nodes: Vec<String>,
}

/// A request of `hearsay fault`. `wait` limits the wait for recovery, and `None` skips it.
#[derive(Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the variants document their fields")]
pub enum Request {
    /// Injects a fault of this `kind`. The `arguments` are its targets and parameters.
    Inject { kind: String, arguments: Vec<String>, wait: Option<Duration> },
    /// Heals the faults with these `ids`. Without any, heals all faults and restarts exited nodes.
    Heal { ids: Vec<String>, wait: Option<Duration> },
    /// Lists the nodes and the active faults.
    List,
    /// Finds the leader.
    Leader,
}

/// The result of a request. After a failure, it still describes the steps that were taken.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Reply {
    /// The faults that were injected, healed or listed.
    pub faults: Vec<FaultState>,
    /// The nodes that were listed or restarted.
    pub nodes: Vec<NodeState>,
    /// The leader, if the request asked for it.
    pub leader: Option<String>,
    /// The time that the cluster took to recover, if its recovery was verified.
    pub recovered_ms: Option<u64>,
    /// The reason why the request failed.
    #[serde(flatten)]
    pub failure: Option<Failure>,
}

/// A fault and the evidence of its latest step.
#[derive(Debug, Serialize, Deserialize)]
pub struct FaultState {
    /// The ID, such as `f1`.
    pub id: String,
    /// The kind with its main parameters.
    pub name: String,
    /// The targets, as reports show them.
    pub targets: String,
    /// `active`, `healed`, `done` or `failed`.
    pub state: String,
    /// Whether the fault took effect. For some kinds, only the heal shows that.
    pub took_effect: Option<bool>,
    /// The measurements, as sentences.
    pub evidence: Vec<String>,
}

/// A node and its process.
#[derive(Debug, Serialize, Deserialize)]
pub struct NodeState {
    /// The name, such as `n1`.
    pub name: String,
    /// The name of the node's role.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// The IP address.
    pub address: String,
    /// `running`, `paused`, `down`, `exited`, `restarting` or `restarted`.
    pub state: String,
    /// The ID of the main process, if it is running.
    pub pid: Option<u32>,
    /// The status of the last process, if none is running.
    pub exit_status: Option<String>,
}

/// The reason why a request failed.
#[derive(Debug, Serialize, Deserialize)]
pub struct Failure {
    /// `bad-usage`, `unknown` or `harness-failed`, as in the errors of other commands.
    pub outcome: String,
    /// The exit code of `hearsay fault`.
    pub exit_code: u8,
    /// The message for the user.
    pub error: String,
}

impl Failure {
    pub(super) fn usage(error: impl Into<String>) -> Failure {
        Failure { outcome: "bad-usage".to_owned(), exit_code: EXIT_USAGE, error: error.into() }
    }

    /// The request was valid, but its effect could not be verified.
    pub(super) fn unknown(error: impl Into<String>) -> Failure {
        Failure { outcome: "unknown".to_owned(), exit_code: Outcome::Unknown.exit_code(), error: error.into() }
    }
}

impl From<HarnessError> for Failure {
    fn from(error: HarnessError) -> Failure {
        Failure { outcome: "harness-failed".to_owned(), exit_code: Outcome::HarnessFailed.exit_code(), error: error.0 }
    }
}

/// Returns whether this process runs inside a shell's sandbox.
pub fn is_inside() -> bool {
    Path::new(SESSION).exists()
}

/// Sends a request to the harness of the surrounding shell, and waits until it has been executed.
///
/// # Errors
/// Returns an error if the harness cannot be reached.
pub fn send(request: &Request) -> io::Result<Reply> {
    let line = serde_json::to_string(request)? + "\n";
    let mut stream = UnixStream::connect(SOCKET)?;
    stream.write_all(line.as_bytes())?;
    Ok(serde_json::from_reader(BufReader::new(stream))?)
}
