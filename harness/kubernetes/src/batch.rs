//! Describes the work of the shards, and packs everything that they need.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;
use std::{env, fs};

use hearsay_batch::explore::{Options, Search};
use hearsay_batch::{BatchError, Chosen, Shard};

use crate::Error;
use crate::files::Files;
use crate::pod::Request;

/// The number of unsent files that a pod watches. Their names take space in the Secret.
const PLACEHOLDERS_MAX: usize = 1000;

/// A validated `hearsay run` or `hearsay explore`.
#[derive(Clone, Default)]
pub struct Batch {
    /// `run` or `explore`, followed by the options that every shard gets. They include the seed.
    pub arguments: Vec<String>,
    /// The campaigns and directories as the user named them.
    pub campaigns: Vec<String>,
    /// The campaigns, which must have been loaded after [`hearsay_batch::freeze_inputs`].
    pub chosen: Vec<Chosen>,
    /// The number of shards.
    pub shards: u64,
    /// Further files and directories that the shards need.
    pub files: Vec<PathBuf>,
    /// The names of the environment variables that the shards need.
    pub variables: Vec<String>,
    /// The names of the environment variables that the shards do not need, although a script names them.
    pub ignored_variables: Vec<String>,
    /// The local store.
    pub store: PathBuf,
    /// Whether the runs are simulated, and therefore need no privileges.
    pub is_simulated: bool,
    /// Whether the runs that pass are retrieved too.
    pub retrieves_all: bool,
    /// The number of runs of each campaign that must reach a verdict in all shards together.
    pub at_least: Option<u64>,
    /// The local state file of each shard of an exploration.
    pub(crate) states: BTreeMap<u64, PathBuf>,
}

/// The local inputs that the pods get, and those that they may miss.
#[derive(Debug)]
pub struct Inventory {
    /// The files in the Secret.
    pub sent: Vec<String>,
    /// The other files in the directories of the user's programs.
    pub unsent_files: Vec<String>,
}

impl Batch {
    /// Makes each shard continue its search from the state in the store.
    ///
    /// # Errors
    /// Returns an error if the campaign cannot be explored, or if a state is damaged.
    pub fn continue_exploration(&mut self) -> Result<(), Error> {
        let overrides = &self.chosen[0].overrides;
        let campaign = self.chosen[0].campaign.as_ref().expect("an exploration has a campaign");

        // Opening a search changes its state, so the check uses copies.
        let copies = tempfile::tempdir()?;
        for number in 1..=self.shards {
            let mut shard = Shard::WHOLE;
            shard.number = number;
            shard.of = self.shards;
            let [local, copy] = [self.store.as_path(), copies.path()]
                .map(|store| Options::from_campaign(campaign, overrides, Some(shard), store, Duration::ZERO));
            if local.state.exists() {
                fs::copy(&local.state, &copy.state)?;
            }

            Search::from_campaign(campaign.clone(), copy).map_err(|error| match error {
                BatchError::ReadState(_, error) => Error::input(BatchError::ReadState(local.state.clone(), error)),
                BatchError::OtherState(_, name) => Error::input(BatchError::OtherState(local.state.clone(), name)),
                error => Error::input(error),
            })?;
            self.states.insert(number, local.state);
        }
        Ok(())
    }

    /// Returns the archive for the Secret, and its inventory.
    pub(crate) fn pack(&self) -> Result<(Vec<u8>, Inventory), Error> {
        let directory = env::current_dir()?;
        let mut files = Files::new(&self.store);
        files.add_directory(&directory)?;
        self.chosen
            .iter()
            .filter_map(|chosen| chosen.campaign.as_ref())
            .try_for_each(|campaign| files.add_programs(campaign))?;
        self.files.iter().try_for_each(|path| files.add_tree(path))?;
        for state in self.states.values().filter(|state| state.exists()) {
            files.add_to_store(state);
        }
        files.add_inputs()?;

        let name = |path: &PathBuf| {
            let path = path.canonicalize().unwrap_or_else(|_| path.clone());
            path.strip_prefix(&directory).unwrap_or(&path).display().to_string()
        };
        let environment = self.environment()?;
        self.check_variables(files.variables.iter().filter(|name| !environment.contains_key(*name)))?;
        let (mut unsent, local): (Vec<_>, Vec<_>) = files.unsent()?.into_iter().unzip();
        unsent.truncate(PLACEHOLDERS_MAX);
        let inventory = Inventory {
            sent: files.sources.values().map(name).collect(),
            unsent_files: local.iter().map(name).collect(),
        };

        let request = Request {
            arguments: self.arguments.clone(),
            campaigns: self.campaigns.clone(),
            directory,
            environment,
            shards: self.shards,
            retrieves_all: self.retrieves_all,
            unsent,
        };
        Ok((files.pack(&request)?, inventory))
    }

    /// Refuses `unsent` variables, without which the pods could test another configuration. They are
    /// not sent automatically, because they may hold credentials.
    fn check_variables<'a>(&self, unsent: impl Iterator<Item = &'a String>) -> Result<(), Error> {
        if let Some(name) = self.variables.iter().find(|name| self.ignored_variables.contains(name)) {
            return Err(Error::Input(format!("both --env and --ignore-env name {name}\nhelp: remove either option")));
        }

        let names: Vec<&str> = unsent.filter(|it| !self.ignored_variables.contains(it)).map(String::as_str).collect();
        let Some(first) = names.first() else { return Ok(()) };
        Err(Error::Input(format!(
            "the campaign's programs name variables that are set here, but not in the pods: {}\n\
             help: pass --env {first} to send a variable, or --ignore-env {first} to run without it",
            names.join(", ")
        )))
    }

    /// Returns the requested variables, and those that hold the subjects' secrets.
    fn environment(&self) -> Result<BTreeMap<String, String>, Error> {
        let subjects = self.chosen.iter().filter_map(|chosen| chosen.campaign.as_ref()?.subject.as_ref());
        let secrets = subjects.flat_map(|subject| subject.secret_variables());

        let look_up = |name: String| match (name.split_once('='), env::var(&name)) {
            (None, Ok(value)) => Ok((name, value)),
            (None, Err(error)) => Err(format!("cannot send {name}: {error}\nhelp: export the variable")),
            (Some((name, _)), _) => Err(format!("--env takes no value\nhelp: export {name}, and pass --env {name}")),
        };
        secrets.chain(self.variables.clone()).map(look_up).collect::<Result<_, _>>().map_err(Error::Input)
    }
}
