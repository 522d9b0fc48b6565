//! The released forms of a batch and of its results.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use hearsay_batch::campaigns::Chosen;
use hearsay_report::batch::Night;
use hearsay_report::batch::matrix::Matrix;

use crate::{Error, Event, Job, Settings, batch as current};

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

/// The merged results of a Job, however it ended.
#[derive(Debug)]
#[non_exhaustive]
pub struct Finished {
    /// The tally of each campaign, and the problems of the shards.
    pub batch: Night,
    /// The results of `--matrix`.
    pub matrix: Matrix,
    /// The error that ended the Job early, or for which a shard refused a campaign.
    pub error: Option<Error>,
}

impl<'a> Job<'a> {
    /// Runs the Job until it ends or `interrupted` is set, and then removes it.
    ///
    /// # Errors
    /// Returns an error if the Job cannot be created. Later errors are part of the results.
    #[inline]
    pub fn run(&self, interrupted: &Arc<AtomicBool>, show: &dyn Fn(Event)) -> Result<Finished, Error> {
        let crate::results::Finished { batch, matrix, error } = self.execute(interrupted, show)?;
        Ok(Finished { batch: batch.into(), matrix, error })
    }

    /// Builds the manifests without contacting the cluster.
    ///
    /// # Errors
    /// Returns an error if the files cannot be read or are too large, or if the patch is invalid.
    #[inline]
    pub fn new(batch: &'a Batch, settings: Settings) -> Result<Job<'a>, Error> {
        Job::build(Cow::Owned(batch.to_current()), settings)
    }
}
