//! From a subject's commands to processes.

use std::ffi::OsString;
use std::process::Command;

use hearsay_plan::Subject;
use hearsay_plan::subject::Place;
use hearsay_sandbox::process::sidecar_script;

/// A command of a subject, run where its file lies.
pub(crate) fn command(subject: &Subject, words: &[String]) -> Command {
    let mut command = Command::new(&words[0]);
    command.args(&words[1..]).env("PATH", search_path());
    if !subject.folder.as_os_str().is_empty() {
        command.current_dir(&subject.folder);
    }
    command
}

/// Where programs are looked for. Servers lie in folders that an ordinary user does not search.
pub(crate) fn search_path() -> OsString {
    let mut path = std::env::var_os("PATH").unwrap_or_default();
    path.push(":/usr/local/sbin:/usr/sbin:/sbin");
    // Debian has several versions side by side, and links to none of their servers.
    for version in std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten() {
        path.push(":");
        path.push(version.path().join("bin"));
    }
    path
}

/// The command that starts a node. Where there is more to do than one process, a shell does it one after the other and becomes the
/// node's process itself, so that signals meet the node.
pub(crate) fn start_command(subject: &Subject, place: &Place<'_>, start: Start) -> Command {
    let (before, main) = match (start, &subject.rejoin) {
        (Start::First, _) => (subject.prepare.as_slice(), &subject.start),
        (Start::Wiped, Some(rejoin)) => (rejoin.before.as_slice(), &rejoin.start),
        (Start::Wiped, None) => (subject.prepare.as_slice(), &subject.start),
        (Start::Again, _) => (&[] as &[Vec<String>], &subject.start),
    };
    let main = place.command(main);
    let mut started = if before.is_empty() && subject.beside.is_empty() && !subject.not_root {
        command(subject, &main)
    } else {
        let line = |words: &[String]| words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ");
        let mut script = String::from("set -e\n");
        before.iter().for_each(|words| script.push_str(&format!("{}\n", line(&place.command(words)))));
        for sidecar in &subject.beside {
            let arguments = place.command(sidecar);
            script.push_str(&sidecar_script(&line(&arguments), &quoted(&sidecar_name(&arguments))));
        }
        script.push_str(&format!("exec {}\n", line(&main)));
        let shell = ["sh", "-c", &script].map(str::to_owned);
        // Of the same user for the files, and of another one for whoever asks who it is: `nobody`, whom every system knows.
        let other = ["unshare", "--user", "--map-user=65534", "--map-group=65534", "--"].map(str::to_owned);
        command(subject, &if subject.not_root { [other.as_slice(), &shell].concat() } else { shell.to_vec() })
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

/// Which start of a node it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Start {
    /// The first.
    First,
    /// One with the disk that it had.
    Again,
    /// One with an empty disk, though it had run before.
    Wiped,
}

/// As a shell reads it for one word.
fn quoted(word: &str) -> String {
    shlex::try_quote(word).map(std::borrow::Cow::into_owned).unwrap_or_default()
}
