//! Groups the operations of a run into sessions.
//!
//! A session has one slot. It ends early only if the subject limits its guarantees to a connection, or
//! if the client's process or connection was discarded together with any session token in it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::{Case, OpIndex, Outcome, ProcessId};
use hearsay_plan::Plan;
use hearsay_plan::subject::{Client, SessionScope};

use crate::record::{Records, ReplyError, Span, spans};
use crate::schedule::Load;

/// The sessions that an operation ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ends {
    Nothing,
    OwnSession,
    /// A shared client program ended at some time before this client's next operation.
    AllSessions,
}

/// Returns the session of each operation that is not in the session of its process.
pub(super) fn sessions(plan: &Plan, case: &Case, records: &Records) -> BTreeMap<OpIndex, ProcessId> {
    let Some(subject) = &plan.subject else { return clients(plan, case) };
    let mut steps = steps(case);
    records.classify_errors(plan, &mut steps);
    match subject.session_scope() {
        None => group(plan, &steps, false, |step| lost_state(&subject.client, step)),
        Some(SessionScope::Connection) => {
            group(plan, &steps, true, |step| if step.outcome == Outcome::Ok { Ends::Nothing } else { Ends::OwnSession })
        }
        Some(_) => group(plan, &steps, false, |_| Ends::Nothing),
    }
}

/// Returns the sessions if nothing ends them.
pub(crate) fn clients(plan: &Plan, case: &Case) -> BTreeMap<OpIndex, ProcessId> {
    group(plan, &steps(case), false, |_| Ends::Nothing)
}

fn lost_state(client: &Client, step: &Span<'_>) -> Ends {
    let of_test_read = step.error_of(ReplyError::BrokenConnection);
    // The detail of these errors is another error.
    let cause = match of_test_read.or(step.error_of(ReplyError::MalformedResult)) {
        Some(detail) => ReplyError::parse(detail),
        None => step.reply_error,
    };
    let has_ended = matches!(cause, Some((ReplyError::ClientEnded, _)));
    let was_killed = has_ended || matches!(cause, Some((ReplyError::NoResponse, _)));
    match client {
        _ if step.outcome != Outcome::Info && of_test_read.is_none() => Ends::Nothing,
        Client::Program { shared: true, .. } if has_ended => Ends::AllSessions,
        Client::Program { shared: false, .. } if was_killed => Ends::OwnSession,
        // Maelstrom defines a session as a process, and the ZooKeeper client opens a new session.
        Client::Maelstrom(_) => Ends::OwnSession,
        _ if client.built_in() == Some("zookeeper") => Ends::OwnSession,
        _ => Ends::Nothing,
    }
}

/// Returns the sessions that a history without a plan has if a run numbered its processes. A run adds
/// its number of slots to the process of an indeterminate operation, so that number is taken to be the
/// distance that explains the most processes.
pub fn likely_sessions(case: &Case) -> BTreeMap<OpIndex, ProcessId> {
    /// Every distance is tried for this many indeterminate operations.
    const SAMPLED: usize = 32;

    let steps = steps(case);
    let mut first_steps = BTreeMap::new();
    let mut last_steps = BTreeMap::new();
    for step in &steps {
        first_steps.entry(process_of(step)).or_insert(step.index);
        last_steps.insert(process_of(step), step);
    }

    let mut successors: BTreeMap<u64, usize> = BTreeMap::new();
    for retired in last_steps.values().filter(|step| step.outcome == Outcome::Info).take(SAMPLED) {
        let later = first_steps.iter().filter(|(_, first)| **first > retired.index).map(|(process, _)| process);
        for process in later.filter(|process| **process > process_of(retired)) {
            *successors.entry(process - process_of(retired)).or_default() += 1;
        }
    }
    // The processes of one slot never overlap.
    let is_sequential = |slots: u64| {
        let previous = |process: u64| last_steps.get(&process.checked_sub(slots)?);
        first_steps.iter().all(|(process, first)| previous(*process).is_none_or(|last| last.index < *first))
    };
    let candidates = BTreeSet::from_iter(successors.into_iter().map(|(slots, count)| (Reverse(count), slots)));
    let Some((_, slots)) = candidates.into_iter().find(|it| is_sequential(it.1)) else { return BTreeMap::new() };

    let mut sessions = BTreeMap::new();
    for process in first_steps.keys().copied() {
        let is_retired = |previous: &u64| last_steps.get(previous).is_some_and(|last| last.outcome == Outcome::Info);
        if let Some(previous) = process.checked_sub(slots).filter(is_retired) {
            sessions.insert(process, sessions.get(&previous).copied().unwrap_or(previous));
        }
    }
    steps.iter().filter_map(|step| Some((step.index, ProcessId(*sessions.get(&process_of(step))?)))).collect()
}

/// Numbers each session like its first process, unless an earlier session has that number.
fn group(
    plan: &Plan,
    steps: &[Span<'_>],
    per_node: bool,
    ends: impl Fn(&Span<'_>) -> Ends,
) -> BTreeMap<OpIndex, ProcessId> {
    let slots = Load::from_plan(plan).slots();
    let first_reader = plan.sessions();
    let mut highest = steps.iter().map(|step| process_of(step)).max().unwrap_or(0);
    let mut open = BTreeMap::new();
    let mut used = BTreeSet::new();
    let mut sessions = BTreeMap::new();
    // The clients that were waiting for a shared program when it ended, and have not continued yet.
    let mut interrupted = BTreeSet::new();
    for step in steps {
        // Each round of final reads has new clients, which matters if they can hold a session token.
        let slot = process_of(step) % slots;
        let client = if plan.abilities().has_known_protocol || slot < first_reader { slot } else { process_of(step) };
        if !interrupted.is_empty() {
            open.clear();
            interrupted.remove(&client);
        }

        let connection = (client, if per_node { step.node } else { None });
        let session = *open.entry(connection).or_insert_with(|| {
            highest += u64::from(used.contains(&process_of(step)));
            if used.insert(process_of(step)) { process_of(step) } else { highest }
        });
        if session != process_of(step) {
            sessions.insert(step.index, ProcessId(session));
        }
        match ends(step) {
            Ends::Nothing => {}
            Ends::OwnSession => open.retain(|(owner, _), _| *owner != client),
            Ends::AllSessions => drop(interrupted.insert(client)),
        }
    }
    sessions
}

/// Returns the operations of the clients.
fn steps(case: &Case) -> Vec<Span<'_>> {
    spans(case).into_iter().filter(|span| span.process.is_some()).collect()
}

fn process_of(step: &Span<'_>) -> u64 {
    step.process.map_or(0, |process| process.0)
}
