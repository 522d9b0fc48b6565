//! A minimal HTTP/1.1 client over one persistent connection. It never reconnects or retries.

use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::{AUTHORIZATION, HOST, HeaderValue};
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

/// The maximum size of a response body, or of one line of a streamed body, in bytes.
const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// The reason why a request has no complete response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ExchangeError {
    #[error("not-sent: {0}")]
    NotSent(String),
    #[error("{0}")]
    NoResponse(String),
}

/// An open connection.
#[derive(Debug)]
pub(crate) struct Http {
    sender: SendRequest<Full<Bytes>>,
    host: String,
    authorization: Option<HeaderValue>,
}

impl Http {
    /// Starts HTTP on a stream. `host` is the value of the `Host` header, such as `10.0.0.1:2379`.
    ///
    /// # Errors
    /// Returns an error if the connection cannot be set up.
    pub(crate) async fn new(stream: TcpStream, host: String) -> Result<Http, String> {
        let (sender, connection) = handshake(TokioIo::new(stream)).await.map_err(|error| error.to_string())?;
        // The task ends with the connection. Its error also reaches the request that is in flight.
        tokio::spawn(connection);
        Ok(Http { sender, host, authorization: None })
    }

    /// Sends this `Authorization` header with all later requests.
    pub(crate) fn authorize(&mut self, mut value: HeaderValue) {
        value.set_sensitive(true);
        self.authorization = Some(value);
    }

    /// Returns whether the connection has been closed.
    pub(crate) fn is_closed(&self) -> bool {
        self.sender.is_closed()
    }

    /// Sends a POST request with `body`, or a GET request without one, and returns the response.
    ///
    /// # Errors
    /// Returns an error if no response arrives. The server may still have executed the request.
    pub(crate) async fn ask(&mut self, path: &str, body: Option<Vec<u8>>) -> Result<(StatusCode, Bytes), String> {
        let response = self.send(path, body).await?;
        let status = response.status();
        let body = Limited::new(response.into_body(), RESPONSE_BYTES_MAX).collect().await;
        Ok((status, body.map_err(|error| error.to_string())?.to_bytes()))
    }

    /// Sends a POST request and returns the response body as a stream of lines.
    ///
    /// # Errors
    /// Returns an error if no response arrives. The server may still have executed the request.
    pub(crate) async fn lines(&mut self, path: &str, body: Vec<u8>) -> Result<Lines, String> {
        let response = self.send(path, Some(body)).await?;
        Ok(Lines { body: response.into_body(), buffer: Vec::new() })
    }

    /// Sends a request whose URI is a path. Returns the status and the body of the response.
    pub(crate) async fn exchange(
        &mut self,
        mut request: Request<Full<Bytes>>,
    ) -> Result<(StatusCode, Bytes), ExchangeError> {
        let not_sent = |error: hyper::Error| ExchangeError::NotSent(error.to_string());
        if let Ok(host) = HeaderValue::from_str(&self.host) {
            request.headers_mut().entry(HOST).or_insert(host);
        }
        self.sender.ready().await.map_err(not_sent)?;
        let response = self.sender.try_send_request(request).await.map_err(|mut error| match error.take_message() {
            Some(_) => not_sent(error.into_error()),
            None => ExchangeError::NoResponse(error.into_error().to_string()),
        })?;
        let status = response.status();
        let body = Limited::new(response.into_body(), RESPONSE_BYTES_MAX).collect().await;
        Ok((status, body.map_err(|error| ExchangeError::NoResponse(error.to_string()))?.to_bytes()))
    }

    async fn send(&mut self, path: &str, body: Option<Vec<u8>>) -> Result<Response<Incoming>, String> {
        let method = if body.is_some() { "POST" } else { "GET" };
        let mut request = Request::builder().method(method).uri(path).header("host", &self.host);
        if let Some(value) = &self.authorization {
            request = request.header(AUTHORIZATION, value);
        }
        let request = request.body(Full::from(body.unwrap_or_default())).map_err(|error| error.to_string())?;
        self.sender.ready().await.map_err(|error| error.to_string())?;
        self.sender.send_request(request).await.map_err(|error| error.to_string())
    }
}

/// A streamed response body.
#[derive(Debug)]
pub(crate) struct Lines {
    body: Incoming,
    buffer: Vec<u8>,
}

impl Lines {
    /// Waits for the next line.
    ///
    /// # Errors
    /// Returns an error if the body ends or the line is too long.
    pub(crate) async fn next(&mut self) -> Result<Vec<u8>, String> {
        loop {
            if let Some(end) = self.buffer.iter().position(|byte| *byte == b'\n') {
                return Ok(self.buffer.drain(..=end).collect());
            }
            if self.buffer.len() > RESPONSE_BYTES_MAX {
                return Err("a line of the response is too long".to_owned());
            }
            let frame =
                self.body.frame().await.ok_or("the response is truncated")?.map_err(|error| error.to_string())?;
            self.buffer.extend(frame.into_data().unwrap_or_default());
        }
    }
}
