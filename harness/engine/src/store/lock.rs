//! The lock of a run. The kernel releases it when its process ends, even after `kill -9`.
//!
//! The process that writes a run holds the lock exclusively, and so does a process that deletes it. A process that
//! needs a finished run to stay holds a shared lock.

use std::fs::{File, TryLockError};
use std::io;
use std::path::PathBuf;

use super::RunDirectory;

/// A lock that lasts until this value is dropped.
#[derive(Debug)]
pub struct RunLock {
    _file: File,
}

impl RunDirectory {
    /// Returns the path of the empty file that carries the lock. On NFS, the lock of a directory would not reach other
    /// machines.
    pub fn lock_file(&self) -> PathBuf {
        self.path().join("lock")
    }

    /// Returns whether a process is still writing the run.
    pub fn is_running(&self) -> bool {
        File::open(self.lock_file()).is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
    }

    /// Returns the problem of a run that has no verdict.
    pub fn reason_without_verdict(&self) -> &'static str {
        match self.is_running() {
            true => "the run is still running, so only its history up to now was checked",
            false => "the run did not finish: it has no verdict.json",
        }
    }

    /// Protects a finished run from deletion.
    ///
    /// # Errors
    /// Returns [`TryLockError::WouldBlock`] if the run is still running.
    pub fn try_lock_shared(&self) -> Result<RunLock, TryLockError> {
        let file = self.open_lock_file().map_err(TryLockError::Error)?;
        file.try_lock_shared().map(|()| RunLock { _file: file })
    }

    /// Locks the run for its deletion.
    ///
    /// # Errors
    /// Returns [`TryLockError::WouldBlock`] if the run is still running, or if another command uses it.
    pub fn try_lock(&self) -> Result<RunLock, TryLockError> {
        let file = self.open_lock_file().map_err(TryLockError::Error)?;
        file.try_lock().map(|()| RunLock { _file: file })
    }

    /// Locks a new run. This waits at most for a call of [`RunDirectory::is_running`].
    pub(super) fn lock(&self) -> io::Result<RunLock> {
        let file = self.open_lock_file()?;
        file.lock().map(|()| RunLock { _file: file })
    }

    fn open_lock_file(&self) -> io::Result<File> {
        let path = self.lock_file();
        // An exclusive lock needs write access only on NFS, so the file of another user can still be locked.
        let writable = File::options().read(true).append(true).create(true).open(&path);
        writable.or_else(|error| File::open(&path).or(Err(error)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_is_running_until_its_creator_drops_it() {
        let store = tempfile::tempdir().unwrap();
        let created = RunDirectory::create(store.path(), "c", "t", 1).unwrap();
        let run = RunDirectory::open(created.path());
        let copy = created.clone();
        drop(created);
        assert!(run.is_running() && run.try_lock().is_err() && run.try_lock_shared().is_err());

        drop(copy);
        let reader = run.try_lock_shared().unwrap();
        assert!(!run.is_running() && run.try_lock().is_err());
        drop(reader);
        run.try_lock().unwrap();
    }
}
