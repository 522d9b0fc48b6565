//! The commands that run in a pod. They communicate through files in its working directory.
//!
//! The shard's output stays out of the container's log, because it quotes the user's settings.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use std::{env, thread};

use hearsay_batch::reports::merge;
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::RunReport;
use hearsay_engine::store::{RunDirectory, load_json, write_json};
use hearsay_report::batch::CampaignTally;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};
use walkdir::WalkDir;

use crate::archive;

/// The option of `hearsay kubernetes` that calls [`act`]. Its number increases with every
/// incompatible change to this module, so that an unsuitable image fails at once.
pub const OPTION: &str = "in-pod-v1";

/// The mount point of the Secret, and its only key.
pub(crate) const INPUT: (&str, &str) = ("input", "batch.tar.gz");
pub(crate) const REQUEST: &str = "request.json";
/// The directory that stands for the root of the client's file system.
pub(crate) const FILES: &str = "files";
pub(crate) const STORE: &str = "store";
pub(crate) const RESULTS: &str = "results";
const OUTPUT: &str = "output.log";
const ERRORS: &str = "errors.log";
const EXIT_CODE: &str = "exit-code";
const STOP: &str = "stop";
const RELEASED: &str = "released";

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const ERROR_LINES_MAX: usize = 20;

/// The work of all shards.
#[derive(Serialize, Deserialize)]
pub(crate) struct Request {
    /// `run` or `explore`, followed by its options.
    pub(crate) arguments: Vec<String>,
    pub(crate) campaigns: Vec<String>,
    /// The client's working directory.
    pub(crate) directory: PathBuf,
    pub(crate) environment: BTreeMap<String, String>,
    pub(crate) shards: u64,
    pub(crate) retrieves_all: bool,
}

/// The progress of one shard.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Status {
    pub(crate) commit: String,
    /// The pod's working directory.
    pub(crate) root: String,
    pub(crate) tallies: Vec<CampaignTally>,
    /// The exit code, once the shard has ended.
    pub(crate) exit_code: Option<i32>,
    /// An excerpt of the shard's standard error.
    pub(crate) errors: String,
}

impl Status {
    pub(crate) fn runs(&self) -> u64 {
        self.tallies.iter().map(CampaignTally::runs).sum()
    }

    pub(crate) fn outcome(&self) -> Outcome {
        self.tallies.iter().map(|tally| tally.outcome).max().unwrap_or(Outcome::NothingRan)
    }
}

/// Returns the command line that calls [`act`].
pub(crate) fn command(action: &str) -> [String; 3] {
    ["hearsay".to_owned(), "kubernetes".to_owned(), format!("--{OPTION}={action}")]
}

/// Executes `run`, which is the pod's main process, or one of the client's requests: `status`,
/// `stop`, `send` or `release`.
pub fn act(action: &str) -> io::Result<()> {
    let root = env::current_dir()?;
    match action {
        "run" => run(&root),
        "status" => Ok(serde_json::to_writer(io::stdout(), &status(&root)?)?),
        "stop" => fs::write(STOP, ""),
        "send" => send(),
        "release" => fs::write(RELEASED, ""),
        _ => Err(io::Error::other(format!("unknown action `{action}`"))),
    }
}

/// Runs the shard, and waits until the client releases the pod or Kubernetes terminates it.
fn run(root: &Path) -> io::Result<()> {
    let terminated = hearsay_batch::watch_signals(Arc::default()).map_err(io::Error::other)?;
    archive::unpack(File::open(Path::new(INPUT.0).join(INPUT.1))?, root)?;
    [STORE, RESULTS].iter().try_for_each(fs::create_dir_all)?;
    let mut shard = start_shard(root)?;

    while !Path::new(RELEASED).exists() {
        if terminated.load(Ordering::Relaxed) {
            shard.kill()?;
            return Err(io::Error::other("the pod was terminated before its results were retrieved"));
        }
        if fs::remove_file(STOP).is_ok() && shard.try_wait()?.is_none() {
            kill(Pid::from_raw(shard.id() as i32), Signal::SIGINT)?;
        }
        if let Some(status) = shard.try_wait()?.filter(|_| !Path::new(EXIT_CODE).exists()) {
            let code = status.code().or(status.signal().map(|signal| 128 + signal));
            write_json(Path::new(EXIT_CODE), &code).map_err(io::Error::other)?;
        }
        thread::sleep(POLL_INTERVAL);
    }
    shard.kill()
}

fn request() -> io::Result<Request> {
    Ok(serde_json::from_slice(&fs::read(REQUEST)?)?)
}

fn start_shard(root: &Path) -> io::Result<Child> {
    let Request { arguments, campaigns, directory, environment, shards, .. } = request()?;
    let index = env::var("JOB_COMPLETION_INDEX").ok().and_then(|index| index.parse::<u64>().ok());
    let index = index.ok_or_else(|| io::Error::other("the pod does not belong to an indexed Job"))?;
    let in_pod = |path: &Path| path.strip_prefix("/").map_or(path.to_owned(), |path| root.join(FILES).join(path));

    let mut command = Command::new(env::current_exe()?);
    command.args(arguments).arg(format!("--shard={}/{shards}", index + 1));
    command.arg("--store").arg(root.join(STORE)).arg("--results").arg(root.join(RESULTS));
    command.arg("--").args(campaigns.iter().map(|campaign| in_pod(Path::new(campaign))));
    command.current_dir(in_pod(&directory)).envs(environment);
    command.stdin(Stdio::null()).stdout(File::create(OUTPUT)?).stderr(File::create(ERRORS)?).spawn()
}

fn status(root: &Path) -> io::Result<Status> {
    // The exit code is read first, so that the tallies of an ended shard are final.
    let exit_code = load_json(Path::new(EXIT_CODE)).map_err(io::Error::other)?;
    let tallies = merge(&[RESULTS.into()], None).0.campaigns;

    let errors = String::from_utf8_lossy(&fs::read(ERRORS).unwrap_or_default()).into_owned();
    let lines: Vec<&str> = errors.lines().collect();
    let first_error = lines.iter().position(|line| line.starts_with("error: "));
    let first = first_error.unwrap_or(lines.len().saturating_sub(ERROR_LINES_MAX));
    let errors = lines[first..lines.len().min(first + ERROR_LINES_MAX)].join("\n");

    let (commit, root) = (hearsay_engine::COMMIT.to_owned(), root.display().to_string());
    Ok(Status { commit, root, tallies, exit_code, errors })
}

/// Writes the store and the results to standard output. A run that passed is omitted, unless the
/// results refer to it.
fn send() -> io::Result<()> {
    let retrieves_all = request()?.retrieves_all;
    let results = serde_json::to_string(&merge(&[RESULTS.into()], None))?;
    let is_omitted = |run: &Path| match load_json::<RunReport>(&RunDirectory::open(run).verdict()) {
        Ok(Some(report)) => report.outcome == Outcome::AsExpected && !results.contains(&report.directory),
        _ => false,
    };
    let store = WalkDir::new(STORE).into_iter();
    let store = store.filter_entry(|entry| retrieves_all || entry.depth() != 2 || !is_omitted(entry.path()));

    // The results come last, so that an archive with results has all their runs.
    let mut archive = archive::Writer::new(io::stdout().lock());
    for entry in store.chain(WalkDir::new(RESULTS)) {
        let entry = entry?;
        let (path, metadata) = (entry.path(), entry.metadata()?);
        if metadata.is_dir() {
            archive.directory(path)?;
        } else if metadata.is_file() {
            archive.file(path, metadata.mode(), metadata.len(), File::open(path)?)?;
        }
    }
    archive.finish()?.flush()
}
