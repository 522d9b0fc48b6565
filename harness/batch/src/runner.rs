//! Carries out the campaigns of a command one after the other, each in a process of its own, and reports on all of them. Whatever ends
//! such a process, the reports say so.

use std::path::PathBuf;
use std::process::{Command, ExitCode, Stdio};
use std::time::Instant;

use serde::Serialize;
use serde_json::Value;

use crate::exit::{EXIT_USAGE, Outcome};
use crate::report::night::{CampaignTally, Night, Row};

use super::super::run_args::RunArgs;
use super::super::{
    Verbosity, announce_wrapped, counted, failed, misused, print, print_error, print_json, print_summary, verbosity,
    verbosity_flag, warn,
};
use super::campaigns::{Chosen, choose, is_folder};
use super::hand_over::{HandOver, take};
use super::outputs::{Outputs, try_to_write};
use super::process::{Ended, Processes};
use super::results::ResultsFile;

/// What `--json` prints of several campaigns.
#[derive(Debug, Serialize)]
struct Summary {
    outcome: Outcome,
    exit_code: u8,
    interrupted: bool,
    /// What each prints when it is run alone.
    campaigns: Vec<Value>,
}

/// What stands there for a campaign that printed nothing.
#[derive(Debug, Serialize)]
struct Silent<'a> {
    campaign: &'a str,
    outcome: Outcome,
    exit_code: u8,
    error: &'a str,
}

/// Whether this command is more than the runs of one campaign, which need nothing of this.
pub(in crate::cli) fn wanted(args: &RunArgs) -> bool {
    // Runs that are part of a command are reported on by that.
    let is_part = args.night.hand_over.is_some() || args.end_with.is_some();
    !is_part && (is_several(args) || args.night.results.is_some() || args.night.outputs.are_wanted())
}

/// A folder is several, however many campaigns are in it: programs find the same JSON each night.
fn is_several(args: &RunArgs) -> bool {
    !args.more.is_empty() || args.campaign.as_deref().is_some_and(is_folder)
}

/// Runs all campaigns, or the plan.
pub(in crate::cli) fn run(args: &RunArgs) -> ExitCode {
    let several = is_several(args);
    if several && (args.events.is_some() || args.twice) {
        return misused(&"--events and --twice apply to a single run\nhelp: name only one campaign");
    }
    let chosen = match choose(args) {
        Ok(chosen) => chosen,
        Err(error) => return misused(&error),
    };
    let opened = Outputs::open(&args.night.outputs, args.json, args.night.shard.is_some());
    let mut outputs = match opened.and_then(|it| Ok(it.with_results(ResultsFile::create(args, &chosen)?))) {
        Ok(outputs) => outputs,
        Err(error) => return misused(&error),
    };
    let hand_over = args.store.join(format!(".tally-{}.json", std::process::id()));
    if let Err(error) = try_to_write(&hand_over) {
        let store = args.store.display();
        return failed(&format!(
            "cannot write to the store {store}: {error}\nhelp: choose a writable directory with --store"
        ));
    }
    let mut campaigns =
        Campaigns { args, several, hand_over, began: Instant::now(), printed: Vec::new(), usage: false };
    let mut night = Night { campaigns: chosen.iter().map(|it| campaigns.pending(it)).collect(), ..Night::default() };
    let kept = outputs.write_files(&night).and_then(|()| campaigns.run(&chosen, &mut night, &mut outputs));
    let _ = std::fs::remove_file(&campaigns.hand_over);
    let interrupted = match kept {
        Ok(interrupted) => interrupted,
        Err(error) => return failed(&error),
    };
    outputs.mark_known(&mut night);
    campaigns.end(&night, interrupted, &mut outputs)
}

struct Campaigns<'a> {
    args: &'a RunArgs,
    several: bool,
    /// Where each process leaves its tally.
    hand_over: PathBuf,
    began: Instant,
    /// JSON of each campaign, where several are to be one object.
    printed: Vec<Value>,
    /// The process that did the work found fault with the command line.
    usage: bool,
}

impl Campaigns<'_> {
    /// Whether this process prints a text summary after the output of its children.
    fn prints_summary(&self) -> bool {
        !self.args.json && (self.several || self.args.night.outputs.known.is_some())
    }

    /// What is told of a campaign until it has ended, and for good when this process does not live to see that.
    fn pending(&self, chosen: &Chosen) -> CampaignTally {
        let mut tally = CampaignTally::new(&chosen.name, &self.args.command(&chosen.typed));
        let said = "the campaign did not finish: its process was killed, or the machine went down";
        tally.fall_short("did not end", Outcome::Unknown, said);
        tally.outcome = Outcome::Unknown;
        tally
    }

    /// Runs them in order; whether somebody interrupted that.
    fn run(&mut self, chosen: &[Chosen], night: &mut Night, outputs: &mut Outputs) -> Result<bool, String> {
        let mut processes = Processes::new().map_err(|error| format!("cannot block signals: {error}"))?;
        for (at, campaign) in chosen.iter().enumerate() {
            // What one leaves of its share is shared by those that follow.
            let left = u32::try_from(chosen.len() - at).expect("the number of campaigns is limited");
            let time = self.args.time.map(|time| time.saturating_sub(self.began.elapsed()) / left);
            let tally = if processes.interrupted {
                self.not_run(campaign, "interrupted", "the batch was interrupted before this campaign started")
            } else if self.several && time.is_some_and(|time| time.is_zero()) {
                self.not_run(campaign, "no time", "the time limit expired before this campaign started; raise --for")
            } else {
                let mut command = Command::new("/proc/self/exe");
                command.args(self.args.words(Some(campaign.typed.as_str()).filter(|it| !it.is_empty()), time));
                command.arg("--hand-over").arg(&self.hand_over);
                command.args(verbosity_flag());
                if self.several && self.args.json {
                    command.stdout(Stdio::piped());
                } else if self.prints_summary() && verbosity() == Verbosity::Quiet {
                    // The summary's verdict is the only line.
                    command.stdout(Stdio::null());
                } else if at > 0 {
                    print("\n");
                }
                let _ = std::fs::remove_file(&self.hand_over);
                let started = Instant::now();
                let ended =
                    processes.run(command).map_err(|error| format!("cannot start a Hearsay child process: {error}"))?;
                let tally = self.tally(campaign, &ended, processes.interrupted);
                CampaignTally { real_s: started.elapsed().as_secs_f64(), ..tally }
            };
            night.campaigns[at] = tally;
            if let Err(error) = outputs.write_files(night) {
                // The disk may have free space again at the end.
                warn(&error);
            }
        }
        Ok(processes.interrupted)
    }

    fn not_run(&mut self, campaign: &Chosen, kind: &str, said: &str) -> CampaignTally {
        let mut tally = CampaignTally::new(&campaign.name, &self.args.command(&campaign.typed));
        tally.fall_short(kind, Outcome::NothingRan, said);
        self.print_silent(&campaign.name, tally.outcome, said);
        tally
    }

    /// Of a campaign whose process has ended, one way or another.
    fn tally(&mut self, campaign: &Chosen, ended: &Ended, interrupted: bool) -> CampaignTally {
        let mut tally = match take(&self.hand_over) {
            Some(HandOver::Tally(tally)) => CampaignTally { campaign: campaign.name.clone(), ..tally },
            left => {
                self.usage |= ended.code == Some(EXIT_USAGE);
                let mut tally = CampaignTally::new(&campaign.name, &self.args.command(&campaign.typed));
                let (kind, outcome, said) = match left {
                    Some(HandOver::Failed(error)) => ("the harness failed", Outcome::HarnessFailed, error),
                    _ if interrupted => ("interrupted", Outcome::Unknown, "the campaign was interrupted".to_owned()),
                    _ => ("the harness failed", Outcome::HarnessFailed, format!("{ended} without a verdict")),
                };
                tally.fall_short(kind, outcome, &said);
                tally.outcome = outcome;
                tally
            }
        };
        if ended.code != Some(tally.outcome.exit_code()) && !self.usage {
            tally.fall_short("the harness failed", Outcome::HarnessFailed, &format!("{ended} after its last run"));
        }
        if self.several && self.args.json {
            match serde_json::from_slice(&ended.printed) {
                Ok(printed) => self.printed.push(printed),
                Err(_) => self.print_silent(&campaign.name, tally.outcome, "the process exited without a verdict"),
            }
        }
        tally
    }

    fn print_silent(&mut self, campaign: &str, outcome: Outcome, error: &str) {
        let silent = Silent { campaign, outcome, exit_code: outcome.exit_code(), error };
        self.printed.push(serde_json::to_value(silent).expect("reports always serialize"));
        if self.several {
            announce_wrapped(&format!("\n{campaign}: {}: {error}\n", outcome.words()));
        }
    }

    fn end(self, night: &Night, interrupted: bool, outputs: &mut Outputs) -> ExitCode {
        let outcome = night.outcome();
        let exit_code = outcome.exit_code();
        match (self.args.json, self.several) {
            (true, true) => print_json(&Summary { outcome, exit_code, interrupted, campaigns: self.printed }),
            (true, false) => {}
            (false, _) if self.args.night.outputs.known.is_some() => print_summary(&night_text(night)),
            (false, true) => print_summary(&campaigns_text(night)),
            (false, false) => {}
        }
        match outputs.end(night) {
            Ok(()) if self.usage && outcome != Outcome::Violation => ExitCode::from(EXIT_USAGE),
            Ok(()) => ExitCode::from(exit_code),
            Err(error) => {
                print_error(&error);
                ExitCode::from(outcome.max(Outcome::HarnessFailed).exit_code())
            }
        }
    }
}

/// What was found, what is new first, and the campaigns.
pub(super) fn night_text(night: &Night) -> String {
    let notes = night.notes.iter().map(|note| format!("{note}\n"));
    notes.chain(night.rows().iter().map(finding_text)).collect::<String>() + &campaigns_text(night)
}

fn finding_text(row: &Row<'_>) -> String {
    if let (Some(date), Some(finding)) = (row.known_since(), row.finding) {
        return format!("\nknown since {date}: {}; {}\n", row.title(), counted(finding.runs, "run"));
    }
    let seeds = Some(row.seeds()).filter(|seeds| !seeds.is_empty()).map_or(String::new(), |seeds| format!("; {seeds}"));
    let said = row.gist();
    let replay = if row.replay().is_empty() { String::new() } else { format!("    replay: {}\n", row.replay()) };
    format!("\n{}: {}{seeds}\n    {said}\n{replay}", row.outcome.words(), row.title())
}

/// A line for each campaign, and the last word.
fn campaigns_text(night: &Night) -> String {
    let width = night.campaigns.iter().map(|tally| tally.campaign.chars().count()).max().unwrap_or_default();
    let mut text = if night.campaigns.is_empty() { "\n" } else { "\nCampaigns\n" }.to_owned();
    for tally in &night.campaigns {
        let (campaign, runs, words) = (&tally.campaign, tally.runs(), tally.outcome.words());
        let noun = if runs == 1 { "run" } else { "runs" };
        text += &format!("  {campaign:width$}  {runs:>6} {noun:4}  {words}\n");
    }
    let outcome = night.outcome();
    text + &format!("verdict: {} (exit code {})\n", outcome.words(), outcome.exit_code())
}
