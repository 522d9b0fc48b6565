//! Gives a program its root directory, user and environment at the last moment before it starts.
//!
//! ```text
//! harness --> start script (optional) --> launcher --> the subject's program
//! ```
//!
//! The launcher is this program, executed again. [`resume`](crate::resume) recognizes it by an
//! environment variable. It replaces itself with the subject's program, which keeps the process ID.
//!
//! Invariant: **the subject's variables reach only the subject's program.** They travel under other
//! names, so `LD_PRELOAD` cannot affect the shell or the launcher, and the shell cannot drop or change
//! a variable.

use std::convert::Infallible;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

use nix::sched::{CloneFlags, setns};
use nix::unistd::{chroot, syncfs};
use serde::{Deserialize, Serialize};

use crate::host::skip_calls_for_other_users;
use crate::image::{ImageRoot, NOBODY, become_user};
use crate::mounts::context;
use crate::process::sidecars::{LAUNCH_FAILED, STATUS_VARIABLE};

/// The variable that holds the [`Launcher`]. It is also the prefix of the renamed variables.
const SETTINGS_VARIABLE: &str = "HEARSAY_LAUNCHER";
/// The exit code of a shell for a program that it cannot find.
const CANNOT_RUN: i32 = 127;

/// The work of one invocation of the launcher.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Executes a node's main program. If that is impossible, the node counts as not launched.
    Main,
    /// Executes any other program.
    Run,
    /// Syncs the file system of a directory.
    Sync,
}

impl Action {
    /// Returns the command line that performs this action in a [configured](Launcher::configure)
    /// process or in one of its children.
    pub fn command_line(self, arguments: &[String]) -> Vec<String> {
        // This path works even if the program's file is hidden or has been replaced.
        [&[format!("/proc/{}/exe", std::process::id()), self.word().to_owned()], arguments].concat()
    }

    fn word(self) -> &'static str {
        match self {
            Action::Main => "--launch-main",
            Action::Run => "--launch",
            Action::Sync => "--launch-sync",
        }
    }
}

/// The surroundings in which a subject's programs run.
#[derive(Debug, Serialize, Deserialize)]
pub struct Launcher {
    /// The root directory of the image, and the working directory in it.
    root: Option<(PathBuf, PathBuf)>,
    user: Option<(u32, u32)>,
    /// Whether the programs run in an image that has only one user.
    #[serde(default)]
    has_one_user: bool,
}

impl Launcher {
    /// Describes programs in `image`, or else on the host. With `not_root`, `nobody` replaces root.
    pub fn new(image: Option<&ImageRoot>, not_root: bool) -> Launcher {
        Launcher {
            root: image.map(|image| (image.path(), image.working_directory())),
            user: image.and_then(ImageRoot::user).or(not_root.then_some(NOBODY)),
            has_one_user: image.is_some_and(ImageRoot::has_one_user),
        }
    }

    /// Passes the settings to the launchers that `command` starts. A later entry of `variables` replaces
    /// an earlier one. Only programs on the host also inherit the host's variables.
    pub fn configure(&self, command: &mut Command, variables: impl IntoIterator<Item = (String, String)>) {
        let survives_shell = |name: &str| {
            !name.starts_with(|letter: char| letter.is_ascii_digit())
                && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
        };
        let is_removed = |name: &OsStr| command.get_envs().any(|entry| entry == (name, None));
        let inherited: Vec<_> = std::env::vars_os()
            .filter(|(name, _)| self.root.is_none() && !name.to_str().is_some_and(survives_shell) && !is_removed(name))
            .collect();
        let all = inherited.into_iter().chain(variables.into_iter().map(|(name, value)| (name.into(), value.into())));

        for (index, (name, value)) in all.enumerate() {
            command.envs(carrier_variables(index).into_iter().zip([name, value]));
        }
        command.env(SETTINGS_VARIABLE, serde_json::to_string(self).expect("the paths were built from strings"));
    }

    /// Joins the user namespace of the node's init, so that the node's processes can inspect each other.
    /// Returns false outside a node, where process 1 has no other user namespace.
    fn join_user_of_init(&self) -> bool {
        let namespace = self.root.as_ref().and_then(|(root, _)| File::open(root.join("proc/1/ns/user")).ok());
        namespace.is_some_and(|namespace| setns(namespace, CloneFlags::CLONE_NEWUSER).is_ok())
    }

    /// Replaces this process with a program.
    fn execute(&self, program: &OsStr, arguments: &[OsString]) -> io::Result<Infallible> {
        skip_earlier_process_ids();
        if let Some(user) = self.user
            && !self.join_user_of_init()
        {
            become_user(user).map_err(context("cannot create a user namespace"))?;
        }
        if let Some((root, directory)) = &self.root {
            chroot(root).map_err(context("cannot enter the image"))?;
            std::env::set_current_dir(directory).map_err(context(directory.display()))?;
            if self.has_one_user {
                skip_calls_for_other_users(self.user.is_none());
            }
        }

        let is_internal =
            |name: &OsStr| name == STATUS_VARIABLE || name.to_string_lossy().starts_with(SETTINGS_VARIABLE);
        let inherited = std::env::vars_os().filter(|(name, _)| self.root.is_none() && !is_internal(name));
        let own = (0..usize::MAX)
            .map(carrier_variables)
            .map_while(|[name, value]| std::env::var_os(name).zip(std::env::var_os(value)));
        Err(Command::new(program).args(arguments).env_clear().envs(inherited).envs(own).exec())
    }
}

/// Returns a line of a start script that runs the shell text `command`. If the command fails, the script
/// ends and the node counts as not launched. `name` is one quoted word that identifies the step.
pub fn step_script(command: &str, name: &str) -> String {
    format!(
        "{command} || {{ printf '{LAUNCH_FAILED}%s failed with exit status %s\\n' {name} \"$?\" \
         >>\"${STATUS_VARIABLE}\"; exit 1; }}\n"
    )
}

/// Does the launcher's work if this process is one, and then does not return.
pub(crate) fn resume() {
    let Ok(settings) = std::env::var(SETTINGS_VARIABLE) else { return };
    let words: Vec<OsString> = std::env::args_os().collect();
    let (Ok(launcher), [_, action, target, arguments @ ..]) = (serde_json::from_str::<Launcher>(&settings), &words[..])
    else {
        return;
    };

    // The status file is unreachable from inside an image, so it is opened first.
    let status_path = if action == Action::Main.word() { std::env::var_os(STATUS_VARIABLE) } else { None };
    let status_file = status_path.and_then(|path| File::options().append(true).open(path).ok());

    let (verb, result) = match action == Action::Sync.word() {
        // The first call may report an old error from an earlier disk fault.
        true => ("sync", File::open(target).and_then(|file| Ok(syncfs(&file).or_else(|_| syncfs(&file))?))),
        false => ("run", launcher.execute(target, arguments).map(|never| match never {})),
    };
    let Err(error) = result else { std::process::exit(0) };

    let message = format!("cannot {verb} `{}`: {error}", target.display());
    let _ = match status_file {
        Some(mut file) => file.write_all(format!("{LAUNCH_FAILED}{message}\n").as_bytes()),
        None => writeln!(io::stderr(), "{message}"),
    };
    std::process::exit(CANNOT_RUN);
}

/// Keeps the children of this process from getting the IDs that they had before a restart. A stale PID file
/// could otherwise name a health check, and the server would refuse to start.
fn skip_earlier_process_ids() {
    // This `/proc` shows the IDs of the sandbox, which grow at least as fast as those of a node's namespace.
    let in_sandbox = fs::read_link("/proc/self").ok().and_then(|link| link.to_str()?.parse::<u32>().ok());
    if let Some(pid) = in_sandbox.filter(|pid| *pid > std::process::id()) {
        // Some kernels lack this setting. IDs then repeat, as they do in Docker.
        let _ = fs::write("/proc/sys/kernel/ns_last_pid", pid.to_string());
    }
}

/// Returns the variables that carry the name and the value of one of the subject's variables.
fn carrier_variables(index: usize) -> [String; 2] {
    ["NAME", "VALUE"].map(|part| format!("{SETTINGS_VARIABLE}_{part}_{index}"))
}
