//! Selects the services that run, orders the steps of their conversion, and relates them to each
//! other.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde_json::Value;

use crate::keys::{Omitted, add_remainder, entries, take, take_equal, text, texts};
use crate::references::References;
use crate::role::Role;
use crate::{Error, images, names, service, storage};

/// A converted project.
#[derive(Debug)]
pub(crate) struct Project {
    pub(crate) name: String,
    /// The image for each parameter.
    pub(crate) images: BTreeMap<String, String>,
    /// The entries of `secret_sources`, as YAML.
    pub(crate) secret_sources: BTreeMap<String, String>,
    /// The path of the project's `.env` file, if the subject refers to variables.
    pub(crate) dotenv: Option<String>,
    pub(crate) roles: Vec<Role>,
    /// The names and contents of the files for inline configs.
    pub(crate) files: BTreeMap<String, String>,
    /// The keys outside of the roles that were not carried over.
    pub(crate) omitted: Omitted,
}

/// Converts a normalized project. `all_services` includes the services of inactive profiles.
pub(crate) fn convert(
    mut config: Value,
    mut references: References,
    all_services: &[String],
    directory: &Path,
) -> Result<Project, Error> {
    let name = take(&mut config, "/name", text).unwrap_or_default();
    let mut omitted = Omitted::new();
    for service in all_services.iter().filter(|service| config["services"].get(service).is_none()) {
        omitted.insert(format!("services.{service}"), "inactive profile; select it with `--profile`".to_owned());
    }

    let mut roles = select_services(&mut config, &mut omitted);
    if roles.is_empty() {
        return Err(Error::new(
            "the Compose project has no service to run",
            "add a service with an image and at least one replica, or select a profile with `--profile`",
        ));
    }

    names::convert(&name, &mut config, &mut roles);
    convert_dependencies(&mut roles);
    for role in &mut roles {
        service::convert(role);
        references.restore(role, &storage::resolve(directory));
    }
    let images = images::convert(&name, &mut roles);
    let files = storage::convert(&mut config, &mut roles, &mut references, directory);
    if !roles.iter().any(|role| role.clients) {
        for role in &mut roles {
            role.clients = !role.job;
        }
    }

    for role in &mut roles {
        add_remainder(&role.keys, "", &mut role.omitted);
    }
    add_remainder(&config, "", &mut omitted);
    Ok(Project {
        name: names::simplify(&name),
        images,
        secret_sources: references.sources,
        dotenv: None,
        roles,
        files,
        omitted,
    })
}

fn select_services(config: &mut Value, omitted: &mut Omitted) -> Vec<Role> {
    let mut roles = Vec::new();
    for (service, keys) in entries(config, "services") {
        let mut keys = keys.take();
        take(&mut keys, "/profiles", texts);
        take_equal(&mut keys, "/deploy/mode", "replicated");
        // Compose rejects a service in which the two numbers differ.
        let scale = take(&mut keys, "/scale", Value::as_u64);
        let nodes = take(&mut keys, "/deploy/replicas", Value::as_u64).or(scale).unwrap_or(1);

        if nodes == 0 {
            omitted.insert(format!("services.{service}"), "no replicas".to_owned());
        } else if keys["image"].is_null() && keys["build"].is_null() {
            omitted.insert(format!("services.{service}"), "no image".to_owned());
        } else {
            roles.push(Role { service: service.clone(), keys, nodes, ..Role::default() });
        }
    }
    roles
}

/// Converts `depends_on`. A service whose completion another service awaits becomes a job.
fn convert_dependencies(roles: &mut [Role]) {
    let names: BTreeMap<String, String> = roles.iter().map(|role| (role.service.clone(), role.name.clone())).collect();
    let mut jobs = BTreeSet::new();
    for role in roles.iter_mut() {
        for (service, dependency) in entries(&mut role.keys, "depends_on") {
            let Some(name) = names.get(service) else { continue };
            take_equal(dependency, "/required", true);
            let condition = take(dependency, "/condition", |condition| match condition.as_str()? {
                "service_started" => Some("started"),
                "service_healthy" => Some("ready"),
                "service_completed_successfully" => Some("completed"),
                _ => None,
            });
            if condition == Some("completed") {
                jobs.insert(name);
            }
            role.depends_on.extend(condition.map(|condition| (name.clone(), condition.to_owned())));
        }
    }

    for role in roles {
        role.job = jobs.contains(&role.name);
        for (name, condition) in &mut role.depends_on {
            if jobs.contains(name) && condition == "ready" {
                "completed".clone_into(condition);
                role.notes.push(format!("waits until the job `{name}` has completed, because a job is never ready"));
            }
        }
    }
}
