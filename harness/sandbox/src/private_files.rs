//! Keeps the files that nodes and programs write out of the store until their secrets are redacted.
//!
//! Temporary directories are mounted over the directories of the run. Only the sandbox sees these mounts, so a run that
//! is killed leaves nothing in the store that could contain a secret.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use anyhow::Context;
use hearsay_engine::store::RunDirectory;
use hearsay_plan::Plan;
use hearsay_plan::subject::Secret;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use tempfile::TempDir;
use walkdir::WalkDir;

/// The temporary directories of a run.
pub(crate) struct PrivateFiles {
    /// The parent of the directories, which only the user can enter.
    _parent: TempDir,
    /// Each temporary directory, with the directory of the run that it covers.
    mounts: Vec<(PathBuf, PathBuf)>,
}

impl PrivateFiles {
    /// Covers the directories to which the nodes and the programs of a plan write, if any secret is in use.
    pub(crate) fn cover(plan: &Plan, directory: &RunDirectory) -> anyhow::Result<Option<PrivateFiles>> {
        if Secret::all_in_use().is_empty() {
            return Ok(None);
        }
        let parent = tempfile::Builder::new().prefix("hearsay-").permissions(Permissions::from_mode(0o700)).tempdir();
        let parent = parent.context("cannot create a temporary directory for files with secrets\nhelp: set TMPDIR")?;

        let mut covered = vec![directory.data()];
        if plan.workload.command().is_some() {
            covered.extend([directory.program_histories(), directory.program_output()]);
        }
        let mut mounts = Vec::new();
        for (number, target) in covered.into_iter().enumerate() {
            let source = parent.path().join(number.to_string());
            bind(&source, &target).with_context(|| format!("cannot mount a directory on {}", target.display()))?;
            mounts.push((source, target));
        }
        Ok(Some(PrivateFiles { _parent: parent, mounts }))
    }

    /// Copies the files to the store.
    pub(crate) fn publish(self) -> anyhow::Result<()> {
        for (source, target) in &self.mounts {
            umount2(target, MntFlags::MNT_DETACH).with_context(|| format!("cannot unmount {}", target.display()))?;
            copy_tree(source, target).with_context(|| format!("cannot copy the files of {}", target.display()))?;
        }
        Ok(())
    }

    /// Deletes the files.
    pub(crate) fn discard(self) {
        for (_, target) in &self.mounts {
            // A mount that remains ends with the sandbox.
            let _ = umount2(target, MntFlags::MNT_DETACH);
        }
    }
}

fn bind(source: &Path, target: &Path) -> io::Result<()> {
    fs::create_dir(source)?;
    fs::create_dir_all(target)?;
    Ok(mount(Some(source), target, None::<&str>, MsFlags::MS_BIND, None::<&str>)?)
}

/// Copies directories, files and symbolic links. Sockets and pipes have no content.
fn copy_tree(source: &Path, target: &Path) -> io::Result<()> {
    for entry in WalkDir::new(source).min_depth(1) {
        let entry = entry?;
        let copy = target.join(entry.path().strip_prefix(source).expect("the entry is below the source"));
        let kind = entry.file_type();
        if kind.is_dir() {
            fs::create_dir(&copy)?;
            let mode = fs::metadata(entry.path())?.permissions().mode();
            fs::set_permissions(&copy, Permissions::from_mode(mode | 0o700))?;
        } else if kind.is_file() {
            fs::copy(entry.path(), &copy)?;
        } else if kind.is_symlink() {
            symlink(fs::read_link(entry.path())?, &copy)?;
        }
    }
    Ok(())
}
