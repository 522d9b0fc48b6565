//! The password of a built-in client, and how it stays out of plans and messages.
//!
//! A loaded subject does not contain its password. It records where the password comes from, and
//! every occurrence in its commands and files is replaced with `{password}`. Plans can therefore be
//! stored and printed. The password is looked up again when the nodes start.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use serde::ser::SerializeMap;
use serde::{Deserialize, Serialize, Serializer};

use super::load::FILE_SIZE_MAX;
use super::texts::Texts;
use super::{Client, PLACEHOLDERS, Subject};

const PLACEHOLDER: &str = "{password}";
/// The placeholder in a regular expression.
const PATTERN_PLACEHOLDER: &str = r"\{password\}";
const REDACTED: &str = "[redacted]";
/// The variable that supplies the password of a plan whose subject file is not available.
const FALLBACK_VARIABLE: &str = "HEARSAY_PASSWORD";

/// The passwords that this process has looked up, longest first.
static IN_USE: Mutex<Vec<Password>> = Mutex::new(Vec::new());

/// The reason why a subject's password cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PasswordError {
    /// The variable that `password_env` names is not set.
    #[error("the environment variable {0} is not set\nhelp: set it to the client's password")]
    UnsetVariable(String),
    /// The subject file that holds the password is missing or has changed.
    #[error(
        "cannot read `client.password` from {}\n\
         help: restore that file, or set the environment variable {FALLBACK_VARIABLE}",
        .0.display()
    )]
    UnreadableFile(PathBuf),
    /// The password is empty.
    #[error("the client's password is empty\nhelp: set a password, or remove the key")]
    Empty,
    /// The password contains text such as `{node}`, which commands would expand.
    #[error("the client's password contains a placeholder\nhelp: use a password without braces")]
    ContainsPlaceholder,
    /// A command or file uses `{password}`, but the client has no password.
    #[error(
        "the subject uses `{{password}}`, but its client has no password\n\
         help: set `client.password` or `client.password_env`"
    )]
    Missing,
}

/// A password. Its `Debug` output is redacted, and it cannot be displayed or serialized.
#[derive(Clone, PartialEq, Eq, Deserialize)]
#[serde(transparent)]
pub struct Password(String);

impl Password {
    /// The text that replaces a password in output.
    pub const REDACTED: &str = REDACTED;

    /// Returns the passwords of all subjects that this process has loaded or started.
    pub fn all_in_use() -> Vec<Password> {
        IN_USE.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Redacts [all passwords in use](Password::all_in_use).
    pub fn redact_all(text: &str) -> String {
        Password::all_in_use().iter().fold(text.to_owned(), |text, password| password.redact(&text))
    }

    /// Returns the text of the password.
    pub fn expose(&self) -> &str {
        &self.0
    }

    /// Returns the ways in which programs commonly print the password, longest first: as it is, and
    /// escaped for C, JSON, SQL, a shell or a URL.
    pub fn spellings(&self) -> Vec<String> {
        let json = serde_json::Value::from(self.expose()).to_string();
        let percent_encode = |byte: u8| match byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            true => char::from(byte).to_string(),
            false => format!("%{byte:02X}"),
        };
        let url: String = self.0.bytes().map(percent_encode).collect();
        let escape_unit = |unit: u16| match u8::try_from(unit) {
            Ok(byte) if byte.is_ascii() => char::from(byte).to_string(),
            _ => format!("\\u{unit:04x}"),
        };

        let mut all = vec![
            self.0.clone(),
            self.0.replace('\\', "\\\\").replace('"', "\\\""),
            json[1..json.len() - 1].to_owned(),
            self.0.replace('\'', "''"),
            self.0.replace('\'', r"'\''"),
            json[1..json.len() - 1].encode_utf16().map(escape_unit).collect(),
            self.0.as_bytes().escape_ascii().to_string(),
            self.0.replace('\'', r#"'"'"'"#),
            url.replace("%2F", "/"),
            url.replace("%20", "+"),
            url,
        ];

        all.retain(|spelling| !spelling.is_empty());
        all.sort_by(|a, b| (b.len(), b).cmp(&(a.len(), a)));
        all.dedup();
        all
    }

    /// Replaces every [spelling](Password::spellings) of the password in `text` with `[redacted]`.
    pub fn redact(&self, text: &str) -> String {
        self.spellings().iter().fold(text.to_owned(), |text, spelling| replace_once(&text, spelling, REDACTED))
    }

    /// Replaces the password in an argument or a parameter with `{password}`.
    pub(crate) fn conceal(&self, text: &str) -> String {
        replace_once(text, &self.0, PLACEHOLDER)
    }

    /// Replaces the password in regular expressions with a placeholder.
    pub(crate) fn conceal_in_patterns<'a>(&self, patterns: impl IntoIterator<Item = &'a mut String>) {
        for pattern in patterns {
            let concealed = replace_once(pattern, &self.0, PATTERN_PLACEHOLDER);
            // A short password can coincide with part of the pattern's syntax.
            if concealed != *pattern && regex::Regex::new(&concealed).is_ok() {
                *pattern = concealed;
            }
        }
    }

    /// Undoes [`Password::conceal_in_patterns`].
    pub(crate) fn fill_in_patterns<'a>(&self, patterns: impl IntoIterator<Item = &'a mut String>) {
        for pattern in patterns {
            *pattern = pattern.replace(PATTERN_PLACEHOLDER, &self.0);
        }
    }

    fn mark_in_use(&self) {
        let mut all = IN_USE.lock().unwrap_or_else(PoisonError::into_inner);
        if !all.contains(self) {
            let position = all.partition_point(|other| other.0.len() > self.0.len());
            all.insert(position, self.clone());
        }
    }
}

/// Replaces `secret` with `marker`, but not inside a marker, so that a second call changes nothing.
fn replace_once(text: &str, secret: &str, marker: &str) -> String {
    text.split(marker).map(|part| part.replace(secret, marker)).collect::<Vec<_>>().join(marker)
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(REDACTED)
    }
}

/// The place from which a password is read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum PasswordSource {
    /// The key `password`.
    Literal(Password),
    /// The key `password_env`.
    Variable(String),
    /// The key `password_from`.
    SubjectFile(PathBuf),
}

impl Serialize for PasswordSource {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(1))?;
        match self {
            PasswordSource::Literal(_) => map.serialize_entry("password_env", FALLBACK_VARIABLE)?,
            PasswordSource::Variable(name) => map.serialize_entry("password_env", name)?,
            PasswordSource::SubjectFile(path) => map.serialize_entry("password_from", path)?,
        }
        map.end()
    }
}

impl Subject {
    /// Looks up the password of the subject's client. Returns `None` if the client has none.
    ///
    /// # Errors
    /// Returns an error if the password cannot be found or cannot be used.
    pub fn password(&self) -> Result<Option<Password>, PasswordError> {
        let Client::Configured(client) = &self.client else { return Ok(None) };
        #[expect(
            clippy::disallowed_methods,
            reason = "the variable is an input of a subject, which is never simulated"
        )]
        let variable = |name: &str| std::env::var(name).ok().map(Password);
        let password = match &client.password {
            None => return Ok(None),
            Some(PasswordSource::Literal(password)) => password.clone(),
            Some(PasswordSource::Variable(name)) => {
                variable(name).ok_or_else(|| PasswordError::UnsetVariable(name.clone()))?
            }
            Some(PasswordSource::SubjectFile(path)) => read_password_from(&self.folder.join(path))
                .or_else(|| variable(FALLBACK_VARIABLE))
                .ok_or_else(|| PasswordError::UnreadableFile(path.clone()))?,
        };
        if password.0.is_empty() {
            return Err(PasswordError::Empty);
        }
        if PLACEHOLDERS.iter().any(|(name, _)| password.0.contains(&format!("{{{name}}}"))) {
            return Err(PasswordError::ContainsPlaceholder);
        }

        password.mark_in_use();
        Ok(Some(password))
    }

    /// Returns a copy in which `{password}` is filled in, for starting processes. The copy must
    /// not be stored or printed.
    ///
    /// # Errors
    /// Returns an error if the password cannot be found, or if a command uses `{password}` although
    /// the client has no password.
    pub fn with_password_filled_in(&self) -> Result<Subject, PasswordError> {
        let mut subject = self.clone();
        match self.password()? {
            Some(password) => {
                subject.edit_texts(|text| replace_outside_variables(text, PLACEHOLDER, password.expose()));
            }
            None if self.placeholders().iter().any(|(key, name)| key != "files" && name == "password") => {
                return Err(PasswordError::Missing);
            }
            None => {}
        }
        Ok(subject)
    }

    /// Replaces the password in all commands, files and log patterns with a placeholder.
    pub(crate) fn conceal_password(&mut self) {
        // A password that cannot be found is reported before the run starts.
        let Ok(Some(password)) = self.password() else { return };
        self.edit_texts(|text| {
            let parts = text.split(PLACEHOLDER);
            let parts: Vec<_> =
                parts.map(|part| replace_outside_variables(part, password.expose(), PLACEHOLDER)).collect();
            parts.join(PLACEHOLDER)
        });

        password.conceal_in_patterns(self.forbidden_logs.iter_mut().chain(&mut self.allowed_logs));
        for (_, role) in self.roles.iter_mut() {
            password.conceal_in_patterns(role.forbidden_logs.iter_mut().chain(&mut role.allowed_logs));
        }
    }

    /// Replaces a literal password with a reference to `file`, from which the subject was read.
    pub(super) fn refer_to_password_in(&mut self, file: &Path) {
        if let Client::Configured(client) = &mut self.client
            && let Some(source @ PasswordSource::Literal(_)) = &mut client.password
        {
            *source = PasswordSource::SubjectFile(file.to_owned());
        }
    }

    /// Rewrites every text that may contain the password.
    fn edit_texts(&mut self, edit: impl Fn(&str) -> String) {
        self.about = edit(&self.about);
        for value in self.parameters.values_mut() {
            *value = edit(value);
        }
        let Texts { commands, settings } = self.texts();
        // The name of a program is no secret, even if it equals a password such as `postgres`.
        let arguments = commands.into_iter().flat_map(|(_, command)| command.iter_mut().skip(1));
        for text in arguments.chain(settings.into_iter().map(|(_, text)| text)) {
            *text = edit(text);
        }
    }
}

/// Replaces `from` with `to`, except after a `$`, where a shell expects the name of a variable.
fn replace_outside_variables(text: &str, from: &str, to: &str) -> String {
    let mut result = String::new();
    let mut copied = 0;
    for (start, _) in text.match_indices(from).filter(|(start, _)| !text[..*start].ends_with('$')) {
        result.extend([&text[copied..start], to]);
        copied = start + from.len();
    }
    result + &text[copied..]
}

/// Reads `client.password` from a subject file.
fn read_password_from(file: &Path) -> Option<Password> {
    #[derive(Deserialize)]
    struct SubjectFile {
        client: ClientKeys,
    }
    #[derive(Deserialize)]
    struct ClientKeys {
        password: Password,
    }
    let text = crate::inputs::read(file, FILE_SIZE_MAX).ok()?;
    let subject: SubjectFile = hearsay_yaml::deserialize(&text, Default::default()).ok()?;
    Some(subject.client.password)
}

/// Removes the quoted source lines from the error message of a subject file that has a password.
///
/// The file may not be valid YAML, and a line may be cut in the middle of the password, so masking
/// only the password would be unreliable.
pub(super) fn without_source_lines(message: &str, source: &str) -> String {
    // Misspelled keys count too, such as `pasword` and `passwd`.
    let is_password_key = |before_colon: &str| {
        let key = before_colon.trim_end_matches([' ', '"', '\'']);
        let key = key.rsplit(|c: char| !c.is_ascii_alphabetic()).next().unwrap_or_default().to_ascii_lowercase();
        key.starts_with("pas") || key.ends_with("sword") || key == "pwd"
    };
    if !source.split(':').any(is_password_key) {
        return message.to_owned();
    }
    let is_source_line =
        |line: &&str| line.trim_start_matches(|c: char| c == ' ' || c.is_ascii_digit()).starts_with('|');
    message.lines().filter(|line| !is_source_line(line)).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::super::load;
    use crate::{Plan, campaign, make_plan};

    const SUBJECT: &str = "subject: mine\n\
                           start: [server, --requirepass, s3cret, 'echo ${password}']\n\
                           files: {conf: 'auth s3cret {password}'}\n\
                           client: {name: redis, port: 7000, password: s3cret}\n";

    #[test]
    fn escaped_passwords_are_redacted() {
        for (password, printed) in
            [("a/b+", "a/b%2B"), ("a b!", "a+b%21"), ("a'b", r#"a'"'"'b"#), ("aé", r"a\u00e9"), ("aé", r"a\xc3\xa9")]
        {
            assert_eq!(super::Password(password.to_owned()).redact(printed), super::REDACTED);
        }
    }

    #[test]
    fn a_plan_does_not_contain_the_password_but_can_recover_it() {
        let directory = tempfile::tempdir().unwrap();
        let subject_file = directory.path().join("mine.yaml");
        let campaign_file = directory.path().join("test.yaml");
        std::fs::write(&subject_file, SUBJECT).unwrap();
        let campaign = "campaign: test\nsubject: mine.yaml\ncluster: {arguments: [--masterauth=s3cret]}\n\
                        workload: {register: {keys: 1, clients: 1, rate: 1}}\n\
                        forbidden_logs: [auth s3cret]\nphases: {warmup: 1s}\nexpect: {linearizable: holds}\n";
        std::fs::write(&campaign_file, campaign).unwrap();
        let plan = make_plan(&campaign::load(campaign_file.to_str().unwrap()).unwrap(), 1);
        let stored = plan.to_yaml();
        assert!(!format!("{stored}{plan:?}").contains("s3cret"), "{stored}");

        let replayed = Plan::from_yaml("plan.yaml".as_ref(), &stored).unwrap();
        assert_eq!(replayed, plan);
        assert_eq!(replayed.log_patterns_of(hearsay_core::NodeId(1)).forbidden, ["auth s3cret"]);
        let subject = replayed.subject.unwrap();
        let filled = subject.with_password_filled_in().unwrap();
        assert_eq!(filled.start, ["server", "--requirepass", "s3cret", "echo ${password}", "--masterauth=s3cret"]);
        assert_eq!(filled.files["conf"], "auth s3cret s3cret");

        std::fs::remove_file(&subject_file).unwrap();
        assert!(subject.password().unwrap_err().to_string().contains("HEARSAY_PASSWORD"));
    }

    #[test]
    fn errors_in_a_subject_file_do_not_quote_the_password() {
        let directory = tempfile::tempdir().unwrap();
        for (old, new, expected) in [
            ("password: s3cret", "pasword: s3cret", "did you mean `password`?"),
            ("port: 7000", "port: high", "line 4"),
            ("s3cret}", "s3cret", "line"),
            ("name: redis", "program: [client]", "only to a built-in client"),
            ("port: 7000", "password_env: OTHER", "only one of"),
            ("start:", "strat:", "did you mean `start`?"),
        ] {
            std::fs::write(directory.path().join("mine.yaml"), SUBJECT.replace(old, new)).unwrap();
            let error = load("mine.yaml", directory.path()).unwrap_err().to_string();
            assert!(error.contains(expected) && !error.contains("s3cret"), "{new}: {error}");
        }
    }

    #[test]
    fn redaction_covers_escaped_passwords_and_can_be_repeated() {
        let password = super::Password("a\"b".to_owned());
        assert_eq!(password.redact(r#"a"b, "a\"b""#), r#"[redacted], "[redacted]""#);
        let password = super::Password("red".to_owned());
        assert_eq!(password.redact(&password.redact("a red")), "a [redacted]");
    }
}
