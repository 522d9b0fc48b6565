//! `hearsay serve`: serves the stored runs to a browser.

use std::process::ExitCode;

use clap::Args;
use hearsay_runs::{RunsError, serve};

use crate::cli::output::{announce, failed, report_usage_error};
use crate::cli::paths::StoreArgs;

/// The arguments of `hearsay serve`.
#[derive(Clone, Debug, Args)]
pub(crate) struct ServeArgs {
    #[command(flatten)]
    store: StoreArgs,
    /// The port to listen on at 127.0.0.1. Use 0 for any free port
    #[arg(long, value_name = "PORT", default_value_t = 7300)]
    port: u16,
}

/// Serves the store until Ctrl-C.
pub(crate) fn run(args: &ServeArgs) -> ExitCode {
    let store = args.store.path();
    let on_ready = |address| {
        announce(&format!("http://{address}/ serves the runs in {}. Press Ctrl-C to stop.\n", store.display()))
    };
    match serve(store, args.port, on_ready) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error @ (RunsError::ReadStore(..) | RunsError::Listen(..))) => report_usage_error(&error),
        Err(error) => failed(&error),
    }
}
