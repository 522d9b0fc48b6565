//! What is made in a sandbox asks for a [`Sandbox`], which only [entering](mod@crate::enter) one gives.

use std::fs;
use std::path::Path;

pub(super) const SCRATCH: &str = "/run/hearsay";

/// Proof of being inside a sandbox.
#[derive(Debug)]
pub struct Sandbox {
    _private: (),
}

impl Sandbox {
    /// For the steps of entering that know they are inside.
    pub(super) fn inside() -> Sandbox {
        Sandbox { _private: () }
    }

    /// A directory in memory that ends with the sandbox: configurations, keys, node disks where memory will do.
    pub fn scratch(&self) -> &Path {
        Path::new(SCRATCH)
    }

    /// Whether what is written there is gone with the sandbox. `false` for what does not exist.
    pub fn forgets(&self, path: &Path) -> bool {
        let device = |path: &Path| fs::metadata(path).map(|metadata| std::os::unix::fs::MetadataExt::dev(&metadata));
        matches!((device(path), device(self.scratch())), (Ok(path), Ok(scratch)) if path == scratch)
    }
}
