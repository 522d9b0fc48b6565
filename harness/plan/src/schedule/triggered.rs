//! Plans the faults that have a `when`: their triggers, and the crashes that provoke their events.

use hearsay_faults::{FaultKind, Provocation, Trigger, Variant};
use rand::{Rng, RngExt};

use crate::Fault;
use crate::campaign::FaultSchedule;
use crate::targets::Cluster;

/// The trigger of a sampled fault.
#[derive(Clone)]
pub(super) struct Triggered {
    pub(super) trigger: Trigger,
    /// The crash that precedes the fault.
    pub(super) crash: Option<Fault>,
    /// Whether that crash targets the leader and lasts until the trigger fires.
    pub(super) is_failover: bool,
}

/// Samples the trigger of `fault`, if its entry in the campaign has one.
pub(super) fn sample_trigger(
    schedule: &FaultSchedule,
    kind: &FaultKind,
    variant: Variant,
    fault: &Fault,
    cluster: &Cluster<'_>,
    rng: &mut impl Rng,
) -> Option<Triggered> {
    let when = kind.when.as_ref()?;
    let all = &cluster.members;
    let own = fault.aimed_nodes();

    let crashed = match when.provoke {
        Provocation::Restart => Some(own.clone()),
        Provocation::RestartAll => Some(all.clone()),
        Provocation::Failover => all.iter().find(|node| !own.contains(node)).map(|node| vec![*node]),
        _ => None,
    };
    let watched = if when.provoke == Provocation::Restart { own } else { cluster.candidates(kind, variant) };

    let occurrence = rng.random_range(when.occurrence.0..=when.occurrence.1);
    let mut trigger = when.trigger(watched, occurrence);
    trigger.entry = schedule.kinds.iter().position(|entry| entry == kind);

    Some(Triggered {
        trigger,
        crash: crashed.map(|nodes| Fault::Crash { nodes }),
        is_failover: when.provoke == Provocation::Failover,
    })
}
