//! Applies a role's keys to an image, with the meanings that they have in Docker.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Component, Path, PathBuf};

use hearsay_plan::Subject;
use hearsay_plan::subject::{IN_FILES, Role, StopSignal};
use serde::Deserialize;

use super::{Image, NOBODY, User};

/// The settings of an image that a runtime bundle does not preserve.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Declared {
    entrypoint: Option<Vec<String>>,
    volumes: Option<BTreeMap<PathBuf, serde_json::Value>>,
    stop_signal: Option<String>,
}

/// The reason why an image cannot run with a role's settings.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ContainerError(String);

impl Image {
    /// Returns the image as the nodes with these settings run it, and completes `start` and `stop_signal`
    /// in `subject`. If the role has `command` or `volumes`, call [`fetch_for`](super::fetch_for) first.
    ///
    /// # Errors
    /// Returns a message with a suggested fix if a mounted file or the user does not exist.
    pub fn configured(mut self, subject: &mut Subject, role: Option<&Role>) -> Result<Image, ContainerError> {
        if let Some(role) = role {
            self.apply_role(subject, role).map_err(ContainerError)?;
        }

        match role.and_then(|role| role.user.as_ref()) {
            Some(user) => self.set_user(user).map_err(ContainerError)?,
            None if self.process.user.uid != 0 => {}
            None if subject.not_root => self.process.user = User { uid: NOBODY.0, gid: NOBODY.1 },
            None => self.adopt_user_of_script(subject),
        }
        Ok(self)
    }

    fn apply_role(&mut self, subject: &mut Subject, role: &Role) -> Result<(), String> {
        let declared = self.declared.clone().unwrap_or_default();
        if let Some(directory) = &role.working_dir {
            self.process.cwd = directory.into();
        }
        // The entries of `files` exist only during a run, which shares them with the node.
        for (target, source) in role.mounts.iter().filter(|(_, source)| !source.starts_with(IN_FILES)) {
            self.mounts.insert(target.into(), mount_source(&subject.folder.join(source))?);
        }
        self.shared = role.shared_volumes.keys().chain(&role.shared_mounts).map(PathBuf::from).collect();
        self.tmpfs = role.tmpfs.iter().map(PathBuf::from).collect();
        self.no_copy = role.no_copy.iter().map(PathBuf::from).collect();
        self.read_only = role.read_only.iter().map(PathBuf::from).collect();
        self.stdin_open = role.stdin_open;

        // An upgrade may have its own `start`.
        if subject.start.is_empty() && (role.entrypoint.is_some() || role.command.is_some()) {
            let entrypoint = role.entrypoint.clone().or(declared.entrypoint).filter(|words| words != &[""]);
            subject.start = entrypoint.into_iter().chain(role.command.clone()).flatten().collect();
            self.process.args.clear();
        }

        let Some(volumes) = &role.volumes else { return Ok(()) };
        let of_image = declared.volumes.unwrap_or_default().into_keys().map(|path| Path::new("/").join(path));
        self.volumes = volumes.iter().map(PathBuf::from).chain(of_image).collect();
        self.volumes.retain(|path| {
            !(self.mounts.contains_key(path) || self.shared.contains(path) || self.tmpfs.contains(path))
        });
        let is_invalid =
            |path: &&PathBuf| path.parent().is_none() || path.components().any(|it| it == Component::ParentDir);
        if let Some(path) = self.volumes.iter().find(is_invalid) {
            return Err(format!(
                "the image declares the invalid volume {path:?}\nhelp: use `data_mount` instead of `volumes`"
            ));
        }

        subject.stop_signal = subject.stop_signal.or(match declared.stop_signal.as_deref() {
            Some("SIGINT" | "INT" | "2") => Some(StopSignal::Interrupt),
            Some("SIGQUIT" | "QUIT" | "3") => Some(StopSignal::Quit),
            _ => None,
        });
        Ok(())
    }
}

fn mount_source(path: &Path) -> Result<PathBuf, String> {
    let reason = match fs::canonicalize(path) {
        Ok(found) if found.is_file() || found.is_dir() => return Ok(found),
        Ok(_) => "it is neither a regular file nor a directory".to_owned(),
        Err(error) => error.to_string(),
    };
    Err(format!(
        "cannot use {} in `mounts`: {reason}\nhelp: name a file or a directory, relative to the subject's directory; \
         use `volumes` for a node's data",
        path.display()
    ))
}
