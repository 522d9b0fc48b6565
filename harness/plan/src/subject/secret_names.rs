//! Applies the keys `secrets` and `not_secret`, and validates the declarations of secrets.

use super::Subject;
use super::secrets::{is_conventional, secret_id};

impl Subject {
    /// Returns whether a parameter or a variable with this name is secret.
    pub(super) fn is_secret_name(&self, name: &str) -> bool {
        !self.is_exempt(name) && (lists(&self.secrets, name) || is_conventional(name))
    }

    pub(super) fn is_exempt(&self, name: &str) -> bool {
        lists(&self.not_secret, name)
    }

    /// Returns one message for each problem with the keys that declare secrets.
    pub(super) fn secret_problems(&self) -> Vec<String> {
        let mut subject = self.clone();
        let variables = subject.environments().into_iter().flat_map(|environment| environment.keys());
        let known = Vec::from_iter(self.parameters.keys().chain(self.secret_sources.keys()).chain(variables).cloned());

        let mut problems = Vec::new();
        for (key, names) in [("secrets", &self.secrets), ("not_secret", &self.not_secret)] {
            // The nodes also inherit variables that the subject does not mention.
            let may_be_inherited = |name: &str| name.contains(|letter: char| letter.is_ascii_uppercase());
            for name in names.iter().filter(|name| !lists(&known, name) && !may_be_inherited(name)) {
                let help = match hearsay_checkers::nearest(name, known.iter().map(String::as_str)) {
                    Some(suggestion) => format!("did you mean `{suggestion}`?"),
                    None => "name a parameter or an environment variable".to_owned(),
                };
                problems.push(format!("unknown name `{name}` in `{key}`\nhelp: {help}"));
            }
        }
        for name in self.secrets.iter().filter(|name| self.is_exempt(name)) {
            problems.push(format!("`{name}` is in both `secrets` and `not_secret`\nhelp: remove one entry"));
        }
        for (id, source) in &self.secret_sources {
            if id.is_empty() || *id != secret_id(id) {
                problems.push(format!(
                    "invalid name {id:?} in `secret_sources`\nhelp: use lowercase letters, digits and `_`"
                ));
            }
            problems.extend(source.problem(id));
        }
        problems
    }
}

/// Case does not matter, because a variable `API_TOKEN` usually carries the parameter `api_token`.
fn lists(names: &[String], name: &str) -> bool {
    names.iter().any(|listed| secret_id(listed) == secret_id(name))
}
