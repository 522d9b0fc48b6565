//! The sequential specification of a string with put, append and get.

use crate::search::frontier::{Effect, SequentialModel};

/// An operation on a string.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AppendCall {
    /// A read that returned this value.
    Get(Box<str>),
    /// A write that replaced the string with this value.
    Put(Box<str>),
    /// An append of this value.
    Append(Box<str>),
}

/// A string that is initially empty.
#[derive(Clone, Copy, Debug, Default)]
pub struct AppendModel;

impl SequentialModel for AppendModel {
    type State = Box<str>;
    type Call = AppendCall;

    fn step(&self, state: &Box<str>, call: &AppendCall) -> Option<Box<str>> {
        match call {
            AppendCall::Get(value) => (state == value).then(|| value.clone()),
            AppendCall::Put(value) => Some(value.clone()),
            AppendCall::Append(value) => Some([&**state, &**value].concat().into_boxed_str()),
        }
    }

    fn effect(&self, call: &AppendCall) -> Effect {
        match call {
            AppendCall::Get(_) => Effect::Observes,
            AppendCall::Put(_) => Effect::Overwrites,
            AppendCall::Append(_) => Effect::Changes,
        }
    }

    fn is_same(&self, a: &AppendCall, b: &AppendCall) -> bool {
        a == b
    }

    fn may_still_fit(&self, state: &Box<str>, call: &AppendCall) -> bool {
        match call {
            AppendCall::Get(value) => value.starts_with(&**state),
            AppendCall::Put(_) | AppendCall::Append(_) => true,
        }
    }
}
