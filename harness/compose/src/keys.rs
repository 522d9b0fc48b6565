//! Consumes the keys of a normalized project, and lists the keys that remain.
//!
//! A consumed value becomes null. A value of an unexpected form stays, so it is reported.

use std::collections::BTreeMap;

use serde_json::Value;

/// The path of each key that was not carried over, with an explanation that may be empty.
pub(crate) type Omitted = BTreeMap<String, String>;

/// Explanations for the keys whose paths begin with these prefixes.
const EXPLANATIONS: [(&str, &str); 11] = [
    ("build.", "run `docker compose build` first, or set the image's parameter"),
    ("deploy.restart_policy.", "Hearsay uses its own delays and limits"),
    ("extra_hosts", "only the names of nodes resolve"),
    ("healthcheck.", "Hearsay polls at its own pace"),
    ("network_mode", "each node has its own network, so replace localhost with the names of services"),
    ("networks.", "all nodes share one network, whose addresses Hearsay assigns"),
    ("ports.", "clients reach every port at the service's name, not at localhost"),
    ("stop_grace_period", "set `stop_timeout` for the whole subject"),
    ("read_only", "the image's files are writable"),
    ("tty", "the standard input stays open, but it is not a terminal"),
    ("volumes_from", "only the volumes that a running service lists itself are shared"),
];

/// Consumes the value at a JSON pointer if `read` accepts it.
pub(crate) fn take<T>(parent: &mut Value, pointer: &str, read: impl FnOnce(&Value) -> Option<T>) -> Option<T> {
    let value = parent.pointer_mut(pointer)?;
    let result = read(value)?;
    *value = Value::Null;
    Some(result)
}

/// Consumes the value at a JSON pointer if it is `expected`, and returns whether it was.
pub(crate) fn take_equal(parent: &mut Value, pointer: &str, expected: impl Into<Value>) -> bool {
    take(parent, pointer, |value| (*value == expected.into()).then_some(())).is_some()
}

pub(crate) fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}

pub(crate) fn texts(value: &Value) -> Option<Vec<String>> {
    value.as_array()?.iter().map(text).collect()
}

/// Iterates over the map under a key, if there is one.
pub(crate) fn entries<'a>(parent: &'a mut Value, key: &str) -> impl Iterator<Item = (&'a String, &'a mut Value)> {
    parent.get_mut(key).and_then(Value::as_object_mut).into_iter().flatten()
}

/// Iterates over the list under a key, if there is one.
pub(crate) fn items<'a>(parent: &'a mut Value, key: &str) -> impl Iterator<Item = &'a mut Value> {
    parent.get_mut(key).and_then(Value::as_array_mut).into_iter().flatten()
}

/// Adds the path of every value that was not consumed. The values may be secret, so they are not
/// reported.
pub(crate) fn add_remainder(value: &Value, path: &str, omitted: &mut Omitted) {
    match value {
        Value::Null => {}
        // An extension only holds text for YAML anchors or other tools, so its name is enough.
        Value::Object(map) if !path.starts_with("x-") => {
            let separator = if path.is_empty() { "" } else { "." };
            for (key, value) in map {
                add_remainder(value, &format!("{path}{separator}{key}"), omitted);
            }
        }
        Value::Array(list) => {
            for item in list {
                add_remainder(item, path, omitted);
            }
        }
        _ => {
            let known = EXPLANATIONS.iter().find(|(prefix, _)| path.starts_with(prefix));
            omitted.entry(path.to_owned()).or_insert_with(|| known.map_or("", |(_, text)| text).to_owned());
        }
    }
}
