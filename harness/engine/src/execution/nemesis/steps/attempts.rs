//! Makes one attempt at the request of a step, and compares its result with the step.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;

use hearsay_checkers::EventType;
use hearsay_checkers::gossip::Item;
use hearsay_core::NodeId;
use hearsay_faults::{Endpoint, Fault, HarnessResult};
use hearsay_plan::steps::{Inspection, IntendedOutcome, Operation, PRELOADED, Step, Task, is_read};
use hearsay_workloads::Action;
use serde_json::{Value, json};

use super::Effect;
use crate::execution::preload::preloaded_value;
use crate::execution::probe::convergence::siblings;
use crate::execution::{CommandEnd, Context, StepRequest, StepResponse, decode_value, inspect};
use crate::record::{CANNOT_CONNECT, Reply, ReplyError, escape_controls, is_unsent, is_unsupported, truncated};
use crate::schedule::Topic;

/// The number of characters of a result that a report shows.
const SHOWN_MAX: usize = 200;
/// The time that a client program gets for its start, in addition to the timeout of a request.
const STARTUP_TIME: Duration = Duration::from_secs(5);

/// The effect of an attempt, and whether another attempt may replace it.
type Attempt = (Effect, bool);

/// Everything that a request needs after its step has been left.
pub(super) struct Sender<'a> {
    pub(super) context: Context<'a>,
    pub(super) has_given_up: Cell<bool>,
    /// The slots and nodes between which a request was sent after the latest fault that can break connections.
    renewed: RefCell<BTreeSet<(u64, NodeId)>>,
    /// The time of that fault.
    disturbed_at: Cell<Option<u64>>,
}

impl<'a> Sender<'a> {
    pub(super) fn new(context: Context<'a>) -> Sender<'a> {
        Sender { context, has_given_up: Cell::new(false), renewed: RefCell::default(), disturbed_at: Cell::new(None) }
    }

    pub(super) fn note_fault(&self, fault: &Fault) {
        let cuts_clients =
            fault.pairs().is_some_and(|it| it.pairs.iter().any(|pair| [pair.0, pair.1].contains(&Endpoint::Clients)));
        if fault.restarts()
            || fault.changes_ring()
            || matches!(fault.kind(), "upgrade" | "address-change" | "custom" | "pause")
            || (cuts_clients && !fault.is_background())
        {
            self.renewed.take();
            self.disturbed_at.set(Some(self.context.environment.now()));
        }
    }

    pub(super) async fn attempt(&self, step: &Step, slot: u64, node: NodeId) -> HarnessResult<Attempt> {
        let is_repeated = step.within_ms.is_some();
        Ok(match &step.task {
            Task::Operation(operation) => self.send(operation, (slot, node), is_repeated).await?,
            Task::Inspect(inspection) => self.inspect(inspection, node, is_repeated).await,
            Task::Command(command) => match self.context.environment.run_command(command, node).await {
                CommandEnd::Succeeded(text) => (Effect::Done(text), false),
                CommandEnd::Failed(text) if command.is_check => (Effect::Violated(text), is_repeated),
                CommandEnd::Failed(text) | CommandEnd::Error(text) => (Effect::Missed(text), is_repeated),
            },
            _ => unreachable!("only operations, inspections and commands are requests"),
        })
    }

    /// Returns whether no request of a client can reach a node.
    fn is_unreachable(&self, node: NodeId) -> bool {
        let blocked = self.context.probe.injector.active_with(|_| false).blocked;
        !self.context.environment.runs(node) || blocked.contains(&(Endpoint::Clients, Endpoint::Node(node)))
    }

    /// Returns the reason why a subject's node does not listen after its restart. Its client could report a refusal.
    async fn closed_port(&self, node: NodeId) -> Option<String> {
        let Context { environment, probe, .. } = self.context;
        let is_doubtful = self.disturbed_at.get().is_some_and(|time| !probe.has_answered_since(node, time));
        if !is_doubtful || environment.primitives().nodes_tell() || probe.injector.disrupts_connections() {
            return None;
        }
        environment
            .primitives()
            .reach(node)
            .await
            .err()
            .map(|error| error.0)
            .filter(|reason| reason.starts_with(CANNOT_CONNECT))
    }

    /// Sends an operation. A connection from before a fault must not decide its outcome, unless a fault on connections
    /// is meant to do that.
    async fn perform(&self, operation: &Operation, target: (u64, NodeId)) -> HarnessResult<StepResponse> {
        let (slot, node) = target;
        let Context { environment, probe, .. } = self.context;
        let is_disturbed =
            self.is_unreachable(node) || probe.injector.disrupts_connections() || probe.active().paused.contains(&node);
        let renews_connection =
            !is_disturbed && self.disturbed_at.get().is_some() && self.renewed.borrow_mut().insert((slot, node));
        let action = operation.action.clone();
        let request = StepRequest { slot, node, action, level: operation.level.clone(), renews_connection };
        let response = environment.perform(request.clone()).await?;
        match response.error.as_deref().and_then(|error| ReplyError::BrokenConnection.decode(error)) {
            Some(_) => environment.perform(StepRequest { renews_connection: false, ..request }).await,
            None => Ok(response),
        }
    }

    /// Tells the polls whether the outcome of an add is unknown. A later attempt of the same step may succeed.
    fn note_add(&self, action: &Action, kind: EventType) {
        let (Action::Add { value, .. } | Action::Update { value, .. }) = action else { return };
        let Some(pace) = self.context.environment.pace() else { return };
        if kind == EventType::Info {
            pace.state().indeterminate_adds.insert(*value);
        } else if kind == EventType::Ok {
            pace.state().indeterminate_adds.remove(value);
        }
    }

    async fn send(&self, operation: &Operation, to: (u64, NodeId), is_repeated: bool) -> HarnessResult<Attempt> {
        use IntendedOutcome::{Accepted, Any, Error, Refused, Unacknowledged};
        let Operation { verb, action, outcome, returns, .. } = operation;
        let node = to.1;
        let was_unreachable = self.is_unreachable(node);
        if !was_unreachable
            && ![IntendedOutcome::Ok, Any].contains(outcome)
            && let Some(reason) = self.closed_port(node).await
        {
            return Ok((Effect::Missed(format!("the request was not sent: {}", shortened(&reason))), true));
        }
        let response = self.perform(operation, to).await?;
        self.note_add(action, response.kind);
        let StepResponse { kind, function, value, error } =
            if verb == "scan" { response.with_rows_as_map() } else { response };
        let error = error.as_deref().unwrap_or("no reason was given");
        let reason = shortened(error.trim_start_matches("unknown: ").trim_end_matches('.'));
        let is_read_only = is_read(verb, action);
        let has_result = is_read_only || ["txn", "dequeue", "call", "generate"].contains(&verb.as_str());
        let description = match kind {
            EventType::Ok if has_result => format!("{node} returned {}", shortened(&value.to_string())),
            EventType::Ok => format!("{node} acknowledged it"),
            EventType::Fail => format!("it failed at {node}: {reason}"),
            _ => format!("its outcome at {node} is unknown: {reason}"),
        };

        if let Some(detail) = ReplyError::CorruptReply.decode(error) {
            return Ok((corrupt(node, detail), false));
        }
        if verb == "remove" && function != "remove" {
            let reason = "the client knew no element of the set; let it read the set in its previous operation";
            return Ok((Effect::Missed(reason.to_owned()), false));
        }
        let has_no_effect = kind == EventType::Fail || is_read_only;
        let is_unsent = (was_unreachable && self.is_unreachable(node)) || (kind == EventType::Fail && is_unsent(error));
        // Neither a crash of the client nor a malformed result is an answer of the system.
        let is_client_error =
            [ReplyError::ClientEnded, ReplyError::MalformedResult].iter().any(|it| it.decode(error).is_some());
        let is_wrong = returns.as_ref().is_some_and(|expected| !self.is_equal((verb, action.key()), &value, expected));
        Ok(match (outcome, kind) {
            (Error, EventType::Ok) => (Effect::Missed(format!("it had to fail, but {description}")), false),
            (Refused | Unacknowledged, EventType::Ok) => {
                (Effect::Violated(format!("it must not succeed, but {description}")), false)
            }
            (_, EventType::Ok) if is_wrong => (Effect::Violated(description), is_read_only && is_repeated),
            (_, EventType::Ok) => (Effect::Done(description), false),
            (_, EventType::Fail) if is_unsupported(error) => (Effect::Missed(description), false),
            (Any, _) if returns.is_some() => {
                (Effect::Done(format!("{description}, so `returns` does not apply")), false)
            }
            (Any, _) => (Effect::Done(description), false),
            (IntendedOutcome::Ok, _) => (Effect::Missed(description), has_no_effect),
            _ if is_unsent => {
                let reason = format!("the request did not reach {node}: {reason}");
                (Effect::Missed(reason), has_no_effect && !was_unreachable)
            }
            _ if is_client_error => (Effect::Missed(description), false),
            (Accepted, EventType::Fail) => {
                (Effect::Violated(format!("it must succeed, but {description}")), is_repeated)
            }
            (Accepted, _) => (Effect::Missed(description), is_read_only && is_repeated),
            (Refused, EventType::Info) => {
                (Effect::Missed(format!("{description}; to allow a timeout, use `outcome: unacknowledged`")), false)
            }
            (Error | Refused | Unacknowledged, _) => (Effect::Done(description), false),
        })
    }

    async fn inspect(&self, Inspection { key, returns, .. }: &Inspection, node: NodeId, is_repeated: bool) -> Attempt {
        let result = match self.local_state(node, key.as_deref()).await {
            Ok(result) => result,
            Err(error) => {
                let missed = Effect::Missed(format!("{node} could not be read: {}", shortened(&error)));
                let corruption = ReplyError::CorruptReply.decode(&error).map(|detail| (corrupt(node, detail), false));
                return corruption.unwrap_or((missed, !is_unsupported(&error)));
            }
        };
        let description = format!("{node} returned {}", shortened(&result.to_string()));
        let request = ("read-local", key.as_deref().unwrap_or_default());
        match returns.as_ref().is_none_or(|expected| self.is_equal(request, &result, expected)) {
            true => (Effect::Done(description), false),
            false => (Effect::Violated(description), is_repeated),
        }
    }

    /// Returns the values of a register in the replica of a node, or without a `key` the members in its view.
    async fn local_state(&self, node: NodeId, key: Option<&str>) -> Result<Value, String> {
        let Context { plan, environment, probe } = self.context;
        if let Some(key) = key
            && environment.primitives().nodes_tell()
        {
            let entry = probe.local_entry(node, key).await.map_err(|error| error.to_string())?;
            let values = Vec::from_iter(entry.and_then(|entry| entry.value).iter().flat_map(siblings));
            return values
                .iter()
                .map(decode_value)
                .collect::<Result<_, _>>()
                .map(register)
                .map_err(|error| error.to_string());
        }

        let topic = key.map_or(Topic::Views, |_| Topic::Replicas);
        let timeout = Duration::from_millis(plan.workload.client_timeout_ms()) + STARTUP_TIME;
        let items = match inspect(self.context, node, topic, key.as_slice(), timeout).await {
            Reply::Items(items) => items,
            Reply::Silent(reason) | Reply::Invalid(reason) => return Err(reason),
        };
        let mut numbers = BTreeSet::new();
        for item in items {
            let (Item::Number(number) | Item::Value(_, number)) = item else { return Ok("not-a-replica".into()) };
            numbers.insert(number);
        }
        if key.is_some() {
            return Ok(register(numbers.into_iter().collect()));
        }
        numbers.insert(node.0.into());
        Ok(numbers.iter().map(|number| format!("n{number}")).collect())
    }

    /// Compares a result with the JSON text of `returns`. The elements of a set and siblings have no order.
    fn is_equal(&self, request: (&str, &str), result: &Value, expected: &str) -> bool {
        let (verb, key) = request;
        let plan = self.context.plan;
        let is_read = matches!(verb, "read" | "read-local");
        let normalized = |value: &Value| -> Value {
            match (verb, value) {
                // A counter that was never changed has no value in some systems.
                ("read", Value::Null) if plan.workload.name() == "counter" => json!([0]),
                ("read" | "read-local", _) => unordered(value),
                ("scan", Value::Object(rows)) => rows.iter().map(|(key, row)| (key.clone(), unordered(row))).collect(),
                // A client need not repeat the writes of a transaction.
                ("txn", _) => {
                    let reads = value.as_array().into_iter().flatten().filter(|step| step[0] == "r");
                    reads.map(|step| Value::from(items(&step[2]))).collect()
                }
                ("call", _) => value.clone(),
                _ => items(value).into(),
            }
        };
        let resolved = |value: Value| match preloaded_value(plan, key) {
            Some(first) if is_read && value == PRELOADED => first.into(),
            _ => value,
        };
        serde_json::from_str(expected).is_ok_and(|expected| normalized(&resolved(expected)) == normalized(result))
    }
}

/// Returns the items of a result. A client may write `null` for an empty list, and `5.0` for `5`.
fn items(result: &Value) -> Vec<Value> {
    let item = |value: &Value| match value.as_f64() {
        Some(number) if value.is_f64() && number.fract() == 0.0 => json!(number as i64),
        _ => value.clone(),
    };
    match result {
        Value::Null => Vec::new(),
        Value::Array(values) => values.iter().map(item).collect(),
        value => vec![item(value)],
    }
}

/// Returns the items of a result in a canonical order.
fn unordered(result: &Value) -> Value {
    let mut items = items(result);
    items.sort_by_key(Value::to_string);
    items.into()
}

/// Returns the values of a register in the form that a read has.
fn register(values: Vec<u64>) -> Value {
    if values.len() > 1 { values.into() } else { values.first().copied().into() }
}

fn corrupt(node: NodeId, detail: &str) -> Effect {
    Effect::Violated(format!("{node} sent a corrupt reply: {}", shortened(detail)))
}

fn shortened(text: &str) -> String {
    truncated(&escape_controls(text), SHOWN_MAX)
}
