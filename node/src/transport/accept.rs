//! Accepts incoming connections, authenticates them and dispatches them by protocol.

use std::sync::Arc;

use quinn::{Connection, Incoming};

use super::handshake_timeout::await_handshake;
use super::settings::code;
use super::{Context, link, requests};
use crate::names::{self, Subject};
use crate::tls;

/// Accepts connections until the endpoint closes.
pub(crate) async fn accept(context: Arc<Context>) {
    while let Some(incoming) = context.endpoint.accept().await {
        // `go_away` is set when the node is shutting down.
        if *context.go_away.borrow() {
            // Refusing tells the dialer immediately that the node is unavailable.
            incoming.refuse();
            continue;
        }
        let Ok(permit) = Arc::clone(&context.handshakes).try_acquire_owned() else {
            // Ignoring costs nothing, and the dialer retries on its own.
            context.counters.transport_refused_limit.one();
            incoming.ignore();
            continue;
        };
        let context = Arc::clone(&context);
        tokio::spawn(async move {
            let handshake = handshake(&context, incoming).await;
            drop(permit);
            let Some((connection, subject, alpn)) = handshake else { return };
            if alpn == tls::ALPN_CLIENT {
                requests::serve(context, connection, subject).await;
            } else {
                link::accepted(context, connection, subject).await;
            }
        });
    }
}

/// Completes the TLS handshake. Returns the connection, the node or client that its certificate
/// names, and the negotiated protocol (ALPN). Logs a failure and returns `None`.
async fn handshake(context: &Context, incoming: Incoming) -> Option<(Connection, Subject, Vec<u8>)> {
    let from = incoming.remote_address();
    let failed = |reason: &dyn std::fmt::Display| {
        context.counters.transport_handshakes_failed.one();
        context.log_limiter.warn(format_args!("the handshake with {from} failed: {reason}"));
    };

    let connecting = match incoming.accept() {
        Ok(connecting) => connecting,
        Err(error) => {
            failed(&error);
            return None;
        }
    };
    let connection = match await_handshake(connecting).await {
        Ok(Ok(connection)) => connection,
        Ok(Err(error)) => {
            failed(&error);
            return None;
        }
        Err(_) => {
            failed(&"timed out");
            return None;
        }
    };

    // The handshake requires a certificate and a protocol, so their absence would be a bug in the
    // library.
    let Some((certificate, alpn)) = tls::remote_identity(&connection) else {
        connection.close(code::REFUSED, b"no certificate");
        failed(&"the peer presented no certificate or negotiated no protocol");
        return None;
    };

    match names::subject(&certificate, &context.hello.cluster) {
        Ok(subject) => Some((connection, subject, alpn)),
        Err(reason) => {
            context.counters.transport_refused_identity.one();
            context.log_limiter.warn(format_args!("rejected a connection from {from}: {reason}"));
            connection.close(code::REFUSED, reason.as_bytes());
            None
        }
    }
}
