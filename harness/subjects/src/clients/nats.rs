//! The NATS JetStream client, built on `async-nats`. A set or a log consists of the messages that
//! were published to one subject of a stream. An offset is a sequence number of the stream.
//!
//! The client creates the stream only once, and a missing stream then reads as empty. Creating it
//! again would hide its loss, because the new stream adopts the old files.
//!
//! In a cluster, every server has a replica, and a read returns the contents of the addressed server's
//! replica. With more than five servers, a read uses any replica. The stream's leader serves polls.
//!
//! The client calls the JetStream API with plain requests, which the driver sends at most once: it
//! discards its write buffer when a connection breaks. Reconnecting cannot be turned off, so it is
//! limited to one attempt on the same server, and the client abandons the connection as soon as the
//! driver reports the disconnect. An add fails only if it was not sent or had no responders. An
//! error from JetStream is indeterminate, because the message may already have been proposed.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use async_nats::{Client, ConnectOptions, Event, Message, RequestErrorKind};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures::StreamExt;
use hearsay_core::NodeId;
use hearsay_engine::ReplyError;
use serde_json::{Map, Value, json};
use tokio::sync::watch;

use super::arguments::{POLL_MESSAGES_MAX, positions};
use super::connections::{Connection, failed, parse_stored, unknown, unsupported};
use crate::replies::corrupt;
use crate::request::Request;
use crate::{Answer, Endpoints};

const DEFAULT_PORT: u16 = 4222;
const STREAM: &str = "HEARSAY";
/// JetStream's limit on the replicas of a stream.
const REPLICAS_MAX: usize = 5;
/// The maximum number of consumers that a read creates to get one on the addressed server.
const CONSUMERS_MAX: usize = 40;
/// The number of undelivered messages that a read can buffer. The driver drops any more.
const BUFFERED_MESSAGES_MAX: usize = 1 << 24;
/// JetStream's error code for "no message found".
const NO_MESSAGE_FOUND: u64 = 10_037;
/// JetStream's error code for "stream not found".
const STREAM_NOT_FOUND: u64 = 10_059;
/// The time for which a cluster may deny that the stream exists. A new leader may respond before it has
/// applied its log.
const CLUSTER_GRACE: Duration = Duration::from_secs(5);

/// A connection to a server.
pub(super) struct Nats {
    client: Client,
    /// Becomes true when the connection breaks or the server reports a protocol error.
    broken: watch::Receiver<bool>,
    /// The name of the server, if the stream is replicated and this server certainly has a replica.
    replica: Option<String>,
    /// The time after which a missing stream counts as lost.
    grace: Duration,
    missing_since: Arc<Mutex<Option<Instant>>>,
}

impl Connection for Nats {
    async fn open(endpoints: &Endpoints, node: NodeId) -> Result<Nats, String> {
        let nats = Nats::connect(endpoints, node).await?;
        if endpoints.is_initialized.get().is_some() {
            return Ok(nats);
        }

        let config = json!({
            "name": STREAM, "subjects": ["hearsay.>"], "storage": "file", "retention": "limits",
            "max_consumers": -1, "max_msgs": -1, "max_bytes": -1, "max_age": 0,
            "num_replicas": endpoints.initial_members().min(REPLICAS_MAX),
        });
        let created = nats.unless_broken(nats.call_api("STREAM.CREATE", &config)).await;
        created.ok_or("the connection was closed")??;
        endpoints.is_initialized.get_or_init(|| ());
        Ok(nats)
    }

    fn is_closed(&self) -> bool {
        *self.broken.borrow()
    }

    async fn ask(&mut self, request: &Request) -> Result<Answer, Answer> {
        let subject = format!("hearsay.{}", request.key);
        let answer = match (request.f, request.data) {
            ("add", "set") | ("send", "log") => self.unless_broken(self.publish(subject, &request.value)).await,
            ("poll", "log") => self.unless_broken(self.poll(request)).await,
            ("read", "set") => self.unless_broken(self.read(&subject)).await,
            _ => return Ok(unsupported(request, "NATS")),
        };
        answer.unwrap_or_else(|| Err(unknown("the connection was closed"))).map(Answer::Ok)
    }

    /// Finds the leader of the stream. JetStream does not report the Raft term, so the stream's
    /// last sequence number takes its place.
    async fn leads(endpoints: &Endpoints, node: NodeId) -> Option<u64> {
        let nats = Nats::connect(endpoints, node).await.ok()?;
        let stream = nats.unless_broken(nats.call_api("STREAM.INFO", &json!({}))).await?.ok()?;
        let is_leader = stream["config"]["num_replicas"] == 1 && endpoints.initial_members() == 1
            || stream["cluster"]["leader"] == nats.client.server_info().server_name;
        if is_leader { stream["state"]["last_seq"].as_u64() } else { None }
    }
}

impl Nats {
    async fn connect(endpoints: &Endpoints, node: NodeId) -> Result<Nats, String> {
        let (report_broken, broken) = watch::channel(false);
        let mut options = ConnectOptions::new()
            .ignore_discovered_servers()
            // The driver takes zero to mean unlimited.
            .max_reconnects(1)
            .reconnect_delay_callback(|_| Duration::ZERO)
            // The campaign's `client_timeout` is the only timeout for requests.
            .request_timeout(None)
            .subscription_capacity(BUFFERED_MESSAGES_MAX)
            .event_callback(move |event| {
                if matches!(event, Event::Disconnected | Event::ServerError(_) | Event::SlowConsumer(_)) {
                    report_broken.send_replace(true);
                }
                std::future::ready(())
            });
        if let Some((user, password)) = endpoints.user().zip(endpoints.password()) {
            options = options.user_and_password(user.to_owned(), password.to_owned());
        }
        let address = format!("{}:{}", endpoints.address(node), endpoints.port_or(DEFAULT_PORT));
        let client = endpoints.connect_driver(options.connect(address)).await?;
        let members = endpoints.initial_members();
        let is_replica = (2..=REPLICAS_MAX).contains(&members) && usize::from(node.0) <= members;
        Ok(Nats {
            replica: is_replica.then(|| client.server_info().server_name),
            client,
            broken,
            grace: if members == 1 { Duration::ZERO } else { CLUSTER_GRACE },
            missing_since: Arc::clone(&endpoints.missing_since),
        })
    }

    /// Waits for `work`, or returns `None` if the connection breaks first.
    async fn unless_broken<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut broken = self.broken.clone();
        tokio::select! {
            biased;
            result = work => Some(result),
            _ = broken.wait_for(|broken| *broken) => None,
        }
    }

    /// Publishes a message and returns its sequence number.
    async fn publish(&self, subject: String, element: &Value) -> Result<Value, Answer> {
        let response = match self.client.request(subject, element.to_string().into()).await {
            Ok(response) => response,
            Err(error) if error.kind() == RequestErrorKind::NoResponders => {
                return Err(failed("the stream does not exist or has no leader"));
            }
            Err(error) => return Err(unknown(error)),
        };
        check_acknowledgement(&response.payload).inspect(|_| *self.missing_since() = None)
    }

    /// Reads a batch of messages from each log.
    async fn poll(&self, request: &Request) -> Result<Value, Answer> {
        let mut batches = Map::new();
        for (key, mut from) in positions(request)? {
            let mut batch = Vec::new();
            for _ in 0..POLL_MESSAGES_MAX {
                let Some((sequence, message)) = self.next_message(key, from).await? else { break };
                batch.push(json!([sequence, message]));
                from = sequence.saturating_add(1);
            }
            batches.insert(key.to_owned(), batch.into());
        }
        Ok(batches.into())
    }

    /// Returns the first message of a log whose sequence number is at least `from`, with that number.
    async fn next_message(&self, key: &str, from: u64) -> Result<Option<(u64, Value)>, Answer> {
        let query = json!({ "seq": from.max(1), "next_by_subj": format!("hearsay.{key}") });
        let response = self.request_api("STREAM.MSG.GET", &query).await.map_err(failed)?;
        if self.has_lost_stream(&response) || response["error"]["err_code"] == NO_MESSAGE_FOUND {
            return Ok(None);
        }
        let message = &response["message"];
        // Servers before 2.9 ignore `next_by_subj`, and can return a message of another log.
        let sequence = if message["subject"] == query["next_by_subj"] { message["seq"].as_u64() } else { None };
        let sequence = sequence.ok_or_else(|| failed(format!("unexpected response: {response}")))?;

        // The server omits empty data.
        let data = message["data"].as_str().unwrap_or_default();
        Ok(Some((sequence, parse_stored(STANDARD.decode(data).map_err(|_| corrupt(data))?)?)))
    }

    /// Reads all messages of a subject through a temporary consumer.
    async fn read(&self, subject: &str) -> Result<Value, Answer> {
        // JetStream places each consumer on a random replica.
        for _ in 0..CONSUMERS_MAX {
            let inbox = self.client.new_inbox();
            let config = json!({
                "deliver_subject": inbox, "deliver_policy": "all", "ack_policy": "none",
                "replay_policy": "instant", "filter_subject": subject, "mem_storage": true,
            });
            let request = json!({ "stream_name": STREAM, "config": config });
            let consumer = self.request_api("CONSUMER.CREATE", &request).await.map_err(unknown)?;
            if self.has_lost_stream(&consumer) {
                return Ok(json!([]));
            }

            let (name, count) = (consumer["name"].as_str().zip(consumer["num_pending"].as_u64()))
                .ok_or_else(|| unknown(format!("unexpected response: {consumer}")))?;
            let is_local = self.replica.as_ref().is_none_or(|server| consumer["cluster"]["leader"] == *server);
            let elements = if is_local { Some(self.receive(inbox, count).await?) } else { None };
            let delete = format!("$JS.API.CONSUMER.DELETE.{STREAM}.{name}");
            self.client.request(delete, "".into()).await.map_err(unknown)?;
            if let Some(elements) = elements {
                return Ok(elements);
            }
        }
        Err(unknown("could not place a consumer on this server's replica"))
    }

    /// Records a response, and returns whether the stream has been missing for the entire grace period.
    fn has_lost_stream(&self, response: &Value) -> bool {
        let mut since = self.missing_since();
        *since = (response["error"]["err_code"] == STREAM_NOT_FOUND).then(|| since.unwrap_or_else(Instant::now));
        since.is_some_and(|since| since.elapsed() >= self.grace)
    }

    fn missing_since(&self) -> MutexGuard<'_, Option<Instant>> {
        self.missing_since.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Receives the first `count` messages of a consumer, which starts when `inbox` has a subscriber.
    async fn receive(&self, inbox: String, count: u64) -> Result<Value, Answer> {
        let mut messages = self.client.subscribe(inbox).await.map_err(unknown)?;
        let mut elements = Vec::new();
        for sequence in 1..=count {
            let message = messages.next().await.ok_or_else(|| unknown("the connection was closed"))?;
            // Delivery is at most once. A message that was dropped on the way must not look lost.
            if consumer_sequence(&message) != Some(sequence) {
                return Err(unknown(format!("message {sequence} of the consumer was not delivered")));
            }
            elements.push(parse_stored(&message.payload)?);
        }
        Ok(elements.into())
    }

    /// Calls an endpoint of the JetStream API for the stream.
    async fn call_api(&self, endpoint: &str, body: &Value) -> Result<Value, String> {
        let response = self.request_api(endpoint, body).await?;
        match response.get("error") {
            Some(error) => Err(error.to_string()),
            None => Ok(response),
        }
    }

    /// Returns the response of an endpoint, even if it reports an error.
    async fn request_api(&self, endpoint: &str, body: &Value) -> Result<Value, String> {
        let response = self.client.request(format!("$JS.API.{endpoint}.{STREAM}"), body.to_string().into()).await;
        let response = response.map_err(|error| match error.kind() {
            RequestErrorKind::NoResponders => "JetStream is not enabled on this server".to_owned(),
            _ => error.to_string(),
        })?;
        serde_json::from_slice(&response.payload).map_err(|error| match response.status {
            Some(status) => format!("status {status}"),
            None => ReplyError::MalformedResult.encode(format!("the response to {endpoint} is not JSON: {error}")),
        })
    }
}

/// Returns the sequence number in JetStream's response to a publish. A response with an error also
/// has a `seq` of zero.
fn check_acknowledgement(payload: &[u8]) -> Result<Value, Answer> {
    let response: Value = serde_json::from_slice(payload).map_err(unknown)?;
    match (response.get("error"), response["seq"].as_u64()) {
        (None, Some(sequence @ 1..)) => Ok(sequence.into()),
        (error, _) => Err(unknown(error.unwrap_or(&response))),
    }
}

/// Returns the position of a message in its consumer's deliveries, starting at 1.
///
/// The reply subject is `$JS.ACK.<stream>.<consumer>.<deliveries>.<stream sequence>.<consumer
/// sequence>.<time>.<pending>`. A newer format has a domain and an account before the stream.
fn consumer_sequence(message: &Message) -> Option<u64> {
    let tokens: Vec<&str> = message.reply.as_ref()?.split('.').collect();
    tokens.get(if tokens.len() == 9 { 6 } else { 8 })?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_sequence_number_without_an_error_acknowledges_an_add() {
        assert_eq!(check_acknowledgement(br#"{"stream": "HEARSAY", "seq": 812}"#), Ok(json!(812)));
        let rejected = r#"{"error": {"code": 503, "err_code": 10077}, "stream": "HEARSAY", "seq": 0}"#;
        for response in [rejected, r#"{"seq": 0}"#, "{}", ""] {
            assert!(matches!(check_acknowledgement(response.as_bytes()), Err(Answer::Unknown(_))), "{response}");
        }
    }
}
