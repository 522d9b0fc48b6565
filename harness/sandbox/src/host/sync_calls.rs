//! Executes `sync` and `syncfs` for a node, because the kernel does not pass them on to FUSE.
//!
//! A [seccomp filter](super::seccomp) suspends the calling thread. The harness then makes the kernel
//! write back the dirty mapped pages of the node's disk, syncs the entire disk, and lets the call
//! return. Disk faults delay or fail these calls just as they do `fsync`. Other file systems are
//! never flushed, because no fault can take data from them.
//!
//! Invariant: **if a call may have returned without taking effect, the reason is recorded**, so that
//! data loss after a power cut is not blamed on the node.

use std::os::fd::RawFd;
use std::sync::{Arc, OnceLock, Weak, mpsc};
use std::{fs, io};

use nix::errno::Errno;

use super::seccomp::{Call, Event, Listener};
use super::user_calls::UserSwitches;
use crate::disk::Disk;
use crate::node_disk::DiskPlace;
use crate::process_state;

pub(super) const INTERRUPTED: &str = "a signal interrupted one of these calls before Hearsay could complete it";

/// A server for the calls of one start of a node. It waits for a filter to be attached.
pub(super) struct Interceptor {
    listener: mpsc::Sender<Listener>,
    includes_users: bool,
    problem: Arc<OnceLock<String>>,
}

impl Interceptor {
    /// Starts the server's thread. `problem` receives the reason if a call may have had no effect.
    /// A process can have only one listener, so the server also passes changes of the user to `switches`.
    pub(super) fn start(
        disk: &DiskPlace,
        problem: Arc<OnceLock<String>>,
        switches: Option<Arc<UserSwitches>>,
    ) -> io::Result<Interceptor> {
        let disk = match disk {
            DiskPlace::Served(disk) => Arc::downgrade(disk),
            DiskPlace::Plain(_) => Weak::new(),
        };
        let (sender, receiver) = mpsc::channel();
        let interceptor =
            Interceptor { listener: sender, includes_users: switches.is_some(), problem: Arc::clone(&problem) };
        std::thread::Builder::new().name("sync-calls".to_owned()).spawn(move || {
            if let Ok(listener) = receiver.recv() {
                Arc::new(Server { listener, disk, problem, switches }).run();
            }
        })?;
        Ok(interceptor)
    }

    /// Intercepts the calls of the calling thread and of every process that it starts.
    ///
    /// The kernel reports an interrupted call and an unused filter with the same error. An idle thread
    /// therefore uses the filter until the sender of `released` is dropped, so that an interruption is
    /// recognized even if the node exits at once.
    pub(super) fn attach_to_this_thread(self, released: mpsc::Receiver<()>) -> io::Result<()> {
        match Listener::install(self.includes_users) {
            Ok(listener) => drop(self.listener.send(listener)),
            Err(reason) => drop(self.problem.set(reason)),
        }
        std::thread::Builder::new().name("sync-filter".to_owned()).spawn(move || released.recv()).map(drop)
    }
}

struct Server {
    listener: Listener,
    /// The node's disk. The reference is empty for a plain directory, which needs no sync.
    disk: Weak<Disk>,
    switches: Option<Arc<UserSwitches>>,
    problem: Arc<OnceLock<String>>,
}

impl Server {
    fn run(self: Arc<Server>) {
        loop {
            match self.listener.next() {
                Ok(Event::Call(call)) => {
                    // A fault can block a sync. The next call must be received in the meantime,
                    // because signals can interrupt it until then.
                    let server = Arc::clone(&self);
                    if std::thread::Builder::new().spawn(move || server.execute(call)).is_err() {
                        self.execute(call);
                    }
                }
                Ok(Event::Interrupted) => self.record(INTERRUPTED.to_owned()),
                Ok(Event::Closed) => return,
                Err(error) => return self.record(format!("receiving an intercepted call failed: {error}")),
            }
        }
    }

    fn record(&self, problem: String) {
        let _ = self.problem.set(problem);
    }

    fn execute(&self, call: Call) {
        if let Some((switches, uid)) = self.switches.as_ref().zip(call.user()) {
            self.listener.finish(call, switches.answer(call.thread(), uid));
            return;
        }

        let result = self.sync(call);
        // `sync` cannot report errors.
        let returned = if call.descriptor().is_some() { result } else { Ok(()) };
        if !self.listener.finish(call, returned) && self.listener.is_interruptible && result.is_ok() {
            self.record(INTERRUPTED.to_owned());
        }
    }

    fn sync(&self, call: Call) -> Result<(), Errno> {
        let disk = self.disk.upgrade();
        let is_affected = match call.descriptor() {
            Some(descriptor) => is_on_disk(call.thread(), descriptor, disk.as_deref())?,
            None => true,
        };
        let Some(disk) = disk else { return Ok(()) };
        if !is_affected {
            return Ok(());
        }
        let written = disk.write_back_mapped_pages();

        // The call of a killed process must not sync the writes of the node's next start.
        if !self.listener.is_pending(call) {
            return Ok(());
        }

        let written = written.unwrap_or_else(|error| {
            self.record(format!("dirty mapped pages could not be written back: {error}"));
            Ok(())
        });
        disk.sync_all().and(written).map_err(|error| error.raw_os_error().map_or(Errno::EIO, Errno::from_raw))
    }
}

/// Returns true if a file descriptor of a node's thread may refer to a file on `disk`.
fn is_on_disk(thread: u32, descriptor: RawFd, disk: Option<&Disk>) -> Result<bool, Errno> {
    let path = match fs::read_link(format!("/proc/{thread}/fd/{descriptor}")) {
        Ok(path) => path,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(Errno::EBADF),
        // The process hides its descriptors. A needless sync cannot cause a false violation.
        Err(_) => return Ok(true),
    };
    // The node may have mounted its disk at a second path.
    let is_fuse = || process_state::file_system_type(thread, descriptor).is_some_and(|kind| kind.starts_with("fuse"));
    Ok(disk.is_some_and(|disk| path.starts_with(disk.path()) || is_fuse()))
}
