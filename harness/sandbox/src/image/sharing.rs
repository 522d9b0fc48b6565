//! Creates the volumes and mounts that several nodes share.
//!
//! They are in the sandbox's memory, like a file server that never fails. They cannot be on one node's
//! disk, because a power cut of that node would disconnect the others.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use hearsay_plan::Subject;
use hearsay_plan::subject::Role;

use super::ImageRoot;
use super::paths::resolve;
use crate::inside::Sandbox;
use crate::mounts::context;

/// The directory of the volumes, in the scratch space or on a disk.
const VOLUMES: &str = "shared_volumes";
const MOUNTS: &str = "shared_mounts";

impl ImageRoot {
    /// Adds the `shared_volumes` and `shared_mounts` of one of the subject's roles, and creates those that do
    /// not exist yet. A volume that only this node uses is stored on its `disk`.
    ///
    /// # Errors
    /// Returns an error if a copy or a mount fails.
    pub fn share_with_nodes(
        &mut self,
        sandbox: &Sandbox,
        subject: &Subject,
        role: &Role,
        disk: &Path,
    ) -> io::Result<()> {
        for (target, volume) in &role.shared_volumes {
            if subject.is_shared_between_nodes(volume) {
                let directory = resolve(&sandbox.scratch().join(VOLUMES), Path::new(volume))?;
                self.fill_volume(&directory, target)
                    .map_err(context(format!("cannot create the volume `{volume}`")))?;
                self.share(directory, target);
                self.keeps_owners = true;
            } else {
                self.volumes.push((disk.join(VOLUMES).join(volume), target.into()));
            }
        }

        for target in &role.shared_mounts {
            let Some(source) = self.image.mounts.remove(Path::new(target)) else { continue };
            let view = self.shared_view(&sandbox.scratch().join(MOUNTS), subject, &source)?;
            self.share(view, target);
            self.keeps_owners = true;
        }
        Ok(())
    }

    /// As in Docker, an empty volume gets the image's files that it covers.
    fn fill_volume(&self, directory: &Path, target: &str) -> io::Result<()> {
        fs::create_dir_all(directory)?;
        let original = resolve(&self.image.rootfs, Path::new(target))?;
        if !original.is_dir()
            || self.image.no_copy.contains(Path::new(target))
            || fs::read_dir(directory)?.next().is_some()
        {
            return Ok(());
        }

        let copy = Command::new("cp").arg("-a").arg(original.join(".")).arg(directory).output()?;
        if copy.status.success() { Ok(()) } else { Err(io::Error::other(String::from_utf8_lossy(&copy.stderr).trim())) }
    }

    /// Returns the location of the host's `source` in the view of the outermost shared mount that contains it.
    fn shared_view(&self, views: &Path, subject: &Subject, source: &Path) -> io::Result<PathBuf> {
        let roles = subject.roles.iter().map(|(_, role)| role);
        let sources = roles.flat_map(|role| role.shared_mounts.iter().filter_map(|target| role.mounts.get(target)));
        let sources = sources.filter_map(|other| subject.folder.join(other).canonicalize().ok());
        let outermost = sources.filter(|other| source.starts_with(other)).min().unwrap_or_else(|| source.to_owned());

        let view = views.join(blake3::hash(outermost.as_os_str().as_encoded_bytes()).to_string());
        if !view.exists() {
            fs::create_dir_all(views)?;
            self.stage_mount(&outermost, &view)?;
        }
        Ok(view.iter().chain(source.iter().skip(outermost.iter().count())).collect())
    }
}
