//! Combines the log patterns of a campaign with those of its subject.

use hearsay_core::NodeId;

use crate::{LogPatterns, Plan, Subject};

impl LogPatterns {
    /// Returns whether a campaign with these patterns forbids any line on any node of `subject`.
    pub(crate) fn forbids_any(&self, subject: Option<&Subject>) -> bool {
        !self.forbidden.is_empty() || subject.is_some_and(Subject::forbids_log_lines)
    }
}

impl Plan {
    /// Returns whether the campaign or the subject forbids any log lines.
    pub fn checks_logs(&self) -> bool {
        self.log_patterns.forbids_any(self.subject.as_ref())
    }

    /// Returns the patterns for a node's log, from the campaign, the subject and the node's role.
    /// They may contain secrets.
    pub fn log_patterns_of(&self, node: NodeId) -> LogPatterns {
        let mut patterns = self.log_patterns.clone();
        if let Some(subject) = self.subject.as_ref().map(|subject| subject.for_node(node)) {
            patterns.forbidden.extend_from_slice(&subject.forbidden_logs);
            patterns.allowed.extend_from_slice(&subject.allowed_logs);
            subject.fill_in_patterns(&mut patterns.forbidden);
            subject.fill_in_patterns(&mut patterns.allowed);
        }
        patterns
    }
}
