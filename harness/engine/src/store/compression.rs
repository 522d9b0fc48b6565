//! Compresses a checked run's JSON Lines files with gzip, to about 10% of their size.
//!
//! Readers pass the uncompressed name and get whichever file exists. The original is removed only
//! after the compressed file is synced, so a crash leaves at least one complete copy. If both
//! exist, the uncompressed file takes precedence.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::{fs, io};

use flate2::Compression;
use flate2::bufread::MultiGzDecoder;
use flate2::write::GzEncoder;

use super::{StoreError, failed, partial_path, replace, unless_missing};

/// Files up to this size are not compressed, because a file occupies a disk block anyway.
const PLAIN_BYTES_MAX: u64 = 4096;
/// The default level would take twice as long for a slightly smaller history.
const LEVEL: Compression = Compression::new(3);

/// Returns `path`, or the path of its compressed form if only that exists.
pub fn plain_or_compressed(path: &Path) -> PathBuf {
    let compressed_path = compressed_path(path);
    if !path.exists() && compressed_path.exists() { compressed_path } else { path.to_owned() }
}

/// Opens a file or its compressed form for reading as text.
///
/// # Errors
/// Returns an error if neither file exists or the file is unreadable.
pub fn open_lines(path: &Path) -> io::Result<Box<dyn BufRead>> {
    let mut file = BufReader::new(File::open(plain_or_compressed(path))?);
    let is_compressed = file.fill_buf()?.starts_with(&[0x1f, 0x8b]);
    Ok(if is_compressed { Box::new(BufReader::new(MultiGzDecoder::new(file))) } else { Box::new(file) })
}

fn compressed_path(path: &Path) -> PathBuf {
    path.with_added_extension("gz")
}

/// Replaces a file with its compressed form, unless it is missing or small.
pub(super) fn compress(path: &Path) -> Result<(), StoreError> {
    let Some(mut plain) = unless_missing(File::open(path)).map_err(failed("can't read", path))? else { return Ok(()) };
    if plain.metadata().is_ok_and(|metadata| metadata.len() <= PLAIN_BYTES_MAX) {
        return Ok(());
    }
    let write = |partial: &Path| {
        let mut encoder = GzEncoder::new(File::create(partial)?, LEVEL);
        io::copy(&mut plain, &mut encoder)?;
        encoder.finish()?.sync_all()
    };
    replace(&compressed_path(path), &partial_path(path), write).map_err(failed("can't compress", path))?;
    fs::remove_file(path).map_err(failed("can't remove", path))
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    fn text(path: &Path) -> String {
        let mut text = String::new();
        open_lines(path).unwrap().read_to_string(&mut text).unwrap();
        text
    }

    #[test]
    fn a_compressed_file_is_read_by_its_original_name() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("history.jsonl");
        assert_eq!(open_lines(&path).err().unwrap().kind(), io::ErrorKind::NotFound);
        compress(&path).unwrap();
        let lines = "{\"index\":0}\n".repeat(1_000);
        fs::write(&path, &lines).unwrap();
        assert_eq!(text(&path), lines);
        compress(&path).unwrap();
        assert!(
            plain_or_compressed(&path) == compressed_path(&path) && !path.exists() && !partial_path(&path).exists()
        );
        assert!(fs::metadata(compressed_path(&path)).unwrap().len() * 10 < lines.len() as u64);
        assert_eq!((text(&path), text(&compressed_path(&path))), (lines.clone(), lines));
    }

    #[test]
    fn an_uncompressed_file_takes_precedence() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("history.jsonl");
        // Both files exist after a crash, or when a smaller plan reuses an earlier plan's
        // directory.
        for lines in ["first\n".repeat(1_000), "second\n".repeat(1_000)] {
            fs::write(&path, &lines).unwrap();
            assert_eq!(text(&path), lines);
            compress(&path).unwrap();
            assert_eq!(text(&path), lines);
        }
    }

    #[test]
    fn failed_compression_keeps_the_original() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("history.jsonl");
        fs::write(&path, "short\n").unwrap();
        compress(&path).unwrap();
        let lines = "line\n".repeat(1_000);
        fs::write(&path, &lines).unwrap();
        // A directory at the path makes the write fail, as a full disk would.
        fs::create_dir(compressed_path(&path)).unwrap();
        assert!(compress(&path).unwrap_err().to_string().contains("can't compress"));
        assert!(path.exists() && !partial_path(&path).exists());
        assert_eq!(text(&path), lines);
    }
}
