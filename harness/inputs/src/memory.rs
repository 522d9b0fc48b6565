//! The memory that this process may really use, which is the default of `--memory`.

use std::fs;
use std::path::Path;
use std::sync::OnceLock;

use nix::sys::resource::{Resource, getrlimit};

/// Half of the smallest of the physical memory, the cgroup's limit, and the limits of `ulimit -v` and `ulimit -d`.
///
/// The other half is a reserve, because the size of a history in memory is only estimated and allocators reserve more
/// address space than they use.
pub(crate) fn default_memory_bytes() -> u64 {
    static BYTES: OnceLock<u64> = OnceLock::new();
    *BYTES.get_or_init(|| {
        let resources = [Resource::RLIMIT_AS, Resource::RLIMIT_DATA];
        let soft_limits = resources.into_iter().filter_map(|resource| Some(getrlimit(resource).ok()?.0));
        let membership = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let cgroup = cgroup_bytes(&membership, Path::new("/sys/fs/cgroup"));
        soft_limits.chain(physical_bytes()).chain(cgroup).min().unwrap_or(u64::MAX) / 2
    })
}

fn physical_bytes() -> Option<u64> {
    nix::sys::sysinfo::sysinfo().ok().map(|system| system.ram_total())
}

/// The smallest memory limit of the process's cgroup and its ancestors. `membership` is the text of `/proc/self/cgroup`.
fn cgroup_bytes(membership: &str, root: &Path) -> Option<u64> {
    let limits = membership.lines().filter_map(|line| {
        let mut parts = line.splitn(3, ':').skip(1);
        let (directory, file) = match parts.next()? {
            "" => (root.to_owned(), "memory.max"),
            "memory" => (root.join("memory"), "memory.limit_in_bytes"),
            _ => return None,
        };
        let group = Path::new(parts.next()?.trim_start_matches('/'));
        let read = |group: &Path| fs::read_to_string(directory.join(group).join(file)).ok()?.trim().parse::<u64>().ok();
        group.ancestors().filter_map(read).min()
    });
    limits.min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_smallest_limit_among_a_cgroup_and_its_ancestors_counts() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir_all(root.path().join("ci/job")).unwrap();
        fs::write(root.path().join("ci/job/memory.max"), "max\n").unwrap();
        assert_eq!(cgroup_bytes("0::/ci/job\n", root.path()), None);
        fs::write(root.path().join("ci/memory.max"), "5000\n").unwrap();
        assert_eq!(cgroup_bytes("0::/ci/job\n", root.path()), Some(5000));
    }
}
