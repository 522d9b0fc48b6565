//! Who speaks to a subject: a name, or a map that says more.

use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::{Command, MaelstromNetwork};

const ALLOWED: &str = "the name of a client, {program: [...]}, {program: [...], shared: true} or {maelstrom: {...}}";

/// Who speaks to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Client {
    /// Maelstrom's node protocol: JSON lines on the standard input and output of the nodes, over a network in the harness.
    Maelstrom(MaelstromNetwork),
    /// A program that takes a request on each line of its standard input and answers on its standard output, both in JSON.
    #[serde(untagged)]
    Program {
        /// Starts it.
        #[serde(rename = "program")]
        command: Command,
        /// One process is all clients, and answers in any order; else each client has its own.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        shared: bool,
    },
    /// One that is built in.
    #[serde(untagged)]
    BuiltIn(String),
}

impl Client {
    /// Its command, if it is a program.
    pub fn program(&self) -> Option<&Command> {
        match self {
            Client::Program { command, .. } => Some(command),
            Client::Maelstrom(_) | Client::BuiltIn(_) => None,
        }
    }
}

// Derived, it would say of every mistake no more than that no variant matches, and refuse numbers among the words of a command.
impl<'de> Deserialize<'de> for Client {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Client, D::Error> {
        deserializer.deserialize_any(NameOrMap)
    }
}

struct NameOrMap;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Keys {
    program: Option<Command>,
    #[serde(default)]
    shared: bool,
    maelstrom: Option<MaelstromNetwork>,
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
        match Keys::deserialize(MapAccessDeserializer::new(map))? {
            Keys { program: Some(command), shared, maelstrom: None } => Ok(Client::Program { command, shared }),
            Keys { program: None, shared: false, maelstrom: Some(network) } => Ok(Client::Maelstrom(network)),
            _ => Err(Error::custom(format!("`client` must be {ALLOWED}"))),
        }
    }
}
