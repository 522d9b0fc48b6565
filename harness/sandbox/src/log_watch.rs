//! Follows the nodes' log files during a run and passes their contents to a [`LogChecker`].
//!
//! Nodes write to their files directly, so a slow check never blocks a node. A node can truncate
//! its log, as `echo >/dev/stderr` does. Each file therefore starts with a header, whose loss shows
//! that output may have gone unseen.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::Context;
use hearsay_checkers::Verdict;
use hearsay_core::NodeId;
use hearsay_engine::forbidden_logs::LogChecker;
use hearsay_plan::Plan;

const HEADER: &str = "# Hearsay checks the rest of this log for forbidden lines.\n";
/// The resolution of the times in a verdict.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The maximum number of bytes that one poll reads from one log.
const CHUNK_BYTES: u64 = 1 << 20;
/// The maximum time for checking the rest of the logs after the nodes have stopped.
const FINISH_WITHIN: Duration = Duration::from_secs(30);
const TRUNCATED: &str = "was truncated or overwritten; in shell scripts, write to `>&2` instead of `>/dev/stderr`";

/// A thread that follows the logs. It ends when this handle is dropped.
pub(crate) struct LogWatch {
    began: Instant,
    finish: mpsc::Sender<()>,
    thread: JoinHandle<LogChecker>,
}

impl LogWatch {
    /// Creates the log files in `directory` and follows them. The nodes must not have started yet.
    pub(crate) fn start(plan: &Plan, directory: &Path) -> anyhow::Result<LogWatch> {
        let mut checker = LogChecker::new(plan, 2).map_err(anyhow::Error::msg)?;
        let create = |node: NodeId| {
            let path = directory.join(format!("{node}.log"));
            Follower::create(node, path.clone()).with_context(|| format!("cannot create {}", path.display()))
        };
        let mut followers = checker.nodes().into_iter().map(create).collect::<anyhow::Result<Vec<_>>>()?;
        let (began, (finish, finishing)) = (Instant::now(), mpsc::channel());
        let follow = move || {
            loop {
                match finishing.recv_timeout(POLL_INTERVAL) {
                    Err(RecvTimeoutError::Timeout) => drop(poll_all(&mut followers, &mut checker, began)),
                    Err(RecvTimeoutError::Disconnected) => return checker,
                    Ok(()) => break,
                }
            }
            read_rest(&mut followers, &mut checker, began, FINISH_WITHIN);
            checker
        };
        let thread = std::thread::Builder::new().name("log-watch".to_owned()).spawn(follow);
        Ok(LogWatch { began, finish, thread: thread.context("cannot start the thread that checks the logs")? })
    }

    /// Checks the rest of the logs after all nodes have stopped. Returns `None` if the thread failed.
    pub(crate) fn finish(self, load_began: Option<Instant>, shutdown_began: Instant) -> Option<Verdict> {
        self.finish.send(()).ok()?;
        let since_start = |instant: Instant| instant.saturating_duration_since(self.began);
        Some(self.thread.join().ok()?.finish(load_began.map(since_start), since_start(shutdown_began)))
    }
}

/// Polls every log once. Returns true if unread output remains.
fn poll_all(followers: &mut Vec<Follower>, checker: &mut LogChecker, began: Instant) -> bool {
    followers.retain_mut(|follower| {
        let result = follower.poll(checker, began.elapsed());
        result.inspect_err(|error| checker.note_gap(follower.node, &format!("could not be read: {error}"))).is_ok()
    });
    followers.iter().any(|follower| !follower.unread.is_empty())
}

fn read_rest(followers: &mut Vec<Follower>, checker: &mut LogChecker, began: Instant, within: Duration) {
    let deadline = Instant::now() + within;
    while poll_all(followers, checker, began) && Instant::now() < deadline {}
    for follower in followers.iter().filter(|follower| !follower.unread.is_empty()) {
        let checked = follower.offset >> 20;
        checker.note_gap(follower.node, &format!("is too large; only its first {checked} MiB were checked"));
    }
}

/// The reader of one log file.
struct Follower {
    node: NodeId,
    path: PathBuf,
    file: File,
    /// The first bytes of the file. If they change, the file was truncated or overwritten.
    head: Vec<u8>,
    offset: u64,
    /// The lengths beyond `offset` that the file has reached, and when each was first seen.
    unread: VecDeque<(u64, Duration)>,
}

impl Follower {
    fn create(node: NodeId, path: PathBuf) -> io::Result<Follower> {
        fs::write(&path, HEADER)?;
        let (file, offset) = (File::open(&path)?, HEADER.len() as u64);
        Ok(Follower { node, path, file, head: HEADER.into(), offset, unread: VecDeque::new() })
    }

    fn poll(&mut self, checker: &mut LogChecker, now: Duration) -> io::Result<()> {
        let metadata = self.file.metadata()?;
        if fs::metadata(&self.path)?.ino() != metadata.ino() {
            return Err(io::Error::other("another file replaced it"));
        }
        let mut known_length = self.unread.back().map_or(self.offset, |&(length, _)| length);
        if metadata.len() < known_length || self.read(0, self.head.len() as u64)? != self.head {
            checker.note_gap(self.node, TRUNCATED);
            checker.rewind(self.node);
            (self.offset, known_length) = (0, 0);
            self.head.clear();
            self.unread.clear();
        }
        if metadata.len() > known_length {
            self.unread.push_back((metadata.len(), now));
        }
        let limit = self.offset + CHUNK_BYTES;
        while let Some(&(length, time)) = self.unread.front().filter(|_| self.offset < limit) {
            let bytes = self.read(self.offset, length.min(limit) - self.offset)?;
            if bytes.is_empty() {
                // The file has just been truncated, which the next poll detects.
                break;
            }
            if self.offset == 0 {
                self.head = bytes[..bytes.len().min(HEADER.len())].to_vec();
            }
            checker.feed(self.node, &bytes, time);
            self.offset += bytes.len() as u64;
            if self.offset == length {
                self.unread.pop_front();
            }
        }
        Ok(())
    }

    fn read(&self, offset: u64, length: u64) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length as usize];
        let count = self.file.read_at(&mut bytes, offset)?;
        bytes.truncate(count);
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    use hearsay_checkers::Judgement;
    use hearsay_plan::{campaign, make_plan};

    use super::*;

    /// Applies `change` to a new log, and then checks it for at most `within`.
    fn verdict_after(within: Duration, change: impl FnOnce(&Path) -> io::Result<()>) -> Verdict {
        let mut plan = make_plan(&campaign::load("quickstart").unwrap(), 1);
        plan.log_patterns.forbidden = vec!["panic".to_owned()];
        let (directory, mut checker) = (tempfile::tempdir().unwrap(), LogChecker::new(&plan, 2).unwrap());
        let mut followers = vec![Follower::create(NodeId(1), directory.path().join("n1.log")).unwrap()];
        change(&followers[0].path).unwrap();
        read_rest(&mut followers, &mut checker, Instant::now(), within);
        checker.finish(None, Duration::ZERO)
    }

    #[test]
    fn a_log_that_was_not_seen_completely_is_unknown() {
        let (long, text) = (Duration::from_secs(600), format!("{}\n", "x".repeat(999)).repeat(2_500));
        let with = |contents: String, within| verdict_after(within, |path| fs::write(path, contents));
        assert_eq!(with(format!("{HEADER}{text}"), long).judgement, Judgement::Holds);
        assert!(with(format!("{HEADER}{text}panic"), long).explanation[0].contains("logs/n1.log:2502"));
        assert_eq!(with("panic\n".to_owned(), long).judgement, Judgement::Violated);
        for (verdict, reason) in [
            (with(text.clone(), long), "was truncated"),
            (with(String::new(), long), "was truncated"),
            (with(format!("{HEADER}{text}"), Duration::ZERO), "is too large"),
            (verdict_after(long, |path| fs::remove_file(path)), "could not be read"),
        ] {
            assert_eq!(verdict.judgement, Judgement::Unknown);
            assert!(verdict.explanation[1].contains(reason), "{verdict:?}");
        }
    }
}
