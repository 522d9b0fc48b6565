//! The `restore` fault kills one node and restarts it with its disk as it was earlier in the run, as
//! after a restored backup or a reverted virtual machine.
//!
//! The caller backs up the disk earlier, with `Primitives::back_up_disk`. The backup holds what a crash at
//! that moment would have left.
//!
//! The fault took effect if the process died from the signal and its disk
//! differed from the backup. It is healed once a new process is running.
//!
//! Like a wipe, a restore destroys one copy of some data. It therefore overlaps no other node fault.

use hearsay_core::NodeId;
use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};

use crate::kind::{
    AT_LEAST_ONE, EMPTY_QUIET_MS, FOR, FaultContext, Kind, QUIET_WHEN_EMPTIED, TARGET, WEIGHT, draw_nodes, stop_words,
};
use crate::nodes::node_name;
use crate::reading::{DURATION_MAX_MS, Fields, KeyDoc, KeySpec, Reader, Shape, Span};
use crate::{Evidence, HarnessError, HarnessResult, Size, key, key_docs};

/// Kills a node and replaces its disk with a backup. Healing restarts it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Restore {
    /// The node to restore.
    #[serde(with = "node_name")]
    pub node: NodeId,
    /// The time from the backup to the injection, in milliseconds.
    pub age_ms: u64,
}

const PARAMETERS: &[KeySpec] = &[
    key!("age", Shape::Range(&Shape::Duration(1, DURATION_MAX_MS)), default "[1s, 5s]",
        "How long before the fault the backup is made. No backup is older than the start of the workload."),
    TARGET,
    FOR,
    QUIET_WHEN_EMPTIED,
    AT_LEAST_ONE,
    WEIGHT,
];

impl Kind for Restore {
    const NAME: &'static str = "restore";
    const ABOUT: &'static str = "kills one node and restarts it with its disk as it was earlier in the run";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    const TAKES_DOWN: bool = true;
    const IS_DOWN_THROUGHOUT: bool = true;
    /// The ages of the backups.
    type Variant = Span;
    /// Whether the node was killed, and the number of files or entries that it changed.
    type State = (bool, u64);

    fn read(fields: &Fields<'_>, _nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<Span>> {
        Some(vec![fields.span("age", reader)?])
    }

    fn quiet_ms(_variants: &[Span]) -> u64 {
        EMPTY_QUIET_MS
    }

    fn code(_variant: &Span) -> u64 {
        29_000_000
    }

    fn draw(age: &Span, nodes: u16, random: &mut impl Rng) -> Restore {
        let node = draw_nodes(Size::Count(1), nodes, random)[0];
        Restore { node, age_ms: random.random_range(age.min_ms..=age.max_ms) }
    }

    fn empties(&self) -> bool {
        true
    }

    fn problems(&self, _duration_ms: u64) -> Vec<String> {
        Vec::from_iter((self.age_ms == 0).then(|| "has age_ms 0; use at least 1".to_owned()))
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<(bool, u64)> {
        let primitives = context.primitives;
        let node = self.node;
        let id = evidence.fault.clone();
        let missing = || HarnessError(format!("{node} has no backup"));
        let age_ns = primitives.now().saturating_sub(primitives.backup_time(&id, node).ok_or_else(missing)?);
        evidence.number("backup_age_ms", age_ns / 1_000_000);
        let killed = context.ensure_down(evidence, node).await?;
        let reverted = primitives.restore_disk(evidence, &id, node).await?;
        evidence.bit = Some(killed && reverted > 0);
        Ok((killed, reverted))
    }

    async fn heal(&self, state: (bool, u64), context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        let (killed, reverted) = state;
        evidence.bit = Some(killed && reverted > 0);
        if killed {
            evidence.number("reverted", reverted);
        }
        context.start_again(evidence, &[self.node]).await
    }

    fn bit_words(&self, injected: &Evidence, _healed: Option<&Evidence>) -> String {
        let seconds = injected.get("backup_age_ms").unwrap_or(0) as f64 / 1e3;
        format!("{}, disk set back by {seconds:.1} s", stop_words(injected))
    }

    fn healed_words(&self, _healed: &Evidence) -> String {
        "restarted from the backup".to_owned()
    }
}
