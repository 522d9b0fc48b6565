//! A message of Maelstrom's protocol, and its encoding as one line of JSON.

use serde::Deserialize;
use serde_json::{Value, json};

/// A message between nodes, clients and services.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub(super) struct Message {
    /// The name of the sender. A node that forwards a message may keep the original sender here.
    pub(super) src: String,
    /// The name of the recipient.
    pub(super) dest: String,
    /// The payload, a JSON object.
    pub(super) body: Value,
    /// The ID that a node copied from a message that it received.
    #[serde(default)]
    id: Option<i64>,
    /// The line that a node printed. Nodes receive this text instead of a new encoding, which
    /// would round integers that do not fit into 64 bits.
    #[serde(skip)]
    original: Option<String>,
}

impl Message {
    /// Creates a message from a client or a service.
    pub(super) fn new(src: &str, dest: &str, body: Value) -> Message {
        Message { src: src.to_owned(), dest: dest.to_owned(), body, id: None, original: None }
    }

    /// Parses a line that a node printed.
    ///
    /// # Errors
    /// Returns a description of the line if it is not a valid message.
    pub(super) fn parse(line: &str) -> Result<Message, String> {
        let line = line.trim();
        let message: Message =
            serde_json::from_str(line).map_err(|error| format!("a line that is not a valid message ({error})"))?;
        if !line.starts_with('{') {
            return Err("a message that is not a JSON object".to_owned());
        }
        if !message.body.is_object() {
            return Err("a message whose body is not a JSON object".to_owned());
        }
        Ok(Message { original: Some(line.to_owned()), ..message })
    }

    /// Encodes the message for a node. Maelstrom gives every message an `id`, and some nodes
    /// require that field, so `id` is added unless the message has one.
    pub(super) fn line(&self, id: u64) -> String {
        match &self.original {
            Some(line) if self.id.is_some() => format!("{line}\n"),
            Some(line) => format!("{},\"id\":{id}}}\n", &line[..line.len() - 1]),
            None => format!("{}\n", json!({ "id": id, "src": self.src, "dest": self.dest, "body": self.body })),
        }
    }

    /// Returns the body for a client.
    ///
    /// A generated ID that is an integer of more than 64 bits becomes a string of its digits. As a
    /// floating-point number it would be rounded, and distinct IDs would look like duplicates.
    pub(super) fn into_reply(mut self) -> Value {
        if let Some(id) = self.body.get_mut("id").filter(|id| id.is_f64())
            && let Some(line) = &self.original
        {
            let mut numbers = line.split(|c: char| !c.is_ascii_digit() && !"+-.eE".contains(c));
            let is_the_id = |number: &&str| {
                !number.contains(['.', 'e', 'E']) && serde_json::from_str::<Value>(number).is_ok_and(|n| n == *id)
            };
            if let Some(digits) = numbers.find(is_the_id) {
                *id = digits.into();
            }
        }
        self.body
    }

    /// Returns the message type, such as `read_ok`.
    pub(super) fn kind(&self) -> &str {
        self.body["type"].as_str().unwrap_or_default()
    }

    /// Returns whether the sender or the recipient is a client.
    pub(super) fn involves_client(&self) -> bool {
        is_client(&self.src) || is_client(&self.dest)
    }
}

/// Returns whether a name belongs to a client: `c` followed by a number.
pub(super) fn is_client(name: &str) -> bool {
    name.strip_prefix('c').is_some_and(|number| number.parse::<u64>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_lines_are_parsed_and_invalid_lines_are_described() {
        let message = Message::parse(r#"{"id": 3, "src": "n1", "dest": "c2", "body": {"type": "echo_ok"}}"#).unwrap();
        assert_eq!((message.kind(), message.involves_client()), ("echo_ok", true));
        assert_eq!(Message::parse(&message.line(9)), Ok(message));
        for invalid in [
            "hello",
            r#"["n1", "n2", {}]"#,
            r#"{"src": "n1", "body": {}}"#,
            r#"{"src": "n1", "dest": "n2", "body": 5}"#,
        ] {
            assert!(Message::parse(invalid).unwrap_err().contains("message"), "{invalid}");
        }
    }

    #[test]
    fn large_integers_are_not_rounded() {
        let digits = "340282366920938463463374607431768211001";
        let message = Message::parse(&format!(r#"{{"src":"n1","dest":"c1","body":{{"id":{digits}}}}}"#)).unwrap();
        assert_eq!(
            message.line(7),
            format!("{{\"src\":\"n1\",\"dest\":\"c1\",\"body\":{{\"id\":{digits}}},\"id\":7}}\n")
        );
        assert_eq!(message.into_reply()["id"], digits);
    }
}
