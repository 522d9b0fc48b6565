//! `hearsay convert`: a history of any known format, written in another.

use std::io::{BufWriter, ErrorKind};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use hearsay_checkers::export::{ExportFormat, write_recording};
use hearsay_inputs::default_memory_bytes;

use super::input::{HistoryArgs, Input};
use crate::cli::output::{failed, print_stderr, report_usage_error};

/// The arguments of `hearsay convert`.
#[derive(Clone, Debug, Args)]
pub(crate) struct ConvertArgs {
    /// The history: a file, several files (one per client), a Jepsen store directory, or - for standard input
    #[arg(value_name = "PATH", required = true)]
    paths: Vec<PathBuf>,
    #[command(flatten)]
    history: HistoryArgs,
    /// Output format: jsonl, edn or text
    #[arg(long, value_name = "FORMAT", value_parser = export_format)]
    to: ExportFormat,
}

fn export_format(name: &str) -> Result<ExportFormat, String> {
    ExportFormat::find(name).ok_or_else(|| {
        let known = ExportFormat::ALL.map(ExportFormat::name);
        format!("unknown format `{name}`; the formats are {}", known.join(", "))
    })
}

/// Writes the history to standard output, and notes about it to standard error.
pub(crate) fn run(args: &ConvertArgs) -> ExitCode {
    let read = Input::open(&args.paths, &args.history, default_memory_bytes()).and_then(|mut input| {
        input.settings.interpret_for_built_in_models(&[]);
        let (description, recording) = input.read();
        let recording = recording?;
        // The output has no way to express this doubt, so it could get a different verdict.
        if let Some(doubt) = description.doubt {
            return Err(
                input.error(&format!("{doubt}\nhelp: add a line end if the last line is complete, or else delete it"))
            );
        }
        Ok((input.notes(), recording))
    });
    let (notes, recording) = match read {
        Ok(read) => read,
        Err(error) => return report_usage_error(&error),
    };
    for note in notes.iter().chain(&recording.notes) {
        print_stderr(&if note.starts_with("warning: ") { note.clone() } else { format!("note: {note}") });
    }
    let out = BufWriter::new(std::io::stdout().lock());
    match write_recording(&recording, args.to, out) {
        // A closed pipe, as with `| head`, is not an error.
        Err(error) if error.kind() != ErrorKind::BrokenPipe => failed(&error),
        _ => ExitCode::SUCCESS,
    }
}
