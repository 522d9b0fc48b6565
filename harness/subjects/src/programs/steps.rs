//! Runs the commands in the steps of a scenario, and classifies their ends like those of other programs.
//!
//! The output of a command goes to `logs/step-N.log`, where N is the first step that has the command.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use hearsay_core::NodeId;
use hearsay_engine::facts::Ending;
use hearsay_engine::{CommandEnd, escape_controls};
use hearsay_plan::Subject;
use hearsay_plan::steps::Command;
use hearsay_plan::subject::{IN_IMAGE, RunOn};
use hearsay_workloads::ResultSource;

use super::runners::{Collector, Directories, Ended, install_hooks, without_colors};
use super::silenced_errors::silenced_launch_error;
use crate::custom_faults::{FAILURE_CHARACTERS_MAX, SUCCESS_CHARACTERS_MAX, quote};
use crate::launch_errors::reported_launch_error;
use crate::operator::SubjectOperator;
use crate::output::Output;

/// The number of commands that this process has started. Each needs its own directory for its results.
static STARTS: AtomicU64 = AtomicU64::new(0);

impl SubjectOperator {
    /// Runs a command. The hooks and their results go to the directory `shared`, which every image sees.
    pub(crate) async fn run_step(&self, command: &Command, node: NodeId, shared: &Path) -> CommandEnd {
        let unable = |error| CommandEnd::Error(self.redact(&format!("the command could not be run: {error}")));
        self.try_step(command, node, shared).await.unwrap_or_else(unable)
    }

    async fn try_step(&self, command: &Command, node: NodeId, shared: &Path) -> io::Result<CommandEnd> {
        let entry = self.places.subject_of(node).faults.get(&command.name);
        let entry = entry.or_else(|| self.places.subject.faults.get(&command.name));
        let entry = entry.ok_or_else(|| io::Error::other("the subject does not have it"))?;
        let words = command.fill_in_round(&entry.inject);
        // Commands may run concurrently, and each quotes only its own output.
        let log = format!("{}.log", command.name.trim_start_matches("hearsay-"));
        let output = Output::append_to(&self.log.with_file_name(&log), &format!("on {node}"))?;

        // A node's user or image may be unable to load the hooks.
        let hooks = shared.join("hooks");
        let mut collector = None;
        if entry.run_on != RunOn::Node && words[0] != IN_IMAGE {
            if !hooks.exists() {
                install_hooks(&hooks)?;
            }
            let results = shared.join("results").join(format!("step-{}", STARTS.fetch_add(1, Ordering::Relaxed)));
            let output = self.log.parent().unwrap_or(shared);
            let directories = Directories { working: &command.directory, hooks: &hooks, results, output };
            collector = Some(Collector::new(&ResultSource::Auto, &words, false, directories)?);
        }
        let is_separated = collector.as_ref().is_some_and(Collector::reads_standard_output);
        let errors = is_separated.then(|| output.for_errors(&format!("on {node}"))).transpose()?;
        let prepare = |words: &mut _, environment: &mut _| {
            if let Some(it) = &mut collector {
                it.configure(words, environment, |name| std::env::var(name).ok());
            }
        };
        let load_began = Instant::now();
        let status =
            self.execute(node, entry, &words, Some(&command.directory), (&output, errors.as_ref()), prepare).await?;

        let standard_output = &self.redact(&without_colors(&output.full_text()?));
        let errors = errors.map(|errors| errors.full_text()).transpose()?.unwrap_or_default();
        let text = &format!("{standard_output}{}", self.redact(&without_colors(&errors)));
        let described = |end: &str| {
            let end = escape_controls(&self.redact(end));
            format!("the command {end}{}; see logs/{log}", quote(text, FAILURE_CHARACTERS_MAX))
        };
        let timed_out = || format!("was killed after its timeout of {} s", entry.timeout.as_secs_f64());
        let failure = status.map_or_else(timed_out, |status| format!("failed ({status})"));
        let version = self.places.versions_of(node).current();
        let is_in_image = version.image.is_some() && (entry.run_on == RunOn::Node || words[0] == IN_IMAGE);
        let silenced = || {
            let subject = Subject { folder: command.directory.clone(), ..version.subject.clone() };
            if is_in_image { None } else { silenced_launch_error(&words, &subject) }
        };
        if let Some(error) = reported_launch_error(text).or_else(silenced) {
            return Ok(CommandEnd::Error(described(&format!("did not finish its work ({error})"))));
        }

        // A test that has failed before a kill still counts.
        let ending = status.and_then(|status| status.code()).map_or(Ending::TimedOut, Ending::Exited);
        let (ending, tests) = match collector {
            Some(collector) => collector.finish(&Ended {
                ending,
                is_signalled: false,
                is_check: command.is_check,
                output: text,
                standard_output,
                violation_codes: &[1, 101],
                load_began,
            }),
            // `!` or a pipe can hide the exit code of a program that crashed.
            None if command.is_check
                && ending == Ending::Exited(0)
                && let error @ Ending::Error(_) = Ending::Exited(1).with_crash_report(text) =>
            {
                (error, None)
            }
            None => (ending.with_crash_report(text).with_thread_reports(text), None),
        };

        Ok(match (ending, tests) {
            (_, Some(tests)) if !tests.failed.is_empty() => CommandEnd::Failed(described("reported a failed test")),
            (Ending::Exited(1), _) => CommandEnd::Failed(described(&failure)),
            (Ending::WorkerFailed(_), _) => CommandEnd::Failed(described("had a failed assertion")),
            (Ending::Exited(0), Some(tests)) if command.is_check && tests.passed == 0 => {
                CommandEnd::Error(described("ran no test"))
            }
            (Ending::Exited(0), _) => {
                CommandEnd::Succeeded(format!("the command succeeded{}", quote(text, SUCCESS_CHARACTERS_MAX)))
            }
            (Ending::Error(error), _) => CommandEnd::Error(described(&format!("did not finish its work ({error})"))),
            _ => CommandEnd::Error(described(&failure)),
        })
    }
}
