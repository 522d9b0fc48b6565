//! Resolves arguments that name a stored run: `latest`, a run's directory, or its plan file.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use hearsay_engine::store::{RunDirectory, plain_or_compressed};

/// The maximum number of file names in an error message.
const LISTED_FILES_MAX: usize = 5;
/// The help text if a directory contains no history.
const EXPECTED: &str = "name a history file, such as a run's history.jsonl or Jepsen's history.edn";

/// The arguments that select a store.
#[derive(Clone, Debug, Args)]
pub(super) struct StoreArgs {
    /// The directory in which runs are stored
    #[arg(value_name = "STORE", default_value = "store")]
    place: PathBuf,
    /// An alternative to the STORE argument, spelled as in `hearsay run`
    #[arg(long, value_name = "DIR", conflicts_with = "place")]
    store: Option<PathBuf>,
}

impl StoreArgs {
    pub(super) fn path(&self) -> &Path {
        self.store.as_deref().unwrap_or(&self.place)
    }
}

/// The argument that says where to look for a stored run.
#[derive(Clone, Debug, Args)]
pub(super) struct RunLookup {
    /// The store that contains the run. By default, `latest` means store/latest
    #[arg(long, value_name = "DIR")]
    store: Option<PathBuf>,
}

impl RunLookup {
    /// Opens the run that an argument names. The run may have ended before its workload began.
    pub(super) fn open(&self, text: &str) -> Result<RunDirectory, String> {
        let Ok(path) = match &self.store {
            Some(store) if !Path::new(text).starts_with(store) => {
                resolve_run_or_its_plan(&store.join(text).to_string_lossy())
            }
            _ => resolve_run_or_its_plan(text),
        };

        let run = RunDirectory::open(&path);
        if has_history(&path) || run.verdict().exists() || run.plan().exists() && run.logs().exists() {
            return Ok(run);
        }

        let reason = match path.metadata() {
            Ok(metadata) if metadata.is_dir() => "it has no history.jsonl",
            Ok(_) => "it is a file",
            Err(_) => "it does not exist",
        };
        let help =
            "name a run's directory or `latest`; `hearsay runs` lists the runs, and --store selects another store";
        Err(match path.join("latest").exists() {
            true => format!("{}: {}", path.display(), not_a_run_error(&path)),
            false => format!("{} is not a stored run, because {reason}\nhelp: {help}", path.display()),
        })
    }
}

/// Resolves a run argument. `latest` means `store/latest`, unless a file named `latest` exists.
pub(super) fn resolve_run(text: &str) -> Result<PathBuf, std::convert::Infallible> {
    let path = PathBuf::from(text);
    let latest = Path::new("store/latest");
    Ok(if text == "latest" && !path.exists() && latest.exists() { latest.to_owned() } else { path })
}

/// Resolves a run argument. The plan file of a stored run resolves to the run's directory.
pub(super) fn resolve_run_or_its_plan(text: &str) -> Result<PathBuf, std::convert::Infallible> {
    let path = resolve_run(text)?;
    let directory =
        path.parent().map(|directory| if directory.as_os_str().is_empty() { Path::new(".") } else { directory });
    let directory = directory.filter(|directory| path.ends_with("plan.yaml") && has_history(directory));
    Ok(directory.map_or_else(|| path.clone(), Path::to_owned))
}

fn has_history(directory: &Path) -> bool {
    plain_or_compressed(&directory.join("history.jsonl")).exists()
}

/// Resolves a plan argument. A run's directory resolves to its plan file.
pub(super) fn resolve_plan(text: &str) -> Result<PathBuf, std::convert::Infallible> {
    let path = resolve_run(text)?;
    Ok(if path.is_dir() { path.join("plan.yaml") } else { path })
}

/// Returns the plan file if the argument names a stored run.
pub(super) fn plan_of_stored_run(text: &str) -> Option<PathBuf> {
    let Ok(path) = resolve_run_or_its_plan(text);
    let is_run = hearsay_workloads::campaign(text).is_none() && has_history(&path);
    Some(path.join("plan.yaml")).filter(|plan| is_run && plan.exists())
}

/// Returns the error for a directory that is not a stored run, with a suggestion of what to name
/// instead.
pub(super) fn not_a_run_error(path: &Path) -> String {
    let problem = "this directory is not a stored run, because it has no history.jsonl";
    let latest = path.join("latest");
    if has_history(&latest) {
        return format!("{problem}\nhelp: name one of the runs in it, such as {}", latest.display());
    }
    let is_history = |name: &String| {
        ["jsonl", "json", "edn", "csv", "log", "txt"]
            .iter()
            .any(|end| name.rsplit_once('.').is_some_and(|(_, extension)| extension == *end))
    };
    let entries = fs::read_dir(path).into_iter().flatten().flatten();
    let mut names: Vec<String> = entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.retain(is_history);
    names.sort_by_key(|name| (!name.starts_with("history"), name.clone()));
    match names.len() {
        0 => format!("{problem}, and no other file in it looks like a history\nhelp: {EXPECTED}"),
        1 => format!("{problem}\nhelp: name the file {}", path.join(&names[0]).display()),
        count => {
            let more = count.saturating_sub(LISTED_FILES_MAX);
            names.truncate(LISTED_FILES_MAX);
            let more = if more > 0 { format!(" and {more} more") } else { String::new() };
            format!("{problem}\nhelp: name one of its files: {}{more}", names.join(", "))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plan_and_run_paths_resolve_to_each_other() {
        let place = tempfile::tempdir().expect("a temporary directory can be created");
        let plan = place.path().join("plan.yaml");
        let directory = place.path().to_str().expect("the path is UTF-8");
        let file = plan.to_str().expect("the path is UTF-8");
        assert_eq!(resolve_run_or_its_plan(file).as_deref(), Ok(&*plan), "a standalone plan resolves to itself");
        fs::write(place.path().join("history.jsonl"), "").expect("the file can be written");
        assert_eq!(resolve_run_or_its_plan(file).as_deref(), Ok(place.path()));
        assert_eq!((resolve_plan(directory), resolve_plan(file)), (Ok(plan.clone()), Ok(plan.clone())));
    }

    #[test]
    fn the_error_for_a_directory_suggests_valid_arguments() {
        let place = tempfile::tempdir().expect("a temporary directory can be created");
        let message = || not_a_run_error(place.path());
        assert!(message().contains("no other file in it looks like a history"), "{}", message());
        fs::write(place.path().join("history.edn"), "").expect("the file can be written");
        assert!(message().contains("help: name the file") && message().ends_with("history.edn"), "{}", message());
        for name in ["a.log", "b.txt", "c.json", "d.edn", "e.edn"] {
            fs::write(place.path().join(name), "").expect("the file can be written");
        }
        assert!(message().ends_with("history.edn, a.log, b.txt, c.json, d.edn and 1 more"), "{}", message());
        fs::create_dir(place.path().join("latest")).expect("the directory can be created");
        fs::write(place.path().join("latest/history.jsonl"), "").expect("the file can be written");
        assert!(message().ends_with("/latest"), "{}", message());
    }
}
