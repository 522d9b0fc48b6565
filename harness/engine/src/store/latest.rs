//! The link `latest`, which points to the newest run of a store. A store can be any directory, so the name may already
//! belong to a file of the user.

use std::fs;
use std::path::Path;

use super::{RunDirectory, StoreError, failed, replace, start_time};

/// The name of the link.
pub(super) const LATEST: &str = "latest";
/// The directory of a campaign that is named like the link. No campaign name has an underscore.
pub(super) const LATEST_CAMPAIGN: &str = "latest_campaign";

/// Checks that a new run can take the name `latest` in `store`.
///
/// # Errors
/// Returns an error if that name belongs to anything except runs or a link to a run.
pub fn check_latest_link(store: &Path) -> Result<(), StoreError> {
    let latest = store.join(LATEST);
    let Ok(metadata) = latest.symlink_metadata() else { return Ok(()) };

    let is_own = if metadata.is_symlink() {
        // The link can vanish at any time, because `hearsay runs --keep` repairs it.
        latest.read_link().map_or(true, |target| has_name_of_run(&target) || is_run(&store.join(target)))
    } else {
        // A CI artifact has a copy of the run instead of the link.
        is_run(&latest)
            || fs::read_dir(&latest).is_ok_and(|entries| entries.flatten().all(|entry| has_name_of_run(&entry.path())))
    };
    if is_own { Ok(()) } else { Err(StoreError::ForeignLatest { path: latest }) }
}

fn has_name_of_run(path: &Path) -> bool {
    path.file_name().and_then(|name| start_time(name.to_str()?)).is_some()
}

fn is_run(path: &Path) -> bool {
    let run = RunDirectory::open(path);
    (run.plan().exists() || run.lock_file().exists()) && (run.logs().exists() || run.verdict().exists())
}

/// Renames a directory of runs that occupies the name of the link.
pub(super) fn free_name(store: &Path) -> Result<(), StoreError> {
    check_latest_link(store)?;
    let latest = store.join(LATEST);
    let is_directory = latest.symlink_metadata().is_ok_and(|metadata| metadata.is_dir());
    let renamed = if is_directory { fs::rename(&latest, store.join(LATEST_CAMPAIGN)) } else { Ok(()) };
    renamed.map_err(failed("can't rename", &latest))
}

pub(super) fn update_link(store: &Path, target: &Path) -> Result<(), StoreError> {
    let latest = store.join(LATEST);
    // Replace the link by renaming, so that `latest` always exists. The temporary name comes from
    // the run, because parallel runs have the same process ID in their sandboxes.
    let next = store.join(format!(".latest-{}", target.to_string_lossy().replace('/', ".")));
    let _ = fs::remove_file(&next);
    replace(&latest, &next, |next| std::os::unix::fs::symlink(target, next)).map_err(failed("can't replace", &latest))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_campaign_named_latest_does_not_collide_with_the_link() {
        let store = tempfile::tempdir().unwrap();
        fs::create_dir_all(store.path().join("latest/20250102T030405-7")).unwrap();
        for campaign in ["latest", "other", "latest"] {
            let run = RunDirectory::create(store.path(), campaign, "20260102T030405", 7).unwrap();
            assert_eq!(store.path().join("latest").canonicalize().unwrap(), run.path().canonicalize().unwrap());
        }
        assert_eq!(fs::read_dir(store.path().join(LATEST_CAMPAIGN)).unwrap().count(), 3);
    }

    #[test]
    fn a_file_a_directory_or_a_link_of_the_user_stays() {
        let makers: [fn(&Path) -> std::io::Result<()>; 3] = [
            |path| fs::write(path, "mine"),
            |path| fs::create_dir_all(path.join("mine")),
            |path| symlink("builds/build-12", path),
        ];
        for make in makers {
            let store = tempfile::tempdir().unwrap();
            make(&store.path().join(LATEST)).unwrap();
            let error = RunDirectory::create(store.path(), "c", "20260102T030405", 7).unwrap_err();
            assert!(matches!(error, StoreError::ForeignLatest { .. }), "{error}");
            assert_eq!(fs::read_dir(store.path()).unwrap().count(), 1);
        }
    }

    #[test]
    fn the_link_to_a_deleted_run_is_replaced() {
        let store = tempfile::tempdir().unwrap();
        symlink("c/20250102T030405-7", store.path().join(LATEST)).unwrap();
        RunDirectory::create(store.path(), "c", "20260102T030405", 7).unwrap();
    }
}
