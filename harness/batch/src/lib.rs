//! Many runs for a team that reads the result in the morning: reports that continuous integration knows, several campaigns in one go,
//! shards on many machines, and their results joined again.
//!
//! ```text
//! hearsay run A B --junit F         command: checks all, then starts a process for each campaign
//!   hearsay run A --hand-over T     recorder: counts the runs, leaves the tally in T
//!   hearsay run B --hand-over T
//!                                   outputs: JUnit, summary, results, annotations, known findings
//! hearsay merge DIR                 merge: the same outputs from the results of many machines
//! ```

mod campaigns;
mod command;
mod hand_over;
mod heartbeat;
mod known;
mod merge;
mod outputs;
mod process;
mod recorder;
mod results;
mod words;

pub(super) use command::{run, wanted};
pub(super) use hand_over::{expect_tally, tell_failure};
pub(super) use heartbeat::Heartbeat;
pub(super) use merge::{MergeArgs, run as merge};
pub(super) use recorder::Recorder;
