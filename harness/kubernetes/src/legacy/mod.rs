//! The released form of a batch, which holds released campaigns.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::PathBuf;

use hearsay_batch::campaigns::Chosen;

use crate::{Error, Job, Settings, batch as current};

/// A validated `hearsay run` or `hearsay explore`.
#[derive(Default)]
#[non_exhaustive]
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

impl Batch {
    /// Makes each shard continue its search from the state in the store.
    ///
    /// # Errors
    /// Returns an error if the campaign cannot be explored, or if a state is damaged.
    #[inline]
    pub fn continue_exploration(&mut self) -> Result<(), Error> {
        let mut current = self.to_current();
        current.continue_exploration()?;
        self.states = current.states;
        Ok(())
    }

    #[inline]
    fn to_current(&self) -> current::Batch {
        current::Batch {
            arguments: self.arguments.clone(),
            campaigns: self.campaigns.clone(),
            chosen: self.chosen.iter().map(Into::into).collect(),
            shards: self.shards,
            files: self.files.clone(),
            variables: self.variables.clone(),
            ignored_variables: self.ignored_variables.clone(),
            store: self.store.clone(),
            is_simulated: self.is_simulated,
            retrieves_all: self.retrieves_all,
            at_least: self.at_least,
            states: self.states.clone(),
        }
    }
}

impl<'a> Job<'a> {
    /// Builds the manifests without contacting the cluster.
    ///
    /// # Errors
    /// Returns an error if the files cannot be read or are too large, or if the patch is invalid.
    #[inline]
    pub fn new(batch: &'a Batch, settings: Settings) -> Result<Job<'a>, Error> {
        Job::build(Cow::Owned(batch.to_current()), settings)
    }
}
