//! The `hearsay` binary for the end-to-end tests. It is built with the tests, so they never run a
//! stale build.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    // A simulation keeps every core busy, and would starve the real clusters of other tests.
    let arguments: Vec<_> = std::env::args_os().skip(1).collect();
    if arguments.first().is_some_and(|command| command == "run") && arguments.iter().any(|flag| flag == "--sim") {
        hearsay_tests::lower_priority();
    }

    hearsay::cli::main()
}
