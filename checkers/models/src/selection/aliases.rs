//! The model names of Elle, elle-cli and Knossos.
//!
//! A name that means the same as one of our models is an alias for it. Elle also names isolation
//! levels that have no checker here. Each of them lies between two levels that do: it holds if the
//! stronger level holds, it is violated if the weaker level is violated, and otherwise the verdict
//! is unknown.

use super::registry::{self, checkers};
use super::uncertain_order;
use crate::checker::context::Context;
use crate::checker::{Checker, Domain, Properties, TimeOrder};
use crate::transactions::level::Level;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;

/// Each alias with the name of its model.
const ALIASES: [(&str, &str); 20] = [
    ("repeatable-read", "serializable"),
    ("PL-2.99", "serializable"),
    ("conflict-serializable", "serializable"),
    ("strong-serializable", "strict-serializable"),
    ("causal-cerone", "transactional-causal"),
    ("prefix", "prefix-consistency"),
    ("PL-1", "read-uncommitted"),
    ("PL-2", "read-committed"),
    ("PL-2+", "consistent-view"),
    ("PL-3", "serializable"),
    ("PL-SI", "snapshot-isolation"),
    ("PL-SS", "strict-serializable"),
    ("list-append", "strict-serializable"),
    ("rw-register", "strict-serializable"),
    ("multi-register", "strict-serializable"),
    ("cas-register", "linearizable"),
    ("register", "linearizable"),
    ("unordered-queue", "queue"),
    ("causal-reverse", "comments"),
    ("g2", "adya-g2"),
];

/// An isolation level without its own checker. It is decided by checking a weaker and a stronger
/// level.
struct BoundedLevel {
    name: &'static str,
    /// The level's name in Adya's thesis, such as `PL-CS`.
    adya_name: Option<&'static str>,
    weaker: Level,
    stronger: Level,
}

const fn bounded(name: &'static str, adya_name: Option<&'static str>, weaker: Level, stronger: Level) -> BoundedLevel {
    BoundedLevel { name, adya_name, weaker, stronger }
}

const BOUNDED_LEVELS: [BoundedLevel; 11] = [
    bounded("monotonic-atomic-view", None, Level::ReadCommitted, Level::ReadAtomic),
    bounded("cursor-stability", Some("PL-CS"), Level::ReadCommitted, Level::ConsistentView),
    bounded("monotonic-view", Some("PL-2L"), Level::ReadCommitted, Level::ConsistentView),
    bounded("monotonic-snapshot-read", Some("PL-MSR"), Level::ReadCommitted, Level::SnapshotIsolation),
    bounded("forward-consistent-view", Some("PL-FCV"), Level::ConsistentView, Level::SnapshotIsolation),
    bounded("update-serializable", Some("PL-3U"), Level::ConsistentView, Level::Serializable),
    bounded("ROLA", None, Level::ReadAtomic, Level::ParallelSnapshotIsolation),
    bounded(
        "strong-session-read-uncommitted",
        Some("strong-session-PL-1"),
        Level::ReadUncommitted,
        Level::SessionReadCommitted,
    ),
    bounded(
        "strong-session-read-committed",
        Some("strong-session-PL-2"),
        Level::ReadCommitted,
        Level::SessionReadCommitted,
    ),
    bounded("strong-read-uncommitted", Some("strong-PL-1"), Level::ReadUncommitted, Level::StrongSnapshotIsolation),
    bounded("strong-read-committed", Some("strong-PL-2"), Level::ReadCommitted, Level::StrongSnapshotIsolation),
];

const BOUNDED_CHECKERS: &[Checker; BOUNDED_LEVELS.len()] = &[
    checker::<0>(),
    checker::<1>(),
    checker::<2>(),
    checker::<3>(),
    checker::<4>(),
    checker::<5>(),
    checker::<6>(),
    checker::<7>(),
    checker::<8>(),
    checker::<9>(),
    checker::<10>(),
];

/// Builds the checker for the level at index `AT` of [`BOUNDED_LEVELS`].
const fn checker<const AT: usize>() -> Checker {
    Checker {
        name: BOUNDED_LEVELS[AT].name,
        meaning: "An isolation level that is decided through a weaker and a stronger level.",
        source: "Kingsbury and Alvaro, Elle, 2020",
        domain: Domain::Transactions,
        // The two neighbors handle uncertain clocks and missing sessions themselves.
        order: TimeOrder::Any,
        properties: Properties::DEFAULT,
        check: |history, context| check(&BOUNDED_LEVELS[AT], history, context),
    }
}

/// Derives the verdict for a level from the verdicts of its stronger and weaker neighbors.
fn check(level: &BoundedLevel, history: &History<'_>, context: &Context<'_>) -> Verdict {
    let check_level = |neighbor: Level| {
        let checker = registry::find(neighbor.name()).expect("every level has a checker");
        Verdict { checker: level.name.to_owned(), ..uncertain_order::check_model(checker, history, context) }
    };
    let name = level.name;
    let weaker_name = level.weaker.name();
    let stronger_name = level.stronger.name();
    let stronger = check_level(level.stronger);
    if stronger.judgement == Judgement::Holds {
        return stronger.because(Judgement::Holds, format!("{stronger_name} holds and implies {name}."));
    }
    let weaker = check_level(level.weaker);
    if weaker.judgement == Judgement::Violated {
        return weaker.because(Judgement::Violated, format!("This violates {weaker_name}, which {name} implies."));
    }
    if stronger.judgement == Judgement::Unknown {
        return stronger;
    }
    let forbids_lost_updates = matches!(name, "cursor-stability" | "ROLA");
    if forbids_lost_updates && stronger.kinds.iter().any(|found| found.kind == "lost-update") {
        return stronger;
    }
    let message = format!(
        "Hearsay decides {name} only through its neighbors. The stronger level {stronger_name} is violated, but no \
         violation of the weaker level {weaker_name} was found. Use `--model {stronger_name}` to see the anomaly."
    );
    Verdict::new(name).unknown(Reason::Undecided, message)
}

/// Whether `name` equals `known`, ignoring case and a keyword's leading colon.
fn matches_name(name: &str, known: &str) -> bool {
    name.strip_prefix(':').unwrap_or(name).eq_ignore_ascii_case(known)
}

/// Returns the checker for a name that is not in the registry.
pub(crate) fn find(name: &str) -> Option<&'static Checker> {
    let is_named = |level: &BoundedLevel| {
        matches_name(name, level.name) || level.adya_name.is_some_and(|adya_name| matches_name(name, adya_name))
    };
    if let Some(at) = BOUNDED_LEVELS.iter().position(is_named) {
        return Some(&BOUNDED_CHECKERS[at]);
    }
    let model = ALIASES.iter().find(|(alias, _)| matches_name(name, alias)).map_or(name, |(_, model)| model);
    checkers().iter().find(|checker| matches_name(model, checker.name))
}

/// Returns the names to suggest after a misspelling.
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    ALIASES.iter().map(|(alias, _)| *alias).chain(BOUNDED_LEVELS.iter().map(|level| level.name))
}

/// If `name` is an alias, returns a sentence that says which model was checked.
pub(crate) fn note(name: &str) -> Option<String> {
    let (alias, model) = ALIASES.iter().find(|(alias, _)| matches_name(name, alias))?;
    Some(match *alias {
        "repeatable-read" | "PL-2.99" => format!(
            "`{alias}` is checked as `{model}`: in Adya's definition, which Elle uses, they differ only in predicate \
             reads. For PostgreSQL's REPEATABLE READ, use `snapshot-isolation`."
        ),
        "list-append" | "rw-register" => {
            format!(
                "`{alias}` is checked as `{model}`, the default of elle-cli. Name an isolation level to check another."
            )
        }
        _ => format!("`{alias}` is another name for `{model}`."),
    })
}

/// Returns every additional name that `find` accepts, each with a description of what is
/// checked.
///
/// ```
/// let aliases = hearsay_checkers::model_aliases();
/// assert!(aliases.contains(&("cas-register", "`linearizable`".to_owned())));
/// assert!(aliases.iter().all(|(name, _)| hearsay_checkers::find(name).is_some()));
/// ```
pub fn model_aliases() -> Vec<(&'static str, String)> {
    let mut all: Vec<_> = ALIASES.iter().map(|(alias, model)| (*alias, format!("`{model}`"))).collect();
    for level in &BOUNDED_LEVELS {
        let weaker = level.weaker.name();
        let stronger = level.stronger.name();
        all.push((level.name, format!("holds if `{stronger}` holds, violated if `{weaker}` is violated")));
        all.extend(level.adya_name.map(|name| (name, format!("`{}`", level.name))));
    }
    all
}
