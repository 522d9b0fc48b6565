//! Mounts an image as a writable root directory.
//!
//! The root is an overlay whose upper layer is in the sandbox's memory. It is mounted at a path in
//! the scratch space, and the [launcher](crate::launcher) changes into it for each command. The shell
//! that starts a node's sidecars therefore comes from the host, and the image needs no shell.

use std::path::{Path, PathBuf};
use std::{fs, io};

use nix::fcntl::OFlag;
use nix::mount::{MsFlags, mount};

use super::paths::resolve;
use super::users::SWITCH_SCRIPT;
use super::{Image, User};
use crate::inside::Sandbox;
use crate::mounts::{bind, context, descriptor_path, make_read_only, open_path};

/// The user and group for programs that refuse to run as root.
pub(crate) const NOBODY: (u32, u32) = (65534, 65534);
/// The files that are copied from the sandbox, so that the names of the nodes resolve.
const NAME_FILES: [&str; 2] = ["hosts", "resolv.conf"];

/// A private, writable view of an image.
#[derive(Clone, Debug)]
pub struct ImageRoot {
    pub(super) image: Image,
    /// The directory that holds the mount point and the changes to the image's files.
    storage: PathBuf,
    host_name: String,
    /// The directories of the sandbox that are visible in the root, each with its path there.
    shared: Vec<(PathBuf, PathBuf)>,
    /// The directory of the image that a disk covers, if the image has anything in it.
    volume: Option<PathBuf>,
    /// The location on the node's disk of each of the image's volumes, with its path in the root.
    pub(super) volumes: Vec<(PathBuf, PathBuf)>,
    /// Whether the node shares files with other nodes, whose only user must keep owning them.
    pub(super) keeps_owners: bool,
}

impl ImageRoot {
    /// Describes the root for the machine `host_name`, without mounting it. The changes that a
    /// machine makes to an image last until the end of the run.
    pub fn new(sandbox: &Sandbox, image: Image, host_name: &str) -> ImageRoot {
        let storage = sandbox.scratch().join("images").join(host_name).join(image.digest.replace(':', "-"));
        ImageRoot {
            image,
            storage,
            host_name: host_name.to_owned(),
            shared: Vec::new(),
            volume: None,
            volumes: Vec::new(),
            keeps_owners: false,
        }
    }

    /// Makes the directory `source` visible at `target` in the root.
    pub fn share(&mut self, source: impl Into<PathBuf>, target: impl Into<PathBuf>) {
        self.shared.push((source.into(), target.into()));
    }

    /// Returns a separate root that also shows the files which `node` shares with other nodes, if it shares any.
    pub fn with_shared_files_of(&self, node: &ImageRoot) -> Option<ImageRoot> {
        let mut root = ImageRoot { storage: node.storage.join("for-programs"), keeps_owners: true, ..self.clone() };
        root.shared.extend(node.shared.iter().filter(|(_, target)| node.image.shared.contains(target)).cloned());
        node.keeps_owners.then_some(root)
    }

    /// Like [`ImageRoot::share`], but keeps the image's own files at `target` available as
    /// [`ImageRoot::volume_contents`].
    pub fn share_as_volume(&mut self, source: &str, target: &str) {
        let has_entries = |path: &PathBuf| fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_some());
        self.volume = resolve(&self.image.rootfs, Path::new(target)).ok().filter(has_entries);
        self.share(source, target);
    }

    /// Returns the directory that holds the initial contents of the volume while the root is mounted,
    /// or `None` if the volume starts empty.
    pub fn volume_contents(&self) -> Option<PathBuf> {
        self.volume.as_ref().map(|_| self.storage.join("volume"))
    }

    /// Stores each volume of a [configured](Image::configured) image at its own path below `disk`.
    pub fn store_volumes_on(&mut self, disk: &Path) {
        let locate = |path: &PathBuf| (disk.iter().chain(path.iter().skip(1)).collect(), path.clone());
        self.volumes = self.image.volumes.iter().map(locate).collect();
    }

    /// Returns for each volume the directory that holds its initial contents while the root is mounted, and
    /// its directory on the disk.
    pub fn volume_copies(&self) -> Vec<(PathBuf, &Path)> {
        let volumes = self.volumes.iter().enumerate();
        volumes.map(|(index, (on_disk, _))| (self.storage.join(format!("volume-{index}")), on_disk.as_path())).collect()
    }

    /// Changes the name of the machine that uses this root.
    pub fn set_host_name(&mut self, name: &str) {
        name.clone_into(&mut self.host_name);
    }

    /// Returns the image's working directory.
    pub(crate) fn working_directory(&self) -> PathBuf {
        Path::new("/").join(&self.image.process.cwd)
    }

    /// Returns the image's user and group, unless the user is root.
    pub(crate) fn user(&self) -> Option<(u32, u32)> {
        let User { uid, gid } = self.image.process.user;
        (uid != 0).then_some((uid, gid))
    }

    /// Returns whether all processes and files of the node belong to one user.
    pub(crate) fn has_one_user(&self) -> bool {
        let is_unprivileged = || fs::read_to_string("/proc/self/setgroups").is_ok_and(|text| text.trim() == "deny");
        self.user().is_some() || self.keeps_owners || is_unprivileged()
    }

    /// Returns the image.
    pub fn image(&self) -> &Image {
        &self.image
    }

    /// Returns the name of the machine that uses this root.
    pub fn host_name(&self) -> &str {
        &self.host_name
    }

    /// Mounts the root in the calling thread's mount namespace, unless it is already mounted there.
    ///
    /// # Errors
    /// Returns an error if the kernel refuses a mount.
    pub fn mount(&self) -> io::Result<()> {
        if self.path().join("proc/self").exists() {
            return Ok(());
        }
        self.mount_image()?;
        self.mount_directories(&self.storage)
    }

    /// Mounts the image's files. This must happen before a mount covers the cache.
    pub(crate) fn mount_image(&self) -> io::Result<()> {
        self.mount_overlay(&self.image.rootfs, &self.storage.join("changes"), &self.path())?;
        if let Some((original, contents)) = self.volume.as_ref().zip(self.volume_contents()) {
            fs::create_dir_all(&contents).and_then(|()| bind(original, &contents))?;
        }
        self.stage_volumes_and_mounts()?;
        for program in &self.image.switching_programs {
            // Without the replacement, only a script that switches unconditionally fails, and it says why.
            let _ = resolve(&self.path(), program).and_then(|path| fs::write(path, SWITCH_SCRIPT));
        }

        let etc = self.create_directory(Path::new("/etc"))?;
        // Removing the image's file first keeps a symbolic link from being followed.
        let replace = |name: &str, contents: &[u8]| {
            let _ = fs::remove_file(etc.join(name));
            let written =
                fs::File::create_new(etc.join(name)).and_then(|mut file| io::Write::write_all(&mut file, contents));
            written.map_err(context(format!("cannot write /etc/{name} in the image")))
        };
        replace("hostname", format!("{}\n", self.host_name).as_bytes())?;
        NAME_FILES
            .iter()
            .try_for_each(|name| replace(name, &fs::read(Path::new("/etc").join(name)).unwrap_or_default()))
    }

    /// Mounts the kernel's file systems, `/tmp` and the shared directories in the mounted image. The
    /// changes to `/tmp` are stored in `temporary_files`.
    pub(crate) fn mount_directories(&self, temporary_files: &Path) -> io::Result<()> {
        let tmp = self.create_directory(Path::new("/tmp"))?;
        let changes = temporary_files.join(format!("tmp-{}", self.image.digest.replace(':', "-")));
        let original = resolve(&self.image.rootfs, Path::new("/tmp"))?;
        fs::create_dir_all(&changes)?;
        fs::set_permissions(&changes, std::os::unix::fs::PermissionsExt::from_mode(0o1777))?;
        match fs::read_dir(&original).is_ok_and(|mut entries| entries.next().is_some()) {
            true => self.mount_overlay(&original, &changes, &tmp)?,
            false => bind(&changes, &tmp)?,
        }
        for path in ["/proc", "/sys", "/dev"].map(Path::new).into_iter().filter(|path| path.exists()) {
            let mounted = bind(path, &self.create_directory(path)?);
            mounted.map_err(context(format!("cannot mount {} in the image", path.display())))?;
        }
        self.attach_volumes_and_mounts()?;
        self.create_directory(&self.image.process.cwd)?;

        // This comes last, because the earlier steps may create directories in these mounts.
        self.image.read_only.iter().try_for_each(|target| {
            let protected = make_read_only(&resolve(&self.path(), target)?);
            protected.map_err(context(format!("cannot make {} read-only", target.display())))
        })
    }

    /// Makes the initial contents of the volumes, and private views of the mounts, available in the storage.
    fn stage_volumes_and_mounts(&self) -> io::Result<()> {
        for ((contents, on_disk), (_, target)) in self.volume_copies().into_iter().zip(&self.volumes) {
            fs::create_dir_all(&contents)?;
            if !on_disk.is_dir() {
                fs::create_dir_all(on_disk)
                    .map_err(context(format!("cannot create the volume {}", target.display())))?;
            }
            let original = resolve(&self.image.rootfs, target)?;
            if original.is_dir() && !self.image.no_copy.contains(target) {
                bind(&original, &contents)?;
            }
        }

        for (index, source) in self.image.mounts.values().enumerate() {
            self.stage_mount(source, &self.mount_view(index))?;
        }
        for (directory, target) in self.tmpfs_directories() {
            fs::create_dir_all(&directory)?;
            let mounted = mount(Some("hearsay"), &directory, Some("tmpfs"), MsFlags::empty(), None::<&str>);
            mounted.map_err(context(format!("cannot create the tmpfs {}", target.display())))?;
        }
        Ok(())
    }

    /// Shows a file or directory of the host at `view`, where changes do not reach the host.
    pub(super) fn stage_mount(&self, source: &Path, view: &Path) -> io::Result<()> {
        let failed = context(format!("cannot mount {}", source.display()));
        if source.is_dir() {
            self.mount_overlay(source, &view.with_extension("changes"), view).map_err(failed)?;
        } else if !view.exists() {
            fs::copy(source, view).map_err(failed)?;
        }
        Ok(())
    }

    /// Mounts the shared directories, the volumes and the staged mounts in the root. Each can be inside another.
    fn attach_volumes_and_mounts(&self) -> io::Result<()> {
        let mut all = [self.shared.clone(), self.volumes.clone(), self.tmpfs_directories()].concat();
        all.extend(
            self.image.mounts.keys().enumerate().map(|(index, target)| (self.mount_view(index), target.clone())),
        );
        all.sort_by_key(|(_, target)| resolve(&self.path(), target).map_or(0, |path| path.components().count()));

        for (source, target) in all {
            let attach = || {
                let directory = if let Some(parent) = target.parent()
                    && source.is_file()
                {
                    parent
                } else {
                    &target
                };
                self.create_directory(directory)?;
                let mount_point: PathBuf = resolve(&self.path(), &target)?;
                if !mount_point.exists() {
                    fs::File::create_new(&mount_point)?;
                }
                bind(&source, &mount_point)
            };
            attach().map_err(context(format!("cannot mount {} in the image", target.display())))?;
        }
        Ok(())
    }

    /// Returns the location of each tmpfs in the storage, with its path in the root.
    fn tmpfs_directories(&self) -> Vec<(PathBuf, PathBuf)> {
        let targets = self.image.tmpfs.iter().enumerate();
        targets.map(|(index, target)| (self.storage.join(format!("tmpfs-{index}")), target.clone())).collect()
    }

    fn mount_view(&self, index: usize) -> PathBuf {
        self.storage.join(format!("mount-{index}"))
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.storage.join("root")
    }

    /// Creates a directory in the mounted root, and returns its location in the sandbox.
    fn create_directory(&self, path: &Path) -> io::Result<PathBuf> {
        let created = resolve(&self.path(), path).and_then(|found| fs::create_dir_all(&found).map(|()| found));
        created.map_err(context(format!("cannot create {} in the image", path.display())))
    }

    fn mount_overlay(&self, lower: &Path, upper: &Path, target: &Path) -> io::Result<()> {
        let work = upper.with_extension("work");
        [upper, &work, target].into_iter().try_for_each(fs::create_dir_all)?;
        // The path of the cache may contain commas or colons, which separate mount options.
        let lower = open_path(lower, OFlag::O_DIRECTORY).map_err(context(lower.display()))?;
        let lower_path = descriptor_path(&lower);
        let upper = upper.display();
        let work = work.display();
        let layers = format!("lowerdir={},upperdir={upper},workdir={work},index=off", lower_path.display());
        let mount_with = |options: &str| {
            let options = format!("{layers}{options}");
            mount(Some("hearsay"), target, Some("overlay"), MsFlags::empty(), Some(options.as_str()))
        };
        // `redirect_dir` needs real root privileges, whereas a user namespace needs `userxattr`.
        let mounted = mount_with(",redirect_dir=on").or_else(|_| mount_with(",userxattr")).or_else(|_| mount_with(""));
        mounted.map_err(|errno| {
            io::Error::other(format!(
                "cannot mount the image {} as an overlay: {errno}\nhelp: use Linux 5.11 or later, or run Hearsay as root",
                self.image.digest
            ))
        })
    }
}
