//! `hearsay maelstrom test`, which accepts the command line of Maelstrom (Kingsbury,
//! <https://github.com/jepsen-io/maelstrom>).
//!
//! The command writes a subject file and a campaign file to the store, and runs the campaign as
//! `hearsay run` does. Seeds, batches and replays therefore work as for any other campaign, and
//! users can edit the files.

use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::builder::PossibleValuesParser;
use clap::{Args, Parser, Subcommand, ValueEnum};
use hearsay_engine::store::write_atomically;
use hearsay_plan::campaign::PROCESSES_MAX;
use hearsay_sandbox::Sandbox;
use hearsay_workloads::MaelstromWorkload;

use crate::cli::output::{announce, print_stderr, report_usage_error, warn};
use crate::cli::{Cli, Command, run};

const DEFAULT_NODE_COUNT: u16 = 5;
const DEFAULT_NEMESIS_INTERVAL_S: u32 = 10;
const DEFAULT_MAX_TXN_LENGTH: u32 = 4;
const DEFAULT_MAX_WRITES_PER_KEY: u32 = 16;
/// Maelstrom waits this long before its final reads.
const DEFAULT_CONVERGE_WITHIN_S: u32 = 10;
/// In the kafka workload, Maelstrom polls for another 10 seconds after its wait.
const DEFAULT_KAFKA_CONVERGE_WITHIN_S: u32 = 20;

/// The arguments of `hearsay maelstrom`.
#[derive(Debug, Args)]
pub(crate) struct MaelstromArgs {
    #[command(subcommand)]
    command: MaelstromCommand,
}

#[derive(Debug, Subcommand)]
enum MaelstromCommand {
    /// Run a program as the nodes of a cluster, inject faults, and check the history
    Test(Box<TestArgs>),
}

/// The flags of Maelstrom's `test` command, and a few that only Hearsay has.
// A flag that applies to only some runs is an `Option`, so that a warning can name it.
#[derive(Debug, Args)]
struct TestArgs {
    /// The workload, which also selects the models
    #[arg(short, long, default_value = "lin-kv", value_parser = PossibleValuesParser::new(MaelstromWorkload::ALL.iter().map(|(name, ..)| *name)))]
    workload: String,
    /// The node program. Put its arguments at the end, after `--`
    #[arg(long, value_name = "FILE")]
    bin: PathBuf,
    /// Arguments for the node program
    #[arg(last = true, value_name = "ARGUMENT")]
    arguments: Vec<String>,
    /// The number of nodes [default: 5]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=i64::from(PROCESSES_MAX)))]
    node_count: Option<u16>,
    /// The names of the nodes in messages, separated by commas, such as n0,n1,n2. As in Maelstrom,
    /// the names begin at n0 with --node-count, and at n1 without either option
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    nodes: Vec<String>,
    /// The number of clients, either in total or per node (2n means two per node)
    #[arg(long, value_name = "N", default_value = "1n", value_parser = parse_concurrency)]
    concurrency: Concurrency,
    /// How long the workload runs, in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = clap::value_parser!(u32).range(1..=3600))]
    time_limit: u32,
    /// Operations per second, for all clients together
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rate: u32,
    /// The mean latency of messages between nodes, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 0, value_parser = clap::value_parser!(u32).range(..=60_000))]
    latency: u32,
    /// The distribution of the latency [default: constant]
    #[arg(long, value_name = "KIND", value_parser = ["constant", "uniform", "exponential"])]
    latency_dist: Option<String>,
    /// The faults to inject, separated by commas
    #[arg(long, value_name = "FAULTS", value_delimiter = ',')]
    nemesis: Vec<Nemesis>,
    /// The mean duration of a fault, and of the pause between faults, in seconds [default: 10]
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..=3600))]
    nemesis_interval: Option<u32>,
    /// The topology that nodes receive in the broadcast workload [default: grid]
    #[arg(long, value_name = "KIND", value_parser = ["line", "grid", "tree", "tree2", "tree3", "tree4", "total"])]
    topology: Option<String>,
    /// The fraction of operations that must succeed: `total`, or a number from 0.01 to 1
    #[arg(long, value_name = "SHARE", value_parser = parse_availability)]
    availability: Option<u8>,
    /// The consistency models that transactions must satisfy, separated by commas. The default is
    /// strict-serializable
    #[arg(long, value_name = "MODELS", value_delimiter = ',', value_parser = PossibleValuesParser::new(transaction_models()))]
    consistency_models: Vec<String>,
    /// The number of keys in use at a time
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    key_count: Option<u32>,
    /// The maximum number of reads and writes in a transaction [default: 4]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=100))]
    max_txn_length: Option<u32>,
    /// For transactions and kafka: switch to new keys after about this many writes per key
    /// [default: 16]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    max_writes_per_key: Option<u32>,
    /// Print the nodes' standard error after the run. It is always saved in the run's logs
    #[arg(long)]
    log_stderr: bool,
    /// Run this many tests and print one summary
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    test_count: u32,
    /// The seed that generates the faults and operations. By default, a random seed is chosen and
    /// printed
    #[arg(long, value_name = "S")]
    seed: Option<u64>,
    /// How long to wait for the nodes to converge before the final reads, in seconds
    /// [default: 10, or 20 for kafka]
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(..=3600))]
    converge_within: Option<u32>,
    /// The directory in which runs are stored
    #[arg(long, value_name = "DIR", default_value = "store")]
    store: PathBuf,
    /// Print the verdict as one JSON object
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Nemesis {
    /// Drop messages between nodes
    Partition,
    /// Pause and resume processes
    Pause,
    /// Kill and restart processes. Use this only for nodes that persist their state
    #[value(name = "kill", alias = "crash")]
    Crash,
}

impl Nemesis {
    /// Returns the start of the fault's YAML entry. The caller adds the duration and the closing
    /// brace.
    fn yaml_prefix(self, nodes: u16) -> &'static str {
        match self {
            Nemesis::Partition if nodes > 2 => "partition: {shapes: [isolate-one, random-halves, majorities-ring]",
            Nemesis::Partition => "partition: {shapes: [isolate-one]",
            Nemesis::Pause => "pause: {nodes: one",
            Nemesis::Crash => "crash: {nodes: one",
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum Concurrency {
    Clients(u32),
    PerNode(u32),
}

fn parse_concurrency(text: &str) -> Result<Concurrency, String> {
    let (number, variant): (_, fn(u32) -> Concurrency) = match text.strip_suffix('n') {
        Some(number) => (number, Concurrency::PerNode),
        None => (text, Concurrency::Clients),
    };
    let number = number.parse().ok().filter(|number| (1..=10_000).contains(number));
    number.map(variant).ok_or_else(|| "expected a number from 1 to 10000, or a number per node, such as 2n".to_owned())
}

/// Parses `--availability` into a percentage.
fn parse_availability(text: &str) -> Result<u8, String> {
    let share = if text == "total" { Some(1.0) } else { text.parse::<f64>().ok() };
    let percent = share.map(|share| share * 100.0).filter(|percent| (1.0..=100.0).contains(percent));
    let integral = percent.filter(|percent| (percent - percent.round()).abs() < 1e-6);
    integral
        .map(|percent| percent.round() as u8)
        .ok_or_else(|| "expected `total`, or a multiple of 0.01 from 0.01 to 1, such as 0.95".to_owned())
}

fn transaction_models() -> impl Iterator<Item = &'static str> {
    let all = MaelstromWorkload::TxnListAppend.checkers().iter().copied();
    all.filter(|name| *name != "availability")
}

/// Writes the campaign that the flags describe, and runs it.
pub(crate) fn run(args: &MaelstromArgs, inside: Option<Sandbox>) -> ExitCode {
    let MaelstromCommand::Test(test) = &args.command;
    let is_outside = inside.is_none();
    let campaign = match test.write_campaign(is_outside) {
        Ok(campaign) => campaign,
        Err(error) => return report_usage_error(&error),
    };
    let path = campaign.display().to_string();
    let store = test.store.display().to_string();
    let mut arguments = vec!["hearsay".to_owned(), "run".to_owned(), path.clone(), "--store".to_owned(), store];
    arguments.extend(test.seed.into_iter().flat_map(|seed| ["--seed".to_owned(), seed.to_string()]));
    if test.test_count > 1 {
        arguments.extend(["--seeds".to_owned(), test.test_count.to_string()]);
    }
    arguments.extend(test.json.then(|| "--json".to_owned()));
    let Ok(Cli { command: Command::Run(run), .. }) = Cli::try_parse_from(arguments) else {
        unreachable!("the generated arguments are valid for `run`")
    };
    if is_outside {
        for warning in &test.warnings() {
            warn(warning);
        }
        announce(&format!("generated campaign: {path}\n"));
    }
    let code = run::run(&run, inside);
    if is_outside && test.log_stderr {
        print_logs(&test.store);
    }
    code
}

fn is_transactional(workload: MaelstromWorkload) -> bool {
    matches!(workload, MaelstromWorkload::TxnListAppend | MaelstromWorkload::TxnRwRegister)
}

impl TestArgs {
    fn workload(&self) -> MaelstromWorkload {
        MaelstromWorkload::named(&self.workload).expect("clap accepts only known workloads")
    }

    fn node_count(&self) -> u16 {
        match self.nodes.len() {
            0 => self.node_count.unwrap_or(DEFAULT_NODE_COUNT),
            names => u16::try_from(names).unwrap_or(u16::MAX),
        }
    }

    /// Returns a warning for each flag that does not have its usual effect in this run. Maelstrom
    /// accepts such flags, so they are not errors.
    fn warnings(&self) -> Vec<String> {
        use MaelstromWorkload as W;
        let workload = self.workload();
        let has_transactions = is_transactional(workload);
        let is_kafka = workload == W::Kafka;
        let in_workload = &*format!("in the {} workload", self.workload);
        let has_final_reads = !matches!(workload, W::Echo | W::UniqueIds);
        let has_keys = has_transactions || is_kafka || workload == W::LinKv;

        // Each row has the flag, whether it was given, whether it applies, and the reason if not.
        let flags = [
            ("--topology", self.topology.is_some(), workload == W::Broadcast, in_workload),
            ("--key-count", self.key_count.is_some(), has_keys, in_workload),
            ("--max-txn-length", self.max_txn_length.is_some(), has_transactions, in_workload),
            ("--max-writes-per-key", self.max_writes_per_key.is_some(), has_transactions || is_kafka, in_workload),
            ("--converge-within", self.converge_within.is_some(), has_final_reads, in_workload),
            ("--latency-dist", self.latency_dist.is_some(), self.latency > 0, "without --latency"),
            ("--nemesis-interval", self.nemesis_interval.is_some(), !self.nemesis.is_empty(), "without --nemesis"),
        ];
        let unused = flags.into_iter().filter(|&(_, is_given, applies, _)| is_given && !applies);
        let mut warnings: Vec<String> =
            unused.map(|(flag, .., reason)| format!("{flag} has no effect {reason}")).collect();

        let interval_ms = self.nemesis_interval_ms();
        if !self.nemesis.is_empty() && self.nemesis_interval.is_some_and(|seconds| seconds * 1_000 > interval_ms) {
            warnings.push(format!(
                "--nemesis-interval is reduced to {interval_ms} ms, so that every fault fits into --time-limit"
            ));
        }
        if self.log_stderr && self.test_count > 1 {
            warnings.push("with --test-count, --log-stderr prints only the logs of the latest stored run".to_owned());
        }
        warnings
    }

    /// Returns the mean duration of a fault, limited so that a fault of each kind fits into the run.
    fn nemesis_interval_ms(&self) -> u32 {
        let requested_ms = self.nemesis_interval.unwrap_or(DEFAULT_NEMESIS_INTERVAL_S) * 1_000;
        requested_ms.min(self.time_limit * 1_000 / (self.nemesis.len() as u32 + 1))
    }

    /// Returns the path of the campaign file, whose name is a hash of its contents. If
    /// `should_write` is set, also writes that file and the subject file.
    fn write_campaign(&self, should_write: bool) -> Result<PathBuf, String> {
        let workload = self.workload();
        if let Some(count) = self.node_count.filter(|&count| count != self.node_count()) {
            return Err(format!(
                "--node-count is {count}, but --nodes lists {} names\nhelp: remove --node-count",
                self.nodes.len()
            ));
        }
        if !self.consistency_models.is_empty() && !is_transactional(workload) {
            return Err(format!(
                "--consistency-models is only for transactions, and the workload {} has none\n\
                 help: remove the option, or use txn-list-append or txn-rw-register",
                self.workload
            ));
        }
        if self.nemesis.contains(&Nemesis::Partition) && self.node_count() < 2 {
            return Err("a partition needs at least two nodes\nhelp: raise --node-count".to_owned());
        }

        let nodes = self.subject()?;
        let name = format!("maelstrom-{}", self.workload);
        let mut hasher = DefaultHasher::new();
        let campaign = |file: &str| self.campaign(&name, workload, file);
        (&nodes, campaign("")).hash(&mut hasher);
        let hash = hasher.finish() as u32;

        let directory = self.store.join(&name);
        let nodes_file = format!("nodes-{hash:08x}.yaml");
        let path = directory.join(format!("campaign-{hash:08x}.yaml"));
        if should_write {
            fs::create_dir_all(&directory).map_err(|error| format!("cannot write {}: {error}", path.display()))?;
            write_unless_edited(&directory.join(&nodes_file), &nodes)?;
            write_unless_edited(&path, &campaign(&nodes_file))?;
        }
        Ok(path)
    }

    /// Returns the contents of the subject file.
    fn subject(&self) -> Result<String, String> {
        let working_directory =
            std::env::current_dir().map_err(|error| format!("cannot determine the current directory: {error}"))?;
        let bin = resolve_program(&self.bin)?;
        let arguments: Vec<&str> =
            [bin.as_str()].into_iter().chain(self.arguments.iter().map(String::as_str)).collect();
        let name = self.bin.file_stem().unwrap_or_default().to_string_lossy().to_lowercase();
        let name: String = name.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '-' }).take(60).collect();
        let name = Some(name.trim_matches('-')).filter(|name| !name.is_empty()).unwrap_or("node");
        // JSON is valid YAML, so this quotes any value correctly.
        let text = |value: serde_json::Value| value.to_string();
        // Maelstrom numbers the nodes from n0 with `--node-count`, and from n1 without any option.
        let numbered: Vec<String> = (0..self.node_count.unwrap_or(0)).map(|number| format!("n{number}")).collect();
        let node_names = match if self.nodes.is_empty() { &numbered } else { &self.nodes }.as_slice() {
            [] => String::new(),
            names => format!("node_names: {}\n", text(names.iter().map(|name| name.trim()).collect())),
        };
        Ok(format!(
            "subject: {}\nnodes: {}\n{node_names}folder: {}\nstart: {}\n\
             client: {{maelstrom: {{latency_ms: {}, latency_dist: {}, topology: {}}}}}\n",
            text(name.into()),
            self.node_count(),
            text(working_directory.to_string_lossy().into()),
            text(arguments.into()),
            self.latency,
            self.latency_dist.as_deref().unwrap_or("constant"),
            self.topology.as_deref().unwrap_or("grid"),
        ))
    }

    /// Returns the contents of the campaign file. `nodes_file` is the name of the subject file.
    fn campaign(&self, name: &str, workload: MaelstromWorkload, nodes_file: &str) -> String {
        use MaelstromWorkload as W;
        let clients = match self.concurrency {
            Concurrency::Clients(clients) => clients,
            Concurrency::PerNode(clients) => clients * u32::from(self.node_count()),
        };
        let keys = match workload {
            W::LinKv | W::Kafka => self.key_count.unwrap_or(4),
            _ if is_transactional(workload) => self.key_count.unwrap_or(10),
            _ => 1,
        };
        let timeout_ms = if workload == W::LinKv { (10 * self.latency).max(1_000) } else { 5_000 };

        let mut extra = String::new();
        if is_transactional(workload) {
            extra.push_str(&format!(
                ", key_choice: zipf, txn_length: {}",
                self.max_txn_length.unwrap_or(DEFAULT_MAX_TXN_LENGTH)
            ));
        }
        if is_transactional(workload) || workload == W::Kafka {
            let writes = self.max_writes_per_key.unwrap_or(DEFAULT_MAX_WRITES_PER_KEY).min(1_000_000);
            extra.push_str(&format!(", writes_per_key: {writes}"));
        }
        if workload == W::Broadcast {
            // Bursts would let nodes batch more, so the message counts would differ from Maelstrom's.
            extra.push_str(", bursts: 0");
        }
        if let Some(percent) = self.availability {
            extra.push_str(&format!(", success_in_faults: {percent}%"));
        }

        let mut expect: Vec<&str> = self.consistency_models.iter().map(String::as_str).collect();
        if expect.is_empty() {
            expect.extend(workload.checkers().first());
        }
        expect.extend(self.availability.map(|_| "availability"));
        let mut expected: String = expect.iter().map(|checker| format!("  {checker}: holds\n")).collect();
        if workload.checkers().contains(&"set-full") {
            // The report shows this model only for the latencies that it measures.
            expected.push_str("  set-full: any\n");
        }

        let default_convergence_s =
            if workload == W::Kafka { DEFAULT_KAFKA_CONVERGE_WITHIN_S } else { DEFAULT_CONVERGE_WITHIN_S };
        let load = if self.nemesis.is_empty() { "warmup" } else { "faults" };
        format!(
            "campaign: {name}\n\
             about: Maelstrom's workload {}\n\
             subject: {nodes_file:?}\n\
             cluster: {{nodes: {}}}\n\
             workload:\n  \
               maelstrom: {{workload: {}, keys: {keys}, clients: {clients}, sticky: {clients}, rate: {}, mix: {{read: 50, write: 50}}, \
               read_level: one, write_level: one, client_timeout: {timeout_ms}ms{extra}}}\n\
             phases: {{{load}: {}s, converge_within: {}s}}\n\
             {}\
             expect:\n{expected}",
            self.workload,
            self.node_count(),
            self.workload,
            self.rate,
            self.time_limit,
            self.converge_within.unwrap_or(default_convergence_s),
            self.faults(),
        )
    }

    /// Returns the `faults` section of the campaign. Faults and the pauses between them last 0.5 to
    /// 1.5 times the interval.
    fn faults(&self) -> String {
        if self.nemesis.is_empty() {
            return String::new();
        }
        let mean_ms = self.nemesis_interval_ms();
        let span = format!("[{}ms, {}ms]", (mean_ms / 2).max(100), (mean_ms + mean_ms / 2).max(100));
        let format_fault = |nemesis: &Nemesis| {
            format!("    - {}, for: {span}, at_least: 1}}\n", nemesis.yaml_prefix(self.node_count()))
        };
        format!("faults:\n  between: {span}\n  kinds:\n{}", self.nemesis.iter().map(format_fault).collect::<String>())
    }
}

/// Writes a file whose name has the hash of its `text`. An existing file with another text has been edited.
fn write_unless_edited(path: &Path, text: &str) -> Result<(), String> {
    match fs::read(path) {
        Ok(existing) if existing == text.as_bytes() => Ok(()),
        Ok(_) => Err(format!(
            "this would replace {}, which changed since Hearsay wrote it\n\
             help: run the edited campaign with `hearsay run`, or move or delete the file",
            path.display()
        )),
        Err(_) => write_atomically(path, text.as_bytes()).map_err(|error| error.to_string()),
    }
}

/// Returns the node program as a path that does not depend on the working directory.
fn resolve_program(bin: &Path) -> Result<String, String> {
    let shown = bin.display();
    let Ok(metadata) = fs::metadata(bin) else {
        // A name without a directory is looked up in `PATH` when the node starts.
        let is_path = bin.components().count() > 1;
        return if is_path {
            Err(format!("the program {shown} does not exist\nhelp: check the path given to --bin"))
        } else {
            Ok(shown.to_string())
        };
    };
    if !metadata.is_file() {
        return Err(format!("{shown} is not a file\nhelp: give --bin the path of an executable"));
    }
    if metadata.permissions().mode() & 0o111 == 0 {
        return Err(format!("{shown} is not executable\nhelp: run `chmod +x {shown}`"));
    }
    let path = std::path::absolute(bin).map_err(|error| format!("{shown}: {error}"))?;
    Ok(path.display().to_string())
}

/// Prints the standard error of the nodes, with the node's name in front of each line.
fn print_logs(store: &Path) {
    let Ok(logs) = fs::read_dir(store.join("latest/logs")) else { return };
    let mut logs: Vec<PathBuf> = logs.flatten().map(|log| log.path()).collect();
    logs.sort();
    for log in logs {
        let node = log.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let text = fs::read(&log).unwrap_or_default();
        for line in String::from_utf8_lossy(&text).lines() {
            print_stderr(&format!("{node}: {line}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hearsay_plan::campaign;

    fn test(line: &str) -> TestArgs {
        let cli = Cli::try_parse_from(line.split(' ')).unwrap_or_else(|error| panic!("{line}: {error}"));
        let Command::Maelstrom(MaelstromArgs { command: MaelstromCommand::Test(test) }) = cli.command else {
            panic!("{line} is another command")
        };
        *test
    }

    #[test]
    fn flags_produce_valid_campaigns() {
        let directory = tempfile::tempdir().unwrap();
        let store = directory.path().display();
        for &(name, workload, checkers) in MaelstromWorkload::ALL {
            for extra in [
                "",
                " --nemesis partition --time-limit 2 --nemesis-interval 1 --availability total",
                " --nemesis partition,pause,crash --node-count 2 --concurrency 2n --latency 100 --latency-dist exponential",
            ] {
                let line = format!("hearsay maelstrom test -w {name} --bin /bin/cat --store {store}{extra} -- -x");
                let path = test(&line).write_campaign(true).unwrap();
                let campaign =
                    campaign::load(&path.display().to_string()).unwrap_or_else(|error| panic!("{line}: {error}"));
                assert!(campaign.expect.contains_key(checkers[0]), "{line}");
                assert_eq!(campaign.subject.as_ref().unwrap().start, ["/bin/cat", "-x"]);
                assert_eq!(campaign.workload.name(), "maelstrom");
                let plan = hearsay_plan::make_plan(&campaign, 7);
                assert_eq!(plan.faults.is_empty(), extra.is_empty(), "{workload:?}");
            }
        }
    }

    #[test]
    fn node_names_must_be_distinct_and_not_reserved() {
        let store = tempfile::tempdir().unwrap();
        let load = |names: &str| {
            let line =
                format!("hearsay maelstrom test --bin /bin/cat --store {} --nodes {names}", store.path().display());
            campaign::load(&test(&line).write_campaign(true).unwrap().display().to_string())
        };
        assert_eq!(load("n0,n1").unwrap().subject.unwrap().node_names, ["n0", "n1"]);
        for (names, reason) in [("a,a", "twice"), ("a,c1", "client"), ("lin-kv", "service"), ("a,,b", "empty")] {
            assert!(load(names).unwrap_err().to_string().contains(reason), "{names}");
        }
    }

    #[test]
    fn flags_without_an_effect_cause_warnings() {
        let warnings = |flags: &str| test(&format!("hearsay maelstrom test --bin /bin/cat {flags}")).warnings();
        for (flag, context) in [
            ("--topology line", "-w broadcast"),
            ("--key-count 2", "-w lin-kv"),
            ("--max-txn-length 2", "-w txn-rw-register"),
            ("--max-writes-per-key 2", "-w kafka"),
            ("--converge-within 2", "-w g-set"),
            ("--latency-dist uniform", "--latency 5"),
            ("--nemesis-interval 2", "--nemesis partition"),
        ] {
            assert_eq!(warnings(&format!("{flag} {context}")), [""; 0]);
            let unused = warnings(&format!("{flag} -w echo"));
            assert!(unused.len() == 1 && unused[0].starts_with(flag.split(' ').next().unwrap()), "{unused:?}");
        }
    }

    #[test]
    fn invalid_flags_are_named_in_the_error() {
        let refused = |line: &str| Cli::try_parse_from(line.split(' ')).unwrap_err().to_string();
        for (flags, named) in [
            ("--log-net-send", "--log-net-send"),
            ("--consistency-models repeatable-read", "repeatable-read"),
            ("--availability 0.123", "a multiple of 0.01"),
            ("--concurrency 2x", "such as 2n"),
            ("-w frobnicate", "frobnicate"),
        ] {
            let error = refused(&format!("hearsay maelstrom test --bin /bin/cat {flags}"));
            assert!(error.contains(named), "{flags}: {error}");
        }
        let error = |flags: &str| test(&format!("hearsay maelstrom test {flags}")).write_campaign(false).unwrap_err();
        assert!(error("--bin /bin/cat -w echo --consistency-models serializable").contains("for transactions"));
        assert!(error("--bin /bin/cat --node-count 1 --nemesis partition").contains("two nodes"));
        assert!(error("--bin /bin/cat --node-count 3 --nodes n0,n1").contains("lists 2 names"));
        assert!(error("--bin /etc/passwd").contains("chmod +x"));
        assert!(error("--bin ./no-such").contains("does not exist"));
    }
}
