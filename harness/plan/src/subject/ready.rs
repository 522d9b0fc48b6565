//! When a node of a subject serves.

use serde::{Deserialize, Serialize};

use super::Command;

/// What has to be so, besides that the node answers a client's read: all that is given.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Ready {
    /// This address takes connections: `{address}:6379`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tcp: Option<String>,
    /// This is answered: `http://{address}:2379/health`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub http: Option<String>,
    /// The status of that answer; left out: any from 200 to 299.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// This command ends with success.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<Command>,
}

impl Ready {
    pub(super) fn is_empty(&self) -> bool {
        *self == Ready::default()
    }

    /// Why no node could ever be ready, as a sentence.
    pub(super) fn problem(&self) -> Option<String> {
        match (&self.tcp, &self.http, self.status) {
            (Some(address), ..) if !address.contains(':') => {
                Some(format!("the address `{address}` in `ready.tcp` has no port\nhelp: write \"{{address}}:PORT\""))
            }
            (_, Some(url), _) if !url.starts_with("http://") => Some(format!(
                "the URL `{url}` in `ready.http` does not begin with http://\nhelp: for TLS, use `run: [curl, ...]`"
            )),
            (_, None, Some(_)) => {
                Some("`ready` has a `status` but no `http`\nhelp: add `http`, or remove `status`".to_owned())
            }
            (.., Some(status @ (..100 | 600..))) => {
                Some(format!("`ready.status` cannot be {status}\nhelp: use a status from 100 to 599"))
            }
            _ => None,
        }
    }
}
