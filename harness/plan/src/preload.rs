//! The data with which a run starts. Its keys and values follow from the seed, so a plan stores only their number.

use std::collections::BTreeMap;

use hearsay_workloads::{Expectation, WorkloadSpec};
use serde::{Deserialize, Serialize};

/// The name of the campaign key and of the model that checks the preloaded keys.
pub const PRELOAD: &str = "preload";

pub(crate) const KEYS_MAX: u64 = 10_000_000;
pub(crate) const VALUE_BYTES_MAX: u64 = 32_768;
pub(crate) const CHANGES_MAX: u64 = 100_000;
pub(crate) const CLIENTS_MAX: u64 = 1_024;
/// The limit on one copy of all values. The nodes and their disks hold several copies in memory.
const BYTES_MAX: u64 = 2 << 30;

/// The models under which a subject may not lose any acknowledged write.
const STRONG_MODELS: [&str; 4] = ["linearizable", "regular", "strict-serializable", "strong-snapshot-isolation"];

/// The settings of a preload. `None` selects a default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Preload {
    /// The number of keys.
    pub keys: u32,
    /// The minimum size of a value.
    pub value_bytes: u32,
    /// The number of keys to overwrite or delete during the workload.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub changes: Option<u32>,
    /// The number of unchanged keys that the final check of a subject reads.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sample: Option<u32>,
    /// The number of requests in flight.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clients: Option<u32>,
    /// The time after which a standard campaign writes no more keys. Such a preload may stay empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub within_ms: Option<u64>,
}

impl Preload {
    /// A key that sorts directly after all preloaded keys.
    pub const END: &str = "hearsay-:";

    /// Returns the key with an index. The keys sort in the order of their indexes.
    pub fn key(index: u32) -> String {
        format!("hearsay-{index:07}")
    }

    /// Returns the index of a preloaded key, or `None` for any other key.
    pub fn index_of(key: &[u8]) -> Option<u32> {
        let digits = key.strip_prefix(b"hearsay-").filter(|digits| digits.len() == 7)?;
        digits.iter().try_fold(0, |index, digit| Some(10 * index + char::from(*digit).to_digit(10)?))
    }

    /// Returns whether a preloaded key can begin with this text.
    pub(crate) fn has_prefix(prefix: &str) -> bool {
        let zeros = Preload::key(0);
        zeros.get(prefix.len()..).is_some_and(|rest| Preload::index_of([prefix, rest].concat().as_bytes()).is_some())
    }

    /// Returns whether a subject's preloaded keys are collections or transactional keys, as in its workload.
    /// They are registers otherwise.
    pub fn follows(workload: &WorkloadSpec) -> bool {
        matches!(workload.name(), "set" | "list-append" | "rw-register")
    }

    /// Returns whether the expectations forbid the loss of any acknowledged write.
    pub fn is_strict(expect: &BTreeMap<String, Expectation>) -> bool {
        STRONG_MODELS.iter().any(|model| expect.get(*model) == Some(&Expectation::Holds))
    }

    /// Returns the number of keys to change in `load_ms`. By default, they add 5% to the workload.
    pub fn change_count(&self, workload: &WorkloadSpec, load_ms: u64) -> u32 {
        let share = (load_ms * u64::from(workload.rate_per_s()) / 20_000).clamp(10, 1_000) as u32;
        self.changes.unwrap_or(share.min(self.keys / 4)).min(self.keys)
    }

    /// Returns the reason why a system cannot have this preload, and the fix.
    pub(crate) fn problem(
        &self,
        subject: Option<&crate::Subject>,
        workload: &WorkloadSpec,
    ) -> Option<(&'static str, &'static str)> {
        let is_in_range = u64::from(self.keys) <= KEYS_MAX
            && u64::from(self.value_bytes) <= VALUE_BYTES_MAX
            && self.changes.is_none_or(|changes| u64::from(changes) <= CHANGES_MAX)
            && self.sample != Some(0)
            && self.clients.is_none_or(|clients| (1..=CLIENTS_MAX).contains(&clients.into()));
        Some(match subject {
            _ if self.keys == 0 => return None,
            _ if !is_in_range => ("a setting of `preload` is out of range", "see docs/reference/campaign-keys.md"),
            _ if u64::from(self.keys) * u64::from(self.value_bytes) > BYTES_MAX => {
                ("the preloaded values exceed the limit of 2 GiB", "lower `keys` or `value_bytes`")
            }
            _ if self.changes > Some(self.keys) => ("`changes` exceeds the number of keys", "lower `changes`"),
            None if self.sample.is_some() => {
                ("`sample` has no effect on Hearsay's own nodes, which are scanned in full", "remove `sample`")
            }
            Some(subject) if subject.maelstrom().is_some() => {
                ("`preload` is not available for Maelstrom nodes", "remove `preload`")
            }
            Some(subject) if !subject.client.exists() => {
                ("`preload` needs a client", "add `client` to the subject, or load the data in its `setup`")
            }
            Some(_) if Preload::follows(workload) && self.changes > Some(0) => {
                ("`changes` needs keys that are registers", "remove `changes`, or use the `register` workload")
            }
            _ => return None,
        })
    }
}
