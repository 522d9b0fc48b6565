//! ZooKeeper, by its own protocol (jute). A register is a znode, a set the children of one. Whoever holds a lock has its znode, which goes
//! away with the session.
//!
//! A read is behind a `sync`: without it, a server may answer by what it has itself.

use std::io;

use hearsay_core::NodeId;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::connections::{Connection, not_there, part, strange, unknown};
use crate::{Answer, Endpoints, Request};

const PORT: u16 = 2181;
/// How long a server keeps the session of a client that is silent.
const SESSION_MS: i32 = 30_000;
/// Others may make and delete a znode between two requests, but not for ever.
const ATTEMPTS_MAX: usize = 5;
/// The version of whatever is there.
const ANY_VERSION: i32 = -1;
/// Of a znode that stays.
const PERSISTENT: i32 = 0;
/// Of one that goes away with the session of whoever made it.
const EPHEMERAL: i32 = 1;

const CREATE: i32 = 1;
const DELETE: i32 = 2;
const GET_DATA: i32 = 4;
const SET_DATA: i32 = 5;
const GET_CHILDREN: i32 = 8;
const SYNC: i32 = 9;

/// What a server says of a request that changed nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Refusal {
    NoNode,
    BadVersion,
    NodeExists,
}

/// A session with a server.
#[derive(Debug)]
pub(super) struct ZooKeeper {
    stream: BufReader<TcpStream>,
    asked: i32,
}

impl Connection for ZooKeeper {
    async fn open(endpoints: &Endpoints, node: NodeId) -> Result<ZooKeeper, String> {
        let stream = endpoints.connect(node, PORT).await.map_err(|error| error.to_string())?;
        let mut session = ZooKeeper { stream: BufReader::new(stream), asked: 0 };
        // Protocol version, last transaction seen, time-out, session, its password, whether reading is enough.
        let hello = Jute::default().int(0).long(0).int(SESSION_MS).long(0).bytes(&[0; 16]).byte(0);
        let greeted = async {
            session.send(hello).await?;
            session.receive().await
        };
        greeted.await.map(|_| session).map_err(|error| format!("could not open a session: {error}"))
    }

    async fn ask(&mut self, request: &Request) -> Result<Answer, Answer> {
        let (path, value) = (format!("/{}", request.key), request.value.to_string());
        match (request.f, request.data) {
            ("read", "set") => self.children(&path).await.map(Answer::Ok),
            ("read", "register" | "lock") => {
                Ok(Answer::Ok(self.read(&path).await?.map_or(Value::Null, |(value, _)| value)))
            }
            ("write", "register") => self.write(&path, &value).await,
            ("add", "set") => self.add(&path, &value).await,
            ("acquire", _) => {
                Ok(self.create(&path, &value, EPHEMERAL).await?.map_or_else(refused, |_| Answer::Ok(Value::Null)))
            }
            ("release", _) => match self.read(&path).await? {
                Some((holder, version)) if holder == request.value => {
                    let delete = Jute::default().text(&path).int(version);
                    Ok(self.call(DELETE, delete).await?.map_or_else(refused, |_| Answer::Ok(Value::Null)))
                }
                _ => Ok(refused(Refusal::NoNode)),
            },
            ("delete", "register") => match self.call(DELETE, Jute::default().text(&path).int(ANY_VERSION)).await? {
                Ok(_) | Err(Refusal::NoNode) => Ok(Answer::Ok(Value::Null)),
                Err(refusal) => Ok(refused(refusal)),
            },
            ("cas", "register") => {
                let Some((found, version)) = self.read(&path).await? else { return Ok(refused(Refusal::NoNode)) };
                if found != request.value[0] {
                    return Ok(Answer::Fail(format!("the current value was {found}")));
                }
                let set = Jute::default().text(&path).bytes(request.value[1].to_string().as_bytes()).int(version);
                Ok(self.call(SET_DATA, set).await?.map_or_else(refused, |_| Answer::Ok(Value::Null)))
            }
            _ => Ok(not_there(request, "ZooKeeper")),
        }
    }
}

fn refused(refusal: Refusal) -> Answer {
    Answer::Fail(format!("{refusal:?}"))
}

impl ZooKeeper {
    async fn write(&mut self, path: &str, value: &str) -> Result<Answer, Answer> {
        for _ in 0..ATTEMPTS_MAX {
            let set = Jute::default().text(path).bytes(value.as_bytes()).int(ANY_VERSION);
            if self.call(SET_DATA, set).await?.is_ok() || self.create(path, value, PERSISTENT).await?.is_ok() {
                return Ok(Answer::Ok(Value::Null));
            }
        }
        Ok(Answer::Fail("the znode was created and deleted concurrently on every attempt".to_owned()))
    }

    async fn add(&mut self, path: &str, element: &str) -> Result<Answer, Answer> {
        let child = format!("{path}/{element}");
        if let Err(Refusal::NoNode) = self.create(&child, "", PERSISTENT).await? {
            // Somebody else may have made it meanwhile.
            let _ = self.create(path, "", PERSISTENT).await?;
            return Ok(self.create(&child, "", PERSISTENT).await?.map_or_else(refused, |_| Answer::Ok(Value::Null)));
        }
        Ok(Answer::Ok(Value::Null))
    }

    /// Value and version of a znode, if there is one.
    async fn read(&mut self, path: &str) -> Result<Option<(Value, i32)>, Answer> {
        self.sync(path).await?;
        let Ok(found) = self.call(GET_DATA, Jute::default().text(path).byte(0)).await? else { return Ok(None) };
        let mut rest = found.as_slice();
        let read = async {
            let length = rest.read_i32().await?;
            let (value, stat) = rest.split_at_checked(length.max(0) as usize).ok_or(io::ErrorKind::UnexpectedEof)?;
            // Behind the transactions and times of its creation and last change.
            let mut version = stat.get(32..).unwrap_or_default();
            Ok::<_, io::Error>((serde_json::from_slice(value)?, version.read_i32().await?))
        };
        read.await.map(Some).map_err(unknown)
    }

    async fn children(&mut self, path: &str) -> Result<Value, Answer> {
        self.sync(path).await?;
        let found = self.call(GET_CHILDREN, Jute::default().text(path).byte(0)).await?;
        let Ok(found) = found else { return Ok(Value::Array(Vec::new())) };
        let mut rest = found.as_slice();
        let read = async {
            let mut elements: Vec<Value> = Vec::new();
            for _ in 0..rest.read_i32().await? {
                let length = rest.read_i32().await?;
                let (name, behind) =
                    rest.split_at_checked(length.max(0) as usize).ok_or(io::ErrorKind::UnexpectedEof)?;
                elements.push(serde_json::from_slice(name)?);
                rest = behind;
            }
            Ok::<_, io::Error>(elements.into())
        };
        read.await.map_err(unknown)
    }

    async fn sync(&mut self, path: &str) -> Result<(), Answer> {
        self.call(SYNC, Jute::default().text(path)).await.map(drop)
    }

    async fn create(&mut self, path: &str, value: &str, flags: i32) -> Result<Result<Vec<u8>, Refusal>, Answer> {
        const ALL_PERMISSIONS: i32 = 31;
        let node = Jute::default().text(path).bytes(value.as_bytes());
        // A list of one who may do what.
        self.call(CREATE, node.int(1).int(ALL_PERMISSIONS).text("world").text("anyone").int(flags)).await
    }

    /// Asks, and waits for the answer or the refusal.
    async fn call(&mut self, kind: i32, body: Jute) -> Result<Result<Vec<u8>, Refusal>, Answer> {
        self.asked += 1;
        let head = Jute::default().int(self.asked).int(kind);
        let asked = async {
            self.send(Jute([head.0, body.0].concat())).await?;
            self.receive().await
        };
        let answer = asked.await.map_err(unknown)?;
        let (head, body) = answer.split_at_checked(16).ok_or_else(|| unknown(strange("the response is truncated")))?;
        let error = i32::from_be_bytes(head[12..].try_into().expect("four bytes are left"));
        if head[..4] != self.asked.to_be_bytes() {
            return Err(unknown(strange("the response does not match the request")));
        }
        match error {
            0 => Ok(Ok(body.to_vec())),
            -101 => Ok(Err(Refusal::NoNode)),
            -103 => Ok(Err(Refusal::BadVersion)),
            -110 => Ok(Err(Refusal::NodeExists)),
            other => Err(unknown(format!("error {other}"))),
        }
    }

    async fn send(&mut self, body: Jute) -> io::Result<()> {
        let length = i32::try_from(body.0.len()).map_err(strange)?;
        self.stream.write_all(&[&length.to_be_bytes(), body.0.as_slice()].concat()).await
    }

    async fn receive(&mut self) -> io::Result<Vec<u8>> {
        let length = self.stream.read_i32().await?;
        part(&mut self.stream, length).await
    }
}

/// Fields as ZooKeeper serializes them.
#[derive(Debug, Default)]
struct Jute(Vec<u8>);

impl Jute {
    fn with(mut self, bytes: &[u8]) -> Jute {
        self.0.extend_from_slice(bytes);
        self
    }

    fn byte(self, byte: u8) -> Jute {
        self.with(&[byte])
    }

    fn int(self, number: i32) -> Jute {
        self.with(&number.to_be_bytes())
    }

    fn long(self, number: i64) -> Jute {
        self.with(&number.to_be_bytes())
    }

    fn bytes(self, bytes: &[u8]) -> Jute {
        self.int(i32::try_from(bytes.len()).expect("what clients write is short")).with(bytes)
    }

    fn text(self, text: &str) -> Jute {
        self.bytes(text.as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::connections::answer_to;
    use super::*;

    fn answers(all: &[(i32, i32, Jute)]) -> Vec<u8> {
        let framed = all.iter().map(|(asked, error, body)| {
            let answer = Jute::default().int(*asked).long(9).int(*error).with(&body.0);
            Jute::default().bytes(&answer.0).0
        });
        framed.collect::<Vec<_>>().concat()
    }

    #[tokio::test]
    async fn answers_and_refusals() {
        let session = |stream| ZooKeeper { stream, asked: 0 };
        let none = || Jute::default();
        let found = || none().bytes(b"41").long(1).long(2).long(3).long(4).int(7);
        let read = ("read", "register", Value::Null);
        let said = answers(&[(1, 0, none().text("/k1")), (2, 0, found())]);
        assert_eq!(answer_to(session, read.clone(), &said).await, Answer::Ok(json!(41)));
        let said = answers(&[(1, 0, none()), (2, -101, none())]);
        assert_eq!(answer_to(session, read, &said).await, Answer::Ok(Value::Null));
        let said = answers(&[(1, 0, none()), (2, 0, none().int(2).text("3").text("4"))]);
        assert_eq!(answer_to(session, ("read", "set", Value::Null), &said).await, Answer::Ok(json!([3, 4])));
        let compare = ("cas", "register", json!([41, 42]));
        let said = answers(&[(1, 0, none()), (2, 0, found()), (3, -103, none())]);
        assert_eq!(answer_to(session, compare.clone(), &said).await, refused(Refusal::BadVersion));
        // Nobody knows what became of it: the connection ended, or the server lost its own.
        for said in
            [answers(&[(1, 0, none()), (2, 0, found())]), answers(&[(1, 0, none()), (2, 0, found()), (3, -4, none())])]
        {
            assert!(matches!(answer_to(session, compare.clone(), &said).await, Answer::Unknown(_)));
        }
    }
}
