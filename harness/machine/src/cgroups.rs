//! Reads the limits of this process's control groups, as in a container. Every ancestor can set a limit.

use std::fs;
use std::path::{Component, Path, PathBuf};

use procfs::ProcessCGroup;
use procfs::process::Process;

const ROOT: &str = "/sys/fs/cgroup";

/// Returns the tightest limit on the memory, in bytes.
pub fn memory_limit() -> Option<u64> {
    own_groups("memory").iter().filter_map(|group| limit_of(group)).min()
}

/// Returns the number of bytes that can still be allocated. The page cache counts as free.
pub fn free_memory() -> Option<u64> {
    own_groups("memory").iter().filter_map(|group| free_in(group)).min()
}

/// Returns the tightest limit on the number of processes and threads.
pub fn task_limit() -> Option<u64> {
    own_groups("pids").iter().filter_map(|group| number(group, &["pids.max"])).min()
}

fn own_groups(controller: &str) -> Vec<PathBuf> {
    let memberships = Process::myself().and_then(|process| process.cgroups());
    memberships.into_iter().flatten().flat_map(|group| with_ancestors(&group, controller)).collect()
}

/// Returns the directories from the root down to `group`. Version 1 of cgroups has a tree for each controller.
fn with_ancestors(group: &ProcessCGroup, controller: &str) -> Vec<PathBuf> {
    if !group.controllers.is_empty() && !group.controllers.iter().any(|name| name == controller) {
        return Vec::new();
    }

    let mut directory = Path::new(ROOT).join(group.controllers.join(","));
    let mut all = vec![directory.clone()];
    for component in Path::new(&group.pathname).components() {
        if let Component::Normal(name) = component {
            directory.push(name);
            all.push(directory.clone());
        }
    }
    all
}

fn limit_of(group: &Path) -> Option<u64> {
    number(group, &["memory.max", "memory.limit_in_bytes"])
}

fn free_in(group: &Path) -> Option<u64> {
    let limit = limit_of(group)?;
    let used = number(group, &["memory.current", "memory.usage_in_bytes"])?;

    let statistics = fs::read_to_string(group.join("memory.stat")).unwrap_or_default();
    let value =
        |name: &str| statistics.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok());
    // Version 1 includes the descendants only in the values with this prefix.
    let total = |name: &str| value(&format!("total_{name}")).or_else(|| value(name)).unwrap_or(0);
    let cached: u64 = total("active_file") + total("inactive_file");
    Some(limit.saturating_sub(used.saturating_sub(cached)))
}

/// Returns the number in the first of the files that has one.
fn number(group: &Path, files: &[&str]) -> Option<u64> {
    files.iter().find_map(|file| fs::read_to_string(group.join(file)).ok()?.trim().parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_ancestor_in_the_tree_of_the_controller_counts() {
        let found = |controllers: &[&str], path: &str| {
            let controllers = controllers.iter().map(|name| (*name).to_owned()).collect();
            with_ancestors(&ProcessCGroup { hierarchy: 0, controllers, pathname: path.to_owned() }, "memory")
        };
        let below = |paths: &[&str]| Vec::from_iter(paths.iter().map(|path| Path::new(ROOT).join(path)));
        assert_eq!(found(&[], "/ci/job"), below(&["", "ci", "ci/job"]));
        assert_eq!(found(&[], "/../x"), below(&["", "x"]));
        assert_eq!(found(&["cpu", "memory"], "/ci"), below(&["cpu,memory", "cpu,memory/ci"]));
        assert_eq!(found(&["pids"], "/ci"), below(&[]));
    }

    #[test]
    fn cached_files_count_as_free() {
        let group = tempfile::tempdir().unwrap();
        let write = |file: &str, text: &str| fs::write(group.path().join(file), text).unwrap();
        write("memory.max", "max\n");
        write("memory.current", "100\n");
        assert_eq!(free_in(group.path()), None);
        write("memory.max", "150\n");
        assert_eq!(free_in(group.path()), Some(50));
        write("memory.stat", "anon 5\nactive_file 30\ninactive_file 4\n");
        assert_eq!(free_in(group.path()), Some(84));
        write("memory.stat", "active_file 1\ninactive_file 0\ntotal_active_file 30\ntotal_inactive_file 5\n");
        assert_eq!(free_in(group.path()), Some(85));
    }
}
