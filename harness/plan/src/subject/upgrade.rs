//! The second version of a subject, which the `upgrade` fault starts.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Command, Rejoin, Subject};

/// The settings in which the new version differs from the original one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Upgrade {
    /// Replaces [`Subject::start`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<Command>,
    /// Replaces [`Subject::image`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// Replaces [`Subject::version`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<Command>,
    /// The commands that run on a node once, before the new version first starts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub before: Vec<Command>,
    /// Replaces [`Subject::beside`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sidecars: Option<Vec<Command>>,
    /// Replaces [`Subject::rejoin`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejoin: Option<Rejoin>,
    /// Adds to [`Subject::files`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, String>,
    /// Adds to [`Subject::environment`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, String>,
}

impl Upgrade {
    /// Returns every command that starts the main process of the new version.
    pub(super) fn start_commands(&mut self) -> impl Iterator<Item = &mut Command> {
        self.start.iter_mut().chain(self.rejoin.as_mut().map(|rejoin| &mut rejoin.start))
    }
}

impl Subject {
    /// Returns the settings of a node after its upgrade, or `None` if it has no upgrade. The node's
    /// role must already be applied. The result keeps the `upgrade` key.
    pub fn upgraded(&self) -> Option<Subject> {
        let upgrade = self.upgrade.clone()?;
        let mut subject = self.clone();
        if let Some(start) = upgrade.start {
            // A node with an empty disk must not return to the old program.
            if let Some(rejoin) = &mut subject.rejoin {
                rejoin.start.clone_from(&start);
            }
            subject.start = start;
            subject.first_start = None;
        }
        // The original `version` command describes the new version only if it runs in a new image.
        let inherited = if upgrade.image.is_some() { subject.version } else { Vec::new() };
        subject.version = upgrade.version.unwrap_or(inherited);
        subject.image = upgrade.image.or(subject.image);
        subject.beside = upgrade.sidecars.unwrap_or(subject.beside);
        subject.rejoin = upgrade.rejoin.or(subject.rejoin);
        subject.files.extend(upgrade.files);
        subject.environment.extend(upgrade.environment);
        Some(subject)
    }

    /// Returns the problem with the upgrade of a subject that has no roles.
    pub(super) fn upgrade_problem(&self) -> Option<String> {
        let upgrade = self.upgrade.as_ref()?;
        let changes_program = upgrade.start.is_some() || upgrade.image.is_some() || !upgrade.before.is_empty();
        let changes_settings =
            upgrade.sidecars.is_some() || !upgrade.files.is_empty() || !upgrade.environment.is_empty();
        (!changes_program && !changes_settings)
            .then(|| "`upgrade` changes nothing\nhelp: give the new version's `start` command or `image`".to_owned())
    }
}
