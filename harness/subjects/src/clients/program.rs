//! Runs a client written in any language as a program that reads one JSON request per line on
//! standard input and responds on standard output.
//!
//! ```text
//! {"id": 7, "client": 2, "op": "write", "data": "register", "key": "k1", "value": 5,
//!  "level": "quorum", "node": "n1", "address": "10.77.0.1"}
//! {"ok": null} | {"fail": "why it definitely failed"} | {"unknown": "why the result is unknown"}
//!              | {"corrupt": "the value that could not be parsed"}
//! ```
//!
//! Processes start on demand. A process that serves one client is killed after a timeout. A process
//! that all clients share includes the `id` in each response, so it keeps running and late
//! responses are discarded.

use std::io;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_core::NodeId;
use hearsay_plan::Subject;
use hearsay_plan::subject::{Place, WriteOrder, key_number};
use serde_json::json;
use tokio::sync::Mutex;

use super::connections::no_statement;
use super::program_process::{Process, Response};
use super::{Clients, Session};
use crate::node_command::command;
use crate::places::Places;
use crate::replies::{excerpt, malformed};
use crate::request::Request;
use crate::{Answer, Endpoints};

/// The configuration of a client program.
pub(super) struct Program {
    pub(super) places: Arc<Places>,
    pub(super) subject: Subject,
    pub(super) endpoints: Endpoints,
    /// The file that receives the standard error of all of its processes.
    pub(super) log: PathBuf,
    /// Whether one process serves all clients.
    pub(super) shared: bool,
}

impl Program {
    /// Returns a factory of sessions that use this program.
    pub(super) fn clients(self) -> Clients {
        let program = Arc::new(self);
        let shared_process = Arc::default();
        let opened = AtomicU64::new(0);
        Box::new(move || {
            let process = if program.shared { Arc::clone(&shared_process) } else { Arc::default() };
            let number = opened.fetch_add(1, Ordering::Relaxed);
            Box::new(ProgramClient { program: Arc::clone(&program), process, number, version: None })
        })
    }

    /// Returns the program and its arguments.
    fn words(&self) -> Vec<String> {
        let members = self.places.members.lasting();
        let first = members[0].0;
        let subject = self.places.filled_with(members);
        let place = Place { members, ..self.places.of(first) };
        place.command(subject.for_node(first).client.program().expect("the client is a program"))
    }

    fn start(&self) -> io::Result<Process> {
        let log = hearsay_sandbox::logs::writer(&self.log)?;
        let mut command = command(&self.subject, &self.words());
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log).process_group(0);
        Process::new(self.endpoints.spawn(command)?, self.shared)
    }
}

struct ProgramClient {
    program: Arc<Program>,
    process: Arc<Mutex<Option<Process>>>,
    number: u64,
    version: Option<u64>,
}

impl ProgramClient {
    async fn answer(&mut self, node: NodeId, request: &Request) -> Answer {
        let levels = &self.program.subject.levels;
        let read_level =
            if request.is_read() { request.step_level.or(levels.read_level()) } else { levels.read_level() };
        let write_level =
            if request.is_read() { levels.write_level() } else { request.step_level.or(levels.write_level()) };
        let mut line = json!({
            "client": self.number,
            "op": request.f,
            "data": request.data_name(),
            "key": request.key,
            "value": request.value,
            "level": request.level_name(levels),
            "node": node.to_string(),
            "address": self.program.endpoints.address(node).to_string(),
        });
        // A transaction both reads and writes, so its client needs both levels.
        for (field, name) in [
            ("read_level", levels.read_level().and(read_level)),
            ("write_level", levels.write_level().and(write_level)),
        ] {
            if let Some(name) = name {
                line[field] = name.into();
            }
        }
        let statements = &self.program.subject.statements;
        if !statements.is_empty() && request.data != "cluster" {
            let op = if request.f == "read-local" { "read" } else { request.f };
            let Some(statement) = statements.get(request.data, op) else { return no_statement(request) };
            line["statement"] = statement.into();
            line["key_number"] = key_number(&request.key).into();
        }
        if let Some(zone) = self.program.endpoints.zones.name_of(node) {
            line["zone"] = zone.into();
        }
        if let Some(isolation) = self.program.endpoints.isolation() {
            line["isolation"] = isolation.into();
        }
        if let Some(rows) = self.program.endpoints.page_rows()
            && request.f == "scan"
        {
            line["page_rows"] = rows.into();
        }
        if let Some(lease) = self.program.endpoints.lease() {
            line["lease_ms"] = json!(lease.as_millis());
        }

        let response = match &mut *self.process.lock().await {
            Some(process) if !process.has_ended() => process.ask(line),
            slot => match self.program.start() {
                Ok(process) => slot.insert(process).ask(line),
                Err(error) => {
                    return Answer::Fail(format!("cannot start the client `{}`: {error}", self.program.words()[0]));
                }
            },
        };

        let Response { answer, version } = response.await;
        self.version = version.as_u64();
        // A client that does not report versions may have its own field of that name. Probes use no
        // versions, and a readiness check that failed for this reason would blame the node.
        let needs_version = self.program.subject.write_order() == WriteOrder::Version
            && !request.key.starts_with("hearsay-")
            && matches!((request.data, request.f, &answer), ("register", "read" | "write" | "delete", Answer::Ok(_)));
        if needs_version && self.version.is_none() && !version.is_null() {
            let version = excerpt(&version.to_string());
            return malformed(format!("`version` is {version}, but it must be an integer from 0 to {}", u64::MAX));
        }
        answer
    }
}

impl Session for ProgramClient {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        self.answer(node, request).boxed()
    }

    fn version(&self) -> Option<u64> {
        self.version
    }

    fn forget(&mut self, _node: NodeId) {
        if !self.program.shared {
            self.process = Arc::default();
        }
    }
}
