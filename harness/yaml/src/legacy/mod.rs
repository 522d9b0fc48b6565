//! Deprecated names that keep programs written for earlier releases compiling.

use crate::Mistake;

impl Mistake {
    /// The former name of [`Mistake::help`].
    #[deprecated(note = "use `help`")]
    pub fn mend(self, help: impl Into<String>) -> Mistake {
        self.help(help)
    }
}
