//! The results of an isolation check: the anomalies found and the verdict for each level.

use super::level::Level;
use crate::history::event::OpIndex;
use crate::history::transactions::TransactionId;
use crate::verdict::Judgement;
use crate::verdict::anomaly::Anomaly;
use crate::verdict::reason::{Inconclusive, Reason};

/// Why one transaction of a cycle must come before another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FindingEdge {
    /// What must come first.
    pub from: TransactionId,
    /// What must come after it.
    pub to: TransactionId,
    /// The kind: `ww`, `wr`, `rw`, `process` or `realtime`.
    pub label: &'static str,
    /// Why, as a part of a sentence.
    pub reason: String,
}

/// An anomaly that was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// Which.
    pub anomaly: Anomaly,
    /// How often it was found; for cycles 1: one is looked for.
    pub count: u64,
    /// The transactions of the one that is told, those of a cycle in its order.
    pub transactions: Vec<TransactionId>,
    /// Their indices in the recording.
    pub operations: Vec<OpIndex>,
    /// For cycles: from each transaction to the next, the last to the first.
    pub edges: Vec<FindingEdge>,
    /// The transactions, why each must come before the next, and the contradiction.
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

/// What is known of a level.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LevelVerdict {
    /// Which.
    pub level: Level,
    /// Whether it holds.
    pub judgement: Judgement,
    /// Why, in one sentence.
    pub reason: String,
    /// Why it is unknown, if it is.
    pub unknown: Option<Reason>,
    /// What breaks it; `None` also where a lower level is broken.
    pub broken_by: Option<Finding>,
}

impl LevelVerdict {
    /// Ends it as unknown.
    pub(crate) fn inconclusive(self, why: Inconclusive) -> LevelVerdict {
        let Inconclusive { reason, message: sentence } = why;
        LevelVerdict { judgement: Judgement::Unknown, reason: sentence, unknown: Some(reason), broken_by: None, ..self }
    }

    /// Ends it as what follows from another level.
    pub(super) fn follows(&mut self, judgement: Judgement, reason: String) {
        (self.judgement, self.reason, self.unknown) = (judgement, reason, None);
    }
}

impl Finding {
    /// The anomaly and the sentence that matters most.
    pub(crate) fn reason(&self) -> String {
        format!("{}: {}", self.anomaly, self.sentences.last().map_or("", String::as_str))
    }
}
