//! Tests `hearsay overlay` on a running cluster.

use std::process::Stdio;

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::{TestDirectory, wait_for};

/// Node processes that are killed when the test ends.
struct Nodes(Vec<std::process::Child>);

impl Drop for Nodes {
    fn drop(&mut self) {
        for node in &mut self.0 {
            let _ = node.kill();
            let _ = node.wait();
        }
    }
}

#[test]
fn the_overlay_of_a_running_cluster_is_drawn_over_time() {
    reserve(Load::Heavy);
    const NODES: usize = 7;
    let workdir = TestDirectory::new();
    workdir.run(&["certificates", "--cluster", "demo", "--nodes", "7", "--out", "demo"]).expect_code(0);

    let sockets: Vec<std::net::UdpSocket> =
        (0..NODES).map(|_| std::net::UdpSocket::bind("127.0.0.1:0").expect("a port is free")).collect();
    let members: Vec<String> = (1..)
        .zip(&sockets)
        .map(|(node, socket)| format!("n{node}: \"{}\"", socket.local_addr().expect("the socket is bound")))
        .collect();
    let members = members.join(", ");
    drop(sockets);

    let mut nodes = Nodes(Vec::new());
    for node in 1..=NODES {
        let text = format!(
            "cluster: demo\nnode: n{node}\ndata: n{node}-data\n\
             certificates: {{authority: ca.pem, certificate: n{node}.pem, key: n{node}.key}}\nmembers: {{{members}}}\n\
             settings: {{dissemination: {{protocol: plumtree, membership: hyparview, hyparview: {{active_max: 3}}}}}}\n"
        );
        let file = workdir.file(&format!("demo/n{node}.yaml"), &text);
        let mut command = workdir.hearsay(&["node", "--config", file.to_str().expect("the path is UTF-8")]);
        nodes.0.push(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("the process starts"));
    }

    let render = |moments: &str| {
        let config = "demo/n1.yaml";
        let svg = "overlay.svg";
        workdir.run(&["overlay", "--config", config, "--moments", moments, "--every", "0.5", "--svg", svg])
    };
    wait_for("one overlay of seven, and a broadcast at each", || {
        workdir.run(&["kv", "--config", "demo/n1.yaml", "publish", "hello"]);
        let output = render("1");
        let is_connected = output.stdout.contains("7 nodes") && output.stdout.contains(" 0 dead, 1 component");
        (is_connected && hearsay_tests::unwrapped(&output.stdout).contains(" reached 7 nodes,")).then_some(())
    });

    nodes.0.pop().expect("a node is running").kill().expect("the process can be killed");
    let output = render("2");
    output.expect_code(0).expect_output("after 0.0 s").expect_output("6 nodes");
    let svg = std::fs::read_to_string(workdir.path().join("overlay.svg")).expect("the diagram exists");
    // The unresponsive node is still drawn, as dead, in both snapshots.
    assert_eq!((svg.matches("<circle").count(), svg.matches("n7, dead</title>").count()), (12, 2), "{svg}");
}
