//! Runs `docker compose config`, which needs no container engine.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::Error;

const TOOLS: [(&str, &[&str]); 2] = [("docker", &["compose"]), ("docker-compose", &[])];
const INSTALL: &str = "install Docker Compose 2 or later (https://docs.docker.com/compose/install/); \
                       the import needs no Docker engine";

/// A project in Compose's canonical form.
pub(crate) struct Normalized {
    pub(crate) config: Value,
    /// The merged files before interpolation.
    pub(crate) written: Value,
    /// The names of all services, including those of inactive profiles.
    pub(crate) services: Vec<String>,
    pub(crate) warnings: Vec<String>,
}

pub(crate) fn run(files: &[PathBuf], profiles: &[String]) -> Result<Normalized, Error> {
    for file in files {
        let reason = match fs::metadata(file) {
            Ok(metadata) if metadata.is_file() => continue,
            // Compose runs several times, so a pipe would not work.
            Ok(_) => "it is not a regular file".to_owned(),
            Err(error) => error.to_string(),
        };
        return Err(Error::new(format!("cannot read {}: {reason}", file.display()), "give the path of a Compose file"));
    }

    let (program, prefix) =
        TOOLS.into_iter().find(|(program, prefix)| is_usable(program, prefix)).ok_or_else(|| {
            Error::new("found neither `docker compose` nor `docker-compose` in version 2 or later", INSTALL)
        })?;
    let config = |profiles: &[String], options: &[&str]| {
        let mut command = Command::new(program);
        command.args(prefix);
        for file in files {
            command.arg("--file").arg(file);
        }
        output(command.args(profiles.iter().map(|name| format!("--profile={name}"))).arg("config").args(options))
    };

    let (json, log) = config(profiles, &["--format", "json"])?;
    if !profiles.is_empty() {
        check_profiles(profiles, &config(profiles, &["--profiles"])?.0)?;
    }

    let mut warnings: Vec<String> = messages(&log).iter().map(|message| format!("Compose: {message}")).collect();
    warnings.extend(unread_override(files));
    // A service of an inactive profile may be invalid, which must not prevent the import.
    let services = match config(&["*".to_owned()], &["--services"]) {
        Ok((names, _)) => names.lines().map(str::to_owned).collect(),
        Err(_) => {
            warnings.push("the services of inactive profiles are omitted, and Compose cannot list them".to_owned());
            Vec::new()
        }
    };

    let parse = |json: &str| {
        serde_json::from_str::<Value>(json)
            .map_err(|error| Error::new(format!("Compose did not print JSON: {error}"), INSTALL))
    };
    let cannot_keep = |problem: String| {
        let help = "upgrade Compose, and use no variables in the paths of `include` and `extends`";
        Error::new(format!("cannot keep the references to variables: {problem}"), help)
    };
    let written = config(profiles, &["--format", "json", "--no-interpolate"]);
    let written = parse(&written.map_err(|error| cannot_keep(error.problem))?.0)?;
    // Compose doubles every `$`, so that its output is again a valid input.
    let config = parse(&json.replace("$$", "$"))?;

    let mut active = config["services"].as_object().into_iter().flat_map(|services| services.keys());
    if let Some(name) = active.find(|name| written["services"][name].is_null()) {
        return Err(cannot_keep(format!("without interpolation, Compose omits the service `{name}`")));
    }
    Ok(Normalized { config, written, services, warnings })
}

/// Returns whether a tool is installed. Version 1 cannot print JSON.
fn is_usable(program: &str, prefix: &[&str]) -> bool {
    output(Command::new(program).args(prefix).args(["version", "--short"]))
        .is_ok_and(|(version, _)| !version.starts_with("1."))
}

/// Returns the standard output and the standard error of a command that succeeds.
fn output(command: &mut Command) -> Result<(String, String), Error> {
    let output = command.stdin(Stdio::null()).output();
    let output = output.map_err(|error| Error::new(format!("cannot start Compose: {error}"), INSTALL))?;
    let [stdout, stderr] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes).into_owned());
    if !output.status.success() {
        return Err(Error::new(
            format!("Compose rejected the project ({}):\n  {}", output.status, messages(&stderr).join("\n  ")),
            "correct the file, or set the variables that it needs",
        ));
    }
    Ok((stdout, stderr))
}

/// Returns the distinct messages of Compose's log, without their times and levels.
fn messages(log: &str) -> Vec<String> {
    let mut messages = Vec::new();
    for line in log.lines().filter(|line| !line.trim().is_empty()) {
        let message = line.split_once(" msg=").and_then(|(_, quoted)| serde_json::from_str(quoted).ok());
        let message = message.unwrap_or_else(|| line.to_owned());
        if !messages.contains(&message) {
            messages.push(message);
        }
    }
    messages
}

/// Rejects a misspelled profile, which Compose would ignore.
fn check_profiles(requested: &[String], known: &str) -> Result<(), Error> {
    let known: Vec<&str> = known.split_whitespace().collect();
    let Some(name) = requested.iter().find(|name| *name != "*" && !known.contains(&name.as_str())) else {
        return Ok(());
    };
    let help = match known.is_empty() {
        true => "remove `--profile`".to_owned(),
        false => format!("the profiles are {}", known.join(", ")),
    };
    Err(Error::new(format!("no service has the profile `{name}`"), help))
}

/// Warns about an override file that a plain `docker compose up` would read.
fn unread_override(files: &[PathBuf]) -> Option<String> {
    let [file] = files else { return None };
    let candidates = ["override.yaml", "override.yml"].map(|extension| file.with_extension(extension));
    let path = candidates.iter().find(|path| Path::is_file(path))?;
    Some(format!("{} was not read; to apply it, add a second `--from`", path.display()))
}
