//! Fits the workload of a standard campaign to the speed of its subject.
//!
//! Clients that cannot keep up skip operations, but their keys still retire as planned. A run would then
//! use many keys and test none of them well. The planned faults and phases do not change.

use hearsay_faults::reading::show_ms;
use hearsay_workloads::{Setting, WorkloadSpec};

use crate::make::{generate_operations, route_operations};
use crate::{Plan, Speed, separates_nodes};

/// The rates to choose from. The steps are wide, so that most runs of a seed get the same plan.
const RATES_PER_S: [u32; 13] = [250, 150, 100, 70, 50, 35, 25, 20, 14, 10, 7, 5, 3];
/// The percentage of the measured rate that the workload may use. The rest is for polls and repairs.
const USABLE_PERCENT: u64 = 70;
/// The factor by which a slow subject may get more clients.
const CLIENTS_FACTOR: u32 = 4;
/// A workload with more clients gets no further ones.
const FEW_CLIENTS_MAX: u32 = 16;
/// The shortest `client_timeout`, in multiples of the latency.
const TIMEOUT_LATENCIES: u64 = 5;
/// The shortest partition, in multiples of the latency. A client must write, read and fail over in it.
const PARTITION_LATENCIES: u64 = 10;
/// No partition is lengthened beyond the lowest limit of a wait.
const PARTITION_MS_MAX: u64 = 30_000;
/// A workload keeps at least this many of its cold keys.
const COLD_KEYS_MIN: u64 = 50;

impl Plan {
    /// Returns whether the workload has a rate that could overload a subject, and reads to measure it with.
    pub fn has_adjustable_load(&self) -> bool {
        let is_command = matches!(self.workload, WorkloadSpec::Command(_));
        self.workload.has_reads() && !self.workload.kind().is_fully_replicated() && !is_command
    }

    fn usable_rate_per_s(&self, speed: Speed, clients: u32) -> u64 {
        u64::from(clients) * 10 * USABLE_PERCENT / speed.mean_ms(self.workload.load().mix).max(1)
    }

    fn is_sustained(&self, speed: Speed) -> bool {
        self.usable_rate_per_s(speed, self.workload.clients()) >= u64::from(self.workload.rate_per_s())
    }

    /// Returns a number of clients to try if the planned clients cannot reach their rate. A lower rate
    /// would miss brief anomalies.
    pub fn more_clients(&self, speed: Speed) -> Option<u32> {
        let may_change =
            !self.calibration.unwrap_or_default().keeps_clients && self.workload.clients() <= FEW_CLIENTS_MAX;
        (may_change && !self.is_sustained(speed)).then(|| CLIENTS_FACTOR * self.workload.clients())
    }

    /// Returns whether the clients of `after` complete at least twice as many operations of the planned mix
    /// as the clients of `before`. Reads alone do not show that, so the writes must have been measured.
    pub fn doubles_throughput(&self, before: Speed, after: Speed) -> bool {
        let mix = self.workload.load().mix;
        let clients = |speed: Speed| u64::from(speed.clients.unwrap_or(self.workload.clients()));
        after.write_ms.is_some() && clients(after) * before.mean_ms(mix) >= 2 * clients(before) * after.mean_ms(mix)
    }

    /// Returns the plan with a workload that a subject of this speed sustains, or `None` if it sustains this one.
    pub fn fitted(&self, speed: Speed) -> Option<Plan> {
        if self.is_sustained(speed) {
            return None;
        }
        let planned = self.workload.load();
        let clients = speed.clients.unwrap_or(planned.clients);
        let usable_per_s = self.usable_rate_per_s(speed, clients).min(planned.rate_per_s.into());

        let mut plan = self.clone();
        let request = plan.calibration.take().unwrap_or_default();
        let load = plan.workload.load_mut();
        load.clients = clients;
        load.rate_per_s = RATES_PER_S.into_iter().find(|rate| u64::from(*rate) <= usable_per_s).unwrap_or(2);
        if !request.keeps_timeout {
            let needed_ms = (TIMEOUT_LATENCIES * speed.slowest_ms()).next_multiple_of(1_000);
            load.client_timeout_ms = load.client_timeout_ms.max(needed_ms);
        }
        if let Some(count) = load.settings.get(Setting::ColdKeys)
            && !request.keeps_cold_keys
        {
            let share = count * u64::from(load.rate_per_s) / u64::from(planned.rate_per_s);
            load.settings.set(Setting::ColdKeys, share.max(COLD_KEYS_MIN).min(count));
        }
        plan.operations = generate_operations(&plan, &plan.workload, plan.phases.load_ms());
        route_operations(&mut plan);
        let needed_ms = (PARTITION_LATENCIES * speed.slowest_ms()).min(PARTITION_MS_MAX);
        let has_brief_partition = plan.faults.iter().any(|it| separates_nodes(&it.fault) && it.duration_ms < needed_ms);
        let partition_min_ms = (has_brief_partition && !request.keeps_partitions).then_some(needed_ms);
        plan.speed = Some(Speed { partition_min_ms, ..speed });
        plan.validate().is_empty().then_some(plan)
    }

    /// Describes the measurement and the chosen values, if the plan was fitted.
    pub fn describe_fit(&self) -> Option<String> {
        let load = self.workload.load();
        let cold_keys = load.settings.get(Setting::ColdKeys).map(|count| format!(", `cold_keys: {count}`"));
        let partitions =
            self.speed?.partition_min_ms.map(|ms| format!("; partitions were lengthened to {}", show_ms(ms)));
        let write = self.speed?.write_ms.map(|ms| format!(" and a write {ms} ms")).unwrap_or_default();
        Some(format!(
            "a read took {} ms{write}, so the workload was fitted to `rate: {}`, with `clients: {}`, `client_timeout: {}`{}{}",
            self.speed?.read_ms,
            load.rate_per_s,
            load.clients,
            show_ms(load.client_timeout_ms),
            cold_keys.unwrap_or_default(),
            partitions.unwrap_or_default()
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::load;

    use crate::{Calibration, make_plan};

    fn fitted(campaign: &str, read_ms: u64) -> Option<Plan> {
        make_plan(&load(campaign).unwrap(), 1).fitted(Speed { startup_ms: 900, read_ms, ..Speed::default() })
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
    fn more_clients_keep_the_rate_of_a_slow_subject_high() {
        let mut plan = make_plan(&load("couchdb:set").unwrap(), 1);
        let speed = Speed { read_ms: 205, ..Speed::default() };
        let fitted = plan.fitted(Speed { clients: plan.more_clients(speed), ..speed }).unwrap();
        assert_eq!((fitted.workload.clients(), fitted.workload.rate_per_s()), (24, 70));

        assert_eq!(plan.more_clients(Speed { read_ms: 10, ..speed }), None);
        plan.calibration = Calibration::of("couchdb:set", &["clients=6".parse().unwrap()]);
        assert_eq!(plan.more_clients(speed), None);
    }

    #[test]
    fn more_clients_must_double_the_throughput() {
        let plan = make_plan(&load("couchdb:set").unwrap(), 1);
        let before = Speed { read_ms: 200, write_ms: Some(200), ..Speed::default() };
        let helps = |read_ms, write_ms| {
            plan.doubles_throughput(before, Speed { read_ms, write_ms, clients: Some(24), ..before })
        };
        assert!(helps(210, Some(390)), "a burst of writes is slower on a busy machine");
        assert!(!helps(800, Some(800)), "the subject serves its clients in turn");
        assert!(!helps(200, None));
    }

    #[test]
    fn slow_writes_lower_the_rate_and_raise_the_timeout() {
        let speed = Speed { startup_ms: 900, read_ms: 1, write_ms: Some(2_500), ..Speed::default() };
        let plan = make_plan(&load("couchdb:set").unwrap(), 1).fitted(speed).unwrap();
        assert!(plan.workload.rate_per_s() <= 5, "{:?}", plan.describe_fit());
        assert_eq!(plan.workload.client_timeout_ms(), 13_000);
        assert_eq!(plan.speed.unwrap().partition_min_ms, Some(25_000));
    }

    #[test]
    fn the_values_of_the_user_are_never_fitted() {
        let needs = |campaign, setting: &str| Calibration::of(campaign, &[setting.parse().unwrap()]).is_some();
        for setting in ["nodes=5", "phases={faults: 9s}", "workload=set", "workload.mix={read: 1}"] {
            assert!(needs("etcd", setting), "{setting}");
        }
        for setting in ["rate=100", "workload.register.rate=9", "workload={set: {}}", "register={keys: 1}"] {
            assert!(!needs("etcd", setting), "{setting}");
        }
        assert!(needs("etcd:set", "nodes=5") && !needs("etcd-members", "nodes=5") && !needs("quickstart", "nodes=5"));

        let mut plan = make_plan(&load("couchdb:set").unwrap(), 1);
        plan.calibration =
            Calibration::of("couchdb:set", &["client_timeout=2s", "partition.for=3s"].map(|it| it.parse().unwrap()));
        let fitted = plan.fitted(Speed { startup_ms: 900, read_ms: 1_000, ..Speed::default() }).unwrap();
        let note = "a read took 1000 ms, so the workload was fitted to `rate: 3`, with `clients: 6`, \
                    `client_timeout: 2s`, `cold_keys: 50`";
        assert_eq!(fitted.describe_fit().unwrap(), note);
    }
}
