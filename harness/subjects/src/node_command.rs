//! Builds the process commands for a subject's nodes and helper programs.

use std::ffi::OsString;
use std::process::Command;

use hearsay_plan::Subject;
use hearsay_plan::subject::Place;
use hearsay_sandbox::process::sidecar_script;

/// Builds a command that runs in the subject's working directory.
pub(crate) fn command(subject: &Subject, argv: &[String]) -> Command {
    let mut command = Command::new(&argv[0]);
    command.args(&argv[1..]).env("PATH", search_path());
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

/// Builds the command that starts a node, from the settings of its role. If the node has `prepare` commands or sidecars, a shell runs
/// them and then executes the main program, so that signals reach that program directly.
pub(crate) fn start_command(subject: &Subject, place: &Place<'_>, start: Start) -> Command {
    let (before, main) = match (start, &subject.rejoin) {
        (Start::First, _) => (subject.prepare.as_slice(), subject.first_start.as_ref().unwrap_or(&subject.start)),
        (Start::Wiped, Some(rejoin)) => (rejoin.before.as_slice(), &rejoin.start),
        (Start::Wiped, None) => (subject.prepare.as_slice(), &subject.start),
        (Start::Again, _) => (&[] as &[Vec<String>], &subject.start),
    };
    let main = place.command(main);
    let mut started = if before.is_empty() && subject.beside.is_empty() && !subject.not_root {
        command(subject, &main)
    } else {
        let line = |argv: &[String]| argv.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ");
        let mut script = String::from("set -e\n");
        before.iter().for_each(|argv| script.push_str(&format!("{}\n", line(&place.command(argv)))));
        for sidecar in &subject.beside {
            let arguments = place.command(sidecar);
            script.push_str(&sidecar_script(&line(&arguments), &quoted(&sidecar_name(&arguments))));
        }
        script.push_str(&format!("exec {}\n", line(&main)));
        let shell = ["sh", "-c", &script].map(str::to_owned);
        // A nested user namespace makes the process see itself as `nobody` while it still owns its
        // files.
        let as_nobody = ["unshare", "--user", "--map-user=65534", "--map-group=65534", "--"].map(str::to_owned);
        command(subject, &if subject.not_root { [as_nobody.as_slice(), &shell].concat() } else { shell.to_vec() })
    };
    started.envs(subject.environment.iter().map(|(name, value)| (name, place.fill(value))));
    started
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
}

/// Quotes a string as one shell word.
fn quoted(word: &str) -> String {
    shlex::try_quote(word).map(std::borrow::Cow::into_owned).unwrap_or_default()
}
