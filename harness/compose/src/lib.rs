//! Converts a Compose project into a subject and a first campaign.
//!
//! Compose itself merges, interpolates and validates the files. Each step of the conversion then
//! removes the keys that it carries over from the normalized project, and all remaining keys are
//! reported. **A key that this crate does not know is therefore never dropped silently.**
//!
//! The subject refers to variables and env files instead of copying their values, which may be secret.

mod campaign;
mod images;
mod keys;
mod names;
mod normalize;
mod project;
mod references;
mod role;
mod service;
mod sources;
mod storage;
mod subject;
#[cfg(test)]
mod tests;
mod yaml;

use std::path::{Path, PathBuf};

use hearsay_plan::subject::Variables;

use crate::references::References;

/// The result of a conversion.
#[derive(Debug)]
pub struct Import {
    /// The files to write.
    pub files: Vec<File>,
    /// The keys that were not carried over, and everything else that the user should review.
    pub warnings: Vec<String>,
}

/// A generated file.
#[derive(Debug)]
pub struct File {
    /// The name, without a directory.
    pub name: String,
    /// A few words that describe the file.
    pub purpose: &'static str,
    /// The text of the file.
    pub content: String,
}

/// A problem with the Compose files or with the installation of Compose.
#[derive(Debug, thiserror::Error)]
#[error("{problem}\nhelp: {help}")]
pub struct Error {
    problem: String,
    help: String,
}

impl Error {
    fn new(problem: impl Into<String>, help: impl Into<String>) -> Error {
        Error { problem: problem.into(), help: help.into() }
    }
}

/// Converts Compose files, of which later ones override earlier ones. This function writes nothing.
/// Paths in the result are relative to `directory`, which need not exist.
///
/// # Errors
/// Returns an error if Compose is missing or rejects the files, or if no service would run.
pub fn import(files: &[PathBuf], profiles: &[String], directory: &Path) -> Result<Import, Error> {
    let normalized = normalize::run(files, profiles)?;
    let project_directory = Path::new(".").join(files.first().and_then(|file| file.parent()).unwrap_or(Path::new("")));
    let dotenv = storage::resolve(&project_directory).join(".env");
    let variables =
        Variables::of_process(Some(&dotenv)).map_err(|error| Error::new(error.to_string(), "correct the file"))?;
    let references = References::new(normalized.written, variables);
    let mut project = project::convert(normalized.config, references, &normalized.services, directory)?;
    if !project.secret_sources.is_empty() || project.roles.iter().any(|role| !role.env_files.is_empty()) {
        project.dotenv = Some(storage::relative(&dotenv, &storage::resolve(directory)));
    }

    let mut warnings = normalized.warnings;
    warnings.extend(subject::warnings(&project));

    let file = |name: &str, purpose, content| File { name: name.to_owned(), purpose, content };
    let mut files = vec![
        file("subject.yaml", "one role for each service", subject::render(&project)),
        file("campaign.yaml", "the faults, and the place for your load and check", campaign::render(&project)),
    ];
    files.extend(project.files.into_iter().map(|(name, content)| file(&name, "an inline config", content)));
    Ok(Import { files, warnings })
}
