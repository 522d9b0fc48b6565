//! What a kind of fault has to say: its keys in a campaign, how it is drawn, what it does, and its words in reports.

use std::fmt::Debug;

use hearsay_core::NodeId;
use rand::Rng;
use rand::seq::SliceRandom;

use super::{
    ActiveFaults, Disk, Done, Evidence, Pair, Primitives, Requirements, RingChange, SIZES_ALLOWED, Size, phases_after,
};
use crate::key;
use crate::reading::{DURATION_MAX_MS, Fields, KeyDoc, KeySpec, Mistake, Node, Reader, Shape};

/// The largest value of the key `at_least`.
pub(super) const AT_LEAST_MAX: u64 = 1000;
/// The largest value of the key `weight`.
pub(super) const WEIGHT_MAX: u64 = 1000;
/// Shortest fault: below, it is over before anything has noticed.
pub const FAULT_MIN_MS: u64 = 100;
/// How long nothing else happens around a fault that empties a disk, unless the campaign says otherwise.
pub(super) const EMPTY_QUIET_MS: u64 = 3_000;

pub(super) const LENGTH: Shape = Shape::Range(&Shape::Duration(FAULT_MIN_MS, DURATION_MAX_MS));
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
pub(super) const NODES: KeySpec = key!(
    "nodes",
    Shape::OneOrMore(&Shape::Either(&[
        Shape::Word(&["one", "minority", "majority", "all"]),
        Shape::Integer(1, 10_000)
    ])),
    required,
    "How many nodes the fault affects: `one`, `minority`, `majority`, `all`, a number, or a list of these."
);
/// The parameters of a fault that only needs a number of nodes.
pub(super) const NODES_PARAMETERS: &[KeySpec] = &[NODES, FOR, QUIET, AT_LEAST, WEIGHT];

/// A kind of fault. What most kinds have in common is the default.
#[expect(async_fn_in_trait, reason = "a run is one task: its futures never move between threads")]
pub trait Kind: Clone + Debug + Eq {
    /// Its name in campaigns, plans and reports.
    const NAME: &'static str;
    /// What it does, in a sentence.
    const ABOUT: &'static str;
    /// Its keys in a campaign. `for` is one; without `weight` there are only as many as `at_least` says.
    const KEYS: &'static [KeyDoc];
    /// The same keys with their types and defaults. Derive `KEYS` from them with [`key_docs!`](crate::key_docs).
    const PARAMETERS: &'static [KeySpec] = &[];
    /// It takes no process and no data away, and is in force beside all others.
    const IS_BACKGROUND: bool = false;
    /// Whether it does nothing where nodes' disks are plain directories: a run with it is not even started there.
    const NEEDS_DISKS: bool = false;
    /// Its nodes are down while it is in force, and healing it starts them again.
    const TAKES_DOWN: bool = false;
    /// Where its targets are directed pairs: the words for what it does to them, without any pair.
    const OF_PAIRS: Option<Pairs<'static>> = None;

    /// What it may be, before its targets are drawn.
    type Variant: Copy + Debug + Ord;
    /// What it has to remember until it is healed.
    type State: Debug;

    // In a campaign.

    /// Its variants, in a cluster of so many nodes (unknown after a mistake there).
    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<Self::Variant>>;

    /// How long nothing else happens before and after it, unless the campaign says otherwise.
    fn quiet_ms(_variants: &[Self::Variant]) -> u64 {
        0
    }

    /// A number that stays the same when the variants of a campaign change; its draws hang on it.
    fn code(variant: &Self::Variant) -> u64;

    /// Draws its targets among so many nodes.
    fn draw(variant: &Self::Variant, nodes: u16, random: &mut impl Rng) -> Self;

    // In a plan.

    /// Its name with what matters of its parameters, such as `partition halves`.
    fn title(&self) -> String {
        Self::NAME.to_owned()
    }

    /// Whether the disks of its nodes may be empty afterwards. They have to catch up, and nothing else may happen meanwhile.
    fn empties(&self) -> bool {
        false
    }

    /// How it changes who is on the ring.
    fn ring_change(&self) -> Option<RingChange> {
        None
    }

    /// Names who comes and who goes; the nodes of a change are known when all faults before it are.
    fn take_ring_change(&mut self, _change: RingChange) {}

    /// What keeps it from being carried out, a sentence each that follows its id; `duration_ms` is how long it lasts.
    fn problems(&self, _duration_ms: u64) -> Vec<String> {
        Vec::new()
    }

    // In a run.

    /// What it keeps from being whole while it is in force; `nodes` are those whose processes, disks or clocks it touches.
    fn take_effect(&self, nodes: &[NodeId], active: &mut ActiveFaults) {
        if Self::TAKES_DOWN {
            active.take_down(nodes);
        }
    }

    /// What the cluster has to show once it is healed: that its nodes have caught up, and that the ring has changed.
    fn require(&self, nodes: &[NodeId], required: &mut Requirements) {
        required.caught_up(nodes);
        if let Some(change) = self.ring_change() {
            required.caught_up(change.comes().as_slice());
            required.phases = phases_after(change);
        }
    }

    /// Makes it. What is known only at its end leaves `evidence.bit` open.
    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<Self::State>;

    /// Undoes it; `evidence` says then whether it bit and is gone, as far as the environment can tell.
    async fn heal(&self, state: Self::State, context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<()>;

    // In a report.

    /// How it is known that it bit; `healed` when it is by now. Unless the kind has words of its own, the latest evidence begins with them.
    fn bit_words(&self, made: &Evidence, healed: Option<&Evidence>) -> String {
        healed.unwrap_or(made).sentences.first().cloned().unwrap_or_default()
    }

    /// How it is known that it was undone.
    fn healed_words(&self, _healed: &Evidence) -> String {
        if Self::TAKES_DOWN { "restarted".to_owned() } else { "nothing to undo".to_owned() }
    }
}

/// Directed pairs that a fault does something to.
#[derive(Clone, Copy, Debug)]
pub struct Pairs<'a> {
    /// What it does: `block`, `impair`.
    pub does: &'static str,
    /// Why two faults may not do it to the same pair at once.
    pub alone: &'static str,
    /// The pairs.
    pub pairs: &'a [Pair],
}

/// Where a fault is made and healed.
pub struct FaultContext<'a> {
    /// The environment.
    pub primitives: &'a dyn Primitives,
    /// What all other faults in force do.
    pub others: ActiveFaults,
}

impl FaultContext<'_> {
    /// Starts nodes that no other fault holds down. Says in the evidence whether the fault is healed by it.
    ///
    /// # Errors
    /// The harness can't start one.
    pub async fn start_again(&self, evidence: &mut Evidence, nodes: &[NodeId]) -> Done<()> {
        let mut healed = true;
        for &node in nodes {
            if self.others.down.contains(&node) {
                evidence.say(format!("{node} stays down because another fault is active on it."));
            } else if !self.primitives.start(evidence, node).await? {
                // Somebody else started it, so our fault did not hold: that is no healing of ours.
                healed = false;
                evidence.say(format!("{node} was running although it should have been down."));
            }
        }
        evidence.healed = Some(healed);
        Ok(())
    }

    /// Starts nodes whose disks were emptied, with a look whether these still are.
    ///
    /// # Errors
    /// The harness can't look, or start one.
    pub(super) async fn start_empty(&self, evidence: &mut Evidence, nodes: &[NodeId], join: Disk) -> Done<()> {
        for &node in nodes.iter().filter(|_| join == Disk::Empty) {
            let still_empty = self.primitives.is_empty(evidence, node).await?;
            evidence.bit = evidence.bit.map(|bit| bit && still_empty);
        }
        self.start_again(evidence, nodes).await
    }
}

/// Reads `nodes`: a variant for each size.
pub(super) fn read_sizes(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<Size>> {
    let node = fields.need("nodes", reader)?;
    let items = reader.one_or_more(node, "nodes", SIZES_ALLOWED)?;
    read_variants(items, reader, |item, reader| {
        let size: Size = reader.word(item, "nodes", SIZES_ALLOWED, |word| word.parse().ok())?;
        if let Some(Err((what, allowed))) = nodes.map(|nodes| size.of(nodes)) {
            reader.note(Mistake::new(item.place, what).allowed(allowed));
            return None;
        }
        Some(size)
    })
}

/// Reads a list in which nothing stands twice.
pub fn read_variants<T: PartialEq>(
    items: &[Node],
    reader: &mut Reader,
    read: impl Fn(&Node, &mut Reader) -> Option<T>,
) -> Option<Vec<T>> {
    let mut variants = Vec::new();
    for item in items {
        let Some(variant) = read(item, reader) else { continue };
        if variants.contains(&variant) {
            let mistake = Mistake::new(item.place, format!("{} is listed twice", item.describe()));
            reader.note(mistake.mend("remove the duplicate; to inject a fault more often, raise `at_least`"));
            continue;
        }
        variants.push(variant);
    }
    (variants.len() == items.len()).then_some(variants)
}

/// A number that stands for a size.
pub(super) fn size_code(size: Size) -> u64 {
    match size {
        Size::Minority => 1,
        Size::Majority => 2,
        Size::All => 3,
        Size::Count(count) => 16 + u64::from(count),
    }
}

/// Draws so many of n1 to n(`nodes`), ascending.
pub(super) fn draw_nodes(size: Size, nodes: u16, random: &mut impl Rng) -> Vec<NodeId> {
    let count = size.of(nodes).expect("the campaign was checked: its sizes exist");
    let mut all: Vec<NodeId> = (1..=nodes).map(NodeId).collect();
    all.shuffle(random);
    all.truncate(usize::from(count));
    all.sort_unstable();
    all
}

/// `2.4 ms`.
pub(super) fn milliseconds(microseconds: u64) -> String {
    format!("{:.1} ms", microseconds as f64 / 1e3)
}
