//! The vocabulary of each model.
//!
//! A model that constrains the shapes of values declares its vocabulary in its own file. The models
//! listed here validate their values themselves, so they only need the names of their functions.

use crate::checker::read_results::is_read;
use crate::checker::shape::Shape;
use crate::checker::vocabulary::{Signature, Vocabulary};
use crate::checker::{Checker, Domain};
use crate::cluster::final_values;
use crate::datatypes::anomalies::{adya_g2, long_fork};
use crate::datatypes::counters::counter;
use crate::datatypes::queues::{queue, total_queue};
use crate::datatypes::sets::{eventual, removals, set};
use crate::datatypes::{bank, unique_ids};
use crate::history::recording::pairing::RecordedOperation;
use crate::history::registers::from_recording::register_function;
use crate::registers::atomicity::linearizable;
use crate::transactions::from_recording;

/// Returns the vocabulary of a model. Models of a run, such as `availability`, accept every
/// operation and have none.
pub(crate) fn of(checker: &Checker) -> Option<&'static Vocabulary> {
    Some(match (checker.domain, checker.name) {
        (Domain::Run, _) => return None,
        (Domain::Registers(_), _) => &linearizable::OPERATIONS,
        (Domain::Transactions, _) => &from_recording::OPERATIONS,
        (_, "set" | "set-full") => &set::OPERATIONS,
        (_, "comments") => &COMMENTS,
        (_, "removals") => &removals::OPERATIONS,
        (_, "counter") => &counter::OPERATIONS,
        (_, "final-values") => &final_values::OPERATIONS,
        (_, "queue") => &queue::OPERATIONS,
        (_, "total-queue") => &total_queue::OPERATIONS,
        (_, "unique-ids") => &unique_ids::OPERATIONS,
        (_, "bank") => &bank::OPERATIONS,
        (_, "long-fork") => &long_fork::OPERATIONS,
        (_, "adya-g2") => &adya_g2::OPERATIONS,
        (_, "eventual") => &eventual::OPERATIONS,
        (_, "echo") => &ECHO,
        (_, "scans") => &SCANS,
        (_, "broadcast" | "views") => &GOSSIP,
        (_, "watch") => &WATCH,
        (_, "monotonic-revisions") => &REVISIONS,
        (_, "leader-election") => &LEADERS,
        (_, "mutex" | "reentrant-mutex" | "semaphore" | "fenced-lock") => &LOCKS,
        (_, "priority-queue") => &PRIORITY_QUEUE,
        (_, "stack") => &STACK,
        (_, "log") => &LOG,
        // A model that declares nothing understands nothing, so it can never give a verdict on
        // unknown data.
        _ => &NOTHING,
    })
}

/// Whether a model has a vocabulary, or needs none.
pub fn declares_its_functions(checker: &Checker) -> bool {
    of(checker).is_none_or(|vocabulary| !vocabulary.signatures.is_empty())
}

/// Whether two models check the same kind of workload.
pub fn have_same_functions(first: &Checker, second: &Checker) -> bool {
    match (of(first), of(second)) {
        (Some(first), Some(second)) => first.shares_functions_with(second),
        (first, second) => first.is_none() && second.is_none(),
    }
}

static NOTHING: Vocabulary = Vocabulary::of(&[]);

/// The model recognizes removals and explains itself why it cannot check them.
static COMMENTS: Vocabulary = Vocabulary {
    conflicts: set::conflicts,
    ..Vocabulary::of(&[
        Signature { matches: |op| matches!(op.f(), "write" | "add" | "append" | "insert"), ..set::ADD },
        Signature { matches: |op| matches!(op.f(), "read" | "get"), result: Shape::Any, ..set::READ },
        Signature::any(|op| matches!(op.f(), "remove" | "delete" | "clear" | "pop" | "truncate" | "cas" | "update")),
    ])
};

static ECHO: Vocabulary = Vocabulary::of(&[Signature::any(|op| op.f() == "echo")]);

static SCANS: Vocabulary =
    Vocabulary::of(&[Signature::any(|op| matches!(op.f(), "scan" | "write" | "delete") || is_read(op.f()))]);

static GOSSIP: Vocabulary = Vocabulary {
    depends_on_end: true,
    ..Vocabulary::of(&[Signature::any(|op| {
        matches!(op.f(), "publish" | "broadcast" | "add" | "deliver" | "read" | "view" | "crash" | "kill")
    })])
};

static WATCH: Vocabulary = Vocabulary::of(&[Signature::any(|op| {
    matches!(op.f(), "watch" | "final-watch") || register_function(op.f()).is_some()
})]);

/// The model makes no assumption about what advances the revision, so every kind of write fits.
static REVISIONS: Vocabulary = Vocabulary::of(&[Signature::any(|op| {
    matches!(op.f(), "revision" | "cas" | "txn") || register_function(op.f()).is_some()
})]);

static LEADERS: Vocabulary = Vocabulary::of(&[Signature::any(|op| {
    let names = "elect elected election inspect observe status read stepdown resign becomemaster becomeprimary";
    is_one_of(op, names) || normalized_name(op).contains("leader")
})]);

/// A run of the lock workload ends with a `read` of each lock.
static LOCKS: Vocabulary = Vocabulary::of(&[Signature::any(|op| {
    let acquires = "lock trylock tryacquire acquirelock lockacquire acquirepermit acquirepermits getlock obtain \
                    campaign becomeleader takeleadership";
    let releases = "unlock releaselock lockrelease releasepermit releasepermits tryrelease resign stepdown abdicate \
                    giveupleadership";
    let others = "acquire release renew extend refresh keepalive heartbeat init create read";
    matches!(op.f(), "acquire" | "release") || [acquires, releases, others].iter().any(|names| is_one_of(op, names))
})]);

static PRIORITY_QUEUE: Vocabulary = Vocabulary::of(&[Signature::any(|op| {
    if matches!(op.f(), "insert" | "add" | "push" | "enqueue" | "offer" | "pop" | "dequeue" | "poll" | "peek") {
        return true;
    }
    let name = normalized_name(op);
    let verb = name.strip_suffix("min").or_else(|| name.strip_suffix("max"));
    let verbs = ["delete", "extract", "remove", "pop", "poll", "dequeue", "take", "peek", "find", "get", ""];
    verb.is_some_and(|verb| verbs.contains(&verb))
})]);

static STACK: Vocabulary = Vocabulary::of(&[Signature::any(|op| matches!(op.f(), "push" | "pop" | "peek" | "top"))]);

static LOG: Vocabulary = Vocabulary {
    depends_on_end: true,
    ..Vocabulary::of(&[Signature::any(|op| {
        matches!(op.f(), "send" | "append" | "produce" | "poll" | "consume" | "fetch" | "read" | "txn")
            || matches!(op.f(), "assign" | "subscribe" | "crash" | "debug-topic-partitions")
    })])
};

/// The function name in lower case without separators, so that `tryLock` and `try-lock` are equal.
fn normalized_name(operation: &RecordedOperation<'_>) -> String {
    operation.f().chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase()).collect()
}

fn is_one_of(operation: &RecordedOperation<'_>, names: &str) -> bool {
    let name = normalized_name(operation);
    names.split_ascii_whitespace().any(|known| known == name)
}
