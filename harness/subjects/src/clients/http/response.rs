//! Turns an HTTP response into the result of an operation.

use hearsay_plan::subject::{HttpOperation, HttpOutcome};
use hyper::StatusCode;
use serde_json::{Value, json};

use crate::Answer;
use crate::clients::connections::{failed, mismatch, unknown};
use crate::replies::{excerpt, is_quoted_integer, malformed};
use crate::request::Request;

/// Returns the result of an operation.
pub(super) fn interpret(request: &Request, operation: &HttpOperation, status: StatusCode, body: &[u8]) -> Answer {
    let text = String::from_utf8_lossy(body);
    let text = text.trim_end_matches(['\r', '\n']);
    let reason = || format!("HTTP status {status}: {}", excerpt(text));
    match operation.outcome(status.as_u16()) {
        HttpOutcome::Ok => result(request, operation, text),
        HttpOutcome::Absent => Answer::Ok(empty(request)),
        HttpOutcome::Fail => failed(reason()),
        HttpOutcome::PreconditionFailed => mismatch(),
        HttpOutcome::Unknown if request.is_read() && status == StatusCode::NOT_FOUND => {
            failed(format!("{} (if the key has no value, add `statuses: {{404: absent}}`)", reason()))
        }
        HttpOutcome::Unknown if request.is_read() => failed(reason()),
        HttpOutcome::Unknown => unknown(reason()),
    }
}

/// Returns the version in a response, if the subject says where it is.
pub(super) fn version(operation: &HttpOperation, body: &[u8]) -> Option<u64> {
    let pointer = operation.version.as_ref()?;
    let document: Value = serde_json::from_slice(body).ok()?;
    let version = document.pointer(pointer)?;
    version.as_u64().or_else(|| version.as_str()?.parse().ok())
}

fn result(request: &Request, operation: &HttpOperation, text: &str) -> Answer {
    let has_result = request.is_read()
        || request.is_custom()
        || matches!(request.f, "txn" | "dequeue" | "drain" | "send" | "generate");
    let document = serde_json::from_str::<Value>(text);
    let found = match (&operation.result, document) {
        (None, _) if !has_result => return Answer::Ok(Value::Null),
        (None, _) if text.is_empty() => Value::Null,
        // Other JSON text is no canonical integer, so it must stay as it is to count as corrupt.
        (None, Ok(Value::Number(number))) if number.to_string() != text => text.into(),
        (None, document) => document.unwrap_or_else(|_| text.into()),
        (Some(pointer), Ok(document)) => match select(&document, pointer) {
            Some(found) => found,
            None if operation.optional => Value::Null,
            None => {
                let help = "correct `result`, or add `optional: true` if this means that the key has no value";
                return malformed(format!("the response {} has no {pointer}; {help}", excerpt(text)));
            }
        },
        (Some(_), Err(_)) => return malformed(format!("the response is not JSON: {}", excerpt(text))),
    };

    let has_names = request.is_custom() || matches!(request.data, "membership" | "ids") || request.f == "leader";
    Answer::Ok(match found {
        Value::Null => empty(request),
        found if has_names || matches!(request.f, "scan" | "txn") => found,
        found => with_integers(found),
    })
}

/// Returns the result of a read that found nothing.
fn empty(request: &Request) -> Value {
    match (request.data, request.f) {
        ("set" | "broadcast" | "membership", "read") | ("register", "scan") | ("queue", "drain") => json!([]),
        ("counter", "read") => json!(0),
        _ => Value::Null,
    }
}

/// Follows a JSON Pointer in which `*` stands for every item of a list.
fn select(document: &Value, pointer: &str) -> Option<Value> {
    let star = pointer
        .match_indices("/*")
        .map(|(at, _)| at)
        .find(|at| matches!(pointer.as_bytes().get(at + 2), None | Some(b'/')));
    let Some(at) = star else { return document.pointer(pointer).cloned() };
    match document.pointer(&pointer[..at])? {
        Value::Null => Some(Value::Null),
        items => items.as_array()?.iter().map(|item| select(item, &pointer[at + 2..])).collect(),
    }
}

/// Converts the integers that a store of strings has returned as strings.
fn with_integers(value: Value) -> Value {
    match value {
        Value::Array(items) => items.into_iter().map(with_integers).collect(),
        Value::Object(entries) => entries.into_iter().map(|(name, value)| (name, with_integers(value))).collect(),
        _ if is_quoted_integer(&value) => value.as_str().and_then(|text| text.parse::<i64>().ok()).into(),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clients::connections::mock;

    fn answer(f: &'static str, data: &'static str, mut keys: Value, status: u16, body: &str) -> Answer {
        keys["url"] = "http://{address}/".into();
        let operation = serde_json::from_value(keys).unwrap();
        interpret(
            &mock::request(f, data, Value::Null),
            &operation,
            StatusCode::from_u16(status).unwrap(),
            body.as_bytes(),
        )
    }

    #[test]
    fn a_write_fails_only_with_a_status_that_the_subject_names() {
        let statuses = json!({"statuses": {"4xx": "fail", "408": "unknown", "202": "unknown"}});
        let write = |keys: &Value, status| answer("write", "register", keys.clone(), status, "text");
        for status in [307, 400, 404, 500, 503] {
            assert!(matches!(write(&json!({}), status), Answer::Unknown(_)), "{status}");
        }
        assert_eq!(write(&statuses, 204), Answer::Ok(Value::Null));
        assert!(matches!(write(&statuses, 400), Answer::Fail(_)));
        assert!([202, 408, 500].iter().all(|status| matches!(write(&statuses, *status), Answer::Unknown(_))));
    }

    #[test]
    fn results_are_found_in_the_usual_forms() {
        for (data, keys, status, body, expected) in [
            ("register", json!({}), 200, "5\n", json!(5)),
            ("register", json!({}), 200, "12#x", json!("12#x")),
            ("register", json!({}), 200, "5.00", json!("5.00")),
            ("register", json!({"statuses": {"404": "absent"}}), 404, "no", Value::Null),
            ("register", json!({"result": "/a/b"}), 200, r#"{"a": {"b": "5"}}"#, json!(5)),
            ("register", json!({"result": "/a", "optional": true}), 200, "{}", Value::Null),
            ("counter", json!({"statuses": {"404": "absent"}}), 404, "", json!(0)),
            ("set", json!({"result": "/items/*"}), 200, r#"{"items": null}"#, json!([])),
            ("membership", json!({"result": "/*/name"}), 200, r#"[{"name": "1"}, {"name": "n2"}]"#, json!(["1", "n2"])),
        ] {
            assert_eq!(answer("read", data, keys, status, body), Answer::Ok(expected), "{body}");
        }
        for body in ["{}", "<html>"] {
            assert!(matches!(answer("read", "register", json!({"result": "/a"}), 200, body), Answer::Unknown(_)));
        }
    }
}
