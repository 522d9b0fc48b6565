//! Validates the keys with which a subject runs from a container image.

use std::path::{Component, Path};

use super::secrets::placeholder::PLACEHOLDER_PREFIX;
use super::{Role, Subject};

/// The first word of a command on the clients' network that runs a program of the node's image.
pub const IN_IMAGE: &str = "{in_image}";
/// The start of a source in `mounts` that names an entry of `files`.
pub const IN_FILES: &str = "{files}/";
/// The keys whose commands may begin with [`IN_IMAGE`].
const HELPER_KEYS: [&str; 6] = ["setup", "listening", "ready", "leader", "leave", "faults"];

/// Returns whether a text has a placeholder that is still unfilled when the nodes start.
fn has_placeholder(text: &str) -> bool {
    text.replace("{password}", "").replace(&format!("{{{PLACEHOLDER_PREFIX}"), "").contains('{')
}

/// Returns whether a path is absolute and leads straight to something below the root.
fn is_mount_point(path: &str) -> bool {
    let mut names = Path::new(path).components().skip(1).peekable();
    let is_plain = names.peek().is_some() && names.all(|name| matches!(name, Component::Normal(_)));
    path.starts_with('/') && is_plain && !has_placeholder(path)
}

/// Returns whether a text is `NAME` or `NAME/SUBDIRECTORY`.
fn is_volume_name(text: &str) -> bool {
    !has_placeholder(text) && text.split('/').all(|name| !matches!(name, "" | "." | ".."))
}

/// Returns the paths in the image at which a role mounts something, each after its key.
fn mount_points(role: &Role) -> Vec<(&'static str, &String)> {
    let mut paths = Vec::from_iter(role.volumes.iter().flatten().map(|path| ("volumes", path)));
    paths.extend(role.mounts.keys().map(|path| ("mounts", path)));
    paths.extend(role.shared_volumes.keys().map(|path| ("shared_volumes", path)));
    paths.extend(role.tmpfs.iter().map(|path| ("tmpfs", path)));
    paths
}

impl Subject {
    /// Returns whether more than one node uses a value of `shared_volumes`, or another part of that volume.
    pub fn is_shared_between_nodes(&self, volume: &str) -> bool {
        let is_same = |other: &String| other.split('/').next() == volume.split('/').next();
        let users = self.roles.iter().filter(|(_, role)| role.shared_volumes.values().any(is_same));
        users.map(|(_, role)| usize::from(role.nodes)).sum::<usize>() > 1
    }

    /// Returns whether the top level or a role names an image.
    pub(super) fn has_image(&self) -> bool {
        self.image.is_some() || self.roles.iter().any(|(_, role)| role.image.is_some())
    }

    /// Returns the problems with the image of a subject that has no roles. `setup` runs only with the
    /// settings of the first node, which `is_first` indicates.
    pub(super) fn image_problems(&self, is_first: bool) -> Vec<String> {
        let mut problems = Vec::new();
        let upgrade = self.upgrade.as_ref().and_then(|upgrade| upgrade.image.as_ref());
        let is_invalid = |image: &&String| image.is_empty() || has_placeholder(image);
        problems.extend(self.image.iter().chain(upgrade).filter(is_invalid).map(|image| {
            format!(
                "invalid image {image:?}\nhelp: name an image, such as redis:7.2 or \
                 oci-archive:redis.tar; it may contain parameters, but no other placeholders"
            )
        }));

        if let Some(path) = self.data_mount.as_ref().filter(|path| !is_mount_point(path)) {
            problems.push(format!("invalid `data_mount` {path:?}\nhelp: give an absolute path, such as /var/lib/db"));
        }

        for (key, command) in self.clone().texts().commands {
            let may_use_image = HELPER_KEYS.contains(&key) && command.len() > 1;
            let is_first_word = |(position, word): (usize, &String)| position == 0 && word == IN_IMAGE;
            match command.iter().enumerate().rfind(|(_, word)| word.contains(IN_IMAGE)) {
                Some(found) if !may_use_image || !is_first_word(found) => problems.push(format!(
                    "`{IN_IMAGE}` is misplaced in `{key}`\nhelp: put it before the program of a command in {}",
                    HELPER_KEYS.map(|key| format!("`{key}`")).join(", ")
                )),
                Some(_) if self.image.is_none() && (is_first || key != "setup") => {
                    problems.push(format!("`{IN_IMAGE}` in `{key}` needs an image\nhelp: add `image`, or remove it"));
                }
                _ => {}
            }
        }

        problems
    }

    /// Returns the problems with the keys that only a role with an image has.
    pub(super) fn container_problems(&self, name: &str, role: &Role) -> Vec<String> {
        let mut problems = Vec::new();
        let mut add = |problem: String, help: &str| problems.push(format!("the role `{name}` {problem}\nhelp: {help}"));

        let start = role.start.as_ref().map(|_| "start");
        let keys = [
            ("entrypoint", role.entrypoint.is_some(), start),
            ("command", role.command.is_some(), start),
            ("volumes", role.volumes.is_some(), role.data_mount.as_ref().map(|_| "data_mount")),
            ("mounts", !role.mounts.is_empty(), None),
            ("shared_volumes", !role.shared_volumes.is_empty(), None),
            ("tmpfs", !role.tmpfs.is_empty(), None),
            ("stdin_open", role.stdin_open, None),
            ("working_dir", role.working_dir.is_some(), None),
            ("user", role.user.is_some(), (role.not_root == Some(true)).then_some("not_root")),
        ];
        for (key, _, conflict) in keys.into_iter().filter(|(_, is_set, _)| *is_set) {
            if role.image.is_none() && self.image.is_none() {
                add(format!("has `{key}`, which needs an image"), &format!("add `image`, or remove `{key}`"));
            } else if let Some(other) = conflict {
                add(format!("has both `{key}` and `{other}`"), "remove one of them");
            }
        }

        let paths = mount_points(role);
        let directory = role.working_dir.iter().filter(|path| *path != "/").map(|path| ("working_dir", path));
        for (key, path) in paths.iter().copied().chain(directory).filter(|(_, path)| !is_mount_point(path)) {
            add(format!("has the invalid path {path:?} in `{key}`"), "give an absolute path in the image");
        }
        let first_key =
            |path: &str| paths.iter().find(|(_, other)| Path::new(other) == Path::new(path)).map(|(key, _)| *key);
        for (key, path) in &paths {
            if let Some(first) = first_key(path).filter(|first| first != key) {
                add(format!("has {path} in both `{first}` and `{key}`"), "remove one of them");
            }
        }
        for path in role.read_only.iter().filter(|path| first_key(path).is_none()) {
            add(
                format!("has {path} in `read_only`, but mounts nothing there"),
                "name a path in `volumes`, `mounts`, `shared_volumes` or `tmpfs`",
            );
        }
        for path in role.no_copy.iter().filter(|path| !matches!(first_key(path), Some("volumes" | "shared_volumes"))) {
            add(
                format!("has {path} in `no_copy`, but no volume there"),
                "name a path in `volumes` or `shared_volumes`",
            );
        }
        for path in role.shared_mounts.iter().filter(|path| !role.mounts.contains_key(*path)) {
            add(format!("has {path} in `shared_mounts`, but not in `mounts`"), "add it to `mounts`, or remove it");
        }
        for name in role.shared_volumes.values().filter(|name| !is_volume_name(name)) {
            add(
                format!("has the invalid volume {name:?} in `shared_volumes`"),
                "give a name, such as `uploads`; use `mounts` and `shared_mounts` for the host's files",
            );
        }

        let texts = role.mounts.values().map(|path| ("mounts", path)).chain(role.user.iter().map(|it| ("user", it)));
        for (key, text) in texts.filter(|(_, text)| text.is_empty() || has_placeholder(text)) {
            if let Some(file) = text.strip_prefix(IN_FILES).filter(|_| key == "mounts") {
                if !role.files.contains_key(file) && !self.files.contains_key(file) {
                    add(format!("mounts {text:?}, which is not in `files`"), "add it to `files`, or correct the name");
                }
                continue;
            }
            add(
                format!("has the invalid value {text:?} in `{key}`"),
                "give a value whose only placeholders are parameters",
            );
        }
        let commands = [&role.entrypoint, &role.command, &role.health_check];
        if commands.into_iter().flatten().flatten().any(|word| word.contains(IN_IMAGE)) {
            add(format!("has `{IN_IMAGE}` in a command that already runs on the node"), "remove it");
        }
        problems
    }

    /// Returns the problem with a `data_mount` that no image uses.
    pub(super) fn data_mount_problem(&self) -> Option<String> {
        let nodes = self.for_each_role();
        let has_image = |node: &Subject| node.image.is_some() || node.upgrade.iter().any(|new| new.image.is_some());
        let mut with_mount = nodes.iter().filter(|node| node.data_mount.is_some()).peekable();
        (with_mount.peek().is_some() && !with_mount.any(|node| has_image(node)))
            .then(|| "`data_mount` has no effect without `image`\nhelp: use `{data}` in `start` instead".to_owned())
    }
}
