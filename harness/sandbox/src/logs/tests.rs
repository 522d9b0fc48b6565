//! Tests of redaction, the size limit and failed writes.

use std::fs::{self, File};
use std::io::Write;

use hearsay_engine::store::log_times::{Stamp, times_path};

use super::limited_file::LimitedFile;
use super::redactor::Redactor;
use super::times::Times;
use super::*;

#[test]
fn a_password_is_redacted_wherever_the_writes_divide_it() {
    let passwords = [serde_json::from_str(r#""aa\"a""#).unwrap()];
    let output = br#"aaa"aaa"a, aa\"a, aa%22a, aa"b aa"#;
    for size in 1..=output.len() {
        let mut redactor = Redactor::new(&passwords);
        let mut redacted: Vec<u8> = output.chunks(size).flat_map(|chunk| redactor.push(chunk)).collect();
        redacted.extend(redactor.rest());
        assert_eq!(String::from_utf8(redacted).unwrap(), r#"a[redacted][redacted], [redacted], [redacted], aa"b aa"#);
    }
}

#[test]
fn a_long_log_keeps_its_head_its_tail_and_its_crash_messages() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut log = LimitedFile::new(file.reopen().unwrap(), 100).unwrap();
    let noise = "FATAL: the database is starting up\n".repeat(100_000);
    log.append(b"first\n");
    assert!(!log.has_gaps());

    for text in [&noise, "panic: the cause\n", &noise] {
        log.append(text.as_bytes());
    }
    let restart = log.position();
    log.append(b"last\n");
    assert_eq!(log.read_end(restart..u64::MAX, 100).unwrap(), b"last\n");

    let before_closing = log.read_end(0..u64::MAX, u64::MAX).unwrap();
    log.close().unwrap();
    let text = fs::read_to_string(file.path()).unwrap();
    assert!(text.as_bytes() == before_closing && text.len() < 3 << 20);
    assert!(text.starts_with("first\n") && text.ends_with("last\n") && text.contains("# Hearsay omitted"));
    assert_eq!(text.matches("\npanic: the cause\n").count(), 1);
}

#[test]
fn the_lines_that_survive_the_size_limit_keep_their_times() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("n1.log");
    let mut log = LimitedFile::new(File::create(&path).unwrap(), 1_000).unwrap();
    let mut times = Times::open(&path);
    for number in 0..20_000 {
        let time = number * 1_000_000;
        let word = if number == 3_000 { "panic: " } else { "" };
        times.stamp(&log, time, None);
        log.append(format!("{time} {word:300}\n").as_bytes());
    }
    log.close().unwrap();
    times.close(&log);

    let [text, stamps] = [&path, &times_path(&path)].map(|path| fs::read_to_string(path).unwrap());
    let stamps: Vec<Stamp> = stamps.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(text.contains("panic: ") && stamps.len() < 10_000);

    let mut offset = 0;
    for line in text.split_inclusive('\n') {
        if let Some(Ok(time)) = line.split(' ').next().map(str::parse::<u64>) {
            assert_eq!(stamps[stamps.partition_point(|stamp| stamp.offset <= offset) - 1].time, time);
        }
        offset += line.len() as u64;
    }
}

#[test]
fn output_that_cannot_be_written_stays_readable_and_is_reported() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut log = LimitedFile::new(File::open(file.path()).unwrap(), 100).unwrap();
    log.append(b"panic\n");
    assert_eq!(log.read_end(0..u64::MAX, 100).unwrap(), b"panic\n");
    assert!(log.close().is_err());
}

#[test]
fn a_section_begins_on_a_new_line() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("n1.log");
    write!(writer(&path).unwrap(), "incomplete").unwrap();
    let start = begin_section(&path, "# next\n").unwrap();
    write!(writer(&path).unwrap(), "more").unwrap();

    assert_eq!(read_end(&path, start..u64::MAX, 100).unwrap(), "more");
    assert!(matches!(close_all(directory.path())[..], [(_, Ok(false))]));
    assert_eq!(fs::read_to_string(path).unwrap(), "incomplete\n# next\nmore");
}
