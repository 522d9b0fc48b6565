//! The sequential specification of a register with conditional writes. It covers compare-and-set,
//! put-if-absent, updates and deletes that need a row, writes that expect a version, and the
//! refusals of all of them.

use crate::search::frontier::{Effect, SequentialModel};
use hearsay_history::recording::conditions::Condition;

/// The number of the value nil.
pub(crate) const NIL: u32 = 0;

/// A value, and the known facts about its version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct State {
    value: u32,
    /// The version, or a lower bound on it.
    version: u64,
    is_exact: bool,
}

impl State {
    pub(crate) fn with(value: u32) -> State {
        State { value, ..State::default() }
    }

    /// Returns whether the condition is true, or `None` if the history does not reveal that.
    fn meets(self, condition: Condition<u32>) -> Option<bool> {
        match condition {
            Condition::Value(value) => Some(self.value == value),
            Condition::Present => Some(self.value != NIL),
            // Systems differ on the version of an absent key: none, 0, or that of its tombstone.
            Condition::Version(version) if self.value == NIL => {
                (version > 0 && (version < self.version || self == State::default())).then_some(false)
            }
            Condition::Version(version) if self.is_exact || version < self.version => Some(version == self.version),
            Condition::Version(_) => None,
        }
    }
}

/// An operation on the register. The caller maps values to numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConditionalCall {
    /// A read. `version` is set if the read may reveal a version that the write did not report.
    Read { value: u32, version: Option<u64> },
    /// A write, or a delete if the value is nil, with the version that it created.
    Write { condition: Option<Condition<u32>>, value: u32, version: Option<u64> },
    /// A write that found its condition false.
    Refused(Condition<u32>),
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct ConditionalRegister {
    /// Whether some write expects a version. Otherwise the state consists of the value alone.
    pub(crate) has_versions: bool,
}

impl SequentialModel for ConditionalRegister {
    type State = State;
    type Call = ConditionalCall;

    fn step(&self, state: &State, call: &ConditionalCall) -> Option<State> {
        let may_meet = |condition| state.meets(condition) != Some(false);
        match *call {
            ConditionalCall::Refused(condition) => (state.meets(condition) != Some(true)).then_some(*state),
            ConditionalCall::Read { value, .. } if value != state.value => None,
            ConditionalCall::Read { version: None, .. } => Some(*state),
            ConditionalCall::Read { value, version: Some(version) } => {
                may_meet(Condition::Version(version)).then_some(State { value, version, is_exact: true })
            }
            ConditionalCall::Write { condition: Some(condition), .. } if !may_meet(condition) => None,
            ConditionalCall::Write { value, .. } if !self.has_versions => Some(State::with(value)),
            ConditionalCall::Write { value, version: Some(version), .. } => {
                Some(State { value, version, is_exact: true })
            }
            ConditionalCall::Write { condition, value, version: None } => {
                // A write that changes nothing may keep the version, and a new key may start at 0.
                let step = u64::from(value != state.value);
                let version = match condition {
                    Some(Condition::Version(expected)) => expected.saturating_add(step),
                    _ if state.value == NIL && value != NIL => 0,
                    _ => state.version.saturating_add(step),
                };
                Some(State { value, version, is_exact: false })
            }
        }
    }

    fn effect(&self, call: &ConditionalCall) -> Effect {
        match call {
            ConditionalCall::Read { version: None, .. } | ConditionalCall::Refused(_) => Effect::Observes,
            ConditionalCall::Write { condition: None, version, .. } if version.is_some() || !self.has_versions => {
                Effect::Overwrites
            }
            ConditionalCall::Read { .. } | ConditionalCall::Write { .. } => Effect::Changes,
        }
    }

    fn is_same(&self, a: &ConditionalCall, b: &ConditionalCall) -> bool {
        a == b
    }
}
