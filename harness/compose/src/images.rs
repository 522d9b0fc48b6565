//! Gives each distinct image a parameter, so that a run can substitute a local build.

use std::collections::{BTreeMap, BTreeSet};

use crate::keys::{take, take_equal, text};
use crate::names::{simplify, unused};
use crate::role::Role;

/// Returns the image for each parameter.
pub(crate) fn convert(project: &str, roles: &mut [Role]) -> BTreeMap<String, String> {
    let mut images = Vec::new();
    let mut local = BTreeSet::new();
    for role in roles.iter_mut() {
        // The default is the name that `docker compose build` gives the image.
        let image = take(&mut role.keys, "/image", text)
            .unwrap_or_else(|| format!("{project}-{}", role.service.to_ascii_lowercase()));
        let image = with_one_version(&image);
        if take_equal(&mut role.keys, "/pull_policy", "never") || !role.keys["build"].is_null() {
            local.insert(image.clone());
        }
        images.push(image);
    }

    let mut parameters = BTreeMap::new();
    for (role, image) in roles.iter_mut().zip(&images) {
        let reference = if local.contains(image) { format!("docker-daemon:{image}") } else { image.clone() };
        let stem = simplify(repository(image).rsplit('/').next().unwrap_or(image)).replace('-', "_");
        let is_taken = |name: &str| parameters.get(name).is_some_and(|other| *other != reference);
        role.image_parameter = unused(&format!("image_{stem}"), "_", is_taken);
        parameters.insert(role.image_parameter.clone(), reference);
    }
    parameters
}

/// Returns an image's name without its tag and digest.
fn repository(image: &str) -> &str {
    let name = image.split_once('@').map_or(image, |(name, _)| name);
    name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(name, |(repository, _)| repository)
}

/// Returns an image's name with either a digest or a tag, as `skopeo` requires.
fn with_one_version(image: &str) -> String {
    match image.split_once('@') {
        Some((_, digest)) => format!("{}@{digest}", repository(image)),
        None if repository(image) == image => format!("{image}:latest"),
        None => image.to_owned(),
    }
}
