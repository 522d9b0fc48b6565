//! Checks a history against every isolation level and collects all anomalies.
//!
//! Each level is first checked separately ([`crate::transactions::isolation::exemptions`],
//! [`crate::transactions::isolation::check`]). Implications between levels then resolve unknown
//! verdicts where possible.

use std::collections::BTreeMap;

use super::finding::{Finding, LevelVerdict};
use super::isolation::check::LevelChecker;
use super::isolation::exemptions::check_with_exemptions;
use super::level::Level;
use crate::verdict::Judgement;
use crate::verdict::anomaly::Anomaly;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::{Inconclusive, Reason};
use hearsay_history::transactions::TransactionHistory;

/// The verdicts of all isolation levels for a history, and its anomalies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Analysis {
    /// One finding for each kind of anomaly in the history.
    pub findings: Vec<Finding>,
    /// The verdict of each level, in the order of [`Level::ALL`].
    pub levels: Vec<LevelVerdict>,
}

impl Analysis {
    /// Returns the verdict of a level.
    pub fn level(&self, level: Level) -> &LevelVerdict {
        let at = Level::ALL.iter().position(|other| *other == level).expect("every level has a result");
        &self.levels[at]
    }

    /// Returns the levels that hold and that no other satisfied level implies.
    pub fn strongest(&self) -> Vec<Level> {
        let holds = |level: Level| self.level(level).judgement == Judgement::Holds;
        let implied: Vec<Level> =
            Level::ALL.into_iter().filter(|level| holds(*level)).flat_map(|level| level.implies()).copied().collect();
        Level::ALL.into_iter().filter(|level| holds(*level) && !implied.contains(level)).collect()
    }

    /// Returns the violated levels that imply no other violated level.
    pub fn weakest_broken(&self) -> Vec<Level> {
        let violated = |level: Level| self.level(level).judgement == Judgement::Violated;
        Level::ALL
            .into_iter()
            .filter(|level| violated(*level) && !level.implies().iter().any(|below| violated(*below)))
            .collect()
    }
}

/// Checks every isolation level and searches for every kind of anomaly.
pub fn analyse(history: &TransactionHistory, options: &CheckOptions) -> Analysis {
    let level_checker = LevelChecker::new(history, &options.transactions);
    let mut levels: Vec<LevelVerdict> =
        Level::ALL.into_iter().map(|level| check_with_exemptions(&level_checker, level, options).verdict).collect();
    if let Some(skipped) = &history.skipped {
        let unknown = |verdict: LevelVerdict| verdict.inconclusive(Inconclusive::new(Reason::Ambiguous, skipped));
        return Analysis { findings: Vec::new(), levels: levels.into_iter().map(unknown).collect() };
    }
    propagate_implications(&mut levels, !options.transactions.allow.is_empty());
    let mut findings: BTreeMap<Anomaly, Finding> = level_checker.findings.clone();
    level_checker.named_cycles(&mut findings, options);
    for broken_by in levels.iter().filter_map(|verdict| verdict.broken_by.as_ref()) {
        let existing = findings.entry(broken_by.anomaly).or_insert_with(|| broken_by.clone());
        if broken_by.transactions.len() < existing.transactions.len() {
            existing.clone_from(broken_by);
        }
    }
    Analysis { findings: findings.into_values().collect(), levels }
}

/// Resolves unknown verdicts through the implications between levels. If anomalies are allowed,
/// only violations propagate: a weaker level may report an allowed anomaly under another name.
fn propagate_implications(levels: &mut [LevelVerdict], is_something_allowed: bool) {
    let index_of =
        |level: Level| Level::ALL.iter().position(|other| *other == level).expect("every level has a result");
    // Weaker levels come first, so one pass in each direction is enough.
    for at in 0..levels.len() {
        let level = levels[at].level;
        let below = level.implies().iter().find(|below| levels[index_of(**below)].judgement == Judgement::Violated);
        if levels[at].judgement == Judgement::Unknown
            && let Some(below) = below
        {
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
                let below = &mut levels[index_of(*below)];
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
