//! Connects the isolation levels to the *registry*, the list of all models that a user can select
//! by name.
//!
//! Each level, such as `serializable`, gets one entry. The entry runs the check of its level, and
//! converts the result to the `Verdict` type that all models return. The check itself is in `isolation`.

use super::finding::edge_sentence;
use super::isolation::check::LevelChecker;
use super::isolation::exemptions::{ExemptedVerdict, check_with_exemptions};
use super::level::Level;
use crate::checker::{Checker, Domain, OrderOfWrites, Properties};
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::{Inconclusive, Reason};
use hearsay_history::History;
use hearsay_history::transactions::TransactionHistory;
use hearsay_history::transactions::converter::is_transaction;
use hearsay_history::util::text::counted;

/// Returns the registry entry of the level with the index `LEVEL` in `Level::ALL`. The index is a
/// const parameter because `check` is a function pointer, which cannot capture a variable.
pub(crate) const fn checker<const LEVEL: usize>() -> Checker {
    let level = Level::ALL[LEVEL];
    let has_real_time = matches!(level, Level::StrictSerializable | Level::StrongSnapshotIsolation);
    Checker {
        name: level.name(),
        meaning: level.meaning(),
        source: level.source(),
        domain: Domain::Transactions,
        order: level.order(),
        properties: Properties {
            write_order: if has_real_time { OrderOfWrites::RealTime } else { OrderOfWrites::Unused },
            has_short_search: has_real_time
                || matches!(level, Level::SessionSerializable | Level::SessionSnapshotIsolation),
            ..Properties::SAFETY
        },
        check: |history, context| check(Level::ALL[LEVEL], history, context.options),
    }
}

/// Returns the transactions of a history, or the reason why it has none.
pub(crate) fn transactions<'h>(history: &'h History<'_>) -> Result<&'h TransactionHistory, Inconclusive> {
    match history.transactions() {
        Ok(Some(transactions)) => Ok(transactions),
        Ok(None) => Err(Inconclusive::new(Reason::NotApplicable, "The history has no transactions.")),
        Err(error) => Err(Inconclusive::new(Reason::Malformed, format!("{error}."))),
    }
}

/// Returns true if the history contains transactions, even malformed ones.
pub(crate) fn has_transactions(history: &History<'_>) -> bool {
    history.has_only_transactions()
        || history.source.pairing_error.is_some()
        || history.operations().any(|operation| is_transaction(&operation))
}

/// Checks one level, and builds the verdict with its evidence, assumptions and explanation.
fn check(level: Level, history: &History<'_>, options: &CheckOptions) -> Verdict {
    let mut verdict = Verdict::new(level.name());
    let history = match transactions(history) {
        Ok(history) => history,
        Err(why) => return verdict.inconclusive(why),
    };
    // The import skipped an operation that may have affected the data, so no result is reliable.
    if let Some(skipped) = &history.skipped {
        return verdict.unknown(Reason::Ambiguous, skipped);
    }

    let level_checker = LevelChecker::new(history, &options.transactions);
    // The user may allow some anomalies, which the check then ignores. `seen` counts how often each
    // of them occurred.
    let ExemptedVerdict { verdict: found, seen } = check_with_exemptions(&level_checker, level, options);
    let (transactions, indeterminate) = level_checker.counts();
    let (reads, writes) = level_checker.operations();
    verdict.count("transactions", transactions);
    verdict.count("indeterminate", indeterminate);
    verdict.count("reads", reads);
    verdict.count("writes", writes);

    if level.is_real_time() {
        verdict.assumptions.push("A transaction that completed before another was invoked comes first.".to_owned());
    } else if level.keeps_sessions() && history.has_no_sessions() {
        let sentence = "No operation has a process, so the session guarantees of this level were not checked.";
        verdict.assumptions.push(sentence.to_owned());
    } else if level.keeps_sessions() {
        verdict.assumptions.push("Each process is a session.".to_owned());
    }
    if history.has_versions() && options.transactions.versions {
        verdict.assumptions.push("Versions are commit numbers, and a later commit has a higher number.".to_owned());
    }

    // Report each allowed anomaly with its number of occurrences.
    for anomaly in options.transactions.allow.iter() {
        let count = seen.iter().filter(|(seen, _)| anomaly.is_kind_of(**seen)).map(|(_, count)| count).sum();
        let times = if count == 0 { "not found".to_owned() } else { format!("found {}", counted(count, "time")) };
        verdict.assumptions.push(format!("Allowed: {anomaly} ({}), {times}.", anomaly.meaning()));
        verdict.count(format!("allowed {anomaly}"), count);
    }

    // `broken_by` is the anomaly that violates the level. Without one, the level holds or is
    // undecided.
    let Some(finding) = found.broken_by else {
        return match found.unknown {
            Some(reason) => verdict.unknown(reason, found.reason),
            None => verdict.because(found.judgement, found.reason),
        };
    };

    verdict.judgement = found.judgement;
    let among = match finding.transactions.len() as u64 {
        0 => String::new(),
        count => format!(", in {}", counted(count, "transaction")),
    };
    verdict.explanation.push(format!("{} ({}){among}:", finding.anomaly, finding.anomaly.meaning()));
    if finding.count > 1 {
        verdict.explanation.push(format!("This is the first of {}.", counted(finding.count, "occurrence")));
    }
    verdict.explanation.extend(finding.sentences);
    for (number, edge) in (1..).zip(&finding.edges) {
        let [from, to] = [edge.from, edge.to].map(|id| history.transaction(id).index);
        let sentence = edge_sentence(&from.to_string(), &to.to_string(), &edge.reason, number == finding.edges.len());
        verdict.add_edge(from, to, &sentence);
    }

    verdict.violations = finding.count;
    verdict.found_named(&finding.anomaly.to_string(), finding.count);
    for operation in &finding.operations {
        verdict.involve(*operation);
    }
    verdict
}
