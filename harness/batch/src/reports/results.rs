//! Results of one machine as a file, for `hearsay merge`. Its name is its own, so that the files of many machines can lie in one folder.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use hearsay_engine::store::{StoreError, write_json};
use hearsay_report::night::Night;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::campaigns::Chosen;
use crate::shard::Shard;
use crate::{BatchError, FormatError};

/// Names of such files begin and end with this.
const NAME: (&str, &str) = ("hearsay-", ".json");
/// What the files call themselves.
const FORMAT: &str = "hearsay-results";
/// Raised when an older release would misread a file.
const VERSION: u32 = 1;
/// Largest file, in bytes.
const FILE_SIZE_MAX: u64 = 64 << 20;
/// Folders below the one that is given; artifacts are often unpacked into one each.
const DEPTH_MAX: usize = 8;

/// What is in a file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Results {
    format: String,
    version: u32,
    /// Commit of the program that ran it.
    pub(super) commit: String,
    /// Which part of the seeds this is.
    pub(super) shard: Shard,
    /// All seeds of all shards, in words, such as `100 seeds from 7`.
    pub(super) seeds: Option<String>,
    /// A hash of each campaign's text, by name.
    pub(super) campaigns: BTreeMap<String, String>,
    /// What the runs brought.
    pub(super) night: Night,
}

impl Results {
    /// Of a part of the seeds, without what only a command line knows.
    pub(super) fn of(shard: Shard, night: Night) -> Results {
        let (format, commit) = (FORMAT.to_owned(), hearsay_engine::COMMIT.to_owned());
        Results { format, version: VERSION, commit, shard, seeds: None, campaigns: BTreeMap::new(), night }
    }
}

/// What any version of a file has.
#[derive(Deserialize)]
struct Head {
    format: String,
    version: u32,
}

/// A file that is written as the night goes on.
pub struct ResultsFile {
    path: PathBuf,
    results: Results,
}

impl ResultsFile {
    /// Creates the file in `folder`. `seeds` describes the seeds of all shards together, and `plan` is
    /// the plan file if the command replays one.
    pub fn create(
        folder: &Path,
        shard: Option<Shard>,
        seeds: Option<String>,
        chosen: &[Chosen],
        plan: Option<&Path>,
    ) -> Result<ResultsFile, BatchError> {
        let shard = shard.unwrap_or(Shard::WHOLE);
        let time = jiff::Zoned::now().strftime("%Y%m%dT%H%M%S").to_string();
        let (begin, end) = NAME;
        let name = format!("{begin}{}-of-{}-{time}-{}{end}", shard.number, shard.of, std::process::id());
        let campaigns = chosen.iter().map(|it| (it.name.clone(), hash_of(plan, it))).collect();
        let results = Results { seeds, campaigns, ..Results::of(shard, Night::default()) };
        let mut file = ResultsFile { path: folder.join(name), results };
        let failed = |error| BatchError::CreateResults(folder.to_owned(), error);
        fs::create_dir_all(folder)
            .map_err(|error| failed(io::Error::other(format!("cannot create the directory: {error}"))))?;
        file.write(&Night::default()).map_err(|error| failed(io::Error::other(error)))?;
        Ok(file)
    }

    /// Writes the night as far as it is.
    pub(super) fn write(&mut self, night: &Night) -> Result<(), StoreError> {
        self.results.night = night.clone();
        write_json(&self.path, &self.results)
    }
}

/// Of a campaign's text: a name alone does not say that two machines ran the same.
fn hash_of(plan: Option<&Path>, chosen: &Chosen) -> String {
    let file = plan.unwrap_or(Path::new(&chosen.typed));
    let text = hearsay_workloads::campaign(&chosen.typed).map(|text| text.as_bytes().to_vec());
    // It was read a moment ago; what has gone since has the hash of nothing.
    let text = text.unwrap_or_else(|| fs::read(file).unwrap_or_default());
    blake3::hash(&text).to_hex()[..16].to_owned()
}

/// Reads a file.
///
/// # Errors
/// It is damaged, of another version, or none of these files.
pub(super) fn read(path: &Path) -> Result<Results, FormatError> {
    read_versioned(path, (FORMAT, VERSION), "results")
}

/// Reads a JSON file that says its format and version, in which there are `what`.
///
/// # Errors
/// It is damaged, of another version, or of another format.
pub(super) fn read_versioned<T: DeserializeOwned>(
    path: &Path,
    (format, known): (&str, u32),
    what: &'static str,
) -> Result<T, FormatError> {
    let mut text = Vec::new();
    let read = fs::File::open(path).and_then(|file| file.take(FILE_SIZE_MAX + 1).read_to_end(&mut text));
    read.map_err(FormatError::Read)?;
    if text.len() as u64 > FILE_SIZE_MAX {
        return Err(FormatError::TooLarge(FILE_SIZE_MAX));
    }
    let head: Head = serde_json::from_slice(&text)?;
    if head.format != format {
        return Err(FormatError::Format(what, head.format));
    }
    if head.version != known {
        return Err(FormatError::Version(head.version, known));
    }
    Ok(serde_json::from_slice(&text)?)
}

/// Files of results at or below a path, in order of their names.
///
/// # Errors
/// It can't be read.
pub(super) fn find(path: &Path) -> io::Result<Vec<PathBuf>> {
    if fs::metadata(path)?.is_file() {
        return Ok(vec![path.to_owned()]);
    }
    let mut found = Vec::new();
    let mut folders = vec![(path.to_owned(), 0)];
    while let Some((folder, depth)) = folders.pop() {
        for entry in fs::read_dir(&folder)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            // Links to folders are left alone: they may lead in circles.
            if entry.file_type()?.is_dir() {
                if depth < DEPTH_MAX {
                    folders.push((entry.path(), depth + 1));
                }
            } else if name.starts_with(NAME.0) && name.ends_with(NAME.1) {
                found.push(entry.path());
            }
        }
    }
    found.sort();
    Ok(found)
}
