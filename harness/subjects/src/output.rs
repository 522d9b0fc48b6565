//! Captures the output of a command in a log file, and reads it back for a report.
//!
//! A pipe would not work: a command may leave a background process behind, which keeps writing.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};

/// The maximum number of bytes that are read from the end of the output.
const READ_BYTES_MAX: u64 = 64 << 10;

/// The part of a log file that one command writes.
pub(crate) struct Output {
    file: File,
    start: u64,
}

impl Output {
    /// Opens a log and appends a heading, which the command's output will follow.
    pub(crate) fn append_to(log: &Path, heading: &str) -> io::Result<Output> {
        let mut file = File::options().create(true).read(true).append(true).open(log)?;
        writeln!(file, "# {heading}")?;
        Ok(Output { start: file.metadata()?.len(), file })
    }

    /// Makes a command write to the log, read nothing, and lead its own process group.
    pub(crate) fn capture(&self, command: &mut Command) -> io::Result<()> {
        command.stdin(Stdio::null()).stdout(self.file.try_clone()?).stderr(self.file.try_clone()?).process_group(0);
        Ok(())
    }

    /// Returns the end of the output so far.
    pub(crate) fn text(&self) -> io::Result<String> {
        let end = self.file.metadata()?.len();
        // A shell truncates the log when it redirects output to /dev/stderr.
        let mut before = [b'\n'];
        let is_intact =
            self.start <= end && self.file.read_at(&mut before, self.start - 1).is_ok() && before == [b'\n'];
        let from = end.saturating_sub(READ_BYTES_MAX).max(if is_intact { self.start } else { 0 });
        let mut bytes = vec![0; (end - from) as usize];
        let count = self.file.read_at(&mut bytes, from)?;
        Ok(String::from_utf8_lossy(&bytes[..count]).into_owned())
    }
}
