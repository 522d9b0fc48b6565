//! Fuzzes the logfmt reader.

#![no_main]

use hearsay_checkers::import::Format;

/// This line makes the importer choose logfmt instead of Jepsen's log lines.
const FIRST_LINE: &[u8] = b"client=0 op=put key=a value=1 start=1 end=2\n";

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| hearsay_fuzz::read(&[FIRST_LINE, bytes].concat(), Format::Log));
