//! The data directory: the names of the store's files, and their creation.

use std::fs::File;
use std::io::{ErrorKind, Result};
use std::path::{Path, PathBuf};

use crate::storage::store::JOURNALS;

/// The path of a data directory, which need not exist.
#[derive(Debug)]
pub(crate) struct Directory(pub(crate) PathBuf);

impl Directory {
    pub(crate) fn table(&self) -> PathBuf {
        self.0.join("store.redb")
    }

    pub(crate) fn journal(&self, index: usize) -> PathBuf {
        self.0.join(format!("store.journal-{index}"))
    }

    pub(crate) fn watermark(&self) -> PathBuf {
        self.0.join("store.watermark")
    }

    /// Returns the length of the longest journal file. A missing file counts as empty.
    pub(crate) fn journal_bytes_max(&self) -> Result<u64> {
        (0..JOURNALS).try_fold(0, |longest, index| match self.journal(index).metadata() {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(longest),
            file => Ok(longest.max(file?.len())),
        })
    }

    /// Returns whether the other files prove that the table's file was completely created.
    pub(crate) fn had_table(&self) -> Result<bool> {
        Ok(self.watermark().try_exists()? || self.journal_bytes_max()? > 0)
    }

    /// Creates the directory, the journals and the table where they are missing, and syncs their
    /// directory entries. Syncing a file does not sync its entry, and a power cut that loses the
    /// entry loses the file's contents.
    pub(crate) fn create_files(&self) -> Result<()> {
        let first_existing = self.0.ancestors().find(|ancestor| ancestor.exists()).unwrap_or(Path::new(""));
        std::fs::create_dir_all(&self.0)?;
        for file in (0..JOURNALS).map(|index| self.journal(index)).chain([self.table()]) {
            File::options().write(true).create(true).truncate(false).open(file)?;
        }
        for ancestor in self.0.ancestors() {
            sync_directory(ancestor)?;
            if ancestor == first_existing {
                break;
            }
        }
        Ok(())
    }

    /// Makes the directory's entries durable.
    pub(crate) fn sync(&self) -> Result<()> {
        sync_directory(&self.0)
    }
}

fn sync_directory(path: &Path) -> Result<()> {
    // The last ancestor of a relative path is empty and stands for the working directory.
    File::open(if path.as_os_str().is_empty() { Path::new(".") } else { path })?.sync_all()
}
