//! Diagnostics for a YAML file: each has a line and column, the allowed values, and a suggested
//! fix.

use std::fmt;

use annotate_snippets::{AnnotationKind, Group, Level, Renderer, Snippet};

use super::input::{SHOWN_MAX, cut_lines};

/// A 1-based position in a file. The column counts characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// Line.
    pub line: u64,
    /// Column.
    pub column: u64,
}

impl From<serde_yaml::Location> for Place {
    fn from(location: serde_yaml::Location) -> Place {
        Place { line: location.line().max(1), column: location.column().max(1) }
    }
}

/// One error in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mistake {
    /// The position of the error.
    pub place: Place,
    /// The error message.
    pub what: String,
    /// A description of the allowed values.
    pub allowed: Option<String>,
    /// The suggested fix.
    pub mend: Option<String>,
}

impl Mistake {
    /// Creates an error without allowed values or a suggested fix.
    pub fn new(place: Place, what: impl Into<String>) -> Mistake {
        Mistake { place, what: cut_lines(&what.into()), allowed: None, mend: None }
    }

    /// A range that does not have exactly two elements.
    pub fn range_length(place: Place, key: &str, length: usize) -> Mistake {
        Mistake::new(place, format!("the range `{key}` needs 2 elements, but has {length}"))
    }

    /// A range whose bounds are reversed.
    pub fn range_order(place: Place, key: &str) -> Mistake {
        Mistake::new(place, format!("the minimum of `{key}` is greater than its maximum")).help("swap the two values")
    }

    /// Adds a description of the allowed values.
    pub fn allowed(mut self, allowed: impl Into<String>) -> Mistake {
        self.allowed = Some(allowed.into());
        self
    }

    /// Adds a suggested fix.
    pub fn help(mut self, help: impl Into<String>) -> Mistake {
        self.mend = Some(help.into());
        self
    }
}

/// All errors in a file, sorted by position. Each is displayed like this:
///
/// ```text
/// my.yaml:9:17: `write_level: three` needs 3 replicas, but `cluster.replication` is 2
///   |
/// 9 |     write_level: three
///   |                  ^
/// allowed: one, two, quorum, all, or a number from 1 to 2
/// help: raise `cluster.replication` to 3, or lower the level
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mistakes {
    /// The file's name, as the user gave it.
    pub file: String,
    /// The errors. There is at least one.
    pub mistakes: Vec<Mistake>,
    lines: Vec<String>,
}

impl Mistakes {
    /// Collects the errors of the file with this name and text.
    pub fn new(file: &str, text: &str, mut mistakes: Vec<Mistake>) -> Mistakes {
        assert!(!mistakes.is_empty(), "a report needs at least one error");
        mistakes.sort_by_key(|mistake| mistake.place);
        Mistakes { file: file.to_owned(), mistakes, lines: text.lines().map(str::to_owned).collect() }
    }
}

impl fmt::Display for Mistakes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, mistake) in self.mistakes.iter().enumerate() {
            if position > 0 {
                // The caller prefixes the first error.
                f.write_str("\nerror: ")?;
            }
            let Place { line, column } = mistake.place;
            write!(f, "{}:{line}:{column}: {}", self.file, mistake.what)?;
            let index = usize::try_from(line - 1).unwrap_or(usize::MAX);
            if let Some(text) = self.lines.get(index) {
                let text = text.trim_end();
                let at = text.char_indices().nth(column as usize - 1).map_or(text.len(), |(at, _)| at);
                let excerpt =
                    Snippet::source(text).line_start(index + 1).annotation(AnnotationKind::Primary.span(at..at));
                let report = [Group::with_level(Level::ERROR).element(excerpt)];
                write!(
                    f,
                    "
{}",
                    Renderer::plain().term_width(SHOWN_MAX).render(&report)
                )?;
            }
            if let Some(allowed) = &mistake.allowed {
                write!(f, "\nallowed: {allowed}")?;
            }
            if let Some(mend) = &mistake.mend {
                write!(f, "\nhelp: {mend}")?;
            }
        }
        Ok(())
    }
}

impl std::error::Error for Mistakes {}
