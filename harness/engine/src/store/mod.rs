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
//!   lock               an empty file, which is locked while the run is running
//! store/latest         a link to the newest run
//! ```
//!
//! After a run is checked, the history, the samples and the observations are compressed with gzip.

mod case;
mod compression;
mod jsonl;
mod latest;
mod lock;
pub mod log_times;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use serde::Serialize;

pub use case::{Observed, load_case, load_json, needs_recording, recording_of};
pub use compression::{open_lines, plain_or_compressed};
pub use jsonl::JsonLines;
pub(crate) use jsonl::load_lines;
pub use latest::check_latest_link;
use latest::{LATEST, LATEST_CAMPAIGN};
pub use lock::RunLock;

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
    /// The name of the link to the newest run belongs to the user.
    #[error(
        "{path} is not a link to a run, and a new run would replace it\n\
         help: move it, or choose another directory with --store"
    )]
    ForeignLatest {
        /// The path of the file, directory or link.
        path: PathBuf,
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
    /// The lock of a run that this process has created.
    lock: Option<Arc<RunLock>>,
}

impl RunDirectory {
    /// Creates `store/<campaign>/<time>-<seed>/` and its subdirectories, and points `store/latest`
    /// at it. The run counts as running until the result and its clones are dropped.
    ///
    /// # Errors
    /// Returns an error if the store is not writable.
    pub fn create(store: &Path, campaign: &str, time: &str, seed: u64) -> Result<RunDirectory, StoreError> {
        let campaign = if campaign == LATEST { LATEST_CAMPAIGN } else { campaign };
        latest::free_name(store)?;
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
        let mut directory = RunDirectory::open(&parent.join(&name));
        // On a file system without locks, no command can lock the run for its deletion either.
        directory.lock = directory.lock().ok().map(Arc::new);
        for path in [directory.logs(), directory.data()] {
            fs::create_dir(&path).map_err(failed("can't create", &path))?;
        }
        latest::update_link(store, &Path::new(campaign).join(&name))?;
        Ok(directory)
    }

    /// Refers to an existing run directory.
    pub fn open(path: &Path) -> RunDirectory {
        RunDirectory { path: path.to_owned(), lock: None }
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
    /// Returns the directory for the other files that the programs of the `command` workload write.
    pub fn program_output(&self) -> PathBuf {
        self.path.join("output")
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

/// Returns the start time in the name of a run's directory, such as `20261123T171103`. Other names have none.
pub fn start_time(name: &str) -> Option<&str> {
    let (time, _) = name.split_once('-')?;
    let is_time =
        time.len() == 15 && time.char_indices().all(|(at, c)| if at == 8 { c == 'T' } else { c.is_ascii_digit() });
    is_time.then_some(time)
}

/// Returns the path at which the next version of a file is written. No file of the user has such a name.
pub fn partial_path(path: &Path) -> PathBuf {
    path.with_added_extension("hearsay-partial")
}

/// Writes a file atomically, so that readers never see partial content. A device or a pipe is written directly.
///
/// # Errors
/// Returns an error if the file cannot be written.
pub fn write_atomically(path: &Path, content: &[u8]) -> Result<(), StoreError> {
    // `/dev/stdout` is a link, which can lead to a regular file.
    let is_stream = path.parent() == Some(Path::new("/dev")) || path.exists() && !path.is_file();
    let write = |path: &Path| fs::write(path, content);
    let written = if is_stream { write(path) } else { replace(path, &partial_path(path), write) };
    written.map_err(failed("can't write", path))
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
    fn a_write_replaces_no_other_file_and_no_device() {
        let store = tempfile::tempdir().unwrap();
        let at = |name: &str| store.path().join(name);
        fs::write(at("page.partial"), "mine").unwrap();
        write_atomically(&at("page.html"), b"page").unwrap();
        assert_eq!(fs::read(at("page.partial")).unwrap(), b"mine");

        std::os::unix::fs::symlink("/dev/null", at("device")).unwrap();
        write_atomically(&at("device"), b"page").unwrap();
        assert!(at("device").is_symlink());
    }

    #[test]
    fn the_error_names_a_store_that_is_a_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let error = RunDirectory::create(file.path(), "quickstart", "20260102T030405", 7).unwrap_err();
        assert!(error.to_string().contains(&*file.path().to_string_lossy()), "{error}");
    }
}
