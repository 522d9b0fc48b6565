//! Removes passwords from the nodes' data, which a failed run keeps and a CI job may publish.
//!
//! Only text files change, such as a configuration that a server has rewritten. A binary file would
//! no longer match its offsets and checksums, and so would be useless as evidence.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::Path;

use hearsay_engine::RunOutcome;
use hearsay_engine::store::RunDirectory;
use hearsay_plan::subject::Password;
use tempfile::NamedTempFile;
use walkdir::WalkDir;

use crate::logs::Redactor;

const BLOCK_BYTES: u64 = 64 << 10;

/// Redacts the text files in the data directory of a run whose nodes have exited.
pub(crate) fn redact(directory: &RunDirectory, outcome: &mut RunOutcome) {
    let passwords = Password::all_in_use();
    let data = directory.data();
    if passwords.is_empty() || !data.exists() {
        return;
    }

    // Symbolic links are not followed, because they may lead to the user's own files.
    let errors = WalkDir::new(data).sort_by_file_name().into_iter().filter_map(|entry| match entry {
        Ok(entry) if entry.file_type().is_file() => {
            redact_file(entry.path(), &passwords).err().map(|error| format!("{}: {error}", entry.path().display()))
        }
        Ok(_) => None,
        Err(error) => Some(error.to_string()),
    });

    if let Some(error) = errors.last() {
        outcome.notes.push(format!("the nodes' data may contain the password, so do not publish it ({error})"));
    }
}

/// Replaces a text file that contains a password. Other hard links to the file keep their content.
fn redact_file(path: &Path, passwords: &[Password]) -> io::Result<()> {
    if !copy_redacted(path, passwords, &mut io::sink())? {
        return Ok(());
    }

    let mut copy = NamedTempFile::new_in(path.parent().expect("the file is in a directory"))?;
    copy_redacted(path, passwords, &mut copy)?;
    fs::set_permissions(&copy, fs::metadata(path)?.permissions())?;
    copy.persist(path)?;
    Ok(())
}

/// Returns whether the file is text and contains a password. The copy of a binary file is incomplete.
fn copy_redacted(path: &Path, passwords: &[Password], output: &mut dyn Write) -> io::Result<bool> {
    let file = File::open(path)?;
    let mut redactor = Redactor::new(passwords);
    let mut block = Vec::new();
    let mut original = blake3::Hasher::new();
    let mut redacted = blake3::Hasher::new();
    let mut write = |bytes: Vec<u8>| {
        redacted.update(&bytes);
        output.write_all(&bytes)
    };

    while (&file).take(BLOCK_BYTES).read_to_end(&mut block)? > 0 {
        if block.contains(&0) {
            return Ok(false);
        }
        original.update(&block);
        write(redactor.push(&block))?;
        block.clear();
    }

    write(redactor.rest())?;
    Ok(original.finalize() != redacted.finalize())
}
