//! Converts the simulator's trace to the rows of a sequence diagram.
//!
//! A note is one event in the trace. A call is a client's request to a node, a slot is a client's
//! number, and a step is one input that a node handles. A `Say` is the part of a message that
//! concerns a traced key. Each note is attributed to a client operation along this chain:
//!
//! ```text
//! operation -> call -> request at its coordinator -> work (operation id of the coordinator) -> messages by number
//!   -> steps in which they are handled -> what is stored in these steps -> batches made durable or lost
//! ```
//!
//! Events outside an operation are shown if they help to explain it: repairs of the same key,
//! faults, and the starts, exits, connections and failure detection of the nodes involved.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::{Event as HistoryEvent, EventType, Function, OpIndex, RunHistory};
use hearsay_core::message::OperationId;
use hearsay_core::{Key, Link, NodeId, Version};
use hearsay_engine::report::FaultReport;
use hearsay_sim::{DropReason, MessageRef, Note, Say, Trace, What};

use super::chart::{Chart, Life, Row, Shape, Tone};
use super::context_rows::{add_faults, add_gaps, fault_name, propagate_states};
use super::focus::Focus;
use super::labels;

/// A message delayed by more than this gets a separate row for its arrival.
const SLOW_NS: u64 = 3_000_000;
/// The maximum number of client columns. If there are more clients, they share one column.
const CLIENT_COLUMNS_MAX: usize = 4;

/// The activity that caused a message or a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Owner {
    Operation(u64),
    /// Anti-entropy.
    Sync,
}

/// A message between nodes.
#[derive(Debug)]
struct Message {
    from: NodeId,
    to: NodeId,
    /// The parts of the message that concern the traced keys.
    says: Vec<Say>,
    owner: Option<Owner>,
    created_at: u64,
    /// The time at which the message left the sender.
    left: Option<u64>,
    arrived: Option<u64>,
    dropped: Option<DropReason>,
}

/// Lookup tables built from the notes.
#[derive(Debug, Default)]
struct Index {
    /// Operation, slot and coordinator of a call.
    calls: BTreeMap<u64, (u64, u32, NodeId)>,
    /// The time at which each call's request reached the node.
    request_arrivals: BTreeMap<u64, u64>,
    /// The time at which each call's response reached the client.
    response_arrivals: BTreeMap<u64, u64>,
    dropped: BTreeMap<MessageRef, DropReason>,
    messages: BTreeMap<u64, Message>,
    /// The owner of each step.
    steps: BTreeMap<u64, Owner>,
    /// The completion events, by operation.
    completions: BTreeMap<u64, HistoryEvent>,
    invocations: BTreeMap<u64, HistoryEvent>,
    /// The description of each call's response.
    replies: BTreeMap<u64, String>,
}

impl Index {
    /// Builds the tables in one pass over the notes.
    fn of(notes: &[Note]) -> Index {
        let mut index = Index::default();
        let mut open: BTreeMap<u64, u64> = BTreeMap::new();
        let mut requests: BTreeMap<(NodeId, u64), (u64, u64)> = BTreeMap::new();
        let mut work: BTreeMap<(NodeId, OperationId), u64> = BTreeMap::new();

        for Note { time, what } in notes {
            match what {
                What::History(event) if event.kind == EventType::Invoke => {
                    open.insert(event.process.0, event.index);
                    index.invocations.insert(event.index, event.clone());
                }
                What::History(event) => {
                    if let Some(operation) = open.remove(&event.process.0) {
                        index.completions.insert(operation, event.clone());
                    }
                }
                What::Call { operation, call, slot, node } => {
                    index.calls.insert(*call, (*operation, *slot, *node));
                }
                What::Taken { node, call, request } => {
                    index.request_arrivals.insert(*call, *time);
                    if let Some(&(operation, ..)) = index.calls.get(call) {
                        requests.insert((*node, request.0), (operation, *call));
                    }
                }
                What::Answered(call) => {
                    index.response_arrivals.insert(*call, *time);
                }
                What::Asked { step, node, request, .. } => {
                    if let Some(&(operation, _)) = requests.get(&(*node, request.0)) {
                        index.steps.insert(*step, Owner::Operation(operation));
                    }
                }
                What::Arrives { step, number, .. } => {
                    if let Some(message) = index.messages.get_mut(number) {
                        message.arrived = Some(*time);
                        if let Some(owner) = message.owner {
                            index.steps.insert(*step, owner);
                        }
                    }
                }
                What::Sends { step, from, to, number, says } => {
                    let cause = index.steps.get(step).copied();
                    let owner = says.iter().find_map(|say| match say {
                        Say::Write(id, ..) | Say::Read(id, ..) => {
                            let known = work.get(&(*from, *id)).copied();
                            let operation = known.or(match cause {
                                Some(Owner::Operation(operation)) => Some(operation),
                                Some(Owner::Sync) | None => None,
                            })?;
                            work.insert((*from, *id), operation);
                            Some(Owner::Operation(operation))
                        }
                        Say::Ack(id) | Say::Answer(id, _) => work.get(&(*to, *id)).copied().map(Owner::Operation),
                        Say::Lists(_) | Say::Wants(_) | Say::Hands(..) => Some(Owner::Sync),
                    });
                    let from = *from;
                    let to = *to;
                    let says = says.clone();
                    let created_at = *time;
                    let message =
                        Message { from, to, says, owner, created_at, left: None, arrived: None, dropped: None };
                    index.messages.insert(*number, message);
                }
                What::Leaves(MessageRef::Message(number)) => {
                    if let Some(message) = index.messages.get_mut(number) {
                        message.left = Some(*time);
                    }
                }
                What::Hindered(message_ref, reason) => {
                    index.dropped.insert(*message_ref, *reason);
                    if let MessageRef::Message(number) = message_ref
                        && let Some(message) = index.messages.get_mut(number)
                    {
                        message.dropped = Some(*reason);
                    }
                }
                What::Replies { node, request, response, .. } => {
                    if let Some(&(operation, call)) = requests.get(&(*node, request.0)) {
                        let text = labels::response(index.key(operation), response);
                        index.replies.insert(call, text);
                    }
                }
                _ => {}
            }
        }

        index
    }

    /// Whether the owner is a read, so that its writes are read repairs.
    fn is_repair(&self, owner: Option<Owner>) -> bool {
        let Some(Owner::Operation(operation)) = owner else { return false };
        self.invocations.get(&operation).is_some_and(|event| event.f == Function::Read)
    }

    fn key(&self, operation: u64) -> &str {
        self.invocations.get(&operation).map_or("", |event| &event.key)
    }
}

/// A node's stored versions of a key, in memory and on disk.
#[derive(Debug, Default)]
struct StoredVersions {
    durable: Option<Version>,
    /// The versions that are not yet durable, with their write batch.
    unsynced: Vec<(u64, Option<Version>)>,
}

impl StoredVersions {
    fn now(&self) -> Option<&Version> {
        self.unsynced.last().map_or(self.durable.as_ref(), |(_, version)| version.as_ref())
    }
}

/// Builds the chart of the operations in focus.
pub fn tell(trace: &Trace, focus: &Focus, history: &RunHistory, faults: &[FaultReport]) -> Chart {
    let index = Index::of(trace.notes());
    let mut builder = RowBuilder::new(trace, focus, &index);
    for note in trace.notes() {
        builder.add_note(note);
    }
    let mut rows = builder.rows;
    add_faults(&mut rows, faults, focus, &builder.lives);
    // The sort is stable, so simultaneous events keep their order.
    rows.sort_by_key(|row| row.time);
    propagate_states(&mut rows, builder.columns.len());
    add_gaps(&mut rows, focus, history);
    let mut title = focus.why.clone();
    let shown = history.operations.iter().filter(|operation| focus.operations.contains(&operation.index));
    title.extend(shown.take(24).map(labels::operation));
    let begins = rows.first().map_or(focus.span.0, |row| row.time);
    for fault in faults.iter().filter(|fault| fault.from.is_some_and(|from| from < begins)) {
        if fault.to.is_none_or(|to| to > begins) {
            title.push(format!("active at the start: {}", fault_name(fault)));
        }
    }
    let mut notes = Vec::new();
    if trace.left_out() > 0 {
        notes.push(format!("the trace buffer was full, so {} later events are missing", trace.left_out()));
    }
    Chart { title, columns: builder.columns, rows, notes }
}

/// Builds rows from notes.
struct RowBuilder<'a> {
    index: &'a Index,
    focus: &'a Focus,
    /// The simulator time at which the run started.
    start: u64,
    columns: Vec<String>,
    /// The column of each client slot.
    clients: BTreeMap<u32, usize>,
    nodes: BTreeMap<NodeId, usize>,
    stored_versions: BTreeMap<(NodeId, Key), StoredVersions>,
    rows: Vec<Row>,
    /// The current state of each column's process.
    lives: Vec<Life>,
}

impl<'a> RowBuilder<'a> {
    /// Creates a builder with a column for each client and node that the focus involves.
    fn new(trace: &Trace, focus: &'a Focus, index: &'a Index) -> RowBuilder<'a> {
        let start = trace.start();
        let mut clients = BTreeSet::new();
        let mut nodes = BTreeSet::new();
        for (operation, slot, node) in index.calls.values() {
            if focus.operations.contains(&OpIndex(*operation)) {
                clients.insert(*slot);
                nodes.insert(*node);
            }
        }

        let span = (start + focus.span.0, start + focus.span.1);
        for message in index.messages.values() {
            if is_shown(message.owner, &message.says, message.created_at, focus, span) {
                nodes.extend([message.from, message.to]);
            }
        }

        let has_column_per_client = clients.len() <= CLIENT_COLUMNS_MAX;
        let mut columns: Vec<String> = match has_column_per_client {
            true => clients.iter().map(|slot| format!("c{slot}")).collect(),
            false => vec!["clients".to_owned()],
        };
        let clients = clients
            .iter()
            .enumerate()
            .map(|(place, slot)| (*slot, if has_column_per_client { place } else { 0 }))
            .collect();

        let first = columns.len();
        columns.extend(nodes.iter().map(NodeId::to_string));
        let nodes = nodes.into_iter().enumerate().map(|(place, node)| (node, first + place)).collect();

        let lives = vec![Life::Up; columns.len()];
        RowBuilder {
            index,
            focus,
            start,
            columns,
            clients,
            nodes,
            stored_versions: BTreeMap::new(),
            rows: Vec::new(),
            lives,
        }
    }

    fn row(&mut self, time: u64, shape: Shape, tone: Tone, text: impl Into<String>) {
        let time = time.saturating_sub(self.start);
        let lives = self.lives.clone();
        self.rows.push(Row { time, shape, text: text.into(), tone, lives });
    }

    fn add_point(&mut self, time: u64, node: NodeId, tone: Tone, text: &str) {
        if let Some(&column) = self.nodes.get(&node) {
            self.row(time, Shape::Point(column), tone, format!("{node} {text}"));
        }
    }

    /// Returns the span of the focus in simulator time.
    fn span(&self) -> (u64, u64) {
        (self.start + self.focus.span.0, self.start + self.focus.span.1)
    }

    fn is_in_span(&self, time: u64) -> bool {
        let (from, to) = self.span();
        time >= from && time <= to
    }

    fn is_in_focus(&self, operation: u64) -> bool {
        self.focus.operations.contains(&OpIndex(operation))
    }

    /// Whether the effects of this step are shown.
    fn shows_step(&self, step: u64, time: u64) -> bool {
        match self.index.steps.get(&step) {
            Some(Owner::Operation(operation)) if self.is_in_focus(*operation) => true,
            // Other writes are shown only with `everything`. Repairs are shown anyway, because they
            // explain the stored values.
            Some(owner @ Owner::Operation(_)) => {
                self.is_in_span(time) && (self.focus.everything || self.index.is_repair(Some(*owner)))
            }
            Some(Owner::Sync) | None => self.is_in_span(time),
        }
    }

    /// Adds the rows for one note, and tracks the versions that each node stores.
    fn add_note(&mut self, note: &Note) {
        let time = note.time;
        match &note.what {
            What::History(event) if event.kind != EventType::Invoke => self.add_client_timeout(time, event),
            What::Leaves(MessageRef::Request(call)) => self.add_request(time, *call),
            What::Leaves(MessageRef::Response(call)) => self.add_response(time, *call),
            What::Leaves(MessageRef::Message(number)) => self.add_message(time, *number),
            What::Arrives { node, number, .. } => self.add_arrival(time, *node, *number),
            What::Stores { step, node, batch, key, version } => {
                let stored_versions = self.stored_versions.entry((*node, key.clone())).or_default();
                stored_versions.unsynced.push((*batch, version.clone()));
                if self.shows_step(*step, time) {
                    let text = match version {
                        Some(version) => format!("stores {} (not yet synced)", labels::version(key, version)),
                        None => format!("removes {} (not yet synced)", labels::key(key)),
                    };
                    self.add_point(time, *node, Tone::Disk, &text);
                }
            }
            What::Synced(node, batch) => self.add_disk_sync(time, *node, *batch),
            What::Killed { node, kept } => self.add_kill(time, *node, *kept),
            What::Boots { node, empty } => {
                if *empty {
                    self.stored_versions.retain(|(of, _), _| of != node);
                }
                let text = if *empty { "starts with an empty disk" } else { "starts" };
                self.add_state_change(time, *node, Life::Up, text);
            }
            What::Pauses(node) => self.add_state_change(time, *node, Life::Paused, "is paused"),
            What::Proceeds(node) => self.add_state_change(time, *node, Life::Up, "resumes"),
            What::Link(node, peer, state) if self.is_in_span(time) && self.nodes.contains_key(peer) => {
                let text = match state {
                    Link::Up => format!("connects to {peer}"),
                    Link::Down => format!("loses its connection to {peer}"),
                };
                self.add_point(time, *node, Tone::Around, &text);
            }
            What::Says(node, event) if self.is_in_span(time) => {
                self.add_point(time, *node, Tone::Around, &labels::event(event));
            }
            _ => {}
        }
    }

    /// Adds a row if the client ended an operation in focus without receiving a response.
    fn add_client_timeout(&mut self, time: u64, event: &HistoryEvent) {
        let known = self.index.completions.iter().find(|(_, known)| known.index == event.index);
        let Some((operation, _)) = known.filter(|(operation, _)| self.is_in_focus(**operation)) else { return };
        let call = self.index.calls.iter().find(|(_, (of, ..))| of == operation);
        let unanswered = call.filter(|(call, _)| !self.index.response_arrivals.contains_key(call));
        if let Some(column) = unanswered.and_then(|(_, (_, slot, _))| self.clients.get(slot)).copied() {
            let text = format!("the client gives up: {}", event.error.as_deref().unwrap_or_default());
            self.row(time, Shape::Point(column), Tone::Trouble, text);
        }
    }

    /// Returns a call's operation, client column and node column, if the call is in focus.
    fn columns_of(&self, call: u64) -> Option<(u64, usize, usize)> {
        let &(operation, slot, node) = self.index.calls.get(&call)?;
        if !self.is_in_focus(operation) {
            return None;
        }
        Some((operation, *self.clients.get(&slot)?, *self.nodes.get(&node)?))
    }

    fn add_request(&mut self, time: u64, call: u64) {
        let Some((operation, client, node)) = self.columns_of(call) else { return };
        let arrives = self.index.request_arrivals.get(&call).copied();
        let asked = self.index.invocations.get(&operation).map(labels::invocation).unwrap_or_default();
        self.add_arrow(time, (client, node), arrives, MessageRef::Request(call), Tone::Client, &asked);
    }

    fn add_response(&mut self, time: u64, call: u64) {
        let Some((_, client, node)) = self.columns_of(call) else { return };
        let arrives = self.index.response_arrivals.get(&call).copied();
        let text = self.index.replies.get(&call).cloned().unwrap_or_default();
        self.add_arrow(time, (node, client), arrives, MessageRef::Response(call), Tone::Client, &text);
    }

    /// Adds the row of a message. The label says if the message was lost or delayed.
    fn add_arrow(
        &mut self,
        time: u64,
        columns: (usize, usize),
        arrives: Option<u64>,
        message_ref: MessageRef,
        tone: Tone,
        text: &str,
    ) {
        let (from, to) = columns;
        let dropped = self.index.dropped.get(&message_ref).copied();
        let (tone, text) = match arrives {
            None => (Tone::Trouble, format!("{text} ({})", labels::lost(dropped))),
            Some(at) if at.saturating_sub(time) > SLOW_NS => {
                (tone, format!("{text} ({})", labels::late(dropped, at - time)))
            }
            Some(_) => (tone, text.to_owned()),
        };
        let arrives = arrives.map(|time| time.saturating_sub(self.start));
        self.row(time, Shape::Arrow { from, to, arrives }, tone, text);
    }

    fn add_message(&mut self, time: u64, number: u64) {
        let Some(message) = self.index.messages.get(&number) else { return };
        if !is_shown(message.owner, &message.says, message.created_at, self.focus, self.span()) {
            return;
        }
        let (Some(&from), Some(&to)) = (self.nodes.get(&message.from), self.nodes.get(&message.to)) else { return };
        let text = self.describe_message(message);
        let tone = self.tone_of(message);
        self.add_arrow(time, (from, to), message.arrived, MessageRef::Message(number), tone, &text);
    }

    fn describe_message(&self, message: &Message) -> String {
        let repair = self.index.is_repair(message.owner);
        let key = match message.owner {
            Some(Owner::Operation(operation)) => self.index.key(operation),
            Some(Owner::Sync) | None => "",
        };
        let texts: Vec<String> = message.says.iter().map(|say| labels::say(say, key, repair)).collect();
        texts.join(", ")
    }

    fn tone_of(&self, message: &Message) -> Tone {
        let writes = message.says.iter().any(|say| matches!(say, Say::Write(..) | Say::Ack(_)));
        match message.owner {
            Some(Owner::Sync) => Tone::Repair,
            owner if writes && self.index.is_repair(owner) => Tone::Repair,
            _ => Tone::Work,
        }
    }

    /// Adds rows if a message arrives late, or carries a version that the node does not need.
    fn add_arrival(&mut self, time: u64, node: NodeId, number: u64) {
        let Some(message) = self.index.messages.get(&number) else { return };
        if !is_shown(message.owner, &message.says, message.created_at, self.focus, self.span()) {
            return;
        }
        let late = message.left.filter(|left| time - left > SLOW_NS);
        if let Some(left) = late
            && let Some(&from) = self.nodes.get(&message.from)
            && let Some(&to) = self.nodes.get(&message.to)
        {
            let text =
                format!("{} arrives, {} after it left", self.describe_message(message), labels::length(time - left));
            self.row(time, Shape::Arrival { from, to }, self.tone_of(message), text);
        }
        for say in &message.says {
            let (Say::Write(_, key, version) | Say::Hands(key, version)) = say else { continue };
            let stored_versions = self.stored_versions.get(&(node, key.clone())).and_then(StoredVersions::now);
            if let Some(stored_versions) = stored_versions.filter(|stored_versions| *stored_versions >= version) {
                let text = match stored_versions == version {
                    true => format!("already has {}", labels::version(key, version)),
                    false => format!("keeps {}, which is newer", labels::version(key, stored_versions)),
                };
                self.add_point(time, node, Tone::Disk, &text);
            }
        }
    }

    /// Records that a node's writes up to `batch` became durable.
    fn add_disk_sync(&mut self, time: u64, node: NodeId, batch: u64) {
        let mut descriptions = Vec::new();
        for ((of, key), stored_versions) in &mut self.stored_versions {
            if *of != node {
                continue;
            }
            let done = stored_versions.unsynced.iter().take_while(|(of, _)| *of <= batch).count();
            for (_, version) in stored_versions.unsynced.drain(..done) {
                descriptions.push(match &version {
                    Some(version) => labels::version(key, version),
                    None => format!("the removal of {}", labels::key(key)),
                });
                stored_versions.durable = version;
            }
        }
        // Show a sync only if the corresponding store was shown.
        let stored = |text: &String| {
            let column = self.nodes.get(&node);
            self.rows.iter().rev().any(|row| {
                column.is_some_and(|&column| row.shape == Shape::Point(column))
                    && row.text.contains(&format!("stores {text} "))
            })
        };
        let shown: Vec<String> = descriptions.into_iter().filter(stored).collect();
        if !shown.is_empty() {
            self.add_point(time, node, Tone::Disk, &format!("has synced {}", shown.join(", ")));
        }
    }

    /// Records that a node was killed and lost its writes after the batch `kept`.
    fn add_kill(&mut self, time: u64, node: NodeId, kept: u64) {
        let mut lost = Vec::new();
        for ((of, key), stored_versions) in &mut self.stored_versions {
            if *of == node {
                for (batch, version) in stored_versions.unsynced.drain(..) {
                    if batch <= kept {
                        stored_versions.durable = version;
                    } else if let Some(version) = version {
                        lost.push(labels::version(key, &version));
                    }
                }
            }
        }
        let text = match lost.is_empty() {
            true => "is killed".to_owned(),
            false => format!("is killed and loses unsynced {}", lost.join(", ")),
        };
        self.add_state_change(time, node, Life::Down, &text);
    }

    /// Records that a process starts, exits, pauses or resumes.
    fn add_state_change(&mut self, time: u64, node: NodeId, life: Life, text: &str) {
        let Some(&column) = self.nodes.get(&node) else { return };
        self.lives[column] = life;
        let tone = if life == Life::Up { Tone::Around } else { Tone::Trouble };
        let from = self.rows.len();
        self.add_point(time, node, tone, text);
        if !self.is_in_span(time) {
            // The row is hidden, but must still update the column's state.
            self.rows[from].text.clear();
        }
    }
}

/// Whether a message is shown.
fn is_shown(owner: Option<Owner>, says: &[Say], created_at: u64, focus: &Focus, span: (u64, u64)) -> bool {
    let (from, to) = span;
    let in_span = created_at >= from && created_at <= to;
    match owner {
        Some(Owner::Operation(operation)) if focus.operations.contains(&OpIndex(operation)) => true,
        Some(Owner::Operation(_)) => in_span && focus.everything,
        Some(Owner::Sync) => in_span && (focus.everything || says.iter().any(|say| matches!(say, Say::Hands(..)))),
        None => false,
    }
}
