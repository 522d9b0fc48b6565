//! The server side of the client protocol, with one bidirectional stream per request.
//!
//! Each request is forwarded through a channel (the *inbox*) to the *driver*, which is the node's
//! event loop. A *turn* is one iteration of that loop.
//!
//! A small request is usually complete when its stream is accepted. The connection's task then
//! reads it, and the driver writes the response, without an extra task, channel or timer. Only an
//! incomplete request or a response that is blocked by flow control gets its own task and timeout.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{self, Poll, Waker};

use hearsay_core::{ClientRequest, ClientResponse, Key, Value, codec};
use quinn::{Connection, RecvStream, SendStream, VarInt};
use tokio::sync::OwnedSemaphorePermit;
use tokio::sync::mpsc::error::SendError;
use tokio::time::timeout;

use super::settings::{CLIENT_STREAMS_MAX, STREAM_TIMEOUT, TURN_MAX, code};
use super::{Arrival, Context, frames};
use crate::names::Subject;

/// The maximum size of a request frame. It is generous so that a slightly oversized value reaches
/// the replica, which rejects it with a helpful message.
pub(crate) const REQUEST_FRAME_MAX: usize = 2 * (Key::LENGTH_MAX + Value::LENGTH_MAX);
/// The number of requests that a connection forwards before it yields, which is one driver turn.
/// The first responses can then be sent while later requests are read.
const REQUESTS_PER_TURN: usize = TURN_MAX;

/// Serves a client's connection until it ends.
pub(crate) async fn serve(context: Arc<Context>, connection: Connection, subject: Subject) {
    let from = connection.remote_address();
    let name = match subject {
        Subject::Client(name) => name,
        Subject::Node(node) => {
            context.counters.transport_refused_identity.one();
            context.log_limiter.warn(format_args!("rejected {node} from {from}: a node may not connect as a client"));
            connection.close(code::REFUSED, b"a node may not connect as a client; use a client certificate");
            return;
        }
    };

    let Ok(_permit) = Arc::clone(&context.clients).try_acquire_owned() else {
        context.counters.transport_refused_limit.one();
        context.log_limiter.warn(format_args!("rejected client {name:?} from {from}: too many client connections"));
        connection.close(code::BUSY, b"too many client connections");
        return;
    };
    context.counters.transport_clients_accepted.one();

    // Allowing streams only here guarantees that a rejected client never sent a request.
    connection.set_max_concurrent_bi_streams(VarInt::from_u32(CLIENT_STREAMS_MAX));

    let mut announced = context.go_away.subscribe();
    let mut go_away = pin!(announced.wait_for(|go_away| *go_away));
    // Whether the shutdown has been announced to this client.
    let mut sent = false;
    let mut requests = 0;
    loop {
        let accepted = tokio::select! {
            biased;
            accepted = connection.accept_bi() => accepted,
            _ = &mut go_away, if !sent => {
                send_goaway(&connection);
                sent = true;
                continue;
            }
        };

        let Ok((send, receive)) = accepted else { return };
        accept(&context, send, receive).await;
        requests += 1;
        if requests % REQUESTS_PER_TURN == 0 {
            tokio::task::yield_now().await;
        }
    }
}

/// Announces the shutdown by opening an empty stream. This does nothing if the client allows no
/// such stream or the connection is lost.
fn send_goaway(connection: &Connection) {
    let opened = pin!(connection.open_uni()).poll(&mut task::Context::from_waker(Waker::noop()));
    if let Poll::Ready(Ok(mut stream)) = opened {
        let _ = stream.finish();
    }
}

/// Reads and forwards a request, or spawns a task if it is incomplete. A full inbox blocks the
/// entire connection.
async fn accept(context: &Arc<Context>, mut send: SendStream, mut receive: RecvStream) {
    let Ok(permit) = Arc::clone(&context.requests).try_acquire_owned() else {
        context.counters.transport_requests_refused.one();
        return refuse(&mut send, &mut receive, code::BUSY);
    };
    let answer = ResponseStream { context: Arc::clone(context), send: Some(send), _permit: permit };
    let mut request = Request { answer, receive, frame: Vec::new() };
    // Poll once without a waker. If the request is incomplete, the task below polls again.
    let read = pin!(request.read()).poll(&mut task::Context::from_waker(Waker::noop()));
    match read {
        Poll::Ready(read) => request.forward(context, read).await,
        Poll::Pending => {
            let context = Arc::clone(context);
            tokio::spawn(async move {
                let read = timeout(STREAM_TIMEOUT, request.read()).await;
                request.forward(&context, read.unwrap_or(Err(ReadFailure::Gone))).await;
            });
        }
    }
}

/// Rejects a request. Errors are ignored because they mean that the stream is already closed.
fn refuse(send: &mut SendStream, receive: &mut RecvStream, code: VarInt) {
    let _ = send.reset(code);
    let _ = receive.stop(code);
}

/// A request that is being read.
struct Request {
    answer: ResponseStream,
    receive: RecvStream,
    /// The bytes received so far.
    frame: Vec<u8>,
}

/// The reason why a request could not be read.
enum ReadFailure {
    TooLong,
    /// The client canceled the request or was too slow.
    Gone,
}

impl Request {
    /// Reads to the end of the stream. This is cancel-safe.
    async fn read(&mut self) -> Result<(), ReadFailure> {
        loop {
            match self.receive.read_chunk(REQUEST_FRAME_MAX, true).await {
                Ok(Some(chunk)) if self.frame.len() + chunk.bytes.len() > REQUEST_FRAME_MAX => {
                    return Err(ReadFailure::TooLong);
                }
                Ok(Some(chunk)) => self.frame.extend_from_slice(&chunk.bytes),
                Ok(None) => return Ok(()),
                Err(_) => return Err(ReadFailure::Gone),
            }
        }
    }

    /// Decodes the request and sends it to the driver, or rejects it.
    async fn forward(self, context: &Context, read: Result<(), ReadFailure>) {
        let counters = &context.counters;
        let request: ClientRequest = match read.map(|()| codec::decode(&self.frame)) {
            Ok(Ok(request)) => request,
            Ok(Err(error)) => {
                frames::count_codec(&error, counters);
                return self.refuse(code::PROTOCOL);
            }
            Err(ReadFailure::TooLong) => {
                counters.transport_frames_oversized.one();
                return self.refuse(code::PROTOCOL);
            }
            Err(ReadFailure::Gone) => {
                counters.transport_requests_abandoned.one();
                return self.refuse(code::ABANDONED);
            }
        };
        counters.transport_requests.one();
        let responder = Responder::Client(self.answer);
        let arrival = Arrival::Request { request, responder };
        if let Err(SendError(Arrival::Request { responder: Responder::Client(answer), .. })) =
            context.inbox.send(arrival).await
        {
            answer.reject_unseen();
        }
    }

    fn refuse(mut self, code: VarInt) {
        if let Some(mut send) = self.answer.send.take() {
            refuse(&mut send, &mut self.receive, code);
        }
    }
}

/// The recipient of a response. Dropping it signals that no response will be sent.
#[derive(Debug)]
pub(crate) enum Responder {
    /// A client.
    Client(ResponseStream),
    /// A test of the driver.
    #[cfg(test)]
    Test(tokio::sync::oneshot::Sender<ClientResponse>),
}

impl Responder {
    /// Sends the response, unless the recipient is gone.
    pub(crate) fn answer(self, response: ClientResponse) {
        match self {
            Responder::Client(answer) => answer.write(&response),
            #[cfg(test)]
            Responder::Test(answer) => drop(answer.send(response)),
        }
    }
}

/// The sending half of a request's stream.
///
/// It does not watch for the client's cancellation. The coordinator times out soon anyway, and
/// watching would add a cost to every request.
#[derive(Debug)]
pub(crate) struct ResponseStream {
    context: Arc<Context>,
    /// The stream, until the response has been written.
    send: Option<SendStream>,
    /// Counts the request against the node's limit until this value is dropped.
    _permit: OwnedSemaphorePermit,
}

impl ResponseStream {
    /// Writes the response. If flow control blocks it, a task writes the rest.
    pub(crate) fn write(mut self, response: &ClientResponse) {
        let frame = codec::encode(response);
        let Some(send) = &mut self.send else { return };
        let mut written = 0;
        while written < frame.len() {
            match Pin::new(&mut *send).poll_write(&mut task::Context::from_waker(Waker::noop()), &frame[written..]) {
                Poll::Ready(Ok(bytes)) => written += bytes,
                // Dropping `self` counts the request as abandoned.
                Poll::Ready(Err(_)) => return,
                Poll::Pending => {
                    tokio::spawn(self.write_remaining(frame, written));
                    return;
                }
            }
        }
        if self.context.stopping.load(Ordering::Relaxed) {
            tokio::spawn(self.deliver());
        } else {
            self.finish();
        }
    }

    /// Finishes the stream and waits for its acknowledgment, because closing the connection would
    /// discard undelivered data.
    async fn deliver(mut self) {
        if let Some(mut send) = self.send.take()
            && send.finish().is_ok()
        {
            let _ = timeout(STREAM_TIMEOUT, send.stopped()).await;
        }
    }

    /// Tells the client that the driver has stopped and never saw the request.
    fn reject_unseen(mut self) {
        if let Some(mut send) = self.send.take() {
            let _ = send.reset(code::NOT_TAKEN);
        }
    }

    /// Writes the part of `frame` after its first `written` bytes, and waits for its delivery.
    async fn write_remaining(mut self, frame: Vec<u8>, written: usize) {
        let Some(send) = &mut self.send else { return };
        if let Ok(Ok(())) = timeout(STREAM_TIMEOUT, send.write_all(&frame[written..])).await {
            self.deliver().await;
        }
    }

    fn finish(&mut self) {
        if let Some(mut send) = self.send.take() {
            // This fails only if the client has stopped the stream.
            let _ = send.finish();
        }
    }
}

impl Drop for ResponseStream {
    fn drop(&mut self) {
        if let Some(mut send) = self.send.take() {
            self.context.counters.transport_requests_abandoned.one();
            let _ = send.reset(code::ABANDONED);
        }
    }
}
