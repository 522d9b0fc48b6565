//! Finds a campaign by name or path.

use std::path::{Path, PathBuf};

use super::parse::{parse, parse_in};
use super::types::Campaign;
use crate::subject::{self, SubjectError, is_subject, standard_campaign};
use hearsay_faults::reading::{Mistakes, join, read_text};

/// Largest campaign file, in bytes.
const FILE_SIZE_MAX: u64 = 1 << 20;

/// Why a campaign can't be used. All of these are the user's to mend: nothing was started.
#[derive(Debug, thiserror::Error)]
pub enum CampaignError {
    /// Neither a name of one that ships nor a file.
    #[error("unknown campaign `{name}`\nhelp: {help}", help = mend_of(name))]
    Unknown {
        /// As asked for.
        name: String,
        /// Those that ship.
        known: String,
    },
    /// The file can't be read.
    #[error("cannot read the campaign file {}: {source}\nhelp: check the path and its permissions", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// What the system says.
        source: std::io::Error,
    },
    /// The file describes a system, and has a mistake.
    #[error(transparent)]
    Subject(#[from] SubjectError),
    /// The file is no campaign.
    #[error(transparent)]
    Mistakes(#[from] Mistakes),
}

fn shipped() -> impl Iterator<Item = &'static str> {
    hearsay_workloads::campaigns().iter().chain(hearsay_workloads::subjects()).map(|(name, _)| *name)
}

fn mend_of(name: &str) -> String {
    match hearsay_checkers::nearest(name, shipped()) {
        Some(meant) => format!("did you mean `{meant}`?"),
        None => "run `hearsay list --all` for the shipped campaigns, or give the path of a file".to_owned(),
    }
}

/// The campaign called `name_or_path`: one that ships when the name is known, otherwise a file.
///
/// # Errors
///
/// No such campaign or file, an directory file, or the mistakes in it.
pub fn load(name_or_path: &str) -> Result<Campaign, CampaignError> {
    if let Some(text) = hearsay_workloads::campaign(name_or_path) {
        return Ok(parse(&format!("{name_or_path}.yaml"), text)?);
    }
    if hearsay_workloads::subject(name_or_path).is_some() {
        return of_subject(name_or_path, Path::new(""));
    }
    let path = Path::new(name_or_path);
    let looks_like_a_path = name_or_path.contains('/') || path.extension().is_some() || path.exists();
    if !looks_like_a_path {
        let known = join(shipped());
        return Err(CampaignError::Unknown { name: name_or_path.to_owned(), known });
    }
    let text =
        read_text(path, FILE_SIZE_MAX).map_err(|source| CampaignError::Unreadable { path: path.to_owned(), source })?;
    let folder = path.parent().unwrap_or(Path::new(""));
    if is_subject(&text) {
        return of_subject(name_or_path, folder);
    }
    Ok(parse_in(name_or_path, &text, folder)?)
}

/// The campaign of a system that has none of its own.
fn of_subject(name_or_path: &str, folder: &Path) -> Result<Campaign, CampaignError> {
    let file = Path::new(name_or_path).file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
    let subject = subject::load(&file, folder)?;
    // Lines of a mistake are those of the campaign, not of the file.
    let name = format!("the standard campaign of {name_or_path}");
    Ok(parse_in(&name, &standard_campaign(&subject, &file), folder)?)
}
