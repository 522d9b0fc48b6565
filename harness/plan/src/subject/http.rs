//! The key `client.http`, which maps each operation to an HTTP request.

use std::collections::BTreeMap;

use hearsay_faults::key;
use hearsay_faults::reading::{KeySpec, Shape, join};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::Subject;
use super::secrets::placeholder::split_at_placeholders;

/// The placeholders that a request fills in.
pub(super) const PLACEHOLDERS: [&str; 7] = ["key", "value", "expected", "level", "client", "node", "address"];
/// The start of every URL. Faults assume that a request goes to the node that Hearsay has chosen.
const ORIGIN: &str = "http://{address}";

/// The data types of the client protocol, each with its operations. A custom workload names its own.
const OPERATIONS: [(&str, &[&str]); 13] = [
    ("register", &["read", "write", "delete", "cas", "read-local", "scan", "delete-range", "txn", "revision"]),
    ("list", &["txn"]),
    ("set", &["read", "add", "remove"]),
    ("counter", &["read", "add"]),
    ("bank", &["read", "transfer"]),
    ("queue", &["enqueue", "dequeue", "drain"]),
    ("log", &["send", "poll"]),
    ("ids", &["generate"]),
    ("lock", &["acquire", "release", "read"]),
    ("broadcast", &["publish", "read"]),
    ("membership", &["read"]),
    ("cluster", &["leader", "pending"]),
    ("custom", &[]),
];

pub(super) const HTTP_KEYS: &[KeySpec] = &[
    key!("headers", HEADERS, default "{}", "The headers of every request."),
    key!(
        "operations",
        Shape::Dictionary("data type", &Shape::Dictionary("operation", &Shape::Map(OPERATION_KEYS))),
        required,
        "The request for each [operation](client-protocol.md#operations) of each data type."
    ),
];

const HEADERS: Shape = Shape::Dictionary("header", &Shape::Scalar);

const OPERATION_KEYS: &[KeySpec] = &[
    key!(
        "url",
        Shape::Pattern { label: "URL", regex: r"^http://\{address\}", example: "http://{address}:8080/kv/{key}" },
        required,
        "The URL, whose host must be `{address}`."
    ),
    key!("method", Shape::Word(&["GET", "PUT", "POST", "PATCH", "DELETE"]), unset "`GET` for a read without a body, and otherwise `POST`",
        "The method of the request."),
    key!("headers", HEADERS, default "{}", "Further headers."),
    key!("body", Shape::Any("value"), unset "no body", "A text, or a map or a list that is sent as JSON."),
    key!("result", POINTER, unset "the entire body",
        "The JSON Pointer of the result in the response. A `*` stands for every item of a list."),
    key!("optional", Shape::Boolean, default "false",
        "Whether a response without that result means that the key has no value."),
    key!("version", POINTER, unset "no version", "The JSON Pointer of the [version](client-protocol.md#versions)."),
    key!("statuses", Shape::Dictionary("status", &Shape::Word(&["ok", "absent", "fail", "precondition-failed", "unknown"])),
        unset "`2xx` is `ok`, and every other status is `unknown`", "The outcome of a status such as `404`, or of a class such as `4xx`."),
];

const POINTER: Shape = Shape::Pattern { label: "JSON Pointer", regex: "^/", example: "/value" };

/// The requests of a client without code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HttpClient {
    /// The headers of every request.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, String>,
    /// The requests, by data type and operation.
    pub operations: BTreeMap<String, BTreeMap<String, HttpOperation>>,
}

/// The request for one operation, and the meaning of its response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HttpOperation {
    url: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    method: Option<Method>,
    /// The headers in addition to those of every request.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, String>,
    /// A string is sent as it is, and any other value as JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<Value>,
    /// The JSON Pointer of the result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<String>,
    /// Whether a missing result means that the key has no value.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub optional: bool,
    /// The JSON Pointer of the version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    statuses: BTreeMap<String, HttpOutcome>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum Method {
    Get,
    Put,
    Post,
    Patch,
    Delete,
}

/// The meaning of a status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HttpOutcome {
    /// The operation took effect.
    Ok,
    /// The operation succeeded, and found no value.
    Absent,
    /// The operation did not take effect and never will.
    Fail,
    /// A condition of the operation was false.
    PreconditionFailed,
    /// The operation may have taken effect.
    Unknown,
}

/// The parts of a URL that follow the node's address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Target<'a> {
    /// The port.
    pub port: u16,
    /// The path and the query, with placeholders.
    pub path: &'a str,
}

impl HttpOperation {
    /// Returns `None` if the URL is invalid, which a loaded subject rules out.
    pub fn target(&self) -> Option<Target<'_>> {
        let rest = self.url.strip_prefix(ORIGIN)?;
        let (port, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let port = if port.is_empty() { 80 } else { port.strip_prefix(':')?.parse().ok()? };
        Some(Target { port, path: if path.is_empty() { "/" } else { path } })
    }

    /// Returns the name of the method.
    pub fn method(&self, is_read: bool) -> &'static str {
        match self.method {
            Some(Method::Get) => "GET",
            None if is_read && self.body.is_none() => "GET",
            Some(Method::Put) => "PUT",
            Some(Method::Post) | None => "POST",
            Some(Method::Patch) => "PATCH",
            Some(Method::Delete) => "DELETE",
        }
    }

    /// Returns the meaning of a status.
    pub fn outcome(&self, status: u16) -> HttpOutcome {
        let stated =
            self.statuses.get(&status.to_string()).or_else(|| self.statuses.get(&format!("{}xx", status / 100)));
        stated.copied().unwrap_or(if status / 100 == 2 { HttpOutcome::Ok } else { HttpOutcome::Unknown })
    }

    /// Returns each problem with the way to fix it.
    fn problems(&self, op: &str) -> Vec<(String, String)> {
        let mut problems = Vec::new();
        let mut add = |problem: &str, help: &str| problems.push((problem.to_owned(), help.to_owned()));
        match self.target() {
            None => {
                add("has an invalid `url`", "write it as \"http://{address}:PORT/PATH\"; there is no support for TLS")
            }
            Some(target) if !target.path.bytes().all(|byte| byte.is_ascii_graphic()) => {
                add("has a space or another special character in `url`", "use percent-encoding, such as %20");
            }
            Some(_) => {}
        }
        for pointer in self.result.iter().chain(&self.version).filter(|pointer| !pointer.starts_with('/')) {
            add(&format!("has the invalid JSON Pointer `{pointer}`"), "start it with `/`, as in `/data/value`");
        }
        if self.optional && self.result.is_none() {
            add("has `optional`, but no `result`", "add `result`, or remove `optional`");
        }
        for (status, outcome) in &self.statuses {
            if !matches!(status.as_bytes(), [b'1'..=b'5', b'x', b'x'] | [b'1'..=b'5', b'0'..=b'9', b'0'..=b'9']) {
                add(&format!("has the invalid status `{status}`"), "use a status such as 404, or a class such as 4xx");
            } else if *outcome == HttpOutcome::Absent && ["write", "cas", "add", "enqueue", "publish"].contains(&op) {
                add(&format!("treats {status} as `absent`, which counts as a success"), "use `fail` or `unknown`");
            }
        }

        let mut copy = self.clone();
        let headers = copy.headers.clone();
        let texts = Vec::from_iter(copy.texts().into_iter().map(|text| &*text).chain(headers.values()));
        let uses = |name: &str| texts.iter().any(|text| text.contains(&format!("{{{name}}}")));
        if matches!(op, "write" | "cas" | "enqueue" | "publish") && !uses("value") {
            add("does not send the value", "write \"{value}\", with the quotes, in `body` or `url`");
        }
        if uses("expected") != (op == "cas") {
            add("uses `{expected}` wrongly", "use it in the request of `cas`, and in no other");
        }
        problems
    }

    /// Returns the URL and the strings of the body.
    fn texts(&mut self) -> Vec<&mut String> {
        let mut texts = vec![&mut self.url];
        add_strings(self.body.as_mut(), &mut texts);
        texts
    }
}

fn add_strings<'a>(value: Option<&'a mut Value>, texts: &mut Vec<&'a mut String>) {
    let mut pending = Vec::from_iter(value);
    while let Some(value) = pending.pop() {
        match value {
            Value::String(text) => texts.push(text),
            Value::Array(items) => pending.extend(items),
            Value::Object(entries) => pending.extend(entries.values_mut()),
            _ => {}
        }
    }
}

impl HttpClient {
    /// Returns the request for an operation, if there is one.
    pub fn operation(&self, data: &str, op: &str) -> Option<&HttpOperation> {
        self.operations.get(data)?.get(op)
    }

    /// Replaces each placeholder for which `value` returns a text.
    pub fn fill(template: &str, value: impl Fn(&str) -> Option<String>) -> String {
        let part = |(part, is_placeholder): (&str, bool)| {
            let filled = if is_placeholder { value(&part[1..part.len() - 1]) } else { None };
            filled.unwrap_or_else(|| part.to_owned())
        };
        split_at_placeholders(template).into_iter().map(part).collect()
    }

    /// Returns every text that can have placeholders.
    pub(super) fn texts(&mut self) -> Vec<&mut String> {
        let mut texts = Vec::from_iter(self.headers.values_mut());
        for HttpOperation { url, headers, body, .. } in self.operations.values_mut().flat_map(BTreeMap::values_mut) {
            texts.extend(headers.values_mut().chain([url]));
            add_strings(body.as_mut(), &mut texts);
        }
        texts
    }

    /// Returns all maps of headers.
    pub(super) fn all_headers(&mut self) -> Vec<&mut BTreeMap<String, String>> {
        let operations = self.operations.values_mut().flat_map(BTreeMap::values_mut);
        operations.map(|operation| &mut operation.headers).chain([&mut self.headers]).collect()
    }
}

impl Subject {
    /// Returns one message for each problem with `client.http`. The parameters must be filled in.
    pub(super) fn http_problems(&self) -> Vec<String> {
        let super::Client::Http(http) = &self.client else { return Vec::new() };
        let mut problems = Vec::new();
        for (data, operations) in &http.operations {
            problems.extend(unknown_operations("client.http.operations", data, operations.keys(), &OPERATIONS));
            for (op, operation) in operations {
                let found = operation.problems(op).into_iter();
                problems.extend(
                    found.map(|(problem, help)| format!("the operation `{data}.{op}` {problem}\nhelp: {help}")),
                );
            }
        }
        let is_token =
            |name: &str| !name.is_empty() && name.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_.".contains(&it));
        for headers in http.clone().all_headers() {
            for (name, _) in headers.iter().filter(|(name, value)| !is_token(name) || value.contains(char::is_control))
            {
                problems.push(format!("invalid header {name:?}\nhelp: write `Name: value` on one line"));
            }
        }
        problems
    }
}

/// Returns a message if `data` is not among the `known` data types, and one for each operation that it lacks.
pub(super) fn unknown_operations<'a>(
    key: &str,
    data: &str,
    names: impl Iterator<Item = &'a String>,
    known: &[(&'static str, &'static [&'static str])],
) -> Vec<String> {
    let help = |name: &str, allowed: Vec<&'static str>| match hearsay_checkers::nearest(name, allowed.iter().copied()) {
        Some(suggestion) => format!("did you mean `{suggestion}`?"),
        None => format!("use one of {}", join(allowed)),
    };
    let Some((_, operations)) = known.iter().find(|(name, _)| *name == data) else {
        let help = help(data, known.iter().map(|(name, _)| *name).collect());
        return vec![format!("unknown data type `{data}` in `{key}`\nhelp: {help}")];
    };
    let unknown = names.filter(|name| !operations.is_empty() && !operations.contains(&name.as_str()));
    unknown
        .map(|name| format!("unknown operation `{name}` in `{key}.{data}`\nhelp: {}", help(name, operations.to_vec())))
        .collect()
}
