//! Switches nodes to their upgraded version, and describes the versions and images for the report.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_engine::escape_controls;

use crate::group::Group;
use crate::node_command::helper_command;
use crate::operator::SubjectOperator;
use crate::output::Output;
use crate::versions::Version;

/// The timeout of a `version` command.
const VERSION_TIMEOUT: Duration = Duration::from_secs(30);
const VERSION_CHARACTERS_MAX: usize = 200;

impl SubjectOperator {
    /// Makes all later starts of a stopped node use the upgrade's commands, files and image.
    pub(crate) fn switch_to_upgrade(&self, node: NodeId) -> Result<(), String> {
        let versions = self.places.versions_of(node);
        let upgraded = versions.get(true).ok_or_else(|| format!("the subject has no `upgrade` for {node}"))?;
        if !versions.is_upgraded.swap(true, Ordering::Relaxed) {
            // The other files stay as they are, because the node may have changed them.
            let files = upgraded.subject.upgrade.iter().flat_map(|upgrade| &upgrade.files);
            self.places.write_files(node, files).map_err(|error| format!("{error:#}"))?;
            self.nodes.set_image(node, upgraded.image.clone());
        }
        Ok(())
    }

    /// Returns the first line that a version's `version` command prints, or else its image's name.
    pub(crate) async fn describe_version(&self, node: NodeId, upgraded: bool) -> Option<String> {
        let version = self.places.versions_of(node).get(upgraded)?;
        let key = (version.subject.version.clone(), version.subject.image.clone());
        let mut known = self.known_versions.lock().await;
        if !known.contains_key(&key) {
            let text = self.redact(&self.version_output(node, version).await.or(key.1.clone()).unwrap_or_default());
            let line = text.lines().map(str::trim).find(|line| !line.is_empty());
            let shortened = line.map(|line| line.chars().take(VERSION_CHARACTERS_MAX).collect::<String>());
            known.insert(key.clone(), shortened.as_deref().map(escape_controls));
        }
        known[&key].clone()
    }

    async fn version_output(&self, node: NodeId, version: &Version) -> Option<String> {
        let subject = &version.subject;
        let place = self.places.of(node);
        subject.version.first()?;
        let mut command = helper_command(subject, version.mounted_clients_image().ok()?, &place, &subject.version);
        let log = self.log.with_file_name("version.log");
        let output = Output::append_to(&log, &format!("the version of {node}")).ok()?;
        output.capture(&mut command).ok()?;
        let mut process = Group::of(self.endpoints.spawn(command).ok()?);
        process.wait(VERSION_TIMEOUT).await.ok()??;
        output.text().ok().filter(|text| !text.trim().is_empty())
    }

    /// Returns the report's notes on the images of the run.
    pub(crate) async fn image_notes(&self) -> Vec<String> {
        let all = self.places.members.all.iter().map(|&(node, _)| self.places.versions_of(node));
        let versions = all.flat_map(|versions| [false, true].map(|upgraded| versions.get(upgraded))).flatten();
        let describe = |version: &Version| {
            Some(format!("image: {} ({})", version.subject.image.as_ref()?, version.image.as_ref()?.image().digest()))
        };
        let mut notes = Vec::from_iter(versions.filter_map(describe).collect::<BTreeSet<_>>());
        // Without an image, the command line runs the `version` command on the host.
        if self.places.subject.image.is_some() && !self.places.subject.version.is_empty() {
            let version = self.describe_version(self.places.members.initial()[0].0, false).await;
            notes.extend(version.map(|version| format!("subject version: {version}")));
        }
        notes
    }
}
