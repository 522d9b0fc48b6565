//! The `client` key of a subject, which is either a name or a map.

use std::num::NonZeroU16;
use std::path::PathBuf;

use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::password::PasswordSource;
use super::secrets::Secret;
use super::{Command, HttpClient, MaelstromNetwork};

const ALLOWED: &str = "the name of a client, {name: ...}, {program: [...]}, {program: [...], shared: true}, {http: {...}} or {maelstrom: {...}}";

/// The client through which Hearsay talks to a subject.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Client {
    /// Maelstrom's node protocol. The nodes exchange JSON lines on standard input and output, and
    /// the harness routes the messages.
    Maelstrom(MaelstromNetwork),
    /// One HTTP request for each operation.
    Http(HttpClient),
    /// A program that reads JSON requests from standard input and writes JSON responses to standard
    /// output, one per line.
    #[serde(untagged)]
    Program {
        /// The command that starts the program.
        #[serde(rename = "program")]
        command: Command,
        /// Whether one process serves all clients and may respond in any order. Otherwise each
        /// client has its own process.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        shared: bool,
    },
    /// The built-in client of this name, with its default options.
    #[serde(untagged)]
    BuiltIn(String),
    /// A built-in client with at least one option.
    #[serde(untagged)]
    Configured(ConfiguredClient),
}

/// A built-in client and its options. [`Subject::password`](super::Subject::password) returns the
/// password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ConfiguredClient {
    /// The name of the built-in client.
    pub name: String,
    /// The port on every node, if it is not the system's default port.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub port: Option<NonZeroU16>,
    /// The user to authenticate as.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The PostgreSQL database to connect to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub database: Option<String>,
    #[serde(flatten)]
    pub(super) password: Option<PasswordSource>,
}

/// The list transactions that a client program supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TransactionShapes {
    /// Any sequence of reads and appends.
    Any,
    /// At most three steps on distinct keys, of which at most one is an append.
    SingleAppend,
}

impl Client {
    /// Returns the client of a subject that has none.
    pub(super) fn none() -> Client {
        Client::BuiltIn("none".to_owned())
    }

    /// Returns whether the subject has a client. Only the `command` workload needs none.
    pub fn exists(&self) -> bool {
        *self != Client::none()
    }

    /// Returns the command of a client program.
    pub fn program(&self) -> Option<&Command> {
        match self {
            Client::Program { command, .. } => Some(command),
            Client::Maelstrom(_) | Client::Http(_) | Client::BuiltIn(_) | Client::Configured(_) => None,
        }
    }

    /// Returns whether the user defines the operations, in a program or as HTTP requests. Such a client can have any
    /// operation and any level.
    pub fn is_user_defined(&self) -> bool {
        matches!(self, Client::Program { .. } | Client::Http(_))
    }

    /// Returns the environment variable that `password_env` names.
    pub fn password_variable(&self) -> Option<&str> {
        match self {
            Client::Configured(ConfiguredClient { password: Some(PasswordSource::Variable(name)), .. }) => Some(name),
            _ => None,
        }
    }

    /// Returns the name of a built-in client, with or without options.
    pub fn built_in(&self) -> Option<&str> {
        match self {
            _ if !self.exists() => None,
            Client::BuiltIn(name) | Client::Configured(ConfiguredClient { name, .. }) => Some(name),
            Client::Maelstrom(_) | Client::Http(_) | Client::Program { .. } => None,
        }
    }
}

// A derived implementation would report every error as "no variant matches", and it would reject
// numbers among the arguments of a command.
impl<'de> Deserialize<'de> for Client {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Client, D::Error> {
        deserializer.deserialize_any(NameOrMap)
    }
}

struct NameOrMap;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Keys {
    name: Option<String>,
    port: Option<NonZeroU16>,
    user: Option<String>,
    password: Option<Secret>,
    password_env: Option<String>,
    password_from: Option<PathBuf>,
    database: Option<String>,
    program: Option<Command>,
    #[serde(default)]
    shared: bool,
    maelstrom: Option<MaelstromNetwork>,
    http: Option<HttpClient>,
}

impl<'de> Visitor<'de> for NameOrMap {
    type Value = Client;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(ALLOWED)
    }

    fn visit_str<E: Error>(self, name: &str) -> Result<Client, E> {
        Ok(match name {
            "maelstrom" => Client::Maelstrom(MaelstromNetwork::default()),
            name => Client::BuiltIn(name.to_owned()),
        })
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Client, A::Error> {
        let Keys {
            name,
            port,
            user,
            password,
            password_env,
            password_from,
            database,
            program,
            shared,
            maelstrom,
            http,
        } = Keys::deserialize(MapAccessDeserializer::new(map))?;
        let mut sources = (password.map(PasswordSource::Literal).into_iter())
            .chain(password_env.map(PasswordSource::Variable))
            .chain(password_from.map(PasswordSource::SubjectFile));
        let password = sources.next();
        if sources.next().is_some() {
            return Err(Error::custom("`client` can have only one of `password`, `password_env` and `password_from`"));
        }
        let has_options = port.is_some() || user.is_some() || password.is_some() || database.is_some();
        if let Some(http) = http {
            if has_options || name.is_some() || program.is_some() || shared || maelstrom.is_some() {
                return Err(Error::custom("`http` must be the only key of `client`"));
            }
            return Ok(Client::Http(http));
        }
        match (name, program, shared, maelstrom) {
            (Some(name), None, false, None) if !has_options => self.visit_str(&name),
            (Some(name), None, false, None) if name != "maelstrom" => {
                Ok(Client::Configured(ConfiguredClient { name, port, user, database, password }))
            }
            _ if has_options => Err(Error::custom(
                "`port`, `user`, `database` and the password apply only to a built-in client, which `name` selects",
            )),
            (None, Some(command), shared, None) => Ok(Client::Program { command, shared }),
            (None, None, false, Some(network)) => Ok(Client::Maelstrom(network)),
            _ => Err(Error::custom(format!("`client` must be {ALLOWED}"))),
        }
    }
}
