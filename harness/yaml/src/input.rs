//! Reads user-supplied files and truncates their lines for display. Only regular files up to a size
//! limit are accepted, so that a device, a pipe or a growing file cannot block the program.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use encoding_rs_io::DecodeReaderBytesBuilder;
use hearsay_support::svg::shortened;

/// Reads a regular file of at most `bytes_max` bytes. A byte order mark selects UTF-8 or UTF-16.
///
/// # Errors
/// Returns an error if the file is unreadable, not a regular file, too large, or not text.
pub fn read_text(path: &Path, bytes_max: u64) -> io::Result<String> {
    // Check before opening, because opening a pipe waits for a writer.
    let metadata = std::fs::metadata(path)?;
    if metadata.is_dir() {
        return Err(io::ErrorKind::IsADirectory.into());
    }
    if !metadata.is_file() {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "not a regular file (it is a device or a pipe)"));
    }
    let too_large = |bytes: u64| {
        let message = format!("the file has at least {bytes} bytes, but the limit is {bytes_max}");
        io::Error::new(io::ErrorKind::FileTooLarge, message)
    };
    if metadata.len() > bytes_max {
        return Err(too_large(metadata.len()));
    }
    let mut text = String::new();
    // Read one byte past the limit: the file may grow, and kernel pseudo-files report a size of
    // zero.
    let mut file = File::open(path)?.take(bytes_max + 1);
    let read =
        DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(&mut file).read_to_string(&mut text);
    if file.limit() == 0 {
        return Err(too_large(bytes_max + 1));
    }
    read?;
    Ok(text)
}

/// Longest line of a file that is shown, in characters.
pub(crate) const SHOWN_MAX: usize = 160;

/// Truncates every overlong line of a text.
pub fn cut_lines(text: &str) -> String {
    let lines: Vec<String> = text.lines().map(|line| shortened(line, SHOWN_MAX)).collect();
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn regular_files_up_to_a_size() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        std::fs::write(&path, "12345").unwrap();
        assert_eq!(read_text(&path, 5).unwrap(), "12345");
        assert_eq!(read_text(&path, 4).unwrap_err().kind(), io::ErrorKind::FileTooLarge);
        // No size is known beforehand.
        assert_eq!(read_text(Path::new("/proc/self/maps"), 10).unwrap_err().kind(), io::ErrorKind::FileTooLarge);
        assert_eq!(read_text(directory.path(), 5).unwrap_err().kind(), io::ErrorKind::IsADirectory);
    }

    #[test]
    fn a_byte_order_mark_selects_the_encoding() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        for bytes in [&b"\xef\xbb\xbf\xc3\xa9"[..], b"\xff\xfe\xe9\x00", b"\xfe\xff\x00\xe9"] {
            std::fs::write(&path, bytes).unwrap();
            assert_eq!(read_text(&path, 5).unwrap(), "é");
        }
        std::fs::write(&path, b"\xe9").unwrap();
        assert_eq!(read_text(&path, 5).unwrap_err().kind(), io::ErrorKind::InvalidData);
    }

    #[test]
    fn a_device_and_a_pipe_are_refused_without_waiting() {
        let directory = tempfile::tempdir().unwrap();
        let pipe = directory.path().join("pipe");
        nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).unwrap();
        for path in [Path::new("/dev/zero"), &pipe] {
            let error = read_text(path, 1_000).unwrap_err();
            assert!(error.to_string().contains("not a regular file"), "{}: {error}", path.display());
        }
    }
}
