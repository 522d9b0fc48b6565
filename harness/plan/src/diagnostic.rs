//! An error with a suggested fix, before it has a position in a file.

use std::fmt;

use hearsay_core::ConfigError;
use hearsay_faults::reading::{Mistake, Place};

const HELP_SEPARATOR: &str = "\nhelp: ";

/// An error message and its suggested fix.
#[derive(Clone, Debug)]
pub(crate) struct Diagnostic {
    message: String,
    help: Option<String>,
}

impl Diagnostic {
    pub(crate) fn new(message: String, help: &str) -> Diagnostic {
        Diagnostic { message, help: Some(help.to_owned()) }
    }

    /// Splits a formatted error into its message and its last `help:` line.
    pub(crate) fn from_message(text: &str) -> Diagnostic {
        match text.rsplit_once(HELP_SEPARATOR) {
            Some((message, help)) => Diagnostic::new(message.to_owned(), help),
            None => Diagnostic { message: text.to_owned(), help: None },
        }
    }

    /// Gives the error a position, so that the help is shown below the source line.
    pub(crate) fn at(self, place: Place) -> Mistake {
        Mistake { mend: self.help, ..Mistake::new(place, self.message) }
    }

    /// Formats the error as an item of a list.
    pub(crate) fn one_line(self) -> String {
        match self.help {
            Some(help) => format!("{}; {help}", self.message),
            None => self.message,
        }
    }
}

impl From<ConfigError> for Diagnostic {
    fn from(error: ConfigError) -> Diagnostic {
        Diagnostic::from_message(&format!("invalid cluster settings: {error}"))
    }
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        self.help.iter().try_for_each(|help| write!(f, "{HELP_SEPARATOR}{help}"))
    }
}
