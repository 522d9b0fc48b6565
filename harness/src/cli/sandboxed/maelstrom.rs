//! `hearsay maelstrom test`: Maelstrom's command line (Kingsbury, <https://github.com/jepsen-io/maelstrom>), as a campaign of ours.
//!
//! The flags become two files beside the runs, one that describes the nodes and one that is the campaign, and the campaign is run as
//! `hearsay run` does it. So everything that works with campaigns works with them: seeds, nights, replays, and editing.

use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::builder::PossibleValuesParser;
use clap::{Args, Parser, Subcommand, ValueEnum};
use hearsay_plan::campaign::PROCESSES_MAX;
use hearsay_sandbox::Sandbox;
use hearsay_workloads::MaelstromWorkload;

use crate::cli::output::{announce, misused, print_stderr};
use crate::cli::{Cli, Command, run};

/// Nodes that speak Maelstrom's protocol.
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

/// The flags of `maelstrom test`, and a few of ours.
#[derive(Debug, Args)]
struct TestArgs {
    /// The workload, which also selects the checkers
    #[arg(short, long, default_value = "lin-kv", value_parser = PossibleValuesParser::new(MaelstromWorkload::ALL.iter().map(|(name, ..)| *name)))]
    workload: String,
    /// The node program. Put its arguments at the end, after `--`
    #[arg(long, value_name = "FILE")]
    bin: PathBuf,
    /// Arguments for the node program
    #[arg(last = true, value_name = "ARGUMENT")]
    arguments: Vec<String>,
    /// The number of nodes
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=i64::from(PROCESSES_MAX)))]
    node_count: u16,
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
    /// The distribution of the latency
    #[arg(long, value_name = "KIND", default_value = "constant", value_parser = ["constant", "uniform", "exponential"])]
    latency_dist: String,
    /// The faults to inject, separated by commas. Maelstrom itself supports only `partition`
    #[arg(long, value_name = "FAULTS", value_delimiter = ',')]
    nemesis: Vec<Nemesis>,
    /// The mean duration of a fault, and of the pause between faults, in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=3600))]
    nemesis_interval: u32,
    /// The topology that nodes receive in the broadcast workload
    #[arg(long, value_name = "KIND", default_value = "grid", value_parser = ["line", "grid", "tree", "tree2", "tree3", "tree4", "total"])]
    topology: String,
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
    /// The maximum number of reads and writes in a transaction
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=100))]
    max_txn_length: u32,
    /// For transactions: switch to new keys after about this many writes per key
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..))]
    max_writes_per_key: u32,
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
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = clap::value_parser!(u32).range(..=3600))]
    converge_within: u32,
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
    Crash,
}

impl Nemesis {
    fn kind(self, nodes: u16) -> &'static str {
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
    let (number, of): (_, fn(u32) -> Concurrency) = match text.strip_suffix('n') {
        Some(number) => (number, Concurrency::PerNode),
        None => (text, Concurrency::Clients),
    };
    let number = number.parse().ok().filter(|number| (1..=10_000).contains(number));
    number.map(of).ok_or_else(|| "expected a number from 1 to 10000, or a number per node, such as 2n".to_owned())
}

/// In percent.
fn parse_availability(text: &str) -> Result<u8, String> {
    let share = if text == "total" { Some(1.0) } else { text.parse::<f64>().ok() };
    let percent = share.map(|share| share * 100.0).filter(|percent| (1.0..=100.0).contains(percent));
    let whole = percent.filter(|percent| (percent - percent.round()).abs() < 1e-6);
    whole
        .map(|percent| percent.round() as u8)
        .ok_or_else(|| "expected `total`, or a multiple of 0.01 from 0.01 to 1, such as 0.95".to_owned())
}

fn transaction_models() -> impl Iterator<Item = &'static str> {
    let all = MaelstromWorkload::TxnListAppend.checkers().iter().copied();
    all.filter(|name| *name != "availability")
}

/// Writes the campaign that the flags ask for, and runs it.
pub(crate) fn run(args: &MaelstromArgs, inside: Option<Sandbox>) -> ExitCode {
    let MaelstromCommand::Test(test) = &args.command;
    let is_outside = inside.is_none();
    let campaign = match test.write_campaign(is_outside) {
        Ok(campaign) => campaign,
        Err(error) => return misused(&error),
    };
    let (path, store) = (campaign.display().to_string(), test.store.display().to_string());
    let mut words = vec!["hearsay".to_owned(), "run".to_owned(), path.clone(), "--store".to_owned(), store];
    words.extend(test.seed.into_iter().flat_map(|seed| ["--seed".to_owned(), seed.to_string()]));
    if test.test_count > 1 {
        words.extend(["--seeds".to_owned(), test.test_count.to_string()]);
    }
    words.extend(test.json.then(|| "--json".to_owned()));
    let Ok(Cli { command: Command::Run(run), .. }) = Cli::try_parse_from(words) else {
        unreachable!("the generated arguments are valid for `run`")
    };
    if is_outside {
        announce(&format!("generated campaign: {path}\n"));
    }
    let code = run::run(&run, inside);
    if is_outside && test.log_stderr {
        print_logs(&test.store);
    }
    code
}

impl TestArgs {
    /// Writes it, unless it is there already, and tells its path, which follows from what is in it.
    fn write_campaign(&self, writes: bool) -> Result<PathBuf, String> {
        let workload = MaelstromWorkload::named(&self.workload).expect("clap accepts only known workloads");
        let is_of_transactions = workload.checkers().contains(&"serializable");
        if !self.consistency_models.is_empty() && !is_of_transactions {
            return Err(format!(
                "--consistency-models is only for transactions, and the workload {} has none\n\
                 help: remove the option, or use txn-list-append or txn-rw-register",
                self.workload
            ));
        }
        if self.nemesis.contains(&Nemesis::Partition) && self.node_count < 2 {
            return Err("a partition needs at least two nodes\nhelp: raise --node-count".to_owned());
        }
        let nodes = self.nodes()?;
        let name = format!("maelstrom-{}", self.workload);
        let mut hasher = DefaultHasher::new();
        let campaign = |file: &str| self.campaign(&name, workload, file);
        (&nodes, campaign("")).hash(&mut hasher);
        let hash = hasher.finish() as u32;
        let folder = self.store.join(&name);
        let nodes_file = format!("nodes-{hash:08x}.yaml");
        let path = folder.join(format!("campaign-{hash:08x}.yaml"));
        if writes {
            let failed = |error: std::io::Error| format!("cannot write {}: {error}", path.display());
            fs::create_dir_all(&folder).map_err(failed)?;
            fs::write(folder.join(&nodes_file), nodes).map_err(failed)?;
            fs::write(&path, campaign(&nodes_file)).map_err(failed)?;
        }
        Ok(path)
    }

    /// The file that describes the nodes.
    fn nodes(&self) -> Result<String, String> {
        let here =
            std::env::current_dir().map_err(|error| format!("cannot determine the current directory: {error}"))?;
        let bin = program(&self.bin)?;
        let words: Vec<&str> = [bin.as_str()].into_iter().chain(self.arguments.iter().map(String::as_str)).collect();
        let name = self.bin.file_stem().unwrap_or_default().to_string_lossy().to_lowercase();
        let name: String = name.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '-' }).take(60).collect();
        let name = Some(name.trim_matches('-')).filter(|name| !name.is_empty()).unwrap_or("node");
        // JSON is YAML.
        let text = |value: serde_json::Value| value.to_string();
        Ok(format!(
            "subject: {}\nnodes: {}\nfolder: {}\nstart: {}\n\
             client: {{maelstrom: {{latency_ms: {}, latency_dist: {}, topology: {}}}}}\n",
            text(name.into()),
            self.node_count,
            text(here.to_string_lossy().into()),
            text(words.into()),
            self.latency,
            self.latency_dist,
            self.topology,
        ))
    }

    fn campaign(&self, name: &str, workload: MaelstromWorkload, nodes_file: &str) -> String {
        use MaelstromWorkload as W;
        let clients = match self.concurrency {
            Concurrency::Clients(clients) => clients,
            Concurrency::PerNode(clients) => clients * u32::from(self.node_count),
        };
        let is_of_transactions = workload.checkers().contains(&"serializable");
        let keys = match workload {
            W::LinKv | W::Kafka => self.key_count.unwrap_or(4),
            _ if is_of_transactions => self.key_count.unwrap_or(10),
            _ => 1,
        };
        let timeout_ms = if workload == W::LinKv { (10 * self.latency).max(1_000) } else { 5_000 };
        let mut further = String::new();
        if is_of_transactions {
            // Every other operation writes, about twice.
            let life_ms = u64::from(self.max_writes_per_key) * u64::from(keys) * 1_000 / u64::from(self.rate);
            let life_ms = life_ms.clamp(100, 3_600_000);
            further = format!(", txn_length: {}, key_life: {life_ms}ms", self.max_txn_length);
        }
        if let Some(percent) = self.availability {
            further.push_str(&format!(", success_in_faults: {percent}%"));
        }
        let mut expect: Vec<&str> = self.consistency_models.iter().map(String::as_str).collect();
        if expect.is_empty() {
            expect.extend(workload.checkers().first());
        }
        expect.extend(self.availability.map(|_| "availability"));
        let mut expected: String = expect.iter().map(|checker| format!("  {checker}: holds\n")).collect();
        if workload.checkers().contains(&"set-full") {
            // For its latencies.
            expected.push_str("  set-full: any\n");
        }
        let load = if self.nemesis.is_empty() { "warmup" } else { "faults" };
        format!(
            "campaign: {name}\n\
             about: Maelstrom's workload {}\n\
             subject: {nodes_file:?}\n\
             cluster: {{nodes: {}}}\n\
             workload:\n  \
               maelstrom: {{workload: {}, keys: {keys}, clients: {clients}, sticky: {clients}, rate: {}, mix: {{read: 50, write: 50}}, \
               read_level: one, write_level: one, client_timeout: {timeout_ms}ms{further}}}\n\
             phases: {{{load}: {}s, converge_within: {}s}}\n\
             {}\
             expect:\n{expected}",
            self.workload,
            self.node_count,
            self.workload,
            self.rate,
            self.time_limit,
            self.converge_within,
            self.faults(),
        )
    }

    /// Each fault as long as the pause before it, half to one and a half times the interval. At least one of each kind fits into the time.
    fn faults(&self) -> String {
        if self.nemesis.is_empty() {
            return String::new();
        }
        let kinds = self.nemesis.len() as u32;
        let mean_ms = (self.nemesis_interval * 1_000).min(self.time_limit * 1_000 / (kinds + 1));
        let span = format!("[{}ms, {}ms]", (mean_ms / 2).max(100), (mean_ms + mean_ms / 2).max(100));
        let kind = |nemesis: &Nemesis| format!("    - {}, for: {span}, at_least: 1}}\n", nemesis.kind(self.node_count));
        format!("faults:\n  between: {span}\n  kinds:\n{}", self.nemesis.iter().map(kind).collect::<String>())
    }
}

/// The program as it is found from anywhere.
fn program(bin: &Path) -> Result<String, String> {
    let shown = bin.display();
    let Ok(found) = fs::metadata(bin) else {
        // Programs without a folder are looked for where a shell does.
        let is_path = bin.components().count() > 1;
        return if is_path {
            Err(format!("the program {shown} does not exist\nhelp: check the path given to --bin"))
        } else {
            Ok(shown.to_string())
        };
    };
    if !found.is_file() {
        return Err(format!("{shown} is not a file\nhelp: give --bin the path of an executable"));
    }
    if found.permissions().mode() & 0o111 == 0 {
        return Err(format!("{shown} is not executable\nhelp: run `chmod +x {shown}`"));
    }
    let path = std::path::absolute(bin).map_err(|error| format!("{shown}: {error}"))?;
    Ok(path.display().to_string())
}

/// What nodes wrote to their standard error, each line with the name of its node.
fn print_logs(store: &Path) {
    let Ok(logs) = fs::read_dir(store.join("latest/logs")) else { return };
    let mut logs: Vec<PathBuf> = logs.flatten().map(|log| log.path()).collect();
    logs.sort();
    for log in logs {
        let node = log.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let text = fs::read(&log).unwrap_or_default();
        String::from_utf8_lossy(&text).lines().for_each(|line| print_stderr(&format!("{node}: {line}")));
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
    fn maelstroms_flags_become_campaigns() {
        let folder = tempfile::tempdir().unwrap();
        let store = folder.path().display();
        for &(name, workload, checkers) in MaelstromWorkload::ALL {
            for further in [
                "",
                " --nemesis partition --time-limit 2 --nemesis-interval 1 --availability total",
                " --nemesis partition,pause,crash --node-count 2 --concurrency 2n --latency 100 --latency-dist exponential",
            ] {
                let line = format!("hearsay maelstrom test -w {name} --bin /bin/cat --store {store}{further} -- -x");
                let path = test(&line).write_campaign(true).unwrap();
                let campaign =
                    campaign::load(&path.display().to_string()).unwrap_or_else(|error| panic!("{line}: {error}"));
                assert!(campaign.expect.contains_key(checkers[0]), "{line}");
                assert_eq!(campaign.subject.as_ref().unwrap().start, ["/bin/cat", "-x"]);
                assert_eq!(campaign.workload.name(), "maelstrom");
                let plan = hearsay_plan::make_plan(&campaign, 7);
                assert_eq!(plan.faults.is_empty(), further.is_empty(), "{workload:?}");
            }
        }
    }

    #[test]
    fn what_is_not_supported_is_named() {
        let refused = |line: &str| Cli::try_parse_from(line.split(' ')).unwrap_err().to_string();
        for (flags, named) in [
            ("--nodes a,b", "--nodes"),
            ("--log-net-send", "--log-net-send"),
            ("--consistency-models repeatable-read", "repeatable-read"),
            ("--availability 0.123", "a multiple of 0.01"),
            ("--concurrency 2x", "such as 2n"),
            ("-w frobnicate", "frobnicate"),
        ] {
            let told = refused(&format!("hearsay maelstrom test --bin /bin/cat {flags}"));
            assert!(told.contains(named), "{flags}: {told}");
        }
        let told = |flags: &str| test(&format!("hearsay maelstrom test {flags}")).write_campaign(false).unwrap_err();
        assert!(told("--bin /bin/cat -w echo --consistency-models serializable").contains("for transactions"));
        assert!(told("--bin /bin/cat --node-count 1 --nemesis partition").contains("two nodes"));
        assert!(told("--bin /etc/passwd").contains("chmod +x"));
        assert!(told("--bin ./no-such").contains("does not exist"));
    }
}
