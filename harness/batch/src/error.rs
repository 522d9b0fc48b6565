//! The errors of batches.

use std::io;
use std::path::PathBuf;

use hearsay_engine::store::StoreError;
use hearsay_plan::PlanError;
use hearsay_plan::campaign::overrides::OverrideError;
use hearsay_plan::campaign::{CampaignError, PROCESSES_MAX};

/// A batch could not be prepared, run or reported.
#[derive(Debug, thiserror::Error)]
pub enum BatchError {
    /// A campaign is invalid.
    #[error(transparent)]
    Campaign(#[from] CampaignError),
    /// A campaign is invalid with the settings of `--set` or `--matrix`.
    #[error(transparent)]
    Override(#[from] OverrideError),
    /// Two configurations of a matrix are equal. The fields are their settings.
    #[error(
        "{0} gives the same campaign as {1}\n\
         help: use values that differ, and only keys that affect the runs"
    )]
    SameConfiguration(String, String),
    /// A plan file is invalid.
    #[error(transparent)]
    Plan(#[from] PlanError),
    /// The command names too many campaigns. The fields are their number and the limit.
    #[error("{0} campaigns or configurations are too many for one command\nhelp: run at most {1} at a time")]
    TooManyCampaigns(usize, usize),
    /// Two arguments refer to campaigns with the same name, which is the third field.
    #[error(
        "{0} and {1} are both named `{2}`, so their results could not be distinguished\n\
         help: list each campaign once, and give each a unique name in its `campaign` key"
    )]
    DuplicateName(String, String, String),
    /// A campaign has this many nodes, which exceeds the limit for real processes.
    #[error(
        "{0} has {1} nodes, but at most {PROCESSES_MAX} can run as real processes\n\
         help: add --sim, or lower `cluster.nodes` to {PROCESSES_MAX}"
    )]
    TooManyNodes(String, usize),
    /// A directory of campaigns cannot be read.
    #[error("cannot read the directory {0}: {1}")]
    ReadDirectory(String, io::Error),
    /// A directory contains no campaign file.
    #[error("the directory {0} contains no campaign\nhelp: name a directory that contains .yaml or .yml files")]
    EmptyDirectory(String),
    /// The name of a campaign file is not UTF-8.
    #[error("the file name {0} is not valid UTF-8")]
    FileName(PathBuf),
    /// The signal mask cannot be changed.
    #[error("cannot block signals: {0}")]
    Signals(nix::Error),
    /// A child process cannot be started.
    #[error("cannot start a Hearsay child process: {0}")]
    Spawn(io::Error),
    /// A child process cannot reach the batch that started it.
    #[error("cannot get the campaign from the parent process: {0}")]
    Parent(io::Error),
    /// The store is not writable.
    #[error("cannot write to the store {0}: {1}\nhelp: choose a writable directory with --store")]
    StoreNotWritable(PathBuf, io::Error),
    /// Two options name the same file.
    #[error("{0} and {1} name the same file\nhelp: use a different file for each option")]
    SameFile(&'static str, &'static str),
    /// The file of an option is not writable.
    #[error("cannot write {0} {1}: {2}\nhelp: choose a file in a writable directory")]
    OutputNotWritable(&'static str, PathBuf, io::Error),
    /// The JUnit report cannot be written.
    #[error("cannot save the JUnit report: {0}")]
    WriteJunit(io::Error),
    /// The HTML report cannot be written.
    #[error("cannot save the HTML report of the batch: {0}")]
    WriteHtml(io::Error),
    /// The Markdown summary cannot be written.
    #[error("cannot write the summary to {0}: {1}")]
    WriteSummary(PathBuf, io::Error),
    /// The summary file has reached this size limit, in bytes.
    #[error("cannot append the summary: {0} is full (the limit is {1} bytes)")]
    SummaryFull(PathBuf, usize),
    /// A results file cannot be created in this directory.
    #[error("--results {0}: {1}\nhelp: choose a writable directory")]
    CreateResults(PathBuf, io::Error),
    /// The results file cannot be updated.
    #[error(transparent)]
    WriteResults(StoreError),
    /// The file of known findings cannot be created.
    #[error("--known {0}: {1}\nhelp: choose a file in a writable directory")]
    CreateKnown(PathBuf, io::Error),
    /// The file of known findings cannot be read.
    #[error(
        "--known {0}: {1}; the file was not changed\n\
         help: repair the file, restore it from a copy, or name a new file to start over"
    )]
    ReadKnown(PathBuf, FormatError),
    /// The file of known findings cannot be updated.
    #[error("--known {0}: {1}")]
    WriteKnown(PathBuf, io::Error),
    /// This campaign has no fault that an exploration can inject at a site.
    #[error(
        "the campaign {0} has no fault that can wait for an event\n\
         help: add crash, power-cut, full-disk, failing-disk, pause, partition, lost-replies or connection-reset \
         to `faults.kinds`"
    )]
    NothingToAim(String),
    /// The state of an exploration cannot be read.
    #[error(
        "--state {0}: {1}; the file was not changed\n\
         help: restore the file from a copy, or remove it to start over"
    )]
    ReadState(PathBuf, FormatError),
    /// The state of an exploration belongs to this other campaign.
    #[error("--state {0}: the file belongs to the campaign {1}\nhelp: use a different file for each campaign")]
    OtherState(PathBuf, String),
    /// The state of an exploration cannot be written.
    #[error("cannot save the state of the search: {0}\nhelp: choose a file in a writable directory with --state")]
    WriteState(StoreError),
}

/// A JSON file that states its format and version cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum FormatError {
    /// The file cannot be read.
    #[error("cannot read the file: {0}")]
    Read(io::Error),
    /// The file is larger than this many bytes.
    #[error("the file is damaged: it is larger than {0} bytes")]
    TooLarge(u64),
    /// The file is not valid JSON of the expected shape.
    #[error("the file is damaged: {0}")]
    Damaged(#[from] serde_json::Error),
    /// The file has another format. The fields are the expected contents and the actual format.
    #[error("the file does not contain {0}: its format is `{1}`")]
    Format(&'static str, String),
    /// The file has another version. The fields are the actual and the supported version.
    #[error("the file has format version {0}, but this release reads versions up to {1}; upgrade Hearsay")]
    Version(u32, u32),
}
