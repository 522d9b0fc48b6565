//! Decides from their names which parameters and variables are secret.

use crate::subject::Subject;

/// The endings of secret names, which need not be words of their own, as in `PGPASSWORD`.
const ENDINGS: [&str; 7] = ["password", "passwd", "passphrase", "secret", "token", "apikey", "requirepass"];
/// The last words of secret names.
#[rustfmt::skip]
const LAST_WORDS: [&str; 14] = [
    "_pass", "_pwd", "_credentials", "_api_key", "_access_key", "_secret_key", "_private_key", "_license_key",
    "_encryption_key", "_signing_key", "_master_key", "_secret_key_base", "_erlang_cookie", "_rediscli_auth",
];
/// The last words of ordinary settings that have such an ending.
const ORDINARY: [&str; 3] = ["_initial_token", "_initial_cluster_token", "_proxy_pass"];

/// Returns the name under which a subject refers to the secret in a variable, as in `{secret.db_password}`.
pub fn secret_id(name: &str) -> String {
    name.chars().map(|letter| if letter.is_ascii_alphanumeric() { letter.to_ascii_lowercase() } else { '_' }).collect()
}

/// Returns whether a name is secret by default.
pub(super) fn is_conventional(name: &str) -> bool {
    let name = format!("_{}", secret_id(name));
    // `DB_PASSWORD_2` is as secret as `DB_PASSWORD`.
    let name = name.trim_end_matches(|letter: char| letter.is_ascii_digit() || letter == '_');
    let ends_with_any = |endings: &[&str]| endings.iter().any(|ending| name.ends_with(ending));
    // `PWD` is the working directory.
    (ends_with_any(&ENDINGS) || ends_with_any(&LAST_WORDS)) && !ends_with_any(&ORDINARY) && name != "_pwd"
}

impl Subject {
    /// Returns whether a parameter or a variable with this name is secret.
    pub(super) fn is_secret_name(&self, name: &str) -> bool {
        !self.is_exempt(name) && (lists(&self.secrets, name) || is_conventional(name))
    }

    pub(super) fn is_exempt(&self, name: &str) -> bool {
        lists(&self.not_secret, name)
    }

    /// Returns one message for each problem with the keys that declare secrets.
    pub(in crate::subject) fn secret_problems(&self) -> Vec<String> {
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

/// Removes the quoted source lines from the error message of a subject file that has a secret.
///
/// The file may not be valid YAML, and a line may be cut in the middle of the secret, so masking
/// only the secret would be unreliable.
pub(in crate::subject) fn without_source_lines(message: &str, source: &str) -> String {
    // Misspelled keys count too, such as `pasword`.
    let is_secret_key = |key: &str| {
        let word = key.rsplit(['_', '-', '.']).next().unwrap_or_default().to_ascii_lowercase();
        word.starts_with("pas") || word.ends_with("sword") || word == "secrets" || is_conventional(key)
    };
    if !keys_in(source).any(is_secret_key) {
        return message.to_owned();
    }
    message.lines().filter(|line| !is_source_line(line)).collect::<Vec<_>>().join("\n")
}

/// Removes the quoted source lines from the error message of a campaign if one of them sets a secret parameter.
pub(crate) fn without_secret_lines(message: &str) -> String {
    let sets_secret = |line: &str| is_source_line(line) && keys_in(line).any(super::is_secret_parameter);
    if !message.lines().any(sets_secret) {
        return message.to_owned();
    }
    message.lines().filter(|line| !is_source_line(line)).collect::<Vec<_>>().join("\n")
}

/// Returns the word before each colon.
fn keys_in(text: &str) -> impl Iterator<Item = &str> {
    text.split(':').filter_map(|before_colon| {
        let key = before_colon.trim_end_matches([' ', '"', '\'']);
        key.rsplit(|letter: char| !letter.is_ascii_alphanumeric() && !"_-.".contains(letter)).next()
    })
}

fn is_source_line(line: &str) -> bool {
    line.trim_start_matches(|letter: char| letter == ' ' || letter.is_ascii_digit()).starts_with('|')
}
