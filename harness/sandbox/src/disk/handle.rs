//! The harness's interface to a disk: mounting it, injecting faults, and inspecting its contents.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::time::Duration;

use clap::ValueEnum;
use hearsay_faults::{DiskMode, Syncs};
use nix::errno::Errno;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::DiskOptions;
use super::connection::{DEVICE, mount, open_device, spawn, unmount};
use super::filesystem::DiskFilesystem;
use super::interception::Interceptor;
use super::pages::PAGE_BYTES;
use super::state::{Shared, State};
use super::tree::{Kind, ROOT, Tree};
use super::volume::{Loss, SyncScope};
use crate::Sandbox;

/// The kind of storage for the nodes' data directories.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum DiskKind {
    /// Served where this machine can do it, plain otherwise
    #[default]
    Auto,
    /// Disks that can lose power; needs /dev/fuse
    Served,
    /// Plain directories: they lose nothing, so a power cut is only a kill
    Plain,
}

impl std::fmt::Display for DiskKind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            DiskKind::Auto => "auto",
            DiskKind::Served => "served",
            DiskKind::Plain => "plain",
        })
    }
}

/// An error in creating or mounting a disk.
#[derive(Debug, thiserror::Error)]
pub enum DiskError {
    /// The FUSE device cannot be opened.
    #[error("{0}")]
    Unavailable(String),
    /// A system call failed.
    #[error("{what} {path}: {source}")]
    System {
        /// The step that failed.
        what: &'static str,
        /// The mount point.
        path: PathBuf,
        /// The error from the operating system.
        source: io::Error,
    },
}

/// Returns why this machine cannot serve disks and how to fix that, or `None` if the FUSE device
/// can be opened.
pub fn unavailable() -> Option<(String, String)> {
    let error = open_device().err()?;
    Some(match error.kind() {
        io::ErrorKind::NotFound => (
            format!("{DEVICE} is missing"),
            format!("run `sudo modprobe fuse`; in a container, pass `--device {DEVICE}`"),
        ),
        io::ErrorKind::PermissionDenied => (
            format!("this user has no permission to open {DEVICE}"),
            format!("run `sudo chmod 666 {DEVICE}`, or run Hearsay with sudo"),
        ),
        _ => (format!("cannot open {DEVICE}: {error}"), format!("in a container, pass `--device {DEVICE}`")),
    })
}

/// The syncs that a power cut interrupted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cut {
    /// The number of syncs that were waiting.
    pub syncs_held: u64,
    /// How long the disk had been holding syncs.
    pub held_for: Duration,
}

/// The files of a disk at one moment. It shares the unchanged pages with the disk.
#[derive(Debug)]
pub(crate) struct Snapshot(Tree);

/// A mounted disk. Dropping it unmounts it.
pub struct Disk {
    shared: Arc<Shared>,
    mountpoint: PathBuf,
    options: DiskOptions,
    /// The error of the latest remount. The lock also keeps remounts from overlapping.
    remount_error: Mutex<Option<String>>,
}

impl std::fmt::Debug for Disk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Disk").field("mountpoint", &self.mountpoint).finish_non_exhaustive()
    }
}

impl Disk {
    /// Creates an empty disk with the default options, and mounts it at `disks/NAME` in the
    /// sandbox's scratch directory.
    ///
    /// # Errors
    /// Returns an error if FUSE is unavailable or the disk cannot be mounted.
    pub fn serve(sandbox: &Sandbox, name: &str) -> Result<Disk, DiskError> {
        Disk::serve_with(sandbox, name, DiskOptions::default())
    }

    /// Like [`Disk::serve`], but with the given options.
    ///
    /// # Errors
    /// Returns an error if FUSE is unavailable or the disk cannot be mounted.
    pub fn serve_with(sandbox: &Sandbox, name: &str, options: DiskOptions) -> Result<Disk, DiskError> {
        let mountpoint = sandbox.scratch().join("disks").join(name);
        if let Err(source) = fs::create_dir_all(&mountpoint) {
            return Err(DiskError::System { what: "cannot create the directory", path: mountpoint, source });
        }
        let shared = Arc::new(Shared::new(options));
        mount(&mountpoint, DiskFilesystem::new(Arc::clone(&shared), 0))?;
        Ok(Disk { shared, mountpoint, options, remount_error: Mutex::new(None) })
    }

    /// Returns the mount point. The process that serves the disk must not access it.
    pub fn path(&self) -> &Path {
        &self.mountpoint
    }

    pub(crate) fn options(&self) -> DiskOptions {
        self.options
    }

    /// Makes everything on the disk durable, as `syncfs` does. The call blocks while syncs are held
    /// or delayed.
    ///
    /// # Errors
    /// Returns `EIO` if the disk is failing, or if it loses power before the sync completes.
    pub fn sync_all(&self) -> io::Result<()> {
        let (sender, receiver) = mpsc::channel();
        self.shared.sync(&mut self.shared.lock(), SyncScope::Everything, move |result| {
            let _ = sender.send(result);
        });
        Ok(receiver.recv().unwrap_or(Err(Errno::EIO))?)
    }

    /// Waits until the kernel has written the dirty mapped pages to the disk's cache. The outer error is
    /// a failure of the harness, and the inner error is a failed write.
    pub(crate) fn write_back_mapped_pages(&self) -> io::Result<io::Result<()>> {
        super::mapped_pages::write_back(&self.shared, &self.mountpoint)
    }

    /// Shows all further operations to `interceptor`.
    pub(crate) fn intercept(&self, interceptor: Interceptor) {
        assert!(self.shared.interceptor.set(interceptor).is_ok(), "a disk has one interceptor");
    }

    /// Hides the operations of `work` from the interceptor. No process may be using the disk.
    pub(crate) fn unobserved<T>(&self, work: impl FnOnce() -> T) -> T {
        self.shared.is_unobserved.store(true, Ordering::SeqCst);
        let result = work();
        self.shared.is_unobserved.store(false, Ordering::SeqCst);
        result
    }

    /// Returns whether the interceptor holds a write that can no longer fail.
    pub(crate) fn holds_completed_write(&self) -> bool {
        self.shared.holds_completed_write.load(Ordering::SeqCst)
    }

    /// Restarts the statistics with one operation that the interceptor has failed.
    pub(crate) fn count_single_failure(&self) {
        self.shared.lock().syncs = Syncs { refused: 1, ..Syncs::default() };
    }

    pub(crate) fn has_waiting_syncs(&self) -> bool {
        self.shared.lock().has_waiting_syncs()
    }

    /// Returns whether there are unsynced changes or waiting syncs.
    pub fn has_unsynced(&self) -> bool {
        let state = self.shared.lock();
        state.volume.has_unsynced() || state.has_waiting_syncs()
    }

    /// Cuts the power. All requests fail until [`Disk::restore`] is called. Waiting syncs fail too,
    /// so that their processes can exit.
    pub fn cut(&self) -> Cut {
        self.shared.power_off()
    }

    /// Restores the power and mounts the disk again, so that no kernel state survives. Unsynced data
    /// is lost, except for a random part if `torn` gives a seed. No process may be using the disk.
    pub fn restore(&self, torn: Option<u64>) -> Loss {
        self.remount_after(|state| {
            state.power_on();
            state.volume.cut(torn.map(ChaCha8Rng::seed_from_u64).as_mut())
        })
    }

    /// Changes how syncs and writes behave, and returns the statistics of the previous mode.
    ///
    /// # Errors
    /// Returns an error if a thread cannot be started.
    pub fn set_mode(&self, mode: DiskMode) -> io::Result<Syncs> {
        let previous = self.shared.set_mode(mode);
        if let DiskMode::Slow(_) = mode {
            let shared = Arc::clone(&self.shared);
            spawn("slow-disk", move || shared.complete_delayed_syncs())?;
        }
        Ok(previous)
    }

    /// Returns the statistics since the mode was last set.
    pub fn syncs(&self) -> Syncs {
        self.shared.lock().syncs
    }

    /// Flips bits and truncates files as determined by `seed`, and returns the number of corrupted
    /// locations. No process may be using the disk.
    pub fn damage(&self, seed: u64) -> u64 {
        self.remount_after(|state| state.volume.damage(seed))
    }

    /// Returns the number of files and their total length in bytes.
    pub fn contents(&self) -> (u64, u64) {
        self.shared.lock().volume.contents()
    }

    /// Removes everything durably, and returns the number of files and bytes that existed. No
    /// process may be using the disk.
    pub fn wipe(&self) -> (u64, u64) {
        self.remount_after(|state| state.volume.wipe())
    }

    /// Returns the files as processes see them, including unsynced changes.
    pub(crate) fn snapshot(&self) -> Snapshot {
        Snapshot(self.shared.lock().volume.tree().clone())
    }

    /// Replaces everything durably with a snapshot, and returns the number of files that differed. No
    /// process may be using the disk.
    pub(crate) fn roll_back(&self, Snapshot(tree): Snapshot) -> u64 {
        self.remount_after(|state| state.volume.roll_back(tree))
    }

    /// Returns the first time at which a process ran out of space, other than through an injected fault.
    pub fn filled_at(&self) -> Option<std::time::Instant> {
        self.shared.lock().volume.filled_at
    }

    /// Returns the percentage of the capacity that is in use.
    pub(crate) fn used_percent(&self) -> u64 {
        self.shared.lock().volume.used_percent()
    }

    /// Returns the first time at which the disk refused bytes that were already readable in the page cache.
    pub(crate) fn exposed_refused_bytes(&self) -> Option<std::time::Instant> {
        self.shared.lock().volume.exposed_refused_bytes
    }

    /// Copies all directories, regular files and symbolic links into an existing directory.
    ///
    /// # Errors
    /// Returns an error if the copy cannot be written.
    pub fn export(&self, to: &Path) -> io::Result<()> {
        let tree = self.shared.lock().volume.tree().clone();
        export(&tree, to)
    }

    /// Returns an error if the disk could not be mounted again after a power cut, wipe or
    /// corruption. A node must not start then, because it would see an empty directory.
    pub(crate) fn check_mounted(&self) -> io::Result<()> {
        let error = self.remount_error.lock().unwrap_or_else(PoisonError::into_inner).clone();
        error.map_or(Ok(()), |error| Err(io::Error::other(error)))
    }

    /// Changes the volume without the kernel's knowledge, and replaces the mount.
    fn remount_after<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut remount_error = self.remount_error.lock().unwrap_or_else(PoisonError::into_inner);
        let mut state = self.shared.lock();
        let result = change(&mut state);
        state.generation += 1;
        let filesystem = DiskFilesystem::new(Arc::clone(&self.shared), state.generation);
        drop(state);
        let remounted = unmount(&self.mountpoint)
            .map_err(|source| DiskError::System { what: "cannot unmount", path: self.mountpoint.clone(), source })
            .and_then(|()| mount(&self.mountpoint, filesystem));
        *remount_error = remounted.err().map(|error| error.to_string());
        result
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        self.cut();
        // If this fails, the mount disappears with the sandbox.
        let _ = unmount(&self.mountpoint);
    }
}

fn export(tree: &Tree, to: &Path) -> io::Result<()> {
    let mut directories = vec![(ROOT, to.to_owned())];
    while let Some((directory, to)) = directories.pop() {
        for (name, &ino) in tree.directory(directory).into_iter().flat_map(|directory| &directory.entries) {
            let path = to.join(name);
            match tree.get(ino).map(|inode| &inode.kind) {
                Some(Kind::Directory(_)) => {
                    fs::create_dir(&path)?;
                    directories.push((ino, path));
                }
                Some(Kind::File(pages)) => {
                    let file = File::create(&path)?;
                    file.set_len(pages.length())?;
                    for (page, content) in pages.iter() {
                        file.write_all_at(&content[..pages.bytes_in(page)], page * PAGE_BYTES)?;
                    }
                }
                Some(Kind::Symlink(target)) => std::os::unix::fs::symlink(target, &path)?,
                // These have no contents, and a FIFO would block programs that read the copy.
                Some(Kind::Fifo | Kind::Socket) | None => {}
            }
        }
    }
    Ok(())
}
