//! Tests compatibility with earlier releases.
//!
//! The `released` directory contains files from release `c1efd43`: a run with every kind of fault,
//! and the data directories of three nodes. The nodes were killed
//! after the third had missed some writes. The run in `restores` is from release `71eee71`.

use std::fs;
use std::net::UdpSocket;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

use hearsay_tests::{TestDirectory, wait_for};

fn released_directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("released")
}

#[test]
fn a_released_run_can_be_checked_and_replayed() {
    let workdir = TestDirectory::new();
    let run = released_directory().join("run").display().to_string();
    workdir.run(&["check", &run]).expect_code(0);
    workdir.run(&["run", "--sim", "--plan", &format!("{run}/plan.yaml")]).expect_code(0);
}

#[test]
fn a_run_of_a_newer_format_is_refused() {
    let workdir = TestDirectory::new();
    workdir.run(&["run", "--sim", "hints", "--store", "runs"]).expect_code(0);
    let path = workdir.path().join("runs/latest/plan.yaml");
    let plan = fs::read_to_string(&path).unwrap();
    fs::write(&path, plan.replacen(&format!("format: {}", hearsay::plan::FORMAT), "format: 99", 1)).unwrap();
    for command in ["check", "report", "show", "logs", "trace"] {
        workdir.run(&[command, "runs/latest"]).expect_code(64).expect_output("has format 99");
    }
}

/// Current nodes exchange further messages after a restore, which changes the history.
#[test]
fn a_released_run_with_restores_can_be_traced() {
    let run = released_directory().join("restores").display().to_string();
    let output = TestDirectory::new().run(&["trace", &run, "--around", "k1"]);
    assert!(output.expect_code(0).stdout.contains("only a build of commit"), "{}", output.stdout);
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

#[test]
fn the_faults_of_a_released_plan_keep_their_fields() {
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
