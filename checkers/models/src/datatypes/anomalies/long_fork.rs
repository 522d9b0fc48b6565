//! Detects two reads that see two writes in opposite orders (Jepsen's `tests.long-fork`). Snapshot
//! isolation forbids this, and parallel snapshot isolation allows it.
//!
//! Each transaction either writes one key once or reads a group of keys. Of any two reads of a
//! group, one must see every write that the other sees, so the reads form a chain. Two reads that
//! break the chain are a long fork. The verdict is unknown if a key is written twice or read with
//! two values, or if no group was read twice.

use std::collections::BTreeMap;

use crate::checker::context::Context;
use crate::checker::shape::Shape;
use crate::checker::vocabulary::{Signature, Vocabulary};
use crate::checker::workload::{is_long_fork, micro_operations};
use crate::checker::{Checker, Domain, Properties, TimeOrder, per_key};
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{capitalized, counted};

/// The `long-fork` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "long-fork",
    meaning: "For any two reads of the same keys, one observes every write that the other observes.",
    source: "Kingsbury, Jepsen: tests.long-fork; Sovran et al., Walter, 2011",
    domain: Domain::Data(is_long_fork, &OPERATIONS),
    order: TimeOrder::Known { in_sessions: None },
    properties: Properties::DEFAULT,
    check,
};

/// The operations that the model understands.
pub(crate) static OPERATIONS: Vocabulary = Vocabulary::of(&[Signature {
    matches: |op| micro_operations(op.value()).or_else(|| micro_operations(op.argument())).is_some(),
    argument: Shape::Any,
    result: Shape::Custom("the micro-operations with their results", |value, _| micro_operations(value).is_some()),
}]);

fn check(history: &History<'_>, _: &Context<'_>) -> Verdict {
    per_key::check_each_key(CHECKER.name, history, check_key)
}

/// The keys and values that one read returned, sorted by key. `nil` means not written yet.
type State<'d> = Vec<(&'d Datum, &'d Datum)>;

/// Groups the reads by the keys that they read, and checks that the reads of each group form a
/// chain.
fn check_key(operations: &[PairedOperation<'_>], mut verdict: Verdict) -> Verdict {
    // For each group of keys, the distinct results, each with the first read that returned it.
    let mut groups: BTreeMap<Vec<&Datum>, BTreeMap<State<'_>, &PairedOperation<'_>>> = BTreeMap::new();
    let mut written: BTreeMap<&Datum, &PairedOperation<'_>> = BTreeMap::new();
    let mut reads = 0_u64;
    let mut others = 0_u64;
    // The number of reads of each group, including reads with equal results.
    let mut reads_of: BTreeMap<Vec<&Datum>, u64> = BTreeMap::new();

    for operation in operations {
        let Some(all) = micro_operations(operation.value()).filter(|all| !all.is_empty()) else { continue };
        if all.iter().all(|(f, ..)| matches!(*f, "r" | "read")) {
            if operation.is_ok() {
                reads += 1;
                let mut state: State<'_> = all.iter().map(|(_, key, value)| (*key, *value)).collect();
                state.sort_by(Ord::cmp);
                state.dedup();
                let keys: Vec<&Datum> = state.iter().map(|(key, _)| *key).collect();
                *reads_of.entry(keys.clone()).or_default() += 1;
                groups.entry(keys).or_default().entry(state).or_insert(operation);
            }
        } else if let [("w" | "write", key, _)] = all.as_slice() {
            if let Some(before) = written.insert(key, operation) {
                let reason = format!(
                    "Key {key} is written twice ({} and {}), so the order of its values is unknown.",
                    before.index(),
                    operation.index()
                );
                return verdict.unknown(Reason::Ambiguous, reason);
            }
        } else {
            others += 1;
        }
    }

    verdict.count("reads", reads);
    verdict.count("writes", written.len() as u64);
    verdict.count("groups", groups.len() as u64);
    if others > 0 {
        let reason = format!(
            "This is not the long-fork workload: {} did something other than read a group of keys or write one key.",
            counted(others, "transaction")
        );
        return verdict.unknown(Reason::NotApplicable, reason);
    }

    let mut explained = false;
    for states in groups.values() {
        // Sort the results by the number of writes that they saw. They form a chain exactly if each
        // result includes the writes of the previous one.
        let seen = |state: &State<'_>| state.iter().filter(|(_, value)| !value.is_nil()).count();
        let mut chain: Vec<(&State<'_>, &PairedOperation<'_>)> =
            states.iter().map(|(state, read)| (state, *read)).collect();
        chain.sort_by_cached_key(|(state, read)| (seen(state) as u64, read.began));
        for pair in chain.windows(2) {
            let (fewer, first) = pair[0];
            let (more, second) = pair[1];
            let both = || fewer.iter().zip(more.iter()).map(|((key, a), (_, b))| (*key, *a, *b));
            if let Some((key, a, b)) = both().find(|(_, a, b)| !a.is_nil() && !b.is_nil() && a != b) {
                let reason = format!(
                    "Key {key} was read as {a} ({}) and as {b} ({}), so the order of its values is unknown.",
                    first.index(),
                    second.index()
                );
                return verdict.unknown(Reason::Ambiguous, reason);
            }

            let only_first = both().find(|(_, a, b)| !a.is_nil() && b.is_nil());
            let only_second = both().find(|(_, a, b)| a.is_nil() && !b.is_nil());
            if let (Some((x, a, _)), Some((y, _, b))) = (only_first, only_second) {
                verdict.violations += 1;
                verdict.found(Kind::LongFork, 1);
                if !explained {
                    explained = true;
                    for (read, saw, value, missed) in [(first, x, a, y), (second, y, b, x)] {
                        verdict.involve(read.index());
                        let who = capitalized(&per_key::operation_label(read));
                        verdict
                            .explanation
                            .push(format!("{who} read {value} from key {saw} but found no value for key {missed}."));
                    }
                    verdict
                        .explanation
                        .push(format!("The first read puts the write of key {x} before the write of key {y}, and the second read puts it after. This is a long fork."));
                }
            }
        }
    }

    if explained {
        verdict.judgement = Judgement::Violated;
        return verdict;
    }
    if reads_of.values().all(|reads| *reads < 2) {
        return verdict.unknown(Reason::NothingToJudge, "No group of keys was read twice.");
    }
    let sentence = format!(
        "Checked {} of {}: all reads agree on the order of the writes.",
        counted(reads, "read"),
        counted(groups.len() as u64, "group")
    );
    verdict.because(Judgement::Holds, sentence)
}
