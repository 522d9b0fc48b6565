//! `hearsay completions` and `hearsay manual`: shell completions and man pages, generated from the command-line definitions.
//!
//! The Markdown reference pages are generated in the same way, by a test in the `reference` module.

use std::fmt::Display;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Command, CommandFactory};
use clap_complete::Shell;
use hearsay_runs::{OwnFiles, OwnFilesError};

use crate::cli::Cli;
use crate::cli::output::{failed, print_verbatim, report_usage_error};

/// The arguments of `hearsay completions`.
#[derive(Clone, Debug, Args)]
pub(crate) struct CompletionsArgs {
    /// The shell to generate completions for. For bash, save the output as ~/.local/share/bash-completion/completions/hearsay
    shell: Shell,
}

/// The arguments of `hearsay manual`.
#[derive(Clone, Debug, Args)]
pub(crate) struct ManualArgs {
    /// An existing directory for the man pages, such as ~/.local/share/man/man1
    #[arg(value_name = "DIR")]
    directory: PathBuf,
}

/// Prints the script that completes commands and flags.
pub(crate) fn completions(args: &CompletionsArgs) -> ExitCode {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut Cli::command(), "hearsay", &mut script);
    print_verbatim(&String::from_utf8_lossy(&script));
    ExitCode::SUCCESS
}

/// Writes a page for each command.
pub(crate) fn manual(args: &ManualArgs) -> ExitCode {
    let directory = &args.directory;
    let unwritable = |error: &dyn Display| {
        failed(&format!(
            "cannot write the man pages to {}: {error}\nhelp: give a directory that exists and is writable",
            directory.display()
        ))
    };

    let names = page_names(&Cli::command(), "hearsay");
    let reserved = OwnFiles::reserve(directory, names, "choose another directory");
    match reserved.and_then(|pages| pages.write(|| clap_mangen::generate_to(Cli::command(), directory))) {
        Ok(Ok(())) => ExitCode::SUCCESS,
        Ok(Err(error)) | Err(OwnFilesError::Unwritable(_, error, _)) => unwritable(&error),
        Err(OwnFilesError::Store(error)) => unwritable(&error),
        Err(error) => report_usage_error(&error),
    }
}

/// Returns the file names of the pages of a command, whose page is called `name`, and of its subcommands.
fn page_names(command: &Command, name: &str) -> Vec<String> {
    let mut names = vec![format!("{name}.1")];
    for subcommand in command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set()) {
        names.extend(page_names(subcommand, &format!("{name}-{}", subcommand.get_name())));
    }
    names
}
