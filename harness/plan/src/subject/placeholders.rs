//! Fills in the placeholders that are the same for every node, and validates all placeholders.
//!
//! A stored subject keeps its placeholders. Before a run, parameters and secrets are filled in
//! first, then the lists of members. [`Place::fill`] expands the rest for each node.

use hearsay_faults::reading::join;

use super::place::node_named;
use super::secrets::placeholder::LITERAL_BRACE;
use super::{PLACEHOLDERS, Place, SecretError, Subject};

/// The placeholders whose names a parameter cannot have. This list never grows, because existing
/// subjects may use any other name. A parameter hides a newer placeholder, as it is filled in first.
const RESERVED_NAMES: [&str; 14] = [
    "node",
    "number",
    "address",
    "data",
    "files",
    "members",
    "others",
    "addresses",
    "role",
    "scripts",
    "first",
    "password",
    "pid",
    "in_image",
];

impl Subject {
    /// Returns a copy in which the parameters and the secrets are filled in, for starting
    /// processes. The copy must not be stored or printed.
    ///
    /// # Errors
    /// Returns an error if a secret cannot be found or cannot be used.
    pub fn filled_in(&self) -> Result<Subject, SecretError> {
        self.with_parameters_filled_in().with_secrets_filled_in()
    }

    pub(super) fn with_parameters_filled_in(&self) -> Subject {
        let mut subject = self.clone();
        let schema = self.schema.as_ref().map(|path| path.display().to_string()).unwrap_or_default();
        subject.replace_placeholders(|key, name| match self.parameters.get(name) {
            None if name == "schema" && key != "files" => Some(schema.clone()),
            value => value.cloned(),
        });
        subject
    }

    /// Returns whether a new value of a parameter can reach a node that has already been started.
    pub(crate) fn is_configurable(&self, parameter: &str) -> bool {
        const USED_ONCE: [&str; 8] =
            ["client", "http", "statements", "setup", "first_start", "requires", "version", "image"];
        self.placeholders().iter().any(|(key, name)| name == parameter && !USED_ONCE.contains(&key.as_str()))
    }

    /// Returns the images of the subject and of its roles, with their parameters filled in.
    pub(crate) fn images(&self) -> Vec<Option<String>> {
        let filled = self.with_parameters_filled_in();
        let of_roles = filled.roles.iter().map(|(_, role)| role.image.clone());
        of_roles.chain([filled.image.clone()]).collect()
    }

    /// Returns whether a command refers to the directory of Hearsay's own client programs.
    pub fn uses_scripts(&self) -> bool {
        self.placeholders().iter().any(|(key, name)| key != "files" && name == "scripts")
    }

    /// Fills in `{scripts}`, `{addresses}` and the lists of members that [`Place::fill`] does not
    /// know. `place` is that of any node.
    pub fn fill_in_cluster(&mut self, place: &Place<'_>, scripts: &str) {
        let subject = self.clone();
        let list = |name: &str| -> Option<Vec<String>> {
            let (list, role) = name.split_once('.').map_or((name, None), |(list, role)| (list, Some(role)));
            if !subject.is_list(name) {
                return None;
            }
            let role_of = |node| subject.role_of(node).map(|(name, _)| name);
            let members = place.members.iter().filter(|(node, _)| role.is_none() || role_of(*node) == role);
            let template = if list == "addresses" { "{address}" } else { &subject.member };
            Some(members.map(|(node, _)| place.fill_for(*node, template)).collect())
        };
        for (_, command) in self.texts().commands {
            let expand = |argument: &String| {
                let name = argument.strip_prefix('{').and_then(|rest| rest.strip_suffix("...}"));
                name.and_then(list).unwrap_or_else(|| vec![argument.clone()])
            };
            *command = command.iter().flat_map(expand).collect();
        }
        // A job needs its own address, so its `Place` lists more than the members.
        for (_, job) in self.roles.iter_mut().filter(|(_, role)| role.job) {
            job.replace_placeholders(|name| matches!(name, "members" | "others").then(|| place.fill("{members}")));
        }
        self.replace_placeholders(|key, name| match name {
            // A file can be a program, in which these words are common names of variables.
            "scripts" | "addresses" if key == "files" => None,
            // `Place::fill` turns this back into the original text.
            "brace" if key == "files" => Some("{brace}brace}".to_owned()),
            LITERAL_BRACE => Some("{brace}".to_owned()),
            "members" => None,
            // The address of an initial member stays available after that member has left.
            _ if super::place::node_named(name).is_some() => Some(place.fill(&format!("{{{name}}}"))),
            "scripts" => Some(scripts.to_owned()),
            _ => list(name).map(|entries| entries.join(",")),
        });
    }

    /// Returns a copy for a node in `zone`. Without zones, the texts of `files` keep `{zone}`, because they may
    /// be older than this placeholder.
    #[must_use]
    pub fn in_zone(&self, zone: Option<&str>) -> Subject {
        let mut subject = self.clone();
        let value = |key: &str| zone.or((key != "files").then_some("default")).map(str::to_owned);
        subject.replace_placeholders(|key, name| {
            if name == "zone" && !self.parameters.contains_key(name) { value(key) } else { None }
        });
        subject
    }

    /// Fills in the addresses of the nodes that precede and follow one node in a `replace` fault.
    pub fn fill_in_replacement(&mut self, predecessor: &str, successor: &str) {
        self.replace_placeholders(|key, name| match name {
            // A file can be a program, in which these words are common names of variables.
            _ if key == "files" => None,
            "predecessor" => Some(predecessor.to_owned()),
            "successor" => Some(successor.to_owned()),
            _ => None,
        });
    }

    /// Returns whether `name` is `members` or `addresses`, alone or followed by one of the roles.
    fn is_list(&self, name: &str) -> bool {
        let (list, role) = name.split_once('.').map_or((name, None), |(list, role)| (list, Some(role)));
        matches!(list, "members" | "addresses")
            && role.is_none_or(|role| self.roles.get(role).is_some_and(|role| !role.job))
    }

    /// Returns one message for each invalid or unused parameter, and for each unknown placeholder.
    pub(super) fn placeholder_problems(&self) -> Vec<String> {
        let used = self.placeholders();
        let mut problems: Vec<String> =
            self.parameters.keys().filter_map(|name| parameter_problem(name, &used)).collect();
        let mut subject = self.with_parameters_filled_in();
        // The texts of files, of statements and of the `version` command may contain any braces.
        let is_checked = |key: &str| !["files", "statements", "version"].contains(&key);
        let checked = subject.placeholders().into_iter().filter(|(key, _)| is_checked(key));
        problems.extend(checked.filter_map(|(key, name)| self.placeholder_problem(&key, &name)));
        for (key, command) in subject.texts().commands {
            let is_embedded = |argument: &&String| {
                let lists = ["{members", "{addresses"];
                argument.contains("...}")
                    && lists.iter().any(|list| argument.contains(list))
                    && !(argument.starts_with('{') && argument.find('}') == Some(argument.len() - 1))
            };
            problems.extend(command.iter().filter(is_embedded).map(|argument| {
                format!(
                    "`{argument}` in `{key}` has a list that expands to several arguments\n\
                     help: make the list an argument of its own, or remove `...`"
                )
            }));
        }
        problems
    }

    pub(super) fn placeholder_problem(&self, key: &str, name: &str) -> Option<String> {
        let built_in = || PLACEHOLDERS.iter().map(|(name, _)| *name);
        let is_built_in = built_in().any(|known| known == name) || node_named(name).is_some();
        let list = name.strip_suffix("...").unwrap_or(name);
        let help = if key == "http" && !name.contains('.') {
            let known = || super::http::PLACEHOLDERS.into_iter().chain(self.parameters.keys().map(String::as_str));
            if known().any(|known| known == name) {
                return None;
            }
            format!("the placeholders of a request are {}", join(known()))
        } else if key == "requires" && is_built_in && name != "password" {
            "`requires` runs before the nodes exist, so it can use only parameters".to_owned()
        } else if key == "member" && name == "role" {
            "list the members of one role with `{members.ROLE}` instead".to_owned()
        } else if name == "zone" && key == "client" {
            "the client program receives the field `zone` with each request".to_owned()
        } else if name == "zone" && matches!(key, "member" | "run" | "check") {
            "only the commands and files of a node have a zone".to_owned()
        } else if matches!(name, "predecessor" | "successor") && matches!(key, "client" | "member" | "run" | "check") {
            "only the commands of a node have this placeholder".to_owned()
        } else if name == "role" && self.roles.is_empty() {
            "the subject has no `roles`".to_owned()
        } else if is_built_in || self.is_list(list) {
            return None;
        } else if list.starts_with("members.") || list.starts_with("addresses.") {
            match self.roles.is_empty() {
                true => "the subject has no `roles`".to_owned(),
                false => format!(
                    "the roles are {}",
                    join(self.roles.iter().filter(|(_, role)| !role.job).map(|(name, _)| name))
                ),
            }
        } else if name.contains(['.', '-']) || (name.contains('_') && self.parameters.is_empty()) {
            // This is ordinary text, such as `{1..3}` in a shell command.
            return None;
        } else {
            let known = || built_in().chain(self.parameters.keys().map(String::as_str));
            hearsay_checkers::nearest(name, known()).map_or_else(
                || format!("the placeholders are {}", join(known())),
                |suggestion| format!("did you mean `{{{suggestion}}}`?"),
            )
        };
        Some(format!("unknown placeholder `{{{name}}}` in `{key}`\nhelp: {help}"))
    }
}

fn parameter_problem(name: &str, used: &[(String, String)]) -> Option<String> {
    let is_allowed = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == '_';
    if !name.starts_with(|letter: char| letter.is_ascii_lowercase()) || !name.chars().all(is_allowed) {
        Some(format!(
            "invalid parameter name {name:?}\nhelp: use lowercase letters, digits and `_`, and start with a letter"
        ))
    } else if RESERVED_NAMES.contains(&name) || node_named(name).is_some() {
        Some(format!("the parameter `{name}` has the name of a built-in placeholder\nhelp: rename the parameter"))
    } else if !used.iter().any(|(_, placeholder)| placeholder == name) {
        Some(format!(
            "the parameter `{name}` has no effect, because the subject does not use it\n\
             help: write `{{{name}}}` in a command, a file or an environment variable, or remove the parameter"
        ))
    } else {
        None
    }
}
