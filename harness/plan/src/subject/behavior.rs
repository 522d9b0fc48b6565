//! The keys that qualify a subject's promises: `session`, `write_order`, `deletes`, `survives`, `restart`,
//! `repair_interval`, `local_reads`, `pending_work` and `storage`.
//!
//! A new field would break code that builds a [`Subject`], so [`Levels`](super::Levels) stores them
//! with the other guarantees. In a file, they are top-level keys.

use serde::de::value::MapAccessDeserializer;
use serde::de::{DeserializeSeed, IntoDeserializer, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::setup::read_ms;
use super::{RestartPolicy, Subject};

/// The longest `repair_interval`. The fault phase of the standard campaign lasts about ten times as long.
pub(super) const REPAIR_INTERVAL_MAX_MS: u64 = 300_000;

/// The lifetime of a subject's session guarantees.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SessionScope {
    /// The guarantees survive even a restart of the client program.
    Client,
    /// The guarantees last for one connection.
    Connection,
}

/// The rule that decides which of two writes to a key is newer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WriteOrder {
    /// A write is newer than the writes that it causally follows.
    #[default]
    Causal,
    /// A write is newer than every write that completed before it began.
    RealTime,
    /// The write with the greater version is newer. The client program reports the versions.
    Version,
    /// A write replaces only the values that its client has seen, and a read returns all remaining values.
    Siblings,
}

/// The effect of deleting a register.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Deletes {
    /// A delete is ordered like any other write.
    Permanent,
    /// A delete removes only the winning version, and so reveals a conflicting one, as in CouchDB.
    RevealConflicts,
    /// The system or its client cannot delete.
    Unsupported,
}

/// A fault that the standard campaign injects only if the subject survives it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Survived {
    Wipe,
    /// A wipe while another replica still lacks some acknowledged writes.
    WipeBeforeRepair,
    Restore,
    Join,
    Retire,
    Replace,
    AddressChange,
    LastingCrash,
    LastingPartition,
}

/// The place where a subject keeps its data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Storage {
    #[default]
    Disk,
    Memory,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Behavior {
    #[serde(skip_serializing_if = "Option::is_none")]
    session: Option<SessionScope>,
    #[serde(skip_serializing_if = "is_causal")]
    write_order: WriteOrder,
    #[serde(skip_serializing_if = "Option::is_none")]
    deletes: Option<Deletes>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    local_reads: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pending_work: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) survives: Vec<Survived>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) restart: Option<RestartPolicy>,
    #[serde(rename = "repair_interval", skip_serializing_if = "Option::is_none", serialize_with = "write_duration")]
    pub(super) repair_interval_ms: Option<u64>,
    #[serde(skip_serializing_if = "is_disk")]
    pub(super) storage: Storage,
    #[serde(skip_serializing_if = "Option::is_none")]
    silent_power_cuts: Option<bool>,
}

fn is_disk(storage: &Storage) -> bool {
    *storage == Storage::Disk
}

fn write_duration<S: Serializer>(duration_ms: &Option<u64>, serializer: S) -> Result<S::Ok, S::Error> {
    duration_ms.map(hearsay_faults::reading::show_ms).serialize(serializer)
}

fn is_causal(order: &WriteOrder) -> bool {
    *order == WriteOrder::Causal
}

impl Subject {
    /// Returns whether a dead machine sends nothing. Unless planning has stored that choice, a dead machine closes
    /// and refuses connections.
    pub fn has_silent_power_cuts(&self) -> bool {
        self.levels.behavior.silent_power_cuts == Some(true)
    }

    /// Returns whether the subject declares that it keeps no data on its disks.
    pub fn is_in_memory(&self) -> bool {
        self.levels.behavior.storage == Storage::Memory
    }

    /// Stores `silent_power_cuts` for a new plan. Without a `choice`, the subject's value or the default applies.
    pub fn choose_silent_power_cuts(&mut self, choice: Option<bool>) {
        let stored = &mut self.levels.behavior.silent_power_cuts;
        *stored = choice.or(*stored).or(Some(true));
    }

    /// Returns whether the subject declares that its client program has `read-local`.
    pub fn has_local_reads(&self) -> bool {
        self.levels.behavior.local_reads
    }

    /// Returns whether the client program reports the work that a node has yet to do.
    pub fn reports_pending_work(&self) -> bool {
        self.levels.behavior.pending_work
    }

    /// Returns the declared `repair_interval` in milliseconds.
    pub fn repair_interval_ms(&self) -> Option<u64> {
        self.levels.behavior.repair_interval_ms
    }

    /// Returns the declared lifetime of the session guarantees. By default, they last until Hearsay
    /// restarts the client program.
    pub fn session_scope(&self) -> Option<SessionScope> {
        self.levels.behavior.session
    }

    /// Returns the rule by which the subject orders the writes to a key.
    pub fn write_order(&self) -> WriteOrder {
        self.levels.behavior.write_order
    }

    /// Returns the declared effect of deleting a register.
    pub fn deletes(&self) -> Option<Deletes> {
        let lacks_delete = match &self.client {
            super::Client::Http(http) => http.operation("register", "delete").is_none(),
            _ => !self.statements.is_empty() && self.statements.get("register", "delete").is_none(),
        };
        if lacks_delete { Some(Deletes::Unsupported) } else { self.levels.behavior.deletes }
    }
}

// In both implementations, `Subject::serialize` and `Subject::deserialize` are the derived functions.
impl Serialize for Subject {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct File<'a> {
            #[serde(flatten, with = "Subject")]
            subject: &'a Subject,
            #[serde(flatten)]
            behavior: &'a Behavior,
        }
        File { subject: self, behavior: &self.levels.behavior }.serialize(serializer)
    }
}

// `flatten` would buffer the values, which loses their positions and turns a level named `off` into
// a boolean.
impl<'de> Deserialize<'de> for Subject {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Subject, D::Error> {
        deserializer.deserialize_map(SubjectVisitor)
    }
}

struct SubjectVisitor;

impl<'de> Visitor<'de> for SubjectVisitor {
    type Value = Subject;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a map with the keys of a subject")
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Subject, A::Error> {
        let mut keys = OtherKeys { map, behavior: Behavior::default() };
        let mut subject = Subject::deserialize(MapAccessDeserializer::new(&mut keys))?;
        subject.levels.behavior = keys.behavior;
        Ok(subject)
    }
}

/// Reads the keys of [`Behavior`] from a map, and yields the others.
struct OtherKeys<A> {
    map: A,
    behavior: Behavior,
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for OtherKeys<A> {
    type Error = A::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, A::Error> {
        while let Some(key) = self.map.next_key::<String>()? {
            match key.as_str() {
                "session" => self.behavior.session = self.map.next_value()?,
                "write_order" => self.behavior.write_order = self.map.next_value()?,
                "deletes" => self.behavior.deletes = self.map.next_value()?,
                "local_reads" => self.behavior.local_reads = self.map.next_value()?,
                "pending_work" => self.behavior.pending_work = self.map.next_value()?,
                "survives" => self.behavior.survives = self.map.next_value()?,
                "restart" => self.behavior.restart = self.map.next_value()?,
                "repair_interval" => {
                    let range_ms = 1..=REPAIR_INTERVAL_MAX_MS;
                    self.behavior.repair_interval_ms =
                        Some(read_ms::<A::Error>(&self.map.next_value()?, &key, range_ms)?);
                }
                "silent_power_cuts" => self.behavior.silent_power_cuts = self.map.next_value()?,
                "storage" => self.behavior.storage = self.map.next_value()?,
                _ => return seed.deserialize(key.into_deserializer()).map(Some),
            }
        }
        Ok(None)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, A::Error> {
        self.map.next_value_seed(seed)
    }
}
