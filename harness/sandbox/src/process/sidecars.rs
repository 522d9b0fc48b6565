//! Detects sidecar processes that fail.
//!
//! A node's start script launches its sidecars, so the harness cannot wait for them. Instead, a
//! subshell waits for each sidecar and appends a line to a status file if the sidecar fails. The
//! harness reads that file before it changes the node's state, so it knows whether a failure came
//! before or after a signal that it sent.

use std::path::{Path, PathBuf};
use std::{fs, io};

use hearsay_core::NodeId;
use nix::sys::signal::Signal;

use super::log::crash_excerpt;
use crate::logs;

/// The environment variable that holds the path of the status file.
pub(crate) const STATUS_VARIABLE: &str = "HEARSAY_SIDECAR_STATUS";
/// The beginning of a line in the status file that explains why the main program never ran.
pub(crate) const LAUNCH_FAILED: &str = "not launched: ";
/// A shell reports death by a signal as this number plus the signal's number.
pub(super) const SIGNAL_BASE: i32 = 128;

/// Returns a line of a shell script that runs `command` in the background as a monitored sidecar.
/// `command` is shell text, and `name` is one quoted word that identifies the sidecar in reports.
pub fn sidecar_script(command: &str, name: &str) -> String {
    format!("( {command} || printf '%s %s\\n' \"$?\" {name} >>\"${{{STATUS_VARIABLE}:-/dev/stderr}}\" ) &\n")
}

/// A sidecar that exited with an error although the harness had not signaled it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SidecarFailure {
    /// Whether a fault was active that allows the node's processes to exit.
    pub is_allowed: bool,
    /// The node that the sidecar belongs to.
    pub node: NodeId,
    /// The beginning of the sidecar's command.
    pub name: String,
    status: i32,
    log: PathBuf,
    log_range: std::ops::Range<u64>,
}

impl std::fmt::Display for SidecarFailure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the sidecar `{}` of {} failed (exit status: {}", self.name, self.node, self.status)?;
        if let Ok(signal) = Signal::try_from(self.status - SIGNAL_BASE) {
            write!(f, ", which usually means {signal}")?;
        }
        if self.is_allowed {
            return write!(f, ") during a fault that allows processes to exit");
        }
        match crash_excerpt(&self.log, self.log_range.clone()).as_str() {
            "" => write!(f, ")"),
            excerpt => write!(f, "); from the node's log:\n{excerpt}"),
        }
    }
}

/// The status file of one start of a node.
#[derive(Debug)]
pub(super) struct StatusFile {
    pub(super) path: PathBuf,
    lines_read: usize,
}

impl StatusFile {
    /// Creates an empty status file in `directory`, replacing that of the previous start. The
    /// node's `log` notes where the output of each failed sidecar ends.
    pub(super) fn create(directory: &Path, log: &Path) -> io::Result<StatusFile> {
        fs::create_dir_all(directory)?;
        let path = directory.join("sidecar-status");
        fs::write(&path, "")?;
        logs::open(log)?.track_events(&path);
        Ok(StatusFile { path, lines_read: 0 })
    }

    /// Returns the reason why the node's main program never ran, if that is so.
    pub(super) fn launch_failure(&self) -> Option<String> {
        fs::read_to_string(&self.path)
            .ok()?
            .lines()
            .find_map(|line| line.strip_prefix(LAUNCH_FAILED))
            .map(str::to_owned)
    }

    /// Returns the failures since the last call. This start's output begins at `log_start` in `log`.
    pub(super) fn read(&mut self, node: NodeId, log: &Path, log_start: u64, is_allowed: bool) -> Vec<SidecarFailure> {
        let text = fs::read_to_string(&self.path).unwrap_or_default();
        let lines: Vec<(usize, &str)> = text.lines().enumerate().skip(self.lines_read).collect();
        self.lines_read += lines.len();
        let parse = |(index, line): (usize, &str)| {
            let (status, name) = line.split_once(' ')?;
            let status = status.parse().ok()?;
            let name = name.to_owned();
            let log_end = logs::open(log).ok().and_then(|log| log.position_of_event(index));
            let log_range = log_start..log_end.unwrap_or(u64::MAX);
            Some(SidecarFailure { is_allowed, node, name, status, log: log.to_owned(), log_range })
        };
        lines.into_iter().filter_map(parse).collect()
    }
}
