//! Creates a sandbox and enters it. Three processes of the same program take part:
//!
//! ```text
//!  supervisor   The process that the user started. It unshares the PID, mount, network, IPC and UTS
//!    |          namespaces (and the user namespace unless it is root), and forwards signals.
//!   init        PID 1 of the new PID namespace. It sets up mounts, loopback and resource limits,
//!    |          and then reaps orphans until the harness exits.
//!  harness      The program itself (`Role::Inside`). Nodes and clients are its children.
//! ```
//!
//! Forking is unsafe in Rust, so each step executes `/proc/self/exe` again with the same arguments
//! and an environment variable that names the step. [`resume`] or [`enter`] must therefore be
//! called at the start of `main`, before any thread exists.
//!
//! Invariants:
//! - **Everything in the sandbox ends with init.** The kernel kills all processes of a PID
//!   namespace when its first process exits. Namespaces, mounts, interfaces and firewall rules
//!   disappear with their last process.
//! - **Init does not outlive its supervisor.** The parent-death signal covers the time after it is
//!   requested. A pipe whose write end only the supervisor holds covers the time before.
//! - **Reaping orphans never takes an exit status from the harness.** Init is a separate process
//!   for this reason: it adopts orphans, but not the harness's children.
//! - Init's signals are blocked before it starts, so none is lost. A blocked signal reaches even
//!   PID 1.
//! - The harness and the nodes react to stop signals even if the caller ignores or blocks them.
//!
//! The sandbox uses no cgroup, because a cgroup is a directory on the host and would remain after
//! `kill -9`.

use std::ffi::OsString;
use std::fs;
use std::io::{self, Read};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, ExitStatus};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, FdFlag, OFlag, fcntl};
use nix::libc::NETLINK_ROUTE;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{Gid, Pid, Uid, getpid, getppid, pipe2};
use rtnetlink::packet_route::RouteNetlinkMessage;
use rtnetlink::{LinkMessageBuilder, LinkUnspec};

use super::inside::SCRATCH;
use super::netlink::{Batch, Netlink, NetlinkError};
use super::network::{push, without_ipv6};
use super::progress::print_line;
use super::{doctor, host};

pub use super::inside::{MARKER, Sandbox};

/// The sandbox mounts a tmpfs here. The host's subdirectories stay visible, because one of them may
/// contain the user's store.
const RUN: &str = "/run";
/// The exit code for a failure of the harness itself.
const HARNESS_FAILED: u8 = 70;
/// A signal that follows the first signal within this time counts as a duplicate.
pub const SAME_ORDER_WITHIN: Duration = hearsay_machine::signals::DUPLICATE_WITHIN;
const EXECUTABLE: &str = "/proc/self/exe";

/// The role of the current process.
#[derive(Debug)]
pub enum Role {
    /// The harness, inside the sandbox.
    Inside(Sandbox),
    /// The outer process, after the sandbox has ended. `main` should return this exit code.
    Supervisor(ExitCode),
}

/// An error that prevented the creation of a sandbox. Its message includes a suggested fix.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    /// The kernel refused to create the namespaces.
    #[error("cannot create the sandbox's namespaces: {errno}\nhelp: {mend}")]
    Namespaces {
        /// The operating system's error.
        errno: Errno,
        /// The suggested fix.
        mend: String,
    },
    /// A setup step failed.
    #[error("cannot set up the sandbox: {what}: {source}\nhelp: {mend}")]
    Setup {
        /// The step that failed.
        what: String,
        /// The operating system's error.
        source: io::Error,
        /// The suggested fix.
        mend: String,
    },
    /// [`MARKER`] is set although this process is not in a sandbox.
    #[error("the internal environment variable {MARKER} has the unexpected value `{0}`\nhelp: unset {MARKER}")]
    Marker(String),
    /// A mount in the sandbox would hide the working directory.
    #[error("the working directory {0} is hidden by a mount inside the sandbox\nhelp: change to another directory")]
    WorkingDirectory(PathBuf),
}

impl SandboxError {
    fn setup(what: impl Into<String>, source: impl Into<io::Error>) -> SandboxError {
        let what = what.into();
        let source = source.into();
        let mend = match source.raw_os_error().map(Errno::from_raw) {
            Some(Errno::EPERM | Errno::EACCES) => namespace_help(),
            _ => "run `hearsay doctor` to check what this machine supports".to_string(),
        };
        SandboxError::Setup { what, source, mend }
    }
}

/// Enters a sandbox. The function returns inside the sandbox, and also in the outer process after
/// the sandbox has ended. Call it before starting any thread.
pub fn enter() -> Result<Role, SandboxError> {
    match resume()? {
        Some(sandbox) => Ok(Role::Inside(sandbox)),
        None => supervise().map(Role::Supervisor),
    }
}

/// Continues entering a sandbox in a re-executed process. Returns the sandbox if this process is
/// inside, and `None` if it is outside. In init, a launcher or the doctor's probe, it does not return.
///
/// Every program that uses sandboxes must call this function first in `main`.
pub fn resume() -> Result<Option<Sandbox>, SandboxError> {
    crate::launcher::resume();
    crate::process::init::resume();

    let Some(marker) = std::env::var_os(MARKER) else { return Ok(None) };
    let invalid_marker = || SandboxError::Marker(marker.to_string_lossy().into_owned());
    let marker = marker.to_str().ok_or_else(invalid_marker)?;
    match marker.split(':').collect::<Vec<_>>()[..] {
        ["init", lifeline, next] if getpid().as_raw() == 1 => {
            let lifeline = lifeline.parse().map_err(|_| invalid_marker())?;
            let code = init(lifeline, next)?;
            std::process::exit(code);
        }
        ["inside"] if getppid().as_raw() == 1 => {
            hearsay_machine::signals::unblock();
            Ok(Some(Sandbox::inside()))
        }
        ["outer-probe"] => {
            let mut init = Init::spawn("probe")?;
            let status = init.child.wait().map_err(|e| SandboxError::setup("waiting for the probe", e))?;
            std::process::exit(i32::from(outer_code(status)));
        }
        ["probe"] if getppid().as_raw() == 1 => {
            hearsay_machine::signals::unblock();
            std::process::exit(doctor::probe());
        }
        _ => Err(invalid_marker()),
    }
}

/// Creates a sandbox, runs this program inside it with the same arguments, and returns the
/// program's exit code after the sandbox has ended.
///
/// The first SIGINT, SIGTERM or SIGHUP is forwarded to request a graceful shutdown. The next signal
/// kills the sandbox. Signals within half a second of the first are ignored as duplicates, because
/// `timeout` signals both the process and its group. An ignored SIGHUP stays ignored.
pub fn supervise() -> Result<ExitCode, SandboxError> {
    let mut init = Init::with_harness()?;
    let mut interrupted: Option<Instant> = None;
    let status = loop {
        match hearsay_machine::signals::wait(&init.signals) {
            Ok(Signal::SIGCHLD) => {}
            Ok(signal) => {
                let signal = if signal == Signal::SIGHUP { Signal::SIGTERM } else { signal };
                let forwarded = match interrupted {
                    None => Some(signal),
                    Some(first) if first.elapsed() < SAME_ORDER_WITHIN => None,
                    Some(_) => Some(Signal::SIGKILL),
                };
                interrupted.get_or_insert_with(Instant::now);
                if let Some(signal) = forwarded {
                    // This fails only if init has exited, which is detected below.
                    let _ = kill(init.pid(), signal);
                }
            }
            Err(error) => return Err(SandboxError::setup("waiting for signals", error)),
        }

        if let Some(status) = init.child.try_wait().map_err(|e| SandboxError::setup("waiting for the sandbox", e))? {
            break status;
        }
    };
    Ok(ExitCode::from(outer_code(status)))
}

/// Runs the doctor's probe in its own sandbox and returns the probe's output.
pub(super) fn run_probe() -> Result<Vec<u8>, SandboxError> {
    // A child process unshares the namespaces, because this process may have threads and must stay
    // outside.
    let output = Command::new(EXECUTABLE)
        .env(MARKER, "outer-probe")
        .output()
        .map_err(|e| SandboxError::setup("starting the probe", e))?;
    match output.status.success() {
        true => Ok(output.stdout),
        false => {
            let stderr = String::from_utf8_lossy(&output.stderr).trim().to_string();
            Err(SandboxError::Setup {
                what: "the probe failed".to_string(),
                source: io::Error::other(format!("{}: {stderr}", output.status)),
                mend: namespace_help(),
            })
        }
    }
}

/// The supervisor's handle to init.
pub(super) struct Init {
    pub(super) child: std::process::Child,
    pub(super) signals: SigSet,
    /// The write end of the pipe that init monitors.
    _lifeline: std::os::fd::OwnedFd,
}

impl Init {
    /// Creates a sandbox that runs this program with the same arguments.
    pub(super) fn with_harness() -> Result<Init, SandboxError> {
        let directory = std::env::current_dir().unwrap_or_default();
        if directory == Path::new(RUN) {
            return Err(SandboxError::WorkingDirectory(directory));
        }
        Init::spawn("inside")
    }

    fn spawn(next: &str) -> Result<Init, SandboxError> {
        unshare_all()?;
        let signals = watched_signals();
        let mut blocked = signals;
        // The sandbox is not the terminal's foreground job. Blocking SIGTTOU still lets it write
        // there.
        blocked.add(Signal::SIGTTOU);
        blocked.thread_block().map_err(|e| SandboxError::setup("blocking signals", e))?;
        let (reader, writer) = pipe2(OFlag::O_CLOEXEC).map_err(|e| SandboxError::setup("creating a pipe", e))?;
        fcntl(&reader, FcntlArg::F_SETFD(FdFlag::empty())).map_err(|e| SandboxError::setup("sharing a pipe", e))?;
        let lifeline = std::os::fd::AsRawFd::as_raw_fd(&reader);
        let mut command = this_program();
        // Init gets its own process group, so Ctrl-C reaches only the supervisor, which forwards it
        // once.
        command.env(MARKER, format!("init:{lifeline}:{next}")).process_group(0);
        remove_proxies(&mut command);
        let child = command.spawn().map_err(|e| SandboxError::setup("re-executing this program", e))?;
        Ok(Init { child, signals, _lifeline: writer })
    }

    fn pid(&self) -> Pid {
        Pid::from_raw(self.child.id() as i32)
    }
}

/// Keeps a command in the sandbox from using the host's proxies, which it cannot reach.
pub(super) fn remove_proxies(command: &mut Command) {
    for variable in ["all_proxy", "grpc_proxy", "http_proxy", "https_proxy"] {
        command.env_remove(variable).env_remove(variable.to_uppercase());
    }
}

fn this_program() -> Command {
    let mut arguments = std::env::args_os();
    let name = arguments.next().unwrap_or_else(|| OsString::from("hearsay"));
    let mut command = Command::new(EXECUTABLE);
    command.arg0(name).args(arguments);
    command
}

fn watched_signals() -> SigSet {
    hearsay_machine::signals::interrupts() | Signal::SIGCHLD
}

pub(super) fn outer_code(status: ExitStatus) -> u8 {
    match (status.code(), status.signal()) {
        (Some(code), _) => code as u8,
        (None, Some(signal)) => {
            print_line(&format!("error: the sandbox was killed by signal {signal}"));
            HARNESS_FAILED
        }
        (None, None) => HARNESS_FAILED,
    }
}

fn unshare_all() -> Result<(), SandboxError> {
    let flags = CloneFlags::CLONE_NEWPID
        | CloneFlags::CLONE_NEWNS
        | CloneFlags::CLONE_NEWNET
        | CloneFlags::CLONE_NEWIPC
        | CloneFlags::CLONE_NEWUTS;
    let uid = Uid::effective();
    let gid = Gid::effective();
    if uid.is_root() {
        match unshare(flags) {
            Ok(()) => return Ok(()),
            // Root in a container may lack the capability but still be allowed a user namespace.
            Err(Errno::EPERM) => {}
            Err(errno) => return Err(SandboxError::Namespaces { errno, mend: namespace_help() }),
        }
    }
    unshare(flags | CloneFlags::CLONE_NEWUSER)
        .map_err(|errno| SandboxError::Namespaces { errno, mend: namespace_help() })?;
    let write = |path: &str, text: String| {
        fs::write(path, text).map_err(|error| SandboxError::setup(format!("writing {path}"), error))
    };
    write("/proc/self/setgroups", "deny".to_string())?;
    write("/proc/self/uid_map", format!("0 {uid} 1"))?;
    write("/proc/self/gid_map", format!("0 {gid} 1"))
}

/// Suggests a fix for refused namespaces, based on the kernel settings that are known to cause it.
pub(super) fn namespace_help() -> String {
    let setting = |path: &str| fs::read_to_string(path).ok().map(|text| text.trim().to_string());
    if setting("/proc/sys/kernel/apparmor_restrict_unprivileged_userns").as_deref() == Some("1") {
        return "AppArmor restricts unprivileged user namespaces, which is the default on Ubuntu 24.04; run `sudo \
             sysctl kernel.apparmor_restrict_unprivileged_userns=0`, or run Hearsay with sudo"
            .to_string();
    }
    if setting("/proc/sys/kernel/unprivileged_userns_clone").as_deref() == Some("0") {
        return "unprivileged user namespaces are disabled; run `sudo sysctl kernel.unprivileged_userns_clone=1`, or \
             run Hearsay with sudo"
            .to_string();
    }
    if setting("/proc/sys/user/max_user_namespaces").as_deref() == Some("0") {
        return "user namespaces are disabled; run `sudo sysctl user.max_user_namespaces=10000`, or run Hearsay with sudo"
            .to_string();
    }
    "run Hearsay with sudo; in a container, allow it to create namespaces (`docker run --privileged`)".to_string()
}

/// Runs as PID 1. Sets up the sandbox, starts the step `next`, and reaps processes until it exits.
fn init(lifeline: i32, next: &str) -> Result<i32, SandboxError> {
    nix::sys::prctl::set_pdeathsig(Signal::SIGKILL)
        .map_err(|e| SandboxError::setup("setting the parent-death signal", e))?;
    exit_with_supervisor(lifeline)?;
    set_up_mounts()?;
    fs::create_dir(SCRATCH).map_err(|e| SandboxError::setup(format!("creating {SCRATCH}"), e))?;
    host::prepare_disk_directory(Path::new(SCRATCH))
        .map_err(|e| SandboxError::setup("creating the directory for the disks", e))?;
    bring_up_loopback().map_err(|e| SandboxError::setup("bringing up loopback", io::Error::other(e)))?;
    for (path, value) in [
        ("/proc/sys/net/ipv4/ip_forward", "1"),
        ("/proc/sys/net/ipv4/conf/all/rp_filter", "0"),
        ("/proc/sys/net/ipv4/conf/default/rp_filter", "0"),
    ] {
        fs::write(path, value).map_err(|e| SandboxError::setup(format!("writing {path}"), e))?;
    }
    without_ipv6();
    raise_limits();
    hearsay_machine::signals::restore_defaults_for_children();
    let child =
        this_program().env(MARKER, next).spawn().map_err(|e| SandboxError::setup("re-executing this program", e))?;
    reap_until_end(Pid::from_raw(child.id() as i32))
}

/// Makes this process exit when the supervisor's end of the pipe closes for any reason.
fn exit_with_supervisor(number: i32) -> Result<(), SandboxError> {
    // Reopening through /proc gives an owned, close-on-exec file without unsafe code.
    let mut pipe = fs::File::open(format!("/proc/self/fd/{number}"))
        .map_err(|e| SandboxError::setup("opening the pipe that detects the parent's exit", e))?;
    nix::unistd::close(number)
        .map_err(|e| SandboxError::setup("closing the inherited pipe that detects the parent's exit", e))?;
    let watch = move || {
        // Nothing is ever written, so the read returns when the write end is closed.
        let _ = pipe.read(&mut [0; 1]);
        std::process::exit(i32::from(HARNESS_FAILED));
    };
    std::thread::Builder::new()
        .name("lifeline".to_string())
        .spawn(watch)
        .map_err(|e| SandboxError::setup("starting the thread that detects the parent's exit", e))?;
    Ok(())
}

fn set_up_mounts() -> Result<(), SandboxError> {
    let none = None::<&str>;
    let quiet = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
    mount(none, "/", none, MsFlags::MS_REC | MsFlags::MS_PRIVATE, none)
        .map_err(|e| SandboxError::setup("making mounts private", e))?;
    mount(Some("proc"), "/proc", Some("proc"), quiet | MsFlags::MS_NOEXEC, none)
        .map_err(|e| SandboxError::setup("mounting a fresh /proc", e))?;
    let subdirectories = host_run_directories()?;
    let directory = std::env::current_dir().ok().filter(|directory| directory.starts_with(RUN));
    mount(Some("hearsay"), RUN, Some("tmpfs"), quiet, Some("mode=755"))
        .map_err(|e| SandboxError::setup(format!("mounting a tmpfs on {RUN}"), e))?;
    for (path, handle) in subdirectories {
        let covered = format!("/proc/self/fd/{}", std::os::fd::AsRawFd::as_raw_fd(&handle));
        fs::create_dir(&path).map_err(|e| SandboxError::setup(format!("creating {}", path.display()), e))?;
        if mount(Some(&*covered), &path, none, MsFlags::MS_BIND | MsFlags::MS_REC, none).is_err() {
            // Few runs need the directory. A run that does will report a missing file or a
            // temporary store.
            let _ = fs::remove_dir(&path);
        }
    }
    // The new mount covers the working directory, so it must be entered again by its path.
    directory.map_or(Ok(()), |directory| {
        std::env::set_current_dir(&directory)
            .map_err(|e| SandboxError::setup(format!("changing directory to {}", directory.display()), e))
    })
}

/// Opens the directories in `/run`, so that they stay reachable after a mount covers them.
fn host_run_directories() -> Result<Vec<(PathBuf, fs::File)>, SandboxError> {
    let reading = |error| SandboxError::setup(format!("reading {RUN}"), error);
    let mut subdirectories = Vec::new();
    for entry in fs::read_dir(RUN).map_err(reading)? {
        let entry = entry.map_err(reading)?;
        let path = entry.path();
        if path != Path::new(SCRATCH) && entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            let mut options = fs::OpenOptions::new();
            // O_PATH needs no permission to read the directory.
            std::os::unix::fs::OpenOptionsExt::custom_flags(&mut options, OFlag::O_PATH.bits());
            // A service of the host may have removed its directory in the meantime.
            if let Ok(handle) = options.read(true).open(&path) {
                subdirectories.push((path, handle));
            }
        }
    }
    Ok(subdirectories)
}

fn bring_up_loopback() -> Result<(), NetlinkError> {
    let mut batch = Batch::default();
    let up = LinkMessageBuilder::<LinkUnspec>::new().ifindex(1).up().build();
    push(&mut batch, RouteNetlinkMessage::SetLink(up), 0);
    Netlink::open(NETLINK_ROUTE)?.execute(batch, 0)
}

/// Raises the open file limit to its maximum. 200 nodes need thousands of descriptors, and the
/// default is often 1,024.
fn raise_limits() {
    if let Ok((_, maximum)) = getrlimit(Resource::RLIMIT_NOFILE) {
        let _ = setrlimit(Resource::RLIMIT_NOFILE, maximum, maximum);
    }
}

fn reap_until_end(harness: Pid) -> Result<i32, SandboxError> {
    let signals = watched_signals();
    loop {
        loop {
            let code = match waitpid(Pid::from_raw(-1), Some(WaitPidFlag::WNOHANG)) {
                Ok(WaitStatus::Exited(pid, code)) if pid == harness => code,
                Ok(WaitStatus::Signaled(pid, signal, _)) if pid == harness => {
                    print_line(&format!("error: the harness was killed by {signal}"));
                    i32::from(HARNESS_FAILED)
                }
                Ok(WaitStatus::StillAlive) | Err(Errno::ECHILD) => break,
                Ok(_) | Err(Errno::EINTR) => continue,
                Err(error) => return Err(SandboxError::setup("reaping", error)),
            };
            return Ok(code);
        }
        match signals.wait() {
            Ok(Signal::SIGCHLD) => {}
            // This fails only if the harness has just exited, and then SIGCHLD follows.
            Ok(signal) => drop(kill(harness, signal)),
            Err(error) => return Err(SandboxError::setup("waiting for signals", error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setup_errors_suggest_a_fix() {
        let error = SandboxError::setup("mounting", Errno::EPERM).to_string();
        assert!(error.contains("sudo"), "{error}");
        let error = SandboxError::setup("mounting", Errno::ENOENT).to_string();
        assert!(error.contains("hearsay doctor"), "{error}");
    }
}
