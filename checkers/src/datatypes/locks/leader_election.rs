//! One leader a term (Raft's election safety).
//!
//! Every operation that is ok and tells a leader with its term is a testimony: `{:term 3, :leader "n1"}`, or `["n1" 3]` as
//! Jepsen's tests of JGroups have it; where a node says that it leads (`become-leader` with `{:term 3}` or `3`, or `{:node "n1", :role :leader, :term 3}`), the leader is that
//! node, or its process. So is an event
//! that was logged without an invocation. Two leaders in one term break the model, whoever saw them and when. Nobody (`nil`) is no
//! leader, since who is asked may not know it yet.
//!
//! A term that falls for one observer is counted and breaks nothing: it may have asked a node that was behind. Unknown: no term was
//! told of twice.

use std::collections::BTreeMap;

use super::operations::{self, entry, is_called};
use crate::checker::case::Case;
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, TimeOrder, per_key};
use crate::history::event::{EventType, Outcome};
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::history::recording::{Process, Recording};
use crate::util::text::{capitalized, counted};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "leader-election",
    meaning: "Election safety: no term has more than one leader.",
    source: "Ongaro and Ousterhout, In search of an understandable consensus algorithm, 2014 (election safety)",
    domain: Domain::Exclusive { applies: is_about, compatible: &[] },
    order: TimeOrder::Needed,
    check,
};

/// Functions by which a node says that it leads.
const BECOMES: [&str; 4] = ["becomeleader", "becameleader", "becomemaster", "becomeprimary"];
/// Functions that tell who leads.
const TELLS: [&str; 14] = [
    "elect",
    "elected",
    "leader",
    "getleader",
    "readleader",
    "currentleader",
    "whoisleader",
    "inspect",
    "observe",
    "status",
    "leaderelected",
    "newleader",
    "election",
    "read",
];
const LEADER: [&str; 4] = ["leader", "leaderid", "master", "primary"];
const TERM: [&str; 6] = ["term", "epoch", "ballot", "view", "generation", "raftterm"];

fn is_about(seen: &Workload<'_>) -> bool {
    let recording = seen.recording;
    // Leaders without terms can't be judged, which this model says.
    tells_terms(recording) || (!operations::is_about(recording) && speaks_of_leaders(recording))
}

/// Judges a case.
fn check(case: &Case, _options: &CheckOptions) -> Verdict {
    per_key::check_each_key(CHECKER.name, case, check_one)
}

fn becomes(f: &str) -> bool {
    BECOMES.iter().any(|name| is_called(f, name))
}

/// Whether a recording tells leaders with their terms, and nothing else.
fn tells_terms(recording: &Recording) -> bool {
    let is_known = |f: &str| {
        let ends = is_called(f, "stepdown") || is_called(f, "resign");
        ends || becomes(f) || TELLS.iter().any(|name| is_called(f, name))
    };
    // Most other histories end this at their first records.
    if !recording.client_records().all(|record| is_known(&record.f)) {
        return false;
    }
    let in_map = |value: &Datum| entry(value, &TERM).is_some() && (entry(value, &LEADER).is_some() || leads(value));
    let is_one = |value: &Datum, f: &str| {
        in_map(value)
            || (becomes(f) && (value.as_int().is_some() || entry(value, &TERM).is_some()))
            || (!is_called(f, "read") && pair(value).is_some())
    };
    recording.client_records().any(|record| record.kind != EventType::Fail && is_one(&record.value, &record.f))
}

/// Whether a map has a place for the leader, whoever that is.
fn names_a_leader(value: &Datum) -> bool {
    let is_leader = |key: &Datum| key.as_name().is_some_and(|key| LEADER.iter().any(|name| is_called(key, name)));
    value.entries().is_some_and(|entries| entries.iter().any(|(key, _)| is_leader(key)))
}

/// Whether a function is about leaders by its name.
pub(super) fn speaks(f: &str) -> bool {
    is_called(f, "elect") || f.to_ascii_lowercase().contains("leader")
}

/// Whether a field names a leader, its term or its role.
pub(super) fn is_field(name: &str) -> bool {
    LEADER.iter().chain(&TERM).chain(&["role"]).any(|known| is_called(name, known))
}

/// Whether functions of a recording speak of leaders, so that nothing else can be meant.
fn speaks_of_leaders(recording: &Recording) -> bool {
    recording.client_records().next().is_some_and(|record| speaks(&record.f))
        && recording.client_records().all(|record| speaks(&record.f))
}

/// Whether a node says in a map that it leads.
fn leads(value: &Datum) -> bool {
    let role = entry(value, &["role", "state"]).and_then(Datum::as_name);
    role.is_some_and(|role| is_called(role, "leader") || is_called(role, "stateleader"))
}

/// `[leader term]` or `[term leader]`.
fn pair(value: &Datum) -> Option<(i64, &Datum)> {
    match value.as_list()? {
        [leader, Datum::Int(term), ..] if leader.as_name().is_some() => Some((*term, leader)),
        [Datum::Int(term), leader] if leader.as_name().is_some() => Some((*term, leader)),
        _ => None,
    }
}

/// Who led in which term, as one operation has it.
#[derive(Clone, Debug)]
struct Testimony<'o, 'r> {
    term: i64,
    leader: String,
    /// Whether the leader is told as a process, by that process.
    is_process: bool,
    by: &'o RecordedOperation<'r>,
}

fn testimony<'o, 'r>(operation: &'o RecordedOperation<'r>) -> Option<Testimony<'o, 'r>> {
    // A logged event has no invocation, and what it says was so.
    let is_event = operation.outcome == Outcome::Info
        && operation.completion.is_some_and(|completion| std::ptr::eq(completion, operation.invocation));
    let value = match operation.result() {
        Some(result) => result,
        None if is_event => &operation.invocation.value,
        None => return None,
    };
    let said = |(term, leader): (i64, &Datum)| {
        let leader = leader.as_name().map_or_else(|| leader.to_string(), str::to_owned);
        Testimony { term, leader, is_process: false, by: operation }
    };
    if let Some(told) = pair(value) {
        return Some(said(told));
    }
    let term = entry(value, &TERM).or(Some(value)).and_then(Datum::as_int)?;
    if let Some(leader) = entry(value, &LEADER) {
        return Some(said((term, leader)));
    }
    if leads(value)
        && let Some(node) = entry(value, &["node", "id", "name"])
    {
        return Some(said((term, node)));
    }
    // Who names a leader that is nobody does not speak of itself.
    if !(becomes(operation.f()) || leads(value)) || names_a_leader(value) {
        return None;
    }
    let node = operation.completion.and_then(|record| record.node.as_deref()).or(operation.invocation.node.as_deref());
    let leader = match (node, operation.process()) {
        (Some(node), _) => node.to_owned(),
        (None, Process::Unnamed) => return None,
        (None, process) => process.to_string(),
    };
    Some(Testimony { term, leader, is_process: node.is_none(), by: operation })
}

fn check_one(operations: &[RecordedOperation<'_>], mut verdict: Verdict) -> Verdict {
    let mut told: Vec<Testimony<'_, '_>> = operations.iter().filter_map(testimony).collect();
    // Which process is which node is not known.
    if told.iter().any(|testimony| !testimony.is_process) {
        told.retain(|testimony| !testimony.is_process);
    }
    let mut first: BTreeMap<i64, &Testimony<'_, '_>> = BTreeMap::new();
    let mut last_term: BTreeMap<&Process, i64> = BTreeMap::new();
    let mut second: BTreeMap<i64, &Testimony<'_, '_>> = BTreeMap::new();
    let (mut again, mut falling) = (0_u64, 0_u64);
    for testimony in &told {
        let known = first.entry(testimony.term).or_insert(testimony);
        if known.leader != testimony.leader {
            second.entry(testimony.term).or_insert(testimony);
        } else if !std::ptr::eq(*known, testimony) {
            again += 1;
        }
        let before = last_term.insert(testimony.by.process(), testimony.term);
        falling += u64::from(before.is_some_and(|before| before > testimony.term));
    }
    verdict.count("testimonies", told.len() as u64);
    verdict.count("terms", first.len() as u64);
    verdict.count("falling_terms", falling);
    verdict.violations = second.len() as u64;
    if let Some((term, other)) = second.first_key_value() {
        verdict.found("two-leaders", second.len() as u64);
        for testimony in [first[term], *other] {
            verdict.involve(testimony.by.index());
            let who = capitalized(&per_key::operation_label(testimony.by));
            verdict.explanation.push(format!("{who} reported {} as the leader of term {term}.", testimony.leader));
        }
        let terms: Vec<Datum> = second.keys().map(|term| Datum::Int(*term)).collect();
        let terms = per_key::abbreviated_list(&terms);
        return verdict.because(Judgement::Violated, format!("Terms with more than one leader: {terms}."));
    }
    if first.len() < 2 && again == 0 {
        if told.is_empty() {
            verdict.count(per_key::IDLE_KEYS, 1);
        }
        return verdict.unknown(
            Reason::TooLittle,
            "Fewer than two operations reported a leader and its term, so there is nothing to compare.",
        );
    }
    let terms = counted(first.len() as u64, "term");
    let mut sentence = format!("Checked {} leader reports covering {terms}: no term had two leaders", told.len());
    if falling > 0 {
        sentence += &format!(
            ". In {}, a process saw an older term than before, which is allowed because it may have asked a \
             lagging node",
            counted(falling, "report")
        );
    }
    verdict.because(Judgement::Holds, sentence + ".")
}
