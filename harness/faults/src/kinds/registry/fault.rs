//! [`Fault`], which holds a fault of any kind and forwards each method to that kind.
//!
//! A `Fault` has the same fields as the struct of its kind, so most methods work on a copy of those
//! fields. The methods that planning calls repeatedly avoid the copy, because a fault can have many
//! pairs.

use futures::future::LocalBoxFuture;
use hearsay_core::NodeId;
use serde::{Deserialize, Serialize};

use super::dynamic::{Constants, DynKind, State};
use crate::kind::{FaultContext, Kind, Pairs};
use crate::kinds::*;
use crate::link::{LinkConditions, LinkScope};
use crate::lookups::LookupFailure;
use crate::packets::{PacketChoice, PacketFilter};
use crate::reading::{KeyDoc, KeySpec};
use crate::targets::Targets;
use crate::{
    ActiveFaults, ClockSkew, Disk, Evidence, FaultName, HarnessResult, Pair, PartitionShape, Requirements, RingChange,
};

/// Defines [`Fault`] from its variants, with the conversions to and from the struct of each kind.
macro_rules! faults {
    ($($Kind:ident $fields:tt => $variants:tt,)* ; $($Derived:ident $derived:tt,)*) => {
        /// All kinds, in the order in which the documentation lists them.
        pub const KINDS: &[KindDoc] = &[$(KindDoc { name: $Kind::NAME, about: $Kind::ABOUT, keys: $Kind::KEYS },)*];
        /// The name and description of every kind.
        pub const FAULT_KINDS: &[KeyDoc] = &[$(($Kind::NAME, $Kind::ABOUT),)*];
        /// All kinds with the types and defaults of their parameters.
        pub const FAULT_SPECS: &[KeySpec] = &[$(KeySpec::alternative($Kind::NAME, $Kind::PARAMETERS, $Kind::ABOUT),)*];

        faults! { @all $($Kind $fields,)* $($Derived $derived,)* }
    };
    (@all $($Kind:ident { $targets:ident: $Targets:ty $(, $field:ident: $Field:ty)* },)*) => {
        /// A fault in a plan.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(from = "Stored", into = "Stored")]
        #[expect(missing_docs, reason = "the struct of each kind documents its fields")]
        pub enum Fault {
            $(
                #[doc = concat!("A `", stringify!($Kind), "`.")]
                $Kind { $targets: $Targets $(, $field: $Field)* },
            )*
        }

        /// The serialized form of a fault, which the struct of each kind defines.
        #[derive(Serialize, Deserialize)]
        #[serde(rename = "Fault", rename_all = "kebab-case", expecting = "enum Fault")]
        enum Stored { $($Kind($Kind),)* }

        $(impl From<$Kind> for Fault {
            fn from($Kind { $targets $(, $field)* }: $Kind) -> Fault { Fault::$Kind { $targets $(, $field)* } }
        })*
        impl From<Stored> for Fault {
            fn from(fault: Stored) -> Fault { match fault { $(Stored::$Kind(kind) => kind.into(),)* } }
        }
        impl From<Fault> for Stored {
            fn from(fault: Fault) -> Stored {
                match fault { $(Fault::$Kind { $targets $(, $field)* } => Stored::$Kind($Kind { $targets $(, $field)* }),)* }
            }
        }
        impl Fault {
            fn to_kind(&self) -> Box<dyn DynKind<Fault>> { match self.clone().into() { $(Stored::$Kind(kind) => Box::new(kind),)* } }
            fn constants(&self) -> Constants { match self { $(Fault::$Kind { .. } => Constants::of::<$Kind>(),)* } }
            pub(crate) fn targets(&self) -> &dyn Targets { match self { $(Fault::$Kind { $targets, .. } => $targets,)* } }
            pub(crate) fn targets_mut(&mut self) -> &mut dyn Targets { match self { $(Fault::$Kind { $targets, .. } => $targets,)* } }
        }
    };
}

with_kinds!(faults);

/// The documentation of a fault kind.
#[derive(Clone, Copy, Debug)]
pub struct KindDoc {
    /// The name of the kind.
    pub name: &'static str,
    /// A description of the fault.
    pub about: &'static str,
    /// The keys that the kind accepts in a campaign.
    pub keys: &'static [KeyDoc],
}

impl Fault {
    /// The name of the kind with its distinguishing parameters, such as `partition halves`.
    pub fn title(&self) -> String {
        self.to_kind().title()
    }

    /// The name of the kind.
    pub fn kind(&self) -> &'static str {
        self.constants().name
    }

    /// The directed pairs that the fault blocks or impairs.
    pub fn pairs(&self) -> Option<Pairs<'_>> {
        self.constants().of_pairs.map(|description| Pairs { pairs: self.targets().pairs(), ..description })
    }

    /// The nodes whose disks may be empty or outdated afterward. No other fault may be active while
    /// they catch up.
    pub fn empties(&self) -> &[NodeId] {
        let nodes = self.targets().node_slice();
        if !nodes.is_empty() && self.to_kind().empties() { nodes } else { &[] }
    }

    /// The time before the injection at which the fault needs a backup of its target's disk.
    pub fn backup_age_ms(&self) -> Option<u64> {
        if let Fault::Restore { age_ms, .. } = self { Some(*age_ms) } else { None }
    }

    /// Limits a partition or degraded links to the chosen packets.
    #[must_use]
    pub fn limited_to(self, packets: PacketChoice) -> Fault {
        match (self, packets) {
            (Fault::Partition { blocked, shape }, PacketChoice::Filter(filter)) => {
                Fault::FilteredPartition { blocked, shape, filter }
            }
            (Fault::Links { impaired, scope, conditions }, PacketChoice::Mtu(mtu)) => {
                Fault::NarrowLinks { impaired, scope, conditions, mtu }
            }
            (fault, _) => fault,
        }
    }

    /// Whether the fault changes the results of name lookups.
    pub fn affects_names(&self) -> bool {
        matches!(self, Fault::AddressChange { .. } | Fault::Dns { .. })
    }

    /// Whether the fault separates nodes only if they depend on certain names, ports or sizes of packets.
    pub fn may_separate_nodes(&self) -> bool {
        match self {
            Fault::FilteredPartition { filter, .. } => !filter.blocks_all(),
            other => matches!(other, Fault::NarrowLinks { .. } | Fault::Dns { .. }),
        }
    }

    /// Whether the fault restarts processes.
    pub fn restarts(&self) -> bool {
        self.constants().takes_down || matches!(self, Fault::Dns { restart: true, .. })
    }

    /// Whether the fault may overlap with all others. Such a fault removes no process and no data,
    /// and does not count toward `at_once`.
    pub fn is_background(&self) -> bool {
        self.constants().is_background
    }

    /// Whether the fault acts on TCP connections. Its pairs are then (server, caller).
    pub fn disrupts_connections(&self) -> bool {
        self.constants().disrupts_connections
    }

    /// Whether the targets certainly have no process from the injection to the heal.
    pub fn is_down_throughout(&self) -> bool {
        self.constants().is_down_throughout
    }

    /// The nodes whose disks are certainly empty when the fault is healed.
    pub fn erased_nodes(&self) -> &[NodeId] {
        if self.constants().erases_disk { self.empties() } else { &[] }
    }

    /// Whether the fault already disturbs the cluster while it is being injected.
    pub fn acts_during_injection(&self) -> bool {
        self.constants().acts_during_injection
    }

    /// Whether the fault is a procedure, which needs no heal and overlaps only background faults.
    pub fn is_procedure(&self) -> bool {
        self.constants().is_procedure
    }

    /// The subject's name for a custom fault.
    pub fn custom_name(&self) -> Option<&str> {
        if let Fault::Custom { name, .. } = self { Some(name.as_str()) } else { None }
    }

    /// Whether the fault has no effect if the nodes' disks are plain directories.
    pub fn needs_disks(&self) -> bool {
        self.constants().needs_disks
    }

    /// The change that the fault makes to the ring's membership.
    pub fn ring_change(&self) -> Option<RingChange> {
        self.targets().node_slice().first()?;
        self.to_kind().ring_change()
    }

    /// Sets the nodes that join and leave. They are known only once all earlier faults are planned.
    pub fn set_ring_change(&mut self, change: RingChange) {
        *self = self.to_kind().with_ring_change(change);
    }

    /// The reasons why the fault cannot run for `duration_ms`. Each is a phrase that follows the
    /// fault's ID.
    pub fn problems(&self, duration_ms: u64) -> Vec<String> {
        self.to_kind().problems(duration_ms)
    }

    pub(crate) fn take_effect(&self, active: &mut ActiveFaults) {
        self.to_kind().take_effect(&self.processes(), active);
    }

    /// Adds the conditions that the cluster must meet after the fault is healed.
    pub fn require(&self, required: &mut Requirements) {
        self.to_kind().require(&self.processes(), required);
    }

    pub(crate) fn make<'a>(
        &self,
        context: &'a FaultContext<'_>,
        evidence: &'a mut Evidence,
    ) -> LocalBoxFuture<'a, HarnessResult<State>> {
        self.to_kind().make(context, evidence)
    }

    pub(crate) fn heal<'a>(
        &self,
        state: State,
        context: &'a FaultContext<'_>,
        evidence: &'a mut Evidence,
    ) -> LocalBoxFuture<'a, HarnessResult<()>> {
        self.to_kind().heal(state, context, evidence)
    }

    pub(crate) fn bit_words(&self, made: &Evidence, healed: Option<&Evidence>) -> String {
        self.to_kind().bit_words(made, healed)
    }

    pub(crate) fn healed_words(&self, healed: &Evidence) -> String {
        self.to_kind().healed_words(healed)
    }

    /// Returns a name for reports, such as `partition halves` or `crash n1 n3`.
    pub fn name(&self) -> String {
        let nodes = match self.ring_change() {
            Some(change) => change.nodes(),
            None => self.processes(),
        };
        if nodes.is_empty() {
            return self.title();
        }
        let names: Vec<String> = nodes.iter().map(ToString::to_string).collect();
        format!("{} {}", self.custom_name().unwrap_or(self.kind()), names.join(" "))
    }

    /// Whether the fault changes the ring's membership.
    pub fn changes_ring(&self) -> bool {
        self.ring_change().is_some()
    }

    /// Whether both faults are of the same kind. Each custom fault is a kind of its own.
    pub fn same_kind(&self, other: &Fault) -> bool {
        self.kind() == other.kind() && self.custom_name() == other.custom_name()
    }
}

impl ActiveFaults {
    /// Returns the combined effects of these faults.
    pub fn combined<'a>(faults: impl IntoIterator<Item = &'a Fault>) -> ActiveFaults {
        let mut active = ActiveFaults::default();
        for fault in faults {
            fault.take_effect(&mut active);
        }
        active
    }
}
