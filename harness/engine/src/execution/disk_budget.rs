//! Withholds writes in a standard campaign, so that the nodes' disks last until its end.
//!
//! Large values and small thresholds can make a correct system write many times its data. No measurement before the
//! workload predicts that, and a wait for the cluster can double the length of a run.

use std::time::Duration;

use hearsay_support::NS_PER_MS;

use super::Context;

const INTERVAL: Duration = Duration::from_millis(250);
/// The percentages of the initially free space that the nodes may use at the start and at the end of the workload.
const FIRST_BUDGET: u64 = 30;
const LAST_BUDGET: u64 = 70;
/// The excess over the budget, in the same unit, at which the clients send the fewest writes.
const EXCESS_MAX: u64 = 10;
/// The clients always send some writes, because these show whether the cluster has recovered.
const SENT_PERCENT_MIN: u64 = 2;

/// Decides which writes of all clients are sent.
#[derive(Debug, Default)]
pub(crate) struct WriteRation {
    withheld_percent: u64,
    /// The percentage of a write that is yet to be withheld.
    debt: u64,
    writes: u64,
    withheld: u64,
}

impl WriteRation {
    /// Counts a write that is due, and returns whether its client must skip it.
    pub(super) fn withholds_write(&mut self) -> bool {
        self.writes += 1;
        self.debt += self.withheld_percent;
        if self.debt < 100 {
            return false;
        }
        self.debt -= 100;
        self.withheld += 1;
        true
    }

    /// Returns a note if a write was withheld.
    pub(super) fn note(&self) -> Option<String> {
        let WriteRation { writes, withheld, .. } = *self;
        let help = "to send them all, raise `disk.size`";
        (withheld > 0).then(|| {
            format!("the clients skipped {withheld} of {writes} writes, because the disks were filling up; {help}")
        })
    }
}

/// Adjusts the share of the writes that are sent, for as long as this future runs.
pub(super) async fn ration_writes(Context { plan, environment, .. }: Context<'_>) {
    let Some(pace) = environment.pace() else { return };
    if plan.varied.is_empty() || plan.is_scenario() {
        return;
    }

    // Many systems allocate their first files in advance.
    let initial = environment.disk_percent().min(99);
    loop {
        environment.primitives().sleep(INTERVAL).await;
        let used = environment.disk_percent().saturating_sub(initial) * 100 / (100 - initial);
        let end = plan.phases.load_ms() * NS_PER_MS + pace.extension();
        let budget = FIRST_BUDGET + (LAST_BUDGET - FIRST_BUDGET) * environment.now().min(end) / end.max(1);
        let excess = used.saturating_sub(budget).min(EXCESS_MAX);
        pace.state().ration.withheld_percent = (100 - SENT_PERCENT_MIN) * excess / EXCESS_MAX;
    }
}
