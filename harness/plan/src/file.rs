//! Loads and saves plans as YAML. Every run saves its plan, and users can edit and replay it.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::{Plan, migrate};
use hearsay_faults::reading::{cut_lines, read_text};

/// The format that this version writes.
pub const FORMAT: u32 = 2;

/// The maximum size of a plan file, in bytes.
const FILE_SIZE_MAX: u64 = 256 << 20;

/// An error in loading or saving a plan.
#[derive(Debug, thiserror::Error)]
pub enum PlanError {
    /// The file cannot be read.
    #[error("cannot read the plan {}: {source}\nhelp: check the path; each run \
        saves its plan as plan.yaml", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// The file cannot be written.
    #[error("cannot write the plan to {}: {source}\nhelp: check the free space and the permissions", path.display())]
    Unwritable {
        /// The file.
        path: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// The file has an unknown format version.
    #[error(
        "the plan {} has format {found}, but this version reads formats up to {FORMAT}\nhelp: upgrade Hearsay, or \
         generate the plan again from its campaign and seed", path.display()
    )]
    Format {
        /// The file.
        path: PathBuf,
        /// The format version of the file.
        found: u64,
    },
    /// The file cannot be parsed as a plan.
    #[error("cannot parse the plan {}: {message}", path.display())]
    Malformed {
        /// The file.
        path: PathBuf,
        /// The parser's message, including the position.
        message: String,
    },
    /// The plan cannot be executed.
    #[error("the plan {} cannot be executed:\n  - {}", path.display(), problems.join("\n  - "))]
    Invalid {
        /// The file.
        path: PathBuf,
        /// A sentence for each problem.
        problems: Vec<String>,
    },
}

/// The YAML marker for the end of a document.
const END_MARKER: &str = "...\n";

impl Plan {
    /// Loads and validates the plan at `path`.
    ///
    /// # Errors
    ///
    /// Returns an error if the file cannot be read, has an unknown format version, or contains a
    /// malformed or invalid plan.
    pub fn load(path: &Path) -> Result<Plan, PlanError> {
        let unreadable = |source| PlanError::Unreadable { path: path.to_owned(), source };
        let text = read_text(path, FILE_SIZE_MAX).map_err(unreadable)?;
        let plan = Plan::from_yaml(path, &text)?;
        // A file that is truncated between two operations still parses, but as a different plan.
        if text.trim_end().lines().last() != Some(END_MARKER.trim_end()) {
            let message = "the file is truncated: a complete plan ends with the line `...`".to_owned();
            return Err(PlanError::Malformed { path: path.to_owned(), message });
        }
        Ok(plan)
    }

    /// Refuses the plan of a stored run if a newer version wrote it. Reads only the first line, which has the format.
    ///
    /// # Errors
    /// Returns an error if the format is newer than [`FORMAT`]. A missing or damaged file is not an error.
    pub fn check_format(path: &Path) -> Result<(), PlanError> {
        let first_line = File::open(path).ok().and_then(|file| BufReader::new(file).lines().next()?.ok());
        match first_line.and_then(|line| line.strip_prefix("format: ")?.parse::<u64>().ok()) {
            Some(found) if found > FORMAT.into() => Err(PlanError::Format { path: path.to_owned(), found }),
            _ => Ok(()),
        }
    }

    /// Parses and validates the plan in `text`. `path` is the file name to show in errors.
    ///
    /// # Errors
    ///
    /// Returns an error if the plan has an unknown format version, or is malformed or invalid.
    pub fn from_yaml(path: &Path, text: &str) -> Result<Plan, PlanError> {
        hearsay_yaml::refuse_tags(text).map_err(|mistake| PlanError::Malformed {
            path: path.to_owned(),
            message: format!("line {}: {}\nhelp: put the entire value in quotes", mistake.place.line, mistake.what),
        })?;
        let mut plan = match hearsay_yaml::deserialize::<Plan>(text, yaml_options()) {
            Ok(plan) => plan,
            Err(error) => parse_other_format(path, text)?.ok_or_else(|| malformed(path, &error))?,
        };
        match plan.format {
            FORMAT => {}
            migrate::OLD_FORMAT => migrate::upgrade(&mut plan),
            found => return Err(PlanError::Format { path: path.to_owned(), found: found.into() }),
        }

        let mut problems = plan.validate();
        problems.extend(
            plan.unknown_lasting_fault().map(|id| {
                format!("`lasting_fault` is {id}, but no fault has that ID; correct the ID, or remove the key")
            }),
        );
        if problems.is_empty() { Ok(plan) } else { Err(PlanError::Invalid { path: path.to_owned(), problems }) }
    }

    /// Returns the plan as YAML that [`Plan::from_yaml`] can read.
    pub fn to_yaml(&self) -> String {
        if self.unknown_lasting_fault().is_some() {
            // The plan is a part of another plan.
            return Plan { lasting_fault: None, ..self.clone() }.to_yaml();
        }
        serde_yaml::to_string(self).expect("a plan always serializes")
    }

    /// Saves the plan at `path`.
    ///
    /// # Errors
    ///
    /// Returns an error if the file cannot be written.
    pub fn save(&self, path: &Path) -> Result<(), PlanError> {
        let text = self.to_yaml() + END_MARKER;
        std::fs::write(path, text).map_err(|source| PlanError::Unwritable { path: path.to_owned(), source })
    }
}

fn malformed(path: &Path, error: &dyn std::error::Error) -> PlanError {
    PlanError::Malformed { path: path.to_owned(), message: cut_lines(&error.to_string()) }
}

/// Parses a plan that lacks the current layout. Returns `None` if its format does not explain that.
fn parse_other_format(path: &Path, text: &str) -> Result<Option<Plan>, PlanError> {
    let Ok(mut stored) = hearsay_yaml::deserialize::<Value>(text, yaml_options()) else { return Ok(None) };
    match stored["format"].as_u64() {
        Some(found) if found > FORMAT.into() => Err(PlanError::Format { path: path.to_owned(), found }),
        Some(found) if found == u64::from(migrate::OLD_FORMAT) && migrate::move_keys(&mut stored) => {
            // JSON is YAML, so this needs no second instance of the deserializer.
            let plan = hearsay_yaml::deserialize(&stored.to_string(), yaml_options());
            plan.map(Some).map_err(|error| malformed(path, &error))
        }
        _ => Ok(None),
    }
}

/// Raises the parser's limits, which are meant for small files. The file size already bounds a
/// plan.
fn yaml_options() -> serde_yaml::Options {
    serde_yaml::options! {
        strict_booleans: true,
        budget: serde_yaml::budget! {
            max_events: 20_000_000,
            max_nodes: 20_000_000,
            max_total_scalar_bytes: 256 << 20,
        },
    }
}
