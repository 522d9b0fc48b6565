//! The `hearsay` program, built together with the tests that run it, so that a test never meets a stale build.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    hearsay::cli::main()
}
