//! The commit that reports name.

use std::sync::OnceLock;

/// The commit at which this library was compiled, or `unknown`. In a checkout, a commit that does
/// not affect the library does not compile it again, so prefer [`commit`].
pub const COMMIT: &str = hearsay_commit::commit!();

static PROGRAM_COMMIT: OnceLock<&str> = OnceLock::new();

/// Returns the commit from which this program was built. The default is [`COMMIT`].
pub fn commit() -> &'static str {
    PROGRAM_COMMIT.get().unwrap_or(&COMMIT)
}

/// Sets the result of [`commit`]. Only the first call has an effect.
pub fn set_commit(commit: &'static str) {
    PROGRAM_COMMIT.get_or_init(|| commit);
}
