//! The `leader` key of a subject, which tells Hearsay how to find the leader.

use serde::de::value::SeqAccessDeserializer;
use serde::de::{Error, SeqAccess, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::Command;

/// The way to ask a node which node is the leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum LeaderQuery {
    /// The client program answers `leader` requests.
    Client,
    /// A command prints the name or address of the leader.
    #[serde(untagged)]
    Command(Command),
}

// A derived implementation would refuse numbers among the arguments of a command.
impl<'de> Deserialize<'de> for LeaderQuery {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<LeaderQuery, D::Error> {
        deserializer.deserialize_any(WordOrCommand)
    }
}

struct WordOrCommand;

impl<'de> Visitor<'de> for WordOrCommand {
    type Value = LeaderQuery;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("`client`, or a command as a list of the program and its arguments")
    }

    fn visit_str<E: Error>(self, word: &str) -> Result<LeaderQuery, E> {
        if word == "client" { Ok(LeaderQuery::Client) } else { Err(E::invalid_value(Unexpected::Str(word), &self)) }
    }

    fn visit_seq<A: SeqAccess<'de>>(self, arguments: A) -> Result<LeaderQuery, A::Error> {
        Command::deserialize(SeqAccessDeserializer::new(arguments)).map(LeaderQuery::Command)
    }
}
