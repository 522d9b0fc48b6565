//! `hearsay run`.

use std::hash::{BuildHasher, Hasher, RandomState};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::{ArgGroup, Args, ValueEnum};
use hearsay_node::cli::parse_time;

use crate::campaign::{self, Campaign, PROCESSES_MAX};
use crate::engine::judge::{about, report_of, shell_word};
use crate::engine::non_members::all_nodes;
use crate::exit::Outcome;
use crate::plan::promises::expects_less;
use crate::plan::{Plan, make_plan, make_swarm_plan};
use crate::progress::Progress;
use crate::report::{RunReport, header};
use crate::sandbox::FirewallKind;
use crate::sandbox::disk::DiskKind;
use crate::sandbox::doctor::examine_for;
use crate::sandbox::execute;
use crate::sandbox::{self, Sandbox};
use crate::store::RunDirectory;

use super::night::{self, NightArgs, Recorder};
use super::owner::make_directory;
use super::report::write_reports;
use super::{Verbosity, announce, directory, failed, misused, print_json, print_report, seeds, sim, verbosity};

/// Where runs are kept unless another place is given.
const STORE: &str = "store";
/// Seeds that are drawn stay below, so that they can be read out and typed.
const DRAWN_SEED_END: u64 = 1_000_000_000;

/// Most runs of one command.
const SEEDS_MAX: u64 = 100_000;

/// What to run, and how.
#[derive(Clone, Debug, Args)]
#[group(skip)]
#[command(group = ArgGroup::new("many").args(["seeds", "time"]).multiple(true))]
pub(super) struct RunArgs {
    /// One that ships (see `hearsay list`), a file, or a stored run such as latest
    #[arg(value_name = "CAMPAIGN", required_unless_present = "plan", conflicts_with = "plan")]
    pub(super) campaign: Option<String>,
    /// More of them, one after the other; a folder stands for the campaign files in it
    #[arg(value_name = "CAMPAIGN", conflicts_with = "plan")]
    pub(super) more: Vec<String>,
    /// Draw faults and operations from this seed; without it one is drawn and printed
    #[arg(long, value_name = "S", conflicts_with = "plan")]
    pub(super) seed: Option<u64>,
    /// So many runs with seeds that follow each other, and one summary
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=SEEDS_MAX), conflicts_with = "plan")]
    pub(super) seeds: Option<u64>,
    /// Per seed a random part of the campaign's faults and mix, and what its `swarm` section gives bounds for
    #[arg(long, conflicts_with = "plan")]
    pub(super) swarm: bool,
    /// Start no further run after this time; without --seeds as many as fit into it
    #[arg(long = "for", value_name = "TIME", value_parser = parse_time, conflicts_with = "plan")]
    pub(super) time: Option<Duration>,
    /// Execute a saved plan again, or that of a stored run, such as latest
    #[arg(long, value_name = "FILE", value_parser = directory::named_plan)]
    pub(super) plan: Option<PathBuf>,
    /// How links are cut
    #[arg(long, value_enum, default_value_t)]
    pub(super) firewall: FirewallKind,
    /// What the nodes keep their stores on
    #[arg(long, value_enum, default_value_t)]
    pub(super) disks: DiskKind,
    /// Where runs are kept
    #[arg(long, value_name = "DIR", default_value = STORE)]
    pub(super) store: PathBuf,
    /// Print the verdict as one JSON object
    #[arg(long)]
    pub(super) json: bool,
    /// Keep the nodes' disks even when all was as expected
    #[arg(long)]
    pub(super) keep_data: bool,
    /// In one process on virtual time, bit-identical per seed, instead of real processes in a sandbox
    #[arg(long, conflicts_with_all = ["firewall", "disks", "keep_data"])]
    pub(super) sim: bool,
    /// Simulated runs at once; without it one per core
    #[arg(long, value_name = "J", value_parser = clap::value_parser!(u16).range(1..=1024), requires_all = ["sim", "many"])]
    pub(super) jobs: Option<u16>,
    /// Start no further run after so many that were not as expected
    #[arg(long, value_name = "K", value_parser = clap::value_parser!(u64).range(1..), requires = "many")]
    pub(super) stop_after: Option<u64>,
    /// Start no further run after one that found this, expected or not: a kind such as stale-read, a checker, or both as in
    /// the summary
    #[arg(long, value_name = "FINDING", requires = "many")]
    pub(super) stop_on: Option<String>,
    /// Try the plan of a real run that was not as expected again, so many times, and say how often it ended so
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=1_000), requires = "many", conflicts_with = "sim")]
    pub(super) retry: Option<u64>,
    /// Keep simulated runs that were as expected, too
    #[arg(long, requires_all = ["sim", "many"])]
    pub(super) store_all: bool,
    /// Plant this bug in every node (see `hearsay planted`)
    #[cfg(feature = "planted-bugs")]
    #[arg(long, value_name = "BUG", value_parser = hearsay_node::cli::bug_name)]
    pub(super) plant: Option<String>,
    /// Carry the plan out twice, side by side, and show the first event that differs, if one does
    #[arg(long, requires = "sim", conflicts_with_all = ["seeds", "events"])]
    pub(super) twice: bool,
    /// Write every event of the run to this file, for `hearsay trace --compare`
    #[arg(long, value_name = "FILE", requires = "sim", conflicts_with = "seeds")]
    pub(super) events: Option<PathBuf>,
    /// Rare branches of the node's code that no run takes make the outcome unknown
    #[arg(long, requires = "sim")]
    pub(super) require_marks: bool,
    #[command(flatten)]
    pub(super) night: NightArgs,
    /// End with this parent process
    #[arg(long, value_name = "PID", hide = true)]
    pub(super) end_with: Option<i32>,
}

impl RunArgs {
    /// What a replay needs besides the plan to be the same run with its evidence in the same place; each with a space in
    /// front.
    pub(super) fn replay_options(&self) -> String {
        let mut options = String::new();
        if self.firewall != FirewallKind::default() {
            let value = self.firewall.to_possible_value().expect("every kind of firewall has a name");
            options.push_str(&format!(" --firewall {}", value.get_name()));
        }
        if self.disks != DiskKind::default() {
            let value = self.disks.to_possible_value().expect("every kind of disk has a name");
            options.push_str(&format!(" --disks {}", value.get_name()));
        }
        if self.store != Path::new(STORE) {
            options.push_str(&format!(" --store {}", shell_word(&self.store)));
        }
        options
    }

    /// Name of the bug to be planted in every node; never any without the feature.
    pub(super) fn planted(&self) -> Option<String> {
        #[cfg(feature = "planted-bugs")]
        return self.plant.clone();
        #[cfg(not(feature = "planted-bugs"))]
        None
    }

    /// What a command line needs to plant the same bug.
    pub(super) fn plant_words(&self) -> String {
        self.planted().map_or_else(String::new, |bug| format!(" --plant {bug}"))
    }

    /// The plan with the bug that is to be planted.
    pub(super) fn plant(&self, mut plan: Plan) -> Plan {
        plan.planted = self.planted().or(plan.planted);
        plan
    }
}

/// Runs: outside the sandbox everything is checked first, so that nothing is started in vain; inside it happens.
pub(super) fn run(args: &RunArgs, inside: Option<Sandbox>) -> ExitCode {
    if let Some(plan) = args.campaign.as_deref().and_then(directory::plan_of_stored_run) {
        if args.seed.is_some() || args.runs_max().is_some() || args.swarm || !args.more.is_empty() {
            return misused(&format!(
                "{} is the plan of one run, and nothing is drawn\n  mend: leave out --seed, --seeds, --for, --swarm and other \
                 campaigns, or give its campaign",
                plan.display()
            ));
        }
        return run(&RunArgs { campaign: None, plan: Some(plan), ..args.clone() }, inside);
    }
    if let (None, Some(parent)) = (&inside, args.end_with)
        && let Err(error) = end_with(parent)
    {
        return failed(&error);
    }
    if let Some(path) = &args.night.hand_over {
        night::expect_tally(path);
    }
    if let Err(error) = args.check_shard() {
        return misused(&error);
    }
    if inside.is_none() && night::wanted(args) {
        return night::run(args);
    }
    let plan = match load(args, inside.is_none()) {
        Ok(plan) => args.plant(plan),
        Err(error) => return misused(&error),
    };
    if let (true, Err(reason)) = (args.sim, plan.can_be_simulated()) {
        return misused(&format!("{reason}\n  mend: leave out --sim"));
    }
    if args.sim {
        return sim::run(args, &plan);
    }
    if let Some(missing) = plan.subject.as_ref().and_then(crate::subjects::missing) {
        return misused(&missing);
    }
    if let Err(error) = fits_processes(&plan) {
        return misused(&error);
    }
    if args.runs_max().is_some() {
        return seeds::run(args, plan.seed);
    }
    match inside {
        Some(sandbox) => run_inside(args, &plan, &sandbox),
        None => {
            let missing = examine_for(&plan, args.firewall, args.disks);
            let missing: Vec<_> = missing.iter().filter(|check| check.hinders()).map(ToString::to_string).collect();
            if !missing.is_empty() {
                return failed(&format!("this machine can't run it, nothing was started:\n{}", missing.join("\n")));
            }
            match sandbox::supervise() {
                Ok(code) => code,
                Err(error) => failed(&error),
            }
        }
    }
}

/// The plan that is meant. With a drawn seed, another one each time.
fn load(args: &RunArgs, is_first: bool) -> Result<Plan, String> {
    if let Some(path) = &args.plan {
        return Plan::load(path).map_err(|error| error.to_string());
    }
    let name = args.campaign.as_deref().expect("the command line asks for a campaign or a plan");
    let campaign = campaign::load(name).map_err(|error| error.to_string())?;
    // Once, of all the processes of a run. Those that ship are about one thing each.
    let is_own = hearsay_workloads::campaign(name).is_none();
    if is_own && is_first && args.end_with.is_none() && verbosity() != Verbosity::Quiet {
        tell_less(name, &campaign);
    }
    Ok(args.plan_of(&campaign, args.seed.unwrap_or_else(drawn_seed)))
}

/// Says which promises of its cluster a campaign does not ask for.
fn tell_less(name: &str, campaign: &Campaign) {
    let less = expects_less(campaign);
    if less.is_empty() {
        return;
    }
    eprintln!("hearsay: {name} expects less than its cluster promises:");
    for promise in less {
        eprintln!("  {}: {}", promise.model, promise.reason);
    }
    eprintln!("  mend: expect that it `holds`, or leave out `expect`: then whatever is promised has to hold");
}

impl RunArgs {
    /// The plan of a seed.
    pub(super) fn plan_of(&self, campaign: &Campaign, seed: u64) -> Plan {
        self.plant(if self.swarm { make_swarm_plan(campaign, seed) } else { make_plan(campaign, seed) })
    }

    /// How many runs at most; `None`: one, without a summary.
    pub(super) fn runs_max(&self) -> Option<u64> {
        self.seeds.or(self.time.map(|_| SEEDS_MAX))
    }

    /// Which runs of a swarm or of many seeds there will be, in words.
    pub(super) fn seeds_words(&self, first: u64) -> String {
        let swarm = if self.swarm { ", a swarm" } else { "" };
        let time = self.time.map_or(String::new(), |time| format!(" for {:.0} s", time.as_secs_f64()));
        let count = self.seeds.map_or(String::new(), |count| format!("{count} "));
        format!("{count}seeds from {first}{time}{swarm}{}", self.shard_words())
    }

    /// The command that runs a seed of the campaign; the seed is to follow.
    pub(super) fn again(&self, campaign: &str) -> String {
        let word = shell_word(Path::new(campaign));
        let (sim, swarm) = (if self.sim { " --sim" } else { "" }, if self.swarm { " --swarm" } else { "" });
        format!("hearsay run {word}{sim}{swarm}{} --seed", self.plant_words())
    }
}

/// Whether there are few enough nodes for a process each.
pub(super) fn fits_processes(plan: &Plan) -> Result<(), String> {
    let nodes = all_nodes(plan).len();
    if nodes <= usize::from(PROCESSES_MAX) {
        return Ok(());
    }
    Err(format!(
        "{} has {nodes} nodes, too many to run as processes: the limit is {PROCESSES_MAX}\n  mend: add --sim, or lower \
         cluster.nodes to {PROCESSES_MAX}",
        plan.campaign
    ))
}

/// Randomly keyed hashing is what the standard library has for randomness.
fn drawn_seed() -> u64 {
    RandomState::new().build_hasher().finish() % DRAWN_SEED_END
}

/// Asks the kernel for SIGKILL when the parent ends; what is inside a sandbox ends with its supervisor.
pub(super) fn end_with(parent: i32) -> Result<(), String> {
    nix::sys::prctl::set_pdeathsig(nix::sys::signal::Signal::SIGKILL)
        .map_err(|error| format!("can't be made to end with its parent: {error}"))?;
    // It may have ended before the kernel was asked.
    let now = nix::unistd::getppid().as_raw();
    if now == parent { Ok(()) } else { Err(format!("its parent {parent} has ended")) }
}

fn run_inside(args: &RunArgs, plan: &Plan, sandbox: &Sandbox) -> ExitCode {
    announce(&format!("{}\n{}\n", header(&plan.campaign, plan.seed, crate::COMMIT), about(plan)));
    let directory = match make_directory(&args.store, plan) {
        Ok(directory) => directory,
        Err(error) => return failed(&error),
    };
    if sandbox.forgets(directory.path()) {
        let store = args.store.display();
        return failed(&format!(
            "{store} would be gone with the sandbox: make the folder before, or give another --store"
        ));
    }
    if let Err(error) = plan.save(&directory.plan()) {
        return failed(&error);
    }
    let runtime = match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return failed(&format!("the runtime could not be started: {error}")),
    };
    let progress = if verbosity() == Verbosity::Quiet { Progress::silent() } else { Progress::new() };
    let _heartbeat = args.heartbeat_alone(&plan.campaign);
    let mut ran = runtime.block_on(async {
        match plan.subject {
            Some(_) => crate::subjects::execute(plan, &directory, args.firewall, args.disks, sandbox, &progress).await,
            None => execute(plan, &directory, args.firewall, args.disks, sandbox, &progress).await,
        }
    });
    if let Some(version) = plan.subject.as_ref().and_then(crate::subjects::version) {
        ran.notes.push(format!("its version: {version}"));
    }
    progress.phase("judging", None);
    let mut report = report_of(plan, &directory, &args.replay_options(), ran);
    progress.clear();
    let kept = keep((args, plan), &directory, &mut report);
    if args.json {
        print_json(&report);
    } else {
        print_report(&report);
    }
    let mut recorder = Recorder::new(args);
    recorder.add(&report);
    let exit_code = recorder.end(report.outcome, report.interrupted);
    match kept {
        Ok(()) => ExitCode::from(exit_code),
        Err(error) => {
            eprintln!("hearsay: {error}");
            ExitCode::from(report.outcome.max(Outcome::HarnessFailed).exit_code())
        }
    }
}

fn keep((args, plan): (&RunArgs, &Plan), directory: &RunDirectory, report: &mut RunReport) -> Result<(), String> {
    write_reports(directory, plan, report).map_err(|error| error.to_string())?;
    if !args.keep_data && report.outcome == Outcome::AsExpected {
        directory.remove_data().map_err(|error| error.to_string())?;
    }
    Ok(())
}
