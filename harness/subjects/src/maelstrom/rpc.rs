//! Sends one request to a node and interprets the reply.

use hearsay_core::NodeId;
use serde_json::Value;

use super::replies::Expected;
use super::router::Router;
use crate::Answer;

/// The error codes which guarantee that a request had no effect (`doc/protocol.md`).
const DEFINITE_ERRORS: [u64; 9] = [1, 10, 11, 12, 14, 20, 21, 22, 30];

/// A named client on the network.
pub(super) struct Caller {
    pub(super) router: Router,
    /// The client's name in messages, such as `c3`.
    pub(super) name: String,
}

impl Caller {
    /// Sends a request and returns the result in its reply.
    pub(super) async fn call(&self, node: NodeId, request: Value, expected: Expected) -> Result<Value, Failure> {
        self.router.net().check_ready(node).map_err(Failure::NotSent)?;
        let reply = self.router.request(&self.name, node, request.clone()).await.map_err(Failure::NoReply)?;
        if reply["type"] == "error" {
            return Err(Failure::Error { code: reply["code"].as_u64().unwrap_or(0), text: reply["text"].to_string() });
        }
        let result = expected.result(&request, &reply);
        let statistics = &mut self.router.net().statistics;
        match result {
            Ok(result) => {
                if let Some(field) = expected.extra_field(&reply) {
                    let description = format!("a reply with the extra field `{field}`, which Maelstrom would reject");
                    statistics.warn(&node.to_string(), &description, &reply.to_string());
                }
                Ok(result)
            }
            Err(description) => {
                statistics.protocol_error(&node.to_string(), &description, &reply.to_string());
                Err(Failure::Malformed { reason: format!("{node} sent {description}"), reply })
            }
        }
    }
}

/// The reason why a request has no result.
pub(super) enum Failure {
    /// The node was not ready, so the request was not sent.
    NotSent(String),
    /// The node exited before it replied.
    NoReply(String),
    /// The node replied with an error.
    Error { code: u64, text: String },
    /// The reply has the wrong type or shape.
    Malformed { reason: String, reply: Value },
}

impl Failure {
    /// Returns the error text for the history.
    pub(super) fn reason(self) -> String {
        match self {
            Failure::Error { code, text } => format!("error {code}: {text}"),
            Failure::NotSent(reason) | Failure::NoReply(reason) | Failure::Malformed { reason, .. } => reason,
        }
    }
}

impl From<Failure> for Answer {
    fn from(failure: Failure) -> Answer {
        let is_definite = match &failure {
            Failure::NotSent(_) => true,
            Failure::Error { code, .. } => DEFINITE_ERRORS.contains(code),
            Failure::NoReply(_) | Failure::Malformed { .. } => false,
        };
        if is_definite { Answer::Fail(failure.reason()) } else { Answer::Unknown(failure.reason()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_definite_error_codes_fail_an_operation() {
        let answer = |code| Answer::from(Failure::Error { code, text: "text".to_owned() });
        assert_eq!(answer(22), Answer::Fail("error 22: text".to_owned()));
        for code in [0, 13, 1000] {
            assert!(matches!(answer(code), Answer::Unknown(_)), "{code}");
        }
    }
}
