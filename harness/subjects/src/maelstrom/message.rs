//! One message, as it stands on a line.

use std::net::Ipv4Addr;

use hearsay_core::NodeId;
use hearsay_sandbox::addresses;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// What a program sends to another.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Message {
    /// Who sent it.
    pub(super) src: String,
    /// Whom it is for.
    pub(super) dest: String,
    /// What it says.
    pub(super) body: Value,
}

impl Message {
    /// What a line says.
    ///
    /// # Errors
    /// It is no message, as a sentence.
    pub(super) fn parse(line: &str) -> Result<Message, String> {
        let message: Message =
            serde_json::from_str(line).map_err(|error| format!("a line that is not a valid message ({error})"))?;
        if message.body.is_object() { Ok(message) } else { Err("a message whose body is not a JSON object".to_owned()) }
    }

    /// As nodes read it.
    pub(super) fn line(&self) -> String {
        format!("{}\n", serde_json::to_string(self).expect("a message is JSON"))
    }

    /// What sort of message it is, such as `read_ok`.
    pub(super) fn kind(&self) -> &str {
        self.body["type"].as_str().unwrap_or_default()
    }

    /// Whether a client sent it or is to get it.
    pub(super) fn involves_client(&self) -> bool {
        is_client(&self.src) || is_client(&self.dest)
    }
}

/// Whether a name is one of a client: `c` with a number.
pub(super) fn is_client(name: &str) -> bool {
    numbered(name, 'c').is_some()
}

/// Where somebody is, as firewalls know it; `None` for services, which no partition cuts off.
pub(super) fn address(name: &str) -> Option<Ipv4Addr> {
    let node = numbered(name, 'n').and_then(|number| u16::try_from(number).ok());
    node.map(|number| addresses::node(NodeId(number))).or_else(|| is_client(name).then_some(addresses::CLIENTS))
}

fn numbered(name: &str, letter: char) -> Option<u64> {
    name.strip_prefix(letter)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_messages_or_say_what_they_are() {
        let message = Message::parse(r#"{"id": 3, "src": "n1", "dest": "c2", "body": {"type": "echo_ok"}}"#).unwrap();
        assert_eq!((message.kind(), message.involves_client()), ("echo_ok", true));
        assert_eq!(Message::parse(&message.line()), Ok(message));
        for bad in ["hello", "[]", r#"{"src": "n1", "body": {}}"#, r#"{"src": "n1", "dest": "n2", "body": 5}"#] {
            assert!(Message::parse(bad).unwrap_err().contains("message"), "{bad}");
        }
        assert_eq!(address("n2"), Some(addresses::node(NodeId(2))));
        assert_eq!((address("c7"), address("lin-kv")), (Some(addresses::CLIENTS), None));
    }
}
