//! The steps that send an operation or run a command. Each is a future that continues while later steps run.
//!
//! An operation that must succeed is repeated after an error that certainly had no effect. A slow system may refuse
//! requests for some time after a fault, and that must not decide whether the scenario takes place.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use futures::future::{AbortHandle, Abortable, LocalBoxFuture, Shared, join_all, poll_immediate};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use hearsay_faults::{Fault, HarnessError, HarnessResult};
use hearsay_plan::steps::{NodeChoice, Step, Task};

use super::attempts::Sender;
use super::conditions::find_node;
use super::{Effect, Script};
use crate::execution::{Context, Deadline, Environment, Nemesis};
use crate::record::seconds;

/// The first pause between two attempts. Each further pause is twice as long, up to [`PAUSE_MAX`].
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The index of a step, and its end. The error is the message of a failure of the harness.
type Request<'a> = Shared<LocalBoxFuture<'a, (usize, Result<Effect, String>)>>;

/// The open operations and commands.
pub(super) struct Requests<'a> {
    sender: Rc<Sender<'a>>,
    /// The slot of each client.
    slots: BTreeMap<&'a str, u64>,
    open: RefCell<FuturesUnordered<Request<'a>>>,
    /// The open commands that have a label. No step waits for them.
    background: RefCell<FuturesUnordered<Request<'a>>>,
    /// The latest request of each client.
    latest: RefCell<BTreeMap<&'a str, Request<'a>>>,
    labeled: RefCell<BTreeMap<&'a str, (AbortHandle, Request<'a>)>>,
}

impl<'a> Requests<'a> {
    pub(super) fn new(context @ Context { plan, .. }: Context<'a>) -> Requests<'a> {
        Requests {
            sender: Rc::new(Sender::new(context)),
            slots: plan.step_clients().into_iter().zip(plan.workload_sessions()..).collect(),
            open: RefCell::default(),
            background: RefCell::default(),
            latest: RefCell::default(),
            labeled: RefCell::default(),
        }
    }

    /// Returns the flag that a step has missed its effect, so that no further attempt begins.
    pub(super) fn has_given_up(&self) -> &Cell<bool> {
        &self.sender.has_given_up
    }

    /// Notes that a fault begins or ends.
    pub(super) fn note_fault(&self, fault: &Fault) {
        self.sender.note_fault(fault);
    }

    /// Kills a background command.
    pub(super) async fn cancel(&self, label: &'a str) -> Effect {
        let (handle, request) = self.labeled.borrow_mut().remove(&label).expect("a valid step names a command");
        let has_ended = request.peek().is_some();
        handle.abort();
        let _ = request.await;
        Effect::Done(if has_ended { "it had already ended".to_owned() } else { String::new() })
    }

    /// Kills the remaining background commands, and waits until their ends are recorded.
    pub(super) async fn cancel_all(&self) {
        for (handle, _) in self.labeled.take().values() {
            handle.abort();
        }
        await_recording(&self.background).await;
    }

    /// Completes the request of a step, with as many attempts as the step allows in `limit` nanoseconds.
    pub(super) fn complete<'b>(
        &self,
        step: &'b Step,
        choice: NodeChoice,
        limit: u64,
    ) -> impl Future<Output = HarnessResult<Effect>> + use<'a, 'b> {
        let slot = step.operation().and_then(|it| self.slots.iter().find(|(client, _)| **client == it.client));
        let slot = slot.map_or(0, |(_, slot)| *slot);
        let sender = Rc::clone(&self.sender);
        async move {
            let environment = sender.context.environment;
            let deadline = Deadline::after(environment, limit);
            let mut attempts = 0;
            let mut effect = Effect::Open;
            while !sender.has_given_up.get() {
                let node = match find_node(&choice, sender.context, limit).await {
                    Ok(node) => node,
                    Err(reason) => return Ok(Effect::Missed(reason)),
                };
                let may_repeat;
                (effect, may_repeat) = sender.attempt(step, slot, node).await?;
                attempts += 1;
                if !may_repeat || deadline.has_passed() {
                    break;
                }
                environment.primitives().sleep(PAUSE_MAX.min(PAUSE_MIN * 2_u32.saturating_pow(attempts - 1))).await;
            }
            Ok(annotate(effect, attempts, deadline.elapsed()))
        }
    }

    /// Completes when the results of all requests so far are recorded.
    pub(super) async fn all_ended(&self) {
        await_recording(&self.open).await;
    }
}

/// Completes when some requests have ended, and another future of this task has recorded their results.
async fn await_recording(requests: &RefCell<FuturesUnordered<Request<'_>>>) {
    let open = Vec::from_iter(requests.borrow().iter().cloned());
    join_all(open).await;
    poll_fn(|context| {
        if requests.borrow().is_empty() {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

impl Script<'_> {
    /// Polls the open requests and records their results. It completes only if the harness fails.
    ///
    /// The steps add requests from the same task, and are polled first.
    pub(super) async fn follow_requests(&self, environment: &dyn Environment) -> HarnessError {
        poll_fn(|context| {
            loop {
                let mut next = self.requests.open.borrow_mut().poll_next_unpin(context);
                if !matches!(next, Poll::Ready(Some(_))) {
                    next = self.requests.background.borrow_mut().poll_next_unpin(context);
                }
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
        let Requests { open, background, latest, labeled, .. } = &script.requests;
        let client = step.operation().map(|operation| operation.client.as_str());
        let label = if let Task::Command(command) = &step.task { command.label.as_deref() } else { None };
        let previous = client.and_then(|client| latest.borrow().get(&client).cloned());
        let choice = self.with_known_target(step.node_choice().expect("a request has a node"));
        if let Some(operation) = step.operation() {
            script.agreement.borrow_mut().expect_change(self.context(), operation);
        }

        let completion = script.requests.complete(step, choice, self.limit_of(step));
        let (handle, registration) = AbortHandle::new_pair();
        let request = Abortable::new(join_all(previous).then(|_| completion), registration).map(move |end| {
            let end = end.unwrap_or_else(|_| Ok(Effect::Done("it ran until it was canceled".to_owned())));
            (index, end.map_err(|error| error.0))
        });
        let request = request.boxed_local().shared();
        label.map_or(open, |_| background).borrow_mut().push(request.clone());
        latest.borrow_mut().extend(client.map(|client| (client, request.clone())));
        labeled.borrow_mut().extend(label.map(|label| (label, (handle, request.clone()))));

        // The first poll sends the request, so that it precedes the next step.
        let end = match step.waits && label.is_none() {
            true => self.wait_for(self.begin_wait(0), request).await,
            false => poll_immediate(request).await,
        };
        end.and_then(|(_, effect)| effect.ok()).unwrap_or(Effect::Open)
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
