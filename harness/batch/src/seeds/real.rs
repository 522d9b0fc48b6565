//! `hearsay run --seeds N`: one run after the other, each in a process and a sandbox of its own, and one summary.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::io::Read;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Instant;

use nix::sys::signal::{SigSet, Signal, kill};
use nix::unistd::Pid;
use serde::Serialize;

use crate::exit::Outcome;
use crate::plan::Plan;
use crate::report::RunReport;
use crate::report::night::Retries;
use crate::sandbox::FirewallKind;
use crate::store::RunDirectory;

use super::findings::{Findings, Shortest, names};
use super::night::{Heartbeat, Recorder};
use super::run_args::RunArgs;
use super::{announce_wrapped, counted, failed, print_json, print_summary, verbosity_flag};

/// Letters of a reason in a summary.
const REASON_LETTERS_MAX: usize = 300;

/// The summary of all runs, as `--json` prints it.
#[derive(Debug, Serialize)]
struct Summary {
    campaign: String,
    outcome: Outcome,
    exit_code: u8,
    interrupted: bool,
    /// What was found, by kind.
    findings: Findings,
    /// Why no further run was started, though more were asked for.
    stopped: Option<String>,
    /// Why this counts as if nothing ran.
    #[serde(skip_serializing_if = "Option::is_none")]
    too_few: Option<String>,
    runs: Vec<Line>,
    /// How many runs there were; with the next two as of simulated runs.
    finished: u64,
    by_outcome: BTreeMap<Outcome, u64>,
    /// Runs that were not as expected, by seed.
    failing: Vec<Line>,
}

impl Summary {
    /// What follows from the runs.
    fn count(&mut self) {
        self.finished = self.runs.len() as u64;
        for run in &self.runs {
            *self.by_outcome.entry(run.outcome).or_default() += 1;
        }
        self.failing = self.runs.iter().filter(|run| run.outcome != Outcome::AsExpected).cloned().collect();
    }
}

/// One run in the summary.
#[derive(Clone, Debug, Serialize)]
struct Line {
    seed: u64,
    outcome: Outcome,
    directory: String,
    why: String,
    /// Of a run that was not as expected and was tried again.
    #[serde(skip_serializing_if = "Option::is_none")]
    again: Option<Retries>,
}

/// What a process of its own is to run.
enum Subject<'a> {
    Seed { campaign: &'a str, seed: u64 },
    Plan { path: PathBuf, seed: u64 },
}

enum Heard {
    Signal(Signal),
    Ended(u8, Option<Box<RunReport>>),
}

/// Runs the campaign with `first`, `first + 1`, ... The worst outcome is the outcome.
pub(super) fn run(args: &RunArgs, first: u64) -> ExitCode {
    let seeds = args.seed_range(first);
    let began = Instant::now();
    let campaign = args.campaign.clone().expect("--seeds requires a campaign");
    let signals: SigSet = [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP].into_iter().collect();
    if let Err(error) = signals.thread_block() {
        return failed(&format!("cannot block signals: {error}"));
    }
    let (heard_sender, heard) = mpsc::channel();
    let for_signals = heard_sender.clone();
    // Lives as long as the process; inherits the blocked signals, as the other threads do.
    thread::spawn(move || {
        while let Ok(signal) = signals.wait() {
            if for_signals.send(Heard::Signal(signal)).is_err() {
                return;
            }
        }
    });
    announce_wrapped(&format!("hearsay run {campaign}, {}, commit {}\n\n", args.seeds_words(first), crate::COMMIT));
    let mut summary = Summary {
        campaign: campaign.clone(),
        outcome: Outcome::AsExpected,
        exit_code: 0,
        interrupted: false,
        findings: Findings::default(),
        stopped: None,
        too_few: None,
        runs: Vec::new(),
        finished: 0,
        by_outcome: BTreeMap::new(),
        failing: Vec::new(),
    };
    let mut recorder = Recorder::new(args);
    let heartbeat = Heartbeat::new(&campaign);
    for seed in (0..).map_while(|index| seeds.get(index)) {
        if let Some(time) = args.time.filter(|time| began.elapsed() >= *time) {
            summary.stopped = Some(format!("the time limit of {:.0} s expired", time.as_secs_f64()));
            break;
        }
        let mut run = |subject: &Subject<'_>| run_one(args, subject, &heard_sender, &heard, &mut summary.interrupted);
        let (mut line, report) = match run(&Subject::Seed { campaign: &campaign, seed }) {
            Ok(ran) => ran,
            Err(error) => return failed(&error),
        };
        match &report {
            Some(report) => recorder.add(report),
            None => recorder.add_crash(seed, line.why.trim()),
        }
        if let (Some(times), Some(report)) = (args.retry, &report) {
            match try_again(report, times, &mut recorder, |subject| Ok(run(subject)?.1)) {
                Ok(again) => line.tried_again(again),
                Err(error) => return failed(&error),
            }
        }
        let is_awaited = report.is_some_and(|report| note(&mut summary.findings, &report, args.stop_on.as_deref()));
        announce_wrapped(&format!("seed {}: {}  {}{}\n", line.seed, line.outcome.words(), line.directory, line.why));
        summary.outcome = summary.outcome.max(line.outcome);
        heartbeat.set(format!("{} of {} runs", summary.runs.len() + 1, seeds.count()));
        summary.runs.push(line);
        let unexpected = summary.runs.iter().filter(|run| run.outcome != Outcome::AsExpected).count() as u64;
        if is_awaited {
            summary.stopped = Some(format!("seed {seed} found {}", args.stop_on.as_deref().unwrap_or_default()));
        } else if args.stop_after.is_some_and(|most| unexpected >= most) {
            summary.stopped = Some(format!("{} had an unexpected result", counted(unexpected, "run")));
        }
        if summary.interrupted || summary.stopped.is_some() {
            break;
        }
    }
    if summary.interrupted {
        // What was asked for is not what was run.
        summary.outcome = summary.outcome.max(Outcome::Unknown);
    }
    summary.too_few = recorder.too_few();
    if summary.too_few.is_some() {
        summary.outcome = summary.outcome.max(Outcome::NothingRan);
    }
    summary.exit_code = summary.outcome.exit_code();
    summary.count();
    if args.json {
        print_json(&summary);
    } else {
        print_summary(&text(&summary, seeds.count(), &args.again(&campaign)));
    }
    ExitCode::from(recorder.end(summary.outcome, summary.interrupted))
}

impl Line {
    fn tried_again(&mut self, again: Option<Retries>) {
        self.again = again;
        if let Some(Retries { times, found }) = again {
            self.why.push_str(&format!("\n    reproduced in {found} of {times} replays"));
        }
    }
}

/// How often the plan of a run that was not as expected brings something of the same kind. `None`: it was as expected, or the user wants
/// an end.
fn try_again(
    report: &RunReport,
    times: u64,
    recorder: &mut Recorder,
    mut run: impl FnMut(&Subject<'_>) -> Result<Option<Box<RunReport>>, String>,
) -> Result<Option<Retries>, String> {
    let first = names(report);
    if report.outcome == Outcome::AsExpected || report.interrupted {
        return Ok(None);
    }
    let path = RunDirectory::open(Path::new(&report.directory)).plan();
    let mut again = Retries { times: 0, found: 0 };
    while again.times < times {
        let retried = run(&Subject::Plan { path: path.clone(), seed: report.seed })?;
        if retried.as_ref().is_some_and(|report| report.interrupted) {
            break;
        }
        again.times += 1;
        retried.iter().for_each(|retried| recorder.add_retry(report, retried));
        again.found += u64::from(retried.is_some_and(|report| names(&report).iter().any(|name| first.contains(name))));
    }
    Ok((again.times > 0).then_some(again))
}

fn run_one(
    args: &RunArgs,
    subject: &Subject<'_>,
    ended: &mpsc::Sender<Heard>,
    heard: &mpsc::Receiver<Heard>,
    interrupted: &mut bool,
) -> Result<(Line, Option<Box<RunReport>>), String> {
    let child = start(args, subject).map_err(|error| format!("cannot start a Hearsay child process: {error}"))?;
    let pid = Pid::from_raw(i32::try_from(child.id()).expect("a process ID fits in an i32"));
    let (Subject::Seed { seed, .. } | Subject::Plan { seed, .. }) = *subject;
    let sender = ended.clone();
    thread::spawn(move || {
        let (code, report) = wait(child);
        let _ = sender.send(Heard::Ended(code, report));
    });
    loop {
        match heard.recv().expect("this function holds a sender") {
            Heard::Signal(signal) => {
                *interrupted = true;
                // It may have ended already; its end is then the next thing heard.
                let _ = kill(pid, signal);
            }
            Heard::Ended(_, Some(report)) => {
                let why = why(&report);
                let directory = report.directory.clone();
                let line = Line { seed, outcome: report.outcome, directory, why, again: None };
                return Ok((line, Some(report)));
            }
            Heard::Ended(code, None) => {
                let why = format!("\n    the process exited with code {code} without a verdict");
                let directory = String::new();
                let line = Line { seed, outcome: Outcome::HarnessFailed, directory, why, again: None };
                return Ok((line, None));
            }
        }
    }
}

fn start(args: &RunArgs, subject: &Subject<'_>) -> std::io::Result<Child> {
    let mut command = Command::new("/proc/self/exe");
    command.args(["run", "--json"]).args(verbosity_flag());
    match subject {
        Subject::Seed { campaign, seed } => command.args([campaign, "--seed", &seed.to_string()]),
        Subject::Plan { path, .. } => command.arg("--plan").arg(path),
    };
    command.arg("--end-with").arg(std::process::id().to_string());
    command.arg("--store").arg(&args.store);
    let firewall = match args.firewall {
        FirewallKind::Auto => "auto",
        FirewallKind::Nftables => "nftables",
        FirewallKind::Iptables => "iptables",
    };
    command.args(["--firewall", firewall, "--disks", &args.disks.to_string()]);
    if args.swarm && matches!(subject, Subject::Seed { .. }) {
        command.arg("--swarm");
    }
    if args.keep_data {
        command.arg("--keep-data");
    }
    if let Some(bug) = args.planted() {
        command.arg("--plant").arg(bug);
    }
    // Ctrl-C reaches this process alone, which passes it on.
    command.stdout(Stdio::piped()).process_group(0).spawn()
}

fn wait(mut child: Child) -> (u8, Option<Box<RunReport>>) {
    let mut printed = Vec::new();
    let read = child.stdout.take().expect("stdout is piped").read_to_end(&mut printed);
    let code = child.wait().ok().and_then(|status| status.code());
    let code = code.and_then(|code| u8::try_from(code).ok()).unwrap_or(Outcome::HarnessFailed.exit_code());
    let report = read.ok().and_then(|_| serde_json::from_slice(&printed).ok());
    (code, report)
}

/// Notes what a run found; whether it is what is waited for.
fn note(findings: &mut Findings, report: &RunReport, stop_on: Option<&str>) -> bool {
    if stop_on.is_none() && names(report).is_empty() {
        return false;
    }
    // How large the plan is stands in the plan alone.
    let plan = Plan::load(&RunDirectory::open(Path::new(&report.directory)).plan());
    let (faults, operations) = plan.map_or((0, 0), |plan| (plan.faults.len(), plan.operations.len()));
    let shortest = Shortest { faults, operations, seed: report.seed, directory: report.directory.clone() };
    findings.add(report, &shortest, stop_on)
}

/// The first reason for an outcome that was not expected.
pub(super) fn why(report: &RunReport) -> String {
    if report.outcome == Outcome::AsExpected {
        return String::new();
    }
    let verdict = report.verdicts.iter().find(|judged| judged.outcome == report.outcome);
    let problem = report.problems.iter().find(|problem| problem.kind.outcome() == report.outcome);
    let reason = match (verdict, problem) {
        (Some(judged), _) => {
            let explained = judged.verdict.explanation.join(" ");
            format!("{} {}: {}", judged.verdict.checker, judged.verdict.judgement, shortened(&explained))
        }
        (None, Some(problem)) => problem.message.lines().next().unwrap_or_default().to_owned(),
        (None, None) => String::new(),
    };
    format!("\n    {reason}")
}

/// As much as stands on a few lines of a terminal; the run's report has all of it.
fn shortened(text: &str) -> String {
    match text.char_indices().nth(REASON_LETTERS_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

fn text(summary: &Summary, asked: u64, command: &str) -> String {
    let counts: Vec<String> =
        summary.by_outcome.iter().map(|(outcome, count)| format!("{count} {}", outcome.words())).collect();
    let mut text = String::new();
    if summary.interrupted {
        writeln!(text, "interrupted after {} of {asked} runs", summary.runs.len())
            .expect("writing to a String cannot fail");
    }
    summary.findings.write(&mut text, command).expect("writing to a String cannot fail");
    if let Some(reason) = &summary.stopped {
        writeln!(text, "\nstopped early: {reason}").expect("writing to a String cannot fail");
    }
    if let Some(reason) = &summary.too_few {
        writeln!(text, "\n{reason}").expect("writing to a String cannot fail");
    }
    let again = summary.runs.iter().find(|run| run.outcome == summary.outcome && run.outcome != Outcome::AsExpected);
    let again =
        again.map_or(String::new(), |run| format!("evidence: {}\nreplay: {command} {}\n", run.directory, run.seed));
    let (words, code) = (summary.outcome.words(), summary.exit_code);
    writeln!(text, "\n{}: {}", counted(summary.runs.len() as u64, "run"), counts.join(", "))
        .expect("writing to a String cannot fail");
    writeln!(text, "{again}verdict: {words} (exit code {code})").expect("writing to a String cannot fail");
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign;
    use crate::plan::make_plan;
    use crate::sim::{Settings, simulate};

    #[test]
    fn what_is_expected_can_be_waited_for() {
        let plan = make_plan(&campaign::load("stale-reads").unwrap(), 4);
        let report = simulate(&plan, Settings::default()).report(&plan, String::new(), String::new());
        for (awaited, found) in [(Some("stale-read"), true), (Some("lost-write"), false), (None, false)] {
            assert_eq!(note(&mut Findings::default(), &report, awaited), found, "{awaited:?}");
        }
    }

    #[test]
    fn the_summary_counts_and_names_the_worst() {
        let line = |seed, outcome| Line {
            seed,
            outcome,
            directory: format!("store/q/{seed}"),
            why: String::new(),
            again: None,
        };
        let mut summary = Summary {
            campaign: "q".to_owned(),
            outcome: Outcome::Violation,
            exit_code: 1,
            interrupted: true,
            findings: Findings::default(),
            stopped: None,
            too_few: None,
            runs: vec![line(1, Outcome::AsExpected), line(2, Outcome::Violation), line(3, Outcome::Unknown)],
            finished: 0,
            by_outcome: BTreeMap::new(),
            failing: Vec::new(),
        };
        summary.count();
        assert_eq!((summary.finished, summary.failing.len()), (3, 2));
        let expected = "interrupted after 3 of 5 runs\n\n3 runs: 1 as expected, 1 unknown, 1 VIOLATION\n\
                        evidence: store/q/2\nreplay: hearsay run q --seed 2\nverdict: VIOLATION (exit code 1)\n";
        assert_eq!(text(&summary, 5, "hearsay run q --seed"), expected);
    }
}
