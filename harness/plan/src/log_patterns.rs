//! The regular expressions that the lines of the nodes' logs must not match.

use hearsay_faults::reading::{Fields, Reader};
use regex::Regex;
use serde::{Deserialize, Serialize};

use crate::diagnostic::Diagnostic;

/// The name of the checker for forbidden log lines.
pub const FORBIDDEN_LOGS: &str = "forbidden-logs";

/// The maximum length of a list of patterns, which bounds the time spent on each line.
const PATTERNS_MAX: usize = 100;
const PATTERNS_ALLOWED: &str = "a list of regular expressions, such as [panic, FATAL]";

/// The values of the keys `forbidden_logs` and `allowed_logs`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LogPatterns {
    /// A line that matches one of these patterns is a violation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub forbidden: Vec<String>,
    /// A line that matches one of these patterns is never a violation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allowed: Vec<String>,
}

impl LogPatterns {
    /// Returns whether both lists are empty.
    pub fn is_empty(&self) -> bool {
        self.forbidden.is_empty() && self.allowed.is_empty()
    }

    /// Compiles the patterns.
    ///
    /// # Errors
    /// Returns an error if a pattern is invalid.
    pub fn matcher(&self) -> Result<LogMatcher, InvalidLogPattern> {
        let compile_all = |key, patterns: &[String]| -> Result<Vec<Regex>, InvalidLogPattern> {
            patterns
                .iter()
                .map(|pattern| compile(key, pattern).map_err(|error| InvalidLogPattern(error.to_string())))
                .collect()
        };
        Ok(LogMatcher {
            forbidden: compile_all("forbidden_logs", &self.forbidden)?,
            allowed: compile_all("allowed_logs", &self.allowed)?,
        })
    }

    /// Returns a message for each invalid pattern.
    pub(crate) fn problems(&self) -> Vec<Diagnostic> {
        [problems("forbidden_logs", &self.forbidden), problems("allowed_logs", &self.allowed)].concat()
    }

    /// Reads the keys of a campaign.
    pub(crate) fn read(fields: &Fields<'_>, reader: &mut Reader) -> LogPatterns {
        let mut read_list = |key| {
            let Some(node) = fields.get(key) else { return Vec::new() };
            let items = reader.list(node, key, PATTERNS_ALLOWED).unwrap_or_default();
            let read = |item| reader.word(item, key, "a string; put it in quotes", |word| Some(word.to_owned()));
            let patterns: Vec<String> = items.iter().filter_map(read).collect();
            for problem in problems(key, &patterns) {
                reader.note(problem.at(node.place));
            }
            patterns
        };
        LogPatterns { forbidden: read_list("forbidden_logs"), allowed: read_list("allowed_logs") }
    }
}

/// A pattern that cannot be compiled. The message names the pattern and the fix.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidLogPattern(String);

/// Compiled [`LogPatterns`]. Matching takes time in proportion to the length of a line.
#[derive(Clone, Debug)]
pub struct LogMatcher {
    forbidden: Vec<Regex>,
    allowed: Vec<Regex>,
}

impl LogMatcher {
    /// Returns the first forbidden pattern that occurs in `line`, and its byte offset.
    pub fn find_forbidden(&self, line: &str) -> Option<(&str, usize)> {
        self.forbidden.iter().find_map(|pattern| Some((pattern.as_str(), pattern.find(line)?.start())))
    }

    /// Returns whether an allowed pattern occurs in `line`.
    pub fn allows(&self, line: &str) -> bool {
        self.allowed.iter().any(|pattern| pattern.is_match(line))
    }
}

/// Returns a message for each invalid pattern of the list `key`.
pub(crate) fn problems(key: &str, patterns: &[String]) -> Vec<Diagnostic> {
    if patterns.len() > PATTERNS_MAX {
        return vec![Diagnostic::new(
            format!("`{key}` has more than {PATTERNS_MAX} patterns"),
            "combine patterns with `|`",
        )];
    }
    patterns.iter().filter_map(|pattern| compile(key, pattern).err()).collect()
}

fn compile(key: &str, pattern: &str) -> Result<Regex, Diagnostic> {
    let invalid =
        |problem: &str, help: &str| Diagnostic::new(format!("the pattern `{pattern}` in `{key}` {problem}"), help);
    // In double quotes, YAML turns `\b` into a backspace, and the pattern would never match.
    if pattern.contains(['\u{8}', '\n']) {
        let help = "write the pattern on one line in single quotes, where YAML keeps backslashes";
        return Err(invalid("contains a backspace or a line break", help));
    }
    match Regex::new(pattern) {
        Ok(regex) if regex.is_match("") && regex.is_match("\u{fffd}") => {
            Err(invalid("matches every line", "remove empty alternatives, and use `+` instead of `*`"))
        }
        Ok(regex) => Ok(regex),
        Err(error) => {
            let error = error.to_string();
            let reason = error.lines().last().unwrap_or_default().trim_start_matches("error: ");
            let help = "put a backslash before special characters such as `(`; list exceptions in `allowed_logs`";
            Err(invalid(&format!("is not a valid regular expression: {reason}"), help))
        }
    }
}

#[cfg(test)]
mod tests {
    use hearsay_workloads::Expectation;

    use hearsay_core::NodeId;

    use super::*;
    use crate::campaign::parse;
    use crate::{Plan, make_plan, make_swarm_plan};

    const CAMPAIGN: &str = "campaign: c\ncluster: {nodes: 3}\nworkload: {register: {keys: 1, clients: 1, rate: 5}}\n\
                            phases: {warmup: 1s}\n";

    #[test]
    fn patterns_are_stored_in_the_plan_and_expected_to_hold() {
        let campaign = parse("c.yaml", &format!("{CAMPAIGN}forbidden_logs: [panic, 500]")).unwrap();
        for plan in [make_plan(&campaign, 1), make_swarm_plan(&campaign, 1)] {
            assert_eq!(plan.log_patterns_of(NodeId(2)).forbidden, ["panic", "500"]);
            assert_eq!(plan.expect[FORBIDDEN_LOGS], Expectation::Holds);
            assert!(plan.can_be_simulated().unwrap_err().to_string().contains("forbidden_logs"));
            assert_eq!(Plan::from_yaml("plan.yaml".as_ref(), &plan.to_yaml()).unwrap(), plan);
        }
    }

    #[test]
    fn useless_patterns_are_errors() {
        for (keys, expected) in [
            ("forbidden_logs: ['panic(']", "unclosed group"),
            ("forbidden_logs: ['panic|']", "matches every line"),
            ("forbidden_logs: [\"\\bFATAL\"]", "single quotes"),
            ("forbidden_logs: panic", "a list of regular expressions"),
            ("allowed_logs: [x]", "no log lines are forbidden"),
            ("expect: {forbidden-logs: holds}", "no log lines are forbidden"),
        ] {
            let error = parse("c.yaml", &format!("{CAMPAIGN}{keys}")).unwrap_err().to_string();
            assert!(error.contains(expected), "{keys}: {error}");
        }
    }
}
