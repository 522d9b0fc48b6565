//! The original and the upgraded version of each node, with their container images.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_engine::forbidden_logs::escape_controls;
use hearsay_plan::Subject;
use hearsay_plan::internal::{Fault, Plan};
use hearsay_plan::subject::Role;
use hearsay_sandbox::Sandbox;
use hearsay_sandbox::image::{self, ImageRoot};
use hearsay_support::internal::{SortedMap, SortedSet};

use crate::group::Group;
use crate::latest::Latest;
use crate::node_command::helper_command;
use crate::operator::SubjectOperator;
use crate::output::Output;

/// The timeout of a `version` command.
const VERSION_TIMEOUT: Duration = Duration::from_secs(30);
const VERSION_CHARACTERS_MAX: usize = 200;

/// The description of each version that has been looked up, by its `version` command and its image.
pub(crate) type KnownVersions = tokio::sync::Mutex<SortedMap<(Vec<String>, Option<String>), Option<String>>>;

/// One version of a node.
#[derive(Debug)]
pub(crate) struct Version {
    /// The node's settings, with its role applied.
    pub(crate) subject: Latest<Subject>,
    /// The node's role, for the keys that the top level lacks.
    pub(crate) role: Latest<Option<Role>>,
    /// The image as the node sees it.
    pub(crate) image: Option<ImageRoot>,
    /// The image as commands on the clients' network see it.
    clients_image: Option<ImageRoot>,
}

impl Version {
    fn new(subject: Subject, role: Option<Role>) -> Version {
        Version { subject: Latest::new(subject), role: Latest::new(role), image: None, clients_image: None }
    }

    pub(crate) fn health_check(&self) -> Option<&[String]> {
        self.role.as_ref()?.health_check.as_deref()
    }

    /// Looks up the image. `folders` holds the node's `{data}` and `{files}`, and `shared` the
    /// directories that every image sees.
    fn load_image(
        &mut self,
        sandbox: &Sandbox,
        node: NodeId,
        (data, files): &(String, String),
        shared: &[&Path],
    ) -> anyhow::Result<()> {
        let Some(reference) = &self.subject.image else { return Ok(()) };
        let found = image::cached(reference, &self.subject.folder)?;
        let configured =
            found.clone().configured(&mut self.subject.first, self.role.as_ref()).map_err(anyhow::Error::msg)?;
        let mut on_node = ImageRoot::new(sandbox, configured, &node.to_string());
        on_node.store_volumes_on(Path::new(data));
        self.role.iter().flat_map(|role| &role.hostname).for_each(|name| on_node.set_host_name(name));

        let mut on_clients = ImageRoot::new(sandbox, found, "clients");
        for &directory in shared {
            on_node.share(directory, directory);
            on_clients.share(directory, directory);
        }
        on_node.share(files, files);
        on_node.share(data, data);
        self.subject.data_mount.iter().for_each(|path| on_node.share_as_volume(data, path));
        // All nodes with this image share one root on the clients' network.
        Path::new(files).parent().into_iter().for_each(|all_files| on_clients.share(all_files, all_files));
        (self.image, self.clients_image) = (Some(on_node), Some(on_clients));
        Ok(())
    }

    /// Mounts and returns the image for commands on the clients' network, if there is one.
    pub(crate) fn mounted_clients_image(&self) -> std::io::Result<Option<&ImageRoot>> {
        self.clients_image.as_ref().map(|root| root.mount().map(|()| root)).transpose()
    }
}

/// The versions of one node, and which of them it runs.
#[derive(Debug)]
pub(crate) struct NodeVersions {
    original: Version,
    /// The second version, if the plan has an upgrade.
    upgraded: Option<Version>,
    is_upgraded: AtomicBool,
    /// Whether a restore has brought back data of the original version since the last start.
    pub(crate) has_old_data: AtomicBool,
}

impl NodeVersions {
    /// Creates the versions from a node's settings. Their images are not loaded yet.
    pub(crate) fn new(subject: Subject, role: Option<Role>, has_upgrade: bool) -> NodeVersions {
        let upgraded = subject.upgraded().filter(|_| has_upgrade).map(|new| Version::new(new, role.clone()));
        NodeVersions {
            original: Version::new(subject, role),
            upgraded,
            is_upgraded: AtomicBool::new(false),
            has_old_data: AtomicBool::new(false),
        }
    }

    /// Looks up the images of both versions.
    pub(crate) fn load_images(
        &mut self,
        sandbox: &Sandbox,
        node: NodeId,
        folders: &(String, String),
        shared: &[&Path],
    ) -> anyhow::Result<()> {
        let mut versions = [&mut self.original].into_iter().chain(&mut self.upgraded);
        versions.try_for_each(|version| version.load_image(sandbox, node, folders, shared))
    }

    /// Takes the settings of `newer`, which differ only in their addresses.
    pub(crate) fn update(&self, newer: &NodeVersions) -> anyhow::Result<()> {
        for (version, newer) in
            [false, true].into_iter().filter_map(|upgraded| self.get(upgraded).zip(newer.get(upgraded)))
        {
            let mut subject = newer.subject.clone();
            if let Some(root) = &version.clients_image {
                root.image().clone().configured(&mut subject, newer.role.as_ref()).map_err(anyhow::Error::msg)?;
            }
            version.subject.replace(subject);
            version.role.replace(newer.role.clone());
        }
        Ok(())
    }

    pub(crate) fn is_upgraded(&self) -> bool {
        self.is_upgraded.load(Ordering::Relaxed)
    }

    /// Returns the version that the node runs, or will run at its next start.
    pub(crate) fn current(&self) -> &Version {
        self.get(self.is_upgraded()).unwrap_or(&self.original)
    }

    fn get(&self, upgraded: bool) -> Option<&Version> {
        if upgraded { self.upgraded.as_ref() } else { Some(&self.original) }
    }
}

/// Returns whether a plan contains an `upgrade` fault.
pub(crate) fn has_upgrade(plan: &Plan) -> bool {
    plan.faults.iter().any(|planned| matches!(planned.fault, Fault::Upgrade { .. }))
}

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
        let (subject, place) = (&version.subject, self.places.of(node));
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
        let mut notes = Vec::from_iter(versions.filter_map(describe).collect::<SortedSet<_>>());
        // Without an image, the command line runs the `version` command on the host.
        if self.places.subject.image.is_some() && !self.places.subject.version.is_empty() {
            let version = self.describe_version(self.places.members.initial()[0].0, false).await;
            notes.extend(version.map(|version| format!("subject version: {version}")));
        }
        notes
    }
}
