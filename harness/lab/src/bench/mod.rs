//! `hearsay bench`: measures the project's performance figures, each against a reference in the
//! same run.
//!
//! Machines are shared and noisy, so the ratio to the reference matters more than absolute times.
//! Targets are printed next to the results, but do not affect the exit code.

mod cluster;
mod convergence;
mod dissemination;
mod echo;
mod gossip;
mod hints;
mod idle;
mod key_value;
pub(crate) mod local_cluster;
mod measure;
mod network;
mod recorder;
mod redis;
mod repair;
mod simulator;
mod throughput;
mod usage;

use std::cell::OnceCell;
use std::process::ExitCode;
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use clap::{Args, ValueEnum};
use hearsay_core::Conflict;
use hearsay_sandbox::Sandbox;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::runtime::Runtime;

use self::throughput::Costs;

pub(crate) use gossip::configuration;
pub(crate) use gossip::{Gossiped, Scope, gossiped};
pub use idle::Sent;
pub use local_cluster::{EchoServerArgs, serve_echo};
pub use simulator::{BenchSimulatedArgs, measure_size};

/// A group of benchmarks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Group {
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
    /// A restart, a repair, a refill and a join with many keys, compared with QUIC and Redis.
    Repair,
}

/// Arguments of `hearsay bench`.
#[derive(Args, Debug)]
pub struct BenchArgs {
    /// The benchmarks to run. By default, as many as finish within five minutes.
    #[arg(value_enum, value_name = "BENCHMARK")]
    what: Vec<Group>,
    /// The duration of each measurement, such as 500ms.
    #[arg(long = "time", alias = "seconds", value_name = "TIME", default_value = "2s", value_parser = seconds)]
    time: Duration,
    /// How many times to repeat each measurement and its reference. The median is reported. The repair
    /// benchmark repeats only the refill.
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// The numbers of in-flight requests for the key-value and quorum benchmarks, separated by commas.
    #[arg(long, value_delimiter = ',', default_values_t = [1, 16, 64, 256])]
    in_flight: Vec<usize>,
    /// The numbers of keys for the repair benchmark, separated by commas [default: 100000,1000000].
    #[arg(long, value_delimiter = ',', value_parser = clap::value_parser!(u32).range(1_000..=10_000_000))]
    keys: Vec<u32>,
    /// Print each result as a line of JSON instead of a table row.
    #[arg(long)]
    json: bool,
}

/// Parses a duration, or a bare number of seconds.
fn seconds(text: &str) -> Result<Duration, String> {
    match text.parse() {
        Ok(seconds) => Duration::try_from_secs_f64(seconds).map_err(|error| error.to_string()),
        Err(_) => hearsay_support::durations::parse_time(text).map_err(|error| error.to_string()),
    }
}

/// How long and how often to measure.
struct Options {
    duration: Duration,
    rounds: usize,
    /// Requests in flight.
    in_flight: Vec<usize>,
}

/// One row of the results.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Figure {
    /// A description of the quantity that was measured.
    pub(crate) what: String,
    pub(crate) measured: String,
    /// The baseline with which the measurement is compared.
    pub(crate) reference: String,
    /// The measured value divided by the reference, if they are comparable.
    ratio: Option<f64>,
    pub(crate) goal: Option<String>,
    /// Whether the goal was met, or `None` if there is no goal.
    pub(crate) met: Option<bool>,
}

/// Arguments of the hidden command that measures inside a sandbox of its own.
#[derive(Args, Debug)]
pub struct BenchInsideArgs {
    #[arg(value_enum)]
    what: Group,
    nodes: u16,
    #[arg(long)]
    rounds: usize,
    #[arg(long, default_value = "1s", value_parser = seconds)]
    time: Duration,
    /// The broadcast protocol of the `gossip` benchmark.
    #[arg(long, default_value = "plumtree")]
    protocol: String,
    /// The parts of the `gossip` benchmark to run.
    #[arg(long, value_enum, default_value = "broadcasts")]
    scope: Scope,
}

/// Runs the requested benchmarks and prints their results.
///
/// # Errors
/// Returns an error if a benchmark fails. Earlier results have already been printed.
pub fn run(args: &BenchArgs) -> Result<ExitCode> {
    anyhow::ensure!(
        !args.time.is_zero() && args.rounds > 0 && !args.in_flight.contains(&0),
        "--time, --rounds and --in-flight must be greater than 0"
    );

    anyhow::ensure!(
        args.keys.is_empty() || args.what.contains(&Group::Repair),
        "--keys applies only to the repair benchmark\nhelp: run `hearsay bench repair`, or remove --keys"
    );
    let keys = if args.keys.is_empty() { &[100_000, 1_000_000] } else { &args.keys[..] };
    let options = Options { duration: args.time, rounds: args.rounds, in_flight: args.in_flight.clone() };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let begun = Instant::now();
    let mut skipped = Vec::new();
    if !args.json {
        print!("{}", row(&["benchmark", "measured", "reference", "ratio", "target", ""]));
    }

    for benchmark in benchmarks(&options, keys, &runtime) {
        let is_named = args.what.contains(&benchmark.group);
        if !is_named && !args.what.is_empty() {
            continue;
        }
        if !is_named && (benchmark.takes_minutes || begun.elapsed() > START_DEADLINE) {
            skipped.push(benchmark.group);
            continue;
        }

        eprintln!("measuring {} ({:.0} s elapsed)", benchmark.name, begun.elapsed().as_secs_f64());
        for figure in (benchmark.measure)().with_context(|| benchmark.name.clone())? {
            match args.json {
                true => println!("{}", serde_json::to_string(&figure).expect("figures always serialize")),
                false => print!("{}", figure.row()),
            }
        }
    }

    skipped.dedup();
    if !skipped.is_empty() {
        let names: Vec<String> = skipped.into_iter().map(name_of).collect();
        eprintln!("note: some slow benchmarks were skipped; to run them, use `hearsay bench {}`", names.join(" "));
    }
    Ok(ExitCode::SUCCESS)
}

/// If no benchmark is named, none starts after this time, so that the command ends within five
/// minutes.
const START_DEADLINE: Duration = Duration::from_secs(200);

/// One measurement.
struct Benchmark<'a> {
    group: Group,
    name: String,
    /// Whether the benchmark is so slow that it runs only when named.
    takes_minutes: bool,
    measure: Box<dyn Fn() -> Result<Vec<Figure>> + 'a>,
}

/// Returns all benchmarks in the order in which they run.
fn benchmarks<'a>(options: &'a Options, keys: &[u32], runtime: &'a Runtime) -> Vec<Benchmark<'a>> {
    let mut all = Vec::new();
    let mut add = |group: Group, name: &str, takes_minutes, measure: Box<dyn Fn() -> Result<Vec<Figure>> + 'a>| {
        all.push(Benchmark { group, name: name.to_owned(), takes_minutes, measure });
    };

    add(Group::KeyValue, "one node", false, Box::new(|| runtime.block_on(key_value::against_echo(options))));
    add(Group::KeyValue, "rateless writes", false, Box::new(|| runtime.block_on(key_value::rateless_writes(options))));
    add(Group::Quorum, "a quorum of three nodes", false, Box::new(|| runtime.block_on(key_value::quorum(options))));
    add(Group::Hints, "hints", false, Box::new(|| runtime.block_on(hints::replay(options))));

    for nodes in [5, 200] {
        let measure = move || run_in_new_sandbox(Group::Partition, nodes, options);
        add(Group::Partition, &format!("partition with {nodes} nodes"), false, Box::new(measure));
    }
    let smallest = Rc::new(OnceCell::new());
    for nodes in [5, 10, 50, 100, 200] {
        let smallest = Rc::clone(&smallest);
        let measure = move || {
            let (mut figures, costs): (Vec<Figure>, Costs) = run_in_new_sandbox(Group::Cluster, nodes, options)?;
            figures.extend(costs.figures(smallest.get_or_init(|| costs)));
            Ok(figures)
        };
        add(Group::Cluster, &format!("cluster with {nodes} nodes"), false, Box::new(measure));
    }

    add(Group::Cluster, "1,000 simulated nodes", true, Box::new(|| simulator::idle_cluster(1_000)));
    for (nodes, is_simulated) in [(10, false), (100, false), (200, false), (1_000, true)] {
        add(
            Group::Cluster,
            &format!("convergence of {nodes} nodes"),
            true,
            Box::new(move || convergence::measure(nodes, is_simulated)),
        );
    }

    add(Group::Recorder, "the recorder", false, Box::new(|| recorder::recorder(options)));
    add(Group::Simulator, "the simulator", false, Box::new(|| simulator::quickstart(options)));
    add(Group::Gossip, "broadcasts among simulated nodes", false, Box::new(dissemination::figures));
    add(Group::Simulator, "the simulator with thousands of nodes", true, Box::new(simulator::sizes));
    add(Group::Gossip, "broadcasts among real nodes", true, Box::new(gossip::figures));
    add(Group::Idle, "idle nodes", true, Box::new(idle::figures));
    // These come last, because their signal handlers stay installed.
    for (policy, conflict) in [("lww", Conflict::Lww), ("dcc", Conflict::Dcc)] {
        for &keys in keys {
            let name = format!("{keys} keys, {policy}");
            let title = format!("repairs of {name}");
            add(
                Group::Repair,
                &title,
                true,
                Box::new(move || runtime.block_on(repair::measure(&name, keys, conflict, options.rounds))),
            );
        }
    }

    all
}

/// Returns the command-line name of a benchmark group.
fn name_of(what: Group) -> String {
    what.to_possible_value().expect("no benchmark is hidden").get_name().to_owned()
}

/// A sandbox holds one network, so each measurement has a process and a sandbox of its own.
fn run_in_new_sandbox<T: DeserializeOwned>(what: Group, nodes: u16, options: &Options) -> Result<T> {
    let name = name_of(what);
    let output = std::process::Command::new("/proc/self/exe")
        .args(["bench-inside", &name, &nodes.to_string(), "--rounds", &options.rounds.to_string()])
        .args(["--time", &options.duration.as_secs_f64().to_string()])
        .stderr(std::process::Stdio::inherit())
        .output()?;
    anyhow::ensure!(output.status.success(), "the {name} benchmark with {nodes} nodes failed: {}", output.status);
    serde_json::from_slice(&output.stdout)
        .with_context(|| format!("could not parse the output of the {name} benchmark with {nodes} nodes"))
}

/// Runs one benchmark inside `sandbox` and prints its results as JSON.
///
/// # Errors
/// Returns an error if the benchmark fails or does not run in a sandbox.
pub fn run_inside(args: &BenchInsideArgs, sandbox: &Sandbox) -> Result<ExitCode> {
    let options = Options { duration: args.time, rounds: args.rounds, in_flight: Vec::new() };
    let json = match args.what {
        Group::Partition => serde_json::to_string(&network::partition(sandbox, args.nodes, &options)?)?,
        Group::Cluster => {
            let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
            serde_json::to_string(&runtime.block_on(cluster::cluster(sandbox, args.nodes, &options))?)?
        }
        Group::Gossip => {
            let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
            let gossiped = runtime.block_on(gossip::measure(sandbox, args.nodes, &args.protocol, args.scope))?;
            serde_json::to_string(&gossiped)?
        }
        Group::KeyValue
        | Group::Quorum
        | Group::Hints
        | Group::Recorder
        | Group::Simulator
        | Group::Idle
        | Group::Repair => {
            anyhow::bail!("this benchmark does not run in a sandbox")
        }
    };
    println!("{json}");
    Ok(ExitCode::SUCCESS)
}

impl Figure {
    fn row(&self) -> String {
        let ratio = self.ratio.map_or(String::new(), |ratio| format!("{ratio:.2}"));
        let met = self.met.map_or("", |met| if met { "met" } else { "NOT met" });
        row(&[&self.what, &self.measured, &self.reference, &ratio, self.goal.as_deref().unwrap_or_default(), met])
    }
}

/// Formats a table row. Widths are fixed because rows are printed as they are measured.
fn row(cells: &[&str; 6]) -> String {
    let [what, measured, reference, ratio, goal, met] = cells;
    let line = format!("{what:<52}  {measured:<34}  {reference:<44}  {ratio:>6}  {goal:<22}  {met}");
    format!("{}\n", line.trim_end())
}
