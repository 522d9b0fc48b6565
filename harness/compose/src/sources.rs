//! Classifies the sources of the services' volumes, and finds those that are shared.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Component, Path, PathBuf};

use serde_json::Value;

use crate::keys::{items, take, take_equal, text, texts};
use crate::names::{simplify, unused};
use crate::role::Role;

/// The origin of the files in one entry of a service's `volumes`.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Source {
    Memory,
    Anonymous,
    /// The name of a volume, followed by any subdirectory.
    Volume(PathBuf),
    /// A directory of the host that is missing or empty.
    FreshDirectory(PathBuf),
    HostFiles(PathBuf),
}

impl Source {
    /// Consumes the keys that describe the source. The error explains why it cannot be carried over.
    pub(crate) fn take(entry: &mut Value) -> Result<Source, &'static str> {
        let kind = take(entry, "/type", text).unwrap_or_default();
        take_equal(entry, "/bind/create_host_path", true);
        match (kind.as_str(), take(entry, "/source", text).map(PathBuf::from)) {
            ("tmpfs", _) => Ok(Source::Memory),
            ("volume", None) => Ok(Source::Anonymous),
            ("volume", Some(mut name)) => {
                let subpath = take(entry, "/volume/subpath", text).unwrap_or_default();
                name.extend(Path::new(&subpath).components().filter(|part| matches!(part, Component::Normal(_))));
                Ok(Source::Volume(name))
            }
            ("bind", Some(path)) if is_system_resource(&path) => {
                Err("the host's sockets, devices and system directories are not available")
            }
            ("bind", Some(path)) if is_fresh_directory(&path) => Ok(Source::FreshDirectory(path)),
            ("bind", Some(path)) => Ok(Source::HostFiles(path)),
            _ => Err("this type of mount is not supported"),
        }
    }

    /// Returns the path from `outer` to this source, if it is of the same kind and inside `outer`.
    fn below(&self, outer: &Source) -> Option<&Path> {
        match (self, outer) {
            (Source::Volume(inner), Source::Volume(outer))
            | (Source::FreshDirectory(inner), Source::FreshDirectory(outer))
            | (Source::HostFiles(inner), Source::HostFiles(outer)) => inner.strip_prefix(outer).ok(),
            _ => None,
        }
    }
}

/// A volume that appears at several paths or on several nodes.
pub(crate) struct SharedVolume {
    /// The value for `shared_volumes`.
    pub(crate) name: String,
    pub(crate) has_several_nodes: bool,
}

/// One entry of a service's `volumes`.
struct Use {
    service: String,
    nodes: u64,
    source: Source,
    writes: bool,
}

/// The entries in the `volumes` of all services.
pub(crate) struct Uses(Vec<Use>);

impl Uses {
    pub(crate) fn of(roles: &[Role]) -> Uses {
        let mut uses = Vec::new();
        for role in roles {
            for entry in role.keys["volumes"].as_array().into_iter().flatten() {
                let Ok(source) = Source::take(&mut entry.clone()) else { continue };
                let writes = entry["read_only"] != true;
                uses.push(Use { service: role.service.clone(), nodes: role.nodes, source, writes });
            }
        }
        Uses(uses)
    }

    pub(crate) fn is_shared(&self, source: &Source) -> bool {
        self.overlapping(source).map(|entry| entry.nodes).sum::<u64>() > 1
    }

    pub(crate) fn is_written(&self, source: &Source) -> bool {
        self.overlapping(source).any(|entry| entry.writes)
    }

    /// Returns whether a source is a fresh directory inside one that another service mounts. It is not shared
    /// with that service, because a mount of the project would otherwise hide all data from disk faults.
    pub(crate) fn is_inside_mount_of_other(&self, source: &Source, role: &Role) -> bool {
        let Source::FreshDirectory(path) = source else { return false };
        let mut others = self.0.iter().filter(|entry| entry.service != role.service);
        others.any(|entry| matches!(&entry.source, Source::HostFiles(outer) if path.starts_with(outer)))
    }

    /// Describes a volume or a fresh directory, if it is shared.
    pub(crate) fn shared_volume(&self, source: &Source) -> Option<SharedVolume> {
        let outermost = self.overlapping(source).min_by_key(|entry| &entry.source)?;
        if !self.is_shared(source) {
            return None;
        }
        let mut name = self.name(&outermost.source)?;
        name.extend(source.below(&outermost.source)?);

        let mut all = self.overlapping(&outermost.source);
        let has_several_nodes = all.any(|entry| entry.nodes > 1 || entry.service != outermost.service);
        Some(SharedVolume { name: name.display().to_string(), has_several_nodes })
    }

    /// Returns a unique name for a volume or a fresh directory.
    fn name(&self, source: &Source) -> Option<PathBuf> {
        let mut taken: Vec<PathBuf> = Vec::new();
        // Volumes sort first, so they keep their names.
        for other in BTreeSet::from_iter(self.0.iter().map(|entry| &entry.source)) {
            let name = match other {
                Source::Volume(name) => name.clone(),
                Source::FreshDirectory(path) => {
                    let stem = simplify(&path.file_name().unwrap_or_default().to_string_lossy());
                    unused(&stem, "-", |name| taken.iter().any(|taken| taken.starts_with(name))).into()
                }
                _ => continue,
            };
            if other == source {
                return Some(name);
            }
            taken.push(name);
        }
        None
    }

    fn overlapping(&self, source: &Source) -> impl Iterator<Item = &Use> {
        self.0.iter().filter(move |entry| source.below(&entry.source).or(entry.source.below(source)).is_some())
    }
}

/// Adds the volumes of the services in `volumes_from` to a service's own. The key is not consumed, because
/// the volumes that an image declares are unknown here.
pub(crate) fn inherit_volumes(roles: &mut [Role]) {
    for heir in 0..roles.len() {
        for reference in texts(&roles[heir].keys["volumes_from"]).unwrap_or_default() {
            let (service, mode) = reference.split_once(':').unwrap_or((&reference, "rw"));
            let mut entries = roles[heir].keys["volumes"].as_array().cloned().unwrap_or_default();
            let Some(owner) = roles.iter_mut().find(|role| role.service == service) else { continue };

            for (index, entry) in items(&mut owner.keys, "volumes").enumerate() {
                if entry["type"] == "tmpfs" || entries.iter().any(|own| own["target"] == entry["target"]) {
                    continue;
                }
                if entry["source"].is_null() {
                    // Compose allows no `@` in the name of a volume.
                    entry["source"] = format!("{service}@{index}").into();
                }
                let mut inherited = entry.clone();
                if mode == "ro" {
                    inherited["read_only"] = true.into();
                }
                entries.push(inherited);
            }
            roles[heir].keys["volumes"] = entries.into();
        }
    }
}

fn is_system_resource(path: &Path) -> bool {
    path.parent().is_none()
        || ["/dev", "/proc", "/sys"].iter().any(|prefix| path.starts_with(prefix))
        || ["/run", "/var/run"].iter().any(|directory| path == Path::new(directory))
        || path.extension().is_some_and(|extension| extension == "sock")
        || (path.exists() && !path.is_file() && !path.is_dir())
}

/// Returns whether a path is an empty directory, or is missing and not named like a file.
fn is_fresh_directory(path: &Path) -> bool {
    let is_marker =
        |entry: fs::DirEntry| [".gitignore", ".gitkeep", ".keep"].iter().any(|name| entry.file_name() == *name);
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().all(is_marker),
        Err(error) => error.kind() == std::io::ErrorKind::NotFound && path.extension().is_none(),
    }
}
