//! Locks in etcd. A lock is a key that is attached to a lease, and its fencing token is the revision
//! that created the key.
//!
//! The holder renews its lease through the member that granted the lock. If the renewals do not
//! reach the leader in time, etcd deletes the key, and the holder does not notice.

use std::time::Duration;

use hearsay_core::NodeId;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep_until, timeout};

use super::{Etcd, committed, encode, store_revision};
use crate::Answer;
use crate::clients::connections::DEFAULT_LEASE;
use crate::endpoints::Task;
use crate::request::Request;

/// The number of renewals in each lifetime of a lease, as in etcd's own client.
const RENEWALS_PER_LEASE: u32 = 3;
/// Renewals stop after this many consecutive failures, so that the task does not outlive the cluster.
const FAILED_RENEWALS_MAX: u32 = 100;

impl Etcd {
    /// Acquires a lock if it is free, and returns its fencing token. Each lock has its own lease.
    pub(super) async fn acquire(&mut self, node: NodeId, request: &Request) -> Result<Answer, Answer> {
        let lifetime = self.endpoints.lease().unwrap_or(DEFAULT_LEASE);
        let lease = self.ask(node, "/v3/lease/grant", &json!({ "TTL": lifetime.as_secs() })).await;
        // A lease has no effect until a key is attached to it.
        let lease = lease.map_err(|failure| Answer::Fail(failure.reason))?["ID"].take();
        let renewals = self.endpoints.lease().map(|lifetime| {
            let mut renewer = Etcd::new(self.endpoints.clone());
            renewer.tokens.clone_from(&self.tokens);
            Task::spawn(renewer.keep_alive(node, lease.clone(), lifetime))
        });
        let key = encode(&request.key);
        let value = encode(&request.value.to_string());
        let body = json!({
            "compare": [{ "key": key, "target": "CREATE", "result": "EQUAL", "createRevision": "0" }],
            "success": [{ "requestPut": { "key": key, "value": value, "lease": lease } }],
        });
        let done = self.ask(node, "/v3/kv/txn", &body).await?;
        let answer = committed(&done, store_revision(&done).map_err(Answer::Unknown)?.into());
        if let (Answer::Ok(_), Some(renewals)) = (&answer, renewals) {
            self.renewals.insert(request.key.clone(), renewals);
        }
        Ok(answer)
    }

    /// Releases a lock if this client still holds it. The renewals stop whatever the outcome is.
    pub(super) async fn release(&mut self, node: NodeId, request: &Request) -> Result<Answer, Answer> {
        let _renewals = self.renewals.remove(&request.key);
        let key = encode(&request.key);
        let value = encode(&request.value.to_string());
        let body = json!({
            "compare": [{ "key": key, "target": "VALUE", "result": "EQUAL", "value": value }],
            "success": [{ "requestDeleteRange": { "key": key } }],
        });
        Ok(committed(&self.ask(node, "/v3/kv/txn", &body).await?, Value::Null))
    }

    /// Renews a lease periodically. A slow renewal is not canceled while it can still arrive in time.
    async fn keep_alive(mut self, node: NodeId, lease: Value, lifetime: Duration) {
        let interval = lifetime / RENEWALS_PER_LEASE;
        let mut due = Instant::now() + interval;
        let mut failures = 0;
        while failures < FAILED_RENEWALS_MAX {
            sleep_until(due).await;
            due = Instant::now() + interval;
            let is_renewed = matches!(timeout(lifetime, self.renew(node, &lease)).await, Ok(Some(())));
            failures = if is_renewed { 0 } else { failures + 1 };
        }
    }

    /// Sends one keep-alive on a new connection. Returns `None` unless etcd confirms it.
    async fn renew(&mut self, node: NodeId, lease: &Value) -> Option<()> {
        let mut connection = self.connect_authenticated(node).await.ok()?;
        let body = json!({ "ID": lease }).to_string().into_bytes();
        let line = connection.lines("/v3/lease/keepalive", body).await.ok()?.next().await.ok()?;
        // The gateway omits the TTL of a lease that has expired.
        serde_json::from_slice::<Value>(&line).ok()?.pointer("/result/TTL").map(drop)
    }
}

impl Drop for Etcd {
    /// Keeps renewing the locks that the client holds. The history shows no release, so they must
    /// stay held even though their client has finished.
    fn drop(&mut self) {
        if !self.renewals.is_empty() {
            self.endpoints.keep_until_end(std::mem::take(&mut self.renewals));
        }
    }
}
