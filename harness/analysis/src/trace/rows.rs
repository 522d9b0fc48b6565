//! Converts the simulator's trace notes to chart rows. Notes are attributed to operations along
//! this chain:
//!
//! ```text
//! operation -> call -> request at its coordinator -> work (operation id of the coordinator) -> messages by number
//!   -> steps in which they are handled -> what is stored in these steps -> batches made durable or lost
//! ```
//!
//! Events outside an operation are shown if they help to explain it: repairs of the same key,
//! faults, and the starts, exits, connections and failure detection of the nodes involved.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::{Event as HistoryEvent, EventType, Function, History, OpIndex};
use hearsay_core::message::OperationId;
use hearsay_core::{Key, Link, NodeId, Version};
use hearsay_engine::report::FaultReport;
use hearsay_sim::{DropReason, MessageRef, Note, Say, Trace, What};

use super::chart::{Chart, Life, Row, Shape, Tone};
use super::focus::Focus;
use super::labels;

/// A message delayed by more than this gets a separate row for its arrival.
const SLOW_NS: u64 = 3_000_000;
/// A pause longer than this gets a gap row.
const GAP_NS: u64 = 20_000_000;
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
    says: Vec<Say>,
    owner: Option<Owner>,
    made: u64,
    left: Option<u64>,
    arrived: Option<u64>,
    dropped: Option<DropReason>,
}

/// Lookup tables built from the notes.
#[derive(Debug, Default)]
struct Index {
    /// Operation, slot and coordinator of a call.
    calls: BTreeMap<u64, (u64, u32, NodeId)>,
    taken: BTreeMap<u64, u64>,
    answered: BTreeMap<u64, u64>,
    dropped: BTreeMap<MessageRef, DropReason>,
    messages: BTreeMap<u64, Message>,
    /// The owner of each step.
    steps: BTreeMap<u64, Owner>,
    /// The completion events, by operation.
    completions: BTreeMap<u64, HistoryEvent>,
    invocations: BTreeMap<u64, HistoryEvent>,
    replies: BTreeMap<u64, String>,
}

impl Index {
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
                    index.taken.insert(*call, *time);
                    if let Some(&(operation, ..)) = index.calls.get(call) {
                        requests.insert((*node, request.0), (operation, *call));
                    }
                }
                What::Answered(call) => {
                    index.answered.insert(*call, *time);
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
                    let (from, to, says, made) = (*from, *to, says.clone(), *time);
                    let message = Message { from, to, says, owner, made, left: None, arrived: None, dropped: None };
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
pub fn tell(trace: &Trace, focus: &Focus, history: &History, faults: &[FaultReport]) -> Chart {
    let index = Index::of(trace.notes());
    let mut builder = RowBuilder::new(trace, focus, &index);
    for note in trace.notes() {
        builder.take(note);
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

fn fault_name(fault: &FaultReport) -> String {
    format!("{} {} {}", fault.id, fault.name, fault.nodes)
}

/// Builds rows from notes.
struct RowBuilder<'a> {
    index: &'a Index,
    focus: &'a Focus,
    start: u64,
    columns: Vec<String>,
    clients: BTreeMap<u32, usize>,
    nodes: BTreeMap<NodeId, usize>,
    held: BTreeMap<(NodeId, Key), StoredVersions>,
    rows: Vec<Row>,
    /// The current state of each column's process.
    lives: Vec<Life>,
}

impl<'a> RowBuilder<'a> {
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
            if is_shown(message.owner, &message.says, message.made, focus, span) {
                nodes.extend([message.from, message.to]);
            }
        }
        let apart = clients.len() <= CLIENT_COLUMNS_MAX;
        let mut columns: Vec<String> = match apart {
            true => clients.iter().map(|slot| format!("c{slot}")).collect(),
            false => vec!["clients".to_owned()],
        };
        let clients = clients.iter().enumerate().map(|(place, slot)| (*slot, if apart { place } else { 0 })).collect();
        let first = columns.len();
        columns.extend(nodes.iter().map(NodeId::to_string));
        let nodes = nodes.into_iter().enumerate().map(|(place, node)| (node, first + place)).collect();
        let lives = vec![Life::Up; columns.len()];
        RowBuilder { index, focus, start, columns, clients, nodes, held: BTreeMap::new(), rows: Vec::new(), lives }
    }

    fn row(&mut self, time: u64, shape: Shape, tone: Tone, text: impl Into<String>) {
        let (time, lives) = (time.saturating_sub(self.start), self.lives.clone());
        self.rows.push(Row { time, shape, text: text.into(), tone, lives });
    }

    fn point(&mut self, time: u64, node: NodeId, tone: Tone, text: &str) {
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

    fn owns(&self, operation: u64) -> bool {
        self.focus.operations.contains(&OpIndex(operation))
    }

    /// Whether the effects of this step are shown.
    fn shows_step(&self, step: u64, time: u64) -> bool {
        match self.index.steps.get(&step) {
            Some(Owner::Operation(operation)) if self.owns(*operation) => true,
            // Other writes are shown only with `everything`. Repairs are shown anyway, because they
            // explain the stored values.
            Some(owner @ Owner::Operation(_)) => {
                self.is_in_span(time) && (self.focus.everything || self.index.is_repair(Some(*owner)))
            }
            Some(Owner::Sync) | None => self.is_in_span(time),
        }
    }

    fn take(&mut self, note: &Note) {
        let time = note.time;
        match &note.what {
            What::History(event) if event.kind != EventType::Invoke => self.completion(time, event),
            What::Leaves(MessageRef::Request(call)) => self.request_leaves(time, *call),
            What::Leaves(MessageRef::Response(call)) => self.response_leaves(time, *call),
            What::Leaves(MessageRef::Message(number)) => self.message_leaves(time, *number),
            What::Arrives { node, number, .. } => self.arrives(time, *node, *number),
            What::Stores { step, node, batch, key, version } => {
                let held = self.held.entry((*node, key.clone())).or_default();
                held.unsynced.push((*batch, version.clone()));
                if self.shows_step(*step, time) {
                    let text = match version {
                        Some(version) => format!("stores {} (not yet synced)", labels::version(key, version)),
                        None => format!("removes {} (not yet synced)", labels::key(key)),
                    };
                    self.point(time, *node, Tone::Disk, &text);
                }
            }
            What::Synced(node, batch) => self.synced(time, *node, *batch),
            What::Killed { node, kept } => self.killed(time, *node, *kept),
            What::Boots { node, empty } => {
                if *empty {
                    self.held.retain(|(of, _), _| of != node);
                }
                let text = if *empty { "starts with an empty disk" } else { "starts" };
                self.changes(time, *node, Life::Up, text);
            }
            What::Pauses(node) => self.changes(time, *node, Life::Paused, "is paused"),
            What::Proceeds(node) => self.changes(time, *node, Life::Up, "resumes"),
            What::Link(node, peer, state) if self.is_in_span(time) && self.nodes.contains_key(peer) => {
                let text = match state {
                    Link::Up => format!("connects to {peer}"),
                    Link::Down => format!("loses its connection to {peer}"),
                };
                self.point(time, *node, Tone::Around, &text);
            }
            What::Says(node, event) if self.is_in_span(time) => {
                self.point(time, *node, Tone::Around, &labels::event(event));
            }
            _ => {}
        }
    }

    fn completion(&mut self, time: u64, event: &HistoryEvent) {
        let known = self.index.completions.iter().find(|(_, known)| known.index == event.index);
        let Some((operation, _)) = known.filter(|(operation, _)| self.owns(**operation)) else { return };
        let call = self.index.calls.iter().find(|(_, (of, ..))| of == operation);
        let unanswered = call.filter(|(call, _)| !self.index.answered.contains_key(call));
        if let Some(column) = unanswered.and_then(|(_, (_, slot, _))| self.clients.get(slot)).copied() {
            let text = format!("the client gives up: {}", event.error.as_deref().unwrap_or_default());
            self.row(time, Shape::Point(column), Tone::Trouble, text);
        }
    }

    /// Returns a call's operation, client column and node column, if the call is in focus.
    fn columns_of(&self, call: u64) -> Option<(u64, usize, usize)> {
        let &(operation, slot, node) = self.index.calls.get(&call)?;
        if !self.owns(operation) {
            return None;
        }
        Some((operation, *self.clients.get(&slot)?, *self.nodes.get(&node)?))
    }

    fn request_leaves(&mut self, time: u64, call: u64) {
        let Some((operation, client, node)) = self.columns_of(call) else { return };
        let arrives = self.index.taken.get(&call).copied();
        let asked = self.index.invocations.get(&operation).map(labels::invocation).unwrap_or_default();
        self.arrow(time, (client, node), arrives, (MessageRef::Request(call), Tone::Client), &asked);
    }

    fn response_leaves(&mut self, time: u64, call: u64) {
        let Some((_, client, node)) = self.columns_of(call) else { return };
        let arrives = self.index.answered.get(&call).copied();
        let text = self.index.replies.get(&call).cloned().unwrap_or_default();
        self.arrow(time, (node, client), arrives, (MessageRef::Response(call), Tone::Client), &text);
    }

    fn arrow(
        &mut self,
        time: u64,
        (from, to): (usize, usize),
        arrives: Option<u64>,
        (message_ref, tone): (MessageRef, Tone),
        text: &str,
    ) {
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

    fn message_leaves(&mut self, time: u64, number: u64) {
        let Some(message) = self.index.messages.get(&number) else { return };
        if !is_shown(message.owner, &message.says, message.made, self.focus, self.span()) {
            return;
        }
        let (Some(&from), Some(&to)) = (self.nodes.get(&message.from), self.nodes.get(&message.to)) else { return };
        let text = self.text_of(message);
        let tone = self.tone_of(message);
        self.arrow(time, (from, to), message.arrived, (MessageRef::Message(number), tone), &text);
    }

    fn text_of(&self, message: &Message) -> String {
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

    fn arrives(&mut self, time: u64, node: NodeId, number: u64) {
        let Some(message) = self.index.messages.get(&number) else { return };
        if !is_shown(message.owner, &message.says, message.made, self.focus, self.span()) {
            return;
        }
        let late = message.left.filter(|left| time - left > SLOW_NS);
        if let (Some(left), Some(&from), Some(&to)) = (late, self.nodes.get(&message.from), self.nodes.get(&message.to))
        {
            let text = format!("{} arrives, {} after it left", self.text_of(message), labels::length(time - left));
            self.row(time, Shape::Arrival { from, to }, self.tone_of(message), text);
        }
        for say in &message.says {
            let (Say::Write(_, key, version) | Say::Hands(key, version)) = say else { continue };
            let held = self.held.get(&(node, key.clone())).and_then(StoredVersions::now);
            if let Some(held) = held.filter(|held| *held >= version) {
                let text = match held == version {
                    true => format!("already has {}", labels::version(key, version)),
                    false => format!("keeps {}, which is newer", labels::version(key, held)),
                };
                self.point(time, node, Tone::Disk, &text);
            }
        }
    }

    fn synced(&mut self, time: u64, node: NodeId, batch: u64) {
        let mut descriptions = Vec::new();
        for ((of, key), held) in &mut self.held {
            if *of != node {
                continue;
            }
            let done = held.unsynced.iter().take_while(|(of, _)| *of <= batch).count();
            for (_, version) in held.unsynced.drain(..done) {
                descriptions.push(match &version {
                    Some(version) => labels::version(key, version),
                    None => format!("the removal of {}", labels::key(key)),
                });
                held.durable = version;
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
            self.point(time, node, Tone::Disk, &format!("has synced {}", shown.join(", ")));
        }
    }

    fn killed(&mut self, time: u64, node: NodeId, kept: u64) {
        let mut lost = Vec::new();
        for ((of, key), held) in &mut self.held {
            if *of == node {
                for (batch, version) in held.unsynced.drain(..) {
                    if batch <= kept {
                        held.durable = version;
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
        self.changes(time, node, Life::Down, &text);
    }

    /// Records that a process starts, exits, pauses or resumes.
    fn changes(&mut self, time: u64, node: NodeId, life: Life, text: &str) {
        let Some(&column) = self.nodes.get(&node) else { return };
        self.lives[column] = life;
        let tone = if life == Life::Up { Tone::Around } else { Tone::Trouble };
        let from = self.rows.len();
        self.point(time, node, tone, text);
        if !self.is_in_span(time) {
            // The row is hidden, but must still update the column's state.
            self.rows[from].text.clear();
        }
    }
}

/// Whether a message is shown.
fn is_shown(owner: Option<Owner>, says: &[Say], made: u64, focus: &Focus, (from, to): (u64, u64)) -> bool {
    let in_span = made >= from && made <= to;
    match owner {
        Some(Owner::Operation(operation)) if focus.operations.contains(&OpIndex(operation)) => true,
        Some(Owner::Operation(_)) => in_span && focus.everything,
        Some(Owner::Sync) => in_span && (focus.everything || says.iter().any(|say| matches!(say, Say::Hands(..)))),
        None => false,
    }
}

fn add_faults(rows: &mut Vec<Row>, faults: &[FaultReport], focus: &Focus, lives: &[Life]) {
    let (from, to) = rows
        .iter()
        .filter(|row| !row.text.is_empty())
        .fold(focus.span, |(from, to), row| (from.min(row.time), to.max(row.time)));
    for fault in faults {
        let ends = [(fault.from, "begins"), (fault.to, "is healed")];
        for (time, what) in ends {
            if let Some(time) = time.filter(|&time| time >= from && time <= to) {
                let text = format!("{} {what}", fault_name(fault));
                rows.push(Row { time, shape: Shape::Band, text, tone: Tone::Trouble, lives: lives.to_vec() });
            }
        }
    }
}

/// Propagates process states through the rows, then removes the rows without text, which only carry
/// state.
fn propagate_states(rows: &mut Vec<Row>, columns: usize) {
    let mut lives = vec![Life::Up; columns];
    for row in rows.iter_mut() {
        if let Shape::Point(column) = row.shape {
            lives[column] = row.lives[column];
        }
        row.lives.clone_from(&lives);
    }
    rows.retain(|row| !row.text.is_empty());
}

fn add_gaps(rows: &mut Vec<Row>, focus: &Focus, history: &History) {
    let others: Vec<u64> = history
        .operations
        .iter()
        .filter(|operation| focus.keys.contains(&operation.key) && !focus.operations.contains(&operation.index))
        .map(|operation| operation.invoked)
        .collect();
    let mut with_gaps: Vec<Row> = Vec::with_capacity(rows.len());
    for row in rows.drain(..) {
        if let Some(last) = with_gaps.last()
            && row.time - last.time > GAP_NS
        {
            let between = others.iter().filter(|&&time| time > last.time && time < row.time).count();
            let keys: Vec<&str> = focus.keys.iter().map(String::as_str).collect();
            let operations = if between == 1 { "operation" } else { "operations" };
            let others = match between {
                0 => String::new(),
                count => format!(", {count} other {operations} on {}", keys.join(", ")),
            };
            let text = format!("{} later{others}", labels::length(row.time - last.time));
            let (time, lives) = (row.time, last.lives.clone());
            with_gaps.push(Row { time, shape: Shape::Gap, text, tone: Tone::Around, lives });
        }
        with_gaps.push(row);
    }
    *rows = with_gaps;
}
