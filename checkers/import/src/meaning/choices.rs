//! Chooses among the plausible meanings of a history, and records them as its reading.
//!
//! A step lists the meanings that the form of the log allows. It never consults a verdict.

use std::collections::{BTreeMap, BTreeSet};

use super::ignored::Ignored;
use crate::fields::reading::Reading;
use crate::fields::synonyms::Synonyms;
use hearsay_history::recording::alternatives::{Answers, Question, Scope};
use hearsay_history::recording::datum::Text;

/// The facts about a file that its records lack.
#[derive(Debug, Default)]
pub(super) struct Source {
    pub(super) synonyms: Synonyms,
    /// The name in the records of each function name in the file.
    pub(super) functions: BTreeMap<Text, Text>,
    /// Whether arguments and results share one field.
    pub(super) has_one_value: bool,
    /// Whether only its values suggest that a field holds the conditions of writes.
    pub(super) is_condition_guessed: bool,
    /// Whether only its values suggest that a field holds versions.
    pub(super) is_version_guessed: bool,
    /// A field that seems to hold conditions in a form that has no role.
    pub(super) unread_conditions: Option<String>,
    /// Whether only its values suggest that a field holds the results of increments.
    pub(super) is_total_guessed: bool,
    pub(super) ignored: Ignored,
}

impl Source {
    /// Returns the names in the file of the function that the records call `f`.
    pub(super) fn spellings<'s>(&'s self, f: &'s str) -> Vec<&'s str> {
        let names: Vec<&str> =
            self.functions.iter().filter(|(_, known)| ***known == *f).map(|(name, _)| &**name).collect();
        if names.is_empty() { vec![f] } else { names }
    }
}

/// The choices for one reading.
#[derive(Debug, Default)]
pub(super) struct Choices {
    pub(super) answers: Answers,
    /// Whether a question without an answer gets its last meaning instead of its first.
    pub(super) prefers_last: bool,
    /// The questions that `answers` does not cover.
    pub(super) open: Vec<Question>,
    /// All plausible meanings.
    pub(super) resolved: Reading,
    /// The names of the entries that applied to something.
    pub(super) used: BTreeSet<String>,
}

impl Choices {
    /// Returns the meaning that the entry `name` has in this reading.
    pub(super) fn choose<T: Clone + ToString>(
        &mut self,
        name: &str,
        meanings: &[T],
        line: u32,
        is_monotonic: bool,
    ) -> T {
        self.used.insert(name.to_owned());
        let answer = self.answers.get(name).copied();
        if answer.is_none() && meanings.len() > 1 {
            let answers = meanings.iter().map(ToString::to_string).collect();
            let scopes = vec![Scope::default(); meanings.len()];
            self.open.push(Question { scopes, name: name.to_owned(), answers, is_monotonic, line });
        }
        meanings[answer.unwrap_or(if self.prefers_last { usize::MAX } else { 0 }).min(meanings.len() - 1)].clone()
    }

    /// Like [`Choices::choose`], for meanings that can affect only some verdicts.
    pub(super) fn choose_within<T: Clone + ToString>(
        &mut self,
        name: &str,
        meanings: &[T],
        line: u32,
        scopes: Vec<Scope>,
    ) -> T {
        let meaning = self.choose(name, meanings, line, false);
        if let Some(question) = self.open.last_mut().filter(|question| question.name == name) {
            question.scopes = scopes;
        }
        meaning
    }

    /// Like [`Choices::choose`], for an entry that applies to the entire history. The `plausible`
    /// meanings count unless the user stated others.
    pub(super) fn settle<T: Clone + ToString>(
        &mut self,
        name: &str,
        entry: fn(&mut Reading) -> &mut Vec<T>,
        plausible: &[T],
        line: u32,
    ) -> T {
        let entry = entry(&mut self.resolved);
        if entry.is_empty() {
            entry.extend_from_slice(plausible);
        }
        let meanings = entry.clone();
        self.choose(name, &meanings, line, false)
    }
}
