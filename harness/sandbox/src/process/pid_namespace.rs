//! Gives each start of a node that runs an image its own PID namespace.
//!
//! ```text
//! harness --+--> init (process 1) --> orphans
//!           +--> the main process (process 2)
//!           +--> health checks and the commands of faults
//! ```
//!
//! The main process is a child of the harness, so its exit status and its signals are those of any other
//! node. As process 1, it would ignore every signal for which it has no handler.
//!
//! Invariants:
//! - [Init](super::init) is outside the node's network and process group, so no fault affects it.
//! - The namespace is nested in that of the sandbox, and ends with it at the latest.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Child, Command, ExitStatus};
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_faults::Endpoint;
use nix::sched::{CloneFlags, setns, unshare};

use super::init::{MAIN_PID, READY, Step};
use super::{Nodes, Place, SIGNAL_TIMEOUT};
use crate::image::ImageRoot;
use crate::image::paths::resolve;
use crate::logs;
use crate::mounts::context;

const START_TIMEOUT: Duration = Duration::from_secs(60);
/// More lines than the socket can hold.
const STATUSES_MAX: usize = 1 << 16;

/// A PID namespace. Dropping it kills all of its processes.
pub(super) struct PidNamespace {
    /// Present until the drop.
    init: Option<Child>,
    path: String,
    socket: UnixStream,
}

impl PidNamespace {
    /// Starts init in the mount namespace of the calling thread, where `root` must be mounted.
    pub(super) fn create(root: &ImageRoot, log: &Path) -> io::Result<PidNamespace> {
        let (socket, far_end) = UnixStream::pair()?;
        let proc = resolve(&root.path(), Path::new("/proc"))?;
        let mut command = Step::SetUp { proc, user: root.user() }.command()?;
        command.stdin(OwnedFd::from(far_end)).stdout(logs::writer(log)?).stderr(logs::writer(log)?).process_group(0);

        // After this `unshare`, a thread cannot start other threads.
        let thread = std::thread::Builder::new().spawn(move || {
            unshare(CloneFlags::CLONE_NEWPID).map_err(context("cannot create a PID namespace"))?;
            command.spawn()
        })?;
        let init = thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        let namespace = PidNamespace { path: format!("/proc/{}/ns/pid", init.id()), init: Some(init), socket };

        namespace.socket.set_read_timeout(Some(START_TIMEOUT))?;
        let reply = namespace.lines().next().unwrap_or_else(|| "it did not respond".to_owned());
        if reply != READY {
            return Err(io::Error::other(format!(
                "the node's init failed: {reply}\nhelp: run `hearsay doctor` to check what this machine supports"
            )));
        }
        namespace.socket.set_read_timeout(Some(SIGNAL_TIMEOUT))?;
        Ok(namespace)
    }

    /// Discards the statuses of the orphans that have exited so far.
    pub(super) fn forget_orphans(&self) {
        if self.socket.set_nonblocking(true).is_ok() {
            self.lines().for_each(drop);
            let _ = self.socket.set_nonblocking(false);
        }
    }

    /// Ends the namespace after the main process's group was killed. Returns the statuses of that group's
    /// failed orphans.
    pub(super) fn finish(self) -> Vec<ExitStatus> {
        let _ = self.socket.shutdown(Shutdown::Write);
        self.lines().filter_map(|line| line.parse().ok()).map(ExitStatus::from_raw).collect()
    }

    fn lines(&self) -> impl Iterator<Item = String> {
        BufReader::new(&self.socket).lines().map_while(Result::ok).take(STATUSES_MAX)
    }
}

impl Drop for PidNamespace {
    fn drop(&mut self) {
        let Some(mut init) = self.init.take() else { return };
        let _ = init.kill();
        // Init can be reaped only after the health checks, whose owner may be waiting for this thread.
        let _ = std::thread::Builder::new().spawn(move || init.wait());
    }
}

/// Starts a process of a node, in the node's PID namespace if it has one.
pub(super) fn spawn_in(
    namespace: Option<&PidNamespace>,
    place: &dyn Place,
    node: NodeId,
    mut command: Command,
) -> io::Result<Child> {
    let Some((namespace, network)) = namespace.zip(place.network()) else { return place.spawn(node, command) };
    network.in_namespace(Endpoint::Node(node), move || {
        let entered = setns(File::open(&namespace.path)?, CloneFlags::CLONE_NEWPID);
        entered.map_err(context("cannot enter the node's PID namespace"))?;
        command.spawn()
    })
}

impl Nodes {
    /// Like [`Nodes::pid`], but returns the ID that the node's own processes see.
    pub fn pid_on_node(&self, node: NodeId) -> Option<u32> {
        let slots = self.shared.lock();
        let running = slots.get(&node)?.running.as_ref()?;
        Some(if running.namespace.is_some() { MAIN_PID.cast_unsigned() } else { running.pid })
    }
}
