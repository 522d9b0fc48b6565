//! The `hearsay` program.

/// The simulator allocates many small objects. With the system allocator, a run takes about 14%
/// longer.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    hearsay::cli::main()
}
