//! Chooses the user of an image's processes.
//!
//! Without privileges, a sandbox has only one user, so a process cannot leave root. If an entry point would
//! do so, the node starts as the user whom the script names. That user owns all files, so the steps that
//! the script meant for root still work.

use std::fs;
use std::io;
use std::path::Path;

use hearsay_plan::Subject;
use nix::sched::{CloneFlags, unshare};
use nix::unistd::{Gid, Uid};

use super::{Image, User};

/// The programs that take a user and a command.
const SWITCHING_PROGRAMS: [&str; 2] = ["gosu", "su-exec"];
/// The options with which `setpriv` and `chroot` take a user.
const SWITCHING_OPTIONS: [&str; 2] = ["--reuid", "--userspec"];
/// Replaces a switching program, which would fail for any other user.
pub(super) const SWITCH_SCRIPT: &str = "#!/bin/sh\nshift\nexec \"$@\"\n";
const TEXT_BYTES_MAX: u64 = 1 << 20;
/// The number of words of a command that may name the script, as in `tini -g -- entry.sh`.
const SCRIPT_WORDS: usize = 4;

impl Image {
    /// Sets the user from `USER` or `USER:GROUP`. Each part is a name or a number.
    pub(super) fn set_user(&mut self, text: &str) -> Result<(), String> {
        let (user, group) = text.split_once(':').map_or((text, None), |(user, group)| (user, Some(group)));
        let number = |text: &str| if text == "root" { Some(0) } else { text.parse::<u32>().ok() };
        let id = |file: &str, name: &str| {
            number(name).or_else(|| number(&self.field(file, name, 2)?)).ok_or_else(|| {
                format!(
                    "the image has no `{name}` in {file}\nhelp: set `user` to a name from that file, or to a number"
                )
            })
        };

        let uid = id("/etc/passwd", user)?;
        let gid = match group {
            Some(group) => id("/etc/group", group)?,
            None => self.field("/etc/passwd", user, 3).and_then(|gid| number(&gid)).unwrap_or(0),
        };

        // umoci has set HOME for the image's own user, unless the image sets it.
        let home = |uid: u32| self.field("/etc/passwd", &uid.to_string(), 5).unwrap_or_else(|| "/".to_owned());
        if self.environment().get("HOME").is_none_or(|old| *old == home(self.process.user.uid)) {
            self.process.env.push(format!("HOME={}", home(uid)));
        }
        self.process.user = User { uid, gid };

        let programs = SWITCHING_PROGRAMS.iter().filter_map(|name| self.find_program(name, None));
        self.switching_programs = if uid == 0 { Vec::new() } else { programs.collect() };
        Ok(())
    }

    /// Sets the user to whom the node's start script would switch, if there is one.
    pub(super) fn adopt_user_of_script(&mut self, subject: &Subject) {
        let is_complete = subject.start.first().is_some_and(|word| !word.starts_with('-'));
        let words = if is_complete { &subject.start } else { self.command() }.iter().take(SCRIPT_WORDS);
        let texts = words.filter_map(|word| self.read(&self.find_program(word, None).unwrap_or_else(|| word.into())));
        let scripts: Vec<String> = texts.filter(|text| text.starts_with("#!")).collect();

        for user in scripts.iter().flat_map(|script| switched_users(script)) {
            if self.set_user(user).is_ok() && self.process.user.uid != 0 {
                self.adopted_user = Some(user.to_owned());
                return;
            }
        }
    }

    /// Returns a field of the entry with this name or number in `/etc/passwd` or `/etc/group`.
    fn field(&self, file: &str, key: &str, index: usize) -> Option<String> {
        let text = self.read(Path::new(file))?;
        let entry = text.lines().find(|line| [0, 2].iter().any(|at| line.split(':').nth(*at) == Some(key)))?;
        entry.split(':').nth(index).map(str::to_owned)
    }

    fn read(&self, path: &Path) -> Option<String> {
        let path = self.locate(path).ok()?;
        fs::metadata(&path).ok().filter(|found| found.is_file() && found.len() <= TEXT_BYTES_MAX)?;
        fs::read_to_string(path).ok()
    }
}

/// Enters a nested user namespace, in which this process has other IDs and still owns its files.
pub(crate) fn become_user(user: (u32, u32)) -> io::Result<()> {
    let (uid, gid) = user;
    let outer_uid = Uid::effective();
    let outer_gid = Gid::effective();
    unshare(CloneFlags::CLONE_NEWUSER)?;

    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{uid} {outer_uid} 1"))?;
    fs::write("/proc/self/gid_map", format!("{gid} {outer_gid} 1"))
}

/// Returns the words of a shell script that may name a user to whom it switches.
fn switched_users(script: &str) -> Vec<&str> {
    let code = script.lines().filter(|line| !line.trim_start().starts_with('#'));
    let words = code.flat_map(|line| line.split([' ', '\t', '=', '"', '\'', '\\']));
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();

    let switches = |word: &str| {
        SWITCHING_OPTIONS.contains(&word) || SWITCHING_PROGRAMS.contains(&word.rsplit('/').next().unwrap_or(word))
    };
    words.windows(2).filter(|pair| switches(pair[0])).map(|pair| pair[1]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_ways_to_leave_root_are_recognized() {
        let script = "# gosu nobody\nexec gosu postgres \"$0\"\n/sbin/su-exec 'app:app' run\n\
                      exec setpriv \\\n --reuid=redis --regid redis\nchroot --userspec=1000:0 /";
        assert_eq!(switched_users(script), ["postgres", "app:app", "redis", "1000:0"]);
    }
}
