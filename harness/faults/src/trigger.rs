//! Triggers, which make a fault wait for an [`Event`]: their form in campaigns and in plans.

use hearsay_core::NodeId;
use serde::{Deserialize, Serialize};

use crate::event::InvalidEventPattern;
use crate::event::{ANY_PATH, Event, FileOperation};
use crate::key;
use crate::nodes::node_names;
use crate::reading::{Fields, KeySpec, Mistake, Node, Reader, Shape};

const OPERATIONS: Shape = Shape::Word(&["create", "open", "write", "truncate", "allocate", "sync", "rename", "remove"]);
/// The keys of which a trigger has exactly one.
const EVENT_KEYS: [&str; 4] = ["before", "after", "log", "leader"];

/// The keys of `when`.
pub const TRIGGER_KEYS: &[KeySpec] = &[
    key!("before", OPERATIONS, unset "not set", "Fires before the disk executes an operation of this kind."),
    key!("after", OPERATIONS, unset "not set",
        "Fires after the disk has executed an operation of this kind, and before the node receives the result."),
    key!("log", Shape::Text("regular expression"), unset "not set", "Fires when a node logs a matching line."),
    key!("leader", Shape::Word(&["change"]), unset "not set", "Fires when another node becomes the leader."),
    key!("path", Shape::Text("pattern"), unset "any path",
        "The path of the disk operation within the data directory, which is itself `.`. `*` matches within a name, \
         and `**` matches any number of directories. A pattern without a slash matches a name in any directory. A \
         rename matches by its old or its new name."),
    key!("previous", OPERATIONS, unset "any operation",
        "The operation on the same file that must directly precede the disk operation."),
    key!("occurrence", Shape::Range(&Shape::Integer(1, 1_000_000)), default "1",
        "Fires at this matching event. The count starts when the fault is due. Each node counts its own disk \
         operations and log lines."),
    key!("within", Shape::duration_from(1), default "10s", "The maximum wait for the event."),
    key!("optional", Shape::Boolean, default "false",
        "Whether the fault happens even without its event, at the end of `within`. Otherwise it is then skipped."),
    key!("provoke", Shape::Word(&["none", "restart", "restart-all", "failover"]),
        unset "`failover` for a change of leader, otherwise `none`",
        "A crash that causes the event. `restart` restarts the fault's own nodes, and `restart-all` restarts all \
         nodes; the trigger sees their entire recovery. `failover` keeps the leader down until the trigger fires."),
];

/// The key with which a fault waits for an event.
pub(crate) const WHEN: KeySpec = key!("when", Shape::Map(TRIGGER_KEYS), unset "not set",
    "A trigger: the fault waits for a disk operation, a log line or a change of leader.");

/// The condition for which a planned fault waits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Trigger {
    /// The pattern of the event.
    pub event: Event,
    /// The nodes on which the event counts. The fault moves to the node on which the trigger fires.
    #[serde(with = "node_names")]
    pub nodes: Vec<NodeId>,
    /// The number of the matching event at which the trigger fires, starting at 1.
    pub occurrence: u32,
    /// The maximum wait, in milliseconds.
    pub within_ms: u64,
    /// Whether the fault is injected at the end of the wait, even if the trigger has not fired.
    #[serde(default, rename = "optional", skip_serializing_if = "std::ops::Not::not")]
    pub is_optional: bool,
    /// The number of the campaign's entry. A run has tested an entry if any of its triggers fired.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry: Option<usize>,
}

impl Trigger {
    /// Creates a trigger that belongs to no entry of a campaign.
    pub fn new(event: Event, nodes: Vec<NodeId>, occurrence: u32, within_ms: u64) -> Trigger {
        Trigger { event, nodes, occurrence, within_ms, is_optional: false, entry: None }
    }
}

/// A crash that precedes a triggered fault in order to cause its event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Provocation {
    /// No crash precedes the fault.
    None,
    /// The fault's own nodes restart.
    Restart,
    /// All nodes restart.
    RestartAll,
    /// The leader stays down until the trigger fires.
    Failover,
}

/// The `when` of an entry in a campaign's faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct When {
    /// The pattern of the event.
    pub event: Event,
    /// The inclusive range from which [`Trigger::occurrence`] is sampled.
    pub occurrence: (u32, u32),
    /// The maximum wait, in milliseconds.
    pub within_ms: u64,
    /// Whether the fault is injected even if the event does not happen.
    pub is_optional: bool,
    /// The crash that causes the event.
    pub provoke: Provocation,
}

impl When {
    /// Reads the value of `when`.
    pub fn read(node: &Node, reader: &mut Reader) -> Option<When> {
        let fields = reader.section(node, "when", TRIGGER_KEYS)?;
        let event = read_event(&fields, reader);
        let occurrence = fields.range("occurrence", reader);
        let within_ms = fields.number("within", reader);
        let is_optional = fields.flag("optional", reader);

        let default = if event == Some(Event::LeaderChange) { Provocation::Failover } else { Provocation::None };
        let provoke = fields.word("provoke", reader).unwrap_or(default);
        Some(When { event: event?, occurrence: occurrence?, within_ms: within_ms?, is_optional: is_optional?, provoke })
    }

    /// Returns the trigger that fires at one `occurrence` of the event on some nodes.
    pub fn trigger(&self, nodes: Vec<NodeId>, occurrence: u32) -> Trigger {
        Trigger { is_optional: self.is_optional, ..Trigger::new(self.event.clone(), nodes, occurrence, self.within_ms) }
    }
}

fn read_event(fields: &Fields<'_>, reader: &mut Reader) -> Option<Event> {
    let given: Vec<&str> = EVENT_KEYS.into_iter().filter(|key| fields.get(key).is_some()).collect();
    let [key] = given[..] else {
        let error = Mistake::new(fields.place, format!("`when` needs exactly one event, but has {}", given.len()));
        reader.note(error.help("give one of the keys `before`, `after`, `log` and `leader`"));
        return None;
    };

    let text = |key, reader: &mut Reader| {
        reader.word(fields.get(key)?, key, "a string; put it in quotes", |word| Some(word.to_owned()))
    };
    let file_operation = |reader: &mut Reader| {
        let path = text("path", reader).unwrap_or_else(|| ANY_PATH.to_owned());
        Some(FileOperation::new(fields.word(key, reader)?, path, fields.word("previous", reader)))
    };
    let event = match key {
        "before" => Event::Before(file_operation(reader)?),
        "after" => Event::After(file_operation(reader)?),
        "log" => Event::Log(text(key, reader)?),
        _ => fields.word::<String>(key, reader).map(|_| Event::LeaderChange)?,
    };

    if event.file_operation().is_none() {
        for unused in ["path", "previous"] {
            if let Some(node) = fields.get(unused) {
                let error = Mistake::new(node.place, format!("`{unused}` applies only to `before` and `after`"));
                reader.note(error.help(format!("remove `{unused}`")));
            }
        }
    }
    if let Err(InvalidEventPattern { message, help }) = event.matcher() {
        reader.note(Mistake::new(fields.get("log").or(fields.get("path"))?.place, message).help(help));
    }
    Some(event)
}
