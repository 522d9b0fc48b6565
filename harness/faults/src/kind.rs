//! The [`Kind`] trait, which defines a kind of fault: its campaign keys, random generation,
//! injection, healing and report text. Also contains keys and helpers that kinds share.
//!
//! `Evidence::bit` records whether a fault took effect.

use std::fmt::Debug;

use hearsay_core::NodeId;
pub(super) use hearsay_support::durations::milliseconds;
use rand::Rng;
use rand::seq::SliceRandom;

use super::{
    ActiveFaults, Disk, Evidence, HarnessResult, Pair, Primitives, Requirements, RingChange, SIZES_ALLOWED, Size,
    phases_after,
};
use crate::key;
use crate::nodes::ImpossibleSize;
use crate::reading::{DURATION_MAX_MS, Fields, KeyDoc, KeySpec, Mistake, Node, Reader, Shape};
use crate::trigger::WHEN;

/// The largest value of the key `at_least`.
pub(super) const AT_LEAST_MAX: u64 = 1000;
/// The largest value of the key `weight`.
pub(super) const WEIGHT_MAX: u64 = 1000;
/// The minimum duration of a fault. A shorter one would end before the cluster notices it.
pub const FAULT_MIN_MS: u64 = 100;
/// The default fault-free time before and after a fault that empties a disk.
pub(super) const EMPTY_QUIET_MS: u64 = 3_000;

pub(super) const LENGTH: Shape = Shape::Range(&Shape::Duration(FAULT_MIN_MS, DURATION_MAX_MS));
pub(super) const SIZES: Shape = Shape::OneOrMore(&Shape::Either(&[
    Shape::Word(&["one", "minority", "majority", "all"]),
    Shape::Integer(1, 10_000),
]));
pub(super) const TARGETS: Shape = Shape::OneOrMore(&Shape::Text("`any`, `all`, `leader`, `zone`, node, role or zone"));
pub(super) const COUNT: Shape = Shape::Integer(0, AT_LEAST_MAX);

pub(super) const FOR: KeySpec =
    key!("for", LENGTH, required, "How long the fault stays active, such as `3s` or `[2s, 4s]`.");
pub(super) const QUIET: KeySpec = key!("quiet", Shape::duration_from(0), default "0s",
    "How long no other fault is active before and after this one.");
/// `quiet` for a fault that empties a disk.
pub(super) const QUIET_WHEN_EMPTIED: KeySpec = key!("quiet", Shape::duration_from(0), default "3s",
    "How long no other fault is active before and after this one, so that the node can catch up.");
pub(super) const AT_LEAST: KeySpec = key!("at_least", COUNT, derived "one for each listed variant",
    "The minimum number of these faults in every run. The listed variants (shapes or node counts) take turns.");
/// `at_least` for a fault that has no variants.
pub(super) const AT_LEAST_ONE: KeySpec =
    key!("at_least", COUNT, default "1", "The minimum number of these faults in every run.");
pub(super) const WEIGHT: KeySpec = key!("weight", Shape::Integer(0, WEIGHT_MAX), default "1",
    "The relative frequency of this fault among those that fill the rest of the fault phase.");
pub(super) const TARGET: KeySpec = key!("target", TARGETS, unset "`faults.target`",
    "The nodes among which the fault chooses, such as `leader`, `n2`, `replica` or `[n1, n2]`. `nodes` counts \
     within them. With `zones`, the word `zone` stands for a random zone.");
pub(super) const OTHER_SIDE: KeySpec = key!("from", Shape::OneOrMore(&Shape::Text("`zone`, node, role or zone")),
    unset "all other nodes",
    "Limits the fault to the links between its `target` and these nodes. `zone` stands for a random other zone.");
pub(super) const NODES: KeySpec = key!(
    "nodes",
    SIZES,
    required,
    "How many nodes the fault affects: `one`, `minority`, `majority`, `all`, a number, or a list of these."
);
/// The parameters of a fault that only needs a number of nodes.
pub(super) const NODES_PARAMETERS: &[KeySpec] = &[NODES, TARGET, WHEN, FOR, QUIET, AT_LEAST, WEIGHT];

/// A kind of fault. The default items suit most kinds.
#[expect(async_fn_in_trait, reason = "a run is one task: its futures never move between threads")]
pub trait Kind: Clone + Debug + Eq {
    /// The name in campaigns, plans and reports.
    const NAME: &'static str;
    /// A one-sentence description of the effect.
    const ABOUT: &'static str;
    /// The campaign keys, which include `for`. Without `weight`, a run has exactly `at_least`
    /// faults of this kind.
    const KEYS: &'static [KeyDoc];
    /// The campaign keys with their types and defaults. Derive `KEYS` from them with
    /// [`key_docs!`](crate::key_docs).
    const PARAMETERS: &'static [KeySpec] = &[];
    /// Whether the fault runs concurrently with all others. It must not remove processes or data.
    const IS_BACKGROUND: bool = false;
    /// Whether the fault has no effect on plain directories. A run that contains it does not start
    /// without emulated disks.
    const NEEDS_DISKS: bool = false;
    /// Whether the targets are down while the fault is active and restart when it is healed.
    const TAKES_DOWN: bool = false;
    /// Whether the injection takes time and already disturbs the cluster. The fault's window then
    /// begins when the injection does.
    const ACTS_DURING_INJECTION: bool = false;
    /// Whether the injection is a procedure that waits for the cluster. The fault ends with the
    /// procedure, and only background faults may overlap with it.
    const IS_PROCEDURE: bool = false;
    /// Whether the targets certainly have no process from the injection to the heal.
    const IS_DOWN_THROUGHOUT: bool = false;
    /// Whether a fault that [empties](Kind::empties) a disk certainly removes all of its data.
    const ERASES_DISK: bool = false;
    /// Whether the fault acts on TCP connections.
    const DISRUPTS_CONNECTIONS: bool = false;
    /// The wording for validation errors, if the targets are directed pairs. Its `pairs` is empty.
    const OF_PAIRS: Option<Pairs<'static>> = None;

    /// One configuration of the fault in a campaign, before targets are chosen.
    type Variant: Copy + Debug + Ord;
    /// The state that is kept from the injection to the heal.
    type State: Debug;

    // Campaign parsing and plan generation.

    /// Parses the variants from a campaign. `nodes` is the cluster size, or `None` if that was
    /// invalid.
    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<Self::Variant>>;

    /// Returns the default fault-free time before and after the fault.
    fn quiet_ms(_variants: &[Self::Variant]) -> u64 {
        0
    }

    /// Returns a stable number that selects the variant's random streams. It must not depend on the
    /// other variants of a campaign.
    fn code(variant: &Self::Variant) -> u64;

    /// Generates a fault with random targets in a cluster of `nodes` nodes.
    fn draw(variant: &Self::Variant, nodes: u16, random: &mut impl Rng) -> Self;

    // Properties of a planned fault.

    /// Returns the name with the main parameters, such as `partition halves`.
    fn title(&self) -> String {
        Self::NAME.to_owned()
    }

    /// Returns whether the fault may remove durable data from its targets' disks. They must then
    /// catch up before another fault starts.
    fn empties(&self) -> bool {
        false
    }

    /// Returns the fault's change to the ring membership, if any.
    fn ring_change(&self) -> Option<RingChange> {
        None
    }

    /// Sets the nodes that join and leave, which are known only once all earlier faults are
    /// planned.
    fn take_ring_change(&mut self, _change: RingChange) {}

    /// Returns the validation errors for a fault that lasts `duration_ms`, each phrased to follow
    /// the fault's id.
    fn problems(&self, _duration_ms: u64) -> Vec<String> {
        Vec::new()
    }

    // Execution.

    /// Adds the fault's effects to `active`. `nodes` are those whose processes, disks or clocks it
    /// affects.
    fn take_effect(&self, nodes: &[NodeId], active: &mut ActiveFaults) {
        if Self::TAKES_DOWN {
            active.take_down(nodes);
        }
    }

    /// Adds the requirements for recovery. By default, the targets must have caught up and any ring
    /// change must be complete.
    fn require(&self, nodes: &[NodeId], required: &mut Requirements) {
        required.caught_up(nodes);
        if let Some(change) = self.ring_change() {
            required.caught_up(change.joining_node().as_slice());
            required.phases = phases_after(change);
        }
    }

    /// Injects the fault. Leaves `evidence.bit` unset if only the heal can show whether it took
    /// effect.
    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<Self::State>;

    /// Heals the fault, and records in `evidence` whether it took effect and was removed.
    async fn heal(&self, state: Self::State, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()>;

    // Report text.

    /// Summarizes the evidence that the fault took effect. `healed` is the evidence of the heal, if
    /// it has happened. The default is the first sentence of the latest evidence.
    fn bit_words(&self, injected: &Evidence, healed: Option<&Evidence>) -> String {
        healed.unwrap_or(injected).sentences.first().cloned().unwrap_or_default()
    }

    /// Summarizes the evidence that the fault was healed.
    fn healed_words(&self, _healed: &Evidence) -> String {
        if Self::TAKES_DOWN { "restarted".to_owned() } else { "nothing to undo".to_owned() }
    }
}

/// Defines the items of [`Kind`] for a fault that planning derives from a `$Base`, whose name it shares.
macro_rules! derived_from {
    ($Base:ty) => {
        const NAME: &'static str = <$Base>::NAME;
        const ABOUT: &'static str = <$Base>::ABOUT;
        const KEYS: &'static [crate::reading::KeyDoc] = <$Base>::KEYS;
        const IS_BACKGROUND: bool = <$Base>::IS_BACKGROUND;
        const OF_PAIRS: Option<crate::Pairs<'static>> = <$Base>::OF_PAIRS;

        type Variant = std::convert::Infallible;

        fn read(
            _: &crate::reading::Fields<'_>,
            _: Option<u16>,
            _: &mut crate::reading::Reader,
        ) -> Option<Vec<Self::Variant>> {
            None
        }

        fn code(variant: &Self::Variant) -> u64 {
            match *variant {}
        }

        fn draw(variant: &Self::Variant, _nodes: u16, _random: &mut impl rand::Rng) -> Self {
            match *variant {}
        }
    };
}
pub(crate) use derived_from;

/// The directed pairs that a fault affects, with the wording for validation errors.
#[derive(Clone, Copy, Debug)]
pub struct Pairs<'a> {
    /// The verb for the effect, such as `block` or `impair`.
    pub does: &'static str,
    /// The reason why two such faults cannot affect one pair at the same time.
    pub alone: &'static str,
    /// The affected pairs.
    pub pairs: &'a [Pair],
}

/// The number in the evidence of a fault whose nodes were down before it.
pub(crate) const ALREADY_DOWN: &str = "already_down";

/// Returns the words for the way in which a fault has stopped its node.
pub(super) fn stop_words(injected: &Evidence) -> &'static str {
    if injected.get(ALREADY_DOWN).is_some() { "already down" } else { "killed" }
}

/// The context in which a fault is injected or healed.
pub struct FaultContext<'a> {
    /// The environment's primitive operations.
    pub primitives: &'a dyn Primitives,
    /// The effects of all other active faults.
    pub others: ActiveFaults,
}

impl FaultContext<'_> {
    /// Restarts the nodes that no other fault keeps down, and records in `evidence` whether that
    /// healed the fault.
    ///
    /// # Errors
    /// Returns an error if the harness cannot start a node.
    pub async fn start_again(&self, evidence: &mut Evidence, nodes: &[NodeId]) -> HarnessResult<()> {
        let mut healed = true;
        for &node in nodes {
            if self.others.down.contains(&node) {
                evidence.say(format!("{node} stays down because another fault is active on it."));
            } else if !self.primitives.start(evidence, node).await? {
                // Something else started the node, so the fault did not hold and this is not its
                // heal.
                healed = false;
                evidence.say(format!("{node} was running although it should have been down."));
            }
        }
        evidence.healed = Some(healed);
        Ok(())
    }

    /// Returns whether other faults already keep all of these nodes down, and records that in `evidence`.
    pub(super) fn are_down(&self, evidence: &mut Evidence, nodes: &[NodeId]) -> bool {
        let are_down = nodes.iter().all(|node| self.others.down.contains(node));
        if are_down {
            evidence.number(ALREADY_DOWN, nodes.len() as u64);
            evidence.say("An earlier fault has already stopped the nodes.");
            evidence.bit = Some(true);
        }
        are_down
    }

    /// Kills a node, unless another fault keeps it down. Returns whether it has no process now.
    pub(super) async fn ensure_down(&self, evidence: &mut Evidence, node: NodeId) -> HarnessResult<bool> {
        Ok(self.are_down(evidence, &[node]) || self.primitives.kill(evidence, &[node], crate::KillTime::Now).await?)
    }

    /// Restarts nodes. If `join` is [`Disk::Empty`], first verifies that their disks are still
    /// empty.
    ///
    /// # Errors
    /// Returns an error if the harness cannot inspect a disk or start a node.
    pub(super) async fn start_empty(&self, evidence: &mut Evidence, nodes: &[NodeId], join: Disk) -> HarnessResult<()> {
        if join == Disk::Empty {
            for &node in nodes.iter() {
                let still_empty = self.primitives.is_empty(evidence, node).await?;
                evidence.bit = evidence.bit.map(|bit| bit && still_empty);
            }
        }
        self.start_again(evidence, nodes).await
    }
}

/// Parses the key `nodes` into one variant for each size.
pub(super) fn read_sizes(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<Size>> {
    let node = fields.need("nodes", reader)?;
    let items = reader.one_or_more(node, "nodes", SIZES_ALLOWED)?;
    read_variants(items, reader, |item, reader| {
        let size: Size = reader.word(item, "nodes", SIZES_ALLOWED, |word| word.parse().ok())?;
        if let Some(Err(ImpossibleSize { message, allowed })) = nodes.map(|nodes| size.of(nodes)) {
            reader.note(Mistake::new(item.place, message).allowed(allowed));
            return None;
        }
        Some(size)
    })
}

/// Parses the key `nodes` of a fault for which it is optional.
pub(super) fn read_sizes_or(
    default: Size,
    fields: &Fields<'_>,
    nodes: Option<u16>,
    reader: &mut Reader,
) -> Option<Vec<Size>> {
    if fields.get("nodes").is_some() { read_sizes(fields, nodes, reader) } else { Some(vec![default]) }
}

/// Parses each item of a list and rejects duplicates.
pub fn read_variants<T: PartialEq>(
    items: &[Node],
    reader: &mut Reader,
    read: impl Fn(&Node, &mut Reader) -> Option<T>,
) -> Option<Vec<T>> {
    let mut variants = Vec::new();
    for item in items {
        let Some(variant) = read(item, reader) else { continue };
        if variants.contains(&variant) {
            let error = Mistake::new(item.place, format!("{} is listed twice", item.describe()));
            reader.note(error.help("remove the duplicate; to inject a fault more often, raise `at_least`"));
            continue;
        }
        variants.push(variant);
    }
    (variants.len() == items.len()).then_some(variants)
}

/// Returns a stable number for a size, for use in [`Kind::code`].
pub(super) fn size_code(size: Size) -> u64 {
    match size {
        Size::Minority => 1,
        Size::Majority => 2,
        Size::All => 3,
        Size::Count(count) => 16 + u64::from(count),
    }
}

/// Chooses `size` random nodes out of n1 to n(`nodes`), in ascending order.
pub(super) fn draw_nodes(size: Size, nodes: u16, random: &mut impl Rng) -> Vec<NodeId> {
    let count = size.of(nodes).expect("the campaign was checked: its sizes exist");
    let mut all: Vec<NodeId> = (1..=nodes).map(NodeId).collect();
    all.shuffle(random);
    all.truncate(usize::from(count));
    all.sort_unstable();
    all
}
