//! Parses the structured arguments of transactions and polls for the built-in clients.

use serde_json::{Value, json};

use super::connections::failed;
use crate::Answer;
use crate::request::Request;

/// The maximum number of messages that a poll returns for one key.
pub(super) const POLL_MESSAGES_MAX: u64 = 128;

/// One step of a transaction.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Step<'a> {
    pub(super) key: &'a str,
    pub(super) access: Access<'a>,
}

/// The way in which a step uses its key.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Access<'a> {
    ReadList,
    ReadRegister,
    Append(&'a Value),
    Write(&'a Value),
}

impl Step<'_> {
    /// Returns the step as it appears in a response. `stored` is the result of a read, or null if
    /// the key is absent. Writes ignore it.
    pub(super) fn completed(self, stored: &Value) -> Value {
        match self.access {
            Access::ReadList if stored.is_null() => json!(["r", self.key, []]),
            Access::ReadList | Access::ReadRegister => json!(["r", self.key, stored]),
            Access::Append(element) => json!(["append", self.key, element]),
            Access::Write(value) => json!(["w", self.key, value]),
        }
    }
}

/// Returns the steps of a `txn` request, or a failure if any step does not fit the data type.
pub(super) fn steps(request: &Request) -> Result<Vec<Step<'_>>, Answer> {
    let steps =
        request.value.as_array().and_then(|steps| steps.iter().map(|step| parse_step(request.data, step)).collect());
    steps.ok_or_else(|| invalid(request))
}

fn parse_step<'a>(data: &str, step: &'a Value) -> Option<Step<'a>> {
    let access = match (data, step[0].as_str()?) {
        ("list", "r") => Access::ReadList,
        ("list", "append") => Access::Append(&step[2]),
        ("register", "r") => Access::ReadRegister,
        ("register", "w") => Access::Write(&step[2]),
        _ => return None,
    };
    Some(Step { key: step[1].as_str()?, access })
}

/// Returns the keys of a `poll` request, each with the first offset to return.
pub(super) fn positions(request: &Request) -> Result<Vec<(&str, u64)>, Answer> {
    let offsets = request.value.as_object().ok_or_else(|| invalid(request))?;
    offsets.iter().map(|(key, offset)| Ok((key.as_str(), offset.as_u64().ok_or_else(|| invalid(request))?))).collect()
}

fn invalid(request: &Request) -> Answer {
    failed(format!("the client does not support `{}` on a {} with {}", request.f, request.data, request.value))
}

#[cfg(test)]
mod tests {
    use super::super::connections::mock;
    use super::*;

    #[test]
    fn an_absent_list_is_empty_and_an_absent_register_is_null() {
        for (data, absent) in [("list", json!([])), ("register", Value::Null)] {
            let request = mock::request("txn", data, json!([["r", "k1", null]]));
            assert_eq!(steps(&request).unwrap()[0].completed(&Value::Null), json!(["r", "k1", absent]));
        }
    }

    #[test]
    fn an_unknown_step_is_not_taken_for_a_read() {
        for (data, function) in [("list", "w"), ("register", "append"), ("register", "delete")] {
            let request = mock::request("txn", data, json!([["r", "k1", null], [function, "k1", 5]]));
            assert!(matches!(steps(&request), Err(Answer::Fail(_))), "{function} on a {data}");
        }
    }
}
