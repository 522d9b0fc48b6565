//! The client that `client.http` describes: one HTTP request for each operation, without retries or redirects.
//!
//! An operation fails only if its request was never sent, or if the subject says so of the status.

mod request;
mod response;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_core::NodeId;
use hearsay_plan::subject::{HttpClient, Levels};

use self::request::Arguments;
use super::connections::{failed, unknown, unsupported};
use super::redacted::RedactedSession;
use super::{Clients, Session};
use crate::http::{ExchangeError, Http};
use crate::request::Request;
use crate::{Answer, Endpoints};

/// The settings that all sessions share.
struct Service {
    http: HttpClient,
    levels: Levels,
    endpoints: Endpoints,
}

/// Returns a factory of sessions. The parameters and secrets of `http` must be filled in.
pub(super) fn clients(http: HttpClient, levels: Levels, endpoints: Endpoints) -> Clients {
    let service = Arc::new(Service { http, levels, endpoints });
    let opened = AtomicU64::new(0);
    Box::new(move || {
        let number = opened.fetch_add(1, Ordering::Relaxed);
        let session = HttpSession { service: Arc::clone(&service), number, open: BTreeMap::new(), version: None };
        Box::new(RedactedSession { session: Box::new(session) })
    })
}

struct HttpSession {
    service: Arc<Service>,
    number: u64,
    /// The idle connections, by address and port.
    open: BTreeMap<(Ipv4Addr, u16), Http>,
    version: Option<u64>,
}

impl HttpSession {
    async fn answer(&mut self, node: NodeId, request: &Request) -> Result<Answer, Answer> {
        self.version = None;
        let Service { http, levels, endpoints } = &*self.service;
        let operation = http.operation(request.data_name(), request.f).ok_or_else(|| unsupported(request, "HTTP"))?;
        let target = operation.target().ok_or_else(|| failed("not-sent: the URL is invalid"))?;
        let address = endpoints.address(node);
        let arguments = Arguments { request, level: request.level_name(levels), client: self.number, node, address };
        let message =
            arguments.message(http, operation, target.path).map_err(|error| failed(format!("not-sent: {error}")))?;

        // This future owns the connection while the request is in flight, so a timeout closes it.
        let mut connection = match self.open.remove(&(address, target.port)).filter(|it| !it.is_closed()) {
            Some(connection) => connection,
            None => {
                let refused = |error: String| failed(format!("could not connect: {error}"));
                let stream = endpoints.connect(node, target.port).await.map_err(|error| refused(error.to_string()))?;
                Http::new(stream, format!("{address}:{}", target.port)).await.map_err(refused)?
            }
        };
        let (status, body) = connection.exchange(message).await.map_err(|error| match error {
            ExchangeError::NotSent(_) => failed(error),
            ExchangeError::NoResponse(_) => unknown(error),
        })?;
        self.open.insert((address, target.port), connection);

        self.version = response::version(operation, &body);
        Ok(response::interpret(request, operation, status, &body))
    }
}

impl Session for HttpSession {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        self.answer(node, request).map(|result| result.unwrap_or_else(|answer| answer)).boxed()
    }

    fn version(&self) -> Option<u64> {
        self.version
    }

    fn forget(&mut self, _node: NodeId) {}
}
