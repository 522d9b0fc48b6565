//! Finds the tests in a store of Jepsen or Maelstrom, and reads the files next to their histories.
//!
//! A test is stored in the directory `store/NAME/TIME`. The links `latest` and `current` point to
//! such directories.

use std::collections::BTreeSet;
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use hearsay_checkers::jepsen_store::{StoredResult, TestSettings, read_settings};
use hearsay_checkers::{Judgement, Verdict};
use hearsay_engine::store::{RunDirectory, plain_or_compressed};
use hearsay_yaml::read_text;
use serde::Serialize;

/// The names of a test's history, in order of preference.
pub(super) const HISTORY_NAMES: [&str; 4] = ["history.edn", "history.edn.gz", "history.edn.zst", "history.txt"];
const RESULTS: &str = "results.edn";
const LOG: &str = "jepsen.log";

/// The settings are at the start of the log.
const LOG_BYTES_MAX: u64 = 1 << 20;
const RESULTS_BYTES_MAX: u64 = 32 << 20;

/// The directory of one test.
#[derive(Debug)]
pub(super) struct StoredTest {
    directory: PathBuf,
}

/// The stored verdict and its relation to ours, as `--json` prints them.
#[derive(Debug, Default, Serialize)]
pub(super) struct Comparison {
    #[serde(flatten)]
    pub(super) result: Option<StoredSummary>,
    /// The explanation, if the verdicts differ.
    pub(super) difference: Option<String>,
    /// The reason why `results.edn` could not be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

/// The public fields of a [`StoredResult`], without the parsed file.
#[derive(Debug, Serialize)]
pub(super) struct StoredSummary {
    verdict: Judgement,
    consistency: Judgement,
    failed_checkers: Vec<String>,
}

impl StoredTest {
    /// Returns the test if `paths` is one test's directory, or the history in it.
    pub(super) fn of(paths: &[PathBuf]) -> Option<StoredTest> {
        let [path] = paths else { return None };
        let mut directory = path.canonicalize().ok()?;
        if HISTORY_NAMES.iter().any(|name| directory.ends_with(name)) {
            directory.pop();
        }
        is_test(&directory).then_some(StoredTest { directory })
    }

    /// Reads the settings. Many repositories do not commit the log.
    pub(super) fn settings(&self) -> TestSettings {
        let mut log = Vec::new();
        let path = self.directory.join(LOG);
        if path.is_file() && fs::File::open(path).and_then(|it| it.take(LOG_BYTES_MAX).read_to_end(&mut log)).is_err() {
            log.clear();
        }

        let names: Vec<&str> = self.directory.iter().rev().take(2).filter_map(|name| name.to_str()).collect();
        read_settings(&names, &String::from_utf8_lossy(&log))
    }

    /// Reads `results.edn` if it exists, and compares it with our verdicts if there are any.
    pub(super) fn compare(&self, ours: Option<(Judgement, &[Verdict])>) -> Option<Comparison> {
        let path = Some(self.directory.join(RESULTS)).filter(|path| path.exists())?;
        let parsed = read_text(&path, RESULTS_BYTES_MAX).map_err(|error| error.to_string()).and_then(|text| {
            StoredResult::parse(text.as_bytes()).ok_or_else(|| "it is not an EDN map with the key :valid?".to_owned())
        });

        Some(match parsed {
            Ok(stored) => {
                let difference = ours.and_then(|(found, verdicts)| stored.difference(found, verdicts));
                let StoredResult { verdict, consistency, failed_checkers, .. } = stored;
                let result = Some(StoredSummary { verdict, consistency, failed_checkers });
                Comparison { result, difference, error: None }
            }
            Err(error) => Comparison { error: Some(error), ..Comparison::default() },
        })
    }
}

impl Comparison {
    /// The stored verdict in Jepsen's terms.
    pub(super) fn label(&self) -> &'static str {
        match self.result.as_ref().map(|result| result.verdict) {
            Some(Judgement::Holds) => "valid",
            Some(Judgement::Violated) => "invalid",
            Some(Judgement::Unknown) => "unknown",
            None => "unreadable",
        }
    }

    /// The text that precedes our verdict.
    pub(super) fn describe(&self) -> String {
        let remark = match (&self.error, &self.difference) {
            (Some(error), _) => format!(": {error}"),
            (_, Some(difference)) => format!(", which differs. {difference}"),
            _ => ", which agrees".to_owned(),
        };
        format!("stored:  {} ({RESULTS}){remark}", self.label())
    }
}

/// Whether a test has a history. A test that ended during its setup has none, or an empty one.
pub(super) fn has_history(directory: &Path) -> bool {
    history_files(directory).any(|file| file.metadata().is_ok_and(|metadata| metadata.len() > 0))
}

fn history_files(directory: &Path) -> impl Iterator<Item = PathBuf> {
    HISTORY_NAMES.iter().map(|name| plain_or_compressed(&directory.join(name)))
}

fn is_test(directory: &Path) -> bool {
    let others = [RESULTS, LOG, "test.jepsen", "test.fressian"].map(|name| directory.join(name));
    !is_run(directory) && history_files(directory).chain(others).any(|file| file.is_file())
}

/// Whether the directory is one of Hearsay's own runs.
pub(super) fn is_run(directory: &Path) -> bool {
    directory.is_dir() && plain_or_compressed(&RunDirectory::open(directory).history()).exists()
}

/// The contents of directories that hold several tests.
#[derive(Debug, Default)]
pub(super) struct Listing {
    /// The tests, sorted by path. Each appears once, even if links point to it.
    pub(super) tests: Vec<PathBuf>,
    /// The number of Hearsay's own runs.
    pub(super) runs: u64,
}

/// Lists the tests in and below `paths`. The list is empty if `paths` names only one history.
pub(super) fn list_tests(paths: &[PathBuf]) -> Result<Listing, String> {
    // A copy of a store may have broken links, or files in their place.
    let is_link = |path: &PathBuf| path.ends_with("latest") || path.ends_with("current");
    let mut listing = Listing::default();
    if !paths.iter().all(|path| path.is_dir() || is_link(path)) {
        return Ok(listing);
    }

    let mut pending: Vec<PathBuf> = paths.iter().filter(|path| path.is_dir()).cloned().collect();
    while let Some(directory) = pending.pop() {
        // Links are followed only to tests, so the search cannot loop.
        let may_enter = !directory.is_symlink() || paths.contains(&directory);
        if is_run(&directory) {
            listing.runs += u64::from(may_enter);
        } else if is_test(&directory) {
            listing.tests.push(directory);
        } else if may_enter {
            pending.extend(subdirectories(&directory).map_err(|error| {
                format!("cannot list {}: {error}\nhelp: name the directories of the tests instead", directory.display())
            })?);
        }
    }
    if paths.len() == 1 && listing.tests == paths {
        return Ok(Listing::default());
    }

    let mut seen = BTreeSet::new();
    listing.tests.sort_by_cached_key(|test| (test.is_symlink(), test.clone()));
    listing.tests.retain(|test| seen.insert(test.canonicalize().unwrap_or_else(|_| test.clone())));
    listing.tests.sort();
    Ok(listing)
}

fn subdirectories(directory: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut paths = fs::read_dir(directory)?.map(|entry| Ok(entry?.path())).collect::<std::io::Result<Vec<_>>>()?;
    paths.retain(|path| path.is_dir() && !path.ends_with(".git"));
    Ok(paths)
}
