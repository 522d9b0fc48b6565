//! Macros that name the commit from which Hearsay is built.
//!
//! A build script that watches Git would rebuild its whole package after every commit, and every
//! crate that depends on the package. A macro affects only the crate that calls it, which can be the
//! few lines of a binary.

use std::path::{Path, PathBuf};
use std::process::Command;

use proc_macro::TokenStream;

/// The number of hexadecimal digits that identify a commit.
const DIGITS: usize = 12;

/// Expands to the abbreviated commit as a string literal, or to `"unknown"`. A later commit does not
/// rebuild the calling crate, unless that crate also calls [`rebuild_after_commit!`].
#[proc_macro]
pub fn commit(_: TokenStream) -> TokenStream {
    // An archive or a package may be unpacked inside an unrelated checkout, so Git comes last.
    let commit = abbreviate(include_str!("archived.txt")).or_else(packaged_commit).or_else(checked_out_commit);
    format!("{:?}", commit.as_deref().unwrap_or("unknown")).parse().expect("a string literal is valid Rust")
}

/// Expands to items that make Cargo rebuild the calling crate when the checkout's commit changes.
/// The items add nothing to the binary.
#[proc_macro]
pub fn rebuild_after_commit(_: TokenStream) -> TokenStream {
    // HEAD changes with the branch. A commit changes some of the other files, depending on how the
    // repository stores its references.
    let branch = git(&["symbolic-ref", "HEAD"]);
    let names = ["HEAD", "logs/HEAD", "reftable/tables.list"].into_iter().chain(branch.as_deref());
    let paths = names.filter_map(|name| Some(package().join(git(&["rev-parse", "--git-path", name])?)));

    let include = |path: &Path| Some(format!("const _: &[u8] = include_bytes!({:?});", path.to_str()?));
    let items: String = paths.filter(|path| path.is_file()).filter_map(|path| include(&path)).collect();
    items.parse().expect("the items are valid Rust")
}

/// Returns the commit that `cargo package` recorded.
fn packaged_commit() -> Option<String> {
    let vcs_info = std::fs::read_to_string(package().join(".cargo_vcs_info.json")).ok()?;
    abbreviate(vcs_info.split_once("\"sha1\": \"")?.1)
}

/// Returns the commit of the repository that tracks the package.
fn checked_out_commit() -> Option<String> {
    git(&["ls-files", "--error-unmatch", "Cargo.toml"])?;
    abbreviate(&git(&["rev-parse", "HEAD"])?)
}

fn abbreviate(hash: &str) -> Option<String> {
    hash.get(..DIGITS).filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit())).map(str::to_owned)
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).current_dir(package()).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}

/// Returns the directory of the package that calls the macro.
fn package() -> PathBuf {
    std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default().into()
}
