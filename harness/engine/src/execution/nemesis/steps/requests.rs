//! The steps that send an operation or run a command. Each is a future that continues while later steps run.
//!
//! An operation that must succeed is repeated after an error that certainly had no effect. A slow system may refuse
//! requests for some time after a fault, and that must not decide whether the scenario takes place.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use futures::future::{LocalBoxFuture, Shared, join_all, poll_immediate};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use hearsay_checkers::EventType;
use hearsay_core::NodeId;
use hearsay_faults::{HarnessError, HarnessResult};
use hearsay_plan::internal::steps::{Command, IntendedOutcome, Operation, Step, Task, is_read};
use hearsay_support::internal::{OrderBy, SortedMap};
use serde_json::Value;

use super::conditions::find_node;
use super::{Effect, Script};
use crate::execution::{Context, Deadline, Environment, Nemesis, StepRequest, StepResponse};
use crate::record::{ReplyError, escape_controls, seconds, truncated};

/// The first pause between two attempts. Each further pause is twice as long, up to [`PAUSE_MAX`].
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// The number of characters of a result that a report shows.
const SHOWN_MAX: usize = 200;

/// The index of a step, and its end. The error is the message of a failure of the harness.
type Request<'a> = Shared<LocalBoxFuture<'a, (usize, Result<Effect, String>)>>;

/// The open operations and commands.
pub(super) struct Requests<'a> {
    sender: Sender<'a>,
    /// The slot of each client.
    slots: SortedMap<&'a str, u64>,
    open: RefCell<FuturesUnordered<Request<'a>>>,
    /// The latest request of each client.
    latest: RefCell<SortedMap<&'a str, Request<'a>>>,
}

/// Everything that a request needs after its step has been left.
#[derive(Clone)]
struct Sender<'a> {
    context: Context<'a>,
    has_given_up: Rc<Cell<bool>>,
}

impl<'a> Requests<'a> {
    pub(super) fn new(context @ Context { plan, .. }: Context<'a>) -> Requests<'a> {
        Requests {
            sender: Sender { context, has_given_up: Rc::default() },
            slots: plan.step_clients().into_iter().zip(plan.workload_sessions()..).collect(),
            open: RefCell::default(),
            latest: RefCell::default(),
        }
    }

    /// Returns the flag that a step has missed its effect, so that no further attempt begins.
    pub(super) fn has_given_up(&self) -> &Cell<bool> {
        &self.sender.has_given_up
    }

    /// Completes when the results of all requests so far are recorded.
    pub(super) async fn all_ended(&self) {
        let open = Vec::from_iter(self.open.borrow().iter().cloned());
        join_all(open).await;
        // The results are recorded by another future of this task.
        poll_fn(|context| {
            if self.open.borrow().is_empty() {
                return Poll::Ready(());
            }
            context.waker().wake_by_ref();
            Poll::Pending
        })
        .await;
    }
}

impl Script<'_> {
    /// Polls the open requests and records their results. It completes only if the harness fails.
    ///
    /// The steps add requests from the same task, and are polled first.
    pub(super) async fn follow_requests(&self, environment: &dyn Environment) -> HarnessError {
        poll_fn(|context| {
            loop {
                let next = self.requests.open.borrow_mut().poll_next_unpin(context);
                match next {
                    Poll::Ready(Some((index, Ok(effect)))) => self.record(index, effect, environment.now()),
                    Poll::Ready(Some((_, Err(message)))) => return Poll::Ready(HarnessError(message)),
                    Poll::Ready(None) | Poll::Pending => return Poll::Pending,
                }
            }
        })
        .await
    }
}

impl<'a> Nemesis<'a> {
    /// Starts the operation or the command of a step, and waits for its end if the step does.
    pub(super) async fn request(&mut self, script: &Script<'a>, step: &'a Step, index: usize) -> Effect {
        let Requests { sender, slots, open, latest } = &script.requests;
        let client = step.operation().map(|operation| operation.client.as_str());
        let previous = client.and_then(|client| latest.borrow().get(&client).cloned());
        let slot = client.and_then(|client| slots.get(&client).copied()).unwrap_or_default();
        let choice = self.with_known_target(step.node_choice().expect("a request has a node"));
        let sender = sender.clone();
        let limit = self.limit_of(step);
        step.operation().inspect(|operation| script.agreement.borrow_mut().expect_change(self.plan, operation));

        let request = async move {
            join_all(previous).await;
            if sender.has_given_up.get() {
                return Ok(Effect::Open);
            }
            let deadline = Deadline::after(sender.context.environment, limit);
            let mut attempts = 0;
            loop {
                let node = match find_node(&choice, sender.context, limit).await {
                    Ok(node) => node,
                    Err(reason) => return Ok(Effect::Missed(reason)),
                };
                let (effect, may_repeat) = match &step.task {
                    Task::Operation(operation) => sender.send(step, operation, slot, node).await?,
                    Task::Command(command) => sender.run(step, command, node).await,
                    _ => unreachable!("only operations and commands are requests"),
                };
                attempts += 1;
                if !may_repeat || deadline.has_passed() || !sender.pause(attempts).await {
                    return Ok(annotate(effect, attempts, deadline.elapsed()));
                }
            }
        };
        let request = request.map(move |end: HarnessResult<Effect>| (index, end.map_err(|error| error.0)));
        let request = request.boxed_local().shared();
        open.borrow_mut().push(request.clone());
        latest.borrow_mut().extend(client.map(|client| (client, request.clone())));

        // The first poll sends the request, so that it precedes the next step.
        let end = match step.waits {
            true => self.wait_for(self.begin_wait(0), request).await,
            false => poll_immediate(request).await,
        };
        end.and_then(|(_, effect)| effect.ok()).unwrap_or(Effect::Open)
    }
}

impl Sender<'_> {
    /// Waits before another attempt. Returns `false` if the scenario has ended meanwhile.
    async fn pause(&self, attempts: u32) -> bool {
        let pause = PAUSE_MAX.min(PAUSE_MIN * 2_u32.saturating_pow(attempts - 1));
        self.context.environment.primitives().sleep(pause).await;
        !self.has_given_up.get()
    }

    /// Sends an operation once. Returns its effect, and whether another attempt may replace it.
    async fn send(&self, step: &Step, operation: &Operation, slot: u64, node: NodeId) -> HarnessResult<(Effect, bool)> {
        let Operation { verb, action, level, outcome, returns, .. } = operation;
        let request = StepRequest { slot, node, action: action.clone(), level: level.clone() };
        let StepResponse { kind, function, value, error } = self.context.environment.perform(request).await?;
        let reason = shortened(error.as_deref().unwrap_or("no reason was given").trim_end_matches('.'));
        let has_result = is_read(verb, action) || ["txn", "dequeue", "call", "generate"].contains(&verb.as_str());
        let description = match kind {
            EventType::Ok if has_result => format!("{node} returned {}", shortened(&value.to_string())),
            EventType::Ok => format!("{node} acknowledged it"),
            EventType::Fail => format!("it failed at {node}: {reason}"),
            _ => format!("its outcome at {node} is unknown: {reason}"),
        };

        if let Some(detail) = error.as_deref().and_then(|error| ReplyError::CorruptReply.decode(error)) {
            return Ok((Effect::Violated(format!("{node} sent a corrupt reply: {}", shortened(detail))), false));
        }
        if verb == "remove" && function != "remove" {
            let reason = "the client knew no element of the set; let it read the set in its previous operation";
            return Ok((Effect::Missed(reason.to_owned()), false));
        }
        let is_read_only = is_read(verb, action);
        Ok(match (outcome, kind) {
            (IntendedOutcome::Error, EventType::Ok) => {
                (Effect::Missed(format!("it had to fail, but {description}")), false)
            }
            (IntendedOutcome::Ok, EventType::Fail) => (Effect::Missed(description), true),
            (IntendedOutcome::Ok, EventType::Info) => (Effect::Missed(description), is_read_only),
            (_, EventType::Ok) if returns.as_ref().is_some_and(|expected| !self.is_equal(verb, &value, expected)) => {
                (Effect::Violated(description), is_read_only && step.within_ms.is_some())
            }
            (_, EventType::Fail | EventType::Info) if returns.is_some() => {
                (Effect::Done(format!("{description}, so `returns` does not apply")), false)
            }
            _ => (Effect::Done(description), false),
        })
    }

    /// Compares a result with the JSON text of `returns`. The elements of a set and siblings have no order.
    fn is_equal(&self, verb: &str, result: &Value, expected: &str) -> bool {
        let normalized = |value: Value| match value {
            Value::Array(mut items) if verb == "read" => {
                items.order_by_key(Value::to_string);
                Value::Array(items)
            }
            // A set or a counter that was never changed has no value in some systems.
            Value::Null if self.context.plan.workload.name() == "set" => Value::Array(Vec::new()),
            Value::Null if self.context.plan.workload.name() == "counter" => 0.into(),
            other => other,
        };
        serde_json::from_str(expected).is_ok_and(|expected| normalized(expected) == normalized(result.clone()))
    }

    /// Runs a command once. Returns its effect, and whether another attempt may replace it.
    async fn run(&self, step: &Step, command: &Command, node: NodeId) -> (Effect, bool) {
        let end = self.context.environment.run_command(command, node).await;
        match end.code {
            Some(0) => (Effect::Done(end.description), false),
            Some(1) if command.is_check => (Effect::Violated(end.description), step.within_ms.is_some()),
            _ => (Effect::Missed(end.description), step.within_ms.is_some()),
        }
    }
}

/// Adds the number of attempts to the description of the last one.
fn annotate(mut effect: Effect, attempts: u32, elapsed: u64) -> Effect {
    if let Effect::Done(text) | Effect::Missed(text) | Effect::Violated(text) = &mut effect
        && attempts > 1
    {
        text.push_str(&format!(" (attempt {attempts}, after {})", seconds(elapsed)));
    }
    effect
}

fn shortened(text: &str) -> String {
    truncated(&escape_controls(text), SHOWN_MAX)
}
