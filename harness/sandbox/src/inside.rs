//! Defines [`Sandbox`], a token that only [entering](mod@crate::enter) a sandbox provides.
//! Functions that must not run on the host take it as an argument.

use std::fs;
use std::path::Path;

pub(super) const SCRATCH: &str = "/run/hearsay";

/// The environment variable that tells a re-executed program its step. Nodes do not inherit it.
pub const MARKER: &str = "HEARSAY_SANDBOX";

/// Proof that the process is inside a sandbox.
#[derive(Debug)]
pub struct Sandbox {
    _private: (),
}

impl Sandbox {
    /// Creates the token. The caller must know that it is inside a sandbox.
    pub(super) fn inside() -> Sandbox {
        Sandbox { _private: () }
    }

    /// Returns an in-memory directory that disappears with the sandbox. It holds configuration
    /// files, keys and the mount points of disks.
    pub fn scratch(&self) -> &Path {
        Path::new(SCRATCH)
    }

    /// Returns true if files written to `path` disappear with the sandbox. Returns false if `path`
    /// does not exist.
    pub fn is_ephemeral(&self, path: &Path) -> bool {
        let device = |path: &Path| fs::metadata(path).map(|metadata| std::os::unix::fs::MetadataExt::dev(&metadata));
        matches!((device(path), device(self.scratch())), (Ok(path), Ok(scratch)) if path == scratch)
    }
}
