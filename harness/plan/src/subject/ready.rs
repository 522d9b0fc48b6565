//! The readiness checks of a subject's nodes.

use serde::{Deserialize, Serialize};

use super::Command;

/// The readiness checks. A node is ready when all given checks pass and it answers a client's read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Ready {
    /// An address that must accept connections, such as `{address}:6379`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tcp: Option<String>,
    /// A URL that must respond, such as `http://{address}:2379/health`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub http: Option<String>,
    /// The status that `http` must return. By default, any status from 200 to 299 is accepted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// A command that must exit successfully.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<Command>,
}

impl Ready {
    pub(super) fn is_empty(&self) -> bool {
        *self == Ready::default()
    }

    /// Returns an error message if the checks under `key` could never pass.
    pub(super) fn problem(&self, key: &str) -> Option<String> {
        // A secret hides part of a text that was checked when the campaign was loaded.
        let is_complete =
            |text: &str| !text.contains(&format!("{{{}", super::secrets::placeholder::PLACEHOLDER_PREFIX));
        match (&self.tcp, &self.http, self.status) {
            (Some(address), ..) if !address.contains(':') && is_complete(address) => {
                Some(format!("the address `{address}` in `{key}.tcp` has no port\nhelp: write \"{{address}}:PORT\""))
            }
            (_, Some(url), _) if !url.starts_with("http://") && is_complete(url) => Some(format!(
                "the URL `{url}` in `{key}.http` does not begin with http://\nhelp: for TLS, use `run: [curl, ...]`"
            )),
            (_, None, Some(_)) => {
                Some(format!("`{key}` has a `status` but no `http`\nhelp: add `http`, or remove `status`"))
            }
            (.., Some(status @ (..100 | 600..))) => {
                Some(format!("`{key}.status` cannot be {status}\nhelp: use a status from 100 to 599"))
            }
            _ => None,
        }
    }
}
