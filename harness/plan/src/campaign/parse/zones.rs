//! Parses the `zones` section of a campaign.

use std::collections::BTreeMap;

use hearsay_core::{ClusterConfig, NodeId};
use hearsay_faults::reading::{Fields, Mistake, Node, Reader, Value, join};

use crate::campaign::keys::ZONES_KEYS;
use crate::diagnostic::Diagnostic;
use crate::subject::Subject;
use crate::targets::{Cluster, count};
use crate::zones::{LATENCY_MAX_MS, ZONES_MAX, Zone, Zones, is_zone_name};

/// Reads `zones`. If the zones have replication factors, their sum becomes the factor of `config`.
pub(super) fn read_zones(
    node: &Node,
    config: &mut ClusterConfig,
    subject: Option<&Subject>,
    reader: &mut Reader,
) -> Option<Zones> {
    let errors_before = reader.mistakes.len();
    let no_zones = Zones::default();
    let fields = reader.section(node, "zones", ZONES_KEYS)?;
    let cluster = Cluster::new(count(&config.members), subject, &no_zones);
    let names = read_names(fields.need("names", reader)?, &cluster, reader)?;

    let mut section = Section { names: &names, fields: &fields, cluster, reader };
    let nodes = section.nodes();
    let latencies = section.latencies();
    let factors = section.factors();
    let nodes = nodes?;
    let latencies = latencies?;
    let factors = factors?;
    let clients = section.clients(&nodes)?;
    let zone = |(index, (nodes, latency_ms))| Zone {
        name: String::from(names[index]),
        nodes,
        has_clients: clients.contains(&index),
        latency_ms,
        replication: factors.get(index).copied(),
    };
    let zones = Zones {
        list: nodes.into_iter().zip(latencies).enumerate().map(zone).collect(),
        failover_ms: fields.optional_number("failover", reader)?,
    };
    config.near_neighbors = fields.number_or("near_neighbors", config.near_neighbors, reader)?;

    let checked = zones.replication().and_then(|placement| {
        if !placement.is_empty() {
            config.replication = factors.iter().sum();
        }
        placement.check_against(config)
    });
    if let Err(error) = checked {
        reader.note(Diagnostic::from(error).at(fields.get("replication")?.place));
    } else if let Err(error) = zones.build_cluster(config) {
        reader.note(Diagnostic::from(error).at(fields.get("near_neighbors").unwrap_or(node).place));
    }
    (reader.mistakes.len() == errors_before).then_some(zones)
}

fn read_names<'a>(node: &'a Node, cluster: &Cluster<'_>, reader: &mut Reader) -> Option<Vec<&'a str>> {
    let items = reader.list(node, "names", "a list such as [east, west, north]")?;
    if !(2..=ZONES_MAX).contains(&items.len()) {
        let error = Mistake::new(node.place, format!("`names` needs 2 to {ZONES_MAX} zones, but has {}", items.len()));
        reader.note(error.help("list the zones, as in `names: [east, west, north]`"));
        return None;
    }

    let mut names = Vec::new();
    for item in items {
        let name = reader.text(item, "names", "a name such as east")?;
        if !is_zone_name(name) || names.contains(&name) || cluster.resolve(name).is_some() {
            let error = Mistake::new(item.place, format!("a zone cannot have the name {name:?}"))
                .allowed("1 to 64 letters, digits, `-`, `_` and `.`");
            reader.note(error.help("choose such a name that no other zone, node, role or target such as `all` has"));
            return None;
        }
        names.push(name);
    }
    Some(names)
}

/// The section, once the names of its zones are known. Results are indexed like `names`.
struct Section<'a> {
    names: &'a [&'a str],
    fields: &'a Fields<'a>,
    cluster: Cluster<'a>,
    reader: &'a mut Reader,
}

impl<'a> Section<'a> {
    fn nodes(&mut self) -> Option<Vec<Vec<NodeId>>> {
        let names = self.names;
        let given = self.fields.get("nodes");
        let mut zone_of = BTreeMap::new();
        if let Some(node) = given {
            for (zone, value) in self.by_zone(node, "nodes")? {
                let target = self.cluster.read(value, "nodes", &[], self.reader)?;
                let mut members = self.cluster.nodes(&target).iter();
                if let Some(member) = members.find(|member| zone_of.insert(**member, zone).is_some()) {
                    return self.fail(value, format!("{member} is in two zones"), "list each node once");
                }
            }
            if let Some(member) = self.cluster.members.iter().find(|member| !zone_of.contains_key(member)) {
                return self.fail(node, format!("{member} is in no zone"), "add it to a zone, or remove `nodes`");
            }
        } else {
            zone_of.extend(self.cluster.members.iter().copied().zip((0..names.len()).cycle()));
        }

        let mut nodes = vec![Vec::new(); names.len()];
        for (member, zone) in zone_of {
            nodes[zone].push(member);
        }
        let Some(empty) = nodes.iter().position(Vec::is_empty) else { return Some(nodes) };
        let message = format!("the zone {} has no node", names[empty]);
        self.fail(given.or(self.fields.get("names"))?, message, "add nodes, or remove the zone")
    }

    /// Returns the latency from each zone to each zone. One direction also sets the other, unless both are given.
    fn latencies(&mut self) -> Option<Vec<Vec<u64>>> {
        let names = self.names;
        let mut given = BTreeMap::new();
        let mut common = None;
        match self.fields.get("latency") {
            Some(node @ Node { value: Value::Map(_), .. }) => {
                for (from, row) in self.by_zone(node, "latency")? {
                    for (to, value) in self.by_zone(row, names[from])? {
                        if from == to {
                            return self.fail(value, "a zone has no latency to itself".to_owned(), "remove this entry");
                        }
                        given.insert((from, to), self.reader.duration_ms(value, "latency", 0..=LATENCY_MAX_MS)?);
                    }
                }
            }
            Some(node) => common = Some(self.reader.duration_ms(node, "latency", 0..=LATENCY_MAX_MS)?),
            None => common = Some(0),
        }

        let mut latency = |from: usize, to: usize| {
            let known = given.get(&(from, to)).or(given.get(&(to, from))).copied().or(common);
            (from == to).then_some(0).or(known).or_else(|| {
                let from = names[from];
                let to = names[to];
                let message = format!("`latency` has no entry for {from} and {to}");
                self.fail(self.fields.get("latency")?, message, &format!("add it, as in `{from}: {{{to}: 20ms}}`"))
            })
        };
        (0..names.len()).map(|from| (0..names.len()).map(|to| latency(from, to)).collect()).collect()
    }

    /// Returns the replication factors, or none if the section has no `replication`.
    fn factors(&mut self) -> Option<Vec<u8>> {
        let names = self.names;
        let range = || 1..=u64::from(ClusterConfig::REPLICATION_MAX);
        let Some(node) = self.fields.get("replication") else { return Some(Vec::new()) };
        if !matches!(node.value, Value::Map(_)) {
            return Some(vec![self.reader.number(node, "replication", range())?; names.len()]);
        }
        let given = self.by_zone(node, "replication")?;
        let factor = |(zone, name)| match given.get(&zone) {
            Some(value) => self.reader.number(value, "replication", range()),
            None => self.fail(node, format!("`replication` has no entry for {name}"), "give every zone a number"),
        };
        names.iter().enumerate().map(factor).collect()
    }

    /// Returns the zones that have clients.
    fn clients(&mut self, nodes: &[Vec<NodeId>]) -> Option<Vec<usize>> {
        let has_server = |zone: &usize| nodes[*zone].iter().any(|node| self.cluster.serves_clients(*node));
        let served: Vec<usize> = (0..nodes.len()).filter(has_server).collect();
        let Some(node) = self.fields.get("clients") else { return Some(served) };

        let allowed =
            format!("a zone whose nodes serve clients: {}", join(served.iter().map(|zone| self.names[*zone])));
        let find = |name: &str| served.iter().copied().find(|zone| self.names[*zone] == name);
        let items = self.reader.one_or_more(node, "clients", &allowed)?;
        items.iter().map(|item| self.reader.word(item, "clients", &allowed, find)).collect()
    }

    /// Reads a map whose keys are zones.
    fn by_zone(&mut self, node: &'a Node, name: &str) -> Option<BTreeMap<usize, &'a Node>> {
        let mut values = BTreeMap::new();
        for (key, value) in self.reader.map(node, name, "a map whose keys are zones")? {
            let Some(zone) = self.names.iter().position(|name| *name == key.name) else {
                let error = Mistake::new(key.place, format!("unknown zone `{}`", key.name));
                self.reader.note_nearest(error.allowed(join(self.names.iter().copied())), &key.name, self.names);
                return None;
            };
            values.insert(zone, value);
        }
        Some(values)
    }

    fn fail<T>(&mut self, node: &Node, message: String, help: &str) -> Option<T> {
        self.reader.note(Mistake::new(node.place, message).help(help));
        None
    }
}
