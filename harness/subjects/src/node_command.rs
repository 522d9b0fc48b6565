//! Builds the process commands for a subject's nodes and helper programs.

use std::ffi::OsString;
use std::process::Command;

use hearsay_plan::Subject;
use hearsay_plan::subject::Place;
use hearsay_sandbox::image::{Image, ImageRoot};
use hearsay_sandbox::process::sidecar_script;

/// Builds a command that runs in the subject's working directory.
pub(crate) fn command(subject: &Subject, argv: &[String]) -> Command {
    let mut command = Command::new(&argv[0]);
    // The marker would make a `hearsay` command believe that it is a stage of this run.
    command.args(&argv[1..]).env("PATH", search_path()).env_remove(hearsay_sandbox::enter::MARKER);
    if !subject.folder.as_os_str().is_empty() {
        command.current_dir(&subject.folder);
    }
    command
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

/// Builds the command that starts a node, from the settings of its role. If the node has `prepare`
/// commands or sidecars, a shell runs them and then executes the main program, so that signals
/// reach that program directly.
pub(crate) fn start_command(subject: &Subject, image: Option<&ImageRoot>, place: &Place<'_>, start: Start) -> Command {
    let (before, main) = match (start, &subject.rejoin) {
        (Start::First, _) => (subject.prepare.as_slice(), subject.first_start.as_ref().unwrap_or(&subject.start)),
        (Start::Wiped, Some(rejoin)) => (rejoin.before.as_slice(), &rejoin.start),
        (Start::Wiped, None) => (subject.prepare.as_slice(), &subject.start),
        (Start::Again, _) => (&[] as &[Vec<String>], &subject.start),
        (Start::Upgraded, _) => (subject.upgrade.as_ref().map_or(&[][..], |upgrade| &upgrade.before), &subject.start),
    };
    let main = main_arguments(image.map(ImageRoot::image), place.command(main));
    if before.is_empty() && subject.beside.is_empty() {
        return node_command(subject, image, place, &main);
    }
    // The shell is the host's, so each of its commands enters the image separately.
    let launcher = image.map(|image| image_launcher(subject, image)).unwrap_or_default();
    let line = |argv: &[String]| launcher.iter().chain(argv).map(|word| quoted(word)).collect::<Vec<_>>().join(" ");
    let mut script = String::from("set -e\n");
    before.iter().for_each(|argv| script.push_str(&format!("{}\n", line(&place.command(argv)))));
    for sidecar in &subject.beside {
        let arguments = place.command(sidecar);
        script.push_str(&sidecar_script(&line(&arguments), &quoted(&sidecar_name(&arguments))));
    }
    script.push_str(&format!("exec {}\n", line(&main)));
    match image {
        Some(_) => with_environment(subject, image, place, &[host_program("sh"), "-c".to_owned(), script]),
        None => node_command(subject, None, place, &["sh".to_owned(), "-c".to_owned(), script]),
    }
}

/// Completes a start command that is empty or begins with an option with the image's own command.
pub(crate) fn main_arguments(image: Option<&Image>, start: Vec<String>) -> Vec<String> {
    let image = image.filter(|_| start.first().is_none_or(|word| word.starts_with('-')));
    [image.map_or(&[][..], Image::command), &start].concat()
}

/// Builds a command that runs as the node's user and in its image. The placeholders in `argv` must
/// already be filled in.
pub(crate) fn node_command(
    subject: &Subject,
    image: Option<&ImageRoot>,
    place: &Place<'_>,
    argv: &[String],
) -> Command {
    let launcher = match image {
        Some(image) => image_launcher(subject, image),
        // A nested user namespace makes the process see itself as `nobody` while it still owns its
        // files.
        None if subject.not_root => {
            let options = ["--user", "--map-user=65534", "--map-group=65534", "--"].map(str::to_owned);
            [host_program("unshare")].into_iter().chain(options).collect()
        }
        None => Vec::new(),
    };
    with_environment(subject, image, place, &[&launcher, argv].concat())
}

/// Builds a command for the clients' network that runs in `image`, or else on the host. The
/// placeholders in `argv` must already be filled in.
pub(crate) fn helper_command(
    subject: &Subject,
    image: Option<&ImageRoot>,
    place: &Place<'_>,
    argv: &[String],
) -> Command {
    if image.is_some() {
        node_command(subject, image, place, argv)
    } else {
        with_environment(subject, None, place, argv)
    }
}

/// Builds a command with the subject's environment, on top of that of the image or the host.
fn with_environment(subject: &Subject, image: Option<&ImageRoot>, place: &Place<'_>, argv: &[String]) -> Command {
    let mut command = command(subject, argv);
    if let Some(root) = image {
        command.env_clear().env("HOSTNAME", root.host_name()).envs(root.image().environment());
    }
    command.envs(subject.environment.iter().map(|(name, value)| (name, place.fill(value))));
    command
}

/// Returns the words that make the command after them run in an image.
fn image_launcher(subject: &Subject, image: &ImageRoot) -> Vec<String> {
    [host_program("unshare")].into_iter().chain(image.unshare_options(subject.not_root)).collect()
}

/// Returns the path of a program of the host, which the `PATH` of an image or a subject may omit.
fn host_program(name: &str) -> String {
    let path = search_path();
    let mut candidates = std::env::split_paths(&path).map(|directory| directory.join(name));
    let found = candidates.find(|path| path.is_absolute() && path.is_file());
    found.map_or_else(|| name.to_owned(), |path| path.display().to_string())
}

/// Returns the beginning of a sidecar's command as a single line, which identifies it in reports.
fn sidecar_name(arguments: &[String]) -> String {
    const CHARACTERS_MAX: usize = 80;
    let line = arguments.iter().flat_map(|argument| argument.split_whitespace()).collect::<Vec<_>>().join(" ");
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
