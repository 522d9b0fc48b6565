//! The body that all fuzz targets share.

use hearsay_checkers::export::{ExportFormat, write_recording};
use hearsay_checkers::import::{Format, ImportOptions, Settings};

/// A form feed splits the input into the files of one history.
const FILE_SEPARATOR: u8 = 0x0c;

/// Reads the bytes as a history, pairs its records, selects its models and writes it in every
/// format.
///
/// Errors are expected. The fuzzer looks for panics, hangs and excessive allocations.
pub fn read(bytes: &[u8], format: Format) {
    let _ = hearsay_checkers::import::guess_format(bytes);
    let mut parts: Vec<&[u8]> = bytes.splitn(3, |byte| *byte == FILE_SEPARATOR).collect();
    let mut files: Vec<(&str, &mut dyn std::io::Read)> =
        ["a", "b", "c"].into_iter().zip(&mut parts).map(|(name, part)| (name, part as _)).collect();
    let mut settings = Settings::from(ImportOptions { format: Some(format), keyed: None });
    settings.drops_doubtful = bytes.len().is_multiple_of(2);
    if !bytes.len().is_multiple_of(5) {
        settings.interpret_for_built_in_models(&[]);
    }
    let Ok(recording) = settings.read(&mut files).recording else { return };
    let _ = recording.operations();
    let _ = hearsay_checkers::applicable(&recording);
    for format in ExportFormat::ALL {
        write_recording(&recording, format, std::io::sink()).expect("a sink accepts everything");
    }
}
