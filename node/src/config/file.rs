//! Reads and validates a configuration file.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;

use encoding_rs_io::DecodeReaderBytesBuilder;
use hearsay_core::{Cluster, ClusterConfig, ConfigError, Joining, NodeId, ZoneReplication};
use serde::{Deserialize, Serialize};

use crate::config::address::Address;
use crate::config::keys::NodeConfig;
use crate::config::{Member, NodeConfigError, check_label, parse_yaml};

/// One zone of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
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

pub(crate) fn zone_replication(configured: &[ZoneConfig]) -> Result<ZoneReplication, ConfigError> {
    let mut zones = ZoneReplication::default();
    for ZoneConfig { name, replication, nodes } in configured {
        zones.add(name, *replication, &Vec::from_iter(nodes.iter().map(|member| member.0)))?;
    }
    Ok(zones)
}

impl NodeConfig {
    /// Reads and validates a file. Relative paths are resolved against the file's directory.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or is invalid.
    pub fn read(path: &Path) -> Result<NodeConfig, NodeConfigError> {
        let read = |file| {
            std::io::read_to_string(DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(file))
        };
        let text =
            std::fs::File::open(path).and_then(read).map_err(|error| NodeConfigError::File(path.to_owned(), error))?;
        NodeConfig::parse(&text, path)
    }

    /// Parses and validates `text` as if it had been read from `path`.
    ///
    /// # Errors
    /// Returns an error if the configuration is invalid.
    pub fn parse(text: &str, path: &Path) -> Result<NodeConfig, NodeConfigError> {
        let unfit = |reason| NodeConfigError::Unfit(path.to_owned(), reason);
        let mut config: NodeConfig =
            parse_yaml(text).map_err(|error| NodeConfigError::Yaml(path.to_owned(), error.to_string()))?;
        if let Some(count) = config.near_neighbors.take() {
            if config.settings.near_neighbors > 0 {
                return Err(unfit(
                    "`near_neighbors` is set twice\nhelp: keep only the key under `settings`".to_owned(),
                ));
            }
            config.settings.near_neighbors = count;
        }

        let config = config.checked(path)?;
        config.check_zone().map_err(unfit)?;
        Ok(config)
    }

    /// Returns the cluster that the file describes.
    ///
    /// # Errors
    /// Returns an error if the settings or the zones are invalid.
    pub fn cluster(&self) -> Result<Cluster, ConfigError> {
        Cluster::new(self.settings.clone())?.with_zones(zone_replication(&self.zones)?)
    }

    /// Checks that the node is in the zone that its operator expects. The name of an unlisted node determines
    /// its zone, so a wrong name would put replicas in the wrong place.
    fn check_zone(&self) -> Result<(), String> {
        let cluster = self.cluster().map_err(|error| error.0)?;
        let Member(node) = self.node;
        let is_listed = |node| self.zones.iter().any(|zone| zone.nodes.contains(&Member(node)));
        let actual = cluster.zones().name_of(node);
        let is_replacement = self.join.as_ref().is_some_and(|join| join.replaces.is_some());
        match self.zone.as_deref() {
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

    /// Validates the configuration, and resolves its paths against the directory of `path`.
    pub(crate) fn checked(self, path: &Path) -> Result<NodeConfig, NodeConfigError> {
        let mut config = self;
        config.check().map_err(|reason| NodeConfigError::Unfit(path.to_owned(), reason))?;
        let base = path.parent().unwrap_or(Path::new(""));
        let paths = &mut config.certificates;
        for relative in [&mut config.data, &mut paths.authority, &mut paths.certificate, &mut paths.key] {
            *relative = base.join(&*relative);
        }
        config.clock_correction = config.clock_correction.map(|relative| base.join(relative));
        Ok(config)
    }

    /// Serializes the configuration as YAML.
    ///
    /// # Errors
    /// Returns an error if a path is not valid UTF-8.
    pub fn to_yaml(&self) -> Result<String, serde_yaml::ser::Error> {
        serde_yaml::to_string(self)
    }

    fn check(&mut self) -> Result<(), String> {
        check_label("cluster", &self.cluster).map_err(|error| error.to_string())?;
        let own = match (self.members.get(&self.node), &self.join) {
            (Some(own), None) => own,
            (None, Some(join)) => &join.address,
            (None, None) => {
                return Err(format!(
                    "node: {} is not among the members\nhelp: add `join: {{address: ...}}`, or add it to `members` \
                     if the cluster is new",
                    self.node.0
                ));
            }
            (Some(_), Some(_)) => {
                return Err(format!(
                    "join: {} is one of the cluster's initial members\nhelp: remove `join`",
                    self.node.0
                ));
            }
        };

        if let Some(Member(replaced)) = self.join.as_ref().and_then(|join| join.replaces)
            && replaced == self.node.0
        {
            return Err(format!("join: {replaced} cannot replace itself\nhelp: give the new node a new name"));
        }
        if own.ip().is_some_and(|own| own.ip().is_unspecified()) && (self.listen.is_none() || self.join.is_some()) {
            return Err(format!(
                "members: other nodes cannot reach {} at {own}\nhelp: use a specific IP address",
                self.node.0
            ));
        }

        let members: Vec<NodeId> = self.members.keys().map(|member| member.0).collect();
        if self.settings.members.is_empty() {
            self.settings.members = members;
        } else if self.join.is_none() && self.settings.members != members {
            return Err(
                "settings: `members` differs from the top-level `members`\nhelp: remove it from `settings`".into()
            );
        } else if let Some(node) = self.settings.members.iter().find(|node| !members.contains(node)) {
            return Err(format!(
                "members: the initial member {node} has no address\nhelp: add it, even if it has left"
            ));
        }

        let default_retention_kib = ClusterConfig::default().broadcast_retention_kib;
        if self.settings.dissemination.is_none() && self.settings.broadcast_retention_kib != default_retention_kib {
            return Err("settings: `broadcast_retention_kib` needs `dissemination`\nhelp: remove it".into());
        }
        self.settings.validate().map_err(|error| format!("settings: {error}"))
    }

    /// Returns the address at which other nodes reach this node.
    pub fn address(&self) -> &Address {
        match &self.join {
            Some(join) => &join.address,
            None => &self.members[&self.node],
        }
    }

    /// Returns the join configuration in the form that the replica takes.
    pub fn joining(&self) -> Option<Joining> {
        let join = self.join.as_ref()?;
        Some(Joining { replaces: join.replaces.map(|member| member.0), address: join.address.to_string().into_bytes() })
    }

    /// Returns the nodes in `members` that are not initial members.
    pub fn seeds(&self) -> Vec<NodeId> {
        self.members.keys().map(|member| member.0).filter(|node| !self.settings.members.contains(node)).collect()
    }

    /// Returns the address to listen on.
    pub fn listen_address(&self) -> SocketAddr {
        // `check` guarantees that the node is a member or has a join address.
        self.listen.unwrap_or_else(|| match *self.address() {
            Address::Ip(address) => address,
            Address::Name(ref host, port) if host == "localhost" => (Ipv4Addr::LOCALHOST, port).into(),
            // The name may not resolve yet, or may still have the node's former address.
            Address::Name(_, port) => (Ipv4Addr::UNSPECIFIED, port).into(),
        })
    }
}
