//! NATS JetStream, by its own protocol: lines of text. A set is what was published to one subject of a stream.
//!
//! The stream is made where there is none, as applications do when they connect. It has a replica at each server, and a read
//! brings what the replica of the asked server has. Of more than five servers not all have one: then it is any replica.

use std::io;

use hearsay_core::NodeId;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::connections::{Connection, not_there, part, strange, unknown};
use crate::{Answer, Endpoints, Request};

const PORT: u16 = 4222;
const STREAM: &str = "HEARSAY";
/// JetStream allows no more.
const REPLICAS_MAX: usize = 5;
/// Consumers that a read makes at most until one is at the right server.
const CONSUMERS_MAX: usize = 40;

/// A connection to a server.
#[derive(Debug)]
pub(super) struct Nats {
    stream: BufReader<TcpStream>,
    /// Where answers come to: no other connection's.
    inbox: String,
    asked: u64,
    /// The name of the server, if it has a replica for certain.
    replica: Option<String>,
}

#[derive(Debug)]
struct Message {
    subject: String,
    body: Vec<u8>,
    /// The server says that nobody listens to what was asked.
    unheard: bool,
}

impl Connection for Nats {
    async fn open(endpoints: &Endpoints, node: NodeId) -> Result<Nats, String> {
        let stream = endpoints.connect(node, PORT).await.map_err(|error| error.to_string())?;
        Nats::greet(BufReader::new(stream), endpoints.all().count()).await.map_err(|error| error.to_string())
    }

    async fn ask(&mut self, request: &Request) -> Result<Answer, Answer> {
        let subject = format!("hearsay.{}", request.key);
        match (request.f, request.data) {
            ("add", "set") => {
                let message = self.request(&subject, request.value.to_string().as_bytes()).await.map_err(unknown)?;
                if message.unheard {
                    return Err(Answer::Fail("the stream does not exist".to_owned()));
                }
                let told: Value = serde_json::from_slice(&message.body).map_err(unknown)?;
                if told["seq"].is_u64() { Ok(Answer::Ok(Value::Null)) } else { Err(unknown(&told["error"])) }
            }
            ("read", "set") => self.read_all(&subject).await.map(Answer::Ok).map_err(unknown),
            _ => Ok(not_there(request, "NATS")),
        }
    }
}

impl Nats {
    async fn greet(mut stream: BufReader<TcpStream>, servers: usize) -> io::Result<Nats> {
        let mut line = String::new();
        stream.read_line(&mut line).await?;
        let info: Value = serde_json::from_str(line.strip_prefix("INFO ").ok_or_else(|| strange(&line))?)?;
        let inbox = format!("_INBOX.{}.{}", info["server_id"].as_str().unwrap_or_default(), info["client_id"]);
        let wishes = json!({ "verbose": false, "pedantic": false, "headers": true, "no_responders": true });
        stream.write_all(format!("CONNECT {wishes}\r\nSUB {inbox}.* 1\r\n").as_bytes()).await?;
        let replica = info["server_name"].as_str().filter(|_| (2..=REPLICAS_MAX).contains(&servers)).map(str::to_owned);
        let mut nats = Nats { stream, inbox, asked: 0, replica };
        let config = json!({ "name": STREAM, "subjects": ["hearsay.>"], "storage": "file", "retention": "limits",
                             "max_consumers": -1, "max_msgs": -1, "max_bytes": -1, "max_age": 0,
                             "num_replicas": servers.min(REPLICAS_MAX) });
        nats.manage("STREAM.CREATE", &config).await?;
        Ok(nats)
    }

    /// Everything of one subject, as a consumer of its own gets it.
    async fn read_all(&mut self, subject: &str) -> io::Result<Value> {
        // JetStream draws the replica at which a consumer lives.
        for _ in 0..CONSUMERS_MAX {
            let own = format!("{}.elements.{}", self.inbox, self.asked);
            let config = json!({ "deliver_subject": own, "deliver_policy": "all", "ack_policy": "none",
                                 "replay_policy": "instant", "filter_subject": subject, "mem_storage": true });
            let made = self.manage("CONSUMER.CREATE", &json!({ "stream_name": STREAM, "config": config })).await?;
            let (name, count) =
                made["name"].as_str().zip(made["num_pending"].as_u64()).ok_or_else(|| strange(&made))?;
            let is_here = self.replica.as_ref().is_none_or(|server| made["cluster"]["leader"] == *server);
            let elements = if is_here { Some(self.delivered(&own, subject, count).await?) } else { None };
            self.request(&format!("$JS.API.CONSUMER.DELETE.{STREAM}.{name}"), b"").await?;
            if let Some(elements) = elements {
                return Ok(elements);
            }
        }
        Err(io::Error::other("could not place a consumer on this server's replica"))
    }

    /// So many messages of `subject` from the consumer that delivers to `own`. It begins when somebody listens there.
    async fn delivered(&mut self, own: &str, subject: &str, count: u64) -> io::Result<Value> {
        self.stream.write_all(format!("SUB {own} 2\r\n").as_bytes()).await?;
        let mut elements: Vec<Value> = Vec::new();
        while (elements.len() as u64) < count {
            let message = self.message().await?;
            if message.subject == subject {
                elements.push(serde_json::from_slice(&message.body)?);
            }
        }
        self.stream.write_all(b"UNSUB 2\r\n").await?;
        Ok(elements.into())
    }

    /// Asks JetStream itself.
    async fn manage(&mut self, what: &str, body: &Value) -> io::Result<Value> {
        let message = self.request(&format!("$JS.API.{what}.{STREAM}"), body.to_string().as_bytes()).await?;
        if message.unheard {
            return Err(io::Error::other("JetStream is not enabled on this server"));
        }
        let told: Value = serde_json::from_slice(&message.body)?;
        match told.get("error") {
            Some(error) => Err(io::Error::other(error.to_string())),
            None => Ok(told),
        }
    }

    async fn request(&mut self, subject: &str, body: &[u8]) -> io::Result<Message> {
        self.asked += 1;
        let reply = format!("{}.{}", self.inbox, self.asked);
        let head = format!("PUB {subject} {reply} {}\r\n", body.len());
        self.stream.write_all(&[head.as_bytes(), body, b"\r\n"].concat()).await?;
        loop {
            let message = self.message().await?;
            if message.subject == reply {
                return Ok(message);
            }
        }
    }

    async fn message(&mut self) -> io::Result<Message> {
        loop {
            let mut line = String::new();
            if self.stream.read_line(&mut line).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            let words: Vec<&str> = line.split_whitespace().collect();
            let (headers, subject, length) = match words[..] {
                ["MSG", subject, .., length] => ("0", subject, length),
                ["HMSG", subject, .., headers, length] => (headers, subject, length),
                ["PING"] => {
                    self.stream.write_all(b"PONG\r\n").await?;
                    continue;
                }
                ["INFO" | "PONG" | "+OK", ..] => continue,
                _ => return Err(strange(line.trim())),
            };
            let number = |text: &str| text.parse::<usize>().map_err(|_| strange(line.trim()));
            let (headers, length) = (number(headers)?, number(length)?);
            let mut body = part(&mut self.stream, length + 2).await?;
            body.truncate(length);
            let unheard = body.starts_with(b"NATS/1.0 503");
            body.drain(..headers.min(length));
            return Ok(Message { subject: subject.to_owned(), body, unheard });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::connections::answer_to;
    use super::*;

    #[tokio::test]
    async fn an_add_is_acknowledged_refused_or_unknown() {
        let nats = |stream| Nats { stream, inbox: "_INBOX.a.4".to_owned(), asked: 6, replica: None };
        let table = [
            ("PING\r\nMSG _INBOX.a.4.7 1  12\r\n{\"seq\": 812}\r\n", "ok"),
            ("HMSG _INBOX.a.4.7 1 16 16\r\nNATS/1.0 503\r\n\r\n\r\n", "fail"),
            ("MSG _INBOX.a.4.7 1  13\r\n{\"error\": {}}\r\n", "unknown"),
            ("MSG _INBOX.a.4.6 1  12\r\n{\"seq\": 811}\r\n", "unknown"),
            ("-ERR 'Stale Connection'\r\n", "unknown"),
        ];
        for (said, expected) in table {
            let answer = answer_to(nats, ("add", "set", json!(5)), said.as_bytes()).await;
            let found = match answer {
                Answer::Ok(_) => "ok",
                Answer::Fail(_) => "fail",
                Answer::Unknown(_) => "unknown",
            };
            assert_eq!(found, expected, "{said}");
        }
    }
}
