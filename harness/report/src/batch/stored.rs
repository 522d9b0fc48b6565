//! The form of a campaign's tally in files and in JSON, which lists the goals of assertions under `checkers`.

use std::collections::BTreeMap;

use hearsay_engine::GOAL_PREFIX;
use hearsay_engine::exit::Outcome;
use serde::{Deserialize, Serialize};

use super::causes::Causes;
use super::coverage::CoverageTally;
use super::tally::{CampaignTally, Check};

#[derive(Serialize, Deserialize)]
pub(crate) struct StoredTally {
    pub(crate) campaign: String,
    pub(crate) command: String,
    pub(crate) outcome: Outcome,
    pub(crate) finished: u64,
    pub(crate) by_outcome: BTreeMap<Outcome, u64>,
    pub(crate) real_s: f64,
    pub(crate) checkers: BTreeMap<String, Check>,
    pub(crate) problems: BTreeMap<String, Check>,
    #[serde(default, skip_serializing_if = "CoverageTally::is_empty")]
    pub(crate) coverage: CoverageTally,
    #[serde(default, skip_serializing_if = "Causes::is_empty")]
    pub(crate) causes: Causes,
}

impl From<CampaignTally> for StoredTally {
    fn from(tally: CampaignTally) -> StoredTally {
        let CampaignTally {
            campaign,
            command,
            outcome,
            finished,
            by_outcome,
            real_s,
            mut checkers,
            problems,
            goals,
            coverage,
            causes,
        } = tally;
        for (message, runs) in goals {
            checkers.insert(format!("{GOAL_PREFIX}{message}"), Check { runs, ..Check::default() });
        }
        StoredTally { campaign, command, outcome, finished, by_outcome, real_s, checkers, problems, coverage, causes }
    }
}

impl From<StoredTally> for CampaignTally {
    fn from(stored: StoredTally) -> CampaignTally {
        let StoredTally {
            campaign,
            command,
            outcome,
            finished,
            by_outcome,
            real_s,
            mut checkers,
            problems,
            coverage,
            causes,
        } = stored;
        let mut goals = BTreeMap::new();
        checkers.retain(|name, check| {
            let message = name.strip_prefix(GOAL_PREFIX).filter(|_| check.findings.is_empty());
            goals.extend(message.map(|message| (message.to_owned(), check.runs)));
            message.is_none()
        });
        CampaignTally {
            campaign,
            command,
            outcome,
            finished,
            by_outcome,
            real_s,
            checkers,
            problems,
            goals,
            coverage,
            causes,
        }
    }
}
