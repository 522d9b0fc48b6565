//! Tests compatibility with earlier releases.
//!
//! The `released` directory contains files from release `c1efd43`: a campaign with every fault
//! kind, a run of that campaign, and the data directories of three nodes. The nodes were killed
//! after the third had missed some writes. The run in `restores` is from release `71eee71`.

use std::fs;
use std::net::UdpSocket;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

use hearsay_tests::{TestDirectory, wait_for};

fn released_directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("released")
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

#[test]
fn a_campaign_and_a_seed_give_the_released_plan() {
    let workdir = TestDirectory::new();
    let campaign = released_directory().join("every-fault.yaml").display().to_string();
    workdir.run(&["run", &campaign, "--sim", "--seed", "2", "--set", "cold_keys=0"]).expect_code(0);
    let plan = read(&workdir.latest().join("plan.yaml")).replace("    settings:\n      cold_keys: 0\n", "");
    assert_eq!(plan, read(&released_directory().join("run/plan.yaml")));
}

#[test]
fn a_released_run_can_be_checked_and_replayed() {
    let workdir = TestDirectory::new();
    let run = released_directory().join("run").display().to_string();
    workdir.run(&["check", &run]).expect_code(0);
    workdir.run(&["run", "--sim", "--plan", &format!("{run}/plan.yaml")]).expect_code(0);
}

/// Current nodes exchange further messages after a restore, which would change the history.
#[test]
fn a_released_run_with_restores_can_be_traced() {
    let run = released_directory().join("restores").display().to_string();
    TestDirectory::new().run(&["trace", &run, "--around", "k1"]).expect_code(0);
}

/// Node processes that are killed when the test ends.
struct Nodes(Vec<Child>);

impl Drop for Nodes {
    fn drop(&mut self) {
        for node in &mut self.0 {
            node.kill().and_then(|()| node.wait()).expect("a node can be killed");
        }
    }
}

#[test]
fn nodes_start_from_released_data_directories() {
    let workdir = TestDirectory::new();
    workdir.run(&["certificates", "--cluster", "kept", "--nodes", "3", "--out", "."]).expect_code(0);
    let sockets = [(); 3].map(|()| UdpSocket::bind("127.0.0.1:0").expect("loopback has free ports"));
    let address = |socket: &UdpSocket| socket.local_addr().expect("the socket is bound").to_string();
    let members: Vec<String> =
        (1..).zip(&sockets).map(|(n, socket)| format!("n{n}: \"{}\"", address(socket))).collect();
    drop(sockets);
    let start = |n: usize| {
        let data = workdir.path().join(format!("n{n}-data"));
        fs::create_dir(&data).expect("the directory is new");
        for file in fs::read_dir(released_directory().join(format!("store/n{n}-data")))
            .expect("the node's data is readable")
            .flatten()
        {
            fs::write(data.join(file.file_name()), fs::read(file.path()).expect("the file can be read"))
                .expect("the file can be written");
        }
        let config = format!(
            "cluster: kept\nnode: n{n}\ndata: n{n}-data\nmembers: {{{}}}\n\
             certificates: {{authority: ca.pem, certificate: n{n}.pem, key: n{n}.key}}\n",
            members.join(", ")
        );
        workdir.file(&format!("n{n}.yaml"), &config);
        let log = fs::File::create(workdir.path().join(format!("n{n}.log"))).expect("the log can be created");
        let mut node = workdir.hearsay(&["node", "--config", &format!("n{n}.yaml")]);
        node.stdout(Stdio::null()).stderr(log).spawn().expect("the node starts")
    };
    let _nodes = Nodes((1..=3).map(start).collect());

    let scan = || {
        Some(workdir.run(&["kv", "--config", "n3.yaml", "scan", "--level", "quorum"]))
            .filter(|output| output.code == Some(0))
    };
    let rows = wait_for("an answer of a quorum", scan).stdout;
    let expected = [
        ("apple", "a newer apple"),
        ("late", "while n3 was away"),
        ("pear", "pear of the last release"),
        ("plum", "plum of the last release"),
    ];
    let found: Vec<(&str, &str)> = rows
        .lines()
        .map(|row| {
            let mut cells = row.split('\t');
            (cells.next().unwrap_or_default(), cells.nth(1).unwrap_or_default())
        })
        .collect();
    assert_eq!(found, expected);
}

/// Programs written for earlier releases use these names, so they must keep compiling.
#[expect(deprecated, reason = "tests the deprecated names")]
#[test]
fn released_names_still_compile() {
    use hearsay::faults::{FaultError, Firewall, FirewallKind};
    use hearsay::links::{BadLinks, LinkError};
    use hearsay::run::execute::{Ran, execute};
    use hearsay::sim::{Hindrance, Parcel, Settings, Tape, Watch, simulate_with};
    use hearsay::{faults, run};

    fn is_named<T: ?Sized>() {}
    is_named::<dyn Firewall>();
    is_named::<(FaultError, FirewallKind, BadLinks, LinkError, Ran)>();
    is_named::<(Hindrance, Parcel, Tape)>();
    is_named::<(hearsay_core::Mark, hearsay_core::Marks, hearsay_core::Reach)>();
    is_named::<(faults::iptables::Iptables, faults::nftables::Nftables, faults::firewall::Pair, faults::evidence::Step)>(
    );
    is_named::<(run::ring::Outside, run::timeline::Turn, run::proof::InForce, run::load::Undone, run::clocks::Reading)>(
    );
    is_named::<(run::cluster::Cluster, run::observer::Observer, hearsay::campaign::LinkRanges)>();
    let _ = (execute, hearsay::input::read_text, run::evidence_text::bit_text, run::timeline::proof_of_healing);
    is_named::<(run::client::Connections, run::stop::Stop, hearsay::disk::SyncTimes, faults::injector::FaultError)>();
    let _ =
        (run::stop::ended_early, run::clocks::show_the_skew, run::clocks::FOLLOWED_WITHIN, hearsay::disk::Disk::heal);
    let _: faults::Pair = (std::net::Ipv4Addr::LOCALHOST, std::net::Ipv4Addr::LOCALHOST);
    let campaign = hearsay::campaign::load("quickstart").expect("the campaign is built in");
    let plan = hearsay::plan::make_plan(&campaign, 5);
    assert!(plan.faults.iter().any(|planned| planned.fault.is_beside()));
    let watch = Watch { tape: Some(Tape::of(["k0".to_owned()])), events: None };
    let simulated = simulate_with(&plan, Settings::default(), watch);
    assert_eq!(simulated.report(&plan, String::new(), String::new()).exit_code, 0);
    assert!(simulated.tape.is_some());
}

#[expect(deprecated, reason = "tests the deprecated names")]
#[test]
fn released_ring_change_functions_still_work() {
    use hearsay::plan::Fault;
    use hearsay::run::ring::{phases_after, told_to_leave};
    use hearsay_core::NodeId;

    let (node, by) = (NodeId(1), NodeId(2));
    let faults = [Fault::Join { node }, Fault::Retire { node }, Fault::Replace { node, by }];
    let asked = faults.map(|fault| (phases_after(&fault).len(), told_to_leave(&fault)));
    assert_eq!(asked, [(1, None), (1, Some(node)), (2, None)]);
}

/// This test also compiles against the released crates.
#[test]
fn faults_are_built_and_matched_by_their_fields() {
    use hearsay::plan::{ClockSkew, Disk, Fault, LinkScope, PartitionShape, Plan};
    use hearsay_core::NodeId;

    let plan = Plan::load(&released_directory().join("run/plan.yaml")).expect("the released plan loads");
    let fault = |number: usize| &plan.faults[number - 1].fault;
    let nodes = |numbers: &[u16]| numbers.iter().copied().map(NodeId).collect::<Vec<_>>();
    let clocks = vec![ClockSkew { node: NodeId(2), offset_ns: 10_479_953, drift_ppb: 68_363 }];
    for (number, expected) in [
        (1, Fault::Join { node: NodeId(6) }),
        (2, Fault::Wipe { node: NodeId(4) }),
        (3, Fault::Leave { nodes: nodes(&[2]), join: Disk::Kept }),
        (4, Fault::Replace { node: NodeId(1), by: NodeId(7) }),
        (6, Fault::SlowDisk { nodes: nodes(&[2]), sync_ms: 7 }),
        (7, Fault::PowerCut { nodes: nodes(&[3, 4, 5, 6, 7]), hold_ms: 101, torn: true, seed: 1_855_629_529 }),
        (8, Fault::Clock { clocks }),
        (9, Fault::Crash { nodes: nodes(&[7]) }),
        (10, Fault::Pause { nodes: nodes(&[3]) }),
        (14, Fault::FailingDisk { nodes: nodes(&[2]) }),
        (15, Fault::Retire { node: NodeId(3) }),
    ] {
        assert_eq!(*fault(number), expected);
    }
    assert!(
        matches!(fault(11), Fault::Partition { shape: PartitionShape::IsolateOne, blocked } if blocked.len() == 10)
    );
    assert!(matches!(
        fault(5),
        Fault::Links { scope: LinkScope::Nodes, impaired, conditions } if impaired.len() == 20 && conditions.latency_ms == 5
    ));
    let touched =
        [1, 2, 3, 4, 8, 11, 13].map(|number| (fault(number).processes().len(), fault(number).empties().len()));
    assert_eq!(touched, [(0, 0), (1, 1), (1, 0), (0, 0), (1, 0), (0, 0), (1, 1)]);
}

/// This test also compiles against the released crates.
#[test]
fn fault_variants_keep_their_released_shapes() {
    use hearsay::campaign::{Size, Span, Variant, parse};
    use hearsay::plan::{Disk, LinkScope, PartitionShape};

    let campaign = parse("every-fault.yaml", &read(&released_directory().join("every-fault.yaml")))
        .expect("the released campaign parses");
    let kinds = campaign.faults.expect("the campaign has faults").kinds;
    let mut first: Vec<Variant> = kinds.iter().map(|kind| kind.variants[0]).collect();
    assert!(matches!(first.remove(7), Variant::Links(LinkScope::Nodes, ranges) if ranges.jitter.max_ms == 10));
    let one = Size::Count(1);
    let expected = [
        Variant::Partition(PartitionShape::Halves),
        Variant::Crash(one),
        Variant::Pause(one),
        Variant::Wipe,
        Variant::PowerCut(Size::All),
        Variant::SlowDisk(one, Span { min_ms: 5, max_ms: 50 }),
        Variant::FailingDisk(one),
        Variant::Clock { size: one, offset_ns: (-50_000_000, 50_000_000), drift_ppb: (-100_000, 100_000) },
        Variant::Leave(one, Disk::Kept),
        Variant::Join,
        Variant::Retire,
        Variant::Replace,
    ];
    assert_eq!(first, expected);
}
