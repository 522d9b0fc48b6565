//! Reads the limits of this process's control groups, as in a container. Every ancestor can set a limit.
//!
//! Version 2 has a single tree. Version 1 has a tree for each controller, and other names for most files. A container
//! can see only a subtree, whose position `/proc/self/mountinfo` gives.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::Duration;

use procfs::process::MountInfo;
use procfs::{FromRead, ProcessCGroup, ProcessCGroups};

use crate::usage::Quota;

static OWN: LazyLock<Cgroups> = LazyLock::new(|| Cgroups::read(Path::new("/")));

/// Returns the tightest limit on the memory, in bytes.
pub fn memory_limit() -> Option<u64> {
    OWN.memory_limit()
}

/// Returns the number of bytes that can still be allocated. The page cache counts as free.
pub fn free_memory() -> Option<u64> {
    OWN.free_memory()
}

/// Returns the tightest limit on the number of processes and threads.
pub fn task_limit() -> Option<u64> {
    OWN.pids.iter().filter_map(|group| group.number(&["pids.max"])).min()
}

/// Returns the limits on the CPU time.
pub(crate) fn cpu_quotas() -> Vec<Quota> {
    OWN.cpu_quotas()
}

/// The visible groups of a process for each controller, from its own group up to the root.
struct Cgroups {
    memory: Vec<Group>,
    pids: Vec<Group>,
    cpu: Vec<Group>,
    /// The groups that count the CPU time.
    cpuacct: Vec<Group>,
}

struct Group {
    /// The path in the entire tree.
    name: PathBuf,
    directory: PathBuf,
}

impl Cgroups {
    /// Finds the groups of this process in the file system below `root`.
    fn read(root: &Path) -> Cgroups {
        let memberships = ProcessCGroups::from_file(root.join("proc/self/cgroup")).map_or(Vec::new(), |all| all.0);
        let mounts = fs::read(root.join("proc/self/mountinfo")).unwrap_or_default();
        let mounts = String::from_utf8_lossy(&mounts);
        let mounts = Vec::from_iter(mounts.lines().filter_map(|line| MountInfo::from_line(line).ok()));

        let of = |controller| groups(root, &memberships, &mounts, controller).unwrap_or_default();
        Cgroups { memory: of("memory"), pids: of("pids"), cpu: of("cpu"), cpuacct: of("cpuacct") }
    }

    fn memory_limit(&self) -> Option<u64> {
        self.memory.iter().filter_map(Group::memory_limit).min()
    }

    fn free_memory(&self) -> Option<u64> {
        self.memory.iter().filter_map(Group::free_memory).min()
    }

    fn cpu_quotas(&self) -> Vec<Quota> {
        let quota = |group: &Group| {
            let counter = self.cpuacct.iter().find(|counter| group.name.starts_with(&counter.name))?;
            Some(Quota { cores: group.cores()?, used: counter.cpu_time()? })
        };
        self.cpu.iter().filter_map(quota).collect()
    }
}

fn groups(root: &Path, memberships: &[ProcessCGroup], mounts: &[MountInfo], controller: &str) -> Option<Vec<Group>> {
    let version_1 = memberships.iter().find(|group| group.controllers.iter().any(|name| name == controller));
    let own = Path::new(&version_1.or(memberships.iter().find(|group| group.hierarchy == 0))?.pathname);
    let has_controller = |mount: &&MountInfo| match version_1 {
        Some(_) => mount.fs_type == "cgroup" && mount.super_options.contains_key(controller),
        None => mount.fs_type == "cgroup2",
    };
    // systemd puts backslashes into the names of groups, and `mountinfo` escapes them.
    let top_of = |mount: &MountInfo| PathBuf::from(mount.root.replace("\\040", " ").replace("\\134", "\\"));

    // A later mount can cover an earlier one.
    let mount = mounts.iter().filter(has_controller).rfind(|mount| own.starts_with(top_of(mount)))?;
    let mount_point = root.join(mount.mount_point.strip_prefix("/").ok()?);
    let top = top_of(mount);
    let group =
        |name: &Path| Some(Group { name: name.to_owned(), directory: mount_point.join(name.strip_prefix(&top).ok()?) });
    Some(own.ancestors().map_while(group).collect())
}

impl Group {
    fn memory_limit(&self) -> Option<u64> {
        // In version 1, this value includes the ancestors that a container cannot see.
        self.statistic("memory.stat", "hierarchical_memory_limit")
            .or_else(|| self.number(&["memory.max", "memory.limit_in_bytes"]))
    }

    fn free_memory(&self) -> Option<u64> {
        let limit = self.memory_limit()?;
        let used = self.number(&["memory.current", "memory.usage_in_bytes"])?;

        let value = |name: &str| self.statistic("memory.stat", name);
        // Version 1 includes the descendants only in the values with this prefix.
        let total = |name: &str| value(&format!("total_{name}")).or_else(|| value(name)).unwrap_or(0);
        let cached = total("active_file") + total("inactive_file");
        Some(limit.saturating_sub(used.saturating_sub(cached)))
    }

    /// Returns the quota in cores. A group without one has the value `max` or -1.
    fn cores(&self) -> Option<f64> {
        let version_1 = || Some(format!("{} {}", self.text("cpu.cfs_quota_us")?, self.text("cpu.cfs_period_us")?));
        let text = self.text("cpu.max").or_else(version_1)?;
        let mut numbers = text.split_whitespace().map(|word| word.parse::<u64>().ok());
        Some(numbers.next()?? as f64 / numbers.next()?? as f64)
    }

    fn cpu_time(&self) -> Option<Duration> {
        let version_1 = self.number(&["cpuacct.usage"]).map(Duration::from_nanos);
        version_1.or_else(|| self.statistic("cpu.stat", "usage_usec").map(Duration::from_micros))
    }

    /// Returns the number in the first of the files that has one.
    fn number(&self, files: &[&str]) -> Option<u64> {
        files.iter().find_map(|file| self.text(file)?.trim().parse().ok())
    }

    fn statistic(&self, file: &str, name: &str) -> Option<u64> {
        self.text(file)?.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
    }

    fn text(&self, file: &str) -> Option<String> {
        fs::read_to_string(self.directory.join(file)).ok()
    }
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    /// Returns a file system with these files. A mount is `ROOT MOUNT_POINT TYPE OPTIONS`.
    fn machine(memberships: &str, mounts: &[&str], files: &[(&str, &str)]) -> (TempDir, Cgroups) {
        let line = |mount: &&str| {
            let [top, point, kind, options] = Vec::from_iter(mount.split(' '))[..] else { panic!("{mount}") };
            format!("37 36 0:33 {top} {point} rw,relatime - {kind} cgroup rw,{options}\n")
        };
        let mounts = String::from_iter(mounts.iter().map(line));

        let root = tempfile::tempdir().unwrap();
        for (name, text) in [("proc/self/cgroup", memberships), ("proc/self/mountinfo", &mounts)].iter().chain(files) {
            let path = root.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let groups = Cgroups::read(root.path());
        (root, groups)
    }

    fn quota(cores: f64, seconds: u64) -> Quota {
        Quota { cores, used: Duration::from_secs(seconds) }
    }

    #[test]
    fn every_ancestor_counts_in_version_2() {
        let files = [
            ("cg/ci/memory.max", "150\n"),
            ("cg/ci/memory.current", "100\n"),
            ("cg/ci/memory.stat", "anon 5\nactive_file 30\ninactive_file 4\n"),
            ("cg/ci/cpu.max", "150000 100000\n"),
            ("cg/ci/cpu.stat", "usage_usec 7000000\n"),
            ("cg/ci/job/memory.max", "max\n"),
            ("cg/ci/job/memory.current", "10\n"),
            ("cg/ci/job/cpu.max", "max 100000\n"),
            ("cg/ci/job/cpu.stat", "usage_usec 1000000\n"),
        ];
        let (_root, groups) = machine("0::/ci/job\n", &["/ /cg cgroup2 nsdelegate"], &files);
        assert_eq!((groups.memory_limit(), groups.free_memory()), (Some(150), Some(84)));
        assert_eq!(groups.cpu_quotas(), [quota(1.5, 7)]);
    }

    #[test]
    fn a_container_sees_a_subtree_in_version_1() {
        let memberships = "4:memory:/pod/box/job\n3:cpuacct,cpu:/pod/box\n0::/\n";
        let mounts = ["/pod/box /cg/mem cgroup memory", "/pod/box /cg/cpu cgroup cpu,cpuacct", "/ /cg/v2 cgroup2 x"];
        let files = [
            ("cg/mem/memory.limit_in_bytes", "9223372036854771712\n"),
            ("cg/mem/memory.usage_in_bytes", "900\n"),
            ("cg/mem/memory.stat", "active_file 1\nhierarchical_memory_limit 1000\ntotal_active_file 30\n"),
            ("cg/mem/job/memory.limit_in_bytes", "500\n"),
            ("cg/mem/job/memory.usage_in_bytes", "100\n"),
            ("cg/cpu/cpu.cfs_quota_us", "200000\n"),
            ("cg/cpu/cpu.cfs_period_us", "100000\n"),
            ("cg/cpu/cpuacct.usage", "3000000000\n"),
        ];
        let (_root, groups) = machine(memberships, &mounts, &files);
        assert_eq!((groups.memory_limit(), groups.free_memory()), (Some(500), Some(130)));
        assert_eq!(groups.cpu_quotas(), [quota(2.0, 3)]);
    }

    #[test]
    fn the_quota_and_the_cpu_time_can_have_separate_trees() {
        let files = [
            ("cpu/cpu.cfs_quota_us", "-1\n"),
            ("cpu/cpu.cfs_period_us", "100000\n"),
            ("cpu/job/cpu.cfs_quota_us", "50000\n"),
            ("cpu/job/cpu.cfs_period_us", "100000\n"),
            ("time/cpuacct.usage", "9000000000\n"),
            ("time/job/cpuacct.usage", "2000000000\n"),
        ];
        let mounts = ["/ /cpu cgroup cpu", "/ /time cgroup cpuacct"];
        let (_root, groups) = machine("2:cpuacct:/job\n1:cpu:/job\n", &mounts, &files);
        assert_eq!(groups.cpu_quotas(), [quota(0.5, 2)]);
        assert_eq!(groups.memory_limit(), None);
    }
}
