//! The commands of `hearsay-node`, which `hearsay` also offers under the same names.

mod certificates;
mod kv;
mod node;
mod ring;
mod target;

pub use certificates::CertificatesArgs;
pub use kv::{KvArgs, KvCommand};
pub use node::NodeArgs;
#[cfg(feature = "planted-bugs")]
pub use node::bug_name;
pub use ring::{RingArgs, RingCommand};
pub use target::{AskedNode, RepairArgs};

use std::process::ExitCode;

/// The exit code for bad usage or an invalid configuration file.
pub const EXIT_USAGE: u8 = 64;

/// Prints an error to stderr and returns `code` as the exit code.
fn fail(code: u8, error: &dyn std::fmt::Display) -> ExitCode {
    eprintln!("error: {error}");
    ExitCode::from(code)
}
