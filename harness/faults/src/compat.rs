//! Deprecated names that keep programs written for earlier releases compiling.

use crate::{Fault, FaultKind};

impl Fault {
    /// The former name of [`Fault::is_background`].
    #[deprecated(note = "use `is_background`")]
    pub fn is_beside(&self) -> bool {
        self.is_background()
    }
}

impl FaultKind {
    /// The former name of [`FaultKind::is_background`].
    #[deprecated(note = "use `is_background`")]
    pub fn is_beside(&self) -> bool {
        self.is_background()
    }
}
