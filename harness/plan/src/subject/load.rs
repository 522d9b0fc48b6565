//! Finds a subject by name or path.

use std::path::{Path, PathBuf};

use hearsay_faults::reading::{
    KeySpec, Mistake, Mistakes, Node, Omitted, Place, Reader, Shape, Value, cut_lines, join,
};

use super::secrets::without_source_lines;
use super::{SUBJECT_KEYS, Subject, extends};
use crate::inputs;

/// The maximum size of a subject file, in bytes.
pub(super) const FILE_SIZE_MAX: u64 = 1 << 20;

/// An error in loading a subject. It is caused by the user's input and occurs before anything is
/// started.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SubjectError {
    /// The argument is neither the name of a shipped subject nor a file.
    #[error("unknown subject `{name}`\nallowed: {known}, or the path of a file\nhelp: {help}")]
    Unknown {
        /// The requested name.
        name: String,
        /// The names of the shipped subjects.
        known: String,
        /// The suggested fix.
        help: String,
    },
    /// The file cannot be read.
    #[error("cannot read the subject file {}: {reason}\nhelp: check the path and its permissions", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The message of the underlying I/O error.
        reason: String,
    },
    /// The file is not a valid subject.
    #[error("{file}:{}{message}", if message.starts_with(|c: char| c.is_ascii_digit()) { "" } else { " " })]
    Malformed {
        /// The file name to show in the message.
        file: String,
        /// The errors. They begin with `LINE:COLUMN: ` where the position is known.
        message: String,
    },
}

/// Loads the shipped subject with this name, or otherwise the file at this path relative to the
/// directory `from`.
///
/// # Errors
/// Returns an error if the subject does not exist, cannot be read or is invalid.
pub fn load(name_or_path: &str, from: &Path) -> Result<Subject, SubjectError> {
    if let Some(text) = hearsay_workloads::subject(name_or_path) {
        return parse(&format!("{name_or_path}.yaml"), text);
    }
    let (text, path) = read_file(name_or_path, from)?;
    let subject = parse_file(&path.display().to_string(), Some(&path), &text)?;
    let file = std::path::absolute(&path).map_err(|error| unreadable(&path, &error))?;
    let schema = subject.schema.as_ref().map(|schema| file.with_file_name("").join(schema));
    if let Some(schema) = &schema {
        inputs::read(schema, FILE_SIZE_MAX).map_err(|error| SubjectError::Malformed {
            file: path.display().to_string(),
            message: format!(
                "cannot read the schema {}: {error}\nhelp: correct the path in `schema`",
                schema.display()
            ),
        })?;
    }
    let folder = file.parent().map(Path::to_owned).unwrap_or_default();
    let folder = if subject.folder.as_os_str().is_empty() { folder } else { folder.join(&subject.folder) };
    let mut subject = Subject { folder, schema, loaded_from: Some(file.clone()), ..subject };
    subject
        .resolve_references(&file)
        .map_err(|error| SubjectError::Malformed { file: path.display().to_string(), message: error.to_string() })?;
    subject.mark_secrets_in_use();
    subject.conceal_password();
    subject.refer_to_password_in(&file);
    Ok(subject)
}

/// Returns the text and the path of a subject that is not shipped.
pub(super) fn read_file(name_or_path: &str, from: &Path) -> Result<(String, PathBuf), SubjectError> {
    let path = from.join(name_or_path);
    if !name_or_path.contains('/') && path.extension().is_none() && !inputs::exists(&path) {
        let names = || hearsay_workloads::subjects().iter().map(|(name, _)| *name);
        let help = match hearsay_checkers::nearest(name_or_path, names()) {
            Some(suggestion) => format!("did you mean `{suggestion}`?"),
            None => "run `hearsay list` for the shipped subjects, or check the path".to_owned(),
        };
        return Err(SubjectError::Unknown { name: name_or_path.to_owned(), known: join(names()), help });
    }
    let text = inputs::read(&path, FILE_SIZE_MAX).map_err(|error| unreadable(&path, &error))?;
    Ok((text, path))
}

fn unreadable(path: &Path, error: &std::io::Error) -> SubjectError {
    SubjectError::Unreadable { path: path.to_owned(), reason: error.to_string() }
}

/// Parses a subject that another one extends, and checks its keys. It may be incomplete.
pub(super) fn check_base(path: Option<&Path>, text: &str) -> Result<Node, SubjectError> {
    let file = path.map(|path| path.display().to_string()).unwrap_or_default();
    let malformed =
        |message: String| SubjectError::Malformed { file: file.clone(), message: without_source_lines(&message, text) };
    let node = Node::parse(text).map_err(|mistake| malformed(describe(&file, text, vec![mistake])))?;
    key_errors(&file, text).map_or(Ok(node), |errors| Err(malformed(errors)))
}

/// Parses and validates a subject that is in no file. `name` is the file name to show in errors.
fn parse(name: &str, text: &str) -> Result<Subject, SubjectError> {
    parse_file(name, None, text)
}

fn parse_file(file: &str, path: Option<&Path>, text: &str) -> Result<Subject, SubjectError> {
    let malformed = |message: String| SubjectError::Malformed {
        file: file.to_owned(),
        message: without_source_lines(&message, text),
    };
    hearsay_yaml::refuse_tags(text).map_err(|mistake| malformed(describe(file, text, vec![mistake])))?;
    let expanded = extends::expand(text, path)?;
    let complete = expanded.as_ref().map_or(text, |expanded| &expanded.text);
    let mut subject: Subject = hearsay_yaml::deserialize(complete, Default::default()).map_err(|error| {
        malformed(key_errors(file, text).unwrap_or_else(|| match &expanded {
            Some(expanded) => {
                let place = expanded.place_of(error.location().map_or(0, |location| Place::from(location).line));
                let message = error.without_snippet().to_string();
                let message = message.split(" at line ").next().unwrap_or_default().trim_start_matches("error: ");
                describe(file, text, vec![Mistake::new(place, message)])
            }
            None => {
                let message = error.to_string();
                cut_lines(message.strip_prefix("error: ").unwrap_or(&message))
            }
        }))
    })?;
    let stated_nodes = subject.nodes;
    subject.count_nodes_of_roles();
    let mut problems = subject.problems();
    if subject.loaded_from.is_some() {
        problems.push("`loaded_from` belongs only in a plan\nhelp: remove it, or use `extends`".to_owned());
    }
    if subject.nodes != stated_nodes && has_key(text, "nodes") {
        let total = subject.nodes;
        problems.push(format!("`nodes` is {stated_nodes}, but the roles have {total} nodes\nhelp: remove `nodes`"));
    }
    if problems.is_empty() { Ok(subject) } else { Err(malformed(problems.join(&format!("\nerror: {file}: ")))) }
}

/// Returns whether a YAML document has this top-level key.
pub(super) fn has_key(text: &str, name: &str) -> bool {
    let Ok(Node { value: Value::Map(entries), .. }) = Node::parse(text) else { return false };
    entries.iter().any(|(key, _)| key.name == name)
}

/// Reports all unknown, missing and doubly named keys in the same format as for campaigns, without
/// the leading file name.
///
/// The deserializer stops at the first error and cannot suggest a key.
fn key_errors(file: &str, text: &str) -> Option<String> {
    let mut reader = Reader::default();
    check_keys(&Node::parse(text).ok()?, "the subject", SUBJECT_KEYS, &mut reader);
    (!reader.mistakes.is_empty()).then(|| describe(file, text, reader.mistakes))
}

/// Formats errors without the leading file name.
fn describe(file: &str, text: &str, mistakes: Vec<Mistake>) -> String {
    let errors = Mistakes::new(file, text, mistakes).to_string();
    errors.strip_prefix(&format!("{file}:")).unwrap_or(&errors).to_owned()
}

fn check_keys(node: &Node, name: &str, keys: &[KeySpec], reader: &mut Reader) {
    let Some(fields) = reader.section(node, name, keys) else { return };
    if name == "disk" {
        crate::disk::read_values(&fields, reader);
    }
    for key in keys {
        let value = if key.omitted == Omitted::Required { fields.need(key.name, reader) } else { fields.get(key.name) };
        let Some(value @ Node { value: Value::Map(entries), .. }) = value else { continue };
        match key.shape {
            Shape::Map(nested) | Shape::Either(&[.., Shape::Map(nested)]) => {
                check_keys(value, key.name, nested, reader)
            }
            Shape::Dictionary(_, &Shape::Map(nested)) => {
                for (key, entry) in entries {
                    check_keys(entry, &key.name, nested, reader);
                }
            }
            Shape::Dictionary(_, &Shape::Dictionary(_, &Shape::Map(nested))) => {
                for (_, group) in entries {
                    let Value::Map(entries) = &group.value else { continue };
                    for (key, entry) in entries {
                        check_keys(entry, &key.name, nested, reader);
                    }
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Plan, campaign, make_plan};

    #[test]
    fn every_shipped_subject_has_a_campaign_and_is_stored_in_its_plan() {
        for (name, _) in hearsay_workloads::subjects() {
            let campaign = campaign::load(name).unwrap_or_else(|error| panic!("{name}: {error}"));
            assert!(!campaign.expect.is_empty(), "{name} promises nothing");
            let plan = make_plan(&campaign, 1);
            let read =
                Plan::from_yaml(Path::new("plan.yaml"), &plan.to_yaml()).unwrap_or_else(|error| panic!("{error}"));
            assert_eq!(read, plan);
            assert_eq!(read.subject.map(|subject| subject.name), Some((*name).to_owned()));
        }
    }

    #[test]
    fn readiness_checks_and_clients_are_parsed_and_validated() {
        let read = |rest: &str| parse("mine.yaml", &format!("subject: mine\nstart: [server]\n{rest}\n"));
        for good in [
            "client: etcd\nready: {http: 'http://{address}:2379/health', status: 200}",
            "client: {program: [client, 7000, '{members}'], shared: true}",
            "client: {program: [sh, -c, 'port=1; client ${port}']}\nready: {tcp: '{address}:1', run: [ping]}",
            "client: {maelstrom: {latency_ms: 20}}",
            "client: etcd\nstop_timeout: 2m",
        ] {
            let subject = read(good).unwrap_or_else(|error| panic!("{good}: {error}"));
            assert_eq!(parse("again.yaml", &serde_yaml::to_string(&subject).unwrap()), Ok(subject));
        }

        for (bad, expected) in [
            ("client: {programm: [client]}", "mine.yaml:3:10: unknown key `programm` in `client`"),
            ("client: {programm: [client]}", "\nhelp: did you mean `program`?"),
            ("client: etcd\nbeside: [[a]]\nsidecars: [[b]]", "two names for the same key"),
            ("client: etcd\nstop_timeout: 5", "`stop_timeout` must be a duration"),
            ("client: etcd\nstop_timeot: 5s", "did you mean `stop_timeout`?"),
            ("client: etcd\nnodes: many", "line 4 column 8"),
            ("client: {shared: true}", "`client` must be"),
            ("client: {program: []}", "`client` has an empty command"),
            ("client: etcd\nready: {run: []}", "`ready` has an empty command"),
            ("client: etcd\nready: {status: 200}", "no `http`"),
            ("client: etcd\nready: {http: 'https://{address}'}", "does not begin with http://"),
        ] {
            let error = read(bad).unwrap_err().to_string();
            assert!(error.contains(expected), "{bad}: {error}");
        }
    }

    #[test]
    fn a_subject_path_is_relative_to_the_campaign_file() {
        let directory = tempfile::tempdir().unwrap();
        let system = "subject: mine\nstart: [server, --port, 7000]\nready: {tcp: \"{address}:7000\"}\nclient: etcd\n";
        std::fs::write(directory.path().join("mine.yaml"), system).unwrap();
        let text = "campaign: on-mine\nsubject: mine.yaml\nworkload:\n  list-append: {keys: 3, clients: 2, rate: 10, \
                    mix: {read: 1, write: 1}, read_level: quorum, write_level: quorum}\nphases: {warmup: 1s}\n\
                    expect: {serializable: holds}\n";
        let file = directory.path().join("campaign.yaml");
        std::fs::write(&file, text).unwrap();
        let campaign = campaign::load(&file.display().to_string()).unwrap_or_else(|error| panic!("{error}"));
        let subject = campaign.subject.expect("the campaign has a subject");
        assert_eq!((subject.start[2].as_str(), subject.folder.as_path()), ("7000", directory.path()));
        for (expect, expected) in
            [("", "nothing would be checked"), ("expect: {convergence: holds}", "is not applicable")]
        {
            std::fs::write(&file, text.replace("expect: {serializable: holds}", expect)).unwrap();
            let refused = campaign::load(&file.display().to_string()).unwrap_err().to_string();
            assert!(refused.contains(expected), "{refused}");
        }
        std::fs::write(&file, text.replace("mine.yaml", "other.yaml")).unwrap();
        let missing = campaign::load(&file.display().to_string()).unwrap_err().to_string();
        assert!(
            missing.contains("campaign.yaml:2:10") && missing.contains("cannot read the subject file"),
            "{missing}"
        );
        std::fs::write(&file, text.replace("subject: mine.yaml", "cluster: {nodes: 3}")).unwrap();
        let own_node_error = campaign::load(&file.display().to_string()).unwrap_err().to_string();
        assert!(own_node_error.contains("does not support the `list-append` workload"), "{own_node_error}");
    }
}
