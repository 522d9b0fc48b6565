//! Converts the keys that concern only one service: its process, restart policy and readiness.

use serde_json::Value;

use crate::keys::{entries, items, take, take_equal, text, texts};
use crate::role::Role;

pub(crate) fn convert(role: &mut Role) {
    convert_process(role);
    convert_restart(role);

    // A job has no readiness, so its health check and its ports are reported.
    if !role.job {
        convert_readiness(role);
    }

    let commands = [&mut role.entrypoint, &mut role.command, &mut role.health_check];
    for text in commands.into_iter().flatten().flatten().chain(role.environment.values_mut()) {
        *text = escape_placeholders(text, "{brace}");
    }
}

/// Writes the placeholder `brace` for each `{` that a subject would read as the start of a placeholder.
pub(crate) fn escape_placeholders(text: &str, brace: &str) -> String {
    let is_in_name = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit() || "_-.".contains(letter);
    let mut parts = text.split('{');
    let mut escaped = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let has_name = part.split_once('}').is_some_and(|(name, _)| !name.is_empty() && name.chars().all(is_in_name));
        let start = if has_name && !escaped.ends_with('$') { brace } else { "{" };
        escaped.extend([start, part]);
    }
    escaped
}

fn convert_process(role: &mut Role) {
    let keys = &mut role.keys;
    role.entrypoint = take(keys, "/entrypoint", texts);
    role.command = take(keys, "/command", texts);
    role.working_dir = take(keys, "/working_dir", text);
    role.user = take(keys, "/user", text);
    // A terminal keeps the input open too.
    role.stdin_open = take_equal(keys, "/stdin_open", true) || keys["tty"] == true;
    // Every node has an init process.
    take_equal(keys, "/init", true);
    role.stop_signal =
        take(keys, "/stop_signal", |signal| match signal.as_str()?.to_ascii_uppercase().trim_start_matches("SIG") {
            "INT" | "2" => Some("SIGINT"),
            "QUIT" | "3" => Some("SIGQUIT"),
            "TERM" | "15" => Some("SIGTERM"),
            _ => None,
        });

    for (name, value) in entries(keys, "environment") {
        if value.is_null() {
            role.omitted.insert(format!("environment.{name}"), "not set during the import".to_owned());
        }
        role.environment.extend(take(value, "", text).map(|value| (name.clone(), value)));
    }
}

fn convert_restart(role: &mut Role) {
    let read = |policy: &Value| match policy.as_str()?.split(':').next()? {
        "no" | "none" => Some("no"),
        "on-failure" => Some("on-failure"),
        "always" | "unless-stopped" | "any" if !role.job => Some("always"),
        _ => None,
    };

    let keys = &mut role.keys;
    let has_limit = keys["restart"].as_str().is_some_and(|policy| policy.contains(':') && !policy.ends_with(":0"));
    let restart = take(keys, "/restart", read);
    // `deploy.restart_policy` takes precedence, and its default condition is `any`.
    let policy = match keys.pointer_mut("/deploy/restart_policy") {
        Some(policy) if policy["condition"].is_null() => read(&"any".into()),
        Some(policy) => take(policy, "/condition", read),
        None => restart,
    };

    role.restart = policy.filter(|policy| *policy != "no");
    if has_limit {
        role.omit("restart", "the policy applies, but not its maximum number of attempts");
    }
}

fn convert_readiness(role: &mut Role) {
    let keys = &mut role.keys;
    let is_disabled = take_equal(keys, "/healthcheck/disable", true);
    let test = take(keys, "/healthcheck/test", |test| {
        let test = texts(test)?;
        let (kind, words) = test.split_first()?;
        match kind.as_str() {
            "NONE" => Some(Vec::new()),
            "CMD" => Some(words.to_vec()),
            "CMD-SHELL" => Some([&["/bin/sh".to_owned(), "-c".to_owned()], words].concat()),
            _ => None,
        }
    });
    role.health_check = test.filter(|command| !is_disabled && !command.is_empty());

    role.clients = items(keys, "ports").next().is_some();
    let ports = take_tcp_ports(keys);
    if role.health_check.is_none() {
        role.ready_port = ports.first().copied();
        let note = match ports.as_slice() {
            [] => Some("no health check or TCP port, so recovery is not verified; add `health_check` or `ready`"),
            [first, rest @ ..] if rest.iter().all(|port| port == first) => None,
            _ => Some("`ready` checks the first of several ports; change it if the service does not listen there"),
        };
        role.notes.extend(note.map(str::to_owned));
    }

    let has_own_command = role.command.is_some() || role.entrypoint.is_some();
    let may_be_job = !role.depends_on.is_empty() || (has_own_command && role.health_check.is_none());
    if may_be_job && !role.stdin_open && ports.is_empty() && role.restart != Some("always") {
        role.notes.push("if the service is meant to run once and exit, add `job: true`".to_owned());
    }
}

/// Consumes the container's ports, which are all reachable in the sandbox. The host's ports remain.
fn take_tcp_ports(keys: &mut Value) -> Vec<u16> {
    let mut ports = Vec::new();
    for port in items(keys, "ports") {
        take_equal(port, "/mode", "ingress");
        let is_tcp = take(port, "/protocol", text).is_none_or(|protocol| protocol == "tcp");
        let target = take(port, "/target", |target| u16::try_from(target.as_u64()?).ok());
        if is_tcp {
            ports.extend(target);
        }
    }
    for entry in take(keys, "/expose", texts).unwrap_or_default() {
        let (range, protocol) = entry.split_once('/').unwrap_or((&entry, "tcp"));
        if protocol == "tcp" {
            ports.extend(range.split('-').filter_map(|port| port.parse::<u16>().ok()));
        }
    }
    ports
}
