//! Watches the disk operations and log lines of the nodes, records them, and fires triggers.
//!
//! When a trigger fires, the node's disk stops until the fault is in place. So does the thread that
//! wrote a matching log line, if the machine has FUSE.
//!
//! A thread that waits for a FUSE reply can neither exit nor stop. A kill or a pause therefore sends
//! its signal first, then calls [`EventWatch::release`], and only then waits for the process.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::time::Instant;
use std::{io, mem};

use hearsay_core::NodeId;
use hearsay_engine::non_members::all_nodes;
use hearsay_engine::sightings::Sightings;
use hearsay_engine::visible_text;
use hearsay_faults::{Event, EventMatcher, Trigger};
use hearsay_plan::Plan;
use hearsay_plan::subject::Secret;
use nix::errno::Errno;
use tokio::sync::Notify;

pub(crate) use crate::disk::KILLED;
use crate::inside::SCRATCH;
use crate::logs::{self, PendingWrite};
use crate::process::{DiskPlace, Nodes};

/// Only this many bytes at the start of a log line are matched.
const LINE_BYTES_MAX: usize = 4_096;
/// The maximum number of characters of a log line in a report.
const QUOTED_CHARS_MAX: usize = 200;

/// The events of the nodes of a run.
#[derive(Default)]
pub(crate) struct EventWatch {
    state: Mutex<State>,
    fired: Notify,
}

#[derive(Default)]
struct State {
    logs: BTreeMap<NodeId, PathBuf>,
    armed: Option<Armed>,
    /// The start of the workload and the events since then, if they are recorded.
    record: Option<(Instant, Sightings)>,
    /// The lines for which the steps of a scenario wait, by pattern.
    awaited: BTreeMap<String, AwaitedLine>,
}

struct AwaitedLine {
    matcher: EventMatcher,
    /// The latest match of each node.
    latest: BTreeMap<NodeId, (Instant, String)>,
}

struct Armed {
    trigger: Trigger,
    matcher: EventMatcher,
    counts: BTreeMap<NodeId, u32>,
    firing: Option<(NodeId, Event)>,
    /// Whether the engine knows of the firing.
    is_claimed: bool,
    /// The result of the node's further operations, once its disk is released.
    released: Option<Result<(), Errno>>,
    /// Fails the held operation. Dropping the sender lets the operation continue.
    held: Option<mpsc::Sender<Errno>>,
    held_output: Vec<PendingWrite>,
}

/// Prepares the logs in `directory` for the plan's triggers. The nodes must not have started yet.
pub(crate) fn prepare_logs(plan: &Plan, directory: &Path) -> io::Result<()> {
    // A trigger can move to another node during the run.
    let awaits_lines = plan.triggers.values().any(|trigger| matches!(trigger.event, Event::Log(_)));
    if awaits_lines {
        for node in all_nodes(plan) {
            let log = logs::open(&directory.join(format!("{node}.log")))?;
            // Without FUSE, the triggers only fire later.
            let _ = log.mount_gate(&Path::new(SCRATCH).join("output").join(node.to_string()));
        }
    }
    Ok(())
}

impl EventWatch {
    /// Starts to watch the logs and the FUSE disks of the nodes.
    pub(crate) fn attach(self: &Arc<Self>, nodes: &Nodes) -> io::Result<()> {
        for (node, places) in nodes.all().into_iter().filter_map(|node| Some((node, nodes.places(node)?))) {
            let watch = Arc::clone(self);
            let mut line = Vec::new();
            let follower = move |bytes: &[u8]| watch.on_output(node, &mut line, bytes);
            let log = logs::open(&places.log)?;
            let watch = Arc::clone(self);
            log.follow("events", Some(Box::new(follower)));
            log.on_write(move |write| watch.hold_output(node, write));
            self.lock().logs.insert(node, places.log);

            if let DiskPlace::Served(disk) = places.disk {
                let watch = Arc::clone(self);
                disk.intercept(Arc::new(move |event, new_path| watch.on_operation(node, event, new_path)));
            }
        }
        Ok(())
    }

    /// Records all further events, with their times since `began`.
    pub(crate) fn record(&self, began: Instant) {
        self.lock().record = Some((began, Sightings::default()));
    }

    /// Ends the record and returns it.
    pub(crate) fn take_record(&self) -> Option<Sightings> {
        self.lock().record.take().map(|(_, sightings)| sightings)
    }

    /// Keeps the latest line of each node that matches one of the patterns, which must be valid.
    pub(crate) fn await_lines<'a>(&self, patterns: impl Iterator<Item = &'a str>) {
        let awaited = |pattern: &str| {
            let matcher = Event::Log(pattern.to_owned()).matcher().ok()?;
            Some((pattern.to_owned(), AwaitedLine { matcher, latest: BTreeMap::new() }))
        };
        self.lock().awaited = patterns.filter_map(awaited).collect();
    }

    pub(crate) fn latest_line(&self, node: NodeId, pattern: &str) -> Option<(Instant, String)> {
        self.lock().awaited.get(pattern)?.latest.get(&node).cloned()
    }

    pub(crate) fn arm(&self, trigger: &Trigger) -> Result<(), String> {
        let matcher = trigger.event.matcher().map_err(|error| error.message)?;
        // Earlier lines must not count.
        for &node in &trigger.nodes {
            self.drain_log(node);
        }

        let trigger = trigger.clone();
        let counts = BTreeMap::new();
        self.lock().armed = Some(Armed {
            trigger,
            matcher,
            counts,
            firing: None,
            is_claimed: false,
            released: None,
            held: None,
            held_output: Vec::new(),
        });
        Ok(())
    }

    pub(crate) fn is_armed(&self) -> bool {
        self.lock().armed.is_some()
    }

    pub(crate) fn disarm(&self) {
        self.lock().armed = None;
    }

    /// Waits until the armed trigger fires.
    pub(crate) async fn firing(&self) -> (NodeId, Event) {
        loop {
            if let Some(Armed { firing: Some(firing), is_claimed, .. }) = &mut self.lock().armed {
                *is_claimed = true;
                return firing.clone();
            }
            self.fired.notified().await;
        }
    }

    /// Returns the node on which the trigger fired before an operation, if it did.
    pub(crate) fn node_held_before_operation(&self) -> Option<NodeId> {
        let (node, event) = self.lock().armed.as_ref()?.firing.clone()?;
        matches!(event, Event::Before(_)).then_some(node)
    }

    /// Lets the disk continue if it belongs to one of `nodes`. The held operation fails with `error`.
    pub(crate) fn release(&self, nodes: &[NodeId], error: Option<Errno>) {
        let mut state = self.lock();
        let Some(armed) = &mut state.armed else { return };
        let Some(&(node, _)) = armed.firing.as_ref().filter(|(node, _)| nodes.contains(node)) else { return };

        armed.held_output.clear();
        if let Some(held) = armed.held.take()
            && let Some(error) = error
        {
            let _ = held.send(error);
        }
        if armed.is_claimed {
            // An operation of a killed process may still be on its way to the disk.
            armed.released = Some(if error == Some(KILLED) { Err(KILLED) } else { Ok(()) });
        } else {
            // The heal of another fault killed the process, so the trigger waits for the next one.
            armed.firing = None;
            armed.counts.remove(&node);
        }
    }

    fn on_output(&self, node: NodeId, line: &mut Vec<u8>, bytes: &[u8]) {
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            line.extend(piece.iter().take(LINE_BYTES_MAX - line.len()));
            if piece.ends_with(b"\n") {
                let text = String::from_utf8_lossy(&mem::take(line)).trim_end().to_owned();
                let visible = Event::Log(visible_text(&text));
                let raw = Event::Log(text);

                // The pattern of a stored plan may contain the escape sequences.
                let mut state = self.lock();
                let matches_raw = state.armed.as_ref().is_some_and(|armed| armed.matcher.matches(&raw, None));
                self.observe(&mut state, node, if matches_raw { &raw } else { &visible }, None);
            }
        }
    }

    fn hold_output(&self, node: NodeId, write: PendingWrite) {
        if let Some(Armed { firing: Some((fired, Event::Log(_))), released: None, held_output, .. }) =
            &mut self.lock().armed
            && *fired == node
        {
            held_output.push(write);
        }
    }

    fn on_operation(&self, node: NodeId, event: &Event, new_path: Option<&str>) -> Result<(), Errno> {
        let awaits_line = self.lock().armed.as_ref().is_some_and(|armed| matches!(armed.trigger.event, Event::Log(_)));
        if awaits_line {
            self.drain_log(node);
        }

        let mut state = self.lock();
        self.observe(&mut state, node, event, new_path);
        let has_fired_here = |armed: &Armed| armed.firing.as_ref().is_some_and(|(fired, _)| *fired == node);
        let Some(armed) = state.armed.as_mut().filter(|armed| has_fired_here(armed)) else {
            return Ok(());
        };
        if let Some(result) = armed.released {
            return result;
        }

        let (sender, released) = mpsc::channel();
        armed.held = Some(sender);
        drop(state);
        // The engine disarms every trigger, at the latest after its timeout.
        released.recv().map_or(Ok(()), Err)
    }

    fn observe(&self, state: &mut State, node: NodeId, event: &Event, new_path: Option<&str>) {
        // A user's pattern refers to the line as it was printed, and that of a search to the line as it was stored.
        let printed = event;
        let redacted = if let Event::Log(line) = event { Some(Event::Log(Secret::redact_all(line))) } else { None };
        let event = redacted.as_ref().unwrap_or(event);
        let forms = if event == printed { &[event][..] } else { &[event, printed][..] };

        if let Some((began, sightings)) = state.record.as_mut()
            && !matches!(event, Event::After(_))
        {
            sightings.add(node, event, began.elapsed().as_millis() as u64);
        }

        if let Event::Log(line) = event {
            for awaited in state.awaited.values_mut() {
                if forms.iter().any(|form| awaited.matcher.matches(form, None)) {
                    awaited.latest.insert(node, (Instant::now(), line.chars().take(QUOTED_CHARS_MAX).collect()));
                }
            }
        }

        let Some(armed) = state.armed.as_mut().filter(|armed| armed.firing.is_none()) else { return };
        if !armed.trigger.nodes.contains(&node) || !forms.iter().any(|form| armed.matcher.matches(form, new_path)) {
            return;
        }

        let count = armed.counts.entry(node).or_default();
        *count += 1;
        if *count == armed.trigger.occurrence {
            let quoted = match event {
                Event::Log(line) => Event::Log(line.chars().take(QUOTED_CHARS_MAX).collect()),
                other => other.clone(),
            };
            armed.firing = Some((node, quoted));
            self.fired.notify_one();
        }
    }

    /// Processes the output that a node has written so far. The state must not be locked.
    fn drain_log(&self, node: NodeId) {
        let Some(path) = self.lock().logs.get(&node).cloned() else { return };
        logs::position(&path);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use hearsay_faults::{FileOperation, Operation};

    use super::*;

    const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

    fn write() -> Event {
        Event::Before(FileOperation::new(Operation::Write, "wal".to_owned(), None))
    }

    fn armed(event: Event, occurrence: u32) -> Arc<EventWatch> {
        let watch = Arc::new(EventWatch::default());
        watch.arm(&Trigger::new(event, NODES[..2].to_vec(), occurrence, 1)).unwrap();
        watch
    }

    #[tokio::test]
    async fn only_the_chosen_occurrence_on_a_watched_node_is_held() {
        for error in [Some(Errno::ENOSPC), None] {
            let watch = armed(write(), 2);
            for node in [NODES[0], NODES[1], NODES[2], NODES[2]] {
                watch.observe(&mut watch.lock(), node, &write(), None);
            }
            assert_eq!(watch.firing().now_or_never(), None);

            let disk = Arc::clone(&watch);
            let held = std::thread::spawn(move || disk.on_operation(NODES[1], &write(), None));
            assert_eq!(watch.firing().await, (NODES[1], write()));

            watch.release(&NODES[..1], Some(Errno::EIO));
            watch.release(&NODES, error);
            assert_eq!(held.join().unwrap().err(), error);
            assert_eq!(watch.on_operation(NODES[1], &write(), None), Ok(()));
        }
    }

    #[test]
    fn a_colored_line_matches_with_and_without_its_escape_sequences() {
        for pattern in ["^INFO saved$", r"INFO\x1b"] {
            let watch = armed(Event::Log(pattern.to_owned()), 1);
            watch.on_output(NODES[0], &mut Vec::new(), b"\x1b[32mINFO\x1b[0m saved\n");
            assert!(watch.firing().now_or_never().is_some(), "{pattern}");
        }
    }

    #[test]
    fn a_line_fires_once_it_is_complete_unless_its_process_was_killed_first() {
        let watch = armed(Event::Log("^leader in term 2$".to_owned()), 1);
        let mut line = Vec::new();
        watch.on_output(NODES[0], &mut line, b"leader in term 2\n");
        watch.release(&NODES, None);
        watch.on_output(NODES[0], &mut line, b"leader in term 21\nleader in te");
        assert_eq!(watch.firing().now_or_never(), None);

        watch.on_output(NODES[0], &mut line, b"rm 2\r\n");
        assert_eq!(watch.firing().now_or_never(), Some((NODES[0], Event::Log("leader in term 2".to_owned()))));

        watch.release(&NODES, Some(KILLED));
        assert_eq!(watch.on_operation(NODES[0], &write(), None), Err(KILLED));
    }
}
