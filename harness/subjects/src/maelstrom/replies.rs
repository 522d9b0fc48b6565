//! Validates replies against the schemas of Maelstrom's workloads (`doc/workloads.md`).
//!
//! As in Maelstrom, `null` is a valid empty list, because Go encodes a nil slice that way. It is
//! not a valid empty object.

use serde_json::Value;

/// The fields that any reply may have.
const COMMON_FIELDS: [&str; 3] = ["type", "in_reply_to", "msg_id"];

/// The result that a successful reply must contain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expected {
    /// The reply only acknowledges the request.
    Nothing,
    /// A field with any value.
    Any(&'static str),
    /// A field with an integer.
    Integer(&'static str),
    /// A field with a list.
    List(&'static str),
    /// The field `offsets`, with an integer for each key.
    Offsets,
    /// The field `msgs`, with a list of `[offset, message]` pairs for each key.
    Messages,
    /// The field `txn`, with the requested transaction and the values that it read.
    Transaction {
        /// Whether each read returns a list.
        reads_lists: bool,
    },
}

impl Expected {
    /// Returns the name of the field that contains the result.
    pub(super) fn field(self) -> Option<&'static str> {
        match self {
            Expected::Nothing => None,
            Expected::Any(field) | Expected::Integer(field) | Expected::List(field) => Some(field),
            Expected::Offsets => Some("offsets"),
            Expected::Messages => Some("msgs"),
            Expected::Transaction { .. } => Some("txn"),
        }
    }

    /// Returns the result in the reply to a request.
    ///
    /// # Errors
    /// Returns a description of the reply if it has the wrong type or shape.
    pub(super) fn result(self, request: &Value, reply: &Value) -> Result<Value, String> {
        let reply_type = format!("{}_ok", request["type"].as_str().unwrap_or_default());
        if reply["type"] != reply_type.as_str() {
            return Err(format!("a reply whose type is not `{reply_type}`"));
        }
        let Some(field) = self.field() else { return Ok(Value::Null) };
        let value = reply.get(field).ok_or_else(|| format!("a `{reply_type}` reply without `{field}`"))?;
        let all_values = |is_valid: fn(&Value) -> bool| value.as_object().is_some_and(|map| map.values().all(is_valid));
        let (result, shape) = match self {
            Expected::Nothing | Expected::Any(_) => return Ok(value.clone()),
            Expected::Integer(_) => (value.is_i64().then(|| value.clone()), "an integer"),
            Expected::List(_) => (list(value).map(Value::from), "a list"),
            Expected::Offsets => (all_values(Value::is_i64).then(|| value.clone()), "an object of integers"),
            Expected::Messages => {
                (all_values(is_message_list).then(|| value.clone()), "an object of lists of [offset, message] pairs")
            }
            Expected::Transaction { reads_lists } => (
                completed_transaction(&request["txn"], value, reads_lists),
                "the requested transaction with the values of its reads filled in",
            ),
        };
        result.ok_or_else(|| format!("a `{reply_type}` reply whose `{field}` is not {shape}"))
    }

    /// Returns a field of the reply that its schema does not have.
    pub(super) fn extra_field(self, reply: &Value) -> Option<&str> {
        let mut fields = reply.as_object()?.keys().map(String::as_str);
        fields.find(|field| !COMMON_FIELDS.contains(field) && Some(*field) != self.field())
    }
}

fn list(value: &Value) -> Option<&[Value]> {
    if value.is_null() { Some(&[]) } else { value.as_array().map(Vec::as_slice) }
}

fn is_message_list(value: &Value) -> bool {
    let is_pair = |pair: &Value| matches!(list(pair), Some([offset, _]) if offset.is_i64());
    list(value).is_some_and(|pairs| pairs.iter().all(is_pair))
}

/// Returns the requested transaction with the values that the reply gives for its reads, or `None`
/// if the reply describes a different transaction.
fn completed_transaction(requested: &Value, replied: &Value, reads_lists: bool) -> Option<Value> {
    let requested = list(requested)?;
    let replied = list(replied)?;
    if requested.len() != replied.len() {
        return None;
    }
    // A node that stores its keys in a JSON object may return the key 3 as "3".
    let key_text = |key: &Value| key.as_str().map_or_else(|| key.to_string(), str::to_owned);
    let complete = |(requested, replied): (&Value, &Value)| {
        let [f, key, value] = list(replied)? else { return None };
        let is_valid_value = if f == "r" { !reads_lists || list(value).is_some() } else { *value == requested[2] };
        (*f == requested[0] && key_text(key) == key_text(&requested[1]) && is_valid_value)
            .then(|| Value::from(vec![f.clone(), requested[1].clone(), value.clone()]))
    };
    requested.iter().zip(replied).map(complete).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn replies_need_the_right_type_and_shape() {
        let request = json!({ "type": "x", "txn": [["r", 3, null], ["append", 4, 9]] });
        let transaction = Expected::Transaction { reads_lists: true };
        let completed = json!([["r", 3, [1]], ["append", 4, 9]]);
        for (expected, value, result) in [
            (Expected::Integer("value"), json!(-3), Some(json!(-3))),
            (Expected::Integer("value"), json!("3"), None),
            (Expected::Integer("value"), json!(3.0), None),
            (Expected::List("value"), json!(null), Some(json!([]))),
            (Expected::List("value"), json!(7), None),
            (Expected::Offsets, json!({ "1": -1 }), Some(json!({ "1": -1 }))),
            (Expected::Offsets, json!({ "1": null }), None),
            (Expected::Messages, json!({ "1": null }), Some(json!({ "1": null }))),
            (Expected::Messages, json!({ "1": [5] }), None),
            (Expected::Messages, json!([]), None),
            (transaction, json!([["r", "3", [1]], ["append", 4, 9]]), Some(completed)),
            (transaction, json!([["r", 3, 1], ["append", 4, 9]]), None),
            (transaction, json!([["r", 3, null], ["append", 4, 8]]), None),
            (transaction, json!([["r", 3, null]]), None),
        ] {
            let field = expected.field().unwrap();
            let reply = json!({ "type": "x_ok", field: value });
            assert_eq!(expected.result(&request, &reply).ok(), result, "{reply}");
            assert_eq!(expected.extra_field(&reply), None);
            assert!(expected.result(&request, &json!({ "type": "x_ok" })).unwrap_err().contains("without"));
            assert!(expected.result(&request, &json!({ "type": "y_ok", field: value })).unwrap_err().contains("type"));
        }
        assert_eq!(Expected::Nothing.extra_field(&json!({ "type": "x_ok", "value": 1 })), Some("value"));
    }
}
