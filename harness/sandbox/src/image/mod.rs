//! Runs programs from OCI container images, without a container runtime.
//!
//! ```text
//! reference --skopeo--> OCI layout --umoci--> cache/DIGEST/rootfs --overlay--> a node's root
//! ```
//!
//! [`fetch`] runs outside the sandbox, where the network is reachable, and [`cached`] finds its
//! result from inside. An [`ImageRoot`] mounts the image in a node's mount namespace. The node keeps
//! its network, disk and process group, so every fault applies to it.
//!
//! Invariant: **an unpacked image is never modified.** Writes go to the sandbox's memory.

mod cache;
mod container;
pub(crate) mod paths;
mod reference;
mod root;
mod sharing;
mod users;

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::Deserialize;

pub use cache::{ImageError, cached, fetch, fetch_for};
pub use root::ImageRoot;
pub(crate) use root::NOBODY;
pub(crate) use users::become_user;

/// The file in a bundle that holds the `config` section of the image.
const DECLARED_FILE: &str = "image.json";

/// An unpacked image in the cache.
#[derive(Clone, Debug)]
pub struct Image {
    digest: String,
    rootfs: PathBuf,
    process: Process,
    /// The settings that the image declares, unless the cached copy lacks them.
    declared: Option<container::Declared>,
    /// The directories that are on the node's disk.
    volumes: BTreeSet<PathBuf>,
    /// The host's files and directories, by their paths in the image.
    mounts: BTreeMap<PathBuf, PathBuf>,
    /// The directories that may get files from other nodes.
    shared: BTreeSet<PathBuf>,
    tmpfs: BTreeSet<PathBuf>,
    read_only: BTreeSet<PathBuf>,
    /// The volumes that do not receive the image's files.
    no_copy: BTreeSet<PathBuf>,
    pub(crate) stdin_open: bool,
    /// The name of the user, if it was found in the node's start script.
    pub(crate) adopted_user: Option<String>,
    /// The programs that are replaced with [`users::SWITCH_SCRIPT`].
    switching_programs: Vec<PathBuf>,
}

/// The image's defaults, as umoci writes them into the `config.json` of a runtime bundle.
#[derive(Clone, Debug, Deserialize)]
struct Process {
    /// Entrypoint followed by Cmd.
    #[serde(default)]
    args: Vec<String>,
    #[serde(default)]
    env: Vec<String>,
    cwd: PathBuf,
    user: User,
}

#[derive(Clone, Copy, Debug, Deserialize)]
struct User {
    uid: u32,
    gid: u32,
}

impl Image {
    /// Reads the runtime bundle of the image with this digest.
    fn open(bundle: &Path, digest: &str) -> io::Result<Image> {
        #[derive(Deserialize)]
        struct Config {
            process: Process,
        }
        let Config { process } = serde_json::from_slice(&fs::read(bundle.join("config.json"))?)?;
        Ok(Image {
            digest: digest.to_owned(),
            rootfs: bundle.join("rootfs").canonicalize()?,
            process,
            declared: fs::read(bundle.join(DECLARED_FILE)).ok().and_then(|json| serde_json::from_slice(&json).ok()),
            volumes: BTreeSet::new(),
            mounts: BTreeMap::new(),
            shared: BTreeSet::new(),
            tmpfs: BTreeSet::new(),
            read_only: BTreeSet::new(),
            no_copy: BTreeSet::new(),
            stdin_open: false,
            adopted_user: None,
            switching_programs: Vec::new(),
        })
    }

    /// Returns the digest of the image's OCI manifest, such as `sha256:aed7...`.
    pub fn digest(&self) -> &str {
        &self.digest
    }

    /// Returns the image's Entrypoint followed by its Cmd. The result is empty if it has neither.
    pub fn command(&self) -> &[String] {
        // umoci substitutes a shell, which would exit at once without input.
        if self.process.args == ["sh"] && !self.stdin_open { &[] } else { &self.process.args }
    }

    /// Returns the image's environment variables.
    pub fn environment(&self) -> BTreeMap<&str, &str> {
        self.process.env.iter().filter_map(|entry| entry.split_once('=')).collect()
    }

    /// Returns whether the image contains a program. `search_path` replaces the image's `PATH`.
    pub fn has_program(&self, program: &str, search_path: Option<&str>) -> bool {
        // Another node may still create the program.
        let is_shared =
            |path: &PathBuf| self.shared.iter().any(|shared| self.process.cwd.join(path).starts_with(shared));
        self.find_program(program, search_path).is_some()
            || self.program_paths(program, search_path).iter().any(is_shared)
    }

    /// Returns the path of a program in the image.
    fn find_program(&self, program: &str, search_path: Option<&str>) -> Option<PathBuf> {
        let is_executable = |path: &PathBuf| {
            let found = self.locate(path).and_then(fs::metadata);
            found.is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o111 != 0)
        };
        self.program_paths(program, search_path).into_iter().find(is_executable)
    }

    /// Returns the paths in the image at which a program is searched for.
    fn program_paths(&self, program: &str, search_path: Option<&str>) -> Vec<PathBuf> {
        if program.contains('/') {
            return vec![program.into()];
        }
        let search_path = search_path.or(self.environment().get("PATH").copied()).unwrap_or_default();
        std::env::split_paths(search_path).map(|directory| directory.join(program)).collect()
    }

    /// Returns the host's file that a node sees at `path` before it has changed anything.
    fn locate(&self, path: &Path) -> io::Result<PathBuf> {
        let found = paths::resolve(&self.rootfs, &self.process.cwd.join(path))?;
        let mounted = self.mounts.iter().rev().find_map(|(target, source)| {
            let rest = found.strip_prefix(paths::resolve(&self.rootfs, target).ok()?).ok()?;
            Some(source.iter().chain(rest).collect())
        });
        Ok(mounted.unwrap_or(found))
    }
}
