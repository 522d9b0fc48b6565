//! The `command` workload with the test runners that need their own toolchains.
//!
//! `bash .ci/nightly toolchains` installs the runners and runs these tests.

mod fixtures;
mod runners;
