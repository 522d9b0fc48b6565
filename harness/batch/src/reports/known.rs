//! `--known FILE`: what earlier nights found, kept by the user from night to night. Nothing that is in such a file is lost: one that can't be
//! understood is refused before anything runs, and what was added to it meanwhile stays.

use std::path::{Path, PathBuf};
use std::{fs, io};

use hearsay_report::night::{KnownFindings, Night};
use serde::{Deserialize, Serialize};

use super::outputs::write_file;
use super::results::read_versioned;
use crate::BatchError;

/// What the file calls itself.
const FORMAT: &str = "hearsay-known-findings";
/// Raised when an older release would misread a file.
const VERSION: u32 = 1;

/// What is in the file.
#[derive(Debug, Serialize, Deserialize)]
struct Content {
    format: String,
    version: u32,
    #[serde(flatten)]
    known: KnownFindings,
}

/// A file that could be read when the night began.
pub(super) struct KnownFile {
    path: PathBuf,
    known: KnownFindings,
    /// The night, by its date.
    date: String,
    /// Shards have their findings added by `hearsay merge`.
    is_part: bool,
}

impl KnownFile {
    /// Reads the file, or begins one. That of a part of a night is only read.
    ///
    /// # Errors
    /// It is damaged, no such file, or can't be written: what to do about it.
    pub(super) fn open(path: &Path, is_part: bool) -> Result<KnownFile, BatchError> {
        let date = jiff::Zoned::now().strftime("%Y-%m-%d").to_string();
        let mut file = KnownFile { path: path.to_owned(), known: KnownFindings::default(), date, is_part };
        if path.exists() {
            file.known = read(path)?;
        } else if !is_part {
            let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
            let made = folder.map_or(Ok(()), fs::create_dir_all);
            made.and_then(|()| file.write()).map_err(|error| BatchError::CreateKnown(path.to_owned(), error))?;
        }
        Ok(file)
    }

    /// Has the night say what of it is known.
    pub(super) fn mark(&self, night: &mut Night) {
        self.known.mark(night);
    }

    /// Adds what the night found.
    pub(super) fn add(&mut self, night: &Night) -> Result<(), BatchError> {
        if self.is_part {
            return Ok(());
        }
        if self.path.exists() {
            // Another night may have ended meanwhile.
            self.known = read(&self.path)?;
        }
        self.known.add(night, &self.date);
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
    let content = read_versioned::<Content>(path, (FORMAT, VERSION), "known findings");
    content.map(|content| content.known).map_err(|error| BatchError::ReadKnown(path.to_owned(), error))
}

#[cfg(test)]
mod tests {
    use hearsay_engine::exit::Outcome;
    use hearsay_report::night::CampaignTally;

    use super::*;

    fn night(campaign: &str) -> Night {
        let mut tally = CampaignTally::new(campaign, "hearsay run");
        tally.add_crash(7, "it crashed", "");
        tally.outcome = Outcome::HarnessFailed;
        Night { campaigns: vec![tally], ..Night::default() }
    }

    fn since(file: &KnownFile, campaign: &str) -> Option<String> {
        let mut night = night(campaign);
        file.mark(&mut night);
        night.rows()[0].known_since().map(str::to_owned)
    }

    #[test]
    fn the_next_night_knows_what_this_one_found() {
        let place = tempfile::tempdir().expect("a folder");
        let path = place.path().join("new/known.json");
        let mut first = KnownFile::open(&path, false).expect("it is made");
        // Another night that ends in between loses nothing of this one, nor this one of it.
        let mut other = KnownFile::open(&path, false).expect("it is read");
        other.add(&night("b")).expect("it is written");
        first.add(&night("a")).expect("it is written");
        let second = KnownFile::open(&path, false).expect("it is read");
        for (campaign, known) in [("a", true), ("b", true), ("c", false)] {
            assert_eq!(since(&second, campaign), known.then(|| first.date.clone()), "{campaign}");
        }
        let noted = fs::read_to_string(&path).expect("it is there").replacen("\"kind\"", "\"issue\": 17, \"kind\"", 1);
        fs::write(&path, noted).expect("it is written");
        first.add(&night("a")).expect("it is written");
        let before = fs::read(&path).expect("it is there");
        assert!(String::from_utf8_lossy(&before).contains("\"issue\": 17"), "what somebody noted stays");
        let mut shard = KnownFile::open(&path, true).expect("it is read");
        shard.add(&night("c")).expect("nothing is to be done");
        assert_eq!(fs::read(&path).expect("it is there"), before, "a shard only reads it");
    }

    #[test]
    fn what_can_not_be_understood_is_named_and_left_alone() {
        let place = tempfile::tempdir().expect("a folder");
        let path = place.path().join("known.json");
        for (content, words) in [
            ("", "the file is damaged"),
            ("{\"format\":\"hearsay-known-fi", "the file is damaged"),
            ("{\"format\":\"hearsay-results\",\"version\":1}", "its format is `hearsay-results`"),
            ("{\"format\":\"hearsay-known-findings\",\"version\":2}", "has format version 2"),
            ("{\"name\":\"some-package\"}", "the file is damaged"),
        ] {
            fs::write(&path, content).expect("it is written");
            let error = KnownFile::open(&path, false).err().expect("it is refused").to_string();
            assert!(error.contains(words) && error.contains("known.json") && error.contains("help: "), "{error}");
            assert_eq!(fs::read_to_string(&path).expect("it is there"), content);
        }
    }

    #[test]
    fn a_file_that_was_damaged_meanwhile_is_left_alone() {
        let place = tempfile::tempdir().expect("a folder");
        let path = place.path().join("known.json");
        let mut file = KnownFile::open(&path, false).expect("it is made");
        fs::write(&path, "{").expect("it is written");
        assert!(file.add(&night("a")).is_err());
        assert_eq!(fs::read_to_string(&path).expect("it is there"), "{");
    }
}
