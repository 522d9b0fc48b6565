//! Refuses an output option that names an input of its own command, or the file of another output option.
//!
//! The user may name any other file. [`hearsay_runs::OwnFiles`] protects the files whose names a command chooses.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use hearsay_batch::BatchError;
use hearsay_batch::reports::OutputPaths;
use hearsay_engine::store::plain_or_compressed;

/// The extensions of the files that commands read from a run, or from a directory of histories.
const INPUT_EXTENSIONS: [&str; 11] =
    ["csv", "edn", "gz", "jepsen", "json", "jsonl", "log", "times", "txt", "yaml", "zst"];

/// An output option, and the file that it names if it is given.
pub(super) type Output<'a> = (&'static str, Option<&'a Path>);

/// Returns the options that name the reports of a batch.
pub(super) fn reports(paths: &OutputPaths) -> Vec<Output<'_>> {
    vec![
        ("--junit", paths.junit.as_deref()),
        ("--summary", paths.summary.as_deref()),
        ("--html", paths.html.as_deref()),
        ("--known", paths.known.as_deref()),
    ]
}

/// Checks the outputs against each other and against the inputs. An input can be a directory.
pub(super) fn check(outputs: &[Output<'_>], inputs: impl IntoIterator<Item = impl AsRef<Path>>) -> Result<(), String> {
    let inputs = Vec::from_iter(inputs);
    let outputs = Vec::from_iter(outputs.iter().filter_map(|(option, path)| Some((*option, (*path)?))));
    for (index, (option, path)) in outputs.iter().enumerate() {
        if let Some((other, _)) = outputs[..index].iter().find(|(_, other)| is_same_file(path, other)) {
            return Err(BatchError::SameFile(other, option).to_string());
        }
        if inputs.iter().any(|input| is_same_file(path, input.as_ref()) || is_input_in(input.as_ref(), path)) {
            let path = path.display();
            return Err(format!(
                "{option} would replace {path}, which this command reads\nhelp: give {option} another path"
            ));
        }
    }
    Ok(())
}

/// Returns whether two paths lead to one regular file, or will do so once it exists.
fn is_same_file(one: &Path, other: &Path) -> bool {
    // Standard output and standard error are often one file, which both append to.
    let is_descriptor =
        |path: &Path| ["/dev/stdout", "/dev/stderr", "/dev/fd"].iter().any(|place| path.starts_with(place));
    if is_descriptor(one) && is_descriptor(other) {
        return false;
    }

    match (fs::metadata(one), fs::metadata(other)) {
        (Ok(one), Ok(other)) => one.is_file() && one.dev() == other.dev() && one.ino() == other.ino(),
        (Err(_), Err(_)) => resolve(one) == resolve(other),
        _ => false,
    }
}

/// Resolves the links in the part of a path that exists.
fn resolve(path: &Path) -> PathBuf {
    let path = Path::new(".").join(path);
    let resolve_up_to = |ancestor: &Path| Some(ancestor.canonicalize().ok()?.join(path.strip_prefix(ancestor).ok()?));
    path.ancestors().find_map(resolve_up_to).unwrap_or_else(|| path.clone())
}

fn is_input_in(directory: &Path, path: &Path) -> bool {
    // A new file would hide its compressed form.
    let (Ok(directory), Ok(path)) = (directory.canonicalize(), plain_or_compressed(path).canonicalize()) else {
        return false;
    };
    let is_data = path.extension().is_some_and(|extension| INPUT_EXTENSIONS.iter().any(|known| extension == *known));
    is_data && directory.is_dir() && path.starts_with(directory)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_of_an_input_is_refused() {
        let place = tempfile::tempdir().unwrap();
        let at = |name: &str| place.path().join(name);
        fs::create_dir(at("run")).unwrap();
        for name in ["run/plan.yaml", "run/report.html", "other.yaml"] {
            fs::write(at(name), "").unwrap();
        }
        std::os::unix::fs::symlink("run", at("latest")).unwrap();
        fs::hard_link(at("run/plan.yaml"), at("linked")).unwrap();

        let is_refused = |output: &str, input: &str| check(&[("--out", Some(&at(output)))], [at(input)]).is_err();
        for output in ["run/plan.yaml", "latest/plan.yaml", "run/../run/plan.yaml", "linked"] {
            assert!(is_refused(output, "run/plan.yaml"), "{output}");
        }
        assert!(is_refused("run/plan.yaml", "latest"));
        for output in ["run/report.html", "run/new.json", "other.yaml"] {
            assert!(!is_refused(output, "latest"), "{output}");
        }

        let outputs = [at("run/new/a"), at("latest/new/a")];
        let error = check(&[("--a", Some(&outputs[0])), ("--b", Some(&outputs[1]))], [at("other.yaml")]).unwrap_err();
        assert!(error.starts_with("--a and --b name the same file"), "{error}");
    }
}
