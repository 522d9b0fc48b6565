//! Captures the output of a command in a log file, and reads it back for a report.

use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use hearsay_sandbox::logs;

/// The maximum number of bytes that are read from the end of the output.
const READ_BYTES_MAX: u64 = 64 << 10;

/// The part of a log file that one command writes.
pub(crate) struct Output {
    log: PathBuf,
    start: u64,
}

impl Output {
    /// Opens a log and appends a heading, which the command's output will follow.
    pub(crate) fn append_to(log: &Path, heading: &str) -> io::Result<Output> {
        Ok(Output { log: log.to_owned(), start: logs::begin_section(log, &format!("# {heading}\n"))? })
    }

    /// Makes a command write to the log, read nothing, and lead its own process group.
    pub(crate) fn capture(&self, command: &mut Command) -> io::Result<()> {
        command.stdin(Stdio::null()).stdout(logs::writer(&self.log)?).stderr(logs::writer(&self.log)?).process_group(0);
        Ok(())
    }

    /// Opens the log for the standard error of the same command.
    pub(crate) fn for_errors(&self, heading: &str) -> io::Result<Output> {
        let stem = self.log.file_stem().unwrap_or_default().to_string_lossy();
        Output::append_to(&self.log.with_file_name(format!("{stem}-stderr.log")), heading)
    }

    /// Makes a command write its standard error to the log.
    pub(crate) fn capture_errors(&self, command: &mut Command) -> io::Result<()> {
        command.stderr(logs::writer(&self.log)?);
        Ok(())
    }

    /// Returns all output that the log has kept.
    pub(crate) fn full_text(&self) -> io::Result<String> {
        logs::read_end(&self.log, self.start..u64::MAX, u64::MAX)
    }

    /// Returns the end of the output so far.
    pub(crate) fn text(&self) -> io::Result<String> {
        logs::read_end(&self.log, self.start..u64::MAX, READ_BYTES_MAX)
    }
}
