//! The broadcast and cluster-option workloads. Clients publish numbers, and at the end each node
//! reports the numbers that it has.
//!
//! A broadcast is an *add* to the key [`NEWS`], of which each node has its own copy. The final
//! *read* returns that copy. In the option workload, each number normally creates a new option,
//! much like creating a table. Some changes instead *write* one of a few shared options, so that
//! changes to one option propagate concurrently.
//!
//! Timing and coordinators come from a register workload. For a single publisher, use one sticky
//! client.

use hearsay_checkers::GossipBounds;
use rand::RngExt;
use serde::{Deserialize, Serialize};

use crate::register::RegisterSpec;
use crate::{Action, GeneratedOperation, stream};

/// The key to which published numbers are added.
pub const NEWS: &str = "news";
/// The number of shared options.
const SHARED_OPTIONS: u64 = 3;

/// Parameters of both workloads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PublishSpec {
    /// The timing. The mix consists only of writes.
    pub load: RegisterSpec,
    /// The percentage of changes that write a shared option. It is 0 for broadcasts.
    pub shared_percent: u32,
    /// The bounds on the cost of broadcasts, which the checker `gossip-cost` enforces.
    #[serde(default, skip_serializing_if = "GossipBounds::is_none")]
    pub at_most: GossipBounds,
}

impl PublishSpec {
    /// The checkers that apply to these workloads.
    pub const CHECKERS: &'static [&'static str] = &["broadcast", "convergence", "availability"];

    /// Generates all operations, sorted by client and then time.
    ///
    /// # Panics
    /// Panics in the same cases as [`RegisterSpec::generate`].
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        let mut shared = stream(seed, "shared", 0);
        let mut operations = self.load.generate(nodes, load_ms, seed);
        for operation in &mut operations {
            let Action::Write { value, .. } = operation.action else { continue };
            operation.action = match shared.random_range(0..100) < self.shared_percent {
                true => Action::Write { key: format!("shared{}", value % SHARED_OPTIONS), value },
                false => Action::Add { key: NEWS.to_owned(), value },
            };
        }
        operations
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::Mix;
    use crate::level::Level;

    fn spec(shared_percent: u32) -> PublishSpec {
        let load = RegisterSpec {
            clients: 4,
            rate_per_s: 100,
            mix: Mix { read: 0, write: 1, delete: 0 },
            read_level: Level::One,
            write_level: Level::One,
            client_timeout_ms: 2_000,
            ..RegisterSpec::minimal()
        };
        PublishSpec { load, shared_percent, at_most: GossipBounds::default() }
    }

    #[test]
    fn every_number_is_published_once_and_some_changes_share_an_option() {
        let broadcasts = spec(0).generate(5, 10_000, 7);
        let numbers: BTreeSet<u64> = broadcasts
            .iter()
            .map(|operation| match &operation.action {
                Action::Add { key, value } if key == NEWS => *value,
                other => panic!("{other} is not a broadcast"),
            })
            .collect();
        assert_eq!(numbers.len(), broadcasts.len());
        let options = spec(20).generate(5, 10_000, 7);
        let shared: BTreeSet<&str> =
            options.iter().map(|operation| operation.action.key()).filter(|key| *key != NEWS).collect();
        assert_eq!(shared.into_iter().collect::<Vec<_>>(), ["shared0", "shared1", "shared2"]);
        assert_eq!(options, spec(20).generate(5, 10_000, 7));
    }

    #[test]
    fn the_listed_checkers_exist() {
        for name in PublishSpec::CHECKERS {
            assert!(hearsay_checkers::find(name).is_some(), "no checker is called {name}");
        }
    }
}
