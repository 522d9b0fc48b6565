//! Converts volumes, configs and secrets.
//!
//! Data goes into `volumes`, where disk faults affect it, and input from the host goes into `mounts`.
//! A bind mount can be either, so the state of its source decides.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

use hearsay_plan::subject::IN_FILES;
use serde_json::Value;

use crate::keys::{add_remainder, entries, items, take, take_equal, text, texts};
use crate::references::References;
use crate::role::Role;
use crate::sources::{SharedVolume, Source, Uses, inherit_volumes};

/// Returns the names and contents of the files to write for inline configs.
pub(crate) fn convert(
    config: &mut Value,
    roles: &mut [Role],
    references: &mut References,
    directory: &Path,
) -> BTreeMap<String, String> {
    let directory = resolve(directory);
    merge_volumes(config, roles);
    inherit_volumes(roles);
    let uses = Uses::of(roles);
    for role in roles.iter_mut() {
        convert_tmpfs(role);
        convert_entries(role, "volumes", "/target", |role, target, entry| {
            convert_volume(role, target, entry, &uses, &directory)
        });
    }

    let mut files = BTreeMap::new();
    for (key, base) in [("configs", "/"), ("secrets", "/run/secrets/")] {
        let generated = take_generated_files(config, key, references);
        let sources = take_sources(config, key, &directory, &mut files);
        for (name, source) in sources.iter().filter(|(_, source)| key == "secrets" && !files.contains_key(*source)) {
            references.add_file(name, source);
        }

        for role in roles.iter_mut() {
            convert_entries(role, key, "/source", |role, name, entry| {
                let target = take(entry, "/target", text).unwrap_or_else(|| name.to_owned());
                let target = if target.starts_with('/') { target } else { format!("{base}{target}") };
                if let Some(text) = generated.get(name) {
                    role.files.insert(format!("{key}-{name}"), text.clone());
                    role.mounts.insert(target, format!("{IN_FILES}{key}-{name}"));
                    return Ok(());
                }

                let source = sources.get(name).ok_or("save the value in a file, and add the file to `mounts`")?;
                let exists = files.contains_key(source) || resolve(&directory.join(source)).exists();
                // Compose mounts a file read-only, but copies inline content.
                role.read_only.extend((!files.contains_key(source)).then(|| target.clone()));
                add_mount(role, target, source.clone(), exists);
                Ok(())
            });
        }
    }
    files
}

/// Makes the services use one key for the volumes that have the same `name`.
fn merge_volumes(config: &mut Value, roles: &mut [Role]) {
    let mut first_keys = BTreeMap::new();
    for (key, volume) in entries(config, "volumes") {
        take_equal(volume, "/driver", "local");
        let Some(name) = take(volume, "/name", text) else { continue };
        let first = first_keys.entry(name).or_insert_with(|| key.clone());
        for entry in roles.iter_mut().flat_map(|role| items(&mut role.keys, "volumes")) {
            if entry["type"] == "volume" && entry["source"] == *key {
                entry["source"] = first.clone().into();
            }
        }
    }
}

/// Converts each entry of a list. The error of `convert` and the remaining keys are reported under
/// the entry's label.
fn convert_entries(
    role: &mut Role,
    key: &str,
    label_pointer: &str,
    convert: impl Fn(&mut Role, &str, &mut Value) -> Result<(), &'static str>,
) {
    for mut entry in take(&mut role.keys, &format!("/{key}"), |list| list.as_array().cloned()).unwrap_or_default() {
        let label = take(&mut entry, label_pointer, text).unwrap_or_default();
        let path = format!("{key}[{label}]");
        if let Err(explanation) = convert(role, &label, &mut entry) {
            role.omit(&path, explanation);
        }
        add_remainder(&entry, &path, &mut role.omitted);
    }
}

fn convert_tmpfs(role: &mut Role) {
    let read = |value: &Value| texts(value).or_else(|| Some(vec![text(value)?]));
    for entry in take(&mut role.keys, "/tmpfs", read).unwrap_or_default() {
        let (target, options) = entry.split_once(':').unwrap_or((&entry, ""));
        role.tmpfs.insert(target.trim_end_matches('/').to_owned());
        if !options.is_empty() {
            role.omit(format!("tmpfs[{target}]"), "the directory is created, but without its options");
        }
    }
}

fn convert_volume(
    role: &mut Role,
    target: &str,
    entry: &mut Value,
    uses: &Uses,
    directory: &Path,
) -> Result<(), &'static str> {
    let source = Source::take(entry);
    let is_read_only = take_equal(entry, "/read_only", true);
    let target = target.trim_end_matches('/').to_owned();
    if !target.starts_with('/') {
        return Err("the target must be an absolute path below /");
    }

    let source = source?;
    role.read_only.extend(is_read_only.then(|| target.clone()));
    if uses.is_inside_mount_of_other(&source, role) {
        role.notes.push(format!("the services that mount a parent directory do not see the files in {target}"));
    }
    match &source {
        Source::Memory => drop(role.tmpfs.insert(target)),
        Source::Anonymous | Source::Volume(_) => {
            role.no_copy.extend(take_equal(entry, "/volume/nocopy", true).then(|| target.clone()));
            match source {
                Source::Anonymous => drop(role.volumes.insert(target)),
                _ => add_volume(role, target, uses.shared_volume(&source)),
            }
        }
        Source::FreshDirectory(_) if uses.is_written(&source) => {
            // Unlike a volume, a bind mount hides the image's files.
            role.no_copy.insert(target.clone());
            role.notes.push(format!("{target} became a volume, because its host directory is missing or empty"));
            add_volume(role, target, uses.shared_volume(&source));
        }
        Source::FreshDirectory(path) | Source::HostFiles(path) => {
            if !is_read_only && path.is_dir() {
                role.notes.push(format!("disk faults do not affect {target}; if it holds data, move it to `volumes`"));
            }
            role.shared_mounts.extend((uses.is_shared(&source) && uses.is_written(&source)).then(|| target.clone()));
            add_mount(role, target, relative(path, directory), path.exists());
        }
    }
    Ok(())
}

fn add_volume(role: &mut Role, target: String, shared: Option<SharedVolume>) {
    let writes = !role.read_only.contains(&target);
    role.keeps_data |= writes && shared.as_ref().is_none_or(|shared| !shared.has_several_nodes);

    let Some(shared) = shared else {
        role.volumes.insert(target);
        return;
    };
    if writes && shared.has_several_nodes {
        role.notes.push(format!("disk faults do not affect {target}, because several nodes share it"));
    }
    role.shared_volumes.insert(target, shared.name);
}

fn add_mount(role: &mut Role, target: String, source: String, exists: bool) {
    if !exists {
        role.notes.push(format!("{source} in `mounts` does not exist; create it before a run"));
    }
    role.mounts.insert(target, source);
}

/// Returns the text for `files` of each config or secret whose content depends on variables.
fn take_generated_files(config: &mut Value, key: &str, references: &mut References) -> BTreeMap<String, String> {
    let mut generated = BTreeMap::new();
    for (name, definition) in entries(config, key) {
        if let Some(template) = references.generated_file(key, name, definition) {
            take(definition, "/environment", text);
            take(definition, "/content", text);
            generated.insert(name.clone(), template);
        }
    }
    generated
}

/// Returns the file for each config or secret that has one, and adds inline contents to `files`.
fn take_sources(
    config: &mut Value,
    key: &str,
    directory: &Path,
    files: &mut BTreeMap<String, String>,
) -> BTreeMap<String, String> {
    let mut sources = BTreeMap::new();
    for (name, definition) in entries(config, key) {
        take(definition, "/name", text);
        if let Some(path) = take(definition, "/file", text) {
            sources.insert(name.clone(), relative(Path::new(&path), directory));
        } else if !name.contains(['/', '\\'])
            && let Some(content) = take(definition, "/content", text)
        {
            sources.insert(name.clone(), format!("{key}-{name}"));
            files.insert(format!("{key}-{name}"), content);
        }
    }
    sources
}

/// Returns an absolute path without links or `..`, even if the path does not exist.
pub(crate) fn resolve(path: &Path) -> PathBuf {
    let mut resolved = PathBuf::new();
    for component in std::path::absolute(path).as_deref().unwrap_or(path).components() {
        if component == Component::ParentDir {
            resolved.pop();
        } else {
            resolved.push(component);
            resolved = resolved.canonicalize().unwrap_or(resolved);
        }
    }
    resolved
}

/// Returns a path relative to a resolved directory, unless they have only the root in common.
pub(crate) fn relative(path: &Path, directory: &Path) -> String {
    let mut ancestors = directory.ancestors().filter(|ancestor| ancestor.parent().is_some()).enumerate();
    match ancestors.find_map(|(levels, ancestor)| Some((levels, path.strip_prefix(ancestor).ok()?))) {
        Some((0, rest)) => format!("./{}", rest.display()),
        Some((levels, rest)) => format!("{}{}", "../".repeat(levels), rest.display()),
        None => path.display().to_string(),
    }
}
