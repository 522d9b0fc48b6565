//! Connections of a client, one a node, opened when they are needed. A protocol of its own implements [`Connection`].

use std::collections::BTreeMap;
use std::future::Future;
use std::io;

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_core::NodeId;
use tokio::io::{AsyncReadExt, BufReader};
use tokio::net::TcpStream;

use super::Session;
use crate::{Answer, Endpoints, Request};

/// Longest part of an answer, in bytes.
const PART_BYTES_MAX: usize = 64 << 20;

/// A connection, by the protocol of a system.
pub(super) trait Connection: Sized + Send + 'static {
    /// To a node.
    ///
    /// # Errors
    /// There is none, as a sentence; nothing was asked.
    fn open(endpoints: &Endpoints, node: NodeId) -> impl Future<Output = Result<Self, String>> + Send;

    /// Asks and waits for the answer.
    ///
    /// # Errors
    /// An answer after which the connection is of no use.
    fn ask(&mut self, request: &Request) -> impl Future<Output = Result<Answer, Answer>> + Send;
}

/// The connections of one client.
pub(super) struct Connections<C> {
    endpoints: Endpoints,
    open: BTreeMap<NodeId, C>,
}

impl<C: Connection> Connections<C> {
    pub(super) fn session(endpoints: Endpoints) -> Box<dyn Session> {
        Box::new(Connections::<C> { endpoints, open: BTreeMap::new() })
    }

    async fn answer(&mut self, node: NodeId, request: &Request) -> Answer {
        // Taken out meanwhile: whoever stops waiting drops it with this future.
        let connection = match self.open.remove(&node) {
            Some(open) => Ok(open),
            None => C::open(&self.endpoints, node).await,
        };
        match connection {
            Err(reason) => Answer::Fail(format!("could not connect: {reason}")),
            Ok(mut connection) => match connection.ask(request).await {
                Ok(answer) => {
                    self.open.insert(node, connection);
                    answer
                }
                Err(answer) => answer,
            },
        }
    }
}

impl<C: Connection> Session for Connections<C> {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        self.answer(node, request).boxed()
    }

    fn forget(&mut self, node: NodeId) {
        self.open.remove(&node);
    }
}

/// What became of a request when the connection broke after it was sent.
pub(super) fn unknown(error: impl std::fmt::Display) -> Answer {
    Answer::Unknown(error.to_string())
}

/// For an operation that a system does not have.
pub(super) fn not_there(request: &Request, system: &str) -> Answer {
    Answer::Fail(format!("the {system} client does not support `{}` on a {}", request.f, request.data))
}

/// Something that no server of this kind says.
pub(super) fn strange(what: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("unexpected response: {what}"))
}

/// So many bytes, as the other side has announced.
///
/// # Errors
/// They don't come, or are too many.
pub(super) async fn part(stream: &mut BufReader<TcpStream>, length: impl TryInto<usize>) -> io::Result<Vec<u8>> {
    let length = length.try_into().ok().filter(|length| *length <= PART_BYTES_MAX);
    let mut bytes = vec![0; length.ok_or_else(|| strange("a field has an invalid length"))?];
    stream.read_exact(&mut bytes).await?;
    Ok(bytes)
}

/// What a connection makes of a request when the server says these bytes and nothing more.
#[cfg(test)]
pub(super) async fn answer_to<C: Connection>(
    connection: impl FnOnce(BufReader<TcpStream>) -> C,
    (f, data, value): (&'static str, &'static str, serde_json::Value),
    said: &[u8],
) -> Answer {
    use tokio::io::AsyncWriteExt;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (mut server, _) = listener.accept().await.unwrap();
    server.write_all(said).await.unwrap();
    server.shutdown().await.unwrap();
    let request = Request { f, data, key: "k1".to_owned(), value, level: hearsay_workloads::Level::Quorum };
    connection(BufReader::new(stream)).ask(&request).await.unwrap_or_else(|answer| answer)
}
