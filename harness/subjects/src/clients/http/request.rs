//! Fills in the placeholders of an HTTP request. Each argument is escaped for the place in which it appears.

use std::net::Ipv4Addr;

use hearsay_core::NodeId;
use hearsay_plan::subject::{HttpClient, HttpOperation};
use http_body_util::Full;
use hyper::body::Bytes;
use hyper::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use crate::request::Request;

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// The values of the placeholders.
pub(super) struct Arguments<'a> {
    pub(super) request: &'a Request,
    pub(super) level: String,
    pub(super) client: u64,
    pub(super) node: NodeId,
    pub(super) address: Ipv4Addr,
}

impl Arguments<'_> {
    /// Builds the request of an operation.
    pub(super) fn message(
        &self,
        http: &HttpClient,
        operation: &HttpOperation,
        path: &str,
    ) -> Result<hyper::Request<Full<Bytes>>, hyper::http::Error> {
        let builder = hyper::Request::builder().method(operation.method(self.request.is_read()));
        let mut message = builder.uri(self.text(path, percent_encoded)).body(())?;
        let headers = message.headers_mut();
        for (name, value) in http.headers.iter().chain(&operation.headers) {
            headers.insert(HeaderName::try_from(name)?, HeaderValue::try_from(self.text(value, str::to_owned))?);
        }

        let content_type = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let body = match &operation.body {
            None => String::new(),
            Some(Value::String(text)) if content_type.contains("urlencoded") => self.text(text, percent_encoded),
            Some(Value::String(text)) if content_type.contains("json") => self.json_text(text),
            Some(Value::String(text)) => self.text(text, str::to_owned),
            Some(document) => {
                headers.entry(CONTENT_TYPE).or_insert(HeaderValue::from_static("application/json"));
                self.document(document).to_string()
            }
        };
        Ok(message.map(|()| Full::from(body)))
    }

    fn value(&self, name: &str) -> Option<Value> {
        let Request { f, key, value, .. } = self.request;
        let is_cas = *f == "cas" && !self.request.is_custom();
        Some(match name {
            "key" => key.as_str().into(),
            "value" if is_cas => value[1].clone(),
            "value" => value.clone(),
            "expected" => value[0].clone(),
            "level" => self.level.as_str().into(),
            "client" => self.client.into(),
            "node" => self.node.to_string().into(),
            "address" => self.address.to_string().into(),
            _ => return None,
        })
    }

    /// Fills in a text. A string appears without quotes, and any other value as JSON.
    fn text(&self, template: &str, escape: fn(&str) -> String) -> String {
        HttpClient::fill(template, |name| {
            Some(match self.value(name)? {
                Value::String(text) => escape(&text),
                other => escape(&other.to_string()),
            })
        })
    }

    /// Fills in JSON text. A placeholder becomes a JSON value, unless it is inside a string.
    fn json_text(&self, template: &str) -> String {
        let mut text = String::new();
        let mut is_in_string = false;
        for part in template.split_inclusive('"') {
            text += &if is_in_string {
                self.text(part, json_escaped)
            } else {
                HttpClient::fill(part, |name| Some(self.value(name)?.to_string()))
            };
            let backslashes = part.bytes().rev().skip(1).take_while(|byte| *byte == b'\\').count();
            is_in_string ^= backslashes % 2 == 0;
        }
        text
    }

    /// Fills in a document. A string that consists of one placeholder becomes its value, which keeps its type.
    fn document(&self, template: &Value) -> Value {
        match template {
            Value::String(text) => {
                let only = text.strip_prefix('{').and_then(|rest| self.value(rest.strip_suffix('}')?));
                only.unwrap_or_else(|| self.text(text, str::to_owned).into())
            }
            Value::Array(items) => items.iter().map(|item| self.document(item)).collect(),
            Value::Object(entries) => {
                entries.iter().map(|(name, value)| (self.text(name, str::to_owned), self.document(value))).collect()
            }
            other => other.clone(),
        }
    }
}

fn percent_encoded(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

fn json_escaped(text: &str) -> String {
    let quoted = Value::from(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt;
    use serde_json::json;

    use super::*;

    /// Returns the method, the URI and the body of a compare-and-set on an awkward key.
    async fn sent(operation: Value) -> String {
        let operation: HttpOperation = serde_json::from_value(operation).unwrap();
        let http = HttpClient { headers: Default::default(), operations: Default::default() };
        let request =
            Request::new("cas", "register", "a/\"b {value}".into(), json!([4, 5]), hearsay_workloads::Level::One);
        let arguments = Arguments {
            request: &request,
            level: "one".into(),
            client: 2,
            node: NodeId(1),
            address: Ipv4Addr::LOCALHOST,
        };
        let (head, body) = arguments.message(&http, &operation, operation.target().unwrap().path).unwrap().into_parts();
        format!("{} {} {}", head.method, head.uri, String::from_utf8_lossy(&body.collect().await.unwrap().to_bytes()))
    }

    #[tokio::test]
    async fn a_key_stays_text_in_every_place() {
        let url = "http://{address}:1/";
        let with_type = |name: &str, body: &str| json!({"url": url, "headers": {"content-type": name}, "body": body});
        for (operation, expected) in [
            (
                json!({"url": "http://{address}/kv/{key}?if={expected}&level={level}", "method": "PUT", "body": "{value}"}),
                "PUT /kv/a%2F%22b%20%7Bvalue%7D?if=4&level=one 5",
            ),
            (json!({"url": url, "body": [{"{key}": "{value}"}, "c{client}"]}), r#"POST / [{"a/\"b {value}":5},"c2"]"#),
            (
                with_type("application/json", r#"[{key}, "\"{key}", "{value}", {value}]"#),
                r#"POST / ["a/\"b {value}", "\"a/\"b {value}", "5", 5]"#,
            ),
            (
                with_type("application/x-www-form-urlencoded", "k={key}&v={value}"),
                "POST / k=a%2F%22b%20%7Bvalue%7D&v=5",
            ),
        ] {
            assert_eq!(sent(operation).await, expected);
        }
    }
}
