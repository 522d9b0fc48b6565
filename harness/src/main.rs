//! The `hearsay` program.

use hearsay_allocator as _;

hearsay_commit::rebuild_after_commit!();

fn main() -> std::process::ExitCode {
    hearsay_engine::set_commit(hearsay_commit::commit!());
    hearsay::cli::main()
}
