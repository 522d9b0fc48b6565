//! Protects the user's files from a command that chooses the names of its outputs itself.
//!
//! A manifest in the output directory has the checksum of each file that a command wrote there. A command may replace
//! a file only while the file still has that checksum, so an edited output counts as the user's.

use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use hearsay_engine::store::{StoreError, load_json, write_json};

/// The name of the manifest, a JSON object with a checksum for each relative path.
const MANIFEST: &str = ".hearsay-outputs";

type Checksums = BTreeMap<String, String>;

/// The reason why a command cannot write its files.
#[derive(Debug, thiserror::Error)]
pub enum OwnFilesError {
    /// Some files exist, and are not the unchanged outputs of an earlier command.
    #[error(
        "this would replace {}, which Hearsay did not write or which changed since then\n\
         help: move or delete {}, or {alternative}",
        Vec::from_iter(paths.iter().map(|path| path.display().to_string())).join(", "),
        if paths.len() == 1 { "the file" } else { "the files" }
    )]
    Foreign {
        /// The files.
        paths: Vec<PathBuf>,
        /// The other fix.
        alternative: &'static str,
    },
    /// Another command has reserved files in the directory.
    #[error("another command is writing to {0}\nhelp: wait until it has ended, or {1}")]
    Busy(PathBuf, &'static str),
    /// The directory cannot be created or changed.
    #[error("cannot write to {0}: {1}\nhelp: {2}")]
    Unwritable(PathBuf, io::Error, &'static str),
    /// The manifest cannot be written.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The files that a command may write. No other command can reserve files in their directory meanwhile.
#[derive(Debug)]
pub struct OwnFiles {
    directory: PathBuf,
    names: Vec<String>,
    alternative: &'static str,
    /// The directory, which carries the lock.
    _handle: File,
}

impl OwnFiles {
    /// Reserves the `names`, which are relative to `directory`. An error suggests the `alternative`, such as `choose
    /// another directory with --out`.
    ///
    /// # Errors
    /// Returns an error if the directory is missing or in use, or if one of the files belongs to the user.
    pub fn reserve(directory: &Path, names: Vec<String>, alternative: &'static str) -> Result<OwnFiles, OwnFilesError> {
        let unwritable = |error| OwnFilesError::Unwritable(directory.to_owned(), error, alternative);
        let handle = File::open(Path::new(".").join(directory)).map_err(unwritable)?;
        // The checksums protect the user's files even on a file system that cannot lock a directory.
        if matches!(handle.try_lock(), Err(TryLockError::WouldBlock)) {
            return Err(OwnFilesError::Busy(Path::new(".").join(directory), alternative));
        }

        let files = OwnFiles { directory: directory.to_owned(), names, alternative, _handle: handle };
        files.check()?;
        Ok(files)
    }

    /// Reserves a single file, like [`OwnFiles::reserve`].
    ///
    /// # Errors
    /// Returns the errors of [`OwnFiles::reserve`].
    pub fn reserve_file(path: &Path, alternative: &'static str) -> Result<OwnFiles, OwnFilesError> {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        OwnFiles::reserve(path.parent().unwrap_or(path), vec![name], alternative)
    }

    /// Returns whether a command has recorded a checksum for this file.
    pub fn is_recorded(path: &Path) -> bool {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        recorded_in(path.parent().unwrap_or(path)).contains_key(&*name)
    }

    fn paths(&self) -> impl Iterator<Item = PathBuf> {
        self.names.iter().map(|name| self.directory.join(name))
    }

    /// Lets `write` create, replace or delete reserved files, and then records them. The files are checked again
    /// first, because the user may have changed one since they were reserved.
    ///
    /// # Errors
    /// Returns an error if a file now belongs to the user, or if the manifest cannot be written.
    pub fn write<T>(&self, write: impl FnOnce() -> T) -> Result<T, OwnFilesError> {
        let mut checksums = self.check()?;
        let result = write();

        for name in &self.names {
            match checksum(&self.directory.join(name)) {
                Some(checksum) => checksums.insert(name.clone(), checksum),
                None => checksums.remove(name),
            };
        }
        write_json(&self.directory.join(MANIFEST), &checksums)?;
        Ok(result)
    }

    /// Deletes the reserved files that an earlier command wrote.
    ///
    /// # Errors
    /// Returns the errors of [`OwnFiles::write`], or an error if a file cannot be deleted.
    pub fn clear(&self) -> Result<(), OwnFilesError> {
        let removed = self.write(|| self.paths().filter(|path| path.exists()).try_for_each(fs::remove_file))?;
        removed.map_err(|error| OwnFilesError::Unwritable(self.directory.clone(), error, self.alternative))
    }

    /// Returns the recorded checksums, if no reserved file belongs to the user.
    fn check(&self) -> Result<Checksums, OwnFilesError> {
        let recorded = recorded_in(&self.directory);
        let mut paths = Vec::new();
        for name in &self.names {
            let path = self.directory.join(name);
            let is_own = recorded.get(name).is_some_and(|recorded| checksum(&path).as_ref() == Some(recorded));
            if !is_own && path.symlink_metadata().is_ok() {
                paths.push(path);
            }
        }
        if paths.is_empty() {
            Ok(recorded)
        } else {
            Err(OwnFilesError::Foreign { paths, alternative: self.alternative })
        }
    }
}

/// Reads the manifest of a directory. A damaged manifest proves nothing.
fn recorded_in(directory: &Path) -> Checksums {
    load_json(&directory.join(MANIFEST)).ok().flatten().unwrap_or_default()
}

/// Returns the checksum of a regular file. A link has none.
fn checksum(path: &Path) -> Option<String> {
    if !path.symlink_metadata().ok()?.is_file() {
        return None;
    }
    Some(blake3::hash(&fs::read(path).ok()?).to_hex().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reserve(directory: &Path, names: &[&str]) -> Result<OwnFiles, OwnFilesError> {
        OwnFiles::reserve(directory, Vec::from_iter(names.iter().map(|name| (*name).to_owned())), "go elsewhere")
    }

    fn write(directory: &Path, name: &str) -> Result<(), OwnFilesError> {
        reserve(directory, &[name])?.write(|| fs::write(directory.join(name), "output").unwrap())
    }

    #[test]
    fn only_unchanged_outputs_are_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        for name in ["a", "b", "a", "b"] {
            write(directory, name).unwrap();
        }

        fs::write(directory.join("a"), "edited").unwrap();
        fs::write(directory.join("c"), "output").unwrap();
        std::os::unix::fs::symlink("missing", directory.join("d")).unwrap();
        for name in ["a", "c", "d"] {
            let error = write(directory, name).unwrap_err().to_string();
            assert!(error.contains(&format!("/{name}, which")) && error.ends_with("or go elsewhere"), "{error}");
        }
        write(directory, "b").unwrap();
    }

    #[test]
    fn a_file_that_appears_during_the_work_stays() {
        let directory = tempfile::tempdir().unwrap();
        let files = reserve(directory.path(), &["a"]).unwrap();
        fs::write(directory.path().join("a"), "mine").unwrap();
        assert!(matches!(files.clear(), Err(OwnFilesError::Foreign { .. })));
        assert!(directory.path().join("a").exists());
    }

    #[test]
    fn two_commands_do_not_write_to_one_directory() {
        let directory = tempfile::tempdir().unwrap();
        let _files = reserve(directory.path(), &["a"]).unwrap();
        assert!(matches!(reserve(directory.path(), &["b"]), Err(OwnFilesError::Busy(..))));
    }
}
