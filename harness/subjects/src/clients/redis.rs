//! The Redis clients, built on the `redis` crate.
//!
//! They use a plain `MultiplexedConnection`, which never reconnects or retries. An operation fails
//! only if it was not sent, its condition was false, or the server replied with one of
//! [`REJECTIONS`]. Any other error is indeterminate, because Redis does not roll back a script or a
//! transaction that fails halfway.
//!
//! The Sentinel client asks the node's Sentinel for the master. It asks again every few requests,
//! like a connection pool whose connections have a limited lifetime.

use std::collections::BTreeMap;
use std::time::Duration;

use hearsay_core::NodeId;
use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, RedisConnectionInfo, RedisError, RedisResult, Value as Reply};
use serde_json::{Map, Value, json};
use tokio::io::{AsyncRead, AsyncWrite};

use super::arguments::{Access, POLL_MESSAGES_MAX, positions, steps};
use super::connections::{Connection, DEFAULT_LEASE, failed, mismatch, parse_stored, strings, unknown, unsupported};
use crate::endpoints::Task;
use crate::replies::corrupt;
use crate::request::Request;
use crate::{Answer, Endpoints};

const DEFAULT_PORT: u16 = 6379;
const DEFAULT_SENTINEL_PORT: u16 = 26379;
/// The name under which the Sentinels must monitor the master.
const MASTER_NAME: &str = "hearsay";
/// The number of requests to a master after which the Sentinel is asked again.
const REQUESTS_PER_LOOKUP: u32 = 5;

/// The error codes with which Redis rejects a command before executing it. Inside a script, they
/// can only occur before the first write.
const REJECTIONS: &[&str] = &[
    "ASK",
    "BUSY",
    "CLUSTERDOWN",
    "CROSSSLOT",
    "EXECABORT",
    "LOADING",
    "MASTERDOWN",
    "MISCONF",
    "MOVED",
    "NOAUTH",
    "NOPERM",
    "NOREPLICAS",
    "OOM",
    "READONLY",
    "TRYAGAIN",
];

// Lua scripts for the operations that have no atomic command.
const COMPARE_AND_SET: &str = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end \
                               redis.call('SET', KEYS[1], ARGV[2]) return 1";
const TRANSFER: &str = "redis.call('DECRBY', KEYS[1], ARGV[1]) return redis.call('INCRBY', KEYS[2], ARGV[1])";
const DRAIN: &str = "local all = redis.call('LRANGE', KEYS[1], 0, -1) redis.call('DEL', KEYS[1]) return all";
/// A lock is a key whose value identifies the holder.
const RELEASE: &str = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call('DEL', KEYS[1])";
/// The counter that generates IDs.
const IDS_KEY: &str = "hearsay-ids";

/// A connection to a Redis server or a Sentinel.
pub(super) struct Redis {
    connection: MultiplexedConnection,
    /// Performs the connection's I/O, and ends when the connection breaks.
    driver: Task<()>,
    /// The lifetime of a lock. The holder does not renew it.
    lease: Duration,
}

impl Connection for Redis {
    async fn open(endpoints: &Endpoints, node: NodeId) -> Result<Redis, String> {
        Redis::connect(endpoints, node, endpoints.port_or(DEFAULT_PORT), true).await
    }

    fn is_closed(&self) -> bool {
        self.driver.is_finished()
    }

    async fn ask(&mut self, request: &Request) -> Result<Answer, Answer> {
        let key = request.key.as_str();
        let value = request.value.to_string();
        let reply = match (request.f, request.data) {
            ("read", "set") => self.command(&["SMEMBERS", key]).await,
            ("read", "bank") => return self.balances(&request.value).await,
            ("transfer", _) => {
                let [from, to] = [0, 1].map(|index| request.value[index].as_str().unwrap_or_default());
                self.command(&["EVAL", TRANSFER, "2", from, to, &request.value[2].to_string()]).await
            }
            ("poll", _) => return self.poll(request).await,
            ("generate", _) => self.command(&["INCR", IDS_KEY]).await,
            ("enqueue" | "send", _) => self.command(&["RPUSH", key, &value]).await,
            ("dequeue", _) => self.command(&["LPOP", key]).await,
            ("drain", _) => self.command(&["EVAL", DRAIN, "1", key]).await,
            ("acquire", _) => {
                self.command(&["SET", key, &value, "NX", "PX", &self.lease.as_millis().to_string()]).await
            }
            ("release", _) => self.command(&["EVAL", RELEASE, "1", key, &value]).await,
            ("read", "register" | "counter" | "lock") => self.command(&["GET", key]).await,
            ("write", _) => self.command(&["SET", key, &value]).await,
            ("delete", _) => self.command(&["DEL", key]).await,
            ("add", "set") => self.command(&["SADD", key, &value]).await,
            ("remove", "set") => self.command(&["SREM", key, &value]).await,
            ("add", "counter") => self.command(&["INCRBY", key, &value]).await,
            ("cas", _) => {
                let from = request.value[0].to_string();
                let to = request.value[1].to_string();
                self.command(&["EVAL", COMPARE_AND_SET, "1", key, &from, &to]).await
            }
            ("txn", _) => return self.transaction(request).await,
            _ => return Ok(unsupported(request, "Redis")),
        };

        // Every error closes the connection, because the server may no longer be the master.
        match (reply.map_err(classify)?, request.f) {
            (Reply::Int(0), "cas" | "release") | (Reply::Nil, "acquire") => Ok(mismatch()),
            (Reply::Nil, "read") if request.data == "counter" => Ok(Answer::Ok(0.into())),
            (Reply::Int(length), "send") => Ok(Answer::Ok((length - 1).into())),
            (Reply::Nil, f) if matches!((f, request.data), ("read", "set") | ("drain" | "generate", _)) => {
                Err(unexpected(&Reply::Nil))
            }
            (reply, "send") => Err(unexpected(&reply)),
            (reply, "read" | "dequeue" | "drain" | "generate") => decode(&reply).map(Answer::Ok),
            _ => Ok(Answer::Ok(Value::Null)),
        }
    }

    /// Redis has no terms. Of several masters, the one with the most replicas is the leader.
    async fn leads(endpoints: &Endpoints, node: NodeId) -> Option<u64> {
        Redis::open(endpoints, node).await.ok()?.replicas_if_master().await
    }
}

impl Redis {
    async fn connect(endpoints: &Endpoints, node: NodeId, port: u16, authenticate: bool) -> Result<Redis, String> {
        let mut login = RedisConnectionInfo::default();
        if authenticate && let Some(password) = endpoints.password() {
            login = login.set_password(password);
            if let Some(user) = endpoints.user() {
                login = login.set_username(user);
            }
        }
        let stream = endpoints.connect(node, port).await.map_err(|error| error.to_string())?;
        let redis = Redis::handshake(stream, login).await.map_err(|error| error.to_string())?;
        Ok(Redis { lease: endpoints.lease().unwrap_or(redis.lease), ..redis })
    }

    async fn handshake(
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        login: RedisConnectionInfo,
    ) -> RedisResult<Redis> {
        // The campaign's `client_timeout` is the only timeout.
        let config = AsyncConnectionConfig::new().set_response_timeout(None);
        let login = login.set_skip_set_lib_name();
        let (connection, driver) = MultiplexedConnection::new_with_config(&login, stream, config).await?;
        Ok(Redis { connection, driver: Task::spawn(driver), lease: DEFAULT_LEASE })
    }

    /// Returns the number of connected replicas if the server is a master.
    async fn replicas_if_master(&mut self) -> Option<u64> {
        let reply = self.command(&["ROLE"]).await.ok()?;
        match reply.as_sequence()? {
            [Reply::BulkString(role), _offset, Reply::Array(replicas)] if role == b"master" => {
                Some(replicas.len() as u64)
            }
            _ => None,
        }
    }

    /// Reads the balances of several accounts atomically.
    async fn balances(&mut self, accounts: &Value) -> Result<Answer, Answer> {
        let command: Vec<&str> = std::iter::once("MGET").chain(strings(accounts)).collect();
        let balances = decode(&self.command(&command).await.map_err(classify)?)?;
        if balances.as_array().map(Vec::len) != Some(command.len() - 1) {
            return Err(corrupt(balances));
        }

        let balance = |index: usize| if balances[index].is_null() { json!(0) } else { balances[index].clone() };
        let entries = strings(accounts).enumerate().map(|(index, account)| (account.to_owned(), balance(index)));
        Ok(Answer::Ok(Value::Object(entries.collect())))
    }

    /// Reads a batch of messages from each log. A log is a list, and an offset is an index.
    async fn poll(&mut self, request: &Request) -> Result<Answer, Answer> {
        let mut batches = Map::new();
        for (key, first) in positions(request)? {
            let [start, stop] = [first, first.saturating_add(POLL_MESSAGES_MAX - 1)].map(|index| index.to_string());
            let reply = self.command(&["LRANGE", key, &start, &stop]).await.map_err(failed)?;
            let messages = reply.as_sequence().ok_or_else(|| unexpected(&reply))?;
            let batch = messages.iter().zip(first..).map(|(message, offset)| Ok(json!([offset, decode(message)?])));
            batches.insert(key.to_owned(), batch.collect::<Result<_, Answer>>()?);
        }
        Ok(Answer::Ok(batches.into()))
    }

    /// Executes the steps of a transaction atomically, with `MULTI` and `EXEC`.
    async fn transaction(&mut self, request: &Request) -> Result<Answer, Answer> {
        let steps = steps(request)?;
        // Nothing takes effect before EXEC, and an error closes the connection, which discards the
        // queued commands. The commands are not pipelined: if MULTI were rejected, they would run.
        self.command(&["MULTI"]).await.map_err(failed)?;
        for step in &steps {
            let queued = match step.access {
                Access::ReadList => self.command(&["LRANGE", step.key, "0", "-1"]).await,
                Access::ReadRegister => self.command(&["GET", step.key]).await,
                Access::Append(element) => self.command(&["RPUSH", step.key, &element.to_string()]).await,
                Access::Write(value) => self.command(&["SET", step.key, &value.to_string()]).await,
            };
            queued.map_err(failed)?;
        }
        let replies = match self.command(&["EXEC"]).await.map_err(classify)? {
            Reply::Array(replies) if replies.len() == steps.len() => replies,
            Reply::Nil => return Err(unknown("the server aborted the transaction")),
            other => return Err(unexpected(&other)),
        };
        let results = steps.iter().zip(&replies).map(|(step, reply)| match (step.access, reply) {
            (Access::Write(_), Reply::Okay) => Ok(step.completed(&Value::Null)),
            _ => Ok(step.completed(&decode(reply)?)),
        });
        results.collect::<Result<_, _>>().map(Answer::Ok)
    }

    /// Sends one command. An error inside an array, as from `EXEC`, stays part of the reply.
    async fn command(&mut self, arguments: &[&str]) -> RedisResult<Reply> {
        match self.connection.send_packed_command(redis::Cmd::new().arg(arguments)).await? {
            Reply::ServerError(error) => Err(error.into()),
            reply => Ok(reply),
        }
    }
}

/// A connection to the master that a node's Sentinel reports.
pub(super) struct ViaSentinel {
    master: Redis,
    requests: u32,
}

/// A Sentinel's view of the master.
struct Master {
    node: NodeId,
    port: u16,
    /// The configuration epoch, which increases with every failover.
    epoch: u64,
}

impl Connection for ViaSentinel {
    async fn open(endpoints: &Endpoints, node: NodeId) -> Result<ViaSentinel, String> {
        let master = find_master(endpoints, node).await.map_err(|error| format!("the Sentinel of {node}: {error}"))?;
        Ok(ViaSentinel { master: Redis::connect(endpoints, master.node, master.port, true).await?, requests: 0 })
    }

    fn is_closed(&self) -> bool {
        self.requests >= REQUESTS_PER_LOOKUP || self.master.is_closed()
    }

    async fn ask(&mut self, request: &Request) -> Result<Answer, Answer> {
        self.requests += 1;
        self.master.ask(request).await
    }

    /// A node leads if both its Sentinel and its Redis server report it as the master.
    async fn leads(endpoints: &Endpoints, node: NodeId) -> Option<u64> {
        let master = find_master(endpoints, node).await.ok().filter(|master| master.node == node)?;
        Redis::connect(endpoints, node, master.port, true).await.ok()?.replicas_if_master().await?;
        Some(master.epoch)
    }
}

/// Asks the Sentinel of a node for the current master.
async fn find_master(endpoints: &Endpoints, node: NodeId) -> Result<Master, String> {
    let port = endpoints.port_or(DEFAULT_SENTINEL_PORT);
    let query = ["SENTINEL", "MASTER", MASTER_NAME];
    // A Sentinel without a password rejects AUTH, so the credentials are sent only on demand.
    let mut reply = Redis::connect(endpoints, node, port, false).await?.command(&query).await;
    if reply.as_ref().is_err_and(|error| error.code() == Some("NOAUTH")) {
        reply = Redis::connect(endpoints, node, port, true).await?.command(&query).await;
    }
    let fields: BTreeMap<String, String> =
        redis::from_redis_value(reply.map_err(|error| error.to_string())?).map_err(|error| error.to_string())?;
    let master = || {
        let host = fields.get("ip")?;
        let (node, _) =
            endpoints.all().find(|(node, address)| *host == address.to_string() || *host == node.to_string())?;
        Some(Master { node, port: fields.get("port")?.parse().ok()?, epoch: fields.get("config-epoch")?.parse().ok()? })
    };
    master().ok_or_else(|| "the reported master is not a node of this cluster".to_owned())
}

/// Returns the result of an operation whose command was sent and ended in an error.
fn classify(error: RedisError) -> Answer {
    match error.code() {
        Some(code) if REJECTIONS.contains(&code) => failed(format!("{code} {}", error.detail().unwrap_or_default())),
        _ => unknown(error),
    }
}

/// Converts a reply to the value that a client wrote.
fn decode(reply: &Reply) -> Result<Value, Answer> {
    match reply {
        Reply::BulkString(bytes) => parse_stored(bytes),
        Reply::Int(number) => Ok((*number).into()),
        Reply::Nil => Ok(Value::Null),
        Reply::Array(items) => items.iter().map(decode).collect(),
        other => Err(unexpected(other)),
    }
}

/// Returns the result for a reply of the wrong type. Only an error is not a successful reply.
fn unexpected(reply: &Reply) -> Answer {
    match reply {
        Reply::ServerError(_) => unknown(format!("unexpected response: {reply:?}")),
        _ => corrupt(format!("{reply:?}")),
    }
}

#[cfg(test)]
mod tests {
    use super::super::connections::mock;
    use super::*;
    use crate::replies::corruption;

    #[tokio::test]
    async fn only_a_complete_and_successful_reply_can_be_corrupt() {
        let bulk = |text: &str| format!("${}\r\n{text}\r\n", text.len());
        let corrupt = ["12#x", "", "null", "[]", "12 ", "1.0"].map(|text| (bulk(text), true));
        let others = [&bulk("12"), "$-1\r\n", "$4\r\n12#", "-ERR no\r\n"].map(|reply| (reply.to_owned(), false));

        for (reply, is_corrupt) in corrupt.into_iter().chain(others) {
            let stream = mock::server(vec![reply.clone().into_bytes()]);
            let mut redis = Redis::handshake(stream, RedisConnectionInfo::default()).await.unwrap();
            let (Ok(answer) | Err(answer)) = redis.ask(&mock::request("read", "register", Value::Null)).await;
            assert_eq!(corruption(&answer).is_some(), is_corrupt, "{reply}");
        }
    }

    #[tokio::test]
    async fn an_operation_fails_only_if_redis_did_not_execute_it() {
        let write = mock::request("write", "register", json!(5));
        let transfer = mock::request("transfer", "bank", json!(["a", "b", 1]));
        let transaction = mock::request("txn", "list", json!([["append", "k1", 5], ["append", "k2", 6]]));
        let ok = "+OK\r\n";
        let queued = "+QUEUED\r\n";

        let cases: [(&Request, &[&str], bool); 10] = [
            (&write, &["-READONLY You can't write against a read only replica.\r\n"], true),
            (&write, &["-NOREPLICAS Not enough good replicas to write.\r\n"], true),
            (&write, &[""], false),
            (&write, &["+O"], false),
            // The script may have debited the first account.
            (&transfer, &["-ERR value is not an integer or out of range script: on @user_script:1.\r\n"], false),
            (
                &transaction,
                &["-NOPERM no permissions to run the 'multi' command\r\n", ok, ok, "*2\r\n:1\r\n:1\r\n"],
                true,
            ),
            (&transaction, &[ok], true),
            (&transaction, &[ok, queued, queued, "-EXECABORT Transaction discarded\r\n"], true),
            (&transaction, &[ok, queued, queued, ""], false),
            (&transaction, &[ok, queued, queued, "*2\r\n:1\r\n-OOM command not allowed\r\n"], false),
        ];

        for (request, responses, fails) in cases {
            let stream = mock::server(responses.iter().map(|response| response.as_bytes().to_vec()).collect());
            let mut redis = Redis::handshake(stream, RedisConnectionInfo::default()).await.unwrap();
            match redis.ask(request).await {
                Err(Answer::Fail(_)) if fails => {}
                Err(answer @ Answer::Unknown(_)) if !fails && corruption(&answer).is_none() => {}
                answer => panic!("{responses:?} gave {answer:?}"),
            }
        }
    }
}
