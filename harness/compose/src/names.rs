//! Names the roles, and keeps the host names by which the services find each other.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::keys::{entries, items, take, take_equal, text, texts};
use crate::role::Role;

/// Leaves room for suffixes within the 63 characters of a DNS label.
const NAME_LENGTH_MAX: usize = 50;

pub(crate) fn convert(project: &str, config: &mut Value, roles: &mut [Role]) {
    name_roles(roles);

    let mut networks = Vec::new();
    for (_, network) in entries(config, "networks") {
        networks.extend(take(network, "/name", text));
        take_equal(network, "/driver", "bridge");
    }
    report_separate_networks(roles);

    let all_text: String = roles.iter().map(|role| role.keys.to_string()).collect();
    let mut links = take_links(roles);
    for role in roles {
        let mut names = take_names(role);
        names.extend(links.remove(&role.service).into_iter().flatten().map(|alias| ("links", alias)));

        // Compose names the containers itself, unless the service does.
        let container = format!("{project}-{}", role.service).to_ascii_lowercase();
        if names.iter().all(|(key, _)| *key != "container_name") && is_host_name(&format!("{container}-{}", role.nodes))
        {
            role.hostnames.insert(format!("{container}-{{replica}}"));
        }

        // Docker also resolves these names. They are rarely used, so only mentioned ones are kept.
        let implicit = networks.iter().map(|network| format!("{}.{network}", role.service));
        names.extend(implicit.filter(|name| all_text.contains(name)).map(|name| ("name", name)));

        for (key, name) in names {
            add_host_name(role, key, name);
        }
    }
}

/// Reduces a name to lowercase letters, digits and inner hyphens.
pub(crate) fn simplify(name: &str) -> String {
    let simple = |letter: char| if letter.is_ascii_alphanumeric() { letter.to_ascii_lowercase() } else { '-' };
    let name: String = name.chars().map(simple).take(NAME_LENGTH_MAX).collect();
    Some(name.trim_matches('-')).filter(|name| !name.is_empty()).unwrap_or("unnamed").to_owned()
}

/// Returns `stem`, followed by a number if that is necessary to make it unique.
pub(crate) fn unused(stem: &str, separator: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let mut name = stem.to_owned();
    let mut number = 1;
    while is_taken(&name) {
        number += 1;
        name = format!("{stem}{separator}{number}");
    }
    name
}

fn name_roles(roles: &mut [Role]) {
    // A service with a valid name keeps it, even if another name simplifies to the same text.
    let mut taken: BTreeSet<String> = roles.iter().map(|role| role.service.clone()).collect();
    for role in roles {
        let mut name = simplify(&role.service);
        if is_sandbox_host(&name) || matches!(name.as_str(), "any" | "leader") || is_number(&name) {
            name.push_str("-service");
        }
        role.name = unused(&name, "", |name| name != role.service && taken.contains(name));
        taken.insert(role.name.clone());
    }
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn is_sandbox_host(name: &str) -> bool {
    matches!(name, "clients" | "localhost") || name.strip_prefix('n').is_some_and(is_number)
}

/// Membership of a network has no value that could remain, so it is reported here.
fn report_separate_networks(roles: &mut [Role]) {
    let networks = |role: &Role| Some(role.keys["networks"].as_object()?.keys().cloned().collect::<BTreeSet<_>>());
    let all: Vec<_> = roles.iter().filter_map(networks).collect();
    for role in roles {
        if networks(role).is_some_and(|own| all.iter().any(|other| own.is_disjoint(other))) {
            role.omit("networks", "services in separate networks can now reach each other");
        }
    }
}

/// Returns the aliases that links give to each service. An alias is visible to all nodes, so it
/// remains unconsumed if it has several meanings.
fn take_links(roles: &mut [Role]) -> BTreeMap<String, Vec<String>> {
    let parse = |link: &Value| {
        let link = link.as_str()?;
        let (service, alias) = link.split_once(':').unwrap_or((link, link));
        Some((service.to_owned(), alias.to_owned()))
    };
    let mut aliases: BTreeMap<_, _> = roles.iter().map(|role| (role.service.clone(), Vec::new())).collect();
    let links = roles.iter().filter_map(|role| role.keys["links"].as_array()).flatten().filter_map(parse);
    let meanings: Vec<_> = links.chain(aliases.keys().map(|service| (service.clone(), service.clone()))).collect();

    for link in roles.iter_mut().flat_map(|role| items(&mut role.keys, "links")) {
        take(link, "", |link| {
            let (service, alias) = parse(link)?;
            let is_unique = meanings.iter().all(|(other, name)| *name != alias || *other == service);
            if !is_unique {
                return None;
            }
            aliases.get_mut(&service)?.push(alias);
            Some(())
        });
    }
    aliases
}

/// Returns the names that a service gives itself, each with its key.
fn take_names(role: &mut Role) -> Vec<(&'static str, String)> {
    let mut names = Vec::new();
    names.extend(take(&mut role.keys, "/hostname", text).map(|name| ("hostname", name)));
    names.push(("name", role.service.clone()));
    names.extend(take(&mut role.keys, "/container_name", text).map(|name| ("container_name", name)));
    for (_, network) in entries(&mut role.keys, "networks") {
        names.extend(take(network, "/aliases", texts).into_iter().flatten().map(|name| ("networks.aliases", name)));
    }
    names
}

fn is_host_name(name: &str) -> bool {
    name.split('.').all(|label| {
        (1..64).contains(&label.len())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    })
}

fn add_host_name(role: &mut Role, key: &str, name: String) {
    let lowercase = name.to_ascii_lowercase();
    if is_sandbox_host(&lowercase) || !is_host_name(&name) {
        role.omit(format!("{key}[{name}]"), format!("the host name is reserved or invalid; use `{}`", role.name));
    } else if key == "hostname" && role.nodes == 1 {
        role.hostname = Some(name);
    } else {
        if key == "hostname" {
            role.omit(key, "the name resolves, but each replica has its own host name");
        }
        if lowercase != role.name && role.hostname.as_ref().is_none_or(|own| !own.eq_ignore_ascii_case(&name)) {
            role.hostnames.insert(lowercase);
        }
    }
}
