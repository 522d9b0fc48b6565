//! The values of the placeholders for each node, which follow the nodes to new addresses.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::Context;
use hearsay_core::NodeId;
use hearsay_plan::subject::Place;
use hearsay_plan::{Subject, Zones};
use hearsay_sandbox::Sandbox;

use crate::latest::Latest;
use crate::member_lists::MemberLists;
use crate::versions::NodeVersions;

/// The values for the placeholders in a subject's commands.
#[derive(Debug)]
pub(crate) struct Places {
    /// The subject with its roles. [`Places::subject_of`] returns the settings of one node.
    pub(crate) subject: Latest<Subject>,
    /// The subject before any address was filled in.
    template: Subject,
    /// The templates of the nodes whose parameters a step has changed.
    configured: Mutex<BTreeMap<NodeId, Subject>>,
    /// The directory of the embedded client programs.
    pub(crate) scripts: String,
    zones: Zones,
    /// The text that was last generated for each file.
    generated: Mutex<BTreeMap<PathBuf, String>>,
    versions: BTreeMap<NodeId, NodeVersions>,
    pub(crate) members: MemberLists,
    /// Each node's data directory and directory of generated files.
    pub(crate) folders: BTreeMap<NodeId, (String, String)>,
}

impl Places {
    /// Fills in the placeholders that are the same for every node. `scripts` is the directory of the
    /// embedded client programs.
    pub(crate) fn new(
        template: Subject,
        members: MemberLists,
        folders: BTreeMap<NodeId, (String, String)>,
        scripts: &str,
        has_upgrade: bool,
        zones: &Zones,
    ) -> Places {
        let mut places = Places {
            subject: Latest::new(template.clone()),
            template,
            configured: Mutex::default(),
            scripts: scripts.to_owned(),
            zones: zones.clone(),
            generated: Mutex::default(),
            versions: BTreeMap::new(),
            members,
            folders,
        };
        places.subject.first = places.filled_with(places.members.initial());
        places.versions =
            places.members.all.iter().map(|&(node, _)| (node, places.new_versions(node, has_upgrade))).collect();
        places
    }

    /// Returns the subject with the addresses of these initial members.
    pub(crate) fn filled_with(&self, members: &[(NodeId, String)]) -> Subject {
        self.fill(self.template.clone(), members)
    }

    fn fill(&self, mut subject: Subject, members: &[(NodeId, String)]) -> Subject {
        let (data, files) = &self.folders[&members[0].0];
        subject.fill_in_cluster(
            &Place { node: members[0].0, data, files, members, member: &self.template.member },
            &self.scripts,
        );
        subject
    }

    fn new_versions(&self, node: NodeId, has_upgrade: bool) -> NodeVersions {
        let configured =
            self.configured().get(&node).map(|template| self.fill(template.clone(), self.members.initial()));
        let mut subject = configured.as_ref().unwrap_or(&self.subject).in_zone(self.zones.name_of(node));
        let predecessor = self.members.predecessor(node).unwrap_or_default();
        subject.fill_in_replacement(predecessor, self.members.successor(node).unwrap_or_default());
        NodeVersions::new(subject.for_node(node).into_owned(), subject.role_for_node(node), has_upgrade)
    }

    /// Fills in the placeholders again, and updates the generated files of all nodes.
    pub(crate) fn set_addresses(&self, address: impl Fn(NodeId) -> String) -> anyhow::Result<()> {
        self.members.set_addresses(address);
        self.subject.replace(self.filled_with(self.members.initial()));
        self.versions.keys().try_for_each(|node| self.update(*node))
    }

    /// Changes some parameters for one node, and updates its files. `stored` is the subject of the plan.
    pub(crate) fn configure(
        &self,
        node: NodeId,
        stored: &Subject,
        changes: &BTreeMap<String, String>,
    ) -> anyhow::Result<()> {
        let mut subject = stored.clone();
        if let Some(earlier) = self.configured().get(&node) {
            subject.parameters.clone_from(&earlier.parameters);
        }
        subject.parameters.extend(changes.clone());
        self.configured().insert(node, subject.filled_in()?);
        self.update(node)
    }

    fn update(&self, node: NodeId) -> anyhow::Result<()> {
        self.versions[&node].update(&self.new_versions(node, true))?;
        let place = self.of(node);
        for (name, text) in &self.subject_of(node).files {
            let path = Path::new(place.files).join(name);
            let current = place.fill(text);
            let former = self.generated().insert(path.clone(), current.clone()).filter(|former| *former != current);
            // A file that the node has removed stays absent.
            if let Some(former) = former
                && let Ok(actual) = std::fs::read_to_string(&path)
            {
                write(&path, &update_lines(&actual, &former, &current))?;
            }
        }
        Ok(())
    }

    fn configured(&self) -> MutexGuard<'_, BTreeMap<NodeId, Subject>> {
        self.configured.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn generated(&self) -> MutexGuard<'_, BTreeMap<PathBuf, String>> {
        self.generated.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the subject with a node's role applied, and its upgrade once that has happened.
    pub(crate) fn subject_of(&self, node: NodeId) -> &Subject {
        &self.versions[&node].current().subject
    }

    pub(crate) fn versions_of(&self, node: NodeId) -> &NodeVersions {
        &self.versions[&node]
    }

    /// Looks up the nodes' container images. Every image sees the directories `shared`.
    pub(crate) fn load_images(&mut self, sandbox: &Sandbox, shared: &[&Path]) -> anyhow::Result<()> {
        let mut all = self.versions.iter_mut();
        all.try_for_each(|(node, versions)| versions.load_images(sandbox, *node, &self.folders[node], shared))?;

        // The first image that has files for a shared volume fills it.
        for node in self.subject.start_order() {
            if let Some(versions) = self.versions.get_mut(&node) {
                versions.share_files(sandbox, &self.subject, Path::new(&self.folders[&node].0))?;
            }
        }
        Ok(())
    }

    /// Writes files into a node's `{files}` directory, with their placeholders filled in.
    pub(crate) fn write_files<'a>(
        &self,
        node: NodeId,
        files: impl IntoIterator<Item = (&'a String, &'a String)>,
    ) -> anyhow::Result<()> {
        let place = self.of(node);
        files.into_iter().try_for_each(|(name, text)| {
            let path = Path::new(place.files).join(name);
            let text = place.fill(text);
            write(&path, &text)?;
            self.generated().insert(path, text);
            Ok(())
        })
    }

    /// Returns the nodes to which clients send operations.
    pub(crate) fn servers(&self) -> impl Iterator<Item = NodeId> {
        self.members.current().iter().map(|(node, _)| *node).filter(|node| self.subject.serves_clients(*node))
    }

    pub(crate) fn of(&self, node: NodeId) -> Place<'_> {
        let (data, files) = &self.folders[&node];
        Place { node, data, files, members: self.members.seen_by(node), member: &self.subject.member }
    }
}

fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    std::fs::write(path, text).with_context(|| format!("could not write {}", path.display()))
}

/// Carries the changed lines of a generated file over to its `actual` text, to which the node may have added.
fn update_lines(actual: &str, former: &str, current: &str) -> String {
    let changes: BTreeMap<&str, &str> = former.lines().zip(current.lines()).collect();
    let update = |line: &str| {
        let text = line.trim_end_matches(['\r', '\n']);
        [changes.get(text).unwrap_or(&text), &line[text.len()..]].concat()
    };
    if actual == former { current.to_owned() } else { actual.split_inclusive('\n').map(update).collect() }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_file_keeps_the_lines_that_the_node_has_changed() {
        let updated = super::update_lines("bind a\r\nleader c\nepoch 7", "bind a\nleader a\n", "bind b\nleader b\n");
        assert_eq!(updated, "bind b\r\nleader c\nepoch 7");
    }
}
