//! Identifies what a shard tested, so that a merge can detect different campaigns with one name.

use std::path::Path;

use hearsay_plan::Subject;
use hearsay_plan::campaign::Campaign;
use serde::{Deserialize, Serialize};

/// The hashes of a parsed campaign. They ignore comments, layout, descriptions, secrets and
/// the location of the subject file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Fingerprint {
    /// The hash of everything but the subject. Two builds can hash the same campaign differently.
    pub(super) settings: String,
    /// The hash of the subject as a plan stores it.
    pub(super) subject: Option<String>,
}

impl Fingerprint {
    /// Hashes a campaign that was loaded from `file`.
    pub(super) fn of(campaign: &Campaign, file: &Path) -> Fingerprint {
        let mut campaign = campaign.clone();
        campaign.about.clear();
        campaign.warnings.clear();
        let subject = campaign.subject.take().map(|subject| hash_subject(subject, file));
        Fingerprint { settings: short_hash(format!("{campaign:?}").as_bytes()), subject }
    }
}

pub(crate) fn short_hash(bytes: &[u8]) -> String {
    blake3::hash(bytes).to_hex()[..16].to_owned()
}

fn hash_subject(mut subject: Subject, campaign_file: &Path) -> String {
    let file = std::path::absolute(campaign_file).unwrap_or_default();
    if let Some(relative) = file.parent().and_then(|directory| subject.folder.strip_prefix(directory).ok()) {
        subject.folder = relative.to_owned();
    }
    subject.about.clear();
    subject.forget_location();

    // A subject that cannot be serialized cannot be run either.
    let mut stored = serde_json::to_value(subject).unwrap_or_default();
    if let Some(path) = stored.pointer_mut("/client/password_from") {
        path.take();
    }
    short_hash(stored.to_string().as_bytes())
}
