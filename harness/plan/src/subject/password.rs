//! The password of a built-in client. It has its own keys in a subject, and the placeholder `{password}`.
//!
//! Output is searched for a password of any length.

use std::path::{Path, PathBuf};

use serde::ser::SerializeMap;
use serde::{Deserialize, Serialize, Serializer};

use super::secrets::replace_outside_variables;
use super::{Client, PLACEHOLDERS, Secret, SecretError, Subject};

pub(super) const PLACEHOLDER: &str = "{password}";
/// The variable that supplies the password of a plan whose subject file is not available.
pub(super) const FALLBACK_VARIABLE: &str = "HEARSAY_PASSWORD";

/// The place from which a password is read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum PasswordSource {
    /// The key `password`.
    Literal(Secret),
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
    pub fn password(&self) -> Result<Option<Secret>, SecretError> {
        let Client::Configured(client) = &self.client else { return Ok(None) };
        #[expect(
            clippy::disallowed_methods,
            reason = "the variable is an input of a subject, which is never simulated"
        )]
        let variable = |name: &str| std::env::var(name).ok().map(Secret);
        let password = match &client.password {
            None => return Ok(None),
            Some(PasswordSource::Literal(password)) => password.clone(),
            Some(PasswordSource::Variable(name)) => {
                variable(name).ok_or_else(|| SecretError::UnsetPassword(name.clone()))?
            }
            Some(PasswordSource::SubjectFile(path)) => read_password_from(&self.folder.join(path))
                .or_else(|| variable(FALLBACK_VARIABLE))
                .ok_or_else(|| SecretError::UnreadablePassword(path.clone()))?,
        };
        if password.0.is_empty() {
            return Err(SecretError::EmptyPassword);
        }
        if PLACEHOLDERS.iter().any(|(name, _)| password.0.contains(&format!("{{{name}}}"))) {
            return Err(SecretError::PasswordWithPlaceholder);
        }

        password.mark_in_use(Some(PLACEHOLDER));
        Ok(Some(password))
    }

    /// Fills in `{password}`. Returns an error if a command uses it although the client has no password.
    pub(super) fn with_password_filled_in(mut self) -> Result<Subject, SecretError> {
        match self.password()? {
            Some(password) => {
                for (_, text) in self.texts().all() {
                    *text = replace_outside_variables(text, PLACEHOLDER, password.expose());
                }
            }
            None if self.placeholders().iter().any(|(key, name)| key != "files" && name == "password") => {
                return Err(SecretError::NoPassword);
            }
            None => {}
        }
        Ok(self)
    }

    /// Replaces the password in all commands, files and log patterns with its placeholder.
    pub(crate) fn conceal_password(&mut self) {
        // A password that cannot be found is reported before the run starts.
        if let Ok(Some(password)) = self.password() {
            self.conceal(&password, PLACEHOLDER);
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
}

/// Reads `client.password` from a subject file.
fn read_password_from(file: &Path) -> Option<Secret> {
    #[derive(Deserialize)]
    struct SubjectFile {
        client: ClientKeys,
    }
    #[derive(Deserialize)]
    struct ClientKeys {
        password: Secret,
    }
    let text = super::extends::read_expanded(file).ok()?;
    let subject: SubjectFile = hearsay_yaml::deserialize(&text, Default::default()).ok()?;
    Some(subject.client.password)
}

#[cfg(test)]
mod tests {
    use crate::subject::load;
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
            assert_eq!(super::Secret(password.to_owned()).redact(printed), super::Secret::REDACTED);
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
        let filled = subject.filled_in().unwrap();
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
        let password = super::Secret("a\"b".to_owned());
        assert_eq!(password.redact(r#"a"b, "a\"b""#), r#"[redacted], "[redacted]""#);
        let password = super::Secret("red".to_owned());
        assert_eq!(password.redact(&password.redact("a red")), "a [redacted]");
    }
}
