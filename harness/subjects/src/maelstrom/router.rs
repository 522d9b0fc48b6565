//! Connects the network's state machine to the clock and to the pipes of the node processes.

use std::process::{ChildStdin, ChildStdout};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_plan::subject::MaelstromNetwork;
use hearsay_workloads::MaelstromWorkload;
use serde_json::{Map, Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::runtime::Handle;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::Instant;

use super::message::Message;
use super::names::NodeNames;
use super::net::{HARNESS, Net};

/// The maximum number of lines that are queued for a node. The queue grows while a node is paused.
const QUEUED_LINES_MAX: usize = 50_000;
/// The maximum length of a line from a node, in bytes.
const LINE_BYTES_MAX: u64 = 16 << 20;
/// How long messages from other nodes are held for a node that has not sent anything yet.
const HOLD_TIMEOUT: Duration = Duration::from_secs(5);

/// A handle to the network of a run. The network stops with the runtime in which it was created.
#[derive(Clone)]
pub(super) struct Router {
    shared: Arc<Shared>,
}

struct Shared {
    net: Mutex<Net>,
    /// Wakes the delivery task when a node has sent a message.
    message_sent: Notify,
    runtime: Handle,
    /// The neighbors of each node, in the `broadcast` workload.
    topology: Option<Value>,
}

impl Router {
    /// Creates the network of a run. Must be called inside a runtime.
    pub(super) fn new(names: NodeNames, settings: MaelstromNetwork, workload: MaelstromWorkload, seed: u64) -> Router {
        let topology = (workload == MaelstromWorkload::Broadcast).then(|| {
            let names = names.all();
            let neighbors = |index| settings.topology.neighbours(index, names.len()).into_iter().map(|i| names[i]);
            let entries =
                names.iter().enumerate().map(|(index, name)| ((*name).to_owned(), neighbors(index).collect()));
            Value::from(entries.collect::<Map<String, Value>>())
        });
        let net = Mutex::new(Net::new(settings, names, seed));
        let shared = Shared { net, message_sent: Notify::new(), runtime: Handle::current(), topology };
        let router = Router { shared: Arc::new(shared) };
        tokio::spawn(router.clone().deliver_delayed_messages());
        router
    }

    /// Locks the network.
    pub(super) fn net(&self) -> MutexGuard<'_, Net> {
        self.shared.net.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Delivers each delayed message when it is due, until the runtime stops.
    async fn deliver_delayed_messages(self) {
        loop {
            let next = self.net().deliver_due(Instant::now());
            // With no message in flight, the task only waits for the notification.
            let next = next.unwrap_or_else(|| Instant::now() + Duration::from_secs(3600));
            tokio::select! {
                () = tokio::time::sleep_until(next) => {}
                () = self.shared.message_sent.notified() => {}
            }
        }
    }

    /// Sends a request from a client to a node, and waits for the reply.
    ///
    /// # Errors
    /// Returns an error if the node exits before it replies.
    pub(super) async fn request(&self, client: &str, node: NodeId, body: Value) -> Result<Value, String> {
        let reply = self.net().request(client, node, body, Instant::now());
        reply.await.map_err(|_| format!("{node} exited before it replied"))
    }

    /// Takes over the pipes of a newly started node and initializes the node.
    ///
    /// # Errors
    /// Returns an error if the pipes cannot be registered with the runtime.
    pub(super) fn connect(&self, node: NodeId, stdin: ChildStdin, stdout: ChildStdout) -> std::io::Result<()> {
        let runtime = &self.shared.runtime;
        let _context = runtime.enter();
        let mut stdin = tokio::process::ChildStdin::from_std(stdin)?;
        let stdout = tokio::process::ChildStdout::from_std(stdout)?;
        let (input, mut queued_lines) = mpsc::channel::<String>(QUEUED_LINES_MAX);
        let (incarnation, init_reply) = {
            // Both steps hold one lock, so that `init` is the first message that the node reads.
            let mut net = self.net();
            let incarnation = net.connect(node, input);
            let init = json!({ "type": "init", "node_id": net.names.name(node), "node_ids": net.names.all() });
            (incarnation, net.request(HARNESS, node, init, Instant::now()))
        };
        runtime.spawn(async move {
            while let Some(line) = queued_lines.recv().await {
                if stdin.write_all(line.as_bytes()).await.is_err() {
                    return;
                }
            }
        });
        runtime.spawn(self.clone().read_output(node, incarnation, stdout));
        runtime.spawn(self.clone().finish_initialization(node, incarnation, init_reply));
        Ok(())
    }

    /// Waits for the reply to `init`, sends the topology if there is one, and marks the node ready.
    async fn finish_initialization(self, node: NodeId, incarnation: u64, mut init_reply: oneshot::Receiver<Value>) {
        // A wrong reply already prevents a pass, so there is no reason to hold up the run.
        let check = |reply: Value, reply_type: &str| {
            if reply["type"] != reply_type {
                let description = format!("a reply whose type is not `{reply_type}`");
                self.net().statistics.protocol_error(&node.to_string(), &description, &reply.to_string());
            }
        };
        let reply = match tokio::time::timeout(HOLD_TIMEOUT, &mut init_reply).await {
            Ok(reply) => reply,
            Err(_) => {
                // The node may be waiting for a message from another node.
                self.net().release_held_messages(node, Instant::now());
                init_reply.await
            }
        };
        let Ok(reply) = reply else { return };
        check(reply, "init_ok");
        if let Some(topology) = &self.shared.topology {
            let body = json!({ "type": "topology", "topology": topology });
            let Ok(reply) = self.request(HARNESS, node, body).await else { return };
            check(reply, "topology_ok");
        }
        self.net().mark_ready(node, incarnation);
    }

    /// Routes the output of a node until the node exits.
    async fn read_output(self, node: NodeId, incarnation: u64, stdout: tokio::process::ChildStdout) {
        let mut stdout = BufReader::new(stdout);
        let mut line = Vec::new();
        while let Ok(1..) = (&mut stdout).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await {
            let text = String::from_utf8_lossy(&line);
            let text = text.trim();
            // A process that is killed while it writes leaves a partial line. That is not its fault.
            let is_last = !line.ends_with(b"\n") && (line.len() as u64) < LINE_BYTES_MAX;
            let is_truncated = is_last && Message::parse(text).is_err();
            if !text.is_empty() && !is_truncated {
                self.net().handle_output(node, text, Instant::now());
                self.shared.message_sent.notify_one();
            }
            line.clear();
        }
        self.net().disconnect(node, incarnation);
    }
}
