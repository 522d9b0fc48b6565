//! Removes secrets from the files that nodes and programs leave in a run, which a CI job may publish.

use std::borrow::Cow;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::LazyLock;

use hearsay_engine::RunOutcome;
use hearsay_engine::store::RunDirectory;
use hearsay_plan::subject::Secret;
use regex::bytes::{Captures, Regex};
use tempfile::NamedTempFile;
use walkdir::WalkDir;

use crate::logs::Redactor;
use crate::private_files::PrivateFiles;

const BLOCK_BYTES: u64 = 64 << 10;

/// The result of copying a file.
#[derive(PartialEq, Eq)]
enum Copied {
    Unchanged,
    Changed,
    /// The file is not text, and the copy is incomplete.
    Binary,
}

/// Redacts the nodes' data and the programs' files of a run whose processes have exited, and moves them to the store.
/// If some file cannot be redacted, the store gets none.
pub(crate) fn publish(files: PrivateFiles, directory: &RunDirectory, outcome: &mut RunOutcome) {
    let secrets = Secret::all_in_use();
    let of_data = edit_files(&directory.data(), |path| redact_file(path, &secrets));
    let of_output = edit_files(&directory.program_output(), |path| redact_file(path, &secrets));
    if let Err(error) = of_data.and(of_output).and(redact_histories(directory)) {
        files.discard();
        outcome.notes.push(format!(
            "the files of the nodes and programs were not kept, because they may contain a secret ({error})"
        ));
    } else if let Err(error) = files.publish() {
        outcome.notes.push(format!("the files of the nodes and programs are incomplete: {error:#}"));
    }
}

/// Redacts the histories that programs wrote, without changing their meaning.
pub(crate) fn redact_histories(directory: &RunDirectory) -> Result<(), String> {
    let secrets = Secret::all_in_use();
    edit_files(&directory.program_histories(), |path| {
        let history = fs::read(path)?;
        let redacted = redact_history(&history, &secrets);
        if redacted == history { Ok(()) } else { replace(path, |copy| copy.write_all(&redacted)) }
    })
}

/// Edits every file below a directory if any secret is in use. Returns the last error.
fn edit_files(directory: &Path, edit: impl Fn(&Path) -> io::Result<()>) -> Result<(), String> {
    if Secret::all_in_use().is_empty() || !directory.exists() {
        return Ok(());
    }

    // Symbolic links are not followed, because they may lead to the user's own files.
    let errors = WalkDir::new(directory).sort_by_file_name().into_iter().filter_map(|entry| match entry {
        Ok(entry) if entry.file_type().is_file() => {
            edit(entry.path()).err().map(|error| format!("{}: {error}", entry.path().display()))
        }
        Ok(_) => None,
        Err(error) => Some(error.to_string()),
    });
    errors.last().map_or(Ok(()), Err)
}

/// A plain word or number can also be a field, a time or a value, so it is redacted only in quoted sentences.
fn redact_history(history: &[u8], secrets: &[Secret]) -> Vec<u8> {
    static QUOTED: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r#"(?-u)"(?:[^"\\\n]|\\.)*""#).expect("the pattern is valid"));
    let redact = |bytes: &[u8], mut redactor: Redactor| [redactor.push(bytes), redactor.rest()].concat();

    let history = redact(history, Redactor::new(&unique(secrets)));
    if !secrets.iter().any(Secret::is_plain) {
        return history;
    }
    let of_sentences = Redactor::new(secrets);
    let in_sentence = |quoted: &Captures<'_>| match quoted[0].contains(&b' ') {
        true => redact(&quoted[0], of_sentences.clone()),
        false => quoted[0].to_vec(),
    };
    Cow::into_owned(QUOTED.replace_all(&history, in_sentence))
}

/// Returns the secrets that no data contains by coincidence.
fn unique(secrets: &[Secret]) -> Vec<Secret> {
    secrets.iter().filter(|secret| !secret.is_plain()).cloned().collect()
}

/// Replaces a file that contains a secret. A binary file keeps its offsets, so that it remains useful as evidence.
fn redact_file(path: &Path, secrets: &[Secret]) -> io::Result<()> {
    let mut redactor = Redactor::new(secrets);
    let mut copied = copy_redacted(path, redactor.clone(), &mut io::sink())?;
    if copied == Copied::Binary && !unique(secrets).is_empty() {
        redactor = Redactor::masking(&unique(secrets));
        copied = copy_redacted(path, redactor.clone(), &mut io::sink())?;
    }

    if copied == Copied::Changed {
        replace(path, |copy| copy_redacted(path, redactor, copy).map(drop))?;
    }
    Ok(())
}

/// Replaces a file with what `write` writes. Other hard links to the file keep their content.
fn replace(path: &Path, write: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> io::Result<()> {
    let mut copy = NamedTempFile::new_in(path.parent().expect("the file is in a directory"))?;
    write(&mut copy)?;
    fs::set_permissions(&copy, fs::metadata(path)?.permissions())?;
    copy.persist(path)?;
    Ok(())
}

fn copy_redacted(path: &Path, mut redactor: Redactor, output: &mut dyn Write) -> io::Result<Copied> {
    let file = File::open(path)?;
    let mut block = Vec::new();
    let mut original = blake3::Hasher::new();
    let mut redacted = blake3::Hasher::new();
    let mut write = |bytes: Vec<u8>| {
        redacted.update(&bytes);
        output.write_all(&bytes)
    };

    while (&file).take(BLOCK_BYTES).read_to_end(&mut block)? > 0 {
        if !redactor.keeps_offsets() && block.contains(&0) {
            return Ok(Copied::Binary);
        }
        original.update(&block);
        write(redactor.push(&block))?;
        block.clear();
    }

    write(redactor.rest())?;
    Ok(if original.finalize() == redacted.finalize() { Copied::Unchanged } else { Copied::Changed })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secrets<const N: usize>(values: [&str; N]) -> [Secret; N] {
        values.map(|value| serde_json::from_value(value.into()).unwrap())
    }

    #[test]
    fn a_history_keeps_the_fields_and_numbers_that_equal_a_secret() {
        let history = r#"{"type":"invoke","time":91234567,"error":"made-up-1","note":"no \"123456\" to invoke"}"#;
        let redacted = redact_history(history.as_bytes(), &secrets(["invoke", "123456", "made-up-1"]));
        let expected =
            r#"{"type":"invoke","time":91234567,"error":"[redacted]","note":"no \"[redacted]\" to [redacted]"}"#;
        assert_eq!(String::from_utf8(redacted).unwrap(), expected);
    }

    #[test]
    fn a_binary_file_keeps_its_offsets_and_its_ordinary_words() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("table");
        fs::write(&path, "postgres\0made-up-1\0").unwrap();
        redact_file(&path, &secrets(["postgres", "made-up-1"])).unwrap();
        assert_eq!(fs::read_to_string(path).unwrap(), "postgres\0*********\0");
    }
}
