//! `--known FILE`: the findings of earlier batches.
//!
//! The file never loses content. An invalid file is rejected before anything runs, and entries
//! added during the batch are preserved.

use std::path::{Path, PathBuf};
use std::{fs, io};

use hearsay_report::BatchTally;
use hearsay_report::batch::KnownFindings;
use serde::{Deserialize, Serialize};

use super::outputs::write_file;
use super::results::read_versioned;
use crate::BatchError;

/// The value of the file's `format` field.
const FORMAT: &str = "hearsay-known-findings";
/// The format version. It increases whenever the layout or the meaning of the file changes.
const VERSION: u32 = 1;

/// The JSON content of the file.
#[derive(Debug, Serialize, Deserialize)]
struct Content {
    format: String,
    version: u32,
    #[serde(flatten)]
    known: KnownFindings,
}

/// A file of known findings that was valid when the batch started.
pub(super) struct KnownFile {
    path: PathBuf,
    known: KnownFindings,
    /// The date of this batch.
    date: String,
    /// Whether this batch is a shard. `hearsay merge` adds the findings of shards.
    is_shard: bool,
}

impl KnownFile {
    /// Reads the file, or creates it if it is missing. A shard only reads it.
    ///
    /// # Errors
    /// Returns an error if the file is damaged, has another format, or cannot be created.
    pub(super) fn open(path: &Path, is_shard: bool) -> Result<KnownFile, BatchError> {
        let date = jiff::ZonedDateTime::now().strftime("%Y-%m-%d").to_string();
        let mut file = KnownFile { path: path.to_owned(), known: KnownFindings::default(), date, is_shard };
        if path.exists() {
            file.known = read(path)?;
        } else if !is_shard {
            let directory = path.parent().filter(|directory| !directory.as_os_str().is_empty());
            let made = directory.map_or(Ok(()), fs::create_dir_all);
            made.and_then(|()| file.write()).map_err(|error| BatchError::CreateKnown(path.to_owned(), error))?;
        }
        Ok(file)
    }

    /// Marks the batch's findings that are already known.
    pub(super) fn mark(&self, batch: &mut BatchTally) {
        self.known.mark_findings(batch);
    }

    /// Adds the batch's findings to the file.
    pub(super) fn add(&mut self, batch: &BatchTally) -> Result<(), BatchError> {
        if self.is_shard {
            return Ok(());
        }
        if self.path.exists() {
            // Another batch may have updated the file in the meantime.
            self.known = read(&self.path)?;
        }
        self.known.record(batch, &self.date);
        self.write().map_err(|error| BatchError::WriteKnown(self.path.clone(), error))
    }

    fn write(&self) -> io::Result<()> {
        let content = Content { format: FORMAT.to_owned(), version: VERSION, known: self.known.clone() };
        let mut text = serde_json::to_vec_pretty(&content).expect("plain data always serializes");
        text.push(b'\n');
        write_file(&self.path, &text)
    }
}

fn read(path: &Path) -> Result<KnownFindings, BatchError> {
    let content = read_versioned::<Content>(path, FORMAT, VERSION, "known findings");
    content.map(|content| content.known).map_err(|error| BatchError::ReadKnown(path.to_owned(), error))
}

#[cfg(test)]
mod tests {
    use hearsay_engine::exit::Outcome;
    use hearsay_report::CampaignTally;

    use super::*;

    fn batch(campaign: &str) -> BatchTally {
        let mut tally = CampaignTally::new(campaign, "hearsay run");
        tally.add_crash(7, "it crashed", "");
        tally.outcome = Outcome::HarnessFailed;
        BatchTally { campaigns: vec![tally], ..BatchTally::default() }
    }

    fn since(file: &KnownFile, campaign: &str) -> Option<String> {
        let mut batch = batch(campaign);
        file.mark(&mut batch);
        batch.rows()[0].known_since().map(str::to_owned)
    }

    #[test]
    fn findings_are_known_to_the_next_batch() {
        let scratch = tempfile::tempdir().expect("a temporary directory can be created");
        let path = scratch.path().join("new/known.json");
        let mut first = KnownFile::open(&path, false).expect("the file can be created");
        // Concurrent batches keep each other's findings.
        let mut other = KnownFile::open(&path, false).expect("the file can be read");
        other.add(&batch("b")).expect("the file can be written");
        first.add(&batch("a")).expect("the file can be written");
        let second = KnownFile::open(&path, false).expect("the file can be read");
        for (campaign, known) in [("a", true), ("b", true), ("c", false)] {
            assert_eq!(since(&second, campaign), known.then(|| first.date.clone()), "{campaign}");
        }
        let noted =
            fs::read_to_string(&path).expect("the path exists").replacen("\"kind\"", "\"issue\": 17, \"kind\"", 1);
        fs::write(&path, noted).expect("the file can be written");
        first.add(&batch("a")).expect("the file can be written");
        let before = fs::read(&path).expect("the path exists");
        assert!(String::from_utf8_lossy(&before).contains("\"issue\": 17"), "a user's annotation is preserved");
        let mut shard = KnownFile::open(&path, true).expect("the file can be read");
        shard.add(&batch("c")).expect("adding is a no-op for a shard");
        assert_eq!(fs::read(&path).expect("the path exists"), before, "a shard does not modify the file");
    }

    #[test]
    fn an_invalid_file_is_reported_and_not_changed() {
        let scratch = tempfile::tempdir().expect("a temporary directory can be created");
        let path = scratch.path().join("known.json");
        for (content, expected) in [
            ("", "the file is damaged"),
            ("{\"format\":\"hearsay-known-fi", "the file is damaged"),
            ("{\"format\":\"hearsay-results\",\"version\":1}", "its format is `hearsay-results`"),
            ("{\"format\":\"hearsay-known-findings\",\"version\":2}", "has format version 2"),
            ("{\"name\":\"some-package\"}", "the file is damaged"),
        ] {
            fs::write(&path, content).expect("the file can be written");
            let error = KnownFile::open(&path, false).err().expect("the invalid file is rejected").to_string();
            assert!(error.contains(expected) && error.contains("known.json") && error.contains("help: "), "{error}");
            assert_eq!(fs::read_to_string(&path).expect("the path exists"), content);
        }
    }

    #[test]
    fn a_file_that_was_damaged_meanwhile_is_left_alone() {
        let scratch = tempfile::tempdir().expect("a temporary directory can be created");
        let path = scratch.path().join("known.json");
        let mut file = KnownFile::open(&path, false).expect("the file can be created");
        fs::write(&path, "{").expect("the file can be written");
        assert!(file.add(&batch("a")).is_err());
        assert_eq!(fs::read_to_string(&path).expect("the path exists"), "{");
    }
}
