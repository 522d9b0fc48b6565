//! Fits the workload of a standard campaign to the speed of its subject.
//!
//! Clients that cannot keep up skip operations, but their keys still retire as planned. A run would then
//! use many keys and test none of them well. The faults and the phases do not change.

use hearsay_faults::reading::Value;
use hearsay_workloads::internal::{Setting, WorkloadSpec};
use serde::{Deserialize, Serialize};

use crate::campaign::load::is_standard;
use crate::campaign::overrides::Override;
use crate::internal::Plan;
use crate::make::{generate_operations, route_operations};

/// The rates to choose from. The steps are wide, so that most runs of a seed get the same plan.
const RATES_PER_S: [u32; 11] = [100, 70, 50, 35, 25, 20, 14, 10, 7, 5, 3];
/// The percentage of the measured rate that the workload may use. Writes are slower than the measured reads.
const USABLE_PERCENT: u64 = 70;
/// The shortest `client_timeout`, in multiples of the latency.
const TIMEOUT_LATENCIES: u64 = 5;
/// A workload keeps at least this many of its cold keys.
const COLD_KEYS_MIN: u64 = 50;

/// The measured speed of a subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Speed {
    /// The time that the cluster needed to start.
    pub startup_ms: u64,
    /// The median latency of a read while all clients were reading.
    pub read_ms: u64,
}

/// Returns whether a run should fit this campaign to its subject. That holds for a standard campaign,
/// unless the user has chosen one of the values that would change.
pub fn needs_calibration(name_or_path: &str, overrides: &[Override]) -> bool {
    let sets_load = |setting: &Override| {
        let path = Vec::from_iter(setting.key().split('.'));
        let is_workload = path[0] == "workload" || hearsay_workloads::DataType::named(path[0]).is_some();
        let is_section = is_workload || matches!(path[0], "register" | "set" | "counter");
        matches!(path[..], [.., "rate" | "client_timeout" | "cold_keys"])
            || (is_section && matches!(&setting.value.value, Value::Map(_)) && path.last() != Some(&"mix"))
    };
    !overrides.iter().any(sets_load) && is_standard(name_or_path)
}

impl Plan {
    /// Returns whether the workload has a rate that could overload a subject, and reads to measure it with.
    pub fn has_adjustable_load(&self) -> bool {
        let is_command = matches!(self.workload, WorkloadSpec::Command(_));
        self.workload.has_reads() && !self.workload.kind().is_fully_replicated() && !is_command
    }

    /// Returns the plan with a workload that a subject of this speed sustains, or `None` if it sustains this one.
    pub fn fitted(&self, speed: Speed) -> Option<Plan> {
        let planned = self.workload.load();
        let usable_per_s = u64::from(planned.clients) * 10 * USABLE_PERCENT / speed.read_ms.max(1);
        if usable_per_s >= u64::from(planned.rate_per_s) {
            return None;
        }

        let mut plan = self.clone();
        let load = plan.workload.load_mut();
        load.rate_per_s = RATES_PER_S.into_iter().find(|rate| u64::from(*rate) <= usable_per_s).unwrap_or(2);
        load.client_timeout_ms =
            load.client_timeout_ms.max((TIMEOUT_LATENCIES * speed.read_ms).next_multiple_of(1_000));
        if let Some(count) = load.settings.get(Setting::ColdKeys) {
            let share = count * u64::from(load.rate_per_s) / u64::from(planned.rate_per_s);
            load.settings.set(Setting::ColdKeys, share.max(COLD_KEYS_MIN).min(count));
        }
        plan.operations = generate_operations(&plan, &plan.workload, plan.phases.load_ms());
        route_operations(&mut plan);
        plan.awaits_calibration = false;
        plan.speed = Some(speed);
        plan.validate().is_empty().then_some(plan)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::internal::load;
    use crate::internal::make_plan;

    fn fitted(campaign: &str, read_ms: u64) -> Option<Plan> {
        make_plan(&load(campaign).unwrap(), 1).fitted(Speed { startup_ms: 900, read_ms })
    }

    #[test]
    fn a_slow_subject_gets_a_lower_rate_and_the_same_faults() {
        let planned = make_plan(&load("couchdb:set").unwrap(), 1);
        assert_eq!(fitted("couchdb:set", 40), None);

        for (read_ms, rate_per_s, timeout_ms) in [(45, 70, 2_000), (205, 20, 2_000), (1_500, 2, 8_000)] {
            let plan = fitted("couchdb:set", read_ms).unwrap();
            assert_eq!((plan.workload.rate_per_s(), plan.workload.client_timeout_ms()), (rate_per_s, timeout_ms));
            assert_eq!((&plan.faults, plan.phases), (&planned.faults, planned.phases));
            assert!(plan.operations.len() < planned.operations.len() * (rate_per_s as usize + 10) / 100);
            assert!(plan.continued(plan.phases.load_ms() + 9_000).operations.len() > plan.operations.len());
            assert!(plan.to_yaml().contains(&format!("read_ms: {read_ms}")));
        }
    }

    #[test]
    fn the_values_of_the_user_are_never_fitted() {
        let needs = |campaign, setting: &str| needs_calibration(campaign, &[setting.parse().unwrap()]);
        for setting in ["nodes=5", "phases={faults: 9s}", "workload=set", "workload.mix={read: 1}"] {
            assert!(needs("etcd", setting), "{setting}");
        }
        for setting in ["rate=100", "workload.register.client_timeout=1s", "workload={set: {}}", "register={keys: 1}"] {
            assert!(!needs("etcd", setting), "{setting}");
        }
        assert!(needs("etcd:set", "nodes=5") && !needs("etcd-members", "nodes=5") && !needs("quickstart", "nodes=5"));
    }
}
