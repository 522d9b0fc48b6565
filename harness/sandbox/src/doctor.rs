//! What this machine can do for a run, and the command that mends what it can't.
//!
//! Namespaces, the star network and both firewalls are not guessed from versions: a probe makes a sandbox of its own, tries them, and
//! reports. The rest is read from `/proc`. [`examine`] changes nothing and leaves nothing behind; it needs a program whose `main`
//! begins with [`resume`](super::resume), because the probe is this program run again.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::time::Duration;

use hearsay_core::NodeId;
use nix::sys::resource::{Resource, getrlimit};
use serde::{Deserialize, Serialize};

use super::enter::{Sandbox, namespace_mend, run_probe};
use super::firewall::{Firewall, FirewallKind, Iptables, Nftables};
use super::links::Emulator;
use super::network::Network;
use crate::disk::{Disk, DiskKind, unavailable};
use crate::{host, procfs};
use hearsay_engine::non_members::all_nodes;
use hearsay_faults::{Endpoint, Fault};
use hearsay_plan::Plan;

/// Files that the harness opens for each node (namespace, log, connections, pipes), with room to spare.
const FILES_PER_NODE: u64 = 16;
const FILES_BASE: u64 = 256;
/// Threads of a node and of the harness for it.
const TASKS_PER_NODE: u64 = 16;
/// Memory of a node in use, MiB; an idle one takes a third.
const MEMORY_PER_NODE_MIB: u64 = 30;
const MEMORY_BASE_MIB: u64 = 256;
const KERNEL_OLDEST: (u32, u32) = (5, 7);

/// What a run asks of the machine.
#[derive(Clone, Copy, Debug)]
pub struct Needs {
    /// Nodes it starts.
    pub nodes: usize,
    /// Firewall it was told to use.
    pub firewall: FirewallKind,
    /// Disks it was told to use.
    pub disks: DiskKind,
}

/// One finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    /// What was looked at.
    pub name: String,
    /// Whether it will do.
    pub ok: bool,
    /// Whether a run with these needs is impossible without it.
    pub required: bool,
    /// What it is needed for.
    pub needed_for: String,
    /// What was found.
    pub found: String,
    /// What to do about it; empty when nothing need be done.
    pub mend: String,
}

impl Check {
    fn new(name: &str, needed_for: &str, required: bool) -> Check {
        Check {
            name: name.to_string(),
            ok: false,
            required,
            needed_for: needed_for.to_string(),
            found: String::new(),
            mend: String::new(),
        }
    }

    fn verdict(mut self, ok: bool, found: impl Into<String>, mend: impl Into<String>) -> Check {
        self.ok = ok;
        self.found = found.into();
        // The check has its own advice, so drop the `help:` line of an underlying error.
        if let Some(help) = self.found.find("\nhelp: ") {
            self.found.truncate(help);
        }
        self.mend = if ok { String::new() } else { mend.into() };
        self
    }

    /// True when a run can't be started because of it.
    pub fn hinders(&self) -> bool {
        self.required && !self.ok
    }
}

impl std::fmt::Display for Check {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mark = match (self.ok, self.required) {
            (true, _) => "ok     ",
            (false, true) => "MISSING",
            (false, false) => "without",
        };
        write!(f, "{mark} {}: {}", self.name, self.found)?;
        match self.ok {
            true => Ok(()),
            false => write!(f, "\n        needed for {}\n        help: {}", self.needed_for, self.mend),
        }
    }
}

/// What the probe found, inside.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Probe {
    veth: Option<String>,
    nftables: Option<String>,
    iptables: Option<String>,
    disks: Option<String>,
    tun: Option<String>,
    hosts: Option<String>,
    sync_calls: Option<String>,
}

/// Looks at everything that the plan uses. What all of its faults need is required, and so is what one of them does nothing without:
/// a run that can't do what it is for is not started.
pub fn examine_for(plan: &Plan, firewall: FirewallKind, disks: DiskKind) -> Vec<Check> {
    let faults = || plan.faults.iter().map(|planned| &planned.fault);
    let needs_disks = faults().any(Fault::needs_disks);
    let is_links_alone = !plan.faults.is_empty() && faults().all(|fault| matches!(fault, Fault::Links { .. }));
    let disks = if needs_disks && disks == DiskKind::Auto { DiskKind::Served } else { disks };
    let mut checks = examine_with(Needs { nodes: all_nodes(plan).len(), firewall, disks }, is_links_alone);
    if needs_disks && disks == DiskKind::Plain {
        let check = Check::new("disks of the campaign", "slow, failing and full disks", true);
        checks.push(check.verdict(
            false,
            "--disks plain was given",
            "remove --disks plain, or remove these faults from the campaign",
        ));
    }
    checks
}

/// Looks at everything that a run with these needs uses.
pub fn examine(needs: Needs) -> Vec<Check> {
    examine_with(needs, false)
}

fn examine_with(needs: Needs, needs_bad_links: bool) -> Vec<Check> {
    let mut checks = vec![kernel()];
    let probed = run_probe().map_err(|error| error.to_string()).and_then(|printed| {
        serde_json::from_slice::<Probe>(&printed).map_err(|error| {
            format!(
                "cannot parse the probe's output ({error}); the program's main function must call sandbox::resume \
                 first"
            )
        })
    });
    let namespaces = Check::new("namespaces", "isolating the nodes from the host", true);
    match probed {
        Ok(probe) => {
            let how = if nix::unistd::Uid::effective().is_root() { "as root" } else { "with a user namespace" };
            checks.push(namespaces.verdict(
                true,
                format!("created user, pid, mount, net, ipc and uts namespaces {how}"),
                "",
            ));
            checks.push(disk_check(probe.disks.clone(), needs.disks));
            checks.extend(host_checks(&probe));
            checks.extend(network_checks(probe, needs.firewall, needs_bad_links));
        }
        Err(error) => checks.push(namespaces.verdict(false, error, namespace_mend())),
    }
    checks.extend([files(needs.nodes), tasks(needs.nodes), memory(needs.nodes), freeze()]);
    checks
}

fn network_checks(probe: Probe, firewall: FirewallKind, needs_bad_links: bool) -> Vec<Check> {
    let works = |problem: Option<String>| match problem {
        None => (true, "works (tested in a sandbox)".to_string()),
        Some(problem) => (false, problem),
    };
    let (veth, found) = works(probe.veth);
    let veth =
        Check::new("veth", "the network between the nodes", true).verdict(veth, found, "run `sudo modprobe veth`");
    let (nftables, found_nftables) = works(probe.nftables);
    let (iptables, found_iptables) = works(probe.iptables);
    let nftables_required = firewall == FirewallKind::Nftables || firewall == FirewallKind::Auto && !iptables;
    let iptables_required = firewall == FirewallKind::Iptables;
    let nft = Check::new("nftables", "partitions", nftables_required).verdict(
        nftables,
        found_nftables,
        "run `sudo modprobe nf_tables`, or use --firewall iptables",
    );
    let legacy = Check::new("iptables", "partitions with --firewall iptables", iptables_required).verdict(
        iptables,
        found_iptables,
        "run `sudo apt-get install iptables`",
    );
    let (tun, found) = works(probe.tun);
    let tun = Check::new(
        "tun",
        "link faults such as delay and packet loss, which are otherwise skipped",
        needs_bad_links,
    )
    .verdict(
        tun,
        found,
        "run `sudo modprobe tun` and `sudo chmod 666 /dev/net/tun`; in a container, pass `--device /dev/net/tun`",
    );
    vec![veth, nft, legacy, tun]
}

fn host_checks(probe: &Probe) -> [Check; 2] {
    let check = |name, needed_for, problem: Option<&String>, help| {
        let found = problem.map_or("works (tested in a sandbox)", String::as_str);
        Check::new(name, needed_for, false).verdict(problem.is_none(), found, help)
    };
    [
        check(
            "private /tmp",
            "running third-party systems, whose nodes have their own host name, /tmp and /dev/shm",
            probe.hosts.as_ref(),
            namespace_mend(),
        ),
        check(
            "sync and syncfs",
            "third-party systems that use these calls; otherwise a violation after a power cut is reported as unknown",
            probe.sync_calls.as_ref().or(probe.hosts.as_ref()),
            "use a kernel with seccomp user notification; in a container, pass `--security-opt seccomp=unconfined`"
                .to_owned(),
        ),
    ]
}

fn disk_check(problem: Option<String>, disks: DiskKind) -> Check {
    let mend =
        unavailable().map_or_else(|| "use Linux 4.18 or newer, or run Hearsay with sudo".to_owned(), |(_, mend)| mend);
    Check::new(
        "disks that lose power",
        "slow and failing disks, and power cuts that discard unsynced data; otherwise a power cut only kills the \
         process",
        disks == DiskKind::Served,
    )
    .verdict(problem.is_none(), problem.unwrap_or_else(|| "works (tested in a sandbox)".to_owned()), mend)
}

/// Runs inside the probe's sandbox: tries things, prints what it found as JSON, returns the exit code.
pub(super) fn probe() -> i32 {
    let mut probe = Probe { tun: Emulator::open().err(), ..Probe::default() };
    let nodes = [NodeId(1), NodeId(2)];
    let network = Network::create(&Sandbox::inside(), &nodes).map_err(|error| error.to_string());
    match &network {
        Ok(network) => {
            probe.veth = passes(network).err().map(|error| format!("a test packet did not arrive: {error}"));
            probe.nftables = Nftables::open(16).map_err(|e| e.to_string()).and_then(|f| cuts(f, network)).err();
            probe.iptables = Iptables::open(16).map_err(|e| e.to_string()).and_then(|f| cuts(f, network)).err();
        }
        Err(error) => {
            probe.veth = Some(error.clone());
            probe.nftables = Nftables::open(16).err().map(|error| error.to_string());
            probe.iptables = Iptables::open(16).err().map(|error| error.to_string());
        }
    }
    probe.disks = Disk::serve(&Sandbox::inside(), "probe").err().map(|error| error.to_string());
    match host::probe(&Sandbox::inside()) {
        Ok(problem) => probe.sync_calls = problem,
        Err(error) => probe.hosts = Some(error.to_string()),
    }
    match serde_json::to_string(&probe) {
        Ok(text) => {
            println!("{text}");
            0
        }
        Err(_) => 1,
    }
}

/// One packet from n1 to n2.
fn passes(network: &Network) -> io::Result<()> {
    let ends = [1, 2].map(|number| network.socket_at(Endpoint::Node(NodeId(number)), 0));
    let [Ok(first), Ok(second)] = ends else {
        return Err(io::Error::other("cannot open sockets in the nodes' namespaces"));
    };
    second.set_read_timeout(Some(Duration::from_secs(2)))?;
    first.send_to(b"probe", second.local_addr()?)?;
    second.recv(&mut [0; 16]).map(|_| ())
}

/// Blocks n1 to n2, and asks the kernel whether it dropped a packet of it. Unblocked again afterwards.
fn cuts(mut firewall: impl Firewall, network: &Network) -> Result<(), String> {
    let pair = (network.node_address(NodeId(1)), network.node_address(NodeId(2)));
    let mut attempt = || -> Result<u64, String> {
        firewall.apply(&BTreeSet::from([pair])).map_err(|e| e.to_string())?;
        let socket = network.socket_at(Endpoint::Node(NodeId(1)), 0).map_err(|e| e.to_string())?;
        // Dropped in the forwarding router, before this returns.
        let _ = socket.send_to(b"probe", (pair.1, 9));
        let drops = firewall.drops().map_err(|e| e.to_string())?.get(&pair).copied().unwrap_or(0);
        firewall.apply(&BTreeSet::new()).map_err(|e| e.to_string())?;
        Ok(drops)
    };
    match attempt()? {
        0 => Err("the firewall accepted the rules but did not drop a test packet".to_string()),
        _ => Ok(()),
    }
}

fn kernel() -> Check {
    let (release, version) = procfs::kernel_version();
    let (major, minor) = KERNEL_OLDEST;
    Check::new("kernel", "counters on the elements of an nftables set", false).verdict(
        version >= KERNEL_OLDEST,
        format!("Linux {release}"),
        format!("use Linux {major}.{minor} or newer"),
    )
}

fn files(nodes: usize) -> Check {
    let wanted = FILES_BASE + FILES_PER_NODE * nodes as u64;
    let most = getrlimit(Resource::RLIMIT_NOFILE).map_or(0, |(_, hard)| hard);
    Check::new("open files", "connections, logs and namespaces", true).verdict(
        most >= wanted,
        format!("the limit is {most}; {nodes} nodes need {wanted}"),
        format!("run `ulimit -Hn {wanted}` as root, or raise `nofile` in /etc/security/limits.conf"),
    )
}

fn tasks(nodes: usize) -> Check {
    let wanted = 64 + TASKS_PER_NODE * nodes as u64;
    let user = getrlimit(Resource::RLIMIT_NPROC).map_or(u64::MAX, |(soft, _)| soft);
    let system = number("/proc/sys/kernel/pid_max").unwrap_or(u64::MAX);
    let cgroup = cgroups("pids").iter().filter_map(|group| number(&format!("{group}/pids.max"))).min();
    let most = user.min(system).min(cgroup.unwrap_or(u64::MAX));
    Check::new("processes", "nodes and their threads", true).verdict(
        most >= wanted,
        format!("the limit is {most}; {nodes} nodes need {wanted}"),
        format!(
            "run `ulimit -u {wanted}` and `sudo sysctl kernel.pid_max=4194304`; in a container, pass \
             `--pids-limit={wanted}`"
        ),
    )
}

fn memory(nodes: usize) -> Check {
    let wanted = MEMORY_BASE_MIB + MEMORY_PER_NODE_MIB * nodes as u64;
    let text = fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let line = text.lines().find_map(|line| line.strip_prefix("MemAvailable:"));
    let machine = line.and_then(|line| line.trim().strip_suffix(" kB")?.trim().parse::<u64>().ok()).unwrap_or(0) / 1024;
    let available = cgroups("memory").iter().filter_map(memory_left).min().unwrap_or(u64::MAX).min(machine);
    Check::new("memory", "the nodes, their in-memory disks, and the history", true).verdict(
        available >= wanted,
        format!("{available} MiB available; {nodes} nodes need {wanted} MiB"),
        "run fewer nodes, or free some memory",
    )
}

/// Only told: pauses use SIGSTOP, because a cgroup is a directory on the host that would outlive a killed harness.
fn freeze() -> Check {
    let there = ["/sys/fs/cgroup/cgroup.controllers", "/sys/fs/cgroup/unified/cgroup.controllers"];
    let there = there.iter().any(|path| fs::exists(path).unwrap_or(false));
    Check::new(
        "cgroup freezer",
        "pausing third-party servers; Hearsay's pause fault uses SIGSTOP and does not need it",
        false,
    )
    .verdict(
        there,
        if there { "cgroup v2 is mounted" } else { "cgroup v2 is not mounted" },
        "run `sudo mount -t cgroup2 none /sys/fs/cgroup`",
    )
}

/// The folders of this process's control group and of all above it, as far as they are mounted: each may have a limit, and the lowest
/// holds. The first version of control groups has a tree for each controller.
fn cgroups(controller: &str) -> Vec<String> {
    let text = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let groups = text.lines().filter_map(|line| {
        let mut parts = line.splitn(3, ':').skip(1);
        match (parts.next()?, parts.next()?) {
            ("", own) => Some(groups_above("/sys/fs/cgroup", own)),
            (names, own) if names.split(',').any(|name| name == controller) => {
                Some(groups_above(&format!("/sys/fs/cgroup/{names}"), own))
            }
            _ => None,
        }
    });
    groups.flatten().collect()
}

/// `/a/b` and what is above it, without names that lead out of what is mounted.
fn groups_above(root: &str, own: &str) -> Vec<String> {
    let mut all = vec![root.to_owned()];
    for name in own.split('/').filter(|name| !name.is_empty() && *name != "..") {
        all.push(format!("{}/{name}", all[all.len() - 1]));
    }
    all
}

/// What a control group may still take, MiB. Files that are only cached make room when it is needed.
fn memory_left(group: &String) -> Option<u64> {
    let of = |names: [&str; 2]| names.iter().find_map(|name| number(&format!("{group}/{name}")));
    let (most, used) = (of(["memory.max", "memory.limit_in_bytes"])?, of(["memory.current", "memory.usage_in_bytes"])?);
    let statistics = fs::read_to_string(format!("{group}/memory.stat")).unwrap_or_default();
    Some(most.saturating_sub(used.saturating_sub(cached(&statistics))) >> 20)
}

/// Bytes of cached files of a group and all below it, as its use counts them. The first version has them under names of their own,
/// beside those of the group alone.
fn cached(statistics: &str) -> u64 {
    let value = |wanted: &str| {
        let found = statistics.lines().find_map(|line| line.strip_prefix(wanted)?.strip_prefix(' '));
        found.and_then(|bytes| bytes.trim().parse::<u64>().ok())
    };
    let of_all = |name: &str| value(&format!("total_{name}")).or_else(|| value(name)).unwrap_or(0);
    of_all("active_file") + of_all("inactive_file")
}

fn number(path: &str) -> Option<u64> {
    fs::read_to_string(path).ok()?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_many_nodes_are_refused_with_a_mend() {
        let check = memory(10_000_000);
        assert!(check.hinders() && !check.mend.is_empty(), "{check:?}");
        assert!(check.to_string().contains("help: run fewer nodes"), "{check}");
        assert!(files(1_000_000_000).hinders());
        assert!(tasks(1_000_000_000).hinders());
        assert!(memory(1).ok && files(1).ok && tasks(1).ok);
    }

    #[test]
    fn a_failed_check_has_one_help_line() {
        let check = Check::new("tool", "tests", true).verdict(false, "not installed\nhelp: inner", "outer");
        assert_eq!(check.to_string(), "MISSING tool: not installed\n        needed for tests\n        help: outer");
    }

    #[test]
    fn limits_of_all_control_groups_above_count() {
        let root = "/sys/fs/cgroup".to_owned();
        assert_eq!(groups_above(&root, "/"), [root.as_str()]);
        assert_eq!(groups_above(&root, "/ci/job"), [root.clone(), format!("{root}/ci"), format!("{root}/ci/job")]);
        assert_eq!(groups_above(&root, "/../x"), [root.clone(), format!("{root}/x")]);
    }

    #[test]
    fn files_cached_by_groups_below_count_as_free() {
        assert_eq!(cached("anon 5\nactive_file 30\ninactive_file 4\n"), 34);
        assert_eq!(cached("active_file 1\ninactive_file 0\ntotal_active_file 30\ntotal_inactive_file 4\n"), 34);
        assert_eq!(cached(""), 0);
    }

    #[test]
    fn only_the_chosen_firewall_is_required() {
        let probe = || Probe { nftables: Some("no".to_string()), iptables: Some("no".to_string()), ..Probe::default() };
        let hindering = |firewall| -> Vec<String> {
            network_checks(probe(), firewall, false)
                .into_iter()
                .filter(Check::hinders)
                .map(|check| check.name)
                .collect()
        };
        assert_eq!(hindering(FirewallKind::Nftables), ["nftables"]);
        assert_eq!(hindering(FirewallKind::Iptables), ["iptables"]);
        assert_eq!(hindering(FirewallKind::Auto), ["nftables"]);
        let works = Probe { iptables: None, ..probe() };
        assert!(network_checks(works, FirewallKind::Auto, false).iter().all(|check| !check.hinders()));
        let no_tun = || Probe { tun: Some("no /dev/net/tun".to_string()), ..Probe::default() };
        assert!(network_checks(no_tun(), FirewallKind::Auto, false).iter().all(|check| !check.hinders()));
        assert!(network_checks(no_tun(), FirewallKind::Auto, true).iter().any(Check::hinders), "all there is to test");
    }

    #[test]
    fn disks_that_lose_power_are_only_required_when_asked_for() {
        let refused = || Some("no /dev/fuse".to_owned());
        assert!(disk_check(refused(), DiskKind::Served).hinders());
        for disks in [DiskKind::Auto, DiskKind::Plain] {
            let check = disk_check(refused(), disks);
            assert!(!check.hinders() && !check.ok && check.to_string().contains("only kills the process"), "{check}");
        }
        assert!(disk_check(None, DiskKind::Served).ok);
    }
}
