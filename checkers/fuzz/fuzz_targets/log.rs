//! Fuzzes the reader for Jepsen log lines.

#![no_main]

use hearsay_checkers::import::Format;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| hearsay_fuzz::read(bytes, Format::Log));
