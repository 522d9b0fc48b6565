//! Fetches the container images of a plan, and checks that the programs of its faults exist.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_plan::subject::{Command, IN_IMAGE, Role, RunOn};
use hearsay_plan::{Plan, Subject};
use hearsay_sandbox::image::{self, Image};

use crate::installed::is_installed;
use crate::node_command::main_arguments;
use crate::versions::has_upgrade;

/// The reason why this machine cannot run a subject. The message contains no secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct PrepareError(String);

/// Makes everything available that a plan needs beyond what [`missing`](crate::missing) checks. Call
/// it before entering the sandbox, which has no network. `announce` receives progress messages.
///
/// # Errors
/// Returns a message with a suggested fix if an image cannot be fetched or a program is missing.
pub fn prepare(plan: &Plan, announce: impl Fn(&str)) -> Result<(), PrepareError> {
    let Some(subject) = &plan.subject else { return Ok(()) };
    let subject = subject.filled_in().map_err(|error| PrepareError(error.to_string()))?;
    crate::programs::check_installed(plan, &subject).map_err(PrepareError)?;
    let redact = hearsay_plan::subject::Secret::redact_all;
    let faults: BTreeSet<&str> = plan.faults.iter().filter_map(|planned| planned.fault.custom_name()).collect();

    let mut roles = subject.roles.iter().map(|(_, role)| role);
    let mut images: BTreeMap<String, Image> = BTreeMap::new();
    for original in subject.for_each_role() {
        let role = roles.next();
        let upgraded = if has_upgrade(plan) { original.upgraded() } else { None };
        for mut version in [original.into_owned()].into_iter().chain(upgraded) {
            if let Some(reference) = version.image.as_ref().filter(|reference| !images.contains_key(*reference)) {
                let fetched = image::fetch_for(&subject, reference, |message| announce(&redact(message)));
                images.insert(reference.clone(), fetched.map_err(|error| PrepareError(redact(&error.to_string())))?);
            }

            let image =
                version.image.clone().map(|reference| images[&reference].clone().configured(&mut version, role));
            let image = image.transpose().map_err(|error| PrepareError(redact(&error.to_string())))?;
            check_programs(&version, role, version.image.as_deref().zip(image.as_ref()), &faults)
                .map_err(|message| PrepareError(redact(&message)))?;
        }
    }
    Ok(())
}

/// Checks the programs that start one version of a node, and those of the custom faults `faults`.
fn check_programs(
    subject: &Subject,
    role: Option<&Role>,
    image: Option<(&str, &Image)>,
    faults: &BTreeSet<&str>,
) -> Result<(), String> {
    let start = main_arguments(image.map(|(_, image)| image), subject.start.clone());
    if let Some((reference, _)) = image
        && start.first().is_none_or(|program| program.starts_with('-'))
    {
        return Err(format!(
            "the image `{reference}` has no default command that starts a server\nhelp: name the program in `start`"
        ));
    }

    // Each command comes with the image in which it runs.
    let mut commands: Vec<(&[String], _)> = Vec::new();
    // An earlier command may create the program.
    if subject.prepare.is_empty() && subject.upgrade.iter().all(|upgrade| upgrade.before.is_empty()) {
        commands.extend([&start].into_iter().chain(&subject.beside).map(|command| (command.as_slice(), image)));
        commands.extend(role.and_then(|role| role.health_check.as_deref()).map(|command| (command, image)));
    }
    for (_, fault) in subject.faults.iter().filter(|(name, _)| faults.contains(name.as_str())) {
        let locate = |command: &Command| usize::from(command[0] == IN_IMAGE);
        for command in [&fault.inject].into_iter().chain(&fault.heal) {
            let is_in_image = fault.run_on == RunOn::Node || locate(command) == 1;
            commands.push((&command[locate(command)..], if is_in_image { image } else { None }));
        }
    }

    let search_path = subject.environment.get("PATH").map(String::as_str);
    for (command, image) in commands {
        // A placeholder stands for a directory that does not exist yet.
        let Some(program) = command.first().filter(|program| !program.contains('{')) else { continue };
        match image {
            _ if search_path.is_some_and(|path| path.contains('{')) => {}
            Some((reference, image)) if !image.has_program(program, search_path) => {
                return Err(format!(
                    "the image `{reference}` has no program `{program}`\nhelp: use a program of the image, or an \
                     absolute path inside it"
                ));
            }
            None if search_path.is_none() && !is_installed(subject, program) => {
                let install = if subject.install.is_empty() { "install it" } else { &subject.install };
                let name = &subject.name;
                return Err(format!("{name} needs the program `{program}`, which is not installed\nhelp: {install}"));
            }
            _ => {}
        }
    }
    Ok(())
}
