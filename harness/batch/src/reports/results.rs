//! The results file that each machine writes for `hearsay merge`. File names are unique, so the
//! files of many machines can share a directory.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use hearsay_engine::store::StoreError;
use hearsay_plan::Inputs;
use hearsay_report::BatchTally;
use hearsay_report::batch::matrix::Matrix;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::fingerprint::{Fingerprint, short_hash};
use super::reserved::rewrite;
use crate::selection::Chosen;
use crate::shard::Shard;
use crate::{BatchError, FormatError};

/// The prefix and suffix of results file names.
const NAME_AFFIXES: (&str, &str) = ("hearsay-", ".json");
/// The value of the file's `format` field.
const FORMAT: &str = "hearsay-results";
/// The format version. It increases whenever the layout or the meaning of the file changes.
const VERSION: u32 = 2;
/// The maximum file size, in bytes.
const FILE_SIZE_MAX: u64 = 64 << 20;
/// The maximum search depth. CI artifacts are often extracted into one subdirectory each.
const DEPTH_MAX: usize = 8;

/// The JSON content of a results file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Results {
    format: String,
    version: u32,
    /// Commit of the program that ran it.
    pub(super) commit: String,
    /// The shard that produced the results.
    pub(super) shard: Shard,
    /// A description of the seeds of all shards, such as `100 seeds from 7`.
    pub(super) seeds: Option<String>,
    /// A hash of each campaign's text, by name.
    pub(super) campaigns: BTreeMap<String, String>,
    /// The fingerprint of each campaign, by name. A plan file has none.
    #[serde(default)]
    pub(super) fingerprints: BTreeMap<String, Fingerprint>,
    /// The tallies of the batch. The field name is part of the file format.
    pub(super) night: BatchTally,
    /// The results of `--matrix`.
    #[serde(default, skip_serializing_if = "Matrix::is_empty")]
    pub(super) matrix: Matrix,
}

impl Results {
    /// Creates results without a seed description or campaign hashes.
    pub(super) fn of(shard: Shard, night: BatchTally) -> Results {
        let format = FORMAT.to_owned();
        let commit = hearsay_engine::commit().to_owned();
        let campaigns = BTreeMap::new();
        let fingerprints = BTreeMap::new();
        let matrix = Matrix::default();
        Results { format, version: VERSION, commit, shard, seeds: None, campaigns, fingerprints, night, matrix }
    }

    /// Returns the part of the campaign `name` that differs in `other`, if any.
    pub(super) fn difference(&self, other: &Results, name: &str) -> Option<&'static str> {
        match self.fingerprints.get(name).zip(other.fingerprints.get(name)) {
            Some((own, other)) if own.subject != other.subject => Some("subjects"),
            Some((own, other)) if own.settings == other.settings => None,
            _ => (self.campaigns.get(name) != other.campaigns.get(name)).then_some("campaign files"),
        }
    }
}

/// The fields that all format versions share.
#[derive(Deserialize)]
struct FormatHeader {
    format: String,
    version: u32,
}

/// A results file that is updated during the batch.
pub struct ResultsFile {
    path: PathBuf,
    results: Results,
}

impl ResultsFile {
    /// Creates the file in `directory`. `seeds` describes the seeds of all shards together, and
    /// `plan` is the plan file if the command replays one.
    pub fn begin(
        directory: &Path,
        shard: Option<Shard>,
        seeds: Option<String>,
        chosen: &[Chosen],
        plan: Option<&Path>,
    ) -> Result<ResultsFile, BatchError> {
        let shard = shard.unwrap_or(Shard::WHOLE);
        let time = jiff::ZonedDateTime::now().strftime("%Y%m%dT%H%M%S").to_string();
        let (begin, end) = NAME_AFFIXES;
        let stem = format!("{begin}{}-of-{}-{time}-{}", shard.number, shard.of, std::process::id());
        let campaigns = chosen.iter().map(|campaign| (campaign.name.clone(), hash_campaign(plan, campaign))).collect();
        let fingerprint = |chosen: &Chosen| {
            Some((chosen.name.clone(), Fingerprint::of(chosen.campaign.as_ref()?, Path::new(&chosen.typed))))
        };
        let fingerprints = chosen.iter().filter_map(fingerprint).collect();
        let results = Results { seeds, campaigns, fingerprints, ..Results::of(shard, BatchTally::default()) };

        let failed = |error| BatchError::CreateResults(directory.to_owned(), error);
        fs::create_dir_all(directory)
            .map_err(|error| failed(io::Error::other(format!("cannot create the directory: {error}"))))?;
        let mut file = ResultsFile { path: create_unique(directory, &stem, end).map_err(failed)?, results };
        file.write(&BatchTally::default(), &Matrix::default(), 0).map_err(|error| failed(io::Error::other(error)))?;
        Ok(file)
    }

    /// Returns whether `hearsay merge` reads a file of this name.
    pub fn has_name(path: &Path) -> bool {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        name.starts_with(NAME_AFFIXES.0) && name.ends_with(NAME_AFFIXES.1)
    }

    /// Writes the current state of the batch, and reserves `reserve` bytes for later states.
    pub(super) fn write(&mut self, night: &BatchTally, matrix: &Matrix, reserve: usize) -> Result<(), StoreError> {
        self.results.matrix = matrix.clone();
        self.results.night = night.clone();
        let text = serde_json::to_string_pretty(&self.results).expect("reports always serialize") + "\n";
        rewrite(&self.path, text.as_bytes(), reserve)
    }
}

/// Creates an empty file under a free name. Batches in different containers can have the same process ID.
fn create_unique(directory: &Path, stem: &str, end: &str) -> io::Result<PathBuf> {
    let mut path = directory.join(format!("{stem}{end}"));
    for attempt in 2.. {
        match fs::File::create_new(&path) {
            Ok(_) => break,
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && attempt < 1000 => {
                path = directory.join(format!("{stem}-{attempt}{end}"));
            }
            Err(error) => return Err(error),
        }
    }
    Ok(path)
}

/// Hashes a campaign's text, so that a merge can detect different campaigns with the same name.
fn hash_campaign(plan: Option<&Path>, chosen: &Chosen) -> String {
    let file = plan.unwrap_or(Path::new(&chosen.typed));
    let text = hearsay_workloads::campaign(&chosen.typed).map(|text| text.as_bytes().to_vec());
    let text = text.or_else(|| Inputs::text_of(file).map(String::into_bytes));
    // The file was just loaded. If it has since disappeared, it is hashed as empty.
    let text = text.unwrap_or_else(|| fs::read(file).unwrap_or_default());
    short_hash(&text)
}

/// Reads a results file.
///
/// # Errors
/// Returns an error if the file is damaged or has another format or version.
pub(super) fn read(path: &Path) -> Result<Results, FormatError> {
    let mut results: Results = read_versioned(path, FORMAT, VERSION, "results")?;
    super::migrate::upgrade(results.version, &mut results.night);
    Ok(results)
}

/// Reads a JSON file that states its format and version. `contents` describes the file in errors.
///
/// # Errors
/// Returns an error if the file is damaged or has another format or version.
pub(crate) fn read_versioned<T: DeserializeOwned>(
    path: &Path,
    format: &str,
    supported_version: u32,
    contents: &'static str,
) -> Result<T, FormatError> {
    let mut text = Vec::new();
    let read = fs::File::open(path).and_then(|file| file.take(FILE_SIZE_MAX + 1).read_to_end(&mut text));
    read.map_err(FormatError::Read)?;
    if text.len() as u64 > FILE_SIZE_MAX {
        return Err(FormatError::TooLarge(FILE_SIZE_MAX));
    }
    let head: FormatHeader = serde_json::from_slice(&text)?;
    if head.format != format {
        return Err(FormatError::Format(contents, head.format));
    }
    if !(1..=supported_version).contains(&head.version) {
        return Err(FormatError::Version(head.version, supported_version));
    }
    Ok(serde_json::from_slice(&text)?)
}

/// Returns the results files at or below a path, sorted.
///
/// # Errors
/// Returns an error if the path cannot be read.
pub(super) fn find(path: &Path) -> io::Result<Vec<PathBuf>> {
    if fs::metadata(path)?.is_file() {
        return Ok(vec![path.to_owned()]);
    }
    let mut found = Vec::new();
    let mut pending = vec![(path.to_owned(), 0)];
    while let Some((directory, depth)) = pending.pop() {
        for entry in fs::read_dir(&directory)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            // Links to directories are not followed, because they may form cycles.
            if entry.file_type()?.is_dir() {
                if depth < DEPTH_MAX {
                    pending.push((entry.path(), depth + 1));
                }
            } else if name.starts_with(NAME_AFFIXES.0) && name.ends_with(NAME_AFFIXES.1) {
                found.push(entry.path());
            }
        }
    }
    found.sort();
    Ok(found)
}
