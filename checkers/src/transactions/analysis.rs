//! All that is known of a history: every level, and every anomaly that was found.
//!
//! Each level is judged by itself ([`super::allowance`], [`super::study`]); then what is unknown may follow from other levels.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::allow::Allowed;
use super::allowance::judge;
use super::history::{TransactionHistory, TransactionId};
use super::level::{Anomaly, Level};
use super::study::Study;
use crate::reason::{NotKnown, Reason};
use crate::{CheckOptions, Judgement, OpIndex};

/// What a caller may choose.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TransactionOptions {
    /// Steps that the search for an order of the transactions may take, where one is needed (registers at consistent view
    /// and above): about a million a second.
    pub search_steps_max: u64,
    /// Anomalies that the database has on purpose: no level forbids them then.
    pub allow: Allowed,
    /// Whether commit numbers of the history ([`crate::record::Record::version`]) are used and checked.
    pub versions: bool,
}

impl Default for TransactionOptions {
    fn default() -> TransactionOptions {
        TransactionOptions { search_steps_max: 2_000_000, allow: Allowed::default(), versions: true }
    }
}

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
    pub(crate) fn not_known(self, why: NotKnown) -> LevelVerdict {
        let NotKnown { reason, sentence } = why;
        LevelVerdict { judgement: Judgement::Unknown, reason: sentence, unknown: Some(reason), broken_by: None, ..self }
    }

    /// Ends it as what follows from another level.
    fn follows(&mut self, judgement: Judgement, reason: String) {
        (self.judgement, self.reason, self.unknown) = (judgement, reason, None);
    }
}

/// All that is known of a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Analysis {
    /// Every anomaly that was found, once.
    pub findings: Vec<Finding>,
    /// Every level, in the order of [`Level::ALL`].
    pub levels: Vec<LevelVerdict>,
}

impl Analysis {
    /// The level's verdict.
    pub fn level(&self, level: Level) -> &LevelVerdict {
        let at = Level::ALL.iter().position(|known| *known == level).expect("all levels are there");
        &self.levels[at]
    }

    /// Levels that hold and are implied by no other one that does.
    pub fn strongest(&self) -> Vec<Level> {
        let holds = |level: Level| self.level(level).judgement == Judgement::Holds;
        let implied: Vec<Level> =
            Level::ALL.into_iter().filter(|level| holds(*level)).flat_map(|level| level.implies()).copied().collect();
        Level::ALL.into_iter().filter(|level| holds(*level) && !implied.contains(level)).collect()
    }

    /// Levels that are violated although all that they imply is not.
    pub fn weakest_broken(&self) -> Vec<Level> {
        let violated = |level: Level| self.level(level).judgement == Judgement::Violated;
        Level::ALL
            .into_iter()
            .filter(|level| violated(*level) && !level.implies().iter().any(|below| violated(*below)))
            .collect()
    }
}

/// Judges every level and looks for every anomaly.
pub fn analyse(history: &TransactionHistory, options: &CheckOptions) -> Analysis {
    let study = Study::new(history, &options.transactions);
    let mut levels: Vec<LevelVerdict> =
        Level::ALL.into_iter().map(|level| judge(&study, level, options).verdict).collect();
    if let Some(skipped) = &history.skipped {
        let unknown = |verdict: LevelVerdict| verdict.not_known(NotKnown::new(Reason::Ambiguous, skipped));
        return Analysis { findings: Vec::new(), levels: levels.into_iter().map(unknown).collect() };
    }
    spread(&mut levels, !options.transactions.allow.is_empty());
    let mut findings: BTreeMap<Anomaly, Finding> = study.findings.clone();
    study.named_cycles(&mut findings, options);
    for broken_by in levels.iter().filter_map(|verdict| verdict.broken_by.as_ref()) {
        let known = findings.entry(broken_by.anomaly).or_insert_with(|| broken_by.clone());
        if broken_by.transactions.len() < known.transactions.len() {
            known.clone_from(broken_by);
        }
    }
    Analysis { findings: findings.into_values().collect(), levels }
}

/// What is unknown may follow from other levels. Where anomalies are allowed a level may hold without what it implies: what is
/// allowed has another name there.
fn spread(levels: &mut [LevelVerdict], is_something_allowed: bool) {
    let place = |level: Level| Level::ALL.iter().position(|known| *known == level).expect("all levels are there");
    // Weaker levels stand first, so one pass in each direction is enough.
    for at in 0..levels.len() {
        let level = levels[at].level;
        let below = level.implies().iter().find(|below| levels[place(**below)].judgement == Judgement::Violated);
        if let (Judgement::Unknown, Some(below)) = (levels[at].judgement, below) {
            levels[at].follows(Judgement::Violated, format!("This level implies {}, which is violated.", below.name()));
        }
    }
    if is_something_allowed {
        return;
    }
    for at in (0..levels.len()).rev() {
        if levels[at].judgement == Judgement::Holds {
            let level = levels[at].level;
            for below in level.implies() {
                let below = &mut levels[place(*below)];
                assert!(
                    below.judgement != Judgement::Violated,
                    "{} holds without {}",
                    level.name(),
                    below.level.name()
                );
                if below.judgement == Judgement::Unknown {
                    below.follows(Judgement::Holds, format!("{} holds and implies this level.", level.name()));
                }
            }
        }
    }
}

impl Finding {
    /// The anomaly and the sentence that matters most.
    pub(crate) fn reason(&self) -> String {
        format!("{}: {}", self.anomaly, self.sentences.last().map_or("", String::as_str))
    }
}
