//! The memory that this process may really use, which is the default of `--memory`.

use std::sync::OnceLock;

use nix::sys::resource::{Resource, getrlimit};

use crate::platform;

/// Half of the smallest of the physical memory, the cgroup's limit, and the limits of `ulimit -v`
/// and `ulimit -d`.
///
/// The other half is a reserve, because the size of a history in memory is only estimated and
/// allocators reserve more address space than they use.
pub fn default_memory_bytes() -> u64 {
    static BYTES: OnceLock<u64> = OnceLock::new();
    *BYTES.get_or_init(|| {
        let resources = [Resource::RLIMIT_AS, Resource::RLIMIT_DATA];
        let soft_limits = resources.into_iter().filter_map(|resource| Some(getrlimit(resource).ok()?.0));
        soft_limits.chain(platform::memory_limits()).min().unwrap_or(u64::MAX) / 2
    })
}
