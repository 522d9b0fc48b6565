//! The true anomalies of the replicas' final contents. Each key counts at most once.

use super::sessions::Order;
use super::truth::{Anomaly, Call, FinalCopy, Outcome, State, Truth, Writes};

/// Describes the keys whose owners, and no other nodes, do not all hold the state that they should.
pub(super) fn convergence(truth: &Truth, order: Order) -> Vec<Anomaly> {
    let anomaly = |(key, copies): (&Vec<u8>, &Vec<FinalCopy>)| {
        let agreed = &copies.iter().find(|copy| copy.is_owner)?.state;
        let held = truth.describe(agreed);
        for FinalCopy { node, is_owner, state } in copies {
            if !is_owner && !state.current.is_empty() {
                return Some(Anomaly::Visible(format!("stray copy: {node} holds {}", truth.describe(state))));
            }
            // A tombstone must reach every owner, unless it is old enough to be collected.
            if *is_owner && &state.current - &state.expired != &agreed.current - &agreed.expired {
                return Some(Anomaly::Visible(format!(
                    "divergence: {node} holds {} instead of {held}",
                    truth.describe(state)
                )));
            }
        }

        if let Some(read) = final_reads(truth, key).find(|read| values(truth, &read.state) != values(truth, agreed)) {
            return Some(Anomaly::Visible(format!(
                "final read: {read} returned {} instead of {held}",
                truth.describe(&read.state)
            )));
        }
        if truth.get(&agreed.current).any(|write| write.outcome == Outcome::Failed) {
            return Some(Anomaly::Visible(format!("failed write: the owners hold {held}")));
        }
        if truth.get(&agreed.current).any(|write| !write.state.past.is_disjoint(&agreed.current)) {
            return Some(Anomaly::Visible(format!("replaced sibling: the owners hold {held}")));
        }
        let is_older = |held: &Call, write: &Call| order(held) < order(write);
        let lost = acknowledged(truth, key).filter(|write| !reflects(truth, agreed, write, &is_older));
        lost.map(|write| loss(truth, write, agreed)).min()
    };
    truth.copies.iter().filter_map(anomaly).collect()
}

/// Describes the keys with an acknowledged write that no node reflects. A value is too old if it has
/// an older version, or if it was known to a client before the write began.
pub(super) fn acknowledged_writes(truth: &Truth, order: Order) -> Vec<Anomaly> {
    let is_older = |held: &Call, write: &Call| {
        order(held) < order(write) || held.known_at.is_some_and(|known| known < write.invoked)
    };
    let anomaly = |(key, copies): (&Vec<u8>, &Vec<FinalCopy>)| {
        let holders = copies.iter().filter(|copy| copy.is_owner || !copy.state.current.is_empty());
        let states: Vec<&State> = holders.map(|copy| &copy.state).collect();
        let are_equal = states.iter().all(|state| values(truth, state) == values(truth, states[0]));

        let lost = acknowledged(truth, key).filter(|write| {
            let lacks = |state: &State| !reflects(truth, state, write, &is_older);
            states.iter().copied().all(lacks) || (are_equal && final_reads(truth, key).any(|read| lacks(&read.state)))
        });
        lost.map(|write| loss(truth, write, states[0])).min()
    };
    truth.copies.iter().filter_map(anomaly).collect()
}

/// Returns whether a final state contains the effect of `write` or of a write that may replace it.
fn reflects(truth: &Truth, state: &State, write: &Call, is_older: &dyn Fn(&Call, &Call) -> bool) -> bool {
    let mut others = truth.writes_of(&write.key).filter(|other| other.took_effect && other.outcome != Outcome::Failed);
    if truth.has_siblings {
        return write.state.past.is_disjoint(&state.current) && is_kept_or_replaced(truth, state, write);
    }
    match values(truth, state).first() {
        Some(&held) => !is_older(&truth.calls[held], write),
        // All deletes of a key have the same effect.
        None => others.any(|other| other.value.is_none() && !is_older(other, write)),
    }
}

/// Under `dcc`, follows the replacements of a write to a delete, a stored value or an acknowledged write,
/// whose loss would be an anomaly of its own.
fn is_kept_or_replaced(truth: &Truth, state: &State, write: &Call) -> bool {
    let others = truth.writes_of(&write.key).filter(|other| other.took_effect && other.outcome != Outcome::Failed);
    let mut replacements = others.filter(|other| other.state.current.contains(&write.id));
    write.value.is_none()
        || state.current.contains(&write.id)
        || replacements.any(|other| other.outcome == Outcome::Ok || is_kept_or_replaced(truth, state, other))
}

fn loss(truth: &Truth, write: &Call, state: &State) -> Anomaly {
    let description = format!("lost write: the key ends as {} despite {write}", truth.describe(state));
    Anomaly::new(truth.looks_deleted(write, state, u64::MAX), description)
}

fn values(truth: &Truth, state: &State) -> Writes {
    truth.get(&state.current).filter(|write| write.value.is_some()).map(|write| write.id).collect()
}

fn acknowledged<'a>(truth: &'a Truth, key: &'a [u8]) -> impl Iterator<Item = &'a Call> {
    truth.writes_of(key).filter(|write| write.outcome == Outcome::Ok)
}

fn final_reads<'a>(truth: &'a Truth, key: &'a [u8]) -> impl Iterator<Item = &'a Call> {
    truth.calls[truth.final_reads..].iter().filter(move |read| read.key == key && read.outcome == Outcome::Ok)
}
