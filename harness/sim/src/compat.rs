//! Deprecated names that keep programs written for earlier releases compiling.

use crate::observe::trace::{DropReason, MessageRef, Trace};

/// The former name of [`Trace`].
#[deprecated(note = "use `Trace`")]
pub type Tape = Trace;

/// The former name of [`MessageRef`].
#[deprecated(note = "use `MessageRef`")]
pub type Parcel = MessageRef;

/// The former name of [`DropReason`].
#[deprecated(note = "use `DropReason`")]
pub type Hindrance = DropReason;
