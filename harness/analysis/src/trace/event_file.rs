//! The file format for a run's events, used to compare runs across processes or machines. An event
//! takes about a dozen bytes.
//!
//! ```text
//! {"format":"hearsay events 1", ...}\n  header
//! record *    varints: node + 1 (1 if none), time delta, sequence; then a 4-byte digest
//! 0, count    varints that mark the end
//! ```

use std::fs::File;
use std::io::{BufRead, BufReader, BufWriter, Read, Write};
use std::path::{Path, PathBuf};

use hearsay_core::NodeId;
use hearsay_sim::LoggedEvent;
use serde::{Deserialize, Serialize};

const FORMAT: &str = "hearsay events 1";
/// The maximum length of the header line, in bytes.
const HEADER_MAX: u64 = 1 << 16;

/// The header of an event file, which identifies the run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventsHeader {
    format: String,
    /// Name of the campaign.
    pub campaign: String,
    /// Seed of the plan.
    pub seed: u64,
    /// Commit of the program.
    pub commit: String,
    /// The path of the run's plan.
    pub plan: PathBuf,
}

impl EventsHeader {
    /// Creates the header for a run by this build.
    pub fn new(campaign: &str, seed: u64, plan: PathBuf) -> EventsHeader {
        let format = FORMAT.to_owned();
        let commit = hearsay_engine::commit().to_owned();
        EventsHeader { format, campaign: campaign.to_owned(), seed, commit, plan }
    }
}

/// Why a file of events can't be written or read.
#[derive(Debug, thiserror::Error)]
#[error("{path}: {reason}")]
pub struct EventsError {
    path: PathBuf,
    reason: String,
}

fn file_error(path: &Path, reason: impl ToString) -> EventsError {
    EventsError { path: path.to_owned(), reason: reason.to_string() }
}

/// Writes an event file and returns the number of events.
///
/// # Errors
/// Returns an error if the file cannot be written.
pub fn write_events(
    path: &Path,
    header: &EventsHeader,
    events: impl Iterator<Item = LoggedEvent>,
) -> Result<u64, EventsError> {
    let file = File::create(path).map_err(|error| file_error(path, format!("cannot create the file: {error}")))?;
    let mut out = BufWriter::new(file);
    let write = || -> std::io::Result<u64> {
        serde_json::to_writer(&mut out, header)?;
        out.write_all(b"\n")?;

        let mut previous_time = 0;
        let mut count = 0_u64;
        let mut record = Vec::with_capacity(32);
        for event in events {
            record.clear();
            let node = event.node.map_or(0, |node| u64::from(node.0));
            for number in [node + 1, event.time - previous_time, event.sequence] {
                push_varint(&mut record, number);
            }
            record.extend_from_slice(&(event.digest as u32).to_le_bytes());
            out.write_all(&record)?;
            previous_time = event.time;
            count += 1;
        }

        record.clear();
        push_varint(&mut record, 0);
        push_varint(&mut record, count);
        out.write_all(&record)?;
        out.flush()?;
        Ok(count)
    };

    write().map_err(|error| file_error(path, format!("cannot write the file: {error}")))
}

/// A reader of an event file.
pub struct EventFile {
    path: PathBuf,
    /// The file's header.
    pub header: EventsHeader,
    input: BufReader<File>,
    time: u64,
    count: u64,
}

impl EventFile {
    /// Opens a file. Returns `None` if it is not an event file.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read.
    pub fn open(path: &Path) -> Result<Option<EventFile>, EventsError> {
        let file = File::open(path).map_err(|error| file_error(path, format!("cannot read the file: {error}")))?;
        let mut input = BufReader::new(file);
        let mut line = Vec::new();
        let read = input.by_ref().take(HEADER_MAX).read_until(b'\n', &mut line);
        read.map_err(|error| file_error(path, format!("cannot read the file: {error}")))?;
        let header = serde_json::from_slice::<EventsHeader>(&line).ok().filter(|header| header.format == FORMAT);
        Ok(header.map(|header| EventFile { path: path.to_owned(), header, input, time: 0, count: 0 }))
    }

    /// Returns the next event, or `None` at the end. The event has a 32-bit digest and no
    /// description.
    ///
    /// # Errors
    /// Returns an error if the file is unreadable, truncated or damaged.
    pub fn next_event(&mut self) -> Result<Option<LoggedEvent>, EventsError> {
        let path = self.path.clone();
        let truncated = || file_error(&path, "the file is truncated: the run that wrote it did not finish");
        let mut number = || read_varint(&mut self.input).ok_or_else(truncated);
        let node = match number()? {
            0 => {
                let count = number()?;
                let lost =
                    || file_error(&path, format!("the file is damaged: it contains {} of {count} events", self.count));
                return if count == self.count { Ok(None) } else { Err(lost()) };
            }
            node => node - 1,
        };
        let time_delta = number()?;
        let sequence = number()?;
        let mut digest = [0; 4];
        self.input.read_exact(&mut digest).map_err(|_| truncated())?;
        self.time = self.time.saturating_add(time_delta);
        self.count += 1;
        let node = u16::try_from(node)
            .map_err(|_| file_error(&path, "the file is damaged: an event has an invalid node number"))?;
        Ok(Some(LoggedEvent {
            time: self.time,
            sequence,
            node: (node > 0).then_some(NodeId(node)),
            digest: u64::from(u32::from_le_bytes(digest)),
            words: Vec::new(),
        }))
    }
}

fn push_varint(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}

fn read_varint(input: &mut impl Read) -> Option<u64> {
    let mut number = 0_u64;
    for shift in (0..64).step_by(7) {
        let mut byte = [0];
        input.read_exact(&mut byte).ok()?;
        number |= u64::from(byte[0] & 0x7f) << shift;
        if byte[0] < 0x80 {
            return Some(number);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(time: u64, node: Option<u16>) -> LoggedEvent {
        LoggedEvent { time, sequence: time * 3, node: node.map(NodeId), digest: 0xdead_beef ^ time, words: Vec::new() }
    }

    fn read(path: &Path) -> Result<Vec<LoggedEvent>, EventsError> {
        let mut file = EventFile::open(path)?.expect("a file of events");
        std::iter::from_fn(|| file.next_event().transpose()).collect()
    }

    #[test]
    fn events_round_trip_and_truncation_is_detected() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("events");
        let events: Vec<LoggedEvent> = (0..5_000).map(|time| event(time * time, (time % 4 > 0).then_some(7))).collect();
        let header = EventsHeader::new("quickstart", 7, "plan.yaml".into());
        assert_eq!(write_events(&path, &header, events.iter().cloned()).unwrap(), 5_000);
        let cut_to_32_bits = |event: &LoggedEvent| LoggedEvent { digest: event.digest & 0xffff_ffff, ..event.clone() };
        assert_eq!(read(&path).unwrap(), events.iter().map(cut_to_32_bits).collect::<Vec<_>>());
        assert_eq!(EventFile::open(&path).unwrap().unwrap().header, header);

        let bytes_written = std::fs::read(&path).unwrap();
        std::fs::write(&path, &bytes_written[..bytes_written.len() - 1]).unwrap();
        assert!(read(&path).unwrap_err().to_string().contains("is truncated"));
        std::fs::write(&path, b"campaign: quickstart\n").unwrap();
        assert!(EventFile::open(&path).unwrap().is_none(), "a plan is not an event file");
    }
}
