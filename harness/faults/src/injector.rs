//! Makes and heals faults over an environment's primitives, and knows those that are in force.
//!
//! Several may be at once. Each kind leaves alone what another one still holds: a node that two faults keep down, or paused, is up again, or
//! goes on, when the last of them is healed; the firewall blocks the union of all partitions.

use std::cell::RefCell;
use std::collections::BTreeMap;

use super::kind::FaultContext;
use super::kinds::{Fault, State};
use super::{ActiveFaults, Done, Evidence, HarnessError, Primitives, Step};

/// The faults in force in an environment; by default none.
#[derive(Debug, Default)]
pub struct Injector {
    /// By id, with what each remembers once it is made.
    in_force: RefCell<BTreeMap<String, (Fault, Option<State>)>>,
}

impl Injector {
    /// Ids of the faults in force.
    pub fn in_force(&self) -> Vec<String> {
        self.in_force.borrow().keys().cloned().collect()
    }

    /// What the faults in force do, all together.
    pub fn active(&self) -> ActiveFaults {
        ActiveFaults::of(self.in_force.borrow().values().map(|(fault, _)| fault))
    }

    /// Makes a fault. It is in force from the moment on in which it begins to be made; one that this machine can't make is not.
    ///
    /// # Errors
    /// The harness could not do it, or it is already active.
    pub async fn inject(&self, primitives: &dyn Primitives, id: &str, fault: &Fault) -> Done<Evidence> {
        if self.in_force.borrow().contains_key(id) {
            return Err(HarnessError(format!("fault {id} is already active")));
        }
        let context = FaultContext { primitives, others: self.active() };
        self.in_force.borrow_mut().insert(id.to_owned(), (fault.clone(), None));
        let mut evidence = Evidence::new(id, Step::Inject);
        let state = fault.make(&context, &mut evidence).await.map_err(|error| of_fault(id, &error))?;
        if evidence.left_out.is_some() {
            self.forget(id);
        } else if let Some(entry) = self.in_force.borrow_mut().get_mut(id) {
            entry.1 = Some(state);
        }
        Ok(evidence)
    }

    /// Heals a fault that was made.
    ///
    /// # Errors
    /// The harness could not do it, or it is not in force.
    pub async fn heal(&self, primitives: &dyn Primitives, id: &str) -> Done<Evidence> {
        let made = self.in_force.borrow_mut().remove(id);
        let Some((fault, Some(state))) = made else {
            return Err(HarnessError(format!("fault {id} is not active")));
        };
        let context = FaultContext { primitives, others: self.active() };
        // Until it is healed nobody may ask for what it breaks.
        self.in_force.borrow_mut().insert(id.to_owned(), (fault.clone(), None));
        let mut evidence = Evidence::new(id, Step::Heal);
        let healed = fault.heal(state, &context, &mut evidence).await.map_err(|error| of_fault(id, &error));
        self.forget(id);
        healed.map(|()| evidence)
    }

    /// Forgets a fault that came to nothing.
    pub fn forget(&self, id: &str) {
        self.in_force.borrow_mut().remove(id);
    }
}

fn of_fault(id: &str, error: &HarnessError) -> HarnessError {
    HarnessError(format!("fault {id}: {error}"))
}

impl Fault {
    /// How it is known that it bit, in a few words; `healed` when it is by now. Where that is not proven, all that is known is said.
    pub fn told_bit(&self, made: &Evidence, healed: Option<&Evidence>) -> String {
        if healed.map_or(made.bit, |healed| healed.bit) == Some(true) {
            return self.bit_words(made, healed);
        }
        let all = made.sentences.iter().chain(healed.into_iter().flat_map(|healed| &healed.sentences));
        all.cloned().collect::<Vec<_>>().join(" ")
    }

    /// How it is known that it was undone, as far as the environment can tell.
    pub fn told_healed(&self, healed: &Evidence) -> String {
        if healed.healed == Some(true) { self.healed_words(healed) } else { healed.sentences.join(" ") }
    }
}
