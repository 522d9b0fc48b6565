//! The other plausible readings of the file from which a recording was imported.
//!
//! The importer asks a *question* wherever a file has several plausible meanings. The recording has
//! the first answer to each question, and the other readings are built on demand.

use std::collections::BTreeMap;
use std::fmt;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

use super::Recording;

/// A part of a file that has several plausible meanings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    /// The name in `--assume`, such as `functions.incrby`.
    pub name: String,
    /// The plausible answers.
    pub answers: Vec<String>,
    /// Whether there are two answers, and the second only adds constraints to the first.
    pub is_monotonic: bool,
    /// The verdicts that each answer can call into question.
    pub scopes: Vec<Scope>,
    /// A line to which the question applies.
    pub line: u32,
}

/// The verdicts that a reading can call into question.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Scope {
    /// Whether the reading is only a suspicion, which can withhold a pass but cannot excuse a violation.
    pub only_passes: bool,
    /// Whether the reading affects only the session models.
    pub only_session_models: bool,
}

/// The position of the chosen answer, by the name of its question.
pub type Answers = BTreeMap<String, usize>;

/// Builds the recording for some answers, and returns the questions that they leave open.
pub(crate) type Reread = dyn Fn(&Answers) -> (Recording, Vec<Question>) + Send + Sync + RefUnwindSafe;

/// The other plausible readings of a file.
#[derive(Clone)]
pub struct Alternatives {
    /// The questions that the form of the file leaves open.
    pub questions: Vec<Question>,
    /// Reads the file with other answers.
    pub reread: Arc<Reread>,
    /// The number of records in the first reading. It shows whether a program has edited them.
    pub records: usize,
}

impl fmt::Debug for Alternatives {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.questions.fmt(f)
    }
}

impl PartialEq for Alternatives {
    fn eq(&self, other: &Alternatives) -> bool {
        self.questions == other.questions
    }
}

impl Eq for Alternatives {}
