//! Converts the results files of version 1, which list the goals of assertions among the checkers.

use hearsay_engine::GOAL_PREFIX;
use hearsay_report::BatchTally;

pub(super) fn upgrade(version: u32, batch: &mut BatchTally) {
    if version > 1 {
        return;
    }
    for tally in &mut batch.campaigns {
        let goals =
            tally.checkers.extract_if(.., |name, check| name.starts_with(GOAL_PREFIX) && check.findings.is_empty());
        tally.goals.extend(goals.map(|(name, check)| (name[GOAL_PREFIX.len()..].to_owned(), check.runs)));
    }
}

#[cfg(test)]
mod tests {
    use hearsay_report::CampaignTally;
    use hearsay_report::batch::Check;

    use super::*;

    #[test]
    fn goals_leave_the_checkers() {
        let mut tally = CampaignTally::new("shop", "hearsay run shop");
        for name in ["assertions", "reached: a retry"] {
            tally.checkers.insert(name.to_owned(), Check { runs: 3, ..Check::default() });
        }
        let mut batch = BatchTally { campaigns: vec![tally], ..BatchTally::default() };
        upgrade(1, &mut batch);
        assert_eq!(Vec::from_iter(batch.campaigns[0].checkers.keys()), ["assertions"]);
        assert_eq!(batch.campaigns[0].goals, [("a retry".to_owned(), 3)].into());
    }
}
