//! Recovers the facts and the kinds of errors that runs of release 0.1.0 stored only as sentences.
//!
//! A run that has not finished lacks `facts.json` too, so the same functions serve it. The constants are the wording
//! of that release, and must not change.

use std::borrow::Cow;

use hearsay_checkers::{Judgement, Verdict};
use hearsay_core::NodeId;
use hearsay_plan::Plan;
use hearsay_workloads::RESTARTS;

use super::reply_error::ReplyError;
use super::{Cause, CrashLog, Exit, Facts, Incident, Problem, ProblemKind, Records, RunRecord, Span};

const EXITED: [&str; 2] = [" exited unexpectedly", " ended by itself"];
const KILLED: &str = "Hearsay cut a shutdown short";
const HARNESS_FAILED: [&str; 2] = ["the store is full", "a node could not be launched"];

const NO_RESPONSE: &str = "no response within ";
const PROGRAM_ENDED: &str = "the client program ";
const CORRUPT_AT_NODE: &str = "the node answered with ";

impl RunRecord<'_> {
    /// Returns the recorded facts, or else those that the messages state.
    pub(crate) fn facts(&self) -> Cow<'_, Facts> {
        match &self.records.facts {
            Some(facts) => Cow::Borrowed(facts),
            None => Cow::Owned(Facts::infer(&self.given, &self.outcome.problems)),
        }
    }
}

impl Records {
    /// Returns whether a check of only some models needs a stored problem, because no fact records that the harness may
    /// have destroyed data of a node.
    pub fn needs_problem(&self, problem: &Problem) -> bool {
        self.facts.is_none() && cause(problem).is_some_and(Cause::loses_data)
    }

    /// Gives a kind to the errors that have no code.
    pub(crate) fn classify_errors(&self, plan: &Plan, spans: &mut [Span<'_>]) {
        for span in spans.iter_mut().filter(|span| span.reply_error.is_none()) {
            let Some(error) = span.error else { continue };
            if let Some(detail) = error.strip_prefix(CORRUPT_AT_NODE)
                && plan.abilities().has_known_protocol
            {
                span.reply_error = Some((ReplyError::CorruptReply, detail));
            } else if self.facts.is_none() && error.starts_with(NO_RESPONSE) {
                span.reply_error = Some((ReplyError::NoResponse, error));
            } else if self.facts.is_none() && error.starts_with(PROGRAM_ENDED) {
                span.reply_error = Some((ReplyError::ClientEnded, error));
            }
        }
    }
}

impl Facts {
    /// Recovers the exits and the incidents from the sentences of a run's results.
    pub fn infer<'a>(verdicts: impl IntoIterator<Item = &'a Verdict>, problems: &[Problem]) -> Facts {
        let of_kind = |kind| problems.iter().filter(move |it| it.kind == kind).map(|it| it.message.as_str());
        let restarts = verdicts.into_iter().filter(|it| it.checker == RESTARTS && it.judgement == Judgement::Violated);
        let judged = restarts.flat_map(|verdict| &verdict.explanation).map(String::as_str);

        let mut exits: Vec<Exit> = of_kind(ProblemKind::NodeDied).chain(judged).map(exit).collect();
        if exits.is_empty() {
            let withheld = of_kind(ProblemKind::DidNotEnd).chain(of_kind(ProblemKind::SyncNotHonored));
            exits.extend(withheld.map(exit).filter(|exit| exit.node.is_some()));
        }

        let incident =
            |problem: &Problem| Some(Incident { cause: cause(problem)?, time: None, problem: problem.clone() });
        let mut incidents = Vec::from_iter(problems.iter().filter_map(incident));
        // The further problems of this kind are the exits that it explains.
        incidents.dedup_by(|next, first| (next.cause, first.cause) == (Cause::SyncNotHonored, Cause::SyncNotHonored));
        Facts { exits, incidents, ..Facts::default() }
    }
}

/// Parses `n1 exited unexpectedly (STATUS)` with the excerpt below it, or `n1 exited unexpectedly: PANIC`.
fn exit(message: &str) -> Exit {
    let parts = EXITED.iter().filter_map(|words| message.split_once(words)).min_by_key(|(start, _)| start.len());
    let (start, rest) = parts.unwrap_or(("", message));
    let node = start.rsplit(' ').next().and_then(|name| name.strip_prefix('n')?.parse().ok()).map(NodeId);
    let log = rest.split_once('\n').map_or("", |(_, log)| log);
    let message = message.to_owned();

    let exit = match (rest.strip_prefix(": "), rest.split_once('(')) {
        (None, Some((_, status))) => Exit::of_process(NodeId(0), status, &CrashLog::new(log), log, message),
        (panic, _) => Exit::of_panic(NodeId(0), panic.unwrap_or_default(), message),
    };
    // The excerpt may lack the frames of a signature.
    Exit { node, signature: String::new(), ..exit }
}

fn cause(problem: &Problem) -> Option<Cause> {
    let begins_with = |prefix: &str| problem.message.starts_with(prefix);
    match problem.kind {
        ProblemKind::SyncNotHonored => Some(Cause::SyncNotHonored),
        ProblemKind::DidNotEnd if begins_with(KILLED) => Some(Cause::KilledAtStop),
        ProblemKind::Harness if HARNESS_FAILED.into_iter().any(begins_with) => Some(Cause::HarnessFailed),
        _ => None,
    }
}
