//! The connections of a built-in client: one per node, opened on first use.
//!
//! A client implements [`Connection`], and [`Connections`] turns it into a [`Session`]. A request
//! is passed to exactly one connection, once. If no connection can be opened, the request fails,
//! because it was never sent.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::future::Future;
use std::net::Ipv4Addr;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_checkers::record::Refusal;
use hearsay_core::NodeId;
use serde_json::Value;

use super::Session;
use crate::replies::corrupt;
use crate::request::Request;
use crate::{Answer, Endpoints};

/// The lifetime of a lock if the campaign sets no `lease`. It exceeds a run, because a holder would
/// not notice that its lock had expired.
pub(super) const DEFAULT_LEASE: Duration = Duration::from_secs(3_600);

/// A connection to one server.
pub(super) trait Connection: Sized + Send + 'static {
    /// Connects to a node and authenticates.
    ///
    /// # Errors
    /// Returns the reason if the connection could not be established.
    fn open(endpoints: &Endpoints, node: NodeId) -> impl Future<Output = Result<Self, String>> + Send;

    /// Returns whether the connection is known to be broken and must be replaced.
    fn is_closed(&self) -> bool;

    /// Sends a request and waits for its result.
    ///
    /// # Errors
    /// Returns the result as an error if the connection must not be used again.
    fn ask(&mut self, request: &Request) -> impl Future<Output = Result<Answer, Answer>> + Send;

    /// Implements [`Session::leads`]. This must not change the server's data.
    fn leads(endpoints: &Endpoints, node: NodeId) -> impl Future<Output = Option<u64>> + Send;
}

/// The open connections of one client.
pub(super) struct Connections<C> {
    endpoints: Endpoints,
    /// Each connection with the address that it was opened to. A driver may reconnect there by itself.
    open: BTreeMap<NodeId, (Ipv4Addr, C)>,
}

impl<C: Connection> Connections<C> {
    pub(super) fn session(endpoints: Endpoints) -> Box<dyn Session> {
        Box::new(Connections::<C> { endpoints, open: BTreeMap::new() })
    }

    async fn answer(&mut self, node: NodeId, request: &Request) -> Answer {
        // This future owns the connection while the request is in flight. A timeout therefore closes
        // the connection, and a late response cannot be mistaken for the next request's.
        let address = self.endpoints.address(node);
        let mut connection =
            match self.open.remove(&node).filter(|(at, connection)| *at == address && !connection.is_closed()) {
                Some((_, connection)) => connection,
                None => match C::open(&self.endpoints, node).await {
                    Ok(connection) => connection,
                    Err(reason) => return Answer::Fail(format!("could not connect: {reason}")),
                },
            };
        match connection.ask(request).await {
            Ok(answer) => {
                self.open.insert(node, (address, connection));
                answer
            }
            Err(answer) => answer,
        }
    }
}

impl<C: Connection> Session for Connections<C> {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        self.answer(node, request).boxed()
    }

    fn leads(&mut self, node: NodeId) -> BoxFuture<'_, Option<u64>> {
        C::leads(&self.endpoints, node).boxed()
    }

    fn forget(&mut self, node: NodeId) {
        self.open.remove(&node);
    }
}

/// The result of an operation that may or may not have taken effect.
pub(super) fn unknown(error: impl Display) -> Answer {
    Answer::Unknown(error.to_string())
}

/// The result of an operation that certainly did not take effect.
pub(super) fn failed(error: impl Display) -> Answer {
    Answer::Fail(error.to_string())
}

/// The result of a conditional update whose condition was false.
pub(super) fn mismatch() -> Answer {
    Answer::Fail(Refusal::Mismatch.error("the current value did not match"))
}

/// The result of an operation that the client does not implement.
pub(super) fn unsupported(request: &Request, system: &str) -> Answer {
    Answer::Fail(format!("unsupported: the {system} client does not support `{}` on a {}", request.f, request.data))
}

/// The result of an operation for which the subject has no statement.
pub(super) fn no_statement(request: &Request) -> Answer {
    Answer::Fail(format!("unsupported: `statements` has no `{}.{}`", request.data, request.f))
}

/// Parses a stored value. The clients store an integer or a string as JSON text, so any other bytes
/// are corrupt, including `null`.
pub(super) fn parse_stored(bytes: impl AsRef<[u8]>) -> Result<Value, Answer> {
    parse_exact(bytes.as_ref(), |value| value.is_i64() || value.is_u64() || value.is_string())
}

/// Parses JSON text that is byte for byte the encoding of a valid value.
pub(super) fn parse_exact(bytes: &[u8], is_valid: fn(&Value) -> bool) -> Result<Value, Answer> {
    let is_exact = |value: &Value| is_valid(value) && value.to_string().as_bytes() == bytes;
    serde_json::from_slice(bytes).ok().filter(is_exact).ok_or_else(|| corrupt(String::from_utf8_lossy(bytes)))
}

/// Returns the strings in a JSON array.
pub(super) fn strings(array: &Value) -> impl Iterator<Item = &str> {
    array.as_array().into_iter().flatten().filter_map(Value::as_str)
}

/// A mock server for responses that a real server cannot be made to give on demand.
#[cfg(test)]
pub(super) mod mock {
    use serde_json::Value;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};

    use crate::request::Request;

    /// Returns a stream whose peer answers each message with the next response, then disconnects.
    pub(crate) fn server(responses: Vec<Vec<u8>>) -> DuplexStream {
        let (client, mut server) = tokio::io::duplex(1 << 16);
        tokio::spawn(async move {
            let mut message = vec![0; 1 << 16];
            for response in responses {
                if !matches!(server.read(&mut message).await, Ok(1..)) || server.write_all(&response).await.is_err() {
                    return;
                }
            }
        });
        client
    }

    pub(crate) fn request(f: &'static str, data: &'static str, value: Value) -> Request {
        Request::new(f, data, "k1".to_owned(), value, hearsay_workloads::Level::Quorum)
    }
}
