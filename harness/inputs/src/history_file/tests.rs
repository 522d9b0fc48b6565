//! Tests of opening histories that are compressed, UTF-16, piped, truncated, corrupt or oversized.

use std::io::{Read, Write};

use flate2::Compression;
use flate2::write::GzEncoder;
use ruzstd::encoding::{CompressionLevel, compress_to_vec};

use super::HistoryFile;

const TEXT: &str =
    "{:process 0, :type :ok, :f :read, :value \"caf\u{e9} \u{1f600}\"}\n{:process 1, :type :ok, :f :read, :value 2}\n";

fn write(content: &[u8]) -> tempfile::NamedTempFile {
    let mut file = tempfile::NamedTempFile::new().expect("a temporary file can be created");
    file.write_all(content).expect("the file can be written");
    file
}

fn read(opened: &HistoryFile) -> String {
    let mut text = String::new();
    opened.reader().read_to_string(&mut text).expect("the text is UTF-8");
    text
}

fn open(content: &[u8], memory_max: u64) -> Result<HistoryFile, String> {
    HistoryFile::open(write(content).path(), memory_max).map_err(|error| error.to_string())
}

fn gzip(text: &[u8]) -> Vec<u8> {
    let mut compressed = GzEncoder::new(Vec::new(), Compression::default());
    compressed.write_all(text).expect("compression succeeds");
    compressed.finish().expect("compression succeeds")
}

fn zstd(text: &[u8]) -> Vec<u8> {
    compress_to_vec(text, CompressionLevel::Fastest)
}

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(unit).collect()
}

#[test]
fn all_encodings_yield_the_same_text() {
    let marked = format!("\u{feff}{TEXT}");
    let (first, second) = TEXT.split_at(30);
    let forms = [
        ("plain", TEXT.as_bytes().to_vec()),
        ("marked", marked.as_bytes().to_vec()),
        ("UTF-16 LE, marked", utf16(&marked, u16::to_le_bytes)),
        ("UTF-16 BE, marked", utf16(&marked, u16::to_be_bytes)),
        ("gzip", gzip(TEXT.as_bytes())),
        ("gzip of UTF-16", gzip(&utf16(&marked, u16::to_le_bytes))),
        ("two members", [gzip(first.as_bytes()), gzip(second.as_bytes()), vec![0; 512]].concat()),
        ("zstd", zstd(TEXT.as_bytes())),
        ("zstd, marked", zstd(marked.as_bytes())),
        (
            "two frames and one to skip",
            [&b"\x50\x2a\x4d\x18\x03\0\0\0abc"[..], &zstd(first.as_bytes()), &zstd(second.as_bytes())].concat(),
        ),
    ];
    for (form, content) in forms {
        for memory_max in [0, 1 << 20] {
            let opened = open(&content, memory_max).unwrap_or_else(|problem| panic!("{form}: {problem}"));
            assert_eq!((read(&opened).as_str(), read(&opened).as_str()), (TEXT, TEXT), "{form}");
            assert_eq!(opened.beginning(), TEXT.as_bytes(), "{form}");
            assert!(opened.bytes() >= TEXT.len() as u64, "{form}");
            assert!(opened.notes().is_empty(), "{form}: {:?}", opened.notes());
        }
    }
}

#[test]
fn piped_text_can_be_read_repeatedly() {
    let long = TEXT.repeat(4_000);
    for memory_max in [1_000, 1 << 30] {
        for content in [long.as_bytes().to_vec(), gzip(long.as_bytes())] {
            let (out, mut into) = std::io::pipe().expect("a pipe can be created");
            let writer = std::thread::spawn(move || into.write_all(&content));
            let path = format!("/dev/fd/{}", std::os::fd::AsRawFd::as_raw_fd(&out));
            let opened = HistoryFile::open(path.as_ref(), memory_max).expect("the file can be read");
            writer.join().expect("the thread does not panic").expect("all input is written");
            assert!(read(&opened) == long && read(&opened) == long);
            assert_eq!(opened.bytes(), long.len() as u64);
        }
    }
}

/// A crashed run leaves a truncated file, which is accepted. A corrupt file is rejected.
#[test]
fn truncated_compressed_files_yield_their_readable_part() {
    let numbers: String = (0..40_000_u32).map(|at| format!("{:x}\n", at.wrapping_mul(2_654_435_761))).collect();
    for (name, compressed) in [("gzip", gzip(numbers.as_bytes())), ("zstd", zstd(numbers.as_bytes()))] {
        for part in [2, 3, 5] {
            let end = compressed.len() - compressed.len() / part;
            let opened = open(&compressed[..end], 1 << 20).unwrap_or_else(|problem| panic!("{name}: {problem}"));
            let text = read(&opened);
            assert!(numbers.starts_with(&text) && text.len() > numbers.len() / 4, "{name}: {}", text.len());
            assert_eq!(
                opened.notes(),
                [format!("warning: the {name} file is cut off, so only its first part was read.")]
            );
        }
        let mut damaged = compressed.clone();
        let middle = compressed.len() / 2;
        damaged[middle..middle + 8].iter_mut().for_each(|byte| *byte ^= 0x55);
        let problem = open(&damaged, 1 << 20).expect_err("the file is damaged");
        assert!(problem.contains(&format!("the {name} data is corrupt after")), "{problem}");
        let more = [compressed.as_slice(), b"something else"].concat();
        let opened = open(&more, 1 << 20).expect("the file can be read");
        assert_eq!(opened.notes(), [format!("warning: skipped the bytes after the end of the {name} data.")]);
    }
}

#[test]
fn other_files_are_refused_with_a_fix() {
    let tar = [vec![b'a'; 257], b"ustar".to_vec(), vec![b'0'; 250]].concat();
    for (content, expected) in [
        (&b""[..], "the file is empty\nhelp: give a history"),
        (b"\xef\xbb\xbf", "the file is empty\nhelp: give a history"),
        (b"\n \n\n", "only blank lines and comments"),
        (b"; nothing\n# either\n// nor here\n", "only blank lines and comments"),
        (b"PK\x03\x04rest", "with zip\nhelp: extract the history with `unzip FILE`"),
        (b"ab\x00\x01", "not text: it has the byte 0x00 at offset 2"),
        (b"\xff\xfe\x00\x00{\x00\x00\x00", "not text: it has the byte 0x00 at offset 0"),
        (&utf16(TEXT, u16::to_le_bytes), "in UTF-16 with a byte order mark"),
        (&gzip(b""), "the file is empty"),
        (&gzip(b"; nothing\n"), "only blank lines and comments"),
        (&gzip(&tar), "archived with tar"),
        (&gzip(&gzip(TEXT.as_bytes())), "archived with gzip twice"),
    ] {
        let message = open(content, 1 << 20).expect_err("the invalid file is rejected");
        assert!(message.contains(expected) && message.starts_with('/'), "{message}");
    }
    for good in [&b"{:type :ok}\n"[..], b"#{1}", b"; a comment\n0\t:invoke\t:read\tnil\n", "caf\u{e9}".as_bytes()] {
        assert!(open(good, 1 << 20).is_ok());
    }
    assert!(
        HistoryFile::open("/no/such/file".as_ref(), 0)
            .unwrap_err()
            .to_string()
            .starts_with("cannot read /no/such/file: ")
    );
    assert!(HistoryFile::open("/".as_ref(), 0).unwrap_err().to_string().contains("this is a directory"));
}

/// A compression ratio of about 1000 is implausible for a history.
#[test]
fn decompression_bombs_are_rejected() {
    let mut compressed = GzEncoder::new(Vec::new(), Compression::best());
    let blanks = vec![b' '; 1 << 20];
    for _ in 0..8 {
        compressed.write_all(&blanks).expect("compression succeeds");
    }
    let problem =
        open(&compressed.finish().expect("compression succeeds"), 1 << 20).expect_err("the invalid file is rejected");
    assert!(problem.contains("over 300 times its size"), "{problem}");
}

#[test]
fn progress_follows_the_latest_reader() {
    for content in [TEXT.as_bytes().to_vec(), gzip(TEXT.as_bytes())] {
        let opened = open(&content, u64::MAX).expect("the history is valid");
        let progress = opened.progress();
        let bytes = TEXT.len() as u64;
        read(&opened);
        assert_eq!((progress.bytes_read(), progress.bytes()), (bytes, bytes));
        opened.reader().read_exact(&mut [0; 10]).expect("the text is longer");
        assert_eq!(progress.bytes_read(), 10);
    }
}
