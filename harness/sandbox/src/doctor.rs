//! Checks whether this machine supports a run, and suggests a fix for each missing feature.
//!
//! A probe tests namespaces, the network, both firewalls, disks and seccomp in its own sandbox.
//! Resource limits are read from `/proc`. [`examine`] changes nothing on the host. The probe
//! re-executes this program, so `main` must begin with [`resume`](super::resume).

use std::collections::BTreeSet;
use std::time::Duration;
use std::{fs, io};

use hearsay_core::NodeId;
use hearsay_machine::cgroups;
use nix::sys::resource::{Resource, getrlimit};
use procfs::{Current, Meminfo};
use serde::{Deserialize, Serialize};

use super::enter::{Sandbox, namespace_help, run_probe};
use super::firewall::{Firewall, FirewallKind, Iptables, Nftables};
use super::links::Emulator;
use super::network::Network;
use crate::disk::{Disk, DiskKind, unavailable};
use crate::{host, process_clock};
use hearsay_engine::non_members::all_nodes;
use hearsay_faults::{Endpoint, Fault};
use hearsay_plan::Plan;

/// A generous estimate of the files that the harness opens per node: namespaces, log, connections
/// and pipes.
const FILES_PER_NODE: u64 = 16;
const FILES_BASE: u64 = 256;
/// The threads of a node, plus the harness's threads for that node.
const TASKS_PER_NODE: u64 = 16;
/// The memory of a busy node, in MiB. An idle node takes a third of that.
const MEMORY_PER_NODE_MIB: u64 = 30;
const MEMORY_BASE_MIB: u64 = 256;
const KERNEL_OLDEST: (u32, u32) = (5, 7);

/// The requirements of a run.
#[derive(Clone, Copy, Debug)]
pub struct Needs {
    /// The number of nodes.
    pub nodes: usize,
    /// The requested firewall.
    pub firewall: FirewallKind,
    /// The requested kind of disk.
    pub disks: DiskKind,
}

/// The result of checking one feature of the machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    /// The name of the feature.
    pub name: String,
    /// Whether the feature is available.
    pub ok: bool,
    /// Whether the run is impossible without the feature.
    pub required: bool,
    /// The purpose of the feature.
    pub needed_for: String,
    /// The observed state of the feature.
    pub found: String,
    /// The suggested fix. It is empty if the feature is available.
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

    /// Returns true if this result prevents the run.
    pub fn is_blocking(&self) -> bool {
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

/// The probe's results. Each field holds the error for a feature that does not work.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Probe {
    veth: Option<String>,
    nftables: Option<String>,
    iptables: Option<String>,
    disks: Option<String>,
    tun: Option<String>,
    hosts: Option<String>,
    sync_calls: Option<String>,
    clocks: Option<String>,
}

/// Checks every feature that a plan uses. A feature is required if all of the plan's faults need
/// it, or if one fault has no effect without it.
pub fn examine_requirements(plan: &Plan, firewall: FirewallKind, disks: DiskKind) -> Vec<Check> {
    let faults = || plan.faults.iter().map(|planned| &planned.fault);
    let needs_disks = faults().any(|fault| fault.needs_disks() && !plan.optional_faults.contains(fault.kind()))
        || plan.triggers.values().any(|trigger| trigger.event.file_operation().is_some() && !trigger.is_optional);
    let has_only_link_faults =
        !plan.faults.is_empty() && faults().all(|fault| crate::links::EMULATED_KINDS.contains(&fault.kind()));
    let disks = if needs_disks && disks == DiskKind::Auto { DiskKind::Served } else { disks };
    let needs_clocks = plan.subject.is_some() && faults().any(|fault| matches!(fault, Fault::Clock { .. }));
    let needs = Needs { nodes: all_nodes(plan).len(), firewall, disks };
    let mut checks = examine_with(needs, has_only_link_faults || plan.zones.have_latency(), needs_clocks);
    if needs_disks && disks == DiskKind::Plain {
        let check = Check::new("disks of the campaign", "slow, failing and full disks, and disk triggers", true);
        checks.push(check.verdict(
            false,
            "--disks plain was given",
            "remove --disks plain, or remove these faults from the campaign",
        ));
    }
    checks
}

/// Checks every feature that a run with these requirements uses.
pub fn examine(needs: Needs) -> Vec<Check> {
    examine_with(needs, false, false)
}

/// Returns the reason why a sandbox on this machine cannot have emulated disks. Returns `None` if it
/// can, or if no sandbox can be created.
pub fn disk_problem() -> Option<String> {
    let problem = serde_json::from_slice::<Probe>(&run_probe().ok()?).ok()?.disks?;
    Some(disk_check(Some(problem), DiskKind::Auto).found)
}

fn examine_with(needs: Needs, needs_bad_links: bool, needs_clocks: bool) -> Vec<Check> {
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
            checks.push(clock_check(probe.clocks.as_deref(), needs_clocks));
            checks.extend(network_checks(probe, needs.firewall, needs_bad_links));
        }
        Err(error) => checks.push(namespaces.verdict(false, error, namespace_help())),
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
        "link faults such as delay, lost replies and resets, which are otherwise skipped",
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
            namespace_help(),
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

fn clock_check(problem: Option<&str>, is_required: bool) -> Check {
    Check::new("clock skew", "clock faults in third-party systems", is_required).verdict(
        problem.is_none(),
        problem.unwrap_or("works (tested in a sandbox)"),
        "use an x86-64 machine whose kernel allows writes to /proc/PID/mem, or remove `clock` from the campaign",
    )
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

/// Tests the features inside the probe's sandbox, prints the results as JSON, and returns the exit
/// code.
pub(super) fn probe() -> i32 {
    let mut probe = Probe { tun: Emulator::open().err().map(|error| error.0), ..Probe::default() };
    let nodes = [NodeId(1), NodeId(2)];
    let network = Network::create(&Sandbox::inside(), &nodes).map_err(|error| error.to_string());
    match &network {
        Ok(network) => {
            probe.veth = test_delivery(network).err().map(|error| format!("a test packet did not arrive: {error}"));
            probe.nftables =
                Nftables::open(16).map_err(|e| e.to_string()).and_then(|f| test_blocking(f, network)).err();
            probe.iptables =
                Iptables::open(16).map_err(|e| e.to_string()).and_then(|f| test_blocking(f, network)).err();
        }
        Err(error) => {
            probe.veth = Some(error.clone());
            probe.nftables = Nftables::open(16).err().map(|error| error.to_string());
            probe.iptables = Iptables::open(16).err().map(|error| error.to_string());
        }
    }

    probe.disks = Disk::serve(&Sandbox::inside(), "probe").err().map(|error| error.to_string());
    probe.clocks = process_clock::probe().err().map(|error| format!("cannot patch the vDSO: {error}"));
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

/// Sends one packet from n1 to n2 and waits for it.
fn test_delivery(network: &Network) -> io::Result<()> {
    let ends = [1, 2].map(|number| network.socket_at(Endpoint::Node(NodeId(number)), 0));
    let [Ok(first), Ok(second)] = ends else {
        return Err(io::Error::other("cannot open sockets in the nodes' namespaces"));
    };
    second.set_read_timeout(Some(Duration::from_secs(2)))?;
    first.send_to(b"probe", second.local_addr()?)?;
    second.recv(&mut [0; 16]).map(|_| ())
}

/// Blocks traffic from n1 to n2, verifies that the kernel drops a packet, and removes the block.
fn test_blocking(mut firewall: impl Firewall, network: &Network) -> Result<(), String> {
    let pair = (network.node_address(NodeId(1)), network.node_address(NodeId(2)));
    let mut attempt = || -> Result<u64, String> {
        firewall.apply(&BTreeSet::from([pair])).map_err(|e| e.to_string())?;
        let socket = network.socket_at(Endpoint::Node(NodeId(1)), 0).map_err(|e| e.to_string())?;
        // The router drops the packet before this call returns.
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
    let release = procfs::KernelVersion::current().unwrap_or(procfs::KernelVersion::new(0, 0, 0));
    let version = (u32::from(release.major), u32::from(release.minor));
    let (major, minor) = KERNEL_OLDEST;
    Check::new("kernel", "counters on the elements of an nftables set", false).verdict(
        version >= KERNEL_OLDEST,
        format!("Linux {}.{}.{}", release.major, release.minor, release.patch),
        format!("use Linux {major}.{minor} or newer"),
    )
}

fn files(nodes: usize) -> Check {
    let wanted = FILES_BASE + FILES_PER_NODE * nodes as u64;
    let limit = getrlimit(Resource::RLIMIT_NOFILE).map_or(0, |(_, hard)| hard);
    Check::new("open files", "connections, logs and namespaces", true).verdict(
        limit >= wanted,
        format!("the limit is {limit}; {nodes} nodes need {wanted}"),
        format!("run `ulimit -Hn {wanted}` as root, or raise `nofile` in /etc/security/limits.conf"),
    )
}

fn tasks(nodes: usize) -> Check {
    let wanted = 64 + TASKS_PER_NODE * nodes as u64;
    let user = getrlimit(Resource::RLIMIT_NPROC).map_or(u64::MAX, |(soft, _)| soft);
    let system = procfs::sys::kernel::pid_max().map_or(u64::MAX, |limit| limit.unsigned_abs().into());
    let limit = user.min(system).min(cgroups::task_limit().unwrap_or(u64::MAX));
    Check::new("processes", "nodes and their threads", true).verdict(
        limit >= wanted,
        format!("the limit is {limit}; {nodes} nodes need {wanted}"),
        format!(
            "run `ulimit -u {wanted}` and `sudo sysctl kernel.pid_max=4194304`; in a container, pass \
             `--pids-limit={wanted}`"
        ),
    )
}

fn memory(nodes: usize) -> Check {
    let wanted = MEMORY_BASE_MIB + MEMORY_PER_NODE_MIB * nodes as u64;
    let machine = Meminfo::current().ok().and_then(|memory| memory.mem_available).unwrap_or(0);
    let available = machine.min(cgroups::free_memory().unwrap_or(u64::MAX)) >> 20;
    Check::new("memory", "the nodes, their in-memory disks, and the history", true).verdict(
        available >= wanted,
        format!("{available} MiB available; {nodes} nodes need {wanted} MiB"),
        "run fewer nodes, or free some memory",
    )
}

/// This check is informational. Pauses use SIGSTOP, because a cgroup is a directory on the host
/// that would outlive a killed harness.
fn freeze() -> Check {
    let is_mounted = ["/sys/fs/cgroup/cgroup.controllers", "/sys/fs/cgroup/unified/cgroup.controllers"];
    let is_mounted = is_mounted.iter().any(|path| fs::exists(path).unwrap_or(false));
    Check::new(
        "cgroup freezer",
        "pausing third-party servers; Hearsay's pause fault uses SIGSTOP and does not need it",
        false,
    )
    .verdict(
        is_mounted,
        if is_mounted { "cgroup v2 is mounted" } else { "cgroup v2 is not mounted" },
        "run `sudo mount -t cgroup2 none /sys/fs/cgroup`",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_many_nodes_are_refused_with_a_suggested_fix() {
        let check = memory(10_000_000);
        assert!(check.is_blocking() && !check.mend.is_empty(), "{check:?}");
        assert!(check.to_string().contains("help: run fewer nodes"), "{check}");
        assert!(files(1_000_000_000).is_blocking());
        assert!(tasks(1_000_000_000).is_blocking());
        assert!(memory(1).ok && files(1).ok && tasks(1).ok);
    }

    #[test]
    fn a_failed_check_has_one_help_line() {
        let check = Check::new("tool", "tests", true).verdict(false, "not installed\nhelp: inner", "outer");
        assert_eq!(check.to_string(), "MISSING tool: not installed\n        needed for tests\n        help: outer");
    }

    #[test]
    fn only_the_chosen_firewall_is_required() {
        let probe = || Probe { nftables: Some("no".to_string()), iptables: Some("no".to_string()), ..Probe::default() };
        let blocking = |firewall| -> Vec<String> {
            network_checks(probe(), firewall, false)
                .into_iter()
                .filter(Check::is_blocking)
                .map(|check| check.name)
                .collect()
        };
        assert_eq!(blocking(FirewallKind::Nftables), ["nftables"]);
        assert_eq!(blocking(FirewallKind::Iptables), ["iptables"]);
        assert_eq!(blocking(FirewallKind::Auto), ["nftables"]);
        let works = Probe { iptables: None, ..probe() };
        assert!(network_checks(works, FirewallKind::Auto, false).iter().all(|check| !check.is_blocking()));
        let no_tun = || Probe { tun: Some("no /dev/net/tun".to_string()), ..Probe::default() };
        assert!(network_checks(no_tun(), FirewallKind::Auto, false).iter().all(|check| !check.is_blocking()));
        assert!(
            network_checks(no_tun(), FirewallKind::Auto, true).iter().any(Check::is_blocking),
            "all there is to test"
        );
    }

    #[test]
    fn disks_that_lose_power_are_only_required_when_asked_for() {
        let refused = || Some("no /dev/fuse".to_owned());
        assert!(disk_check(refused(), DiskKind::Served).is_blocking());
        for disks in [DiskKind::Auto, DiskKind::Plain] {
            let check = disk_check(refused(), disks);
            assert!(
                !check.is_blocking() && !check.ok && check.to_string().contains("only kills the process"),
                "{check}"
            );
        }
        assert!(disk_check(None, DiskKind::Served).ok);
    }
}
