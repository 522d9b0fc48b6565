//! Limits the polls of sets and counters, which have no local read.
//!
//! An ordinary read may repair a key. After the last restart, the polls therefore spare most cold keys, which are the
//! only evidence of anti-entropy. They read the keys of a scenario's steps only on request.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use hearsay_checkers::gossip::Item;
use hearsay_core::NodeId;
use hearsay_plan::Plan;

use super::{Keys, Observer};
use crate::schedule::polls::{allows_standbys, checks_agreement, is_always_polled};

/// The state that decides which sets and counters a poll may read.
pub(super) struct Collections {
    /// The ID of the last fault that starts a node.
    last_restart: Option<String>,
    is_restart_ahead: Cell<bool>,
    requested: RefCell<Keys>,
    /// For each node that was polled for some key, whether it has ever answered.
    has_served: RefCell<BTreeMap<NodeId, bool>>,
    /// Whether a node had served no poll when the first fault was due.
    has_standby: OnceCell<bool>,
}

impl Collections {
    pub(super) fn of(plan: &Plan) -> Collections {
        let mut healed = plan.faults.iter().filter(|planned| plan.lasting_fault.as_ref() != Some(&planned.id));
        let last_restart = healed.rfind(|planned| planned.fault.restarts() || planned.fault.changes_ring());
        Collections {
            last_restart: last_restart.map(|planned| planned.id.clone()),
            is_restart_ahead: Cell::new(last_restart.is_some() && !plan.is_scenario()),
            requested: RefCell::default(),
            has_served: RefCell::default(),
            has_standby: OnceCell::new(),
        }
    }

    pub(super) fn note_faults(&self, is_active: impl Fn(&String) -> bool) {
        if self.last_restart.as_ref().is_some_and(is_active) {
            self.is_restart_ahead.set(false);
        }
    }

    pub(super) fn note_poll(&self, node: NodeId, has_answered: bool) {
        *self.has_served.borrow_mut().entry(node).or_default() |= has_answered;
    }

    /// Returns the sorted keys of a poll, given the keys that are due.
    pub(super) fn scope(&self, plan: &Plan, mut keys: Keys) -> Keys {
        if !self.is_restart_ahead.get() {
            keys.retain(|key| is_always_polled(plan, key));
        }
        keys.extend(self.requested.borrow().iter().cloned());
        keys.sort_unstable();
        keys.dedup();
        keys
    }
}

impl Observer<'_> {
    /// Returns whether a recovery includes the agreement of the nodes. It does not if some nodes only stand by, because
    /// their contents are unknown. The first call decides that, so it must not precede the end of the warm-up.
    pub(crate) fn compares_nodes(&self) -> bool {
        let Collections { has_served, has_standby, .. } = &self.collections;
        let find_standby = || allows_standbys(self.plan) && has_served.borrow().values().any(|has_served| !has_served);
        checks_agreement(self.plan) && !has_standby.get_or_init(find_standby)
    }

    /// Removes the elements of indeterminate adds from the answer to a poll, unless the nodes must agree on them. The
    /// models of sets other than `eventual` let such an element stay on one replica forever.
    pub(super) fn omit_optional_elements(&self, items: &mut Vec<Item>) {
        let Some(pace) = self.environment.pace() else { return };
        if allows_standbys(self.plan) {
            let state = pace.state();
            items.retain(|item| !matches!(item, Item::Value(_, element) if state.indeterminate_adds.contains(element)));
        }
    }

    /// Adds some sets or counters to every poll, in place of those of the previous call.
    pub(crate) fn request_collections(&self, keys: &[&str]) {
        self.collections.requested.replace(keys.iter().copied().map(Rc::from).collect());
    }
}
