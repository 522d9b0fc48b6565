//! Builds the process commands for a subject's nodes and helper programs.

use std::ffi::{OsStr, OsString};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use hearsay_plan::Subject;
use hearsay_plan::subject::Place;
use hearsay_sandbox::image::{Image, ImageRoot};
use hearsay_sandbox::launcher::{Action, Launcher, step_script};
use hearsay_sandbox::process::sidecar_script;

use crate::inherited::hidden_variables;

/// The final arguments with which an image's default command only prints a text and exits.
const INFORMATIONAL: [&str; 8] = ["--help", "-help", "-h", "help", "--version", "-version", "-V", "version"];

/// Builds a command that runs in the subject's working directory.
pub(crate) fn command(subject: &Subject, argv: &[String]) -> Command {
    command_with_path(subject, argv, &search_path())
}

fn command_with_path(subject: &Subject, argv: &[String], path: &OsStr) -> Command {
    // The standard library forks if it must search another `PATH` than that of this process. A fork takes long and
    // stops the clients, because this process holds the nodes' disks in memory.
    let found = if argv[0].contains('/') { None } else { find_program(subject, &argv[0], path) };
    let mut command = Command::new(found.unwrap_or_else(|| PathBuf::from(&argv[0])));
    command.arg0(&argv[0]);
    for name in hidden_variables(subject) {
        command.env_remove(name);
    }
    // The marker would make a `hearsay` command believe that it is a stage of this run.
    command.args(&argv[1..]).env("PATH", path).env_remove(hearsay_sandbox::enter::MARKER);
    if !subject.folder.as_os_str().is_empty() {
        command.current_dir(&subject.folder);
    }
    command
}

/// Returns the executable file that a name selects in the subject's working directory, if `PATH` has the value `path`.
pub(crate) fn find_program(subject: &Subject, name: &str, path: &OsStr) -> Option<PathBuf> {
    let directory = std::path::absolute(subject.folder.join(".")).ok()?;
    which::which_in(name, Some(path), directory).ok()
}

/// Returns `PATH`, extended by the directories of servers that an ordinary user's `PATH` omits.
pub(crate) fn search_path() -> OsString {
    let mut path = std::env::var_os("PATH").unwrap_or_default();
    path.push(":/usr/local/sbin:/usr/sbin:/sbin");
    // Debian installs each PostgreSQL version in its own directory and does not link to the
    // servers.
    for version in std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten() {
        path.push(":");
        path.push(version.path().join("bin"));
    }
    path
}

/// Builds the command that starts a node, from the settings of its role. If the node needs preparation
/// or has sidecars, the host's shell runs them and then executes the main program, so that signals
/// reach that program directly. The file `preparing` exists until the preparation is complete.
pub(crate) fn start_command(
    subject: &Subject,
    image: Option<&ImageRoot>,
    place: &Place<'_>,
    start: Start,
    preparing: &Path,
) -> Command {
    let main = match (start, &subject.first_start, &subject.rejoin) {
        (Start::First, Some(first_start), _) => first_start,
        (Start::Wiped, _, Some(rejoin)) => &rejoin.start,
        _ => &subject.start,
    };
    let main = main_arguments(image.map(ImageRoot::image), place.command(main));

    let mut steps = preparation(subject, image, place, start);
    if steps.is_empty() && subject.beside.is_empty() {
        return launch(subject, image, place, Action::Main, &main);
    }
    if !steps.is_empty() {
        // In production, these files have reached the disk long before the first power cut.
        steps.push(("syncing the prepared files".to_owned(), Action::Sync.command_line(&[place.data.to_owned()])));
        // Without the file, an interrupted preparation is merely not repeated.
        let _ = std::fs::write(preparing, "");
        let removal = vec![host_program("rm"), "-f".to_owned(), preparing.display().to_string()];
        steps.push(("completing the preparation".to_owned(), removal));
    }

    let line = |argv: &[String]| argv.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ");
    let mut script: String = steps.iter().map(|(name, argv)| step_script(&line(argv), &quoted(name))).collect();
    for sidecar in &subject.beside {
        let arguments = place.command(sidecar);
        script
            .push_str(&sidecar_script(&line(&Action::Run.command_line(&arguments)), &quoted(&short_name(&arguments))));
    }
    script.push_str(&format!("exec {}\n", line(&Action::Main.command_line(&main))));
    with_launcher(subject, image, place, &[host_program("sh"), "-c".to_owned(), script])
}

/// Returns the commands that precede a node's main program, each after its name in error messages.
fn preparation(
    subject: &Subject,
    image: Option<&ImageRoot>,
    place: &Place<'_>,
    start: Start,
) -> Vec<(String, Vec<String>)> {
    let (key, commands) = match (start, &subject.rejoin, &subject.upgrade) {
        (Start::Wiped, Some(rejoin), _) => ("rejoin.before", &rejoin.before),
        (Start::First | Start::Wiped, ..) => ("prepare", &subject.prepare),
        (Start::Upgraded, _, Some(upgrade)) => ("upgrade.before", &upgrade.before),
        (Start::Again | Start::Upgraded, ..) => return Vec::new(),
    };

    // As in Docker, a new volume starts with the files that it covers.
    let contents = image.and_then(ImageRoot::volume_contents).map(|from| ("data_mount", (from, Path::new(place.data))));
    let volumes = image.into_iter().flat_map(ImageRoot::volume_copies).map(|copy| ("volumes", copy));
    let copies = volumes.chain(contents).filter(|_| start != Start::Upgraded).map(|(key, (from, to))| {
        let argv = vec![host_program("cp"), "-a".to_owned(), format!("{}/.", from.display()), to.display().to_string()];
        (format!("copying the image's files in `{key}` to the disk"), argv)
    });

    let commands = (1..).zip(commands).map(|(number, command)| {
        let argv = place.command(command);
        (format!("command {number} of `{key}` (`{}`)", short_name(&argv[..1])), Action::Run.command_line(&argv))
    });
    copies.chain(commands).collect()
}

/// Completes a start command that is empty or begins with an option with the image's own command.
pub(crate) fn main_arguments(image: Option<&Image>, start: Vec<String>) -> Vec<String> {
    let image = if start.first().is_none_or(|word| word.starts_with('-')) { image } else { None };
    let default = match image.map_or(&[][..], Image::command) {
        // Such a Cmd exists to be replaced. Existing subjects rely on any other Cmd being kept.
        [rest @ .., last] if INFORMATIONAL.contains(&last.as_str()) => {
            if start.is_empty() {
                &[]
            } else {
                rest
            }
        }
        all => all,
    };
    [default, &start].concat()
}

/// Builds a command that runs as the node's user and in its image. The placeholders in `argv` must
/// already be filled in.
pub(crate) fn node_command(
    subject: &Subject,
    image: Option<&ImageRoot>,
    place: &Place<'_>,
    argv: &[String],
) -> Command {
    launch(subject, image, place, Action::Run, argv)
}

/// Builds a command for the clients' network that runs in `image`, or else on the host. The
/// placeholders in `argv` must already be filled in.
pub(crate) fn helper_command(
    subject: &Subject,
    image: Option<&ImageRoot>,
    place: &Place<'_>,
    argv: &[String],
) -> Command {
    if image.is_some() { node_command(subject, image, place, argv) } else { with_environment(subject, place, argv) }
}

/// Builds a command that uses the launcher if it needs another user or root directory.
fn launch(subject: &Subject, image: Option<&ImageRoot>, place: &Place<'_>, action: Action, argv: &[String]) -> Command {
    if image.is_some() || subject.not_root {
        with_launcher(subject, image, place, &action.command_line(argv))
    } else {
        with_environment(subject, place, argv)
    }
}

/// Builds a command with the subject's environment, on top of that of the host.
fn with_environment(subject: &Subject, place: &Place<'_>, argv: &[String]) -> Command {
    let path = subject.environment.get("PATH").map_or_else(search_path, |path| place.fill(path).into());
    let mut command = command_with_path(subject, argv, &path);
    command.envs(subject.environment.iter().map(|(name, value)| (name, place.fill(value))));
    command
}

/// Builds a command whose launchers apply the subject's environment, on top of that of the image or the host.
fn with_launcher(subject: &Subject, image: Option<&ImageRoot>, place: &Place<'_>, argv: &[String]) -> Command {
    let of_image = image
        .into_iter()
        .flat_map(|root| [("HOSTNAME", root.host_name())].into_iter().chain(root.image().environment()));
    let of_image = of_image.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let of_subject = subject.environment.iter().map(|(name, value)| (name.clone(), place.fill(value)));

    let mut command = command(subject, argv);
    Launcher::new(image, subject.not_root).configure(&mut command, of_image.chain(of_subject));
    command
}

/// Returns the path of a program of the host, ignoring relative entries of `PATH`.
fn host_program(name: &str) -> String {
    let path = search_path();
    let mut candidates = std::env::split_paths(&path).map(|directory| directory.join(name));
    let found = candidates.find(|path| path.is_absolute() && path.is_file());
    found.map_or_else(|| name.to_owned(), |path| path.display().to_string())
}

/// Returns the beginning of a command as a single line, which identifies it in reports.
fn short_name(arguments: &[String]) -> String {
    const CHARACTERS_MAX: usize = 80;
    // Redaction comes first, because cutting the line could split a secret.
    let line = hearsay_plan::subject::Secret::redact_all(&arguments.join(" "));
    let line = line.split_whitespace().collect::<Vec<_>>().join(" ");
    match line.char_indices().nth(CHARACTERS_MAX) {
        Some((end, _)) => format!("{} ...", &line[..end]),
        None => line,
    }
}

/// The circumstances of a node's start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Start {
    /// The first start.
    First,
    /// A restart with the node's existing data.
    Again,
    /// A restart with an empty disk.
    Wiped,
    /// The first start of the upgraded version.
    Upgraded,
}

/// Quotes a string as one shell word.
fn quoted(word: &str) -> String {
    shlex::try_quote(word).map(std::borrow::Cow::into_owned).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_program_is_found_in_the_given_path_and_keeps_its_name() {
        let folder = tempfile::tempdir().unwrap();
        for directory in ["data", "bin"] {
            std::fs::create_dir(folder.path().join(directory)).unwrap();
        }
        std::fs::write(folder.path().join("data/server"), "").unwrap();
        symlink("/bin/sh", folder.path().join("bin/server")).unwrap();
        let mut subject = hearsay_plan::subject::load("etcd", folder.path()).unwrap();
        subject.folder = folder.path().to_owned();

        let argv = ["server", "-c", "echo $0 $PATH"].map(str::to_owned);
        let mut command = command_with_path(&subject, &argv, "data:bin".as_ref());
        assert_eq!(command.get_program(), folder.path().join("bin/server"));
        assert_eq!(command.output().unwrap().stdout, b"server data:bin\n");
    }
}
