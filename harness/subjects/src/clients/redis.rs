//! Redis, by its own protocol (RESP 2). Where there are Sentinels, that of the node is asked who the master is, and again after a few
//! requests, as pools do whose connections last only so long.

use std::io;

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_core::NodeId;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::connections::{Connection, not_there, part, strange, unknown};
use crate::{Answer, Endpoints, Request};

const PORT: u16 = 6379;
const SENTINEL_PORT: u16 = 26379;
/// What the Sentinels call the nodes that they watch.
const WATCHED: &str = "hearsay";
/// Requests to a master before its Sentinel is asked again.
const REQUESTS_MAX: u32 = 5;
/// Redis has no comparison of its own.
const COMPARE_AND_SET: &str = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end \
                               redis.call('SET', KEYS[1], ARGV[2]) return 1";
const TRANSFER: &str = "redis.call('DECRBY', KEYS[1], ARGV[1]) return redis.call('INCRBY', KEYS[2], ARGV[1])";
const DRAIN: &str = "local all = redis.call('LRANGE', KEYS[1], 0, -1) redis.call('DEL', KEYS[1]) return all";
/// A lock is a key with what only its holder knows.
const RELEASE: &str = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call('DEL', KEYS[1])";
/// How long a lock lasts whose holder is never heard of again, milliseconds: longer than a run, because who releases it too late would not
/// know that another one has it.
const LOCK_MS: &str = "3600000";

/// A connection to a node, or to the master that its Sentinel knows.
#[derive(Debug)]
pub(super) struct Redis<const BY_SENTINEL: bool> {
    stream: BufReader<TcpStream>,
    asked: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Reply {
    Text(String),
    Number(i64),
    Nothing,
    List(Vec<Reply>),
    Error(String),
}

impl<const BY_SENTINEL: bool> Connection for Redis<BY_SENTINEL> {
    async fn open(endpoints: &Endpoints, node: NodeId) -> Result<Self, String> {
        let connect = async |node, port| {
            let stream = endpoints.connect(node, port).await.map_err(|error| error.to_string())?;
            Ok::<_, String>(Redis { stream: BufReader::new(stream), asked: 0 })
        };
        if !BY_SENTINEL {
            return connect(node, PORT).await;
        }
        let mut sentinel: Redis<BY_SENTINEL> = connect(node, SENTINEL_PORT).await?;
        let told = sentinel.command(&["SENTINEL", "get-master-addr-by-name", WATCHED]).await;
        let told = told.map_err(|error| format!("the Sentinel of {node}: {error}"))?;
        let is_at = |address: String| matches!(&told, Reply::List(at) if at.first() == Some(&Reply::Text(address)));
        let master = endpoints.all().find(|(_, address)| is_at(address.to_string()));
        let (master, _) = master.ok_or_else(|| format!("the Sentinel of {node} reports no master"))?;
        connect(master, PORT).await
    }

    async fn ask(&mut self, request: &Request) -> Result<Answer, Answer> {
        self.asked += 1;
        let answer = self.answer(request).await?;
        if BY_SENTINEL && self.asked >= REQUESTS_MAX { Err(answer) } else { Ok(answer) }
    }
}

impl<const BY_SENTINEL: bool> Redis<BY_SENTINEL> {
    async fn answer(&mut self, request: &Request) -> Result<Answer, Answer> {
        let (key, value) = (request.key.as_str(), request.value.to_string());
        let reply = match (request.f, request.data) {
            ("read", "set") => self.command(&["SMEMBERS", key]).await,
            ("read", "bank") => return self.balances(&request.value).await.map_err(unknown),
            ("transfer", _) => {
                let [from, to] = [0, 1].map(|at| request.value[at].as_str().unwrap_or_default());
                self.command(&["EVAL", TRANSFER, "2", from, to, &request.value[2].to_string()]).await
            }
            ("enqueue", _) => self.command(&["RPUSH", key, &value]).await,
            ("dequeue", _) => self.command(&["LPOP", key]).await,
            ("drain", _) => self.command(&["EVAL", DRAIN, "1", key]).await,
            ("acquire", _) => self.command(&["SET", key, &value, "NX", "PX", LOCK_MS]).await,
            ("release", _) => self.command(&["EVAL", RELEASE, "1", key, &value]).await,
            ("read", _) => self.command(&["GET", key]).await,
            ("write", _) => self.command(&["SET", key, &value]).await,
            ("delete", _) => self.command(&["DEL", key]).await,
            ("add", "set") => self.command(&["SADD", key, &value]).await,
            ("add", "counter") => self.command(&["INCRBY", key, &value]).await,
            ("cas", _) => {
                let (from, to) = (request.value[0].to_string(), request.value[1].to_string());
                self.command(&["EVAL", COMPARE_AND_SET, "1", key, &from, &to]).await
            }
            ("txn", _) => return self.transaction(&request.value).await,
            _ => return Ok(not_there(request, "Redis")),
        };
        match (reply.map_err(unknown)?, request.f) {
            // Whoever refuses to write may be no master any more.
            (Reply::Error(reason), _) => Err(Answer::Fail(reason)),
            (Reply::Number(0), "cas" | "release") | (Reply::Nothing, "acquire") => {
                Ok(Answer::Fail("the current value did not match".to_owned()))
            }
            (Reply::Nothing, "read") if request.data == "counter" => Ok(Answer::Ok(0.into())),
            (reply, "read" | "dequeue" | "drain") => value_of(&reply).map(Answer::Ok).map_err(unknown),
            _ => Ok(Answer::Ok(Value::Null)),
        }
    }

    /// What each account holds, all at once.
    async fn balances(&mut self, accounts: &Value) -> io::Result<Answer> {
        let accounts: Vec<&str> = accounts.as_array().into_iter().flatten().filter_map(Value::as_str).collect();
        let balances = match self.command(&[&["MGET"], accounts.as_slice()].concat()).await? {
            Reply::List(balances) => balances,
            other => return Ok(Answer::Unknown(format!("{other:?}"))),
        };
        let balance = |reply: &Reply| value_of(reply).map(|value| if value.is_null() { 0.into() } else { value });
        let named = accounts.iter().zip(&balances);
        let all: io::Result<_> = named.map(|(account, reply)| Ok(((*account).to_owned(), balance(reply)?))).collect();
        Ok(Answer::Ok(Value::Object(all?)))
    }

    /// Everything at once, which nothing else comes between.
    async fn transaction(&mut self, operations: &Value) -> Result<Answer, Answer> {
        let operations = operations.as_array().cloned().unwrap_or_default();
        let mut queued = vec![self.command(&["MULTI"]).await.map_err(unknown)?];
        for operation in &operations {
            let (key, value) = (operation[1].as_str().unwrap_or_default(), operation[2].to_string());
            let reply = match operation[0] == "append" {
                true => self.command(&["RPUSH", key, &value]).await,
                false => self.command(&["LRANGE", key, "0", "-1"]).await,
            };
            // Nothing takes effect before EXEC.
            queued.push(reply.map_err(|error| Answer::Fail(error.to_string()))?);
        }
        if let Some(Reply::Error(reason)) = queued.into_iter().find(|reply| matches!(reply, Reply::Error(_))) {
            return Err(Answer::Fail(reason));
        }
        let done = match self.command(&["EXEC"]).await.map_err(unknown)? {
            Reply::List(done) => done,
            Reply::Error(reason) => return Err(Answer::Fail(reason)),
            other => return Err(unknown(strange(format!("{other:?}")))),
        };
        let mut results = Vec::new();
        for (operation, reply) in operations.into_iter().zip(&done) {
            let value = value_of(reply).map_err(unknown)?;
            results.push(if operation[0] == "append" { operation } else { json!(["r", operation[1], value]) });
        }
        Ok(Answer::Ok(results.into()))
    }

    async fn command(&mut self, words: &[&str]) -> io::Result<Reply> {
        let mut line = format!("*{}\r\n", words.len());
        words.iter().for_each(|word| line.push_str(&format!("${}\r\n{word}\r\n", word.len())));
        self.stream.write_all(line.as_bytes()).await?;
        self.reply().await
    }

    fn reply(&mut self) -> BoxFuture<'_, io::Result<Reply>> {
        async {
            let mut line = String::new();
            self.stream.read_line(&mut line).await?;
            let line = line.strip_suffix("\r\n").ok_or(io::ErrorKind::UnexpectedEof)?;
            let (kind, rest) = line.split_at_checked(1).ok_or_else(|| strange(line))?;
            let number = || rest.parse::<i64>().map_err(|_| strange(line));
            Ok(match kind {
                "+" => Reply::Text(rest.to_owned()),
                "-" => Reply::Error(rest.to_owned()),
                ":" => Reply::Number(number()?),
                "$" | "*" if rest == "-1" => Reply::Nothing,
                "$" => {
                    let mut bytes = part(&mut self.stream, number()? + 2).await?;
                    bytes.truncate(bytes.len() - 2);
                    Reply::Text(String::from_utf8(bytes).map_err(strange)?)
                }
                "*" => {
                    let mut list = Vec::new();
                    for _ in 0..number()? {
                        list.push(self.reply().await?);
                    }
                    Reply::List(list)
                }
                _ => return Err(strange(line)),
            })
        }
        .boxed()
    }
}

/// What a client wrote.
fn value_of(reply: &Reply) -> io::Result<Value> {
    match reply {
        Reply::Text(text) => serde_json::from_str(text).map_err(strange),
        Reply::Number(number) => Ok((*number).into()),
        Reply::Nothing => Ok(Value::Null),
        Reply::List(list) => list.iter().map(value_of).collect::<io::Result<Vec<Value>>>().map(Value::from),
        Reply::Error(reason) => Err(io::Error::other(reason.clone())),
    }
}

#[cfg(test)]
mod tests {
    use super::super::connections::answer_to;
    use super::*;

    #[tokio::test]
    async fn only_a_refusal_is_a_failure() {
        let transaction = json!([["append", "k1", 5], ["r", "k2", null]]);
        let queued = "+OK\r\n+QUEUED\r\n+QUEUED\r\n";
        let answered = format!("{queued}*2\r\n:1\r\n*2\r\n$1\r\n3\r\n$1\r\n4\r\n");
        let table = [
            (("read", "register", Value::Null), "$2\r\n41\r\n", Ok(json!(41))),
            (("read", "register", Value::Null), "$-1\r\n", Ok(Value::Null)),
            (("read", "counter", Value::Null), "$-1\r\n", Ok(json!(0))),
            (("read", "set", Value::Null), "*2\r\n$1\r\n3\r\n$1\r\n4\r\n", Ok(json!([3, 4]))),
            (("write", "register", json!(5)), "+OK\r\n", Ok(Value::Null)),
            (("write", "register", json!(5)), "-READONLY You can't write\r\n", Err(true)),
            (("write", "register", json!(5)), "", Err(false)),
            (("write", "register", json!(5)), "+O", Err(false)),
            (("cas", "register", json!([1, 2])), ":0\r\n", Err(true)),
            (("txn", "list", transaction.clone()), &answered, Ok(json!([["append", "k1", 5], ["r", "k2", [3, 4]]]))),
            (("txn", "list", transaction.clone()), "+OK\r\n", Err(true)),
            (("txn", "list", transaction), queued, Err(false)),
        ];
        for (request, said, expected) in table {
            let answer =
                answer_to(|stream| Redis::<false> { stream, asked: 0 }, request.clone(), said.as_bytes()).await;
            match (&answer, expected) {
                (Answer::Ok(value), Ok(expected)) => assert_eq!(*value, expected, "{request:?} {said}"),
                (Answer::Fail(_), Err(true)) | (Answer::Unknown(_), Err(false)) => {}
                _ => panic!("{request:?} was answered {said:?}: {answer:?}"),
            }
        }
    }
}
