//! Creates the directory of a run. A run under sudo must leave the store writable for later runs
//! without sudo.

use std::os::unix::fs::lchown;
use std::path::Path;

use hearsay_engine::store::{RunDirectory, StoreError};
use hearsay_plan::Plan;
use nix::unistd::Uid;

use crate::RunsError;

/// Creates the directory of a run. Under sudo, the new directories are assigned to the calling
/// user. This suffices, because the owner of a directory can replace its files.
///
/// # Errors
/// Returns an error if the store is not writable.
pub fn make_directory(store: &Path, plan: &Plan) -> Result<RunDirectory, RunsError> {
    let is_new = !store.exists();
    let directory =
        RunDirectory::create(store, &plan.campaign, &timestamp(), plan.seed).map_err(|error| match error {
            StoreError::ForeignLatest { .. } => RunsError::Store(error),
            error => RunsError::Create(error),
        })?;
    chown_to_sudo_user(is_new.then_some(store), &store.join("latest"), &directory);
    Ok(directory)
}

/// Returns the current local time as it appears in the names in a store.
pub fn timestamp() -> String {
    jiff::ZonedDateTime::now().strftime("%Y%m%dT%H%M%S").to_string()
}

/// Gives the new directories to the user who invoked sudo. `store` is set only if it is new too.
fn chown_to_sudo_user(store: Option<&Path>, latest: &Path, run: &RunDirectory) {
    let caller = |name| std::env::var(name).ok()?.parse::<u32>().ok();
    let (true, Some(user), Some(group)) = (Uid::effective().is_root(), caller("SUDO_UID"), caller("SUDO_GID")) else {
        return;
    };
    let logs = run.logs();
    let data = run.data();
    let lock = run.lock_file();
    let made = [store, run.path().parent(), Some(run.path()), Some(&logs), Some(&data), Some(&lock), Some(latest)];
    for path in made.into_iter().flatten() {
        // A file system without owners cannot lock the user out, so errors are ignored.
        let _ = lchown(path, Some(user), Some(group));
    }
}
