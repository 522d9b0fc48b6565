//! `hearsay kubernetes`: runs a batch or an exploration in shards on a Kubernetes cluster.

mod args;
mod task;

use std::borrow::Cow;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use hearsay_batch::reports::{Outputs, ResultsFile};
use hearsay_batch::{BatchError, freeze_inputs, watch_signals_in_stages};
use hearsay_engine::exit::{EXIT_USAGE, Outcome};
use hearsay_engine::store::check_latest_link;
use hearsay_kubernetes::{Error, Event, Finished, Inventory, Job, act_in_pod};
use hearsay_plan::Inputs;
use hearsay_report::batch::matrix::Matrix;
use hearsay_report::{BatchTally, counted};

use super::batch::show;
use super::heartbeat::Heartbeat;
use super::merge::report_merged;
use crate::cli::output::{
    Verbosity, announce_wrapped, failed, print_error, print_verbatim, progress_bar, report_usage_error, set_json,
    usage_error, verbosity, warn,
};
use crate::cli::overwrites;
pub(crate) use args::KubernetesArgs;
use task::Task;

/// The number of files that the heading names.
const LISTED_FILES_MAX: usize = 10;

/// Runs `hearsay kubernetes`.
pub(crate) fn run(args: &KubernetesArgs) -> ExitCode {
    if let Some(action) = &args.in_pod {
        return act_in_pod(action).map_or_else(|error| failed(&error), |()| ExitCode::SUCCESS);
    }
    set_json(args.command.iter().any(|argument| argument == "--json"));
    if let Err(error) = freeze_inputs() {
        return failed(&error);
    }
    let task = match task::parse(&args.command).map(|matches| Task::new(args, &matches)) {
        Ok(Ok(task)) => task,
        Ok(Err(error)) => return report_usage_error(&error),
        Err(error) => return usage_error(&error),
    };
    let job = match Job::build(Cow::Borrowed(&task.batch), args.settings()) {
        Ok(job) => job,
        Err(error) => return report_error(&error),
    };

    if args.print {
        for manifest in job.manifests() {
            print_verbatim(&format!("---\n{}", serde_yaml::to_string(manifest).expect("a manifest always serializes")));
        }
        return ExitCode::SUCCESS;
    }
    if let Err(error) = check_outputs(args, &task) {
        return report_usage_error(&error);
    }
    let outputs = match open_outputs(&task) {
        Ok(outputs) => outputs,
        Err(error) => return report_usage_error(&error),
    };
    match run_job(&task, &job) {
        Ok(finished) => report(&task, finished, outputs),
        Err(error) => report_error(&error),
    }
}

/// Checks that the results replace no file of the user.
fn check_outputs(args: &KubernetesArgs, task: &Task) -> Result<(), String> {
    check_latest_link(&task.batch.store).map_err(|error| error.to_string())?;
    // A directory may also hold the reports of an earlier batch.
    let files = args.file.iter().chain(&args.patch).filter(|file| file.is_file()).map(PathBuf::as_path);
    overwrites::check(&overwrites::reports(&task.outputs), Inputs::current().paths().chain(files))
}

/// Opens the report files and marks them as unfinished, so that an earlier pass does not remain.
fn open_outputs(task: &Task) -> Result<Outputs, BatchError> {
    let outputs = Outputs::open(&task.outputs, task.json, false)?;
    let create = |directory| ResultsFile::begin(directory, None, None, &task.batch.chosen, None);
    let mut outputs = outputs.with_results(task.results.as_deref().map(create).transpose()?);

    let problem = ("the batch did not end".to_owned(), "its Job was not created, or the command was killed".to_owned());
    outputs.update_files(&BatchTally { problems: [problem].into(), ..BatchTally::default() }, &Matrix::default())?;
    Ok(outputs)
}

fn run_job(task: &Task, job: &Job<'_>) -> Result<Finished, Error> {
    let interrupted = Arc::default();
    watch_signals_in_stages(vec![vec![Arc::clone(&interrupted)], vec![job.abort_flag()]])
        .map_err(|error| Error::Cluster(error.to_string()))?;
    let shards = counted(task.batch.shards, "shard");
    let commit = hearsay_engine::commit();
    announce_wrapped(&format!("hearsay kubernetes, {}, {shards}, commit {commit}\n", task.seeds));
    show_inventory(job.inventory());

    let bar = progress_bar(None);
    let heartbeat = Heartbeat::new("the Job");
    let finished = job.execute(&interrupted, &|event| match event {
        Event::Progress(runs, shards) => {
            heartbeat.set(format!("{}, {shards}", counted(runs, "run")));
            bar.set_position(runs);
            bar.set_message(shards);
        }
        Event::Message(line) => bar.suspend(|| announce_wrapped(&format!("{line}\n"))),
        Event::Warning(warning) => bar.suspend(|| warn(&warning)),
    });
    bar.finish_and_clear();
    finished
}

/// Lists the inputs of the pods. A program that lacks an input may silently use its defaults.
fn show_inventory(Inventory { sent, unsent_files, .. }: &Inventory) {
    let list = |names: &[String]| match names.split_at_checked(LISTED_FILES_MAX) {
        Some((first, rest @ [_, ..])) if verbosity() != Verbosity::Verbose => {
            format!("{} and {} more (see --verbose)", first.join(", "), rest.len())
        }
        _ => names.join(", "),
    };

    if !sent.is_empty() {
        announce_wrapped(&format!("sending {}: {}\n", counted(sent.len() as u64, "file"), list(sent)));
    }
    if !unsent_files.is_empty() {
        warn(&format!("these files are not sent: {}\nhelp: if a program reads any, add --file", list(unsent_files)));
    }
}

fn report(task: &Task, Finished { batch, matrix, error, .. }: Finished, mut outputs: Outputs) -> ExitCode {
    let is_violated = batch.outcome() == Outcome::Violation;
    match &error {
        // Without any result, a list of missing shards would only bury the error.
        Some(error) if batch.runs() == 0 && !is_violated => {
            outputs.complete(&batch, &matrix, show).unwrap_or_else(|error| print_error(&error));
            return report_error(error);
        }
        Some(error) => print_error(error),
        None => {}
    }

    let page = if matrix.is_empty() { None } else { task.outputs.html.as_ref().map(|page| page.to_string_lossy()) };
    let code = report_merged(batch, &matrix, page.as_deref(), outputs, task.json);
    if matches!(error, Some(Error::Input(_))) && !is_violated { ExitCode::from(EXIT_USAGE) } else { code }
}

fn report_error(error: &Error) -> ExitCode {
    if matches!(error, Error::Input(_)) { report_usage_error(error) } else { failed(error) }
}
