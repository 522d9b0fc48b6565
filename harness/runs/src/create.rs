//! Whose the store is: one run with sudo must not keep its user from the next one without.

use std::os::unix::fs::lchown;
use std::path::Path;

use hearsay_engine::store::RunDirectory;
use hearsay_plan::Plan;
use nix::unistd::Uid;

use crate::RunsError;

/// Makes the directory of a run, and gives what was made for it to the user that called sudo. Folders are enough: who owns them may also
/// replace what is in them.
///
/// # Errors
/// The store can't be written, with the mend.
pub fn make_directory(store: &Path, plan: &Plan) -> Result<RunDirectory, RunsError> {
    let is_new = !store.exists();
    let time = jiff::Zoned::now().strftime("%Y%m%dT%H%M%S").to_string();
    let directory = RunDirectory::create(store, &plan.campaign, &time, plan.seed).map_err(RunsError::Create)?;
    give_back(is_new.then_some(store), &store.join("latest"), &directory);
    Ok(directory)
}

fn give_back(store: Option<&Path>, latest: &Path, run: &RunDirectory) {
    let caller = |name| std::env::var(name).ok()?.parse::<u32>().ok();
    let (true, Some(user), Some(group)) = (Uid::effective().is_root(), caller("SUDO_UID"), caller("SUDO_GID")) else {
        return;
    };
    let (logs, data) = (run.logs(), run.data());
    let made = [store, run.path().parent(), Some(run.path()), Some(&logs), Some(&data), Some(latest)];
    for path in made.into_iter().flatten() {
        // A file system that knows no owners has none to keep anybody out.
        let _ = lchown(path, Some(user), Some(group));
    }
}
