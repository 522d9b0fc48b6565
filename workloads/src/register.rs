//! The register workload: put, get and delete on a few keys.
//!
//! The workload is open-loop: operation times are generated in advance, so a slow cluster does not
//! get fewer requests. Written values increase over the run, so each value identifies its write.
//! With few keys, other clients soon read a written key through other coordinators, which exposes
//! stale replicas.
//!
//! Invariant: each client has separate random streams for times, operation kinds, keys and
//! coordinators. Neither faults nor other clients affect them.

use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};

use crate::cold_keys::add_cold_keys;
use crate::contention::{KeyPool, by_time, form_bursts, slot_of};
use crate::level::Level;
use crate::settings::Setting;
use crate::{Action, GeneratedOperation, OPERATIONS_MAX, Settings, stream};

/// The shortest gap between a client's operations that microseconds represent to within 2%.
const PRECISE_GAP_MIN_US: u64 = 100;

/// Parameters of the register workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RegisterSpec {
    /// Number of registers in use at a time; they are called `k0`, `k1`, ...
    pub keys: u32,
    /// Number of clients. Each does one operation at a time.
    pub clients: u32,
    /// The total number of operations per second, over all clients.
    pub rate_per_s: u32,
    /// The relative frequency of each kind of operation.
    pub mix: Mix,
    /// The consistency level of reads.
    pub read_level: Level,
    /// The consistency level of writes and deletes.
    pub write_level: Level,
    /// The number of clients that always use the same coordinator. The others choose a random one
    /// for each operation.
    pub sticky_clients: u32,
    /// The distribution of keys.
    pub key_choice: KeyChoice,
    /// The interval in milliseconds at which all keys are replaced by fresh ones, or 0 for never.
    /// Only anti-entropy can repair a key that is no longer read.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub key_life_ms: u64,
    /// The hot keys, which receive a fixed share of the operations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hot: Option<Hot>,
    /// The minimum size of a stored value in bytes. Shorter values are padded.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub value_bytes: u64,
    /// The number of a read's replicas that must be primary rather than fallback replicas (Riak's
    /// PR).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_primaries: Option<Level>,
    /// The number of a write's acknowledgments that must come from primary replicas (Riak's PW).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_primaries: Option<Level>,
    /// The percentage of operations that the checker `availability` requires to succeed during
    /// faults.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub success_in_faults_percent: Option<u8>,
    /// The time in milliseconds after which a client records an operation as indeterminate.
    pub client_timeout_ms: u64,
    /// An operation that is overdue by more than this many milliseconds is skipped and counted.
    pub overdue_skip_ms: u64,
    /// The other settings of the workload, such as `bursts` and `txn_length`.
    #[serde(default, skip_serializing_if = "Settings::is_empty")]
    pub settings: Settings,
}

/// Weights of the kinds of operations. At least one is above zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Mix {
    /// Weight of reads.
    pub read: u32,
    /// Weight of writes.
    pub write: u32,
    /// Weight of deletes.
    pub delete: u32,
}

/// The distribution of keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum KeyChoice {
    /// All keys are equally likely.
    Uniform,
    /// The i-th key has weight 1/i, so the first keys are hot.
    Zipf,
}

/// Keys that receive more operations than the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Hot {
    /// The number of hot keys, counted from the first key.
    pub keys: u32,
    /// The percentage of operations that go to a hot key.
    pub share_percent: u32,
}

impl RegisterSpec {
    /// Returns the load of one client that reads one key once per second, without any option.
    pub fn minimal() -> RegisterSpec {
        RegisterSpec {
            keys: 1,
            clients: 1,
            rate_per_s: 1,
            mix: Mix { read: 1, write: 0, delete: 0 },
            read_level: Level::Quorum,
            write_level: Level::Quorum,
            sticky_clients: 0,
            key_choice: KeyChoice::Uniform,
            key_life_ms: 0,
            hot: None,
            value_bytes: 0,
            read_primaries: None,
            write_primaries: None,
            success_in_faults_percent: None,
            client_timeout_ms: 1_000,
            overdue_skip_ms: 1_000,
            settings: Default::default(),
        }
    }

    /// The checkers that always apply to registers.
    pub const CHECKERS: &'static [&'static str] = &[
        "monotonic-reads",
        "monotonic-quorum-reads",
        "read-your-writes",
        "linearizable",
        "convergence",
        "acknowledged-writes",
        "availability",
    ];

    /// Returns further consistency models for registers. They are expensive and few campaigns
    /// guarantee them, so they run only if a campaign has an expectation for them.
    pub fn models() -> impl Iterator<Item = &'static str> {
        let all = hearsay_checkers::REGISTER_MODELS.iter().map(|model| model.name);
        all.filter(|name| !Self::CHECKERS.contains(name))
    }

    /// Generates all operations, sorted by client and then time.
    ///
    /// # Panics
    ///
    /// Panics if `nodes`, `keys`, `clients`, `rate_per_s` or the entire mix is zero, or if there
    /// would be more than [`OPERATIONS_MAX`] operations. The campaign parser rejects such
    /// parameters.
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        assert!(nodes > 0 && self.keys > 0 && self.clients > 0 && self.rate_per_s > 0, "an empty workload: {self:?}");
        assert!(self.sticky_clients <= self.clients, "`sticky_clients` exceeds `clients`: {self:?}");
        assert!(load_ms.saturating_mul(u64::from(self.rate_per_s)) / 1000 <= OPERATIONS_MAX, "too many: {self:?}");
        let keys = self.weighted_keys();
        let first_sticky_node = stream(seed, "register-home", 0).random_range(0..u32::from(nodes));
        let mut operations = Vec::new();
        for client in 0..self.clients {
            let sticky_node = (client < self.sticky_clients).then(|| {
                u16::try_from((first_sticky_node + client) % u32::from(nodes)).expect("the node index fits in a u16")
            });
            self.generate_client(client, sticky_node, nodes, load_ms, seed, &keys, &mut operations);
        }

        form_bursts(self, seed, &mut operations);
        self.retire_keys(&mut operations);
        add_cold_keys(self, &mut operations);
        assign_write_values(&mut operations, self.settings.first_value());
        operations
    }

    /// Replaces each key with a fresh one after `writes_per_key` writes.
    fn retire_keys(&self, operations: &mut [GeneratedOperation]) {
        let Some(1..) = self.settings.get(Setting::WritesPerKey) else { return };
        let mut pool = KeyPool::new(self);
        for operation in by_time(operations) {
            let slot = slot_of(&operation.action, self);
            let is_write = matches!(operation.action, Action::Write { .. });
            if let Action::Read { key } | Action::Write { key, .. } | Action::Delete { key } = &mut operation.action {
                *key = key_name(pool.access(slot, operation.at_ms, is_write));
            }
        }
    }

    #[expect(clippy::too_many_arguments, reason = "one call; a struct for it would only rename them")]
    fn generate_client(
        &self,
        client: u32,
        sticky_node: Option<u16>,
        nodes: u16,
        load_ms: u64,
        seed: u64,
        keys: &Weighted<u32>,
        operations: &mut Vec<GeneratedOperation>,
    ) {
        let index = u64::from(client);
        let mut time_rng = stream(seed, "register-when", index);
        let mut kind_rng = stream(seed, "register-what", index);
        let mut node_rng = stream(seed, "register-where", index);
        let mut key_rng = stream(seed, "register-which", index);

        let Mix { read, write, delete } = self.mix;
        let mix = Weighted::new(
            [(Kind::Read, read), (Kind::Write, write), (Kind::Delete, delete)].map(|(kind, w)| (kind, u64::from(w))),
        );

        let gap_in = |ticks_per_ms: u64| u64::from(self.clients) * 1_000 * ticks_per_ms / u64::from(self.rate_per_s);
        // Rounding a short gap to microseconds would distort the rate, so such gaps use nanoseconds.
        let ticks_per_ms = if gap_in(1_000) < PRECISE_GAP_MIN_US { 1_000_000 } else { 1_000 };
        let gap = gap_in(ticks_per_ms).max(2);
        let end = load_ms * ticks_per_ms;
        let mut at = time_rng.random_range(0..gap);
        // A plan needs an operation, even if the rate is too low for so short a run.
        if operations.is_empty() && client + 1 == self.clients {
            at %= end.max(1);
        }

        while at < end {
            let at_ms = at / ticks_per_ms;
            let drawn_node = node_rng.random_range(0..nodes);
            let generation = at_ms.checked_div(self.key_life_ms).unwrap_or(0);
            let key = key_name(u64::from(keys.draw(&mut key_rng)) + generation * u64::from(self.keys));
            let action = match mix.draw(&mut kind_rng) {
                Kind::Read => Action::Read { key },
                Kind::Write => Action::Write { key, value: 0 },
                Kind::Delete => Action::Delete { key },
            };
            operations.push(GeneratedOperation { at_ms, client, node: sticky_node.unwrap_or(drawn_node), action });
            at += time_rng.random_range(gap / 2..=gap + gap / 2);
        }
    }

    /// Returns the distribution of the keys that are in use at one time.
    pub(crate) fn weighted_keys(&self) -> Weighted<u32> {
        Weighted::new((0..self.keys.max(1)).map(|key| (key, self.key_weight(key))))
    }

    fn key_weight(&self, key: u32) -> u64 {
        if let Some(Hot { keys, share_percent }) = self.hot {
            // Divide each share equally among its keys. Cross-multiplying avoids rounding.
            let hot = u64::from(keys);
            let cold = u64::from(self.keys.saturating_sub(keys)).max(1);
            let share = u64::from(share_percent.min(100));
            return if key < keys { share * cold } else { (100 - share) * hot };
        }
        match self.key_choice {
            KeyChoice::Uniform => 1,
            KeyChoice::Zipf => 1_000_000_000 / (u64::from(key) + 1),
        }
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks so")]
pub(crate) fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// Items for weighted sampling, each with the cumulative weight up to and including it.
pub(crate) struct Weighted<T> {
    cumulative: Vec<(u64, T)>,
    total: u64,
}

impl<T: Copy> Weighted<T> {
    pub(crate) fn new(weights: impl IntoIterator<Item = (T, u64)>) -> Weighted<T> {
        let mut total = 0;
        let cumulative = weights.into_iter().map(|(item, weight)| {
            total += weight;
            (total, item)
        });
        let cumulative = cumulative.collect();
        assert!(total > 0, "nothing to draw from: every weight is zero");
        Weighted { cumulative, total }
    }

    pub(crate) fn draw(&self, random: &mut impl Rng) -> T {
        let at = random.random_range(0..self.total);
        let position = self.cumulative.partition_point(|(until, _)| *until <= at);
        self.cumulative[position].1
    }
}

#[derive(Clone, Copy)]
enum Kind {
    Read,
    Write,
    Delete,
}

pub(crate) fn key_name(key: u64) -> String {
    format!("k{key}")
}

pub(crate) fn key_number(key: &str) -> u64 {
    key.trim_start_matches('k').parse().unwrap_or(0)
}

/// Numbers the written values from 1 in time order, over all clients and keys.
fn assign_write_values(operations: &mut [GeneratedOperation], mut next: u64) {
    for operation in by_time(operations) {
        if let Action::Write { value, .. } = &mut operation.action {
            *value = next;
            next += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;

    fn spec() -> RegisterSpec {
        RegisterSpec {
            keys: 30,
            clients: 10,
            rate_per_s: 500,
            mix: Mix { read: 50, write: 45, delete: 5 },
            sticky_clients: 2,
            client_timeout_ms: 2_000,
            ..RegisterSpec::minimal()
        }
    }

    #[test]
    fn the_listed_checkers_exist() {
        for name in RegisterSpec::CHECKERS.iter().copied().chain(RegisterSpec::models()) {
            assert!(hearsay_checkers::find(name).is_some(), "no checker is called {name}");
        }
    }

    #[test]
    fn equal_seeds_give_equal_operations_and_others_do_not() {
        assert_eq!(spec().generate(5, 4_000, 7), spec().generate(5, 4_000, 7));
        assert_ne!(spec().generate(5, 4_000, 7), spec().generate(5, 4_000, 8));
    }

    #[test]
    fn operations_come_by_client_then_time_and_within_the_load() {
        let operations = spec().generate(5, 4_000, 7);
        assert!(operations.is_sorted_by_key(|operation| (operation.client, operation.at_ms)));
        assert!(operations.iter().all(|operation| operation.at_ms < 4_000 && operation.node < 5));
        let clients: BTreeSet<u32> = operations.iter().map(|operation| operation.client).collect();
        assert_eq!(clients.len(), 10);
    }

    #[test]
    fn the_rate_and_the_mix_are_met() {
        let operations = spec().generate(5, 60_000, 7);
        let share = |kind: fn(&Action) -> bool| {
            operations.iter().filter(|operation| kind(&operation.action)).count() as f64 / operations.len() as f64
        };
        assert!((29_000..31_000).contains(&operations.len()), "{} operations", operations.len());
        assert!((share(|action| matches!(action, Action::Read { .. })) - 0.5).abs() < 0.02);
        assert!((share(|action| matches!(action, Action::Delete { .. })) - 0.05).abs() < 0.01);
    }

    #[test]
    fn very_high_rates_are_met() {
        for (clients, rate_per_s) in [(1, 1_000_000), (3, 900_000), (2, 350_000), (1, 10_100), (1, 9_900)] {
            let count = RegisterSpec { clients, rate_per_s, sticky_clients: 0, ..spec() }.generate(3, 100, 7).len();
            let ratio = count as f64 / f64::from(rate_per_s / 10);
            assert!((0.95..1.05).contains(&ratio), "{count} operations at {rate_per_s}/s");
        }
    }

    #[test]
    fn a_very_low_rate_still_gives_an_operation() {
        for seed in 0..20 {
            assert!(!RegisterSpec { rate_per_s: 1, ..spec() }.generate(3, 5, seed).is_empty(), "seed {seed}");
        }
    }

    #[test]
    fn keys_are_replaced_when_their_lifetime_ends() {
        let operations = RegisterSpec { key_life_ms: 5_000, ..spec() }.generate(5, 20_000, 7);
        for operation in &operations {
            let key = operation.action.key();
            let number: u64 = key[1..].parse().expect("keys are numbered");
            assert_eq!(number / 30, operation.at_ms / 5_000, "{key} is used at {} ms", operation.at_ms);
        }
        let keys: BTreeSet<&str> = operations.iter().map(|operation| operation.action.key()).collect();
        assert_eq!(keys.len(), 120);
    }

    #[test]
    fn hot_keys_get_their_share() {
        let spec = RegisterSpec { hot: Some(Hot { keys: 2, share_percent: 80 }), ..spec() };
        let operations = spec.generate(5, 60_000, 7);
        let hot = operations.iter().filter(|operation| ["k0", "k1"].contains(&operation.action.key())).count();
        let share = hot as f64 / operations.len() as f64;
        assert!((share - 0.8).abs() < 0.02, "{share}");
        let all = RegisterSpec { hot: Some(Hot { keys: 30, share_percent: 80 }), ..spec };
        assert!(!all.generate(5, 1_000, 7).is_empty(), "every key may be hot");
    }

    #[test]
    fn values_are_unique_over_the_run() {
        let operations = spec().generate(5, 20_000, 7);
        let mut seen = BTreeSet::new();
        for operation in &operations {
            if let Action::Write { value, .. } = operation.action {
                assert!(value > 0 && seen.insert(value), "{value} is written twice");
            }
        }
        assert!(seen.len() > 4_000);
    }

    #[test]
    fn sticky_clients_keep_to_a_node_of_their_own_and_the_others_roam() {
        let mut nodes: BTreeMap<u32, BTreeSet<u16>> = BTreeMap::new();
        for operation in spec().generate(5, 10_000, 7) {
            nodes.entry(operation.client).or_default().insert(operation.node);
        }
        for (client, nodes) in &nodes {
            assert_eq!(nodes.len(), if *client < 2 { 1 } else { 5 }, "client {client}: {nodes:?}");
        }
        assert_ne!(nodes[&0], nodes[&1]);
    }

    #[test]
    fn zipf_makes_the_first_key_hot() {
        let zipf = RegisterSpec { key_choice: KeyChoice::Zipf, ..spec() };
        let share = |spec: &RegisterSpec| {
            let operations = spec.generate(5, 20_000, 7);
            operations.iter().filter(|operation| operation.action.key() == "k0").count() as f64
                / operations.len() as f64
        };
        // The 30th harmonic number is 3.99, so the first key gets 25% of the operations.
        assert!((share(&zipf) - 0.25).abs() < 0.03, "{}", share(&zipf));
        assert!((share(&spec()) - 1.0 / 30.0).abs() < 0.01, "{}", share(&spec()));
    }

    #[test]
    fn a_longer_load_or_another_mix_keeps_the_times_and_places() {
        let short = spec().generate(5, 4_000, 7);
        let reads = RegisterSpec { mix: Mix { read: 1, write: 0, delete: 0 }, ..spec() }.generate(5, 8_000, 7);
        let places = |operations: &[GeneratedOperation]| -> Vec<(u64, u32, u16, String)> {
            let short = operations.iter().filter(|operation| operation.at_ms < 4_000);
            short.map(|o| (o.at_ms, o.client, o.node, o.action.key().to_owned())).collect()
        };
        assert_eq!(places(&short), places(&reads));
    }
}
