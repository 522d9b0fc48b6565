//! The results of an isolation check: the anomalies found and the verdict for each level.

use super::level::Level;
use crate::verdict::Judgement;
use crate::verdict::anomaly::Anomaly;
use crate::verdict::reason::{Inconclusive, Reason};
use hearsay_history::event::OpIndex;
use hearsay_history::transactions::TransactionId;
use hearsay_history::util::text::capitalized;

/// An edge of a dependency cycle: the reason why one transaction must precede another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FindingEdge {
    /// The transaction that must come first.
    pub from: TransactionId,
    /// The transaction that must come second.
    pub to: TransactionId,
    /// The kind: `ww`, `wr`, `rw`, `process` or `realtime`.
    pub label: &'static str,
    /// The reason, as a clause of a sentence.
    pub reason: String,
}

/// Returns the sentence that explains an edge of a cycle.
pub(crate) fn edge_sentence(from: &str, to: &str, reason: &str, is_last: bool) -> String {
    if is_last {
        format!("But {from} must come before {to}, because {reason}: a contradiction.")
    } else {
        capitalized(&format!("{from} must come before {to}, because {reason}."))
    }
}

/// An anomaly that was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The kind of anomaly.
    pub anomaly: Anomaly,
    /// The number of occurrences. For a cycle this is 1, because the search stops at one cycle.
    pub count: u64,
    /// The transactions of the reported occurrence, in cycle order if it is a cycle.
    pub transactions: Vec<TransactionId>,
    /// The indices of those transactions in the recording.
    pub operations: Vec<OpIndex>,
    /// For a cycle, the edge from each transaction to the next, and from the last to the first.
    pub edges: Vec<FindingEdge>,
    /// The explanation: the transactions, the reason for each edge, and the contradiction.
    pub sentences: Vec<String>,
}

impl Finding {
    pub(crate) fn new(anomaly: Anomaly) -> Finding {
        Finding {
            anomaly,
            count: 1,
            transactions: Vec::new(),
            operations: Vec::new(),
            edges: Vec::new(),
            sentences: Vec::new(),
        }
    }
}

/// The verdict for one isolation level.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LevelVerdict {
    /// The level that was checked.
    pub level: Level,
    /// Whether the level holds.
    pub judgement: Judgement,
    /// The reason for the verdict, in one sentence.
    pub reason: String,
    /// The reason code if the verdict is unknown.
    pub unknown: Option<Reason>,
    /// The anomaly that violates the level. This is `None` if the violation only follows from a
    /// weaker level.
    pub broken_by: Option<Finding>,
}

impl LevelVerdict {
    /// Changes the verdict to unknown.
    pub(crate) fn inconclusive(self, why: Inconclusive) -> LevelVerdict {
        let Inconclusive { reason, message: sentence } = why;
        LevelVerdict { judgement: Judgement::Unknown, reason: sentence, unknown: Some(reason), broken_by: None, ..self }
    }

    /// Sets a verdict that another level implies.
    pub(super) fn follows(&mut self, judgement: Judgement, reason: String) {
        self.judgement = judgement;
        self.reason = reason;
        self.unknown = None;
    }
}

impl Finding {
    /// Returns the name of the anomaly and the final sentence of its explanation.
    pub(crate) fn reason(&self) -> String {
        format!("{}: {}", self.anomaly, self.sentences.last().map_or("", String::as_str))
    }
}
