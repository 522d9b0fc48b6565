//! The network while it runs: between the pipes of the nodes' processes.

use std::process::{ChildStdin, ChildStdout};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hearsay_plan::Plan;
use hearsay_plan::subject::MaelstromNetwork;
use hearsay_workloads::MaelstromWorkload;
use serde_json::{Map, Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::runtime::Handle;
use tokio::sync::{Notify, mpsc};
use tokio::time::Instant;

use super::net::{HARNESS, Net};

/// Lines that wait for a node to read them, at most: those of a node that is paused for a while.
const LINES_WAITING_MAX: usize = 50_000;
/// Longest line of a node, in bytes.
const LINE_BYTES_MAX: u64 = 16 << 20;

/// The network of a run. Clones are the same. It ends with the runtime that it was made in.
#[derive(Clone)]
pub(super) struct Router {
    shared: Arc<Shared>,
}

struct Shared {
    net: Mutex<Net>,
    /// Something is under way.
    sent: Notify,
    runtime: Handle,
    /// What nodes of the workload `broadcast` are told of each other.
    topology: Option<Value>,
}

impl Router {
    /// The network of a plan. Has to be made inside a runtime.
    pub(super) fn new(plan: &Plan, latency: MaelstromNetwork, workload: MaelstromWorkload) -> Router {
        let net = Net::new(latency, &plan.cluster.members, plan.seed);
        let names = net.names();
        let neighbours = |at: usize| {
            let all = latency.topology.neighbours(at, names.len());
            all.into_iter().map(|other| Value::from(names[other])).collect::<Vec<_>>()
        };
        let topology = names.iter().enumerate().map(|(at, name)| ((*name).to_owned(), Value::from(neighbours(at))));
        let topology = Value::from(topology.collect::<Map<_, _>>());
        let topology = (workload == MaelstromWorkload::Broadcast).then_some(topology);
        drop(names);
        let shared = Shared { net: Mutex::new(net), sent: Notify::new(), runtime: Handle::current(), topology };
        let router = Router { shared: Arc::new(shared) };
        tokio::spawn(router.clone().carry());
        router
    }

    pub(super) fn net(&self) -> MutexGuard<'_, Net> {
        self.shared.net.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Delivers messages when their time has come, for as long as there is a runtime.
    async fn carry(self) {
        loop {
            let next = self.net().deliver_due(Instant::now());
            // With nothing under way it is woken long before.
            let next = next.unwrap_or_else(|| Instant::now() + Duration::from_secs(3600));
            tokio::select! {
                () = tokio::time::sleep_until(next) => {}
                () = self.shared.sent.notified() => {}
            }
        }
    }

    /// Asks a node something, as a client of this name, and waits for the answer.
    ///
    /// # Errors
    /// The node has ended, so nobody will ever answer.
    pub(super) async fn ask(&self, client: &str, node: &str, body: Value) -> Result<Value, String> {
        let answered = self.net().ask(client, node, body, Instant::now());
        answered.await.map_err(|_| format!("{node} exited before it replied"))
    }

    /// Takes the pipes of a process that was just started as this node, and tells it who it is.
    ///
    /// # Errors
    /// The system refuses to watch them.
    pub(super) fn connect(&self, node: &str, stdin: ChildStdin, stdout: ChildStdout) -> std::io::Result<()> {
        let runtime = &self.shared.runtime;
        let _inside = runtime.enter();
        let mut stdin = tokio::process::ChildStdin::from_std(stdin)?;
        let stdout = tokio::process::ChildStdout::from_std(stdout)?;
        let (lines, mut waiting) = mpsc::channel::<String>(LINES_WAITING_MAX);
        let (start, answered) = {
            // In one go: `init` is the first thing that it reads.
            let mut net = self.net();
            let start = net.connect(node, lines);
            let init = json!({ "type": "init", "node_id": node, "node_ids": net.names() });
            (start, net.ask(HARNESS, node, init, Instant::now()))
        };
        runtime.spawn(async move {
            while let Some(line) = waiting.recv().await {
                if stdin.write_all(line.as_bytes()).await.is_err() {
                    return;
                }
            }
        });
        let (router, name) = (self.clone(), node.to_owned());
        runtime.spawn(async move { router.read(&name, start, stdout).await });
        let (router, name) = (self.clone(), node.to_owned());
        runtime.spawn(async move {
            let mut said = answered.await.ok();
            if let (Some(_), Some(topology)) = (&said, &router.shared.topology) {
                let body = json!({ "type": "topology", "topology": topology });
                said = router.ask(HARNESS, &name, body).await.ok();
            }
            match said {
                Some(said) if said["type"] == "error" => {
                    router.net().tally.complain(&name, "an error in reply to `init` or `topology`", &said.to_string());
                }
                Some(_) => router.net().ready(&name, start),
                None => {}
            }
        });
        Ok(())
    }

    /// Hears a node out until it ends.
    async fn read(&self, node: &str, start: u64, stdout: tokio::process::ChildStdout) {
        let mut stdout = BufReader::new(stdout);
        let mut line = Vec::new();
        while let Ok(1..) = (&mut stdout).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await {
            let text = String::from_utf8_lossy(&line);
            if !text.trim().is_empty() {
                self.net().hear(node, text.trim(), Instant::now());
                self.shared.sent.notify_one();
            }
            line.clear();
        }
        self.net().disconnect(node, start);
    }
}
