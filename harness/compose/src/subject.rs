//! Renders the subject file, and repeats its comments as warnings for the terminal.

use std::collections::BTreeMap;

use crate::keys::Omitted;
use crate::project::Project;
use crate::role::Role;
use crate::yaml::{Block, scalar};

const HEADER: &str = "# Converted from a Compose project. See docs/reference/subject-keys.md for all keys.\n";
const IMAGES: &str = "
# Hearsay does not build images. For a local build, use `docker-daemon:NAME:TAG`,
# `docker-archive:FILE` or `oci-archive:FILE`, here or with `--set PARAMETER=IMAGE`.
";
const SECRETS: &str = "
# Each run reads these values again, and keeps them out of its plan and its output.
# To see an ordinary setting in the logs, add its name to `not_secret`.
";

pub(crate) fn render(project: &Project) -> String {
    let mut text = HEADER.to_owned();
    let mut top = Block { text: &mut text, indent: 0 };
    top.line(&format!("subject: {}", scalar(&project.name)));
    comment_on_omitted(&project.omitted, &mut top);
    top.text.push_str(IMAGES);
    top.map("parameters", &project.images);
    if project.dotenv.is_some() || !project.secret_sources.is_empty() {
        top.text.push_str(SECRETS);
        top.optional("dotenv", project.dotenv.as_deref());
    }
    if !project.secret_sources.is_empty() {
        top.line("secret_sources:");
        for (name, source) in &project.secret_sources {
            top.line(&format!("  {}: {source}", scalar(name)));
        }
    }

    text.push_str("\nroles:");
    for role in &project.roles {
        text.extend(["\n  ", &scalar(&role.name), ":\n"]);
        render_role(role, &mut Block { text: &mut text, indent: 4 });
    }
    text
}

fn render_role(role: &Role, block: &mut Block<'_>) {
    block.line(&format!("image: \"{{{}}}\"", role.image_parameter));
    if role.nodes != 1 {
        block.line(&format!("nodes: {}", role.nodes));
    }
    if role.job {
        block.line("job: true");
    } else if !role.clients {
        block.line("clients: false  # the service publishes no port");
    }

    block.optional("hostname", role.hostname.as_deref());
    block.set("hostnames", &role.hostnames);
    block.map("depends_on", &role.depends_on);
    block.optional("restart", role.restart);

    if let Some(words) = &role.entrypoint {
        block.list("entrypoint", words);
    }
    if let Some(words) = &role.command {
        block.list("command", words);
    }
    block.optional("working_dir", role.working_dir.as_deref());
    block.optional("user", role.user.as_deref());
    block.optional("stop_signal", role.stop_signal);
    if role.stdin_open {
        block.line("stdin_open: true");
    }
    block.map("environment", &role.environment);
    if !role.env_files.is_empty() {
        block.line(&format!("env_files: [{}]", role.env_files.join(", ")));
    }
    block.map("files", &role.files);

    // Even an empty list puts the volumes that the image declares on the node's disk.
    block.list("volumes", &role.volumes);
    block.map("shared_volumes", &role.shared_volumes);
    block.set("no_copy", &role.no_copy);
    block.map("mounts", &role.mounts);
    block.set("shared_mounts", &role.shared_mounts);
    block.set("tmpfs", &role.tmpfs);
    block.set("read_only", &role.read_only);

    if let Some(words) = &role.health_check {
        block.list("health_check", words);
    }
    if let Some(port) = role.ready_port {
        block.line(&format!("ready: {{tcp: \"{{address}}:{port}\"}}"));
    }

    comment_on_omitted(&role.omitted, block);
    for note in &role.notes {
        block.comment(&format!("Review: {note}"));
    }
}

fn comment_on_omitted(omitted: &Omitted, block: &mut Block<'_>) {
    for line in &describe(omitted) {
        block.comment(&format!("Not carried over: {line}"));
    }
}

/// Returns one line for each group of keys that have the same explanation.
fn describe(omitted: &Omitted) -> Vec<String> {
    let groups = group(omitted.iter().map(|(key, explanation)| (explanation.clone(), key.as_str())));
    groups
        .map(|(explanation, keys)| if explanation.is_empty() { keys } else { format!("{keys} ({explanation})") })
        .collect()
}

/// Joins the names that have the same text.
fn group<'a>(pairs: impl Iterator<Item = (String, &'a str)>) -> impl Iterator<Item = (String, String)> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (text, name) in pairs {
        groups.entry(text).or_default().push(name);
    }
    groups.into_iter().map(|(text, names)| (text, names.join(", ")))
}

pub(crate) fn warnings(project: &Project) -> Vec<String> {
    let by_service = |lines: fn(&Role) -> Vec<String>| {
        let roles = project.roles.iter();
        let pairs = roles.flat_map(|role| lines(role).into_iter().map(|line| (line, role.service.as_str())));
        group(pairs).map(|(line, services)| format!("{services}: {line}")).collect::<Vec<_>>()
    };
    let omitted = [describe(&project.omitted), by_service(|role| describe(&role.omitted))].concat();

    [("these keys were not carried over", omitted), ("review these services", by_service(|role| role.notes.clone()))]
        .into_iter()
        .filter(|(_, lines)| !lines.is_empty())
        .map(|(title, lines)| format!("{title}:\n  {}", lines.join("\n  ")))
        .collect()
}
