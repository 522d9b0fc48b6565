//! Makes a node look like a machine of its own.
//!
//! | resource | after a crash or a shutdown | after a power cut or a wipe |
//! |---|---|---|
//! | host name | kept | kept |
//! | `/tmp` and `/dev/shm` ([`temporary`]) | kept | reset |
//! | System V IPC objects and POSIX message queues | kept | removed |
//! | changes to a container image ([`ImageRoot`]) | kept | kept |
//!
//! Namespaces and seccomp filters are properties of a thread, and a child process inherits them. A
//! short-lived thread therefore sets up the environment and starts the node's process.
//!
//! Invariants:
//! - **Every start copies the harness's mount namespace anew**, because a power cut replaces the
//!   mount of the node's disk.
//! - A node's mount namespace contains no other node's disk, so it keeps no such disk in use.
//! - Everything that a node writes to its temporary directories is in the sandbox's memory.

mod c_library;
pub(crate) mod dns;
mod dns_transport;
pub(crate) mod names;
mod seccomp;
mod sync_calls;
mod temporary;
mod user_calls;

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, OnceLock, mpsc};

use hearsay_core::NodeId;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, setns, unshare};

use crate::image::ImageRoot;
use crate::inside::Sandbox;
use crate::mounts::{bind, context};
use crate::node_disk::DiskPlace;
use user_calls::UserSwitches;

pub(crate) use seccomp::skip_calls_for_other_users;

/// The directory in the sandbox's scratch space that contains the mount points of all FUSE disks.
const DISKS: &str = "disks";

/// The state of a node's machine that outlives the node's processes.
#[derive(Debug)]
pub(crate) struct Host {
    node: NodeId,
    /// The host name.
    pub(crate) name: String,
    scratch: PathBuf,
    /// The IPC namespace of the current boot. `None` means that the next start is a boot.
    ipc_namespace: Option<File>,
    /// The first reason why a `sync` or `syncfs` call may have had no effect.
    sync_problem: Arc<OnceLock<String>>,
    /// Keeps the seccomp filter of the most recent start in use.
    sync_filter: Option<mpsc::Sender<()>>,
    /// The container image that is mounted for the next start.
    pub(crate) image: Option<ImageRoot>,
    /// Present if root is the only user of the most recent start.
    switches: Option<Arc<UserSwitches>>,
}

impl Host {
    pub(crate) fn new(sandbox: &Sandbox, node: NodeId) -> Host {
        Host {
            node,
            name: node.to_string(),
            scratch: sandbox.scratch().to_owned(),
            ipc_namespace: None,
            sync_problem: Arc::default(),
            sync_filter: None,
            image: None,
            switches: None,
        }
    }

    /// Returns the directory that holds this machine's files in the sandbox's scratch space.
    pub(crate) fn directory(&self) -> PathBuf {
        self.scratch.join("hosts").join(self.node.to_string())
    }

    /// Returns the reason why the server of the most recent start never ran, if its user is the cause.
    pub(crate) fn launch_failure(&self) -> Option<String> {
        self.switches.as_ref()?.launch_failure()
    }

    /// Makes the next start a boot, which resets the temporary directories and the IPC objects.
    pub(crate) fn power_off(&mut self) {
        self.ipc_namespace = None;
    }

    /// Returns the reason why a `sync` or `syncfs` call of this node may have had no effect.
    ///
    /// An ignored call matters only if the disk has lost power. An interrupted call always matters,
    /// because it can return EINTR, which a real disk never does.
    pub(crate) fn sync_problem(&self, lost_power: bool) -> Option<&str> {
        self.sync_problem.get().map(String::as_str).filter(|&reason| lost_power || reason == sync_calls::INTERRUPTED)
    }

    /// Calls `spawn` in a thread that has the namespaces and the seccomp filter of this machine.
    pub(crate) fn run<T: Send>(
        &mut self,
        disk: &DiskPlace,
        log: &Path,
        command: Command,
        spawn: impl FnOnce(Command) -> io::Result<T> + Send,
    ) -> io::Result<T> {
        self.sync_filter = None;
        if let Some(user) = self.image.as_ref().and_then(|root| root.image().adopted_user.as_ref()) {
            let note = format!(
                "# The entry point starts as `{user}`. If it needs steps that only root takes, move them to `prepare`.\n"
            );
            crate::logs::begin_section(log, &note)?;
        }
        let has_only_root = self.image.as_ref().is_some_and(|root| root.has_one_user() && root.user().is_none());
        self.switches = has_only_root.then(|| Arc::new(UserSwitches::new(log)));

        let enter = |host: &mut Host, command: &mut Command| match disk {
            // A trigger that held the creation of a volume would block the start, and with it the fault.
            DiskPlace::Served(served) => served.unobserved(|| host.enter(disk, command)),
            DiskPlace::Plain(_) => host.enter(disk, command),
        };
        self.in_thread(disk, command, enter, spawn)
    }

    /// Like [`Host::run`], but joins the namespaces of `pid`, which is running on this machine.
    pub(crate) fn run_alongside<T: Send>(
        &mut self,
        pid: u32,
        disk: &DiskPlace,
        command: Command,
        spawn: impl FnOnce(Command) -> io::Result<T> + Send,
    ) -> io::Result<T> {
        self.in_thread(disk, command, |_, _| join_namespaces(pid), spawn)
    }

    fn in_thread<T: Send>(
        &mut self,
        disk: &DiskPlace,
        mut command: Command,
        enter: impl FnOnce(&mut Host, &mut Command) -> io::Result<()> + Send,
        spawn: impl FnOnce(Command) -> io::Result<T> + Send,
    ) -> io::Result<T> {
        // The server starts here, so that its threads have neither the namespaces nor the filter.
        let interceptor = sync_calls::Interceptor::start(disk, Arc::clone(&self.sync_problem), self.switches.clone())?;
        let (filter, released) = mpsc::channel();
        // Later commands, such as those of custom faults, are too many to get a thread each.
        self.sync_filter.get_or_insert(filter);

        let enter_and_spawn = || {
            // The filter comes first, so that its idle thread does not keep the namespaces alive.
            interceptor.attach_to_this_thread(released)?;
            enter(self, &mut command)?;
            spawn(command)
        };
        std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().spawn_scoped(scope, enter_and_spawn)?;
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    /// Moves the calling thread into the namespaces of this machine.
    fn enter(&mut self, disk: &DiskPlace, command: &mut Command) -> io::Result<()> {
        let directory = self.directory();
        let name = self.name.clone();
        let temporary_files = directory.join("temporary");
        match &self.ipc_namespace {
            Some(namespace) => {
                setns(namespace, CloneFlags::CLONE_NEWIPC).map_err(context("cannot enter the IPC namespace"))?;
            }
            None => {
                if temporary_files.exists() {
                    fs::remove_dir_all(&temporary_files).map_err(context("cannot remove the temporary files"))?;
                }
                unshare(CloneFlags::CLONE_NEWIPC).map_err(context("cannot create an IPC namespace"))?;
                self.ipc_namespace = Some(File::open("/proc/thread-self/ns/ipc")?);
            }
        }
        fs::create_dir_all(&temporary_files)?;
        unshare(CloneFlags::CLONE_NEWNS).map_err(context("cannot create a mount namespace"))?;
        names::set_host_name(&name, command)?;
        names::replace_file(Path::new("/etc/hostname"), &directory, &format!("{name}\n"))?;
        self.unmount_other_disks(disk).map_err(context("cannot unmount the disks of the other nodes"))?;

        let own_directory = std::env::current_dir().ok();
        let mut shared: Vec<&Path> = own_directory.as_deref().into_iter().chain(command.get_current_dir()).collect();
        if let DiskPlace::Plain(path) = disk {
            shared.push(path);
        }
        self.image.iter().try_for_each(ImageRoot::mount_image)?;
        temporary::mount_all(&temporary_files, &shared, Path::new(command.get_program()))?;
        // This comes second, so that the image's `/dev` includes the private `/dev/shm`.
        self.image.iter().try_for_each(|image| image.mount_directories(&temporary_files))?;
        self.replace_c_library();
        if let Some(directory) = own_directory {
            // The working directory may still refer to a covered mount. It stays as it is if this
            // user cannot reach it by its path.
            let _ = std::env::set_current_dir(directory);
        }
        Ok(())
    }

    /// Mounts the [patched glibc](c_library) of the image, or else that of the host.
    fn replace_c_library(&self) {
        let (root, name) = match &self.image {
            Some(root) => (root.path(), root.image().digest()),
            None => (PathBuf::from("/"), "host"),
        };
        // The node also works with the original, and an interrupted call is then reported.
        let _ = c_library::replace(&root, &self.scratch.join(format!("libc-{name}")));
    }

    /// Detaches all FUSE disks in one step, and then mounts this node's disk again.
    fn unmount_other_disks(&self, disk: &DiskPlace) -> io::Result<()> {
        let DiskPlace::Served(disk) = disk else { return Ok(()) };
        let parked = self.directory().join("disk");
        fs::create_dir_all(&parked)?;
        bind(disk.path(), &parked)?;
        umount2(&self.scratch.join(DISKS), MntFlags::MNT_DETACH)?;
        Ok(mount(Some(&parked), disk.path(), None::<&str>, MsFlags::MS_MOVE, None::<&str>)?)
    }
}

/// Moves the calling thread into the mount, IPC and UTS namespaces of a process.
fn join_namespaces(pid: u32) -> io::Result<()> {
    let own_directory = std::env::current_dir();
    // Threads that share their working directory cannot change their mount namespace.
    unshare(CloneFlags::CLONE_FS)?;
    for (name, kind) in
        [("ipc", CloneFlags::CLONE_NEWIPC), ("uts", CloneFlags::CLONE_NEWUTS), ("mnt", CloneFlags::CLONE_NEWNS)]
    {
        let joined = File::open(format!("/proc/{pid}/ns/{name}")).and_then(|namespace| Ok(setns(namespace, kind)?));
        joined.map_err(context(format!("cannot enter the node's {name} namespace")))?;
    }
    // Joining a mount namespace changes the working directory to `/`.
    let _ = own_directory.and_then(std::env::set_current_dir);
    Ok(())
}

/// Makes the parent directory of the disks a mount point, so that one call can detach them all.
pub(crate) fn prepare_disk_directory(scratch: &Path) -> io::Result<()> {
    let disks = scratch.join(DISKS);
    fs::create_dir(&disks)?;
    bind(&disks, &disks)
}

/// Sets up a machine without starting a process. Returns why it cannot intercept `sync`, if so.
pub(crate) fn probe(sandbox: &Sandbox) -> io::Result<Option<String>> {
    let mut host = Host::new(sandbox, NodeId(1));
    host.run(
        &DiskPlace::Plain(sandbox.scratch().to_owned()),
        Path::new("/dev/null"),
        Command::new("true"),
        |_| Ok(()),
    )?;
    Ok(host.sync_problem(true).map(str::to_owned))
}
