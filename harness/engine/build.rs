//! Passes the current commit to the crate, so that every report can name it.

use std::path::Path;
use std::process::Command;

fn run_git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}

/// Returns the commit that `cargo package` recorded. It takes precedence over git, because a
/// package may be unpacked inside an unrelated checkout.
fn packaged_commit() -> Option<String> {
    let vcs_info = std::fs::read_to_string(".cargo_vcs_info.json").ok()?;
    let (_, hash) = vcs_info.split_once("\"sha1\": \"")?;
    hash.get(..12).map(str::to_owned)
}

fn main() {
    // Without git, or outside a checkout, the commit is unknown.
    let commit = packaged_commit().or_else(|| run_git(&["rev-parse", "--short=12", "HEAD"]));
    let commit = commit.unwrap_or_else(|| "unknown".to_owned());
    println!("cargo::rustc-env=HEARSAY_COMMIT={commit}");
    println!("cargo::rerun-if-changed=build.rs");
    // HEAD changes with the branch, and its log changes with every commit. Watching a path that
    // does not exist would cause a rebuild every time.
    for name in ["HEAD", "logs/HEAD"] {
        if let Some(path) = run_git(&["rev-parse", "--git-path", name])
            && Path::new(&path).exists()
        {
            println!("cargo::rerun-if-changed={path}");
        }
    }
}
