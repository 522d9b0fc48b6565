//! Reads a complete configuration file and checks its zones.

use std::path::Path;

use hearsay_core::{Cluster, ConfigError, NodeId, ZoneReplication};
use serde::{Deserialize, Serialize};

use crate::keys::{Keys, NodeFile};
use crate::{Member, NodeConfigError, yaml_message};

/// One zone of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ZoneConfig {
    name: String,
    replication: u8,
    nodes: Vec<Member>,
}

impl ZoneConfig {
    /// Describes a zone whose `nodes` store `replication` replicas of each key.
    pub fn new(name: &str, replication: u8, nodes: &[NodeId]) -> ZoneConfig {
        ZoneConfig { name: name.to_owned(), replication, nodes: nodes.iter().copied().map(Member).collect() }
    }
}

impl NodeFile {
    /// Reads and validates a file. Relative paths are resolved against the file's directory.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or is invalid.
    pub fn read(path: &Path) -> Result<NodeFile, NodeConfigError> {
        let text = std::fs::read_to_string(path).map_err(|error| NodeConfigError::File(path.to_owned(), error))?;
        NodeFile::parse(&text, path)
    }

    /// Parses and validates `text` as if it had been read from `path`.
    ///
    /// # Errors
    /// Returns an error if the configuration is invalid.
    pub fn parse(text: &str, path: &Path) -> Result<NodeFile, NodeConfigError> {
        let keys: Keys =
            serde_yaml::from_str(text).map_err(|error| NodeConfigError::Yaml(path.to_owned(), yaml_message(&error)))?;
        let (mut file, zone) = keys.split();
        file.config = file.config.checked(path)?;
        file.check_zone(zone.as_deref()).map_err(|reason| NodeConfigError::Unfit(path.to_owned(), reason))?;
        Ok(file)
    }

    /// Serializes the configuration as YAML.
    ///
    /// # Errors
    /// Returns an error if a path is not valid UTF-8.
    pub fn to_yaml(&self) -> Result<String, String> {
        serde_yaml::to_string(self).map_err(|error| error.to_string())
    }

    /// Returns the cluster that the file describes.
    ///
    /// # Errors
    /// Returns an error if the settings or the zones are invalid.
    pub fn cluster(&self) -> Result<Cluster, ConfigError> {
        let mut zones = ZoneReplication::default();
        for ZoneConfig { name, replication, nodes } in &self.zones {
            zones.add(name, *replication, &Vec::from_iter(nodes.iter().map(|member| member.0)))?;
        }
        Cluster::new(self.config.settings.clone())?.with_zones(zones)?.with_near_neighbors(self.near_neighbors)
    }

    /// Checks that the node is in the zone that its operator expects. The name of an unlisted node determines
    /// its zone, so a wrong name would put replicas in the wrong place.
    fn check_zone(&self, expected: Option<&str>) -> Result<(), String> {
        let (cluster, Member(node)) = (self.cluster().map_err(|error| error.0)?, self.config.node);
        let is_listed = |node| self.zones.iter().any(|zone| zone.nodes.contains(&Member(node)));
        let actual = cluster.zones().name_of(node);
        let is_replacement = self.config.join.as_ref().is_some_and(|join| join.replaces.is_some());
        match expected {
            None if self.zones.is_empty() || is_replacement || is_listed(node) => Ok(()),
            None => Err(format!("zone: no zone lists {node}\nhelp: name the zone to join, as in `zone: {actual}`")),
            Some(_) if is_replacement => {
                Err("zone: a replacement inherits the zone of its predecessor\nhelp: remove `zone`".to_owned())
            }
            Some(name) if self.zones.iter().all(|zone| zone.name != name) => {
                Err(format!("zone: `zones` has no zone {name:?}\nhelp: correct the name, or remove `zone`"))
            }
            Some(name) if name == actual => Ok(()),
            Some(name) => {
                let fits = |other: &NodeId| !is_listed(*other) && cluster.zones().name_of(*other) == name;
                let names =
                    Vec::from_iter((node.0..=u16::MAX).map(NodeId).filter(fits).take(3).map(|id| id.to_string()));
                Err(format!(
                    "zone: the name {node} belongs to the zone {actual}\n\
                     help: give a new node in {name} one of the names {}",
                    names.join(", ")
                ))
            }
        }
    }
}
