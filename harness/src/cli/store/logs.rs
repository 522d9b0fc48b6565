//! `hearsay logs`: prints the merged logs, faults and operations of a stored run.

use std::io::{BufWriter, Write};
use std::process::ExitCode;

use clap::Args;
use hearsay_engine::store::RunDirectory;
use hearsay_report::escape;
use hearsay_report::logs::EntryKind;
use hearsay_runs::{LogFilter, MergedLog, RunsError, Violation, stored_report};
use hearsay_support::durations::InvalidDuration;
use hearsay_support::durations::parse_time;
use regex::Regex;

use crate::cli::output::{Verbosity, check_printed, report_usage_error, verbosity, warn};
use crate::cli::paths::RunLookup;

/// The length of an operation without `--verbose`. One read of a set can fill many screens.
const OPERATION_CHARACTERS_MAX: usize = 160;

/// The arguments of `hearsay logs`.
#[derive(Clone, Debug, Args)]
pub(crate) struct LogsArgs {
    /// A stored run, such as `latest`
    #[arg(value_name = "RUN")]
    run: String,
    #[command(flatten)]
    lookup: RunLookup,
    /// Show only these nodes or roles, such as n1,db. `clients` is the output of the client programs
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    node: Vec<String>,
    /// Show only the lines that match this regular expression. Start it with `(?i)` to ignore case
    #[arg(long, value_name = "PATTERN", value_parser = parse_pattern)]
    grep: Option<Regex>,
    /// Start at this time of the run, such as 12.5s. Times before the workload are negative
    #[arg(long, value_name = "TIME", value_parser = parse_run_time, allow_hyphen_values = true)]
    since: Option<i64>,
    /// Stop at this time of the run
    #[arg(long, value_name = "TIME", value_parser = parse_run_time, allow_hyphen_values = true)]
    until: Option<i64>,
    /// Show only the seconds around the violation, and mark its operations, exit or forbidden line
    #[arg(long)]
    violation: bool,
    /// The model whose violation is shown. By default, unexpected violations come first
    #[arg(long, value_name = "MODEL", requires = "violation")]
    model: Option<String>,
    /// The time to show before and after each marked line. The default is 2s
    #[arg(long, value_name = "TIME", value_parser = parse_time, requires = "violation")]
    window: Option<std::time::Duration>,
    /// Also show the clients' operations. Long values are cut unless --verbose or --json is given
    #[arg(long)]
    operations: bool,
    /// Omit the faults, which --node and --grep do not filter
    #[arg(long)]
    no_faults: bool,
    /// Print one JSON object per line
    #[arg(long)]
    json: bool,
}

/// Prints the entries. The exit code does not depend on the run's verdict.
pub(crate) fn run(args: &LogsArgs) -> ExitCode {
    if args.since.zip(args.until).is_some_and(|(since, until)| since > until) {
        return report_usage_error(&"--since is later than --until\nhelp: both count from the start of the workload");
    }

    match args.lookup.open(&args.run).and_then(|run| print_entries(args, &run).map_err(|error| error.to_string())) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => report_usage_error(&error),
    }
}

fn print_entries(args: &LogsArgs, run: &RunDirectory) -> Result<(), RunsError> {
    let filter = LogFilter {
        nodes: args.node.clone(),
        pattern: args.grep.clone(),
        // A time that was copied from the output includes its line, which is up to 1 ms later.
        since: args.since,
        until: args.until.map(|until| until.saturating_add(999_999)),
        operations: args.operations,
        no_faults: args.no_faults,
        violation: args
            .violation
            .then(|| Violation::select(run, &stored_report(run)?, args.model.as_deref()))
            .transpose()?,
        window: args.window.map(|window| u64::try_from(window.as_nanos()).unwrap_or(u64::MAX)),
    };

    let log = MergedLog::open(run, &filter)?;
    for note in &log.notes() {
        warn(note);
    }

    let mut out = BufWriter::new(std::io::stdout().lock());
    let width = log.source_width();
    let mut entries = log.entries()?.peekable();
    if entries.peek().is_none() {
        warn(&"no line matches these options");
    }

    for entry in entries {
        let mut entry = entry?;
        let line = if args.json {
            escape::json(&serde_json::to_string(&entry).expect("entries always serialize"))
        } else {
            if entry.kind == EntryKind::Operation && verbosity() != Verbosity::Verbose {
                entry.shorten(OPERATION_CHARACTERS_MAX);
            }
            entry.render(width)
        };

        if !check_printed(writeln!(out, "{line}")) {
            return Ok(());
        }
    }
    check_printed(out.flush());
    Ok(())
}

fn parse_pattern(text: &str) -> Result<Regex, String> {
    Regex::new(text).map_err(|error| format!("{error}\nhelp: put a backslash before a special character to match it"))
}

/// Parses a signed time into nanoseconds. A number without a unit is in seconds, as in the output.
fn parse_run_time(text: &str) -> Result<i64, InvalidDuration> {
    let (sign, text) = text.strip_prefix('-').map_or((1, text), |rest| (-1, rest));
    let unit = if text.parse::<f64>().is_ok() { "s" } else { "" };
    Ok(sign * i64::try_from(parse_time(&format!("{text}{unit}"))?.as_nanos()).unwrap_or(i64::MAX))
}
