//! The ZooKeeper client, built on `zookeeper-client`. A register is a znode, a set is the children
//! of a znode, a lock is an ephemeral znode, and a unique ID is the number of a sequential znode.
//!
//! ZooKeeper's reads can be stale, even after `sync`, which is not a quorum operation. Its
//! documentation ("ZooKeeper Internals", "Consistency Guarantees") guarantees linearizability for a
//! read that follows a write. Every read therefore starts with a write to [`BARRIER`].
//!
//! The driver keeps a session alive with pings and resumes it after a disconnect. It never resends
//! a request: a request in flight ends with a connection error, which is indeterminate. Only its
//! lock recipes retry, and this client does not use them.

use std::collections::BTreeSet;
use std::time::Duration;

use hearsay_core::NodeId;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use zookeeper_client::{Acls, Client, CreateMode, Error, SessionState};

use super::connections::{Connection, DEFAULT_LEASE, failed, mismatch, parse_stored, unknown, unsupported};
use crate::request::Request;
use crate::{Answer, Endpoints};

const DEFAULT_PORT: u16 = 2181;
/// The driver reconnects after this much silence, and pings more than twice as often. It shortens
/// both intervals to fit a short session timeout.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(8);
/// The znode that is written before each read.
const BARRIER: &str = "/hearsay-barrier";
/// The data of a deleted register.
const DELETED: &str = "hearsay-deleted";
/// The prefix of the sequential znodes that generate IDs.
const ID_PREFIX: &str = "/hearsay-id-";
/// The maximum size of the response to `srvr`, in bytes.
const STATUS_BYTES_MAX: u64 = 1 << 16;

/// A session with one server.
pub(super) struct ZooKeeper {
    client: Client,
    endpoints: Endpoints,
    /// The paths of the locks that this session has acquired and not started to release.
    locks: BTreeSet<String>,
}

impl Connection for ZooKeeper {
    async fn open(endpoints: &Endpoints, node: NodeId) -> Result<ZooKeeper, String> {
        let mut connector = Client::connector()
            .with_fail_eagerly()
            // The server clamps the timeout to its `minSessionTimeout` and `maxSessionTimeout`.
            .with_session_timeout(endpoints.lease().unwrap_or(DEFAULT_LEASE))
            .with_connection_timeout(SILENCE_TIMEOUT)
            // Use only requests that old servers support too.
            .with_server_version(3, 4, 0);
        if let Some((user, password)) = endpoints.user().zip(endpoints.password()) {
            connector = connector.with_auth("digest", format!("{user}:{password}").as_bytes());
        }
        let address = format!("{}:{}", endpoints.address(node), endpoints.port_or(DEFAULT_PORT));
        let connecting = async move {
            connector.connect(&address).await.map_err(|error| match error {
                Error::NoHosts => format!("{address} did not accept a session"),
                error => error.to_string(),
            })
        };
        let client = endpoints.connect_driver(connecting).await?;
        Ok(ZooKeeper { client, endpoints: endpoints.clone(), locks: BTreeSet::new() })
    }

    fn is_closed(&self) -> bool {
        match self.client.state() {
            SessionState::SyncConnected => false,
            // A new session connects sooner than the driver's backoff ends, but only this session
            // can release its locks.
            SessionState::Disconnected => self.locks.is_empty(),
            _ => true,
        }
    }

    async fn ask(&mut self, request: &Request) -> Result<Answer, Answer> {
        let path = format!("/{}", request.key);
        let value = request.value.to_string();
        let result = match (request.f, request.data) {
            ("read", "set") => return self.children(&path).await.map(Answer::Ok),
            ("read", "register" | "lock") => {
                return Ok(Answer::Ok(self.read(&path).await?.map_or(Value::Null, |(value, _)| value)));
            }
            ("write", "register") => self.write(&path, &value).await,
            // Deleting the znode would reset its version, and a concurrent compare-and-set could
            // then succeed on a different value.
            ("delete", "register") => self.write(&path, DELETED).await,
            ("cas", "register") => match self.read(&path).await? {
                Some((current, version)) if current == request.value[0] => {
                    let new = request.value[1].to_string();
                    self.client.set_data(&path, new.as_bytes(), Some(version)).await.map(drop)
                }
                _ => return Ok(mismatch()),
            },
            ("add", "set") => self.add(&path, &value).await,
            ("remove", "set") => match self.client.delete(&format!("{path}/{value}"), None).await {
                Err(Error::NoNode) => Ok(()),
                result => result,
            },
            ("generate", _) => {
                let options = CreateMode::PersistentSequential.with_acls(self.acls());
                match self.client.create(ID_PREFIX, &[], &options).await {
                    Ok((_, sequence)) => return Ok(Answer::Ok(sequence.into_i64().into())),
                    Err(error) => Err(error),
                }
            }
            ("acquire", _) => match self.create(&path, &value, CreateMode::Ephemeral).await {
                Ok(()) => {
                    let token = self.fencing_token(&path).await?;
                    self.locks.insert(path);
                    return Ok(Answer::Ok(token.into()));
                }
                rejected => rejected,
            },
            // While this session lives, the znode is the one that it created.
            ("release", _) if self.locks.remove(&path) => self.client.delete(&path, None).await,
            ("release", _) => return Ok(failed("the session that held the lock has ended")),
            _ => return Ok(unsupported(request, "ZooKeeper")),
        };

        match result {
            Ok(()) => Ok(Answer::Ok(Value::Null)),
            Err(error) if is_rejection(&error) => Ok(failed(error)),
            Err(error) => Err(unknown(error)),
        }
    }

    /// Uses the `srvr` command, which is enabled by default and which the driver does not offer.
    async fn leads(endpoints: &Endpoints, node: NodeId) -> Option<u64> {
        let mut stream = endpoints.connect(node, endpoints.port_or(DEFAULT_PORT)).await.ok()?;
        stream.write_all(b"srvr").await.ok()?;
        let mut status = String::new();
        stream.take(STATUS_BYTES_MAX).read_to_string(&mut status).await.ok()?;
        leader_epoch(&status)
    }
}

impl Drop for ZooKeeper {
    /// Keeps the session open if it holds a lock. The history shows no release, so the lock must
    /// stay held even though its client has finished.
    fn drop(&mut self) {
        if !self.locks.is_empty() {
            self.endpoints.keep_until_end(self.client.clone());
        }
    }
}

impl ZooKeeper {
    /// Sets the data of a znode, creating the znode if necessary. At most one step takes effect.
    async fn write(&self, path: &str, value: &str) -> Result<(), Error> {
        match self.client.set_data(path, value.as_bytes(), None).await {
            Err(Error::NoNode) => {}
            result => return result.map(drop),
        }
        match self.create(path, value, CreateMode::Persistent).await {
            Err(Error::NodeExists) => self.client.set_data(path, value.as_bytes(), None).await.map(drop),
            result => result,
        }
    }

    /// Adds an element to a set, creating the set's znode if necessary.
    async fn add(&self, path: &str, element: &str) -> Result<(), Error> {
        let child = format!("{path}/{element}");
        match self.ensure_exists(&child).await {
            Err(Error::NoNode) => {
                self.ensure_exists(path).await?;
                self.ensure_exists(&child).await
            }
            result => result,
        }
    }

    /// Returns the value and version of a znode, or `None` if it does not exist.
    async fn read(&self, path: &str) -> Result<Option<(Value, i32)>, Answer> {
        self.write(BARRIER, "").await.map_err(failed)?;
        match self.client.get_data(path).await {
            Ok((data, stat)) if data == DELETED.as_bytes() => Ok(Some((Value::Null, stat.version))),
            Ok((data, stat)) => Ok(Some((parse_stored(data)?, stat.version))),
            Err(Error::NoNode) => Ok(None),
            Err(error) => Err(failed(error)),
        }
    }

    /// Returns the elements of a set.
    async fn children(&self, path: &str) -> Result<Value, Answer> {
        self.write(BARRIER, "").await.map_err(failed)?;
        match self.client.list_children(path).await {
            Ok(names) => names.iter().map(parse_stored).collect(),
            Err(Error::NoNode) => Ok(Value::Array(Vec::new())),
            Err(error) => Err(failed(error)),
        }
    }

    /// Returns the ID of the transaction that created a lock of this session. Old servers do not
    /// include it in their response to `create`.
    async fn fencing_token(&self, path: &str) -> Result<i64, Answer> {
        match self.client.check_stat(path).await.map_err(unknown)? {
            Some(stat) if stat.ephemeral_owner == self.client.session_id().0 => Ok(stat.czxid),
            _ => Err(unknown("the session lost the lock before it could read the fencing token")),
        }
    }

    async fn ensure_exists(&self, path: &str) -> Result<(), Error> {
        match self.create(path, "", CreateMode::Persistent).await {
            Err(Error::NodeExists) => Ok(()),
            result => result,
        }
    }

    async fn create(&self, path: &str, value: &str, mode: CreateMode) -> Result<(), Error> {
        self.client.create(path, value.as_bytes(), &mode.with_acls(self.acls())).await.map(drop)
    }

    /// Returns the permissions of a new znode. If the client has credentials, only their owner has
    /// access.
    fn acls(&self) -> Acls<'static> {
        if self.endpoints.user().is_some() { Acls::creator_all() } else { Acls::anyone_all() }
    }
}

/// Returns whether an error is the server's rejection of this request.
///
/// `SessionExpired` and `AuthFailed` are not: the driver reports them for every request that is in
/// flight when the session ends.
fn is_rejection(error: &Error) -> bool {
    matches!(error, Error::NoNode | Error::NodeExists | Error::BadVersion | Error::NoAuth | Error::InvalidAcl)
}

/// Returns the epoch from the output of `srvr` if the server is the leader or runs standalone.
fn leader_epoch(status: &str) -> Option<u64> {
    let field = |prefix| status.lines().find_map(|line| line.strip_prefix(prefix));
    let zxid = u64::from_str_radix(field("Zxid: 0x")?, 16).ok()?;
    // The upper half of a transaction ID is the epoch.
    matches!(field("Mode: ")?, "leader" | "standalone").then_some(zxid >> 32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_leader_reports_an_epoch() {
        let status = |mode| format!("Outstanding: 0\nZxid: 0x30000001a\nMode: {mode}\nNode count: 5\n");
        assert_eq!(leader_epoch(&status("leader")), Some(3));
        assert_eq!(leader_epoch(&status("follower")), None);
        assert_eq!(leader_epoch("This ZooKeeper instance is not currently serving requests\n"), None);
    }

    #[test]
    fn the_end_of_a_session_leaves_a_request_indeterminate() {
        for error in [Error::ConnectionLoss, Error::SessionExpired, Error::SessionMoved, Error::AuthFailed] {
            assert!(!is_rejection(&error), "{error}");
        }
        assert!(is_rejection(&Error::BadVersion));
    }
}
