//! Requests over one connection of HTTP/1.1, which is kept open between them.

use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

/// Largest answer, in bytes.
const ANSWER_BYTES_MAX: usize = 64 << 20;

/// An open connection.
#[derive(Debug)]
pub(crate) struct Http {
    sender: SendRequest<Full<Bytes>>,
    host: String,
}

impl Http {
    /// Over a stream; `host` is whom it leads to, such as `10.0.0.1:2379`.
    ///
    /// # Errors
    /// As a sentence; nothing was asked yet.
    pub(crate) async fn new(stream: TcpStream, host: String) -> Result<Http, String> {
        let (sender, connection) = handshake(TokioIo::new(stream)).await.map_err(|error| error.to_string())?;
        // Ends with the connection; its error is told to whoever waits for an answer.
        tokio::spawn(connection);
        Ok(Http { sender, host })
    }

    /// Whether nothing can be asked any more.
    pub(crate) fn is_closed(&self) -> bool {
        self.sender.is_closed()
    }

    /// Sends a body, or nothing, and gives status and body of the answer.
    ///
    /// # Errors
    /// As a sentence; nobody knows what became of the request.
    pub(crate) async fn ask(&mut self, path: &str, body: Option<Vec<u8>>) -> Result<(StatusCode, Bytes), String> {
        let answer = self.send(path, body).await?;
        let status = answer.status();
        let body = Limited::new(answer.into_body(), ANSWER_BYTES_MAX).collect().await;
        Ok((status, body.map_err(|error| error.to_string())?.to_bytes()))
    }

    /// Sends a body, and gives the answer line by line as it comes.
    ///
    /// # Errors
    /// As a sentence; nobody knows what became of the request.
    pub(crate) async fn lines(&mut self, path: &str, body: Vec<u8>) -> Result<Lines, String> {
        let answer = self.send(path, Some(body)).await?;
        Ok(Lines { body: answer.into_body(), read: Vec::new() })
    }

    async fn send(&mut self, path: &str, body: Option<Vec<u8>>) -> Result<Response<Incoming>, String> {
        let method = if body.is_some() { "POST" } else { "GET" };
        let request = Request::builder().method(method).uri(path).header("host", &self.host);
        let request = request.body(Full::from(body.unwrap_or_default())).map_err(|error| error.to_string())?;
        self.sender.ready().await.map_err(|error| error.to_string())?;
        self.sender.send_request(request).await.map_err(|error| error.to_string())
    }
}

/// An answer that has no end yet.
#[derive(Debug)]
pub(crate) struct Lines {
    body: Incoming,
    read: Vec<u8>,
}

impl Lines {
    /// The next line.
    ///
    /// # Errors
    /// There is none, as a sentence.
    pub(crate) async fn next(&mut self) -> Result<Vec<u8>, String> {
        loop {
            if let Some(end) = self.read.iter().position(|byte| *byte == b'\n') {
                return Ok(self.read.drain(..=end).collect());
            }
            if self.read.len() > ANSWER_BYTES_MAX {
                return Err("a line of the response is too long".to_owned());
            }
            let frame =
                self.body.frame().await.ok_or("the response is truncated")?.map_err(|error| error.to_string())?;
            self.read.extend(frame.into_data().unwrap_or_default());
        }
    }
}
