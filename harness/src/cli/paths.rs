//! Which run is meant: `latest`, a run's directory, its plan; and of a directory that is of no run, which file in it.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use hearsay_engine::store::plain_or_packed;

/// Names that a message lists.
const NAMED_MAX: usize = 5;
/// What the message ends in where nothing fits.
const EXPECTED: &str = "name a history file, such as a run's history.jsonl or Jepsen's history.edn";

/// Which store is meant.
#[derive(Clone, Debug, Args)]
pub(super) struct StoreArgs {
    /// The directory in which runs are stored
    #[arg(value_name = "STORE", default_value = "store")]
    place: PathBuf,
    /// The same as STORE, spelled as in `hearsay run`
    #[arg(long, value_name = "DIR", conflicts_with = "place")]
    store: Option<PathBuf>,
}

impl StoreArgs {
    pub(super) fn path(&self) -> &Path {
        self.store.as_deref().unwrap_or(&self.place)
    }
}

/// The run that is called so: `latest` is that of the store here, unless there is such a file.
pub(super) fn named(text: &str) -> Result<PathBuf, std::convert::Infallible> {
    let path = PathBuf::from(text);
    let latest = Path::new("store/latest");
    Ok(if text == "latest" && !path.exists() && latest.exists() { latest.to_owned() } else { path })
}

/// The same, where a run's plan stands for all of it.
pub(super) fn named_or_planned(text: &str) -> Result<PathBuf, std::convert::Infallible> {
    let path = named(text)?;
    let folder = path.parent().map(|folder| if folder.as_os_str().is_empty() { Path::new(".") } else { folder });
    let folder = folder.filter(|folder| path.ends_with("plan.yaml") && has_history(folder));
    Ok(folder.map_or_else(|| path.clone(), Path::to_owned))
}

fn has_history(folder: &Path) -> bool {
    plain_or_packed(&folder.join("history.jsonl")).exists()
}

/// The same, where the plan of a run is meant.
pub(super) fn named_plan(text: &str) -> Result<PathBuf, std::convert::Infallible> {
    let path = named(text)?;
    Ok(if path.is_dir() { path.join("plan.yaml") } else { path })
}

/// The plan of the run that is called so, if it is one.
pub(super) fn plan_of_stored_run(text: &str) -> Option<PathBuf> {
    let Ok(path) = named_or_planned(text);
    let is_run = hearsay_workloads::campaign(text).is_none() && has_history(&path);
    Some(path.join("plan.yaml")).filter(|plan| is_run && plan.exists())
}

/// What to say of a directory that is none of a run: which file or directory in it to give.
pub(super) fn meant(path: &Path) -> String {
    let about = "this directory is not a stored run, because it has no history.jsonl";
    let latest = path.join("latest");
    if has_history(&latest) {
        return format!("{about}\nhelp: name one of the runs in it, such as {}", latest.display());
    }
    let is_history = |name: &String| {
        ["jsonl", "json", "edn", "csv", "log", "txt"]
            .iter()
            .any(|end| name.rsplit_once('.').is_some_and(|(_, is)| is == *end))
    };
    let entries = fs::read_dir(path).into_iter().flatten().flatten();
    let mut names: Vec<String> = entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.retain(is_history);
    names.sort_by_key(|name| (!name.starts_with("history"), name.clone()));
    match names.len() {
        0 => format!("{about}, and no other file in it looks like a history\nhelp: {EXPECTED}"),
        1 => format!("{about}\nhelp: name the file {}", path.join(&names[0]).display()),
        count => {
            let more = count.saturating_sub(NAMED_MAX);
            names.truncate(NAMED_MAX);
            let more = if more > 0 { format!(" and {more} more") } else { String::new() };
            format!("{about}\nhelp: name one of its files: {}{more}", names.join(", "))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_stands_for_its_run_and_a_run_for_its_plan() {
        let place = tempfile::tempdir().expect("a directory");
        let plan = place.path().join("plan.yaml");
        let (folder, file) = (place.path().to_str().expect("plain"), plan.to_str().expect("plain"));
        assert_eq!(named_or_planned(file).as_deref(), Ok(&*plan), "a plan by itself");
        fs::write(place.path().join("history.jsonl"), "").expect("it is written");
        assert_eq!(named_or_planned(file).as_deref(), Ok(place.path()));
        assert_eq!((named_plan(folder), named_plan(file)), (Ok(plan.clone()), Ok(plan.clone())));
    }

    #[test]
    fn a_directory_names_what_to_give() {
        let place = tempfile::tempdir().expect("a directory");
        let told = || meant(place.path());
        assert!(told().contains("no other file in it looks like a history"), "{}", told());
        fs::write(place.path().join("history.edn"), "").expect("it is written");
        assert!(told().contains("help: name the file") && told().ends_with("history.edn"), "{}", told());
        for name in ["a.log", "b.txt", "c.json", "d.edn", "e.edn"] {
            fs::write(place.path().join(name), "").expect("it is written");
        }
        assert!(told().ends_with("history.edn, a.log, b.txt, c.json, d.edn and 1 more"), "{}", told());
        fs::create_dir(place.path().join("latest")).expect("it is made");
        fs::write(place.path().join("latest/history.jsonl"), "").expect("it is written");
        assert!(told().ends_with("/latest"), "{}", told());
    }
}
