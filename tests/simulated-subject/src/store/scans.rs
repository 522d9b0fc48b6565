//! Scans and range deletes, which visit each key of their range like a single operation.

use hearsay_core::NodeId;
use hearsay_subjects::Request;
use serde_json::{Value, json};

use super::Store;
use super::node::{Key, Token};
use super::requests::Failure;
use crate::bug::Bug;
use crate::design::DataType;

impl Store {
    pub(super) fn scan(&mut self, node: NodeId, request: &Request) -> Result<Value, Failure> {
        let limit = request.value.as_u64().ok_or(Failure::Unsupported)? as usize;
        let mut rows = Vec::new();
        let mut tombstones = 0;
        for (name, key) in self.keys_from(&request.key, |name| name.starts_with(&request.key)) {
            if rows.len() == limit {
                break;
            }
            let response = match self.case.design.data_type {
                DataType::Siblings => self.siblings(node, key),
                _ => self.read_through_leader(node, key)?,
            };
            if response.result.is_null() || response.result == json!([]) {
                tombstones += usize::from(response.version.is_some());
            } else if self.has(Bug::ShortScans) && rows.len() + tombstones >= limit {
                self.note_effect(format!("a scan through {node} ended before {name}"));
                break;
            } else {
                rows.push(json!([name, response.result]));
            }
        }
        Ok(rows.into())
    }

    pub(super) fn delete_range(&mut self, node: NodeId, request: &Request) -> Result<Value, Failure> {
        let delete = Request { f: "delete", value: Value::Null, ..request.clone() };
        let keys = self.keys_from(&request.key, |name| Some(name) <= request.value.as_str());
        for (position, (_, key)) in keys.into_iter().enumerate() {
            // The earlier deletes have taken effect.
            let partial = |failure| if position == 0 { failure } else { Failure::Unacknowledged };
            self.write(node, key, &delete, &Token::default()).map_err(partial)?;
        }
        Ok(Value::Null)
    }

    /// Returns the known keys from `first` on, as long as they are in the range.
    fn keys_from(&self, first: &str, is_in_range: impl Fn(&str) -> bool) -> Vec<(String, Key)> {
        let keys = self.keys.range(first.to_owned()..).take_while(|(name, _)| is_in_range(name));
        keys.map(|(name, key)| (name.clone(), *key)).collect()
    }
}
