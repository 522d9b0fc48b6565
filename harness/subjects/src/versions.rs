//! The original and the upgraded version of each node, with their container images.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use hearsay_core::NodeId;
use hearsay_plan::subject::{IN_FILES, Role};
use hearsay_plan::{Fault, Plan, Subject};
use hearsay_sandbox::Sandbox;
use hearsay_sandbox::image::{self, ImageRoot};

use crate::latest::Latest;

/// The description of each version that has been looked up, by its `version` command and its image.
pub(crate) type KnownVersions = tokio::sync::Mutex<BTreeMap<(Vec<String>, Option<String>), Option<String>>>;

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
        mounts: &(String, String),
        shared: &[&Path],
    ) -> anyhow::Result<()> {
        let (data, files) = mounts;
        let Some(reference) = &self.subject.image else { return Ok(()) };
        let found = image::cached(reference, &self.subject.folder)?;
        let configured =
            found.clone().configured(&mut self.subject.first, self.role.as_ref()).map_err(anyhow::Error::msg)?;
        let mut on_node = ImageRoot::new(sandbox, configured, &node.to_string());
        on_node.store_volumes_on(Path::new(data));
        for name in self.role.iter().flat_map(|role| &role.hostname) {
            on_node.set_host_name(name);
        }

        let mut on_clients = ImageRoot::new(sandbox, found, "clients");
        for &directory in shared {
            on_node.share(directory, directory);
            on_clients.share(directory, directory);
        }
        on_node.share(files, files);
        on_node.share(data, data);
        for (target, source) in self.role.iter().flat_map(|role| &role.mounts) {
            if let Some(name) = source.strip_prefix(IN_FILES) {
                on_node.share(Path::new(files).join(name), target);
            }
        }
        if let Some(path) = &self.subject.data_mount {
            on_node.share_as_volume(data, path);
        }
        // All nodes with this image share one root on the clients' network.
        if let Some(all_files) = Path::new(files).parent() {
            on_clients.share(all_files, all_files);
        }
        self.image = Some(on_node);
        self.clients_image = Some(on_clients);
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
    pub(crate) is_upgraded: AtomicBool,
    /// Whether a restore has brought back data of the original version since the last start.
    pub(crate) has_old_data: AtomicBool,
}

impl NodeVersions {
    /// Creates the versions from a node's settings. Their images are not loaded yet.
    pub(crate) fn new(subject: Subject, role: Option<Role>, has_upgrade: bool) -> NodeVersions {
        let upgraded = if has_upgrade { subject.upgraded().map(|new| Version::new(new, role.clone())) } else { None };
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

    /// Adds the files that the node shares with other nodes to the loaded images. `subject` has all roles.
    pub(crate) fn share_files(&mut self, sandbox: &Sandbox, subject: &Subject, disk: &Path) -> std::io::Result<()> {
        for version in [&mut self.original].into_iter().chain(&mut self.upgraded) {
            if let Some((image, role)) = version.image.as_mut().zip(version.role.as_ref()) {
                image.share_with_nodes(sandbox, subject, role, disk)?;
                let with_files = version.clients_image.as_ref().and_then(|root| root.with_shared_files_of(image));
                version.clients_image = with_files.or(version.clients_image.take());
            }
        }
        Ok(())
    }

    /// Takes the settings of `newer`, which differ only in their addresses and parameters.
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

    pub(crate) fn get(&self, upgraded: bool) -> Option<&Version> {
        if upgraded { self.upgraded.as_ref() } else { Some(&self.original) }
    }
}

/// Returns whether a plan contains an `upgrade` fault.
pub(crate) fn has_upgrade(plan: &Plan) -> bool {
    plan.faults.iter().any(|planned| matches!(planned.fault, Fault::Upgrade { .. }))
}
