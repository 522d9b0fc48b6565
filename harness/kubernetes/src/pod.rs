//! The files through which the commands in a pod communicate, and the pod's responses to the client.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use hearsay_batch::merge;
use hearsay_engine::RunReport;
use hearsay_engine::exit::{EXIT_USAGE, Outcome};
use hearsay_engine::store::{RunDirectory, load_json};
use hearsay_report::CampaignTally;
use serde::{Deserialize, Serialize};
use walkdir::WalkDir;
use walkdir::os::unix::MetadataExt;

use crate::archive;

/// The option of `hearsay kubernetes` that selects an action in a pod. Its number increases with
/// every incompatible change to this module, so that an unsuitable image fails at once.
pub const OPTION: &str = "in-pod-v2";

/// The mount point of the Secret, and its only key.
pub(crate) const INPUT: (&str, &str) = ("input", "batch.tar.gz");
pub(crate) const REQUEST: &str = "request.json";
/// The directory that stands for the root of the client's file system.
pub(crate) const FILES: &str = "files";
pub(crate) const STORE: &str = "store";
pub(crate) const RESULTS: &str = "results";
pub(crate) const ERRORS: &str = "errors.log";
pub(crate) const EXIT_CODE: &str = "exit-code";
pub(crate) const STOP: &str = "stop";
pub(crate) const RELEASED: &str = "released";
pub(crate) const EVICTED: &str = "evicted";
/// Contains the path of an unsent file that a program has read.
pub(crate) const MISSING_INPUT: &str = "missing-input";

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
    /// The paths in the pod of the files that the client has but did not send.
    pub(crate) unsent: Vec<PathBuf>,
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
    /// Whether Kubernetes terminated the pod before the shard was complete.
    pub(crate) is_evicted: bool,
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

    pub(crate) fn has_failure(&self) -> bool {
        self.tallies.iter().flat_map(|tally| tally.by_outcome.keys().chain([&tally.outcome])).copied().any(is_failure)
    }
}

/// Whether an outcome counts even if its pod is replaced.
pub(crate) fn is_failure(outcome: Outcome) -> bool {
    matches!(outcome, Outcome::Violation | Outcome::NotConverged)
}

/// Returns the command line of an action in a pod.
pub(crate) fn command(action: &str) -> [String; 3] {
    ["hearsay".to_owned(), "kubernetes".to_owned(), format!("--{OPTION}={action}")]
}

pub(crate) fn request() -> io::Result<Request> {
    Ok(serde_json::from_slice(&fs::read(REQUEST)?)?)
}

pub(crate) fn status(root: &Path) -> io::Result<Status> {
    // The exit code is read first, so that the tallies of an ended shard are final.
    let exit_code = load_json(Path::new(EXIT_CODE)).map_err(io::Error::other)?;
    let tallies = merge(&[RESULTS.into()], None).0.campaigns;

    let errors = String::from_utf8_lossy(&fs::read(ERRORS).unwrap_or_default()).into_owned();
    let lines: Vec<&str> = errors.lines().collect();
    let first_error = lines.iter().position(|line| line.starts_with("error: "));
    let first = first_error.unwrap_or(lines.len().saturating_sub(ERROR_LINES_MAX));
    let errors = lines[first..lines.len().min(first + ERROR_LINES_MAX)].join("\n");

    let commit = hearsay_engine::commit().to_owned();
    let root = root.display().to_string();
    let mut status = Status { commit, root, tallies, exit_code, is_evicted: Path::new(EVICTED).exists(), errors };

    // The verdicts of such a shard are about another system than the user's.
    if let Some(path) = load_json::<String>(Path::new(MISSING_INPUT)).map_err(io::Error::other)? {
        status.tallies.clear();
        status.exit_code = exit_code.and(Some(EXIT_USAGE.into()));
        status.errors = format!("a program read {}/{path}, which was not sent", status.root);
    }
    Ok(status)
}

/// Writes the store and the results to standard output. A run that passed is omitted, unless the
/// results refer to it.
pub(crate) fn send() -> io::Result<()> {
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
        let path = entry.path();
        let metadata = entry.metadata()?;
        if metadata.is_dir() {
            archive.directory(path)?;
        } else if metadata.is_file() {
            archive.file(path, metadata.mode(), metadata.len(), File::open(path)?)?;
        }
    }
    archive.finish()?.flush()
}
