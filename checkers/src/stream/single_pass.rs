//! Reads a history once to count its operations and to determine whether every register is
//! linearizable.
//!
//! The pass stores the key names, one state per process and the versions that are not closed
//! ([`crate::stream::versions`]). If session evidence is requested, it also stores flags for each
//! pair of a session and a key. None of these grows with the number of operations.

use super::events::{Events, PendingOperation, Processes, RegisterEvent};
use super::versions::{Conflict, Horizon, Versions};
use hearsay_history::event::{EventType, Function};
use hearsay_history::registers::Sessions;
use hearsay_history::util::hash::{Interner, Table, hash_pair};
use hearsay_models::checker::guarantee::Evidence;

/// The tuning parameters and memory limit of a pass.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PassSettings {
    /// The number of events between two moves of the horizon, behind which versions are closed.
    pub(crate) block_events: u64,
    /// The number of versions that a key must have before any are pruned.
    pub(crate) versions_min: usize,
    /// The maximum bytes for keys, versions and sessions.
    pub(crate) bytes_max: u64,
}

/// The bytes for a key (without its versions), a version and a session-key pair, including their
/// table entries.
const KEY_BYTES: u64 = 300;
const VERSION_BYTES: u64 = 64;
const PAIR_BYTES: u64 = 24;

impl Default for PassSettings {
    fn default() -> PassSettings {
        PassSettings { block_events: 1024, versions_min: 64, bytes_max: u64::MAX }
    }
}

/// The largest supported time. Times are doubled internally and must not overflow.
const TIME_MAX: u64 = u64::MAX >> 3;
/// The time of something that has not happened yet.
const NEVER: u64 = u64::MAX;

/// The conclusion of the pass about all registers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Linearizability {
    /// Every register is linearizable, even if an end and a start at the same time count as
    /// ordered.
    Linearizable,
    /// These values of a key may conflict. `None` is the initial version.
    Conflict {
        /// Number of the key.
        key: u32,
        /// One or two values.
        values: Vec<Option<u64>>,
    },
    /// One pass cannot decide, for the given reason.
    Unknown(String),
}

/// The result of a pass.
#[derive(Debug)]
pub(crate) struct PassSummary {
    pub(crate) linearizability: Linearizability,
    pub(crate) keys: Vec<Box<str>>,
    /// The number of operations on each key, including failed ones.
    pub(crate) operations: Vec<u64>,
    pub(crate) sessions: u32,
    /// The number of successful reads.
    pub(crate) reads: u64,
    /// The number of writes and deletes that may have taken effect.
    pub(crate) changes: u64,
    pub(crate) evidence: Evidence,
    /// The peak number of versions stored for one key.
    pub(crate) versions_max: usize,
}

/// The per-key times from which evidence is counted.
#[derive(Clone, Copy, Debug)]
struct Key {
    /// The time at which a client first read or wrote a value.
    shown: u64,
    /// The time at which a client first read such a version.
    shown_by_read: u64,
}

/// Flags for a session's use of a key: it read a value, or it wrote one.
const HAS_READ: u8 = 1;
const HAS_WRITTEN: u8 = 2;

/// The flags for each pair of a session and a key, with a hash index.
#[derive(Debug, Default)]
struct Pairs {
    flags: Vec<(u32, u32, u8)>,
    table: Table,
}

struct Pass {
    settings: PassSettings,
    linearizability: Linearizability,
    keys: Vec<(Key, Versions)>,
    operations: Vec<u64>,
    /// The session flags, or `None` if no model needs them.
    sessions: Option<Pairs>,
    horizon: Horizon,
    events: u64,
    /// The latest time so far. `latest_before` is its value at the end of the previous block.
    latest: u64,
    latest_before: u64,
    reads: u64,
    changes: u64,
    evidence: Evidence,
    versions_max: usize,
    /// The number of stored versions over all keys.
    versions: u64,
}

/// Reads a history once.
///
/// # Errors
/// See [`Events::read`].
pub(crate) fn pass<E: Events>(
    events: &mut E,
    with_sessions: bool,
    settings: PassSettings,
) -> Result<PassSummary, E::Error> {
    let mut processes = Processes::default();
    let mut names = Interner::default();
    // For the session models, a process keeps its session after an indeterminate operation.
    let mut sessions = Sessions::default();
    let mut pass = Pass {
        settings,
        linearizability: Linearizability::Linearizable,
        keys: Vec::new(),
        operations: Vec::new(),
        sessions: with_sessions.then(Default::default),
        horizon: Horizon { events: 0, reads: 0 },
        events: 0,
        latest: 0,
        latest_before: 0,
        reads: 0,
        changes: 0,
        evidence: Evidence::default(),
        versions_max: 0,
        versions: 0,
    };

    events.read(|event| {
        let key = names.number(event.key);
        if key as usize == pass.keys.len() {
            let new = Key { shown: NEVER, shown_by_read: NEVER };
            pass.keys.push((new, Versions::new(settings.versions_min)));
            pass.operations.push(0);
        }

        pass.time(event, &processes);
        if event.kind == EventType::Invoke {
            let begun = processes.begin(event, key);
            pass.operations[key as usize] += 1;
            pass.begin(&begun);
        } else {
            let begun = processes.end(event);
            pass.end(sessions.of(event.process), &begun, event);
        }
    })?;

    for open in processes.open().filter(|open| open.f != Function::Read) {
        pass.changes += 1;
        if let Some(value) = open.value {
            pass.keys[open.key as usize].1.end_write(value, None);
        }
    }
    pass.horizon = Horizon { events: TIME_MAX, reads: TIME_MAX };
    for key in 0..pass.keys.len() as u32 {
        pass.prune(key);
    }

    Ok(PassSummary {
        linearizability: pass.linearizability,
        keys: names.into_texts(),
        operations: pass.operations,
        sessions: processes.sessions(),
        reads: pass.reads,
        changes: pass.changes,
        evidence: pass.evidence,
        versions_max: pass.versions_max,
    })
}

impl Pass {
    fn conflict(&mut self, key: u32, conflict: Conflict) {
        if self.linearizability == Linearizability::Linearizable {
            self.linearizability = Linearizability::Conflict { key, values: conflict.0 };
        }
    }

    fn unknown(&mut self, why: impl FnOnce() -> String) {
        if self.linearizability == Linearizability::Linearizable {
            self.linearizability = Linearizability::Unknown(why());
        }
    }

    /// Advances the clock, and moves the horizon after each block of events.
    fn time(&mut self, event: &RegisterEvent<'_>, processes: &Processes) {
        self.latest = self.latest.max(event.time);
        self.events += 1;
        if self.events.is_multiple_of(self.settings.block_events) {
            let reads = processes.open().filter(|open| open.f == Function::Read).map(|open| open.invoked).min();
            let events = self.latest_before;
            self.horizon = Horizon { events, reads: reads.unwrap_or(events).min(events) };
            self.latest_before = self.latest;
            self.enforce_memory_limit();
        }
    }

    /// Gives up and frees the stored state if it exceeds the memory limit.
    fn enforce_memory_limit(&mut self) {
        let pairs = self.sessions.as_ref().map_or(0, |pairs| pairs.flags.len()) as u64;
        let bytes = self.keys.len() as u64 * KEY_BYTES + self.versions * VERSION_BYTES + pairs * PAIR_BYTES;
        if self.linearizability == Linearizability::Linearizable && bytes > self.settings.bytes_max {
            let keys = self.keys.len();
            let versions = self.versions;
            self.unknown(|| {
                format!("The {versions} versions of {keys} keys that are in flight together do not fit into memory.")
            });
            self.sessions = None;
            for (_, versions) in &mut self.keys {
                *versions = Versions::new(0);
            }
        }
    }

    fn prune(&mut self, key: u32) {
        if self.linearizability != Linearizability::Linearizable {
            return;
        }
        let versions = &mut self.keys[key as usize].1;
        let before = versions.len();
        self.versions_max = self.versions_max.max(before);
        let cleared = versions.prune(self.horizon);
        self.versions -= (before - versions.len().min(before)) as u64;
        if let Err(conflict) = cleared {
            self.conflict(key, conflict);
        }
    }

    fn begin(&mut self, begun: &PendingOperation) {
        if self.linearizability != Linearizability::Linearizable {
            return;
        }
        match (begun.f, begun.value) {
            (Function::Delete, _) => {
                self.unknown(|| format!("The history has a delete ({}), which writes no unique value.", begun.index));
            }
            (Function::Write, Some(value)) => {
                let versions = &mut self.keys[begun.key as usize].1;
                let before = versions.len();
                let began = versions.begin_write(value, begun.invoked);
                self.versions += (versions.len() - before) as u64;
                let should_prune = versions.should_prune();
                if let Err(conflict) = began {
                    self.conflict(begun.key, conflict);
                } else if should_prune {
                    self.prune(begun.key);
                }
            }
            _ => {}
        }
    }

    fn end(&mut self, session: u32, begun: &PendingOperation, event: &RegisterEvent<'_>) {
        let is_ok = event.kind == EventType::Ok;
        if begun.f == Function::Read {
            self.reads += u64::from(is_ok);
        } else {
            self.changes += u64::from(event.kind != EventType::Fail);
        }

        if self.linearizability != Linearizability::Linearizable {
            return;
        }
        let (key, versions) = &mut self.keys[begun.key as usize];
        match (begun.f, begun.value) {
            (Function::Write, Some(value)) if event.kind == EventType::Fail => {
                if let Err(conflict) = versions.fail_write(value) {
                    self.conflict(begun.key, conflict);
                }
            }
            (Function::Write, Some(value)) => {
                versions.end_write(value, is_ok.then_some(event.time));
                if is_ok {
                    key.shown = key.shown.min(event.time);
                    self.remember(session, begun.key, HAS_WRITTEN);
                }
            }
            (Function::Read, _) if is_ok => match versions.read(event.value, begun.invoked, event.time) {
                Ok(_) => self.count_read(session, begun, event),
                Err(conflict) => self.conflict(begun.key, conflict),
            },
            _ => {}
        }
    }

    /// Counts the read as evidence for each guarantee that it could have violated, and records what
    /// it observed.
    fn count_read(&mut self, session: u32, begun: &PendingOperation, event: &RegisterEvent<'_>) {
        let key = &mut self.keys[begun.key as usize].0;
        self.evidence.in_time += u64::from(begun.invoked > key.shown);
        self.evidence.in_time_of_reads += u64::from(begun.invoked > key.shown_by_read);
        if event.value.is_some() {
            key.shown = key.shown.min(event.time);
            key.shown_by_read = key.shown_by_read.min(event.time);
        }
        let flags = self.remember(session, begun.key, if event.value.is_some() { HAS_READ } else { 0 });
        let evidence = &mut self.evidence;
        for (mask, count) in [
            (HAS_READ, &mut evidence.read_before),
            (HAS_WRITTEN, &mut evidence.wrote_before),
            (HAS_READ | HAS_WRITTEN, &mut evidence.did_before),
        ] {
            *count += u64::from(flags & mask != 0);
        }
    }

    /// Adds flags for a session and key. Returns the previous flags.
    fn remember(&mut self, session: u32, key: u32, mask: u8) -> u8 {
        let Some(Pairs { flags: pairs, table }) = &mut self.sessions else { return 0 };
        let hash = |(session, key): (u32, u32)| hash_pair(u64::from(session), u64::from(key));
        let place = |at: u32| (pairs[at as usize].0, pairs[at as usize].1);
        let new = pairs.len() as u32;
        let at =
            table.find_or_insert(hash((session, key)), new, |at| place(at) == (session, key), |at| hash(place(at)));
        if at == new {
            pairs.push((session, key, mask));
            return 0;
        }
        let previous = pairs[at as usize].2;
        pairs[at as usize].2 |= mask;
        previous
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use proptest::prelude::*;

    use super::{Linearizability, PassSettings, pass};
    use crate::stream::events::{Events, RegisterEvent};
    use crate::{Case, Judgement, judge};
    use hearsay_history::event::{Event, EventType, Function, ProcessId, RunHistory};

    impl Events for Vec<Event> {
        type Error = Infallible;

        fn read(&mut self, mut sink: impl FnMut(&RegisterEvent<'_>)) -> Result<(), Infallible> {
            for event in self {
                let Event { index, time, kind, process, f, value, .. } = *event;
                sink(&RegisterEvent { index, time, kind, process, f, key: &event.key, value });
            }
            Ok(())
        }
    }

    /// A step of one of three clients: the client, a choice of function or outcome, and the age of
    /// the value that a read returns.
    type Step = (usize, u8, u8);

    /// Builds a history of one or two keys whose reads return a recent, initial or arbitrary value.
    fn history(steps: &[Step]) -> Vec<Event> {
        let mut open: [Option<(Function, &str, Option<u64>)>; 3] = [None; 3];
        let mut processes = [0, 1, 2];
        let mut written = Vec::new();
        let mut events = Vec::new();
        for (index, (client, choice, back)) in (0..).zip(steps) {
            let (kind, (f, key, value)) = match open[*client].take() {
                None => {
                    let f = if choice % 2 == 0 { Function::Write } else { Function::Read };
                    let value = (f == Function::Write).then(|| {
                        written.push(written.len() as u64 + 1);
                        written.len() as u64
                    });
                    let key = if choice % 16 == 15 { "y" } else { "x" };
                    open[*client] = Some((f, key, value));
                    (EventType::Invoke, (f, key, value))
                }
                Some((f, key, value)) => {
                    let kind = [EventType::Ok, EventType::Info, EventType::Fail][match choice {
                        0..14 => 0,
                        14 => 1,
                        _ => 2,
                    }];
                    let read = if *back < 6 {
                        written.iter().rev().nth(usize::from(*back)).copied()
                    } else if *back < 8 {
                        None
                    } else {
                        Some(written.len() as u64 + u64::from(*back) - 8)
                    };
                    (kind, (f, key, if f == Function::Read { read } else { value }))
                }
            };

            let process = ProcessId(processes[*client]);
            events.push(Event {
                index,
                time: index,
                kind,
                process,
                f,
                key: key.to_owned(),
                value,
                items: None,
                node: None,
                error: None,
            });
            if kind == EventType::Info {
                processes[*client] += 3;
            }
        }
        events
    }

    fn steps(max: usize) -> impl Strategy<Value = Vec<Step>> {
        // Reads usually return the latest value, so that some long histories are linearizable.
        let back = prop_oneof![20 => Just(0_u8), 4 => 1..3_u8, 1 => 0..10_u8];
        proptest::collection::vec((0..3_usize, 0..16_u8, back), 0..max)
    }

    fn is_linearizable(events: &[Event]) -> bool {
        let case = Case { history: RunHistory::from_events(events.to_vec()).unwrap(), ..Case::default() };
        judge(&case, &["linearizable"], &Default::default()).unwrap()[0].judgement != Judgement::Violated
    }

    /// Builds a linearizable history in which clients take turns writing and reading one register.
    fn atomic(operations: u64) -> Vec<Event> {
        let mut events: Vec<Event> = Vec::new();
        let mut value = None;
        for operation in 0..operations {
            let f = if operation % 2 == 0 { Function::Write } else { Function::Read };
            let asked = (f == Function::Write).then_some(operation);
            for kind in [EventType::Invoke, EventType::Ok] {
                if kind == EventType::Ok {
                    value = asked.or(value);
                }
                let returned = if kind == EventType::Ok { value } else { asked };
                let time = events.len() as u64;
                let process = ProcessId(operation % 5);
                let key = "x".to_owned();
                let node = None;
                let error = None;
                events.push(Event {
                    index: time,
                    time,
                    kind,
                    process,
                    f,
                    key,
                    value: returned,
                    items: None,
                    node,
                    error,
                });
            }
        }
        events
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: hearsay_soak::cases(20_000), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn single_pass_agrees_with_the_in_memory_check(steps in steps(60), late in 1..4_u64, versions_min in 1..4_usize) {
            let mut events = history(&steps);
            let summary = pass(&mut events, true, PassSettings { block_events: late, versions_min, ..PassSettings::default() }).unwrap();
            prop_assert_eq!(summary.linearizability == Linearizability::Linearizable, is_linearizable(&events), "{:?}\n{:#?}", summary.linearizability, events);
        }
    }

    #[test]
    fn memory_does_not_grow_with_the_history() {
        let peak = |operations| {
            let summary = pass(&mut atomic(operations), true, PassSettings::default()).unwrap();
            assert_eq!(summary.linearizability, Linearizability::Linearizable);
            summary.versions_max
        };
        let short = peak(10_000);
        let long = peak(100_000);
        assert!(long <= short && long < 3_000, "{short} versions at once, then {long}");
    }

    #[test]
    fn read_of_a_pruned_version_is_detected() {
        let mut events = atomic(20_000);
        let read = events.len() - 1;
        assert_eq!((events[read].f, events[read].kind), (Function::Read, EventType::Ok));
        events[read].value = Some(2);
        let linearizability = pass(&mut events, false, PassSettings::default()).unwrap().linearizability;
        assert_eq!(linearizability, Linearizability::Conflict { key: 0, values: vec![Some(2)] });
    }
}
