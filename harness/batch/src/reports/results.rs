//! Results of one machine as a file, for `hearsay merge`. Its name is its own, so that the files of many machines can lie in one folder.

use std::collections::BTreeMap;
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::report::night::Night;
use crate::store::write_json;

use super::super::run_args::RunArgs;
use super::super::shard::Shard;
use super::campaigns::Chosen;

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
        let (format, commit) = (FORMAT.to_owned(), crate::COMMIT.to_owned());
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
pub(super) struct ResultsFile {
    path: PathBuf,
    results: Results,
}

impl ResultsFile {
    /// In the folder that was asked for, if one was.
    ///
    /// # Errors
    /// It can't be written.
    pub(super) fn create(args: &RunArgs, chosen: &[Chosen]) -> Result<Option<ResultsFile>, String> {
        let Some(folder) = &args.night.results else { return Ok(None) };
        let shard = args.night.shard.unwrap_or(Shard::WHOLE);
        let time = jiff::Zoned::now().strftime("%Y%m%dT%H%M%S").to_string();
        let (begin, end) = NAME;
        let name = format!("{begin}{}-of-{}-{time}-{}{end}", shard.number, shard.of, std::process::id());
        let campaigns = chosen.iter().map(|it| (it.name.clone(), hash_of(args, it))).collect();
        let seeds = args.seed.filter(|_| args.runs_max().is_some()).map(|first| args.seeds_asked(first));
        let results = Results { seeds, campaigns, ..Results::of(shard, Night::default()) };
        let mut file = ResultsFile { path: folder.join(name), results };
        let made = fs::create_dir_all(folder).map_err(|error| format!("cannot create the directory: {error}"));
        made.and_then(|()| file.write(&Night::default()))
            .map_err(|error| format!("--results {}: {error}\nhelp: choose a writable directory", folder.display()))?;
        Ok(Some(file))
    }

    /// Writes the night as far as it is.
    pub(super) fn write(&mut self, night: &Night) -> Result<(), String> {
        self.results.night = night.clone();
        write_json(&self.path, &self.results).map_err(|error| error.to_string())
    }
}

/// Of a campaign's text: a name alone does not say that two machines ran the same.
fn hash_of(args: &RunArgs, chosen: &Chosen) -> String {
    let file = args.plan.clone().unwrap_or_else(|| PathBuf::from(&chosen.typed));
    let text = hearsay_workloads::campaign(&chosen.typed).map(|text| text.as_bytes().to_vec());
    // It was read a moment ago; what has gone since has the hash of nothing.
    let text = text.unwrap_or_else(|| fs::read(file).unwrap_or_default());
    blake3::hash(&text).to_hex()[..16].to_owned()
}

/// Reads a file.
///
/// # Errors
/// It is damaged, of another version, or none of these files.
pub(super) fn read(path: &Path) -> Result<Results, String> {
    read_versioned(path, (FORMAT, VERSION), "results")
}

/// Reads a JSON file that says its format and version, in which there are `what`.
///
/// # Errors
/// It is damaged, of another version, or of another format.
pub(super) fn read_versioned<T: DeserializeOwned>(
    path: &Path,
    (format, known): (&str, u32),
    what: &str,
) -> Result<T, String> {
    let mut text = Vec::new();
    let read = fs::File::open(path).and_then(|file| file.take(FILE_SIZE_MAX + 1).read_to_end(&mut text));
    read.map_err(|error| format!("cannot read the file: {error}"))?;
    if text.len() as u64 > FILE_SIZE_MAX {
        return Err(format!("the file is damaged: it is larger than {FILE_SIZE_MAX} bytes"));
    }
    let damaged = |error: serde_json::Error| format!("the file is damaged: {error}");
    let head: Head = serde_json::from_slice(&text).map_err(damaged)?;
    if head.format != format {
        return Err(format!("the file does not contain {what}: its format is `{}`", head.format));
    }
    if head.version != known {
        let version = head.version;
        return Err(format!(
            "the file has format version {version}, but this release reads version {known}; use the \
             release that wrote it"
        ));
    }
    serde_json::from_slice(&text).map_err(damaged)
}

/// Files of results at or below a path, in order of their names.
///
/// # Errors
/// It can't be read.
pub(super) fn find(path: &Path) -> std::io::Result<Vec<PathBuf>> {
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
