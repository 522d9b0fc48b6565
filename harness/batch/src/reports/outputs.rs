//! Where a night is reported: files that are asked for, and what GitHub Actions reads. All of them are tried before the first run, and
//! tell of a night that did not end until it has.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use hearsay_engine::store::write_whole;
use hearsay_report::night::{Night, annotations, html, junit, markdown};

use super::known::KnownFile;
use super::results::ResultsFile;
use crate::BatchError;

/// GitHub shows no summary of a step that is larger.
const SUMMARY_BYTES_MAX: usize = 1 << 20;
/// Where GitHub Actions wants the summary of a step.
const STEP_SUMMARY: &str = "GITHUB_STEP_SUMMARY";

/// The report files that the user asked for.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct OutputPaths {
    /// The JUnit report.
    pub junit: Option<PathBuf>,
    /// The file that the Markdown summary is appended to.
    pub summary: Option<PathBuf>,
    /// The HTML page with all findings.
    pub html: Option<PathBuf>,
    /// The file of known findings.
    pub known: Option<PathBuf>,
}

/// Text that the caller should print.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Notice<'a> {
    /// An error that does not change the outcome of the batch.
    Warning(&'a BatchError),
    /// GitHub workflow commands. Their data is already escaped, so they must be printed verbatim.
    Annotations(&'a str),
}

impl OutputPaths {
    /// Whether there is anything to write, here or for GitHub.
    pub fn are_wanted(&self) -> bool {
        self.junit.is_some()
            || self.summary.is_some()
            || self.html.is_some()
            || self.known.is_some()
            || step_summary().is_some()
            || annotates()
    }
}

fn step_summary() -> Option<PathBuf> {
    std::env::var_os(STEP_SUMMARY).filter(|path| !path.is_empty()).map(PathBuf::from)
}

fn annotates() -> bool {
    std::env::var_os("GITHUB_ACTIONS").is_some_and(|value| value == "true")
}

/// Reports that can be written.
pub struct Outputs {
    junit: Option<PathBuf>,
    summary: Option<PathBuf>,
    html: Option<PathBuf>,
    /// Written though nobody named it, because GitHub offers it: nothing is red for its sake.
    offered: Option<PathBuf>,
    /// For `hearsay merge`.
    results: Option<ResultsFile>,
    /// Of earlier nights.
    known: Option<KnownFile>,
    annotates: bool,
}

impl Outputs {
    /// Tries each file. `json`: the standard output is for a program. `is_part`: others report on the whole night.
    ///
    /// # Errors
    /// One that was asked for can't be written, or read.
    pub fn open(args: &OutputPaths, json: bool, is_part: bool) -> Result<Outputs, BatchError> {
        let files =
            [("--junit", &args.junit), ("--summary", &args.summary), ("--html", &args.html), ("--known", &args.known)];
        for (at, (option, path)) in files.iter().enumerate() {
            if let Some((other, _)) = files[..at].iter().find(|(_, other)| path.is_some() && other == path) {
                return Err(BatchError::SameFile(other, option));
            }
        }
        let known = args.known.as_ref().map(|path| KnownFile::open(path, is_part)).transpose()?;
        for (option, path) in &files[..3] {
            if let Some(path) = path {
                try_to_write(path).map_err(|error| BatchError::OutputNotWritable(option, path.clone(), error))?;
            }
        }
        let offered = step_summary().filter(|_| args.summary.is_none());
        let OutputPaths { junit, summary, html, .. } = args.clone();
        Ok(Outputs { junit, summary, html, offered, results: None, known, annotates: !json && annotates() })
    }

    /// With the file for `hearsay merge`, where there is to be one.
    pub fn with_results(self, results: Option<ResultsFile>) -> Outputs {
        Outputs { results, ..self }
    }

    /// Has the night say what of it earlier nights had found.
    pub fn mark_known(&self, night: &mut Night) {
        if let Some(known) = &self.known {
            known.mark(night);
        }
    }

    /// Writes what is replaced as the night goes on, one whatever becomes of the other.
    pub(crate) fn write_files(&mut self, night: &Night) -> Result<(), BatchError> {
        let results = self.results.as_mut().map_or(Ok(()), |file| file.write(night).map_err(BatchError::WriteResults));
        // A pipe gets one report, not one for each campaign.
        results.and(self.write_reports(night, |path| !is_stream(path)))
    }

    fn write_reports(&self, night: &Night, is_due: fn(&Path) -> bool) -> Result<(), BatchError> {
        let junit = self.junit.as_deref().filter(|path| is_due(path)).map_or(Ok(()), |path| write_junit(path, night));
        junit.and(self.html.as_deref().filter(|path| is_due(path)).map_or(Ok(()), |path| write_html(path, night)))
    }

    /// Writes all there is to write at the end, one whatever becomes of the other.
    pub fn end(&mut self, night: &Night, notify: impl Fn(Notice<'_>)) -> Result<(), BatchError> {
        let files = self.write_files(night).and(self.write_reports(night, is_stream));
        let summary = self.summary.as_ref().map_or(Ok(()), |path| append_summary(path, night));
        if let Some(Err(error)) = self.offered.as_ref().map(|path| append_summary(path, night)) {
            notify(Notice::Warning(&error));
        }
        if self.annotates {
            notify(Notice::Annotations(&annotations(night)));
        }
        let known = self.known.as_mut().map_or(Ok(()), |known| known.add(night));
        files.and(summary).and(known)
    }
}

/// Makes folders and file if need be, and changes nothing that is there.
pub(crate) fn try_to_write(path: &Path) -> io::Result<()> {
    if let Some(folder) = path.parent().filter(|folder| !folder.as_os_str().is_empty()) {
        fs::create_dir_all(folder)?;
    }
    if path.is_dir() || path.as_os_str().is_empty() {
        return Err(io::Error::other("it is a directory"));
    }
    OpenOptions::new().append(true).create(true).open(path).map(drop)
}

fn write_junit(path: &Path, night: &Night) -> Result<(), BatchError> {
    write_file(path, junit(night).as_bytes()).map_err(BatchError::WriteJunit)
}

fn write_html(path: &Path, night: &Night) -> Result<(), BatchError> {
    let page = html(night, &|directory| way(path, &Path::new(directory).join("report.html")));
    write_file(path, page.as_bytes()).map_err(BatchError::WriteHtml)
}

/// How one file names another, so that both can be moved together; `None`: one of them is not there.
fn way(from: &Path, to: &Path) -> Option<String> {
    let (from, to) = (from.canonicalize().ok()?, to.canonicalize().ok()?);
    let mut above = from.ancestors().skip(1).enumerate();
    above.find_map(|(up, folder)| Some("../".repeat(up) + to.strip_prefix(folder).ok()?.to_str()?))
}

/// What is no file of its own: a device, a pipe, or whatever `/dev/stdout` leads to.
fn is_stream(path: &Path) -> bool {
    let is_open_already =
        ["/dev/stdout", "/dev/stderr", "/dev/fd", "/proc"].iter().any(|place| path.starts_with(place));
    is_open_already || path.exists() && !path.is_file()
}

/// Whole or not at all, where that can be.
pub(super) fn write_file(path: &Path, content: &[u8]) -> io::Result<()> {
    if is_stream(path) {
        let written = OpenOptions::new().append(true).open(path).and_then(|mut stream| stream.write_all(content));
        return written.map_err(|error| io::Error::other(format!("cannot write {}: {error}", path.display())));
    }
    // A link stays one.
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    write_whole(&path, content).map_err(io::Error::other)
}

/// Commands of one step that write to GitHub's file share its room.
fn append_summary(path: &Path, night: &Night) -> Result<(), BatchError> {
    append_within(path, night, step_summary().is_some_and(|shared| shared == path))
}

fn append_within(path: &Path, night: &Night, is_shared: bool) -> Result<(), BatchError> {
    let failed = |error| BatchError::WriteSummary(path.to_owned(), error);
    let mut file: File = OpenOptions::new().append(true).create(true).open(path).map_err(failed)?;
    let there = if is_shared { file.metadata().map_or(0, |metadata| metadata.len()) } else { 0 };
    let room = SUMMARY_BYTES_MAX.saturating_sub(usize::try_from(there).unwrap_or(usize::MAX));
    match markdown(night, room) {
        Some(text) => file.write_all(text.as_bytes()).map_err(failed),
        None => Err(BatchError::SummaryFull(path.to_owned(), SUMMARY_BYTES_MAX)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_can_not_be_written_is_known_at_once() {
        let place = tempfile::tempdir().expect("a folder");
        let file = place.path().join("file");
        fs::write(&file, "kept").expect("it is written");
        for (bad, said) in [(file.join("junit.xml"), "exists"), (place.path().to_owned(), "it is a directory")] {
            let args = OutputPaths { junit: Some(bad), ..OutputPaths::default() };
            let error = Outputs::open(&args, true, false).err().expect("it can't be written").to_string();
            assert!(error.contains("--junit") && error.contains(said), "{error}");
        }
        let junit = Some(place.path().join("new/junit.xml"));
        let args = OutputPaths { junit: junit.clone(), summary: Some(file.clone()), ..OutputPaths::default() };
        Outputs::open(&args, true, false).expect("both can be written");
        assert_eq!(fs::read_to_string(file).expect("it is there"), "kept");
        let error = Outputs::open(&OutputPaths { known: junit, ..args }, true, false)
            .err()
            .expect("one would overwrite the other")
            .to_string();
        assert!(error.contains("--junit and --known"), "{error}");
    }

    #[test]
    fn a_summary_has_no_more_than_its_room_and_says_when_there_is_none() {
        let place = tempfile::tempdir().expect("a folder");
        let path = place.path().join("summary.md");
        fs::write(&path, "x".repeat(SUMMARY_BYTES_MAX - 260)).expect("it is written");
        append_within(&path, &Night::default(), true).expect("there is room for a headline");
        assert!(fs::metadata(&path).expect("it is there").len() <= SUMMARY_BYTES_MAX as u64);
        let error = append_within(&path, &Night::default(), true).expect_err("it is full").to_string();
        assert!(error.contains("is full"), "{error}");
        append_within(&path, &Night::default(), false).expect("a file of one's own may grow");
    }

    #[test]
    fn a_link_stays_a_link() {
        let place = tempfile::tempdir().expect("a folder");
        let (file, link) = (place.path().join("file"), place.path().join("link"));
        fs::write(&file, "").expect("it is written");
        std::os::unix::fs::symlink(&file, &link).expect("it is made");
        write_file(&link, b"<x/>").expect("it is written");
        assert!(link.is_symlink());
        assert_eq!(fs::read_to_string(file).expect("it is there"), "<x/>");
    }
}
