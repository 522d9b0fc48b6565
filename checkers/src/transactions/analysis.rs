//! All that is known of a history: every level, and every anomaly that was found.
//!
//! Each level is judged by itself ([`crate::transactions::isolation::exemptions`], [`crate::transactions::isolation::check`]); then what is unknown may follow from other levels.

use std::collections::BTreeMap;

use super::finding::{Finding, LevelVerdict};
use super::isolation::check::LevelChecker;
use super::isolation::exemptions::check_with_exemptions;
use super::level::Level;
use crate::history::transactions::TransactionHistory;
use crate::verdict::Judgement;
use crate::verdict::anomaly::Anomaly;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::{Inconclusive, Reason};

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
    let study = LevelChecker::new(history, &options.transactions);
    let mut levels: Vec<LevelVerdict> =
        Level::ALL.into_iter().map(|level| check_with_exemptions(&study, level, options).verdict).collect();
    if let Some(skipped) = &history.skipped {
        let unknown = |verdict: LevelVerdict| verdict.inconclusive(Inconclusive::new(Reason::Ambiguous, skipped));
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
