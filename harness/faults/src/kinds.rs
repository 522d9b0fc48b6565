//! The registry of all kinds of faults. A new one is a file here with its `mod`, and a line in the list below.

use futures::future::LocalBoxFuture;
use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::kind::{FaultContext, FaultKind, Kind, Pairs, read};
use super::{ActiveFaults, Done, Evidence, Pair, Requirements, RingChange};
use crate::reading::{KeyDoc, Node, Reader};

pub use clock::ClockRanges;
pub use links::LinkRanges;

mod bit_rot;
mod clock;
mod crash;
mod failing_disk;
mod full_disk;
mod join;
mod leave;
mod links;
mod partition;
mod pause;
mod power_cut;
mod replace;
mod retire;
mod slow_disk;
mod wipe;

/// Makes, of a list of kinds, the types that hold any of them, and hands each question on to the kind that it is about.
macro_rules! registry {
    ($($file:ident::$Kind:ident),* $(,)?) => {
        $(pub use $file::$Kind;)*

        /// What can be done to a cluster, as a plan has it.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum Fault {
            $(#[doc = concat!("A [`", stringify!($Kind), "`].")] $Kind($Kind),)*
        }

        /// What a fault may be, before its targets are drawn.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Variant {
            $(#[doc = concat!("Of a [`", stringify!($Kind), "`].")] $Kind(<$Kind as Kind>::Variant),)*
        }

        /// What a fault in force remembers.
        #[derive(Debug)]
        pub(super) enum State {
            $($Kind(<$Kind as Kind>::State),)*
        }

        /// All kinds, in the order in which people meet them.
        pub const KINDS: &[KindDoc] = &[
            $(KindDoc { name: $Kind::NAME, about: $Kind::ABOUT, keys: $Kind::KEYS },)*
        ];

        /// Their names, each with what it does.
        pub const FAULT_KINDS: &[KeyDoc] = &[$(($Kind::NAME, $Kind::ABOUT),)*];

        /// Reads the parameters of the kind of this name, in a cluster of so many nodes (unknown after a mistake there).
        pub fn read_kind(
            name: &str,
            parameters: &Node,
            nodes: Option<u16>,
            reader: &mut Reader,
        ) -> Option<FaultKind> {
            $(if name == $Kind::NAME {
                return read::<$Kind>(parameters, nodes, Variant::$Kind, reader);
            })*
            unreachable!("{name} was read as one of the kinds")
        }

        impl Variant {
            /// A number that stays the same when the variants of a campaign change.
            pub fn code(&self) -> u64 {
                match self {
                    $(Variant::$Kind(variant) => $Kind::code(variant),)*
                }
            }

            /// Draws its targets among so many nodes.
            pub fn draw(&self, nodes: u16, random: &mut impl Rng) -> Fault {
                match self {
                    $(Variant::$Kind(variant) => Fault::$Kind($Kind::draw(variant, nodes, random)),)*
                }
            }

            /// Whether it is in force beside all others.
            pub fn is_background(&self) -> bool {
                match self {
                    $(Variant::$Kind(_) => $Kind::IS_BACKGROUND,)*
                }
            }
        }

        $(impl From<$Kind> for Fault {
            fn from(fault: $Kind) -> Fault {
                Fault::$Kind(fault)
            }
        })*

        impl Fault {
            /// Its name with what matters of its parameters, such as `partition halves`.
            pub fn title(&self) -> String {
                match self { $(Fault::$Kind(fault) => fault.title(),)* }
            }

            /// The name of its kind.
            pub fn kind(&self) -> &'static str {
                match self { $(Fault::$Kind(_) => $Kind::NAME,)* }
            }

            /// The nodes whose processes, disks or clocks it touches: none for a partition, bad links or a change of the ring, in the
            /// middle of which other faults may take the same nodes.
            pub fn processes(&self) -> Vec<NodeId> {
                match self { $(Fault::$Kind(fault) => fault.processes(),)* }
            }

            /// Gives it other nodes, or fewer.
            pub fn take_nodes(&mut self, nodes: &[NodeId]) {
                match self { $(Fault::$Kind(fault) => fault.take_nodes(nodes),)* }
            }

            pub(super) fn pairs_mut(&mut self) -> Option<&mut Vec<Pair>> {
                match self { $(Fault::$Kind(fault) => fault.pairs_mut(),)* }
            }

            /// The directed pairs that it cuts or impairs.
            pub fn pairs(&self) -> Option<Pairs<'_>> {
                match self { $(Fault::$Kind(fault) => fault.pairs(),)* }
            }

            /// The nodes whose disk may be empty afterwards. They have to catch up, and nothing else may happen meanwhile.
            pub fn empties(&self) -> &[NodeId] {
                match self { $(Fault::$Kind(fault) => fault.empties(),)* }
            }

            /// Whether healing it starts processes again.
            pub fn restarts(&self) -> bool {
                match self { $(Fault::$Kind(_) => $Kind::TAKES_DOWN,)* }
            }

            /// Whether it is in force beside all others: it takes no process and no data away, and does not count for `at_once`.
            pub fn is_background(&self) -> bool {
                match self { $(Fault::$Kind(_) => $Kind::IS_BACKGROUND,)* }
            }

            /// Whether it does nothing where nodes' disks are plain directories.
            pub fn needs_disks(&self) -> bool {
                match self { $(Fault::$Kind(_) => $Kind::NEEDS_DISKS,)* }
            }

            /// How it changes who is on the ring.
            pub fn ring_change(&self) -> Option<RingChange> {
                match self { $(Fault::$Kind(fault) => fault.ring_change(),)* }
            }

            /// Names who comes and who goes; the nodes of a change are known when all faults before it are.
            pub fn take_ring_change(&mut self, change: RingChange) {
                match self { $(Fault::$Kind(fault) => fault.take_ring_change(change),)* }
            }

            /// What keeps it from being carried out, a sentence each that follows its id; `duration_ms` is how long it lasts.
            pub fn problems(&self, duration_ms: u64) -> Vec<String> {
                match self { $(Fault::$Kind(fault) => fault.problems(duration_ms),)* }
            }

            pub(super) fn take_effect(&self, active: &mut ActiveFaults) {
                match self { $(Fault::$Kind(fault) => fault.take_effect(active),)* }
            }

            /// What the cluster has to show once it is healed.
            pub fn require(&self, required: &mut Requirements) {
                match self { $(Fault::$Kind(fault) => fault.require(required),)* }
            }

            // Boxed, since a future is compiled again in each crate that awaits it.
            pub(super) fn make<'a>(
                &'a self,
                context: &'a FaultContext<'_>,
                evidence: &'a mut Evidence,
            ) -> LocalBoxFuture<'a, Done<State>> {
                Box::pin(async move {
                    Ok(match self {
                        $(Fault::$Kind(fault) => State::$Kind(fault.make(context, evidence).await?),)*
                    })
                })
            }

            pub(super) fn heal<'a>(
                &'a self,
                state: State,
                context: &'a FaultContext<'_>,
                evidence: &'a mut Evidence,
            ) -> LocalBoxFuture<'a, Done<()>> {
                Box::pin(async move {
                    match (self, state) {
                        $((Fault::$Kind(fault), State::$Kind(state)) => fault.heal(state, context, evidence).await,)*
                        (fault, state) => unreachable!("{} remembers {state:?}", fault.kind()),
                    }
                })
            }

            pub(super) fn bit_words(&self, made: &Evidence, healed: Option<&Evidence>) -> String {
                match self { $(Fault::$Kind(fault) => fault.bit_words(made, healed),)* }
            }

            pub(super) fn healed_words(&self, healed: &Evidence) -> String {
                match self { $(Fault::$Kind(fault) => fault.healed_words(healed),)* }
            }
        }
    };
}

registry! {
    partition::Partition,
    crash::Crash,
    pause::Pause,
    wipe::Wipe,
    power_cut::PowerCut,
    slow_disk::SlowDisk,
    failing_disk::FailingDisk,
    full_disk::FullDisk,
    bit_rot::BitRot,
    links::Links,
    clock::Clock,
    leave::Leave,
    join::Join,
    retire::Retire,
    replace::Replace,
}

/// A kind of fault as people read of it.
#[derive(Clone, Copy, Debug)]
pub struct KindDoc {
    /// Its name.
    pub name: &'static str,
    /// What it does.
    pub about: &'static str,
    /// Its keys in a campaign.
    pub keys: &'static [KeyDoc],
}

impl Fault {
    /// Such as `partition halves`, `crash n1 n3`.
    pub fn name(&self) -> String {
        let nodes = match self.ring_change() {
            Some(change) => change.nodes(),
            None => self.processes(),
        };
        if nodes.is_empty() {
            return self.title();
        }
        let names: Vec<String> = nodes.iter().map(ToString::to_string).collect();
        format!("{} {}", self.kind(), names.join(" "))
    }

    /// Whether it changes who is on the ring.
    pub fn changes_ring(&self) -> bool {
        self.ring_change().is_some()
    }

    /// The name of earlier releases.
    #[deprecated(note = "use `is_background`")]
    pub fn is_beside(&self) -> bool {
        self.is_background()
    }

    /// Whether the two are of the same kind.
    pub fn same_kind(&self, other: &Fault) -> bool {
        self.kind() == other.kind()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file that nobody registered would be a fault that nobody can ask for.
    #[test]
    fn every_file_is_registered() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/src/kinds");
        let names = std::fs::read_dir(folder).expect("the kinds").map(|entry| entry.expect("a file").file_name());
        let mut names: Vec<String> =
            names.map(|name| name.to_string_lossy().trim_end_matches(".rs").replace('_', "-")).collect();
        let mut known: Vec<&str> = KINDS.iter().map(|kind| kind.name).collect();
        names.sort();
        known.sort_unstable();
        assert_eq!(names, known);
    }
}
