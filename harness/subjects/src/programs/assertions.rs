//! Follows the files to which the Antithesis SDKs write assertions.
//!
//! Some SDKs truncate their file when a process starts. Each start of a node or a program therefore
//! gets its own file. Its child processes inherit the name, so the file is also renamed as soon as a
//! process has created it.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Instant;

use hearsay_engine::facts::Assertions;
use hearsay_plan::Plan;
use hearsay_workloads::ASSERTIONS;
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify, WatchDescriptor};

/// The variable that names the file of an SDK.
const FILE_VARIABLE: &str = "ANTITHESIS_SDK_LOCAL_OUTPUT";
/// The variable that names the directory in which programs without an SDK append to `sdk.jsonl`.
const DIRECTORY_VARIABLE: &str = "ANTITHESIS_OUTPUT_DIR";
const NEW_PREFIX: &str = "start-";
/// A program that reopens its file for each line would otherwise create files without limit.
const RENAMES_MAX: usize = 10_000;
const LINE_BYTES_MAX: u64 = 16 << 20;
/// The interval at which the thread checks whether the run has ended.
const POLL_MS: u16 = 200;

/// The files of all nodes and programs, in one directory for each.
pub(crate) struct AssertionFiles {
    root: PathBuf,
    /// Whether the files replace those that the subject names. Older campaigns may rely on those.
    is_required: bool,
    /// Without inotify, the files are read only at the end of the run.
    inotify: Option<Inotify>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    sources: BTreeMap<WatchDescriptor, String>,
    /// The number of bytes that were read from each file.
    offsets: BTreeMap<PathBuf, u64>,
    starts: u64,
    renames: usize,
    load_began: Option<Instant>,
    assertions: Assertions,
}

impl AssertionFiles {
    /// Creates the directory `root`, and follows its files until the result is dropped.
    pub(crate) fn create(plan: &Plan, root: PathBuf) -> io::Result<Arc<AssertionFiles>> {
        fs::create_dir_all(&root)?;
        let inotify = Inotify::init(InitFlags::IN_CLOEXEC | InitFlags::IN_NONBLOCK).ok();
        let is_required = plan.workload.command().is_some() || plan.expect.contains_key(ASSERTIONS);
        let files = Arc::new(AssertionFiles { root, is_required, inotify, state: Mutex::default() });
        let followed = Arc::downgrade(&files);
        std::thread::Builder::new().name("assertions".to_owned()).spawn(move || follow(&followed))?;
        Ok(files)
    }

    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    /// Adds the variables for one start of the node or program `source` to its environment.
    pub(crate) fn configure(&self, source: &str, environment: &mut BTreeMap<String, String>) {
        if !self.is_required && [FILE_VARIABLE, DIRECTORY_VARIABLE].iter().any(|name| environment.contains_key(*name)) {
            return;
        }

        let directory = self.root.join(source);
        let mut state = self.lock();
        if let Err(error) = fs::create_dir_all(&directory) {
            state.assertions.add_error(format!("{} could not be created: {error}", directory.display()));
        }
        let events = AddWatchFlags::IN_CREATE | AddWatchFlags::IN_MODIFY;
        let watch = self.inotify.as_ref().and_then(|inotify| inotify.add_watch(&directory, events).ok());
        state.sources.extend(watch.map(|watch| (watch, source.to_owned())));

        state.starts += 1;
        let file = directory.join(format!("{NEW_PREFIX}{}.jsonl", state.starts));
        environment.insert(FILE_VARIABLE.to_owned(), file.display().to_string());
        environment.insert(DIRECTORY_VARIABLE.to_owned(), directory.display().to_string());
    }

    pub(crate) fn begin_load(&self, began: Instant) {
        self.lock().load_began = Some(began);
    }

    /// Reads the rest of every file, after all processes have ended.
    pub(crate) fn finish(&self) -> Assertions {
        let entries = |directory: &Path| fs::read_dir(directory).into_iter().flatten().flatten();
        let mut state = self.lock();
        for source in entries(&self.root) {
            for file in entries(&source.path()) {
                state.read(&source.file_name().to_string_lossy(), file.path(), true);
            }
        }
        state.assertions.clone()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn follow(files: &Weak<AssertionFiles>) {
    while let Some(files) = files.upgrade()
        && let Some(inotify) = &files.inotify
    {
        let _ = poll(&mut [PollFd::new(inotify.as_fd(), PollFlags::POLLIN)], POLL_MS);
        let mut state = files.lock();
        for event in inotify.read_events().unwrap_or_default() {
            let Some((source, name)) = state.sources.get(&event.wd).cloned().zip(event.name) else { continue };
            let mut path = files.root.join(&source).join(&name);

            let renamed = path.with_file_name(format!("{}.jsonl", state.renames));
            let is_new = name.to_string_lossy().starts_with(NEW_PREFIX);
            if is_new && state.renames < RENAMES_MAX && fs::rename(&path, &renamed).is_ok() {
                path = renamed;
                state.renames += 1;
            }
            state.read(&source, path, false);
        }
    }
}

impl State {
    fn read(&mut self, source: &str, path: PathBuf, is_final: bool) {
        if path.extension().is_some_and(|extension| extension == "jsonl")
            && path.is_file()
            && let Err(error) = self.read_new_lines(source, path, is_final)
        {
            self.assertions.add_error(format!("the file of {source} is unreadable: {error}"));
        }
    }

    fn read_new_lines(&mut self, source: &str, path: PathBuf, is_final: bool) -> io::Result<()> {
        let time = self.load_began.map_or(0, |began| began.elapsed().as_nanos() as u64);
        let mut file = File::open(&path)?;
        let offset = self.offsets.entry(path).or_default();
        // Reading a line twice changes nothing, and a truncated file may have grown to its old size.
        if is_final || file.metadata()?.len() < *offset {
            *offset = 0;
        }
        file.seek(SeekFrom::Start(*offset))?;

        let size = file.metadata()?.len();
        let mut lines = BufReader::new(file.take(size.saturating_sub(*offset)));
        let mut line = Vec::new();
        while lines.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line)? > 0 {
            if line.len() as u64 == LINE_BYTES_MAX {
                return Err(io::Error::other(format!("a line exceeds {} MiB", LINE_BYTES_MAX >> 20)));
            }
            // A line is incomplete while it is being written.
            let is_json = || serde_json::from_slice::<serde::de::IgnoredAny>(&line).is_ok();
            if (is_final && line.ends_with(b"\n")) || is_json() {
                self.assertions.add_line(source, time, &String::from_utf8_lossy(&line));
            } else if is_final && !line.trim_ascii().is_empty() {
                let reason = format!("the file of {source} ends inside a line. Flush the file after each assertion.");
                self.assertions.add_error(reason);
            }
            *offset += if line.ends_with(b"\n") { line.len() as u64 } else { 0 };
            line.clear();
        }
        Ok(())
    }
}
