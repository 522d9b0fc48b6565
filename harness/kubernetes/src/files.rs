//! Finds the user's files and packs them for the Secret.
//!
//! A pod has each file at its absolute local path below one directory, so relative paths keep
//! their meaning.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};

use hearsay_plan::Inputs;
use hearsay_plan::campaign::Campaign;
use hearsay_workloads::WorkloadSpec;
use serde_json::{Value, json};
use walkdir::{DirEntry, WalkDir};

use crate::pod::{FILES, REQUEST, Request, STORE};
use crate::{Error, archive, scripts};

/// The capacity of a Secret.
const PACKED_BYTES_MAX: usize = 1 << 20;
/// Larger files are refused without an attempt to compress them.
const UNPACKED_BYTES_MAX: u64 = 16 << 20;
const ENTRIES_MAX: usize = 10_000;
/// The space for the data files that scripts name. A wrong guess must not make the Secret too large.
const GUESSED_BYTES_MAX: u64 = 256 << 10;
/// The directories that hold only build products.
const GENERATED: [&str; 4] = ["__pycache__", "node_modules", "target", "venv"];
const SIZE_HELP: &str = "help: put large files into the image, and name them by their absolute paths there";

/// The contents of the Secret, by their paths in the pod.
#[derive(Default)]
pub(crate) struct Files {
    directories: BTreeSet<PathBuf>,
    /// The local path of each file.
    pub(crate) sources: BTreeMap<PathBuf, PathBuf>,
    /// The environment variables of this process that the commands and scripts name.
    pub(crate) variables: BTreeSet<String>,
    /// The working directories of the user's programs.
    program_directories: BTreeSet<PathBuf>,
    /// The canonical path of the local store, which is never an input.
    store: Option<PathBuf>,
    guessed_bytes: u64,
    /// The files that scripts name, but that only the user may choose to send.
    withheld: BTreeSet<PathBuf>,
}

impl Files {
    pub(crate) fn new(store: &Path) -> Files {
        // With `--store .`, the inputs are in the store.
        let is_separate = |store: &PathBuf| std::env::current_dir().is_ok_and(|current| !current.starts_with(store));
        Files { store: store.canonicalize().ok().filter(is_separate), ..Files::default() }
    }

    /// Returns the files in the programs' directories that the pods will lack, each with its path in
    /// the pod and its local path. The nearest files come first.
    pub(crate) fn unsent(&mut self) -> Result<Vec<(PathBuf, PathBuf)>, Error> {
        let is_relevant = |entry: &DirEntry| {
            let name = entry.file_name().to_string_lossy();
            let is_hidden_directory = entry.file_type().is_dir() && name.starts_with('.');
            entry.depth() == 0
                || !(is_hidden_directory || GENERATED.contains(&&*name) || self.is_in_store(entry.path()))
        };
        let walk = |root| WalkDir::new(Path::new(".").join(root)).sort_by_key(|entry| entry.file_type().is_dir());
        let entries = self.program_directories.iter().flat_map(|root| walk(root).into_iter().filter_entry(is_relevant));
        let paths =
            Vec::from_iter(entries.take(ENTRIES_MAX).flatten().map(DirEntry::into_path).chain(self.withheld.clone()));

        let mut unsent = BTreeMap::new();
        for path in paths.into_iter().filter(|path| path.is_file() && path.to_str().is_some()) {
            unsent.insert(self.locate(&path)?, path);
        }
        let mut unsent = Vec::from_iter(unsent.into_iter().filter(|(in_pod, _)| !self.sources.contains_key(in_pod)));
        unsent.sort_by_key(|(in_pod, _)| in_pod.components().count());
        Ok(unsent)
    }

    fn is_in_store(&self, path: &Path) -> bool {
        self.store.as_ref().is_some_and(|store| path.canonicalize().is_ok_and(|path| path.starts_with(store)))
    }

    /// Adds the campaign and subject files that this process has read.
    pub(crate) fn add_inputs(&mut self) -> Result<(), Error> {
        Inputs::current().paths().try_for_each(|path| self.add_file(path))
    }

    /// Adds the files that the campaign's subject and workload name by relative paths.
    pub(crate) fn add_programs(&mut self, campaign: &Campaign) -> Result<(), Error> {
        if let Some(subject) = &campaign.subject {
            let filled = subject.filled_in().map_err(Error::input)?;
            for source in filled.roles.iter().flat_map(|(_, role)| role.mounts.values()) {
                if source.starts_with('/') {
                    return Err(Error::Input(format!(
                        "cannot send {source} in `mounts` to the pods, because its path is absolute\n\
                         help: give a path relative to the subject's directory"
                    )));
                }
                self.add_tree(&subject.folder.join(source))?;
            }

            let mut settings = serde_json::to_value(filled).map_err(Error::input)?;
            for description in ["subject", "about", "install"] {
                settings[description].take();
            }
            self.add_directory(&subject.folder)?;
            // An installed program may also read its working directory, unless the campaign is built in.
            if Inputs::current().paths().next().is_some() {
                self.program_directories.insert(subject.folder.clone());
            }

            let mut others = std::mem::take(&mut self.variables);
            self.add_named(&settings, &subject.folder)?;
            self.variables.retain(|name| !sets_variable(&settings, name));
            self.variables.append(&mut others);
        }
        match &campaign.workload {
            WorkloadSpec::Command(command) => {
                // A test runner finds its files without being given their names.
                self.program_directories.insert(command.directory.clone());
                command.spec.programs().try_for_each(|program| self.add_named(&json!(program), &command.directory))
            }
            WorkloadSpec::Custom(custom) => self.add_named(&json!(custom.model), &custom.directory),
            _ => Ok(()),
        }
    }

    fn add_named(&mut self, value: &Value, directory: &Path) -> Result<(), Error> {
        match value {
            Value::Object(map) => map.values().try_for_each(|value| self.add_named(value, directory)),
            Value::Array(items) => {
                let modules = items.windows(2).filter(|pair| pair[0] == "-m").filter_map(|pair| pair[1].as_str());
                for name in modules.flat_map(|module| scripts::module_files(module, "py")) {
                    self.add_named(&Value::String(name), directory)?;
                }

                // A program without a slash comes from the PATH.
                let is_installed = items.first().and_then(Value::as_str).is_some_and(|word| !word.contains('/'));
                items.iter().skip(is_installed.into()).try_for_each(|item| self.add_named(item, directory))
            }
            Value::String(text) => {
                self.variables.extend(scripts::named_variables(text).map(str::to_owned));

                // A path can be part of an option such as `--config=FILE`, or of a shell script.
                let words = text.split(|c: char| c.is_whitespace() || "=:,;'\"<>()&|".contains(c));
                let names = words.chain(text.split(['=', '\'', '"'])).chain([text.as_str()]);
                let paths = names.filter(|name| !name.starts_with('/')).map(|name| directory.join(name));
                paths.filter(|path| path.is_file()).try_for_each(|path| self.add_program(path, directory))
            }
            _ => Ok(()),
        }
    }

    /// Adds a file, and the files that it needs if it is a script that runs in `directory`.
    fn add_program(&mut self, path: PathBuf, directory: &Path) -> Result<(), Error> {
        self.program_directories.insert(directory.to_owned());
        let mut pending = vec![path];
        let mut searched = BTreeSet::new();
        while let Some(path) = pending.pop() {
            self.add_file(&path)?;
            let failed = |error| unreadable(&path, error);
            if searched.insert(path.canonicalize().map_err(failed)?)
                && let Some(text) = scripts::read(&path).map_err(failed)?
            {
                self.variables.extend(scripts::named_variables(&text).map(str::to_owned));
                for named in scripts::named_files(&path, &text, directory) {
                    if scripts::may_be_secret(&named, &path, directory) {
                        self.withheld.insert(named);
                    } else {
                        pending.extend(self.add_guess(&named)?.then_some(named));
                    }
                }
            }
        }
        Ok(())
    }

    /// Adds a file that a script may need, unless it is unreadable or too large. Returns whether it is sent.
    fn add_guess(&mut self, path: &Path) -> Result<bool, Error> {
        let in_pod = self.locate(path)?;
        let is_free = scripts::has_script_extension(path) || self.sources.contains_key(&in_pod);
        let total = self.guessed_bytes + if is_free { 0 } else { size_of_file(path) };
        if total > GUESSED_BYTES_MAX || self.is_in_store(path) || File::open(path).is_err() {
            return Ok(false);
        }

        self.guessed_bytes = total;
        self.add_file(path).map(|()| true)
    }

    /// Adds a file, or a directory with its contents except for the store. Links are followed.
    pub(crate) fn add_tree(&mut self, root: &Path) -> Result<(), Error> {
        let store = self.store.clone();
        let is_store = |entry: &DirEntry| store.is_some() && entry.path().canonicalize().ok() == store;
        for entry in
            WalkDir::new(root).follow_links(true).into_iter().filter_entry(|it| it.depth() == 0 || !is_store(it))
        {
            let entry = entry.map_err(|error| unreadable(root, error))?;
            match entry.file_type() {
                kind if kind.is_dir() => self.add_directory(entry.path())?,
                kind if kind.is_file() => self.add_file(entry.path())?,
                _ => return Err(unreadable(entry.path(), "it is not a regular file")),
            }
            if self.directories.len() + self.sources.len() > ENTRIES_MAX {
                let root = root.display();
                return Err(Error::Input(format!("with {root}, there are over {ENTRIES_MAX} files\n{SIZE_HELP}")));
            }
        }
        Ok(())
    }

    /// Adds a file to the pod's store.
    pub(crate) fn add_to_store(&mut self, path: &Path) {
        self.sources.insert(Path::new(STORE).join(path.file_name().unwrap_or_default()), path.to_owned());
    }

    /// Adds an empty directory.
    pub(crate) fn add_directory(&mut self, path: &Path) -> Result<(), Error> {
        let in_pod = self.locate(path)?;
        self.directories.insert(in_pod);
        Ok(())
    }

    fn add_file(&mut self, path: &Path) -> Result<(), Error> {
        let in_pod = self.locate(path)?;
        match self.sources.insert(in_pod, path.to_owned()) {
            Some(other) if other.canonicalize().ok() != path.canonicalize().ok() => Err(Error::Input(format!(
                "{} and {} would be the same file in a pod\nhelp: do not use `..` after a symbolic link",
                other.display(),
                path.display()
            ))),
            _ => Ok(()),
        }
    }

    /// Returns the path in the pod, and adds the directories that `path` leaves with `..`.
    fn locate(&mut self, path: &Path) -> Result<PathBuf, Error> {
        let absolute = std::path::absolute(Path::new(".").join(path)).map_err(|error| unreadable(path, error))?;
        let mut in_pod = PathBuf::from(FILES);
        for component in absolute.components() {
            match component {
                Component::Normal(name) => in_pod.push(name),
                Component::ParentDir if in_pod != Path::new(FILES) => {
                    self.directories.insert(in_pod.clone());
                    in_pod.pop();
                }
                _ => {}
            }
        }
        Ok(in_pod)
    }

    /// Returns the archive with the request and the files.
    pub(crate) fn pack(&self, request: &Request) -> Result<Vec<u8>, Error> {
        if self.sources.values().map(|path| size_of_file(path)).sum::<u64>() > UNPACKED_BYTES_MAX {
            return Err(self.too_large());
        }

        let mut archive = archive::Writer::new(Vec::new());
        let request = serde_json::to_vec(request).map_err(Error::input)?;
        archive.file(Path::new(REQUEST), 0o600, request.len() as u64, &*request)?;
        self.directories.iter().try_for_each(|directory| archive.directory(directory))?;
        for (in_pod, source) in &self.sources {
            append(&mut archive, in_pod, source).map_err(|error| unreadable(source, error))?;
        }
        Some(archive.finish()?).filter(|packed| packed.len() <= PACKED_BYTES_MAX).ok_or_else(|| self.too_large())
    }

    fn too_large(&self) -> Error {
        let sizes: BTreeSet<_> = self.sources.values().map(|path| (size_of_file(path).div_ceil(1024), path)).collect();
        let largest = sizes.iter().rev().take(3).map(|(kib, path)| format!("  {} ({kib} KiB)\n", path.display()));
        Error::Input(format!(
            "the files are too large for a Secret: the limit is {} MiB after compression and {} MiB before it. \
             The largest files are:\n{}{SIZE_HELP}",
            PACKED_BYTES_MAX >> 20,
            UNPACKED_BYTES_MAX >> 20,
            largest.collect::<String>()
        ))
    }
}

/// Whether the settings of a subject give a variable its value.
fn sets_variable(settings: &Value, name: &str) -> bool {
    let mut sections = settings.as_object().into_iter().flat_map(|map| map.values());
    !settings["environment"][name].is_null() || sections.any(|section| sets_variable(section, name))
}

/// Appends a file. A campaign or subject file has the contents that were validated.
fn append(archive: &mut archive::Writer<Vec<u8>>, in_pod: &Path, source: &Path) -> io::Result<()> {
    if let Some(text) = Inputs::text_of(source) {
        return archive.file(in_pod, 0o644, text.len() as u64, text.as_bytes());
    }
    let file = File::open(source)?;
    let metadata = file.metadata()?;
    archive.file(in_pod, metadata.mode(), metadata.len(), file)
}

fn size_of_file(path: &Path) -> u64 {
    fs::metadata(path).map_or(0, |metadata| metadata.len())
}

fn unreadable(path: &Path, error: impl std::fmt::Display) -> Error {
    Error::Input(format!("cannot send {}: {error}\nhelp: check the path and its permissions", path.display()))
}
