//! The released list of benchmarks.

use clap::ValueEnum;

/// A group of benchmarks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum What {
    /// Reads and durable writes on one node, compared with a bare QUIC echo server.
    KeyValue,
    /// Quorum reads and writes on three nodes.
    Quorum,
    /// The rate at which hints are replayed to a restarted node.
    Hints,
    /// Throughput, startup, convergence and the cost of an idle node, at several cluster sizes.
    Cluster,
    /// The time to change a network partition.
    Partition,
    /// The throughput of the history recorder.
    Recorder,
    /// Simulated events per second, and the time and memory needed for thousands of nodes.
    Simulator,
    /// Broadcasts among 10,000 simulated nodes, and among 100 and 200 real nodes.
    Gossip,
    /// The traffic of an idle node at several cluster sizes.
    Idle,
}
