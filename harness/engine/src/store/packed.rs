//! Files of lines, packed with gzip once their run has been judged: a tenth of their size, which `zcat` reads.
//!
//! Readers name the plain file and get whichever there is. The plain one goes only when all of the packed one is on the disk, so a
//! crash leaves one of them or both, which say the same; the plain one counts then.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, ErrorKind};
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::bufread::MultiGzDecoder;
use flate2::write::GzEncoder;

use super::{StoreError, failed};

/// Shorter files stay plain: a file takes a block of the disk anyway.
const PLAIN_BYTES_MAX: u64 = 4096;

/// Where a file lies that a run left under this name: there, or packed beside it.
pub fn plain_or_packed(path: &Path) -> PathBuf {
    let packed = packed(path);
    if !path.exists() && packed.exists() { packed } else { path.to_owned() }
}

/// Opens the text of such a file.
///
/// # Errors
/// It can't be read, or there is neither.
pub fn open_lines(path: &Path) -> io::Result<Box<dyn BufRead>> {
    let mut file = BufReader::new(File::open(plain_or_packed(path))?);
    let is_packed = file.fill_buf()?.starts_with(&[0x1f, 0x8b]);
    Ok(if is_packed { Box::new(BufReader::new(MultiGzDecoder::new(file))) } else { Box::new(file) })
}

fn packed(path: &Path) -> PathBuf {
    let mut name = OsString::from(path);
    name.push(".gz");
    name.into()
}

/// Puts the packed file in the place of the plain one, if there is one that is worth it.
pub(super) fn pack(path: &Path) -> Result<(), StoreError> {
    let mut plain = match File::open(path) {
        Ok(plain) => plain,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(failed("can't read", path)(error)),
    };
    if plain.metadata().is_ok_and(|metadata| metadata.len() <= PLAIN_BYTES_MAX) {
        return Ok(());
    }
    let partial = path.with_extension("partial");
    let mut write = || -> io::Result<()> {
        let mut encoder = GzEncoder::new(File::create(&partial)?, Compression::default());
        io::copy(&mut plain, &mut encoder)?;
        encoder.finish()?.sync_all()?;
        fs::rename(&partial, packed(path))
    };
    if let Err(error) = write() {
        let _ = fs::remove_file(&partial);
        return Err(failed("can't compress", path)(error));
    }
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
    fn a_packed_file_is_read_by_the_name_of_the_plain_one() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("history.jsonl");
        assert_eq!(open_lines(&path).err().unwrap().kind(), ErrorKind::NotFound);
        pack(&path).unwrap();
        let lines = "{\"index\":0}\n".repeat(1_000);
        fs::write(&path, &lines).unwrap();
        assert_eq!(text(&path), lines);
        pack(&path).unwrap();
        assert!(plain_or_packed(&path) == packed(&path) && !path.exists() && !path.with_extension("partial").exists());
        assert!(fs::metadata(packed(&path)).unwrap().len() * 10 < lines.len() as u64);
        assert_eq!((text(&path), text(&packed(&path))), (lines.clone(), lines));
    }

    #[test]
    fn a_plain_file_beside_a_packed_one_counts_and_replaces_it() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("history.jsonl");
        // What a crash between leaves, or a smaller plan that is written where an earlier one was.
        for lines in ["first\n".repeat(1_000), "second\n".repeat(1_000)] {
            fs::write(&path, &lines).unwrap();
            assert_eq!(text(&path), lines);
            pack(&path).unwrap();
            assert_eq!(text(&path), lines);
        }
    }

    #[test]
    fn what_can_not_be_packed_stays_as_it_was() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("history.jsonl");
        fs::write(&path, "short\n").unwrap();
        pack(&path).unwrap();
        let lines = "line\n".repeat(1_000);
        fs::write(&path, &lines).unwrap();
        // A folder in its place is as good as a full disk.
        fs::create_dir(packed(&path)).unwrap();
        assert!(pack(&path).unwrap_err().to_string().contains("can't compress"));
        assert!(path.exists() && !path.with_extension("partial").exists());
        assert_eq!(text(&path), lines);
    }
}
