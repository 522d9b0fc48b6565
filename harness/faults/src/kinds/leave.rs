//! The `leave` fault shuts nodes down gracefully with SIGTERM and restarts them with their data or
//! an empty disk.
//!
//! The nodes finish their accepted requests, close their connections and exit. They keep their
//! tokens, so the ring does not change. If a subject has `leave` commands and its node is to rejoin
//! empty, those commands first remove the node from its cluster.
//!
//! The fault took effect if all nodes answered their requests and exited in time, and if any disks
//! were emptied as in `wipe`. It is healed once new processes are running.

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{
    AT_LEAST, EMPTY_QUIET_MS, FOR, FaultContext, Kind, NODES, WEIGHT, draw_nodes, milliseconds, read_sizes, size_code,
};
use super::super::nodes::node_names;
use super::super::{Disk, Done, Evidence, Primitives, Requirements, Size};
use crate::reading::{Fields, KeyDoc, KeySpec, Mistake, Reader, Shape};
use crate::{key, key_docs};

const DISKS_ALLOWED: &str = "kept, empty";

/// Sends SIGTERM to nodes simultaneously. Healing lets them rejoin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Leave {
    /// The nodes to shut down.
    #[serde(with = "node_names")]
    pub nodes: Vec<NodeId>,
    /// The disk that the nodes rejoin with. As in `wipe`, only one node at a time may be emptied.
    pub join: Disk,
}

impl Leave {
    fn emptied(&self) -> &[NodeId] {
        if self.empties() { &self.nodes } else { &[] }
    }

    /// Shuts the nodes down. Returns whether the shutdown was graceful.
    async fn shut_down(&self, primitives: &dyn Primitives, evidence: &mut Evidence) -> Done<bool> {
        let leaving = self.emptied().first().and_then(|&node| Some((node, primitives.decommission(node)?)));
        let Some((node, leaving)) = leaving else { return primitives.terminate(evidence, &self.nodes).await };
        // Some systems exit as soon as they learn that they were removed.
        primitives.may_end(node, true)?;
        let removal = leaving.await;
        evidence.number("decommissioned", removal.is_ok().into());
        evidence.say(match &removal {
            Ok(()) => format!("{node} was removed from the cluster."),
            Err(reason) => format!("{node} was not removed from the cluster: {reason}."),
        });
        if primitives.runs(node) {
            primitives.terminate(evidence, &self.nodes).await?;
        }
        primitives.may_end(node, false)?;
        Ok(removal.is_ok())
    }
}

const PARAMETERS: &[KeySpec] = &[
    NODES,
    key!("join", Shape::OneOrMore(&Shape::Word(&["kept", "empty"])), default "kept",
        "Whether the nodes return with their data (`kept`) or an empty disk (`empty`). `empty` requires `nodes: one`."),
    FOR,
    key!("quiet", Shape::duration_from(0), derived "3s with `join: empty`, otherwise 0s",
        "How long no other fault is active before and after this one."),
    AT_LEAST,
    WEIGHT,
];

impl Kind for Leave {
    const NAME: &'static str = "leave";
    const ABOUT: &'static str =
        "shuts nodes down gracefully and restarts them with their data or an empty disk; the ring does not change";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    const TAKES_DOWN: bool = true;
    type Variant = (Size, Disk);
    /// Whether the fault took effect.
    type State = bool;

    /// Returns a variant for each combination of size and disk.
    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<(Size, Disk)>> {
        let Some(join) = fields.get("join") else {
            return Some(read_sizes(fields, nodes, reader)?.into_iter().map(|size| (size, Disk::Kept)).collect());
        };
        let mut variants = Vec::new();
        for item in reader.one_or_more(join, "join", DISKS_ALLOWED)? {
            let disk: Disk = reader.word(item, "join", DISKS_ALLOWED, |word| word.parse().ok())?;
            let sizes = read_sizes(fields, nodes, reader)?;
            if disk == Disk::Empty && sizes.iter().any(|size| *size != Size::Count(1)) {
                let error =
                    Mistake::new(item.place, "only one node at a time can rejoin with an empty disk".to_owned());
                reader.note(error.mend("set `nodes: one` here, and add a separate `leave` fault for larger groups"));
                return None;
            }
            let disk_variants: Vec<(Size, Disk)> = sizes.into_iter().map(|size| (size, disk)).collect();
            if disk_variants.iter().any(|variant| variants.contains(variant)) {
                let error = Mistake::new(item.place, format!("{} is listed twice", item.describe()));
                reader.note(error.mend("remove the duplicate; to inject a fault more often, raise `at_least`"));
                return None;
            }
            variants.extend(disk_variants);
        }
        Some(variants)
    }

    fn quiet_ms(variants: &[(Size, Disk)]) -> u64 {
        if variants.iter().any(|(_, disk)| *disk == Disk::Empty) { EMPTY_QUIET_MS } else { 0 }
    }

    fn code((size, disk): &(Size, Disk)) -> u64 {
        match disk {
            Disk::Kept => 11_000_000 + size_code(*size),
            Disk::Empty => 12_000_000 + size_code(*size),
        }
    }

    fn draw((size, join): &(Size, Disk), nodes: u16, random: &mut impl Rng) -> Leave {
        Leave { nodes: draw_nodes(*size, nodes, random), join: *join }
    }

    fn title(&self) -> String {
        match self.join {
            Disk::Kept => "leave".to_owned(),
            Disk::Empty => "leave, join empty".to_owned(),
        }
    }

    fn empties(&self) -> bool {
        self.join == Disk::Empty
    }

    fn require(&self, nodes: &[NodeId], required: &mut Requirements) {
        required.linked.extend(nodes);
        required.ready.extend(self.emptied());
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<bool> {
        let mut bit = self.shut_down(context.primitives, evidence).await?;
        for &node in self.emptied() {
            bit &= context.primitives.empty_disk(evidence, node).await?;
        }
        evidence.bit = Some(bit);
        Ok(bit)
    }

    async fn heal(&self, bit: bool, context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<()> {
        evidence.bit = Some(bit);
        context.start_empty(evidence, &self.nodes, self.join).await
    }

    fn bit_words(&self, injected: &Evidence, _healed: Option<&Evidence>) -> String {
        match injected.get("decommissioned") {
            Some(0) => "shut down, but not removed from the cluster".to_owned(),
            Some(_) => "removed from the cluster and shut down".to_owned(),
            None => format!("shut down on request in {}", milliseconds(injected.took_us)),
        }
    }

    fn healed_words(&self, _healed: &Evidence) -> String {
        match self.join {
            Disk::Kept => "rejoined".to_owned(),
            Disk::Empty => "rejoined with an empty disk".to_owned(),
        }
    }
}
