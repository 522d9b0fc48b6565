//! Moves the runs of a pod into the local store, and replaces the pod's paths in their files.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use hearsay_engine::shell_word;
use hearsay_engine::store::RunDirectory;
use serde_json::json;
use walkdir::WalkDir;

use crate::pod::{FILES, STORE};

pub(crate) struct Relocation<'a> {
    /// The pod's working directory.
    root: &'a str,
    store: &'a Path,
    /// The local `CAMPAIGN/RUN` of each run. The shards of an exploration can use the same names.
    names: BTreeMap<String, String>,
}

impl<'a> Relocation<'a> {
    pub(crate) fn new(root: &'a str, store: &'a Path) -> Relocation<'a> {
        Relocation { root, store, names: BTreeMap::new() }
    }

    /// Moves the runs of an unpacked store into new directories, and returns their number.
    pub(crate) fn move_runs(&mut self, unpacked: &Path) -> io::Result<u64> {
        for entry in WalkDir::new(unpacked).min_depth(2).max_depth(2).sort_by_file_name() {
            let source = entry?.into_path();
            let name = name_in(unpacked, &source);
            let Some((campaign, time, seed)) = parse_name(&name) else { continue };
            if !source.is_dir() {
                continue;
            }

            let run = RunDirectory::create(self.store, campaign, time, seed).map_err(io::Error::other)?;
            [run.logs(), run.data()].iter().try_for_each(fs::remove_dir)?;
            fs::remove_file(run.lock_file())?;
            fs::rename(&source, run.path())?;
            self.names.insert(name, name_in(self.store, run.path()));

            for file in [run.plan(), run.verdict(), run.report(), run.page()] {
                self.move_file(&file, &file)?;
            }
        }
        Ok(self.names.len() as u64)
    }

    /// Replaces the paths in a text file and moves it, if it exists.
    pub(crate) fn move_file(&self, source: &Path, destination: &Path) -> io::Result<()> {
        if !source.exists() {
            return Ok(());
        }
        let text = fs::read_to_string(source)?;
        let text = match source.extension().and_then(|extension| extension.to_str()) {
            Some("json") => self.json(&text),
            Some("html") => {
                let parts: Vec<String> = text.split(LINK).map(|part| self.rename(part)).collect();
                self.replace(&parts.join(LINK), escape_html)
            }
            _ => self.text(&text),
        };
        fs::write(source, text)?;
        fs::rename(source, destination)
    }

    /// Replaces the paths in plain text.
    pub(crate) fn text(&self, text: &str) -> String {
        self.replace(text, str::to_owned)
    }

    /// Replaces the paths in a JSON document.
    pub(crate) fn json(&self, text: &str) -> String {
        self.replace(text, escape_json)
    }

    fn replace(&self, text: &str, escape: fn(&str) -> String) -> String {
        let files = format!("{}/{FILES}", self.root);
        let remote_store = format!("{}/{STORE}", self.root);
        let text = text.replace(&format!("{files}/"), "/").replace(&files, "/");
        let store: PathBuf = self.store.components().collect();

        let mut parts = text.split(&remote_store);
        let mut result = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let is_argument = ["--plan ", "--store ", "hearsay logs "].iter().any(|option| result.ends_with(option));
            result += &escape(&if is_argument { shell_word(&store) } else { store.display().to_string() });
            result += &part.strip_prefix('/').map_or_else(|| part.to_owned(), |run| format!("/{}", self.rename(run)));
        }
        result
    }

    /// Replaces the name of a run at the start of a text.
    fn rename(&self, text: &str) -> String {
        let mut ends = text.match_indices(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c));
        let (name, rest) = text.split_at(ends.nth(1).map_or(text.len(), |(end, _)| end));
        format!("{}{rest}", self.names.get(name).map_or(name, String::as_str))
    }
}

/// The start of a link. The page of an exploration links to runs by their names.
const LINK: &str = "href=\"./";

fn name_in(store: &Path, run: &Path) -> String {
    run.strip_prefix(store).unwrap_or(run).display().to_string()
}

/// Parses `CAMPAIGN/TIME-SEED`, which may have a suffix.
fn parse_name(name: &str) -> Option<(&str, &str, u64)> {
    let (campaign, run) = name.split_once('/')?;
    let mut parts = run.split('-');
    Some((campaign, parts.next()?, parts.next()?.parse().ok()?))
}

fn escape_json(text: &str) -> String {
    let quoted = json!(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

/// The result is also harmless inside the JSON strings that a page embeds.
fn escape_html(text: &str) -> String {
    let is_special = |c: char| c.is_control() || "&<>\"\\".contains(c);
    text.chars().map(|c| if is_special(c) { format!("&#{};", u32::from(c)) } else { c.to_string() }).collect()
}
