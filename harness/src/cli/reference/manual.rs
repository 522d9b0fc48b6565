//! `hearsay completions` and `hearsay manual`: shell completions and man pages, generated from the command-line definitions.
//!
//! The Markdown reference pages are generated in the same way, by a test in the `reference` module.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, CommandFactory};
use clap_complete::Shell;

use crate::cli::Cli;
use crate::cli::output::{failed, print_verbatim};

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
    match clap_mangen::generate_to(Cli::command(), &args.directory) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => failed(&format!(
            "cannot write the man pages to {}: {error}\nhelp: give a directory that exists and is writable",
            args.directory.display()
        )),
    }
}
