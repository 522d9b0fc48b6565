//! Injects and heals faults through an environment's primitives, and tracks the active ones.
//!
//! Faults may overlap, and healing one does not undo another. A node that two faults keep down or
//! paused recovers when the last of them is healed. The firewall blocks the union of all
//! partitions.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::panic::UnwindSafe;

use super::kind::{ALREADY_DOWN, FaultContext};
use super::kinds::State;
use super::{ActiveFaults, Evidence, HarnessError, HarnessResult, Primitives, Step};
use crate::{Fault, PacketFilter};

/// The active faults of an environment. The default has none.
#[derive(Debug, Default)]
pub struct Injector {
    /// The active faults by id, each with its state once the injection is complete.
    in_force: RefCell<BTreeMap<String, (Fault, Option<State>)>>,
}

// The states are plain data. Only their type erasure keeps the compiler from inferring this trait.
impl UnwindSafe for Injector {}

impl Injector {
    /// Returns the ids of the active faults.
    pub fn in_force(&self) -> Vec<String> {
        self.in_force.borrow().keys().cloned().collect()
    }

    /// Returns the combined effects of the active faults.
    pub fn active(&self) -> ActiveFaults {
        self.active_with(|_| true)
    }

    /// Returns the combined effects. A filtered partition counts as blocking its links only if it is selected.
    pub fn active_with(&self, is_selected: fn(&PacketFilter) -> bool) -> ActiveFaults {
        let faults = self.in_force.borrow();
        let mut active = ActiveFaults::combined(faults.values().map(|(fault, _)| fault));
        for (fault, _) in faults.values() {
            if let Fault::FilteredPartition { blocked, filter, .. } = fault
                && is_selected(filter)
            {
                active.blocked.extend(blocked);
            }
        }
        active
    }

    /// A fault blocks the pairs of `others` completely, so they exclude those of filters.
    fn context<'a>(&self, primitives: &'a dyn Primitives) -> FaultContext<'a> {
        FaultContext { primitives, others: self.active_with(|_| false) }
    }

    /// Returns whether an active fault acts on TCP connections.
    pub fn disrupts_connections(&self) -> bool {
        self.in_force.borrow().values().any(|(fault, _)| fault.disrupts_connections())
    }

    /// Injects a fault. It counts as active from the start of the injection, unless this machine
    /// cannot inject it.
    ///
    /// # Errors
    /// Returns an error if the harness fails or the fault is already active.
    pub async fn inject_fault(&self, primitives: &dyn Primitives, id: &str, fault: &Fault) -> HarnessResult<Evidence> {
        if self.in_force.borrow().contains_key(id) {
            return Err(HarnessError(format!("fault {id} is already active")));
        }
        let mut context = self.context(primitives);
        // Only a part of an earlier fault may find its nodes down. Any other such fault has no effect then.
        if fault.holds_nodes() && !self.in_force.borrow().values().any(|(earlier, _)| fault.takes_over(earlier)) {
            context.others.down.clear();
        }
        self.in_force.borrow_mut().insert(id.to_owned(), (fault.clone(), None));
        let mut evidence = Evidence::new(id, Step::Inject);
        let state = fault.make(&context, &mut evidence).await.map_err(|error| with_fault_id(id, &error))?;
        if evidence.left_out.is_some() {
            self.forget(id);
        } else if let Some(entry) = self.in_force.borrow_mut().get_mut(id) {
            entry.1 = Some(state);
        }
        Ok(evidence)
    }

    /// Heals an injected fault.
    ///
    /// # Errors
    /// Returns an error if the harness fails or the fault is not active.
    pub async fn heal(&self, primitives: &dyn Primitives, id: &str) -> HarnessResult<Evidence> {
        let injected = self.in_force.borrow_mut().remove(id);
        let Some((fault, Some(state))) = injected else {
            return Err(HarnessError(format!("fault {id} is not active")));
        };
        let mut context = self.context(primitives);
        // A node that was replaced while it was down does not come back.
        context.others.down.extend(self.in_force.borrow().values().filter_map(|(other, _)| other.replaced_node()));
        // The fault stays active during the heal, so that recovery checks still exempt its targets.
        self.in_force.borrow_mut().insert(id.to_owned(), (fault.clone(), None));
        let mut evidence = Evidence::new(id, Step::Heal);
        let healed = fault.heal(state, &context, &mut evidence).await.map_err(|error| with_fault_id(id, &error));
        self.forget(id);
        healed.map(|()| evidence)
    }

    /// Stops tracking a crash or a partition, and leaves it in effect. No other fault may follow. Returns the evidence
    /// that a partition would have at its heal.
    ///
    /// # Errors
    /// Returns an error if the harness fails.
    pub async fn abandon(&self, primitives: &dyn Primitives, id: &str) -> HarnessResult<Option<Evidence>> {
        // A heal keeps the pairs of the other faults blocked, and this context counts the fault among them.
        let context = self.context(primitives);
        let state =
            self.in_force.borrow_mut().get_mut(id).and_then(|(fault, state)| Some((fault.clone(), state.take()?)));
        let mut evidence = None;
        if let Some((fault @ Fault::Partition { .. }, state)) = state {
            let evidence = evidence.insert(Evidence::new(id, Step::Heal));
            fault.heal(state, &context, evidence).await.map_err(|error| with_fault_id(id, &error))?;
        }
        self.forget(id);
        Ok(evidence)
    }

    /// Removes a fault that had no effect, without healing it.
    pub fn forget(&self, id: &str) {
        self.in_force.borrow_mut().remove(id);
    }
}

fn with_fault_id(id: &str, error: &HarnessError) -> HarnessError {
    HarnessError(format!("fault {id}: {error}"))
}

impl Fault {
    /// Summarizes the evidence that the fault took effect. `healed` is the evidence of the heal, if
    /// it has happened. If the effect is not proven, the result contains all recorded sentences.
    pub fn effect_summary(&self, injected: &Evidence, healed: Option<&Evidence>) -> String {
        if healed.map_or(injected.bit, |healed| healed.bit) == Some(true) {
            if injected.get(ALREADY_DOWN).is_some() && self.empties().is_empty() && !self.changes_ring() {
                return "still down".to_owned();
            }
            return self.bit_words(injected, healed);
        }
        let all = injected.sentences.iter().chain(healed.into_iter().flat_map(|healed| &healed.sentences));
        all.cloned().collect::<Vec<_>>().join(" ")
    }

    /// Summarizes the environment's evidence that the fault was healed.
    pub fn heal_summary(&self, healed: &Evidence) -> String {
        if healed.healed == Some(true) { self.healed_words(healed) } else { healed.sentences.join(" ") }
    }
}
