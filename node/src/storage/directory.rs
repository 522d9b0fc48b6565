//! The data directory: the names of the store's files, their creation and their permissions.

use std::fs::{DirBuilder, File, Permissions};
use std::io::{ErrorKind, Result};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use crate::storage::store::JOURNALS;

/// The mode of the store's files.
pub(crate) const FILE_MODE: u32 = 0o600;
const DIRECTORY_MODE: u32 = 0o700;
/// The permissions of the group and of other users.
const SHARED_BITS: u32 = 0o077;
/// The bit that marks a directory which several users share, such as `/tmp`.
const STICKY_BIT: u32 = 0o1000;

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
        std::fs::create_dir_all(self.0.parent().unwrap_or(&self.0))?;
        DirBuilder::new().recursive(true).mode(DIRECTORY_MODE).create(&self.0)?;
        for file in (0..JOURNALS).map(|index| self.journal(index)).chain([self.table()]) {
            File::options().write(true).create(true).truncate(false).mode(FILE_MODE).open(file)?;
        }
        for ancestor in self.0.ancestors() {
            sync_directory(ancestor)?;
            if ancestor == first_existing {
                break;
            }
        }
        Ok(())
    }

    /// Closes an existing store to other users, who may have gained access through a copy or an earlier release.
    ///
    /// The directory keeps its mode if it also has other contents, or if this user cannot change it, as in a mounted
    /// volume. The files then protect the data.
    pub(crate) fn make_private(&self) -> Result<()> {
        let mut is_dedicated = self.0.metadata()?.permissions().mode() & STICKY_BIT == 0;
        let files =
            Vec::from_iter((0..JOURNALS).map(|index| self.journal(index)).chain([self.table(), self.watermark()]));
        for entry in self.0.read_dir()? {
            let path = entry?.path();
            if files.contains(&path) {
                remove_shared_bits(&path)?;
            } else if !path.ends_with("lost+found") {
                is_dedicated = false;
            }
        }
        if is_dedicated && let Err(error) = remove_shared_bits(&self.0) {
            tracing::info!("other users can list the data directory {}: {error}", self.0.display());
        }
        Ok(())
    }

    /// Makes the directory's entries durable.
    pub(crate) fn sync(&self) -> Result<()> {
        sync_directory(&self.0)
    }
}

fn remove_shared_bits(path: &Path) -> Result<()> {
    let mode = path.metadata()?.permissions().mode();
    if mode & SHARED_BITS == 0 {
        return Ok(());
    }
    std::fs::set_permissions(path, Permissions::from_mode(mode & !SHARED_BITS))
}

fn sync_directory(path: &Path) -> Result<()> {
    // The last ancestor of a relative path is empty and stands for the working directory.
    File::open(if path.as_os_str().is_empty() { Path::new(".") } else { path })?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::store::Store;

    fn mode(path: &Path) -> u32 {
        path.metadata().unwrap().permissions().mode() & 0o777
    }

    fn files(directory: &Path) -> Vec<PathBuf> {
        directory.read_dir().unwrap().map(|entry| entry.unwrap().path()).collect()
    }

    #[test]
    fn a_new_store_is_private_and_an_open_one_becomes_private() {
        let parent = tempfile::tempdir().unwrap();
        let data = parent.path().join("nodes/n1");
        for _ in 0..2 {
            drop(Store::open(&data).unwrap());
            assert_eq!(mode(&data), 0o700);
            assert_eq!(Vec::from_iter(files(&data).iter().map(|file| mode(file))), [0o600; JOURNALS + 2]);

            std::fs::set_permissions(&data, Permissions::from_mode(0o755)).unwrap();
            for file in files(&data) {
                std::fs::set_permissions(file, Permissions::from_mode(0o664)).unwrap();
            }
        }
    }

    #[test]
    fn a_directory_with_other_contents_keeps_its_mode() {
        let data = tempfile::tempdir().unwrap();
        let notes = data.path().join("notes");
        std::fs::write(&notes, "").unwrap();
        for path in [data.path(), &notes] {
            std::fs::set_permissions(path, Permissions::from_mode(0o755)).unwrap();
        }
        drop(Store::open(data.path()).unwrap());
        assert_eq!([data.path(), &notes, &data.path().join("store.redb")].map(mode), [0o755, 0o755, 0o600]);
    }
}
