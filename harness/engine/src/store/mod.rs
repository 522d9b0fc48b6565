//! The store holds one directory per run. Files are written as the run proceeds, so a crash leaves
//! a record of everything before it.
//!
//! ```text
//! store/<campaign>/<time>-<seed>/
//!   plan.yaml          the plan; written first, and sufficient to replay the run
//!   history.jsonl      the clients' operations
//!   faults.jsonl       each fault step, with its evidence
//!   metrics.jsonl      the nodes' counters, sampled every second
//!   observations.jsonl the nodes' answers to polls, in the gossip workloads
//!   resources.jsonl    the resource usage of real nodes
//!   events.json        the nodes' disk operations and log messages, for `hearsay explore`
//!   phases.json        phases and fault windows, for the checkers
//!   final_state.json   the final contents of each node
//!   verdict.json       the machine-readable report
//!   report.txt         the text report
//!   report.html        the report with a timeline, in a single file
//!   trace.svg          the messages around a violation in a simulated run
//!   logs/n1.log ...    the nodes' logs
//!   logs/n1.times ...  the times at which the lines were captured
//!   logs/clock.json    the start of the workload on the clock of those times
//!   data/n1 ...        the nodes' data; removed if the outcome is as expected
//! store/latest         a link to the newest run
//! ```
//!
//! After a run is checked, the history, the samples and the observations are compressed with gzip.

mod case;
mod compression;
mod jsonl;
pub mod log_times;

use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::Serialize;

pub use case::{Observed, load_case, load_json, needs_recording, recording_of};
pub use compression::{open_lines, plain_or_compressed};
pub use jsonl::JsonLines;
pub(crate) use jsonl::load_lines;

/// The name of the symbolic link to the newest run.
const LATEST: &str = "latest";
/// The directory of a campaign that is named like the link. No campaign name has an underscore.
const LATEST_CAMPAIGN: &str = "latest_campaign";

/// An error in reading or writing the store.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// A file or directory could not be created, written or read.
    #[error("{action} {path}: {source}")]
    Io {
        /// The failed action, such as `can't write`.
        action: &'static str,
        /// The path of the file or directory.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// A file of a run is malformed.
    #[error(
        "{path} is damaged: {reason}\nhelp: `hearsay run` writes this file; restore the original or repeat the run"
    )]
    Damaged {
        /// The path of the file.
        path: PathBuf,
        /// The parse error and its position.
        reason: String,
    },
    /// The history is malformed.
    #[error("{path}: {reason}")]
    History {
        /// The path of the history.
        path: PathBuf,
        /// The parse error and its position.
        reason: String,
    },
}

fn failed(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> StoreError {
    move |source| StoreError::Io { action, path: path.to_owned(), source }
}

/// Turns the error of a missing file into `None`.
pub(crate) fn unless_missing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    result.map(Some).or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(None) } else { Err(error) })
}

/// The directory of one run.
#[derive(Clone, Debug)]
pub struct RunDirectory {
    path: PathBuf,
}

impl RunDirectory {
    /// Creates `store/<campaign>/<time>-<seed>/` and its subdirectories, and points `store/latest`
    /// at it.
    ///
    /// # Errors
    /// Returns an error if the store is not writable.
    pub fn create(store: &Path, campaign: &str, time: &str, seed: u64) -> Result<RunDirectory, StoreError> {
        let campaign = if campaign == LATEST { LATEST_CAMPAIGN } else { campaign };
        free_latest_name(store)?;
        let parent = store.join(campaign);
        fs::create_dir_all(&parent).map_err(failed("can't create", &parent))?;
        let mut name = format!("{time}-{seed}");
        // Two runs of one seed can start within the same second.
        for attempt in 2.. {
            let path = parent.join(&name);
            match fs::create_dir(&path) {
                Ok(()) => break,
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists && attempt < 1000 => {
                    name = format!("{time}-{seed}-{attempt}");
                }
                Err(error) => return Err(failed("can't create", &path)(error)),
            }
        }
        let directory = RunDirectory { path: parent.join(&name) };
        for path in [directory.logs(), directory.data()] {
            fs::create_dir(&path).map_err(failed("can't create", &path))?;
        }
        update_latest_link(store, &Path::new(campaign).join(&name))?;
        Ok(directory)
    }

    /// Refers to an existing run directory.
    pub fn open(path: &Path) -> RunDirectory {
        RunDirectory { path: path.to_owned() }
    }

    /// Returns the path of the directory.
    pub fn path(&self) -> &Path {
        &self.path
    }
    /// Returns the path of the plan.
    pub fn plan(&self) -> PathBuf {
        self.path.join("plan.yaml")
    }
    /// Returns the path of the history. [`open_lines`] reads it even after compression.
    pub fn history(&self) -> PathBuf {
        self.path.join("history.jsonl")
    }
    /// Returns the directory in which each process of the `command` workload has its history file.
    pub fn program_histories(&self) -> PathBuf {
        self.path.join("histories")
    }
    /// Returns the path of the fault log.
    pub fn faults(&self) -> PathBuf {
        self.path.join("faults.jsonl")
    }
    /// Returns the path of the counter samples, which are compressed like the history.
    pub fn metrics(&self) -> PathBuf {
        self.path.join("metrics.jsonl")
    }
    /// Returns the path of the nodes' answers to polls, which are compressed like the history.
    pub fn observations(&self) -> PathBuf {
        self.path.join("observations.jsonl")
    }
    /// Returns the path of the nodes' resource usage, which is compressed like the history.
    pub fn resources(&self) -> PathBuf {
        self.path.join("resources.jsonl")
    }
    /// Returns the path of the phases and fault windows.
    pub fn phases(&self) -> PathBuf {
        self.path.join("phases.json")
    }
    /// Returns the path of the nodes' final contents.
    pub fn final_state(&self) -> PathBuf {
        self.path.join("final_state.json")
    }
    /// Returns the path of the machine-readable report.
    pub fn verdict(&self) -> PathBuf {
        self.path.join("verdict.json")
    }
    /// Returns the path of the text report.
    pub fn report(&self) -> PathBuf {
        self.path.join("report.txt")
    }
    /// Returns the path of the HTML report.
    pub fn page(&self) -> PathBuf {
        self.path.join("report.html")
    }
    /// Returns the path of the diagram of the messages around a violation.
    pub fn drawing(&self) -> PathBuf {
        self.path.join("trace.svg")
    }
    /// Returns the directory of the nodes' logs.
    pub fn logs(&self) -> PathBuf {
        self.path.join("logs")
    }
    /// Returns the directory of the nodes' data.
    pub fn data(&self) -> PathBuf {
        self.path.join("data")
    }

    /// Compresses the history, the samples and the observations.
    ///
    /// # Errors
    /// Returns an error if a compressed file cannot be written. The original file is then kept.
    pub fn pack(&self) -> Result<(), StoreError> {
        let files = [self.history(), self.metrics(), self.observations(), self.resources()];
        files.iter().try_for_each(|path| compression::compress(path))
    }

    /// Removes the nodes' data.
    ///
    /// # Errors
    /// Returns an error if the data cannot be removed.
    pub fn remove_data(&self) -> Result<(), StoreError> {
        unless_missing(fs::remove_dir_all(self.data())).map(drop).map_err(failed("can't remove", &self.data()))
    }
}

/// Writes a file atomically, so that readers never see partial content.
///
/// # Errors
/// Returns an error if the file cannot be written.
pub fn write_atomically(path: &Path, content: &[u8]) -> Result<(), StoreError> {
    replace(path, &path.with_extension("partial"), |partial| fs::write(partial, content))
        .map_err(failed("can't write", path))
}

/// Creates a file at `temporary`, and renames it to `path`. A partial file is removed, because the disk may be full.
fn replace(path: &Path, temporary: &Path, create: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<()> {
    create(temporary).and_then(|()| fs::rename(temporary, path)).inspect_err(|_| drop(fs::remove_file(temporary)))
}

/// Writes a value as indented JSON with [`write_atomically`].
///
/// # Errors
/// Returns an error if the file cannot be written.
pub fn write_json<T: Serialize>(path: &Path, value: &T) -> Result<(), StoreError> {
    let mut text = serde_json::to_vec_pretty(value).expect("the store's own types always serialize");
    text.push(b'\n');
    write_atomically(path, &text)
}

/// Renames a directory that occupies the name of the link. It holds the runs of a campaign named
/// `latest`.
fn free_latest_name(store: &Path) -> Result<(), StoreError> {
    let latest = store.join(LATEST);
    let is_directory = latest.symlink_metadata().is_ok_and(|metadata| metadata.is_dir());
    let renamed = if is_directory { fs::rename(&latest, store.join(LATEST_CAMPAIGN)) } else { Ok(()) };
    renamed.map_err(failed("can't rename", &latest))
}

fn update_latest_link(store: &Path, target: &Path) -> Result<(), StoreError> {
    let latest = store.join(LATEST);
    // Replace the link by renaming, so that `latest` always exists. The temporary name comes from
    // the run, because parallel runs have the same process ID in their sandboxes.
    let next = store.join(format!(".latest-{}", target.to_string_lossy().replace('/', ".")));
    let _ = fs::remove_file(&next);
    replace(&latest, &next, |next| std::os::unix::fs::symlink(target, next)).map_err(failed("can't replace", &latest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_of_one_second_and_seed_do_not_share_a_directory() {
        let store = tempfile::tempdir().unwrap();
        let first = RunDirectory::create(store.path(), "quickstart", "20260102T030405", 7).unwrap();
        let second = RunDirectory::create(store.path(), "quickstart", "20260102T030405", 7).unwrap();
        assert_eq!(first.path(), store.path().join("quickstart/20260102T030405-7"));
        assert_eq!(second.path(), store.path().join("quickstart/20260102T030405-7-2"));
        let latest = fs::canonicalize(store.path().join("latest")).unwrap();
        assert_eq!(latest, fs::canonicalize(second.path()).unwrap());
        assert!(second.logs().is_dir() && second.data().is_dir());
        second.remove_data().unwrap();
        second.remove_data().unwrap();
        assert!(!second.data().exists());
    }

    #[test]
    fn parallel_runs_with_one_process_id_do_not_collide() {
        let store = tempfile::tempdir().unwrap();
        let create = || {
            for _ in 0..50 {
                drop(RunDirectory::create(store.path(), "q", "t", 7).unwrap());
            }
        };
        #[expect(clippy::disallowed_methods, reason = "the test needs concurrent writers")]
        std::thread::scope(|scope| {
            for _ in 0..4 {
                drop(scope.spawn(create));
            }
        });
        assert_eq!(fs::read_dir(store.path().join("q")).unwrap().count(), 200);
        assert_eq!(fs::read_dir(store.path()).unwrap().count(), 2);
    }

    #[test]
    fn a_campaign_named_latest_does_not_collide_with_the_link() {
        let store = tempfile::tempdir().unwrap();
        fs::create_dir_all(store.path().join("latest/earlier-run")).unwrap();
        for campaign in ["latest", "other", "latest"] {
            let run = RunDirectory::create(store.path(), campaign, "20260102T030405", 7).unwrap();
            assert_eq!(store.path().join("latest").canonicalize().unwrap(), run.path().canonicalize().unwrap());
        }
        assert_eq!(fs::read_dir(store.path().join(LATEST_CAMPAIGN)).unwrap().count(), 3);
    }

    #[test]
    fn nothing_is_left_of_a_file_that_could_not_be_written() {
        let store = tempfile::tempdir().unwrap();
        let path = store.path().join("verdict.json");
        // A directory at the path makes the write fail, as a full disk would.
        fs::create_dir(&path).unwrap();
        let error = write_atomically(&path, b"{}").unwrap_err().to_string();
        assert!(error.contains("verdict.json"), "{error}");
        let remaining: Vec<_> = fs::read_dir(store.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(remaining, ["verdict.json"]);
    }

    #[test]
    fn the_error_names_a_store_that_is_a_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let error = RunDirectory::create(file.path(), "quickstart", "20260102T030405", 7).unwrap_err();
        assert!(error.to_string().contains(&*file.path().to_string_lossy()), "{error}");
    }
}
