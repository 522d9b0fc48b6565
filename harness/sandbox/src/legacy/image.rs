//! The released methods of an image that Hearsay does not call.

use crate::image::{ImageRoot, NOBODY};

impl ImageRoot {
    /// Returns the options of `unshare` that run a command in the mounted root, in the image's
    /// working directory and as its user. With `not_root`, `nobody` replaces the root user.
    #[inline]
    pub fn unshare_options(&self, not_root: bool) -> Vec<String> {
        let directory = self.working_directory();
        let mut options = vec![format!("--root={}", self.path().display()), format!("--wd={}", directory.display())];
        if let Some((uid, gid)) = self.user().or(not_root.then_some(NOBODY)) {
            // In a nested user namespace, the process has this ID and still owns all files.
            options.extend(["--user".to_owned(), format!("--map-user={uid}"), format!("--map-group={gid}")]);
        }
        options.push("--".to_owned());
        options
    }
}
