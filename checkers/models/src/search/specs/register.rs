//! Sequential specifications of a compare-and-set register and a k-atomic register.

use crate::search::frontier::{Effect, SequentialModel};

/// An operation on a register. The caller maps values to numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegisterCall {
    /// A read that returned this value.
    Read(u32),
    /// A write of this value.
    Write(u32),
    /// A successful compare-and-set from the first value to the second.
    CompareAndSet(u32, u32),
}

/// A register with read, write and compare-and-set. Values need not be unique.
#[derive(Clone, Copy, Debug, Default)]
pub struct CasRegister;

impl SequentialModel for CasRegister {
    type State = u32;
    type Call = RegisterCall;

    fn step(&self, state: &u32, call: &RegisterCall) -> Option<u32> {
        match *call {
            RegisterCall::Read(value) => (*state == value).then_some(value),
            RegisterCall::Write(value) => Some(value),
            RegisterCall::CompareAndSet(from, to) => (*state == from).then_some(to),
        }
    }

    fn effect(&self, call: &RegisterCall) -> Effect {
        match call {
            RegisterCall::Read(_) => Effect::Observes,
            RegisterCall::Write(_) => Effect::Overwrites,
            RegisterCall::CompareAndSet(from, to) if from == to => Effect::Observes,
            RegisterCall::CompareAndSet(..) => Effect::Changes,
        }
    }

    fn is_same(&self, a: &RegisterCall, b: &RegisterCall) -> bool {
        a == b
    }
}

/// A register whose reads may return any of the most recent versions.
#[derive(Clone, Copy, Debug)]
pub struct LastVersions {
    /// The number of recent versions that a read may return. 1 gives an atomic register.
    pub versions: usize,
}

impl SequentialModel for LastVersions {
    /// The recent values, oldest first.
    type State = Vec<u32>;
    type Call = RegisterCall;

    fn step(&self, state: &Vec<u32>, call: &RegisterCall) -> Option<Vec<u32>> {
        match *call {
            RegisterCall::Read(value) => state.contains(&value).then(|| state.clone()),
            RegisterCall::Write(value) => {
                let from = (state.len() + 1).saturating_sub(self.versions);
                Some(state[from..].iter().copied().chain([value]).collect())
            }
            RegisterCall::CompareAndSet(..) => None,
        }
    }

    fn effect(&self, call: &RegisterCall) -> Effect {
        match call {
            RegisterCall::Read(_) => Effect::Observes,
            RegisterCall::Write(_) if self.versions == 1 => Effect::Overwrites,
            RegisterCall::Write(_) | RegisterCall::CompareAndSet(..) => Effect::Changes,
        }
    }

    fn is_same(&self, a: &RegisterCall, b: &RegisterCall) -> bool {
        a == b
    }
}
