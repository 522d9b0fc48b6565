//! Implements `value_bytes`. The system stores long strings, and the history records their numbers.

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_core::NodeId;
use hearsay_engine::client::{decode_value, encode_value_of};
use serde_json::Value;

use crate::Answer;
use crate::clients::Session;
use crate::replies::corrupt;
use crate::request::{NOT_A_REPLICA, Request};

/// Returns a session that pads the written values to `bytes` bytes, unless `bytes` is 0.
pub(crate) fn padded(session: Box<dyn Session>, bytes: u64) -> Box<dyn Session> {
    match usize::try_from(bytes) {
        Ok(bytes @ 1..) => Box::new(Padded { session, bytes }),
        _ => session,
    }
}

struct Padded {
    session: Box<dyn Session>,
    bytes: usize,
}

impl Session for Padded {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        async move {
            let mut request = request.clone();
            if request.f != "scan" {
                pad(&mut request.value, self.bytes);
            }

            let mut answer = self.session.ask(node, &request).await;
            let unpadded = match (&mut answer, request.f) {
                (Answer::Ok(Value::Array(steps)), "txn") => {
                    steps.iter_mut().filter_map(|step| step.get_mut(2)).try_for_each(|value| unpad(value, self.bytes))
                }
                (Answer::Ok(Value::Array(rows)), "scan") => {
                    rows.iter_mut().filter_map(|row| row.get_mut(1)).try_for_each(|value| unpad(value, self.bytes))
                }
                (Answer::Ok(Value::Object(logs)), "poll") => {
                    let pairs = logs.values_mut().filter_map(Value::as_array_mut).flatten();
                    pairs.filter_map(|pair| pair.get_mut(1)).try_for_each(|message| unpad(message, self.bytes))
                }
                (Answer::Ok(result), "read-local") if *result == NOT_A_REPLICA => Ok(()),
                (Answer::Ok(result), "read" | "read-local" | "dequeue" | "drain" | "final-watch") => {
                    unpad(result, self.bytes)
                }
                _ => Ok(()),
            };
            unpadded.err().unwrap_or(answer)
        }
        .boxed()
    }

    fn version(&self) -> Option<u64> {
        self.session.version()
    }

    fn forget(&mut self, node: NodeId) {
        self.session.forget(node);
    }
}

/// Pads the numbers in an argument. The numbers in an object are the offsets of a poll, which stay.
fn pad(value: &mut Value, bytes: usize) {
    if let Some(number) = value.as_u64() {
        *value = String::from_utf8_lossy(&encode_value_of(number, bytes).0).into();
    } else if let Value::Array(items) = value {
        for item in items.iter_mut() {
            pad(item, bytes);
        }
    }
}

/// Replaces padded values with their numbers. A truncated or altered value makes the reply corrupt.
fn unpad(value: &mut Value, bytes: usize) -> Result<(), Answer> {
    let text = match value {
        Value::Null => return Ok(()),
        Value::Array(items) => return items.iter_mut().try_for_each(|item| unpad(item, bytes)),
        Value::String(text) => std::mem::take(text),
        // A bare number is an exact copy only if it was too long to need padding.
        _ => value.to_string(),
    };

    let stored = hearsay_core::Value(text.into_bytes());
    let number = decode_value(&stored).ok().filter(|number| encode_value_of(*number, bytes) == stored);
    let altered = || {
        let text = String::from_utf8_lossy(&stored.0);
        corrupt(format!("(truncated or altered, {} bytes) {text}", stored.0.len()))
    };
    *value = number.ok_or_else(altered)?.into();
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_an_exact_copy_decodes_to_the_written_number() {
        let mut argument = json!([["append", "k1", 31], {"k1": 4}]);
        pad(&mut argument, 7);
        assert_eq!(argument, json!([["append", "k1", "31|31|3"], {"k1": 4}]));

        let mut result = json!(["31|31|3", null, 1_234_567]);
        unpad(&mut result, 7).unwrap();
        assert_eq!(result, json!([31, null, 1_234_567]));
        for mut altered in [json!("31|31|"), json!("31|31|31"), json!("31|32|3"), json!(""), json!(31)] {
            assert!(unpad(&mut altered, 7).is_err());
        }
    }
}
