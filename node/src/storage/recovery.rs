//! Reads a store at a start, and refuses it if it has lost synced data. A refusal changes no file.
//!
//! Checksums reveal damaged pages and records, the groups' numbers reveal a loss in the middle, and
//! the [watermark](crate::storage::watermark) reveals a loss at the end.
//!
//! These losses cannot be detected, because the files look like those of an intact store:
//!
//! - All files are deleted, or replaced by a backup.
//! - The newest groups are lost, and the watermark does not cover them. It can be missing, an older
//!   copy, or reset by a power cut.
//! - A file comes from another store that has the same segment and group numbers.

use std::collections::BTreeMap;
use std::io::ErrorKind;

use crate::storage::directory::Directory;
use crate::storage::group::{Change, decode};
use crate::storage::journal::{Journal, LOG_OFFSET};
use crate::storage::store::{IN_FLIGHT_MAX, JOURNALS};
use crate::storage::table::{Contents, Latest, Table, damaged};
use crate::storage::watermark::Watermark;

/// A store that has passed all checks.
pub(crate) struct Recovered {
    /// The table's segment, with the entries and the next group after the replay.
    pub(crate) contents: Contents,
    pub(crate) journals: [Journal; JOURNALS],
    /// The last change of each key in the replayed groups.
    pub(crate) latest: Latest,
    /// Whether the table has been initialized by a first commit.
    pub(crate) has_table: bool,
    /// Whether the journals contain any group, including a discarded one.
    pub(crate) has_groups: bool,
}

/// Reads the table and replays the journals onto its contents.
pub(crate) fn recover(
    directory: &Directory,
    table: &Table,
    journal_bytes_max: usize,
) -> Result<Recovered, redb::Error> {
    let watermark = Watermark::read(directory)?;
    let durable_end = watermark.unwrap_or(0);
    let contents = table.read()?;
    let has_table = contents.is_some();
    if !has_table {
        if durable_end > 0 || directory.journal_bytes_max()? > LOG_OFFSET as u64 {
            return Err(damaged(format_args!("commit groups were written, but the table is missing or empty")));
        }
        // An interrupted creation can leave directory entries missing or unsynced.
        directory.create_files()?;
    }

    let contents = contents.unwrap_or_default();
    let journals = open_journals(directory, contents.segment, journal_bytes_max)?;
    let mut recovered = Recovered { contents, journals, latest: Latest::new(), has_table, has_groups: false };
    if has_table {
        recovered.replay_journals()?;
    }
    let next = recovered.contents.next;
    if next < durable_end {
        return Err(damaged(format_args!(
            "synced data is lost: the files contain {next} of {durable_end} commit groups"
        )));
    }
    if has_table && watermark.is_none() {
        tracing::warn!("store.watermark is missing, so lost writes may go unnoticed; this is normal after an upgrade");
    }
    Ok(recovered)
}

/// Calls `visit` with each change of an encoded group.
pub(crate) fn replay<'a>(number: u64, group: &'a [u8], mut visit: impl FnMut(Change<'a>)) -> Result<(), redb::Error> {
    let mut rest = group;
    while !rest.is_empty() {
        let Some((change, remaining)) = decode(rest) else {
            return Err(damaged(format_args!("cannot read commit group {number}")));
        };
        visit(change);
        rest = remaining;
    }
    Ok(())
}

fn open_journals(
    directory: &Directory,
    table_segment: u64,
    journal_bytes_max: usize,
) -> Result<[Journal; JOURNALS], redb::Error> {
    let open = |index: usize| {
        // Each pair holds the table's segment or the next one, whichever has its parity.
        let pair = (index / IN_FLIGHT_MAX) as u64;
        let segment = table_segment + (table_segment + pair) % 2;
        Journal::open(&directory.journal(index), segment, journal_bytes_max).map_err(|error| match error.kind() {
            ErrorKind::NotFound => invalid_journal(index),
            _ => redb::Error::Io(error),
        })
    };
    Ok([open(0)?, open(1)?, open(2)?, open(3)?])
}

fn invalid_journal(index: usize) -> redb::Error {
    damaged(format_args!("journal {index} is missing or has no valid header"))
}

impl Recovered {
    /// Applies the groups of the journals in order.
    fn replay_journals(&mut self) -> Result<(), redb::Error> {
        let mut groups = BTreeMap::new();
        for (index, journal) in self.journals.iter().enumerate() {
            if !journal.has_header() {
                return Err(invalid_journal(index));
            }
            journal.read(|number, durable_end, group| {
                let is_in_right_journal = number % IN_FLIGHT_MAX as u64 == (index % IN_FLIGHT_MAX) as u64;
                if !is_in_right_journal || groups.insert(number, (durable_end, group.to_vec())).is_some() {
                    return Err(damaged(format_args!("commit group {number} is out of place")));
                }
                Ok(())
            })?;
        }

        self.has_groups = !groups.is_empty();
        let entries = &mut self.contents.entries;
        let mut next = self.contents.next;
        for (number, (durable_end, group)) in &groups {
            if *number != next {
                // A gap is valid only before the last group, and only if that group recorded the
                // missing one as not durable. Power was then lost with both groups in flight, so
                // neither was acknowledged.
                let follows_gap = *number == next + 1
                    && *durable_end == next
                    && groups.last_key_value().is_some_and(|(last, _)| last == number);
                if follows_gap {
                    break;
                }
                return Err(damaged(format_args!("commit group {number} is out of place; expected group {next}")));
            }

            next += 1;
            replay(*number, group, |(key, value)| {
                match value {
                    Some(value) => drop(entries.insert(key.to_vec(), value.to_vec())),
                    None => drop(entries.remove(key)),
                }
                self.latest.insert(key.to_vec(), value.map(<[u8]>::to_vec));
            })?;
        }

        self.contents.next = next;
        Ok(())
    }
}
