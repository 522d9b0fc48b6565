//! The `hearsay` binary for the end-to-end tests. It is built with the tests, so they never run a
//! stale build.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    hearsay::cli::main()
}
