//! `hearsay completions` and `hearsay manual`: shell completions and man pages, generated from the command-line definitions.
//!
//! The Markdown reference pages are generated in the same way, by a test in the `reference` module.

#[cfg(test)]
mod reference;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, CommandFactory};
use clap_complete::Shell;

use super::{Cli, failed, print_verbatim};

/// The arguments of `hearsay completions`.
#[derive(Clone, Debug, Args)]
pub(super) struct CompletionsArgs {
    /// The shell to generate completions for. For bash, save the output as ~/.local/share/bash-completion/completions/hearsay
    shell: Shell,
}

/// The arguments of `hearsay manual`.
#[derive(Clone, Debug, Args)]
pub(super) struct ManualArgs {
    /// An existing directory for the man pages, such as ~/.local/share/man/man1
    #[arg(value_name = "DIR")]
    directory: PathBuf,
}

/// Prints the script that completes commands and flags.
pub(super) fn completions(args: &CompletionsArgs) -> ExitCode {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut Cli::command(), "hearsay", &mut script);
    print_verbatim(&String::from_utf8_lossy(&script));
    ExitCode::SUCCESS
}

/// Writes a page for each command.
pub(super) fn manual(args: &ManualArgs) -> ExitCode {
    match clap_mangen::generate_to(Cli::command(), &args.directory) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => failed(&format!(
            "cannot write the man pages to {}: {error}\nhelp: give a directory that exists and is writable",
            args.directory.display()
        )),
    }
}
