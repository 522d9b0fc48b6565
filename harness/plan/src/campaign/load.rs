//! Finds a campaign by name or path.
//!
//! A *subject* is a third-party system under test.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::parse::parse_in;
use super::types::Campaign;
use crate::inputs;
use crate::subject::standard::{CampaignShape, StandardCampaign};
use crate::subject::{self, SubjectError, is_subject, standard_campaign, standard_workloads, without_secret_lines};
use hearsay_faults::reading::{Mistakes, Node, Value, join};

/// The maximum size of a campaign file, in bytes.
const FILE_SIZE_MAX: u64 = 1 << 20;

/// An error in loading a campaign. It is caused by the user's input and occurs before anything is
/// started.
#[derive(Debug, thiserror::Error)]
pub enum CampaignError {
    /// The argument is neither the name of a shipped campaign nor a file.
    #[error("unknown campaign `{name}`\nhelp: {help}", help = help_for_unknown(name, known))]
    Unknown {
        /// The requested name.
        name: String,
        /// The names of the shipped campaigns and subjects, or of the workloads that a subject promises.
        known: String,
    },
    /// The file cannot be read.
    #[error("cannot read the campaign file {}: {source}\nhelp: check the path and its permissions", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// The file describes a subject and contains an error.
    #[error(transparent)]
    Subject(#[from] SubjectError),
    /// The file is not a valid campaign.
    #[error("{}", without_secret_lines(&.0.to_string()))]
    Mistakes(Mistakes),
}

// The errors are no `source`, because printing them could quote a secret.
impl From<Mistakes> for CampaignError {
    fn from(mistakes: Mistakes) -> CampaignError {
        CampaignError::Mistakes(mistakes)
    }
}

fn shipped_names() -> impl Iterator<Item = &'static str> {
    hearsay_workloads::all_campaigns().iter().chain(hearsay_workloads::subjects()).map(|(name, _)| *name)
}

fn help_for_unknown(name: &str, known: &str) -> String {
    if name.rsplit_once(':').is_some_and(|(subject, _)| subject_directory(subject).is_some()) {
        return format!("after the colon, write `all` or a workload for which the subject has `promises`: {known}");
    }
    match hearsay_checkers::nearest(name, shipped_names()) {
        Some(suggestion) => format!("did you mean `{suggestion}`?"),
        None => "run `hearsay list --all` for the shipped campaigns, or give the path of a file".to_owned(),
    }
}

/// Loads the shipped campaign with this name, or otherwise the file at this path. For a subject,
/// returns its standard campaign, and a suffix such as `:set` chooses the workload.
///
/// # Errors
///
/// Returns an error if the campaign does not exist, cannot be read or is invalid.
pub fn load(name_or_path: &str) -> Result<Campaign, CampaignError> {
    find(name_or_path, &CampaignShape::default())?.parse()
}

/// The text of a campaign.
pub(crate) struct Source {
    /// The name to show in errors.
    pub(crate) file: String,
    pub(crate) text: String,
    /// The directory to which the path of a subject file is relative.
    pub(super) directory: PathBuf,
    /// The kinds of faults that are optional whatever the text says.
    optional_faults: BTreeSet<String>,
    /// Whether the text was generated, so that its values are no choices of the user.
    is_standard: bool,
}

impl Source {
    fn new(file: String, text: String, directory: PathBuf) -> Source {
        Source { file, text, directory, optional_faults: BTreeSet::new(), is_standard: false }
    }

    pub(super) fn parse(&self) -> Result<Campaign, CampaignError> {
        let campaign = parse_in(&self.file, &self.text, &self.directory)?;
        Ok(self.complete(campaign, &Node::parse(&self.text).expect("the text has been parsed"), false))
    }

    /// Completes the campaign that was parsed from the tree `root`. An override may have set its deadline.
    pub(super) fn complete(&self, mut campaign: Campaign, root: &Node, overrides_deadline: bool) -> Campaign {
        campaign.phases.limits_differences &= overrides_deadline || !self.is_standard;
        if let Some(faults) = &mut campaign.faults {
            faults.optional.extend(self.optional_faults.iter().cloned());
        }
        campaign.with_secrets_concealed(&self.files(root))
    }

    /// Returns the paths that the campaign with the tree `root` and its subject have, if they are files.
    fn files(&self, root: &Node) -> Vec<PathBuf> {
        let mut files = vec![PathBuf::from(&self.file)];
        if let Value::Map(entries) = &root.value
            && let Some((_, subject)) = entries.iter().find(|(key, _)| key.name == "subject")
            && let Value::Text(name) = &subject.value
        {
            files.push(self.directory.join(name));
        }
        files
    }
}

/// Returns the text of a campaign. Only a standard campaign has a `shape`.
pub(crate) fn find(name_or_path: &str, shape: &CampaignShape) -> Result<Source, CampaignError> {
    if let Some((subject, directory, workload)) = without_suffix(name_or_path) {
        return generate_standard_campaign(subject, directory, shape, Some(workload));
    }
    if let Some(text) = hearsay_workloads::campaign(name_or_path) {
        return Ok(Source::new(format!("{name_or_path}.yaml"), text.to_owned(), PathBuf::new()));
    }
    if hearsay_workloads::subject(name_or_path).is_some() {
        return generate_standard_campaign(name_or_path, PathBuf::new(), shape, None);
    }
    let path = Path::new(name_or_path);
    let looks_like_a_path = name_or_path.contains('/') || path.extension().is_some() || inputs::exists(path);
    if !looks_like_a_path {
        let known = join(shipped_names());
        return Err(CampaignError::Unknown { name: name_or_path.to_owned(), known });
    }
    let text = inputs::read(path, FILE_SIZE_MAX)
        .map_err(|source| CampaignError::Unreadable { path: path.to_owned(), source })?;
    let directory = path.parent().map(Path::to_owned).unwrap_or_default();
    if is_subject(&text) {
        return generate_standard_campaign(name_or_path, directory, shape, None);
    }
    Ok(Source::new(name_or_path.to_owned(), text, directory))
}

/// Returns whether an argument selects a standard campaign.
pub(crate) fn is_standard(name_or_path: &str) -> bool {
    let subject = without_suffix(name_or_path).map_or(name_or_path, |(subject, ..)| subject);
    hearsay_workloads::campaign(name_or_path).is_none() && subject_directory(subject).is_some()
}

/// Expands `SUBJECT:all` to one argument for each promised workload. Returns `None` for other arguments.
pub fn each_promised_workload(name_or_path: &str) -> Option<Vec<String>> {
    let (name, directory, _) = without_suffix(name_or_path).filter(|(.., suffix)| *suffix == "all")?;
    // Loading the bare name reports an invalid subject, and tries out a subject without promises.
    let subject = subject::load(&file_name(name), &directory).ok();
    let workloads = subject.iter().flat_map(standard_workloads).map(|workload| format!("{name}:{workload}"));
    Some(Some(Vec::from_iter(workloads)).filter(|all| !all.is_empty()).unwrap_or_else(|| vec![name.to_owned()]))
}

/// Splits `SUBJECT:SUFFIX` into the subject, its directory and the suffix.
fn without_suffix(name_or_path: &str) -> Option<(&str, PathBuf, &str)> {
    let (subject, suffix) = name_or_path.rsplit_once(':')?;
    if inputs::exists(Path::new(name_or_path)) {
        return None;
    }
    Some((subject, subject_directory(subject)?, suffix))
}

fn file_name(name_or_path: &str) -> String {
    Path::new(name_or_path).file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default()
}

/// Returns the directory to which a subject's file is relative, or `None` if there is no such subject.
fn subject_directory(name_or_path: &str) -> Option<PathBuf> {
    if hearsay_workloads::subject(name_or_path).is_some() {
        return Some(PathBuf::new());
    }
    let path = Path::new(name_or_path);
    is_subject(&inputs::read(path, FILE_SIZE_MAX).ok()?).then(|| path.parent().map(Path::to_owned).unwrap_or_default())
}

/// Loads a subject and returns the standard campaign for it.
fn generate_standard_campaign(
    name_or_path: &str,
    directory: PathBuf,
    shape: &CampaignShape,
    workload: Option<&str>,
) -> Result<Source, CampaignError> {
    let file = file_name(name_or_path);
    let subject = subject::load(&file, &directory)?;
    let promised = standard_workloads(&subject);
    if let Some(workload) = workload.filter(|workload| !promised.contains(workload)) {
        return Err(CampaignError::Unknown { name: format!("{name_or_path}:{workload}"), known: join(promised) });
    }
    // Line numbers in errors refer to the generated campaign, not to the subject file.
    let name = format!("the standard campaign of {name_or_path}");
    let mut shape = shape.clone();
    shape.ruled_out.extend(subject.swarm.without.iter().cloned());
    let StandardCampaign { text, optional_faults } = standard_campaign(&subject, &file, workload, &shape);
    Ok(Source { file: name, text, directory, optional_faults, is_standard: true })
}
