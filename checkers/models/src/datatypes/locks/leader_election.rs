//! Checks that each term has at most one leader (Raft's election safety).
//!
//! A *report* is a successful operation, or a logged event without an invocation, that names a
//! leader and its term: `{:term 3, :leader "n1"}`, or `["n1" 3]` as in Jepsen's JGroups tests. If a
//! node declares itself the leader (`become-leader` with `{:term 3}` or `3`, or `{:node "n1", :role
//! :leader, :term 3}`), the leader is that node or its process. Two leaders in one term are a
//! violation, regardless of who reported them and when. A `nil` leader is ignored, because the node
//! may not know the leader yet.
//!
//! A term that decreases for one observer is counted but allowed, because the observer may have
//! asked a lagging node. The verdict is unknown if there are fewer than two reports.

use std::collections::BTreeMap;

use super::operations::{self, find_field, matches_name};
use crate::checker::context::Context;
use crate::checker::vocabulary::{Signature, Vocabulary, is_one_of, normalized_name};
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, Properties, TimeOrder, Timing, per_key};
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::{EventType, Outcome};
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::Process;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{capitalized, counted};

/// The `leader-election` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "leader-election",
    meaning: "Election safety: no term has more than one leader.",
    source: "Ongaro and Ousterhout, In search of an understandable consensus algorithm, 2014 (election safety)",
    domain: Domain::Exclusive { vocabulary: &OPERATIONS, applies, compatible: &[] },
    order: TimeOrder::Needed,
    properties: Properties { timing: Timing::Lease, ..Properties::DEFAULT },
    check,
};

static OPERATIONS: Vocabulary = Vocabulary::of(&[Signature::any(|op| {
    let names = "elect elected election inspect observe status read stepdown resign becomemaster becomeprimary";
    is_one_of(op, names) || normalized_name(op).contains("leader")
})]);

/// Functions with which a node declares itself the leader.
const BECOME_LEADER_FUNCTIONS: [&str; 4] = ["becomeleader", "becameleader", "becomemaster", "becomeprimary"];
/// Functions that return the current leader.
const QUERY_FUNCTIONS: [&str; 14] = [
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
/// Names of fields that identify the leader.
const LEADER_FIELDS: [&str; 4] = ["leader", "leaderid", "master", "primary"];
/// Names of fields that hold the term.
const TERM_FIELDS: [&str; 6] = ["term", "epoch", "ballot", "view", "generation", "raftterm"];

fn applies(workload: &Workload<'_>) -> bool {
    let history = workload.history;
    // Also select this model for leaders without terms, so that it can explain the problem.
    reports_terms(history) || (!operations::applies(history) && has_only_leader_functions(history))
}

fn check(history: &History<'_>, _: &Context<'_>) -> Verdict {
    per_key::check_each_key(CHECKER.name, history, check_key)
}

fn is_become_leader_function(f: &str) -> bool {
    BECOME_LEADER_FUNCTIONS.iter().any(|name| matches_name(f, name))
}

/// Whether a recording has only leader functions, and reports a leader with its term.
fn reports_terms(history: &History<'_>) -> bool {
    let is_known = |f: &str| {
        let ends = matches_name(f, "stepdown") || matches_name(f, "resign");
        ends || is_become_leader_function(f) || QUERY_FUNCTIONS.iter().any(|name| matches_name(f, name))
    };
    // Most other histories fail this test within a few records.
    if !history.client_events().all(|record| is_known(record.f())) {
        return false;
    }
    let in_map = |value: &Datum| {
        find_field(value, &TERM_FIELDS).is_some()
            && (find_field(value, &LEADER_FIELDS).is_some() || has_leader_role(value))
    };
    let is_report = |value: &Datum, f: &str| {
        in_map(value)
            || (is_become_leader_function(f) && (value.as_int().is_some() || find_field(value, &TERM_FIELDS).is_some()))
            || (!matches_name(f, "read") && parse_term_and_leader(value).is_some())
    };
    history.client_events().any(|record| record.kind() != EventType::Fail && is_report(record.value(), record.f()))
}

/// Whether a map has a leader field, even a nil one.
fn names_a_leader(value: &Datum) -> bool {
    let is_leader =
        |key: &Datum| key.as_name().is_some_and(|key| LEADER_FIELDS.iter().any(|name| matches_name(key, name)));
    value.entries().is_some_and(|entries| entries.iter().any(|(key, _)| is_leader(key)))
}

/// Whether a function's name refers to leaders.
pub(super) fn is_leader_function(f: &str) -> bool {
    matches_name(f, "elect") || f.to_ascii_lowercase().contains("leader")
}

/// Whether a field names a leader, its term or its role.
pub(super) fn is_field(name: &str) -> bool {
    LEADER_FIELDS.iter().chain(&TERM_FIELDS).chain(&["role"]).any(|known| matches_name(name, known))
}

/// Whether the names of all functions in a recording refer to leaders.
fn has_only_leader_functions(history: &History<'_>) -> bool {
    history.client_events().next().is_some_and(|record| is_leader_function(record.f()))
        && history.client_events().all(|record| is_leader_function(record.f()))
}

/// Whether a map declares that its node is the leader.
fn has_leader_role(value: &Datum) -> bool {
    let role = find_field(value, &["role", "state"]).and_then(Datum::as_name);
    role.is_some_and(|role| matches_name(role, "leader") || matches_name(role, "stateleader"))
}

/// Parses `[leader term]` or `[term leader]`.
fn parse_term_and_leader(value: &Datum) -> Option<(i64, &Datum)> {
    match value.as_list()? {
        [leader, Datum::Int(term), ..] if leader.as_name().is_some() => Some((*term, leader)),
        [Datum::Int(term), leader] if leader.as_name().is_some() => Some((*term, leader)),
        _ => None,
    }
}

/// One operation's report of a leader and its term.
#[derive(Clone, Debug)]
struct Report<'o, 'r> {
    term: i64,
    leader: String,
    /// Whether the leader is identified by the reporting process instead of a node name.
    is_process: bool,
    /// The operation that made the report.
    by: &'o PairedOperation<'r>,
}

/// Extracts the leader and term that an operation reports, if it reports both.
fn parse_report<'o, 'r>(operation: &'o PairedOperation<'r>) -> Option<Report<'o, 'r>> {
    // A logged event has no invocation, and its value is taken as fact.
    let is_event = operation.outcome == Outcome::Info
        && operation.completion().is_some_and(|completion| completion.position == operation.invocation().position);
    let value = match operation.result() {
        Some(result) => result,
        None if is_event => operation.invocation().value(),
        None => return None,
    };

    let report_of = |(term, leader): (i64, &Datum)| {
        let leader = leader.as_name().map_or_else(|| leader.to_string(), str::to_owned);
        Report { term, leader, is_process: false, by: operation }
    };
    if let Some(term_and_leader) = parse_term_and_leader(value) {
        return Some(report_of(term_and_leader));
    }

    let term = find_field(value, &TERM_FIELDS).or(Some(value)).and_then(Datum::as_int)?;
    if let Some(leader) = find_field(value, &LEADER_FIELDS) {
        return Some(report_of((term, leader)));
    }
    if has_leader_role(value)
        && let Some(node) = find_field(value, &["node", "id", "name"])
    {
        return Some(report_of((term, node)));
    }

    // A report with a nil leader field does not declare the reporter to be the leader.
    if !(is_become_leader_function(operation.f()) || has_leader_role(value)) || names_a_leader(value) {
        return None;
    }
    let node = operation
        .completion()
        .and_then(|record| record.node().map(|node| &**node))
        .or(operation.invocation().node().map(|node| &**node));
    let leader = match (node, operation.process()) {
        (Some(node), _) => node.to_owned(),
        (None, Process::Unnamed) => return None,
        (None, process) => process.to_string(),
    };
    Some(Report { term, leader, is_process: node.is_none(), by: operation })
}

/// Checks that all reports of each term name the same leader.
fn check_key(operations: &[PairedOperation<'_>], mut verdict: Verdict) -> Verdict {
    let mut reports: Vec<Report<'_, '_>> = operations.iter().filter_map(parse_report).collect();
    // Processes cannot be matched to nodes, so use only node names if there are any.
    if reports.iter().any(|report| !report.is_process) {
        reports.retain(|report| !report.is_process);
    }

    let mut first_reports: BTreeMap<i64, &Report<'_, '_>> = BTreeMap::new();
    let mut last_term: BTreeMap<&Process, i64> = BTreeMap::new();
    let mut conflicting_reports: BTreeMap<i64, &Report<'_, '_>> = BTreeMap::new();
    let mut agreeing_reports = 0_u64;
    let mut term_decreases = 0_u64;
    for report in &reports {
        let known = first_reports.entry(report.term).or_insert(report);
        if known.leader != report.leader {
            conflicting_reports.entry(report.term).or_insert(report);
        } else if !std::ptr::eq(*known, report) {
            agreeing_reports += 1;
        }
        let before = last_term.insert(report.by.process(), report.term);
        term_decreases += u64::from(before.is_some_and(|before| before > report.term));
    }

    verdict.count("testimonies", reports.len() as u64);
    verdict.count("terms", first_reports.len() as u64);
    verdict.count("falling_terms", term_decreases);
    verdict.violations = conflicting_reports.len() as u64;
    if let Some((term, other)) = conflicting_reports.first_key_value() {
        verdict.found(Kind::TwoLeaders, conflicting_reports.len() as u64);
        for report in [first_reports[term], *other] {
            verdict.involve(report.by.index());
            let who = capitalized(&per_key::operation_label(report.by));
            verdict.explanation.push(format!("{who} reported {} as the leader of term {term}.", report.leader));
        }
        let terms: Vec<Datum> = conflicting_reports.keys().map(|term| Datum::Int(*term)).collect();
        let terms = per_key::abbreviated_list(&terms);
        return verdict.because(Judgement::Violated, format!("Terms with more than one leader: {terms}."));
    }

    if first_reports.len() < 2 && agreeing_reports == 0 {
        if reports.is_empty() {
            verdict.count(per_key::IDLE_KEYS, 1);
        }
        return verdict.unknown(
            Reason::TooLittle,
            "Fewer than two operations reported a leader and its term, so there is nothing to compare.",
        );
    }

    let terms = counted(first_reports.len() as u64, "term");
    let mut message = format!("Checked {} leader reports covering {terms}: no term had two leaders", reports.len());
    if term_decreases > 0 {
        message += &format!(
            ". In {}, a process saw an older term than before, which is allowed because it may have asked a \
             lagging node",
            counted(term_decreases, "report")
        );
    }
    verdict.because(Judgement::Holds, message + ".")
}
