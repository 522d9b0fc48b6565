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
pub(crate) mod paths;
mod reference;
mod root;

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use serde::Deserialize;

pub use cache::{ImageError, cached, fetch};
pub use root::ImageRoot;
pub(crate) use root::NOBODY;

/// An unpacked image in the cache.
#[derive(Clone, Debug)]
pub struct Image {
    digest: String,
    rootfs: PathBuf,
    process: Process,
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
        Ok(Image { digest: digest.to_owned(), rootfs: bundle.join("rootfs").canonicalize()?, process })
    }

    /// Returns the digest of the image's OCI manifest, such as `sha256:aed7...`.
    pub fn digest(&self) -> &str {
        &self.digest
    }

    /// Returns the image's Entrypoint followed by its Cmd. The result is empty if it has neither.
    pub fn command(&self) -> &[String] {
        // umoci substitutes a shell, which would exit at once without input.
        if self.process.args == ["sh"] { &[] } else { &self.process.args }
    }

    /// Returns the image's environment variables.
    pub fn environment(&self) -> BTreeMap<&str, &str> {
        self.process.env.iter().filter_map(|entry| entry.split_once('=')).collect()
    }

    /// Returns whether the image contains a program. `search_path` replaces the image's `PATH`.
    pub fn has_program(&self, program: &str, search_path: Option<&str>) -> bool {
        let is_executable = |path: PathBuf| {
            let found = paths::resolve(&self.rootfs, &self.process.cwd.join(path)).and_then(fs::metadata);
            found.is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o111 != 0)
        };
        if program.contains('/') {
            return is_executable(program.into());
        }
        let search_path = search_path.or(self.environment().get("PATH").copied()).unwrap_or_default();
        std::env::split_paths(search_path).any(|directory| is_executable(directory.join(program)))
    }
}
