//! A pool through which many clients share one connection to each node.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use hearsay_core::NodeId;
use tokio::sync::OnceCell;

use super::{ClientConnection, RequestError};

/// Holds at most one connection for each node. Clones share the pool.
#[derive(Clone, Debug, Default)]
pub struct ConnectionPool(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    connections: BTreeMap<NodeId, ClientConnection>,
    /// The dials in flight. Each cell receives the result of its dial.
    dials: BTreeMap<NodeId, Arc<OnceCell<Result<ClientConnection, RequestError>>>>,
}

impl ConnectionPool {
    /// Returns the connection to `node`, unless it is closed.
    pub fn get(&self, node: NodeId) -> Option<ClientConnection> {
        self.lock().connections.get(&node).filter(|connection| !connection.is_closed()).cloned()
    }

    /// Returns the connection to `node`, and opens it with `dial` if necessary. Concurrent callers share one
    /// dial, so that a restarted node does not get a handshake from each of them.
    ///
    /// # Errors
    /// Returns the error of the shared dial.
    pub async fn get_or_dial<F: Future<Output = Result<ClientConnection, RequestError>>>(
        &self,
        node: NodeId,
        dial: impl FnOnce() -> F,
    ) -> Result<ClientConnection, RequestError> {
        if let Some(connection) = self.get(node) {
            return Ok(connection);
        }

        let shared = Arc::clone(self.lock().dials.entry(node).or_default());
        let dial_and_insert = || async {
            let result = dial().await.inspect(|connection| self.insert(connection.clone()));
            self.lock().dials.remove(&node);
            result
        };
        shared.get_or_init(dial_and_insert).await.clone()
    }

    /// Replaces the connection to a node.
    pub fn insert(&self, connection: ClientConnection) {
        self.lock().connections.insert(connection.node(), connection);
    }

    /// Removes the connection to `node`. Its requests in flight continue.
    pub fn remove(&self, node: NodeId) {
        self.lock().connections.remove(&node);
    }

    /// Removes `failed`, unless a newer connection has replaced it. Its requests in flight continue.
    pub fn discard(&self, failed: &ClientConnection) {
        let connections = &mut self.lock().connections;
        if connections.get(&failed.node).is_some_and(|pooled| Arc::ptr_eq(&pooled.connection, &failed.connection)) {
            connections.remove(&failed.node);
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
