//! Writes and reads the preloaded keys of a subject through its ordinary client.

use std::time::Duration;

use async_trait::async_trait;
use hearsay_core::NodeId;
use hearsay_engine::client::{CallError, FOREIGN_VALUE};
use hearsay_engine::{Access, Held, PreloadClient};
use hearsay_plan::subject::Deletes;
use hearsay_plan::{Plan, Preload};
use hearsay_sandbox::Network;
use hearsay_workloads::{Level, WorkloadSpec};
use serde_json::Value;

use super::padding::padded;
use crate::clients::Session;
use crate::replies::{corruption, excerpt, is_quoted_integer};
use crate::request::{Answer, NOT_A_REPLICA, Request};

/// The time that a request gets in addition to `client_timeout`. A client program may have to start.
const TIMEOUT_MARGIN: Duration = Duration::from_secs(5);

/// The way to read the replica of one node.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LocalRead {
    /// The operation `read-local` of a client program.
    Operation,
    /// A read at level `one`.
    LevelOne,
    Unavailable,
}

pub(crate) struct SubjectPreloadClient<'a> {
    session: Box<dyn Session>,
    /// The network whose count of the workload's traffic must exclude these requests.
    network: Option<&'a Network>,
    workload: WorkloadSpec,
    local_read: LocalRead,
    can_delete: bool,
    /// Whether a change replaces only the values that the client has read.
    needs_context: bool,
    /// The node of a request that has no answer yet.
    pending: Option<NodeId>,
}

impl<'a> SubjectPreloadClient<'a> {
    /// `sends_deletes` is false if the workload's clients omit their planned deletes.
    pub(crate) fn new(
        plan: &Plan,
        session: Box<dyn Session>,
        network: Option<&'a Network>,
        sends_deletes: bool,
    ) -> Option<Self> {
        let subject = plan.subject.as_ref()?;
        let is_register = plan.workload.name() == "register";
        let local_read = match subject.client.built_in() {
            Some("etcd") if !Preload::follows(&plan.workload) => LocalRead::LevelOne,
            None if is_register && plan.has_local_reads() => LocalRead::Operation,
            _ => LocalRead::Unavailable,
        };
        let has_deletes = is_register && plan.workload.load().mix.delete > 0 && sends_deletes;
        let is_built_in = subject.client.built_in().is_some();
        Some(SubjectPreloadClient {
            session: padded(session, plan.preload?.value_bytes.into()),
            network,
            workload: plan.workload.clone(),
            local_read,
            can_delete: subject.deletes().map_or(is_built_in || has_deletes, |deletes| deletes == Deletes::Permanent),
            needs_context: plan.abilities().keeps_siblings,
            pending: None,
        })
    }

    fn request(&self, key: String, access: Access) -> Request {
        let load = self.workload.load();
        let (f, number, level) = match (access, self.local_read) {
            (Access::Create(number) | Access::Change(Some(number)), _) => ("write", Some(number), load.write_level),
            (Access::Change(None), _) => ("delete", None, load.write_level),
            (Access::Inspect, LocalRead::Operation) => ("read-local", None, Level::One),
            (Access::Inspect, LocalRead::LevelOne) => ("read", None, Level::One),
            (Access::Read | Access::Inspect, _) => ("read", None, load.read_level),
        };
        if Preload::follows(&self.workload) {
            return Request { level, ..Request::probe(&self.workload, &key, number) };
        }
        Request::new(f, "register", key, number.into(), level)
    }

    fn forget_pending(&mut self) {
        if let Some(node) = self.pending.take() {
            self.session.forget(node);
        }
    }
}

impl Drop for SubjectPreloadClient<'_> {
    fn drop(&mut self) {
        self.forget_pending();
    }
}

#[async_trait(?Send)]
impl PreloadClient for SubjectPreloadClient<'_> {
    async fn send(&mut self, node: NodeId, key: String, access: Access) -> Result<Held, CallError> {
        if self.needs_context && matches!(access, Access::Change(_)) {
            match self.send(node, key.clone(), Access::Read).await {
                Ok(Some(values)) if !values.is_empty() => {}
                _ => return Err(CallError::NotSent("the read of its context found no value".to_owned())),
            }
        }
        let _request = self.network.map(Network::harness_request);
        let request = self.request(key, access);
        let timeout = Duration::from_millis(self.workload.client_timeout_ms()) + TIMEOUT_MARGIN;
        self.pending = Some(node);
        let Ok(answer) = tokio::time::timeout(timeout, self.session.ask(node, &request)).await else {
            self.forget_pending();
            return Err(CallError::Unknown(format!("no response within {} ms", timeout.as_millis())));
        };
        self.pending = None;
        match answer {
            _ if request.is_read() && corruption(&answer).is_some() => Ok(Some(vec![FOREIGN_VALUE])),
            Answer::Ok(result) if request.is_read() => held(&request, &result),
            Answer::Ok(_) => Ok(None),
            Answer::Fail(reason) => Err(CallError::NotSent(excerpt(&reason))),
            Answer::Unknown(reason) => Err(CallError::Unknown(excerpt(&reason))),
        }
    }

    fn can_delete(&self) -> bool {
        self.can_delete
    }

    fn reads_locally(&self) -> bool {
        self.local_read != LocalRead::Unavailable
    }
}

/// Returns the values in the result of a read. A result of the wrong form is an error of the client.
fn held(request: &Request, result: &Value) -> Result<Held, CallError> {
    let malformed = || CallError::Unknown(format!("the result {} is malformed", excerpt(&result.to_string())));
    let value = if request.f == "txn" { result[0].get(2).ok_or_else(malformed)? } else { result };
    if request.f == "read-local" && *value == NOT_A_REPLICA {
        return Ok(None);
    }
    let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    if values.iter().any(is_quoted_integer) {
        return Err(malformed());
    }
    Ok(Some(values.iter().filter(|it| !it.is_null()).map(|it| it.as_u64().unwrap_or(FOREIGN_VALUE)).collect()))
}
