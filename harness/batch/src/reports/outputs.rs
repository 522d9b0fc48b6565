//! Writes the reports of a batch (a [`BatchTally`]): the requested files, and the summary and
//! annotations for GitHub Actions.
//!
//! The files are tested for writability before the first run. They describe the batch as unfinished
//! until it ends.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use hearsay_engine::store::write_atomically;
use hearsay_report::batch::matrix::Matrix;
use hearsay_report::batch::sites::SiteTable;
use hearsay_report::{BatchTally, annotations, html_with_matrix, html_with_sites, junit, markdown_with_matrix};

use super::known::KnownFile;
use super::reserved::{reserve_for, rewrite};
use super::results::ResultsFile;
use crate::BatchError;

/// The largest step summary that GitHub displays.
const SUMMARY_BYTES_MAX: usize = 1 << 20;
/// The environment variable that names the step summary file in GitHub Actions.
const STEP_SUMMARY: &str = "GITHUB_STEP_SUMMARY";

/// The report files that the user asked for.
#[derive(Clone, Debug, Default)]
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

/// The report destinations of a batch.
pub struct Outputs {
    junit: Option<PathBuf>,
    summary: Option<PathBuf>,
    html: Option<PathBuf>,
    /// GitHub's step summary file. The user did not request it, so a write error is only a warning.
    github_summary: Option<PathBuf>,
    /// The results file for `hearsay merge`.
    results: Option<ResultsFile>,
    /// The findings of earlier batches.
    known: Option<KnownFile>,
    annotates: bool,
    /// The table for the HTML page, if the batch is an exploration.
    pub(crate) sites: Option<SiteTable>,
}

impl Outputs {
    /// Checks that each requested file is usable. `json` suppresses annotations on standard output.
    /// `is_shard` makes the file of known findings read-only.
    ///
    /// # Errors
    /// Returns an error if a file cannot be read or written, or if two options name the same file.
    pub fn open(args: &OutputPaths, json: bool, is_shard: bool) -> Result<Outputs, BatchError> {
        let files =
            [("--junit", &args.junit), ("--summary", &args.summary), ("--html", &args.html), ("--known", &args.known)];
        for (at, (option, path)) in files.iter().enumerate() {
            if let Some((other, _)) = files[..at].iter().find(|(_, other)| path.is_some() && other == path) {
                return Err(BatchError::SameFile(other, option));
            }
        }
        let known = args.known.as_ref().map(|path| KnownFile::open(path, is_shard)).transpose()?;
        for (option, path) in &files[..3] {
            if let Some(path) = path {
                try_to_write(path).map_err(|error| BatchError::OutputNotWritable(option, path.clone(), error))?;
            }
        }
        let github_summary = if args.summary.is_none() { step_summary() } else { None };
        let OutputPaths { junit, summary, html, .. } = args.clone();
        Ok(Outputs {
            junit,
            summary,
            html,
            github_summary,
            results: None,
            known,
            annotates: !json && annotates(),
            sites: None,
        })
    }

    /// Adds the results file for `hearsay merge`.
    pub fn with_results(self, results: Option<ResultsFile>) -> Outputs {
        Outputs { results, ..self }
    }

    /// Marks the findings that earlier batches also had.
    pub fn mark_known_findings(&self, batch: &mut BatchTally) {
        if let Some(known) = &self.known {
            known.mark(batch);
        }
    }

    /// Rewrites the files that track the batch's progress. A failure of one does not prevent the
    /// others.
    pub fn update_files(&mut self, batch: &BatchTally, matrix: &Matrix) -> Result<(), BatchError> {
        self.rewrite_files(batch, matrix, reserve_for(batch))
    }

    fn rewrite_files(&mut self, batch: &BatchTally, matrix: &Matrix, reserve: usize) -> Result<(), BatchError> {
        let results = self.results.as_mut().map_or(Ok(()), |file| file.write(batch, matrix, reserve));
        // A pipe gets only the final report.
        let reports = self.write_reports(batch, matrix, |path, content| match is_stream(path) {
            true => Ok(()),
            false => rewrite(&resolve_links(path), content, reserve).map_err(io::Error::other),
        });
        results.map_err(BatchError::WriteResults).and(reports)
    }

    /// Passes the JUnit and HTML reports to `write`.
    fn write_reports(
        &self,
        batch: &BatchTally,
        matrix: &Matrix,
        write: impl Fn(&Path, &[u8]) -> io::Result<()>,
    ) -> Result<(), BatchError> {
        let junit = self.junit.as_deref().map_or(Ok(()), |path| write(path, junit(batch).as_bytes()));
        let html =
            self.html.as_deref().map_or(Ok(()), |path| write(path, self.page_at(path, batch, matrix).as_bytes()));
        junit.map_err(BatchError::WriteJunit).and(html.map_err(BatchError::WriteHtml))
    }

    /// Renders the HTML report with links that are relative to `path`.
    fn page_at(&self, path: &Path, batch: &BatchTally, matrix: &Matrix) -> String {
        let page_of = |directory: &str| relative_path(path, &Path::new(directory).join("report.html"));
        match &self.sites {
            Some(sites) => html_with_sites(batch, sites, &page_of),
            None => html_with_matrix(batch, matrix, &page_of),
        }
    }

    /// Writes the final reports. A failure of one does not prevent the others.
    pub fn complete(
        &mut self,
        batch: &BatchTally,
        matrix: &Matrix,
        notify: impl Fn(Notice<'_>),
    ) -> Result<(), BatchError> {
        let write_stream =
            |path: &Path, content: &[u8]| if is_stream(path) { write_file(path, content) } else { Ok(()) };
        let files = self.rewrite_files(batch, matrix, 0).and(self.write_reports(batch, matrix, write_stream));
        let summary = self.summary.as_ref().map_or(Ok(()), |path| append_summary(path, batch, matrix));
        if let Some(Err(error)) = self.github_summary.as_ref().map(|path| append_summary(path, batch, matrix)) {
            notify(Notice::Warning(&error));
        }
        if self.annotates {
            notify(Notice::Annotations(&annotations(batch)));
        }
        let known = self.known.as_mut().map_or(Ok(()), |known| known.add(batch));
        files.and(summary).and(known)
    }
}

/// Checks that the file is writable. Creates it and its parents if needed, but changes no content.
pub(crate) fn try_to_write(path: &Path) -> io::Result<()> {
    if let Some(directory) = path.parent().filter(|directory| !directory.as_os_str().is_empty()) {
        fs::create_dir_all(directory)?;
    }
    if path.is_dir() || path.as_os_str().is_empty() {
        return Err(io::Error::other("it is a directory"));
    }
    OpenOptions::new().append(true).create(true).open(path).map(drop)
}

/// Returns the path of `to` relative to the file `from`, or `None` if either does not exist.
fn relative_path(from: &Path, to: &Path) -> Option<String> {
    let from = from.canonicalize().ok()?;
    let to = to.canonicalize().ok()?;
    let mut above = from.ancestors().skip(1).enumerate();
    above.find_map(|(up, directory)| Some("../".repeat(up) + to.strip_prefix(directory).ok()?.to_str()?))
}

/// Whether the path is a device, a pipe, or an open descriptor such as `/dev/stdout`.
fn is_stream(path: &Path) -> bool {
    let is_open_already =
        ["/dev/stdout", "/dev/stderr", "/dev/fd", "/proc"].iter().any(|place| path.starts_with(place));
    is_open_already || path.exists() && !path.is_file()
}

/// Replaces a regular file atomically, or appends to a stream.
pub(super) fn write_file(path: &Path, content: &[u8]) -> io::Result<()> {
    if is_stream(path) {
        let written = OpenOptions::new().append(true).open(path).and_then(|mut stream| stream.write_all(content));
        return written.map_err(|error| io::Error::other(format!("cannot write {}: {error}", path.display())));
    }
    write_atomically(&resolve_links(path), content).map_err(io::Error::other)
}

/// Resolves links, so that their target is replaced and not the link.
fn resolve_links(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

/// Appends the Markdown summary. All commands of a GitHub step share the size limit of its file.
fn append_summary(path: &Path, batch: &BatchTally, matrix: &Matrix) -> Result<(), BatchError> {
    append_within_limit(path, batch, matrix, step_summary().is_some_and(|shared| shared == path))
}

/// Appends the summary. If `is_shared` is set, the existing content counts toward the size limit.
fn append_within_limit(path: &Path, batch: &BatchTally, matrix: &Matrix, is_shared: bool) -> Result<(), BatchError> {
    let failed = |error| BatchError::WriteSummary(path.to_owned(), error);
    let mut file: File = OpenOptions::new().append(true).create(true).open(path).map_err(failed)?;
    let used_bytes = if is_shared { file.metadata().map_or(0, |metadata| metadata.len()) } else { 0 };
    let capacity = SUMMARY_BYTES_MAX.saturating_sub(usize::try_from(used_bytes).unwrap_or(usize::MAX));
    match markdown_with_matrix(batch, matrix, capacity) {
        Some(text) => file.write_all(text.as_bytes()).map_err(failed),
        None => Err(BatchError::SummaryFull(path.to_owned(), SUMMARY_BYTES_MAX)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unwritable_file_is_reported_immediately() {
        let place = tempfile::tempdir().expect("a temporary directory can be created");
        let file = place.path().join("file");
        fs::write(&file, "kept").expect("the file can be written");
        for (bad, expected) in [(file.join("junit.xml"), "exists"), (place.path().to_owned(), "it is a directory")] {
            let args = OutputPaths { junit: Some(bad), ..OutputPaths::default() };
            let error = Outputs::open(&args, true, false).err().expect("the path is not writable").to_string();
            assert!(error.contains("--junit") && error.contains(expected), "{error}");
        }
        let junit = Some(place.path().join("new/junit.xml"));
        let args = OutputPaths { junit: junit.clone(), summary: Some(file.clone()), ..OutputPaths::default() };
        Outputs::open(&args, true, false).expect("both files can be written");
        assert_eq!(fs::read_to_string(file).expect("the path exists"), "kept");
        let error = Outputs::open(&OutputPaths { known: junit, ..args }, true, false)
            .err()
            .expect("two outputs cannot share a path")
            .to_string();
        assert!(error.contains("--junit and --known"), "{error}");
    }

    #[test]
    fn a_summary_respects_the_size_limit() {
        let place = tempfile::tempdir().expect("a temporary directory can be created");
        let path = place.path().join("summary.md");
        fs::write(&path, "x".repeat(SUMMARY_BYTES_MAX - 260)).expect("the file can be written");
        append_within_limit(&path, &BatchTally::default(), &Matrix::default(), true).expect("the headline fits");
        assert!(fs::metadata(&path).expect("the path exists").len() <= SUMMARY_BYTES_MAX as u64);
        let error = append_within_limit(&path, &BatchTally::default(), &Matrix::default(), true)
            .expect_err("the summary is full")
            .to_string();
        assert!(error.contains("is full"), "{error}");
        append_within_limit(&path, &BatchTally::default(), &Matrix::default(), false)
            .expect("a user's summary file has no size limit");
    }

    #[test]
    fn writing_preserves_a_symbolic_link() {
        let place = tempfile::tempdir().expect("a temporary directory can be created");
        let file = place.path().join("file");
        let link = place.path().join("link");
        fs::write(&file, "").expect("the file can be written");
        std::os::unix::fs::symlink(&file, &link).expect("the link can be created");
        write_file(&link, b"<x/>").expect("the file can be written");
        assert!(link.is_symlink());
        assert_eq!(fs::read_to_string(file).expect("the path exists"), "<x/>");
    }
}
