//! The frozen [`Fault`], whose methods convert it to [`v2::Fault`].

use hearsay_core::NodeId;
use serde::{Deserialize, Serialize};

use crate::kind::{Kind, Pairs};
use crate::kinds::{
    BitRot, Clock, Crash, Custom, FailingDisk, FullDisk, Join, KindDoc, Leave, Links, Partition, Pause, PowerCut,
    Replace, ReplaceAndReturn, Retire, SlowDisk, Upgrade, Wipe,
};
use crate::link::{LinkConditions, LinkScope};
use crate::reading::{KeyDoc, KeySpec};
use crate::targets::Targets;
use crate::{
    ActiveFaults, ClockSkew, Disk, Evidence, FaultName, HarnessResult, Injector, Pair, PartitionShape, Primitives,
    Requirements, RingChange, v2,
};

/// Defines the frozen [`Fault`] from its variants, with its tables and conversions.
macro_rules! frozen_faults {
    ($($Kind:ident { $targets:ident: $Targets:ty $(, $field:ident: $Field:ty)* },)*) => {
        /// A fault of a kind that release 0.1.0 has. [`v2::Fault`] holds a fault of any kind.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(try_from = "v2::Fault", into = "v2::Fault")]
        #[expect(missing_docs, reason = "the struct of each kind documents its fields")]
        pub enum Fault {
            $(#[doc = concat!("A [`", stringify!($Kind), "`].")] $Kind { $targets: $Targets $(, $field: $Field)* },)*
        }

        /// The kinds of [`Fault`]. [`v2::KINDS`] lists all kinds.
        pub const KINDS: &[KindDoc] = &[$(KindDoc { name: $Kind::NAME, about: $Kind::ABOUT, keys: $Kind::KEYS },)*];
        /// The name and description of each kind of [`Fault`].
        pub const FAULT_KINDS: &[KeyDoc] = &[$(($Kind::NAME, $Kind::ABOUT),)*];
        /// The kinds of [`Fault`] with the types and defaults of their parameters.
        pub const FAULT_SPECS: &[KeySpec] = &[$(KeySpec::alternative($Kind::NAME, $Kind::PARAMETERS, $Kind::ABOUT),)*];

        $(impl From<$Kind> for Fault {
            #[inline]
            fn from($Kind { $targets $(, $field)* }: $Kind) -> Fault { Fault::$Kind { $targets $(, $field)* } }
        })*
        impl From<Fault> for v2::Fault {
            #[inline]
            fn from(fault: Fault) -> v2::Fault {
                match fault { $(Fault::$Kind { $targets $(, $field)* } => v2::Fault::$Kind { $targets $(, $field)* },)* }
            }
        }
        impl TryFrom<v2::Fault> for Fault {
            type Error = String;

            #[inline]
            fn try_from(fault: v2::Fault) -> Result<Fault, String> {
                match fault {
                    $(v2::Fault::$Kind { $targets $(, $field)* } => Ok(Fault::$Kind { $targets $(, $field)* }),)*
                    _ => Err(format!("the `{}` fault needs `v2::Fault`", fault.kind())),
                }
            }
        }
        impl Fault {
            #[inline]
            fn targets(&self) -> &dyn Targets { match self { $(Fault::$Kind { $targets, .. } => $targets,)* } }
        }
    };
}

frozen_faults! {
    Partition { blocked: Vec<Pair>, shape: PartitionShape },
    Crash { nodes: Vec<NodeId> },
    Pause { nodes: Vec<NodeId> },
    Wipe { node: NodeId },
    PowerCut { nodes: Vec<NodeId>, hold_ms: u64, torn: bool, seed: u64 },
    SlowDisk { nodes: Vec<NodeId>, sync_ms: u64 },
    FailingDisk { nodes: Vec<NodeId> },
    FullDisk { nodes: Vec<NodeId> },
    BitRot { node: NodeId, seed: u64 },
    Links { impaired: Vec<Pair>, scope: LinkScope, conditions: LinkConditions },
    Clock { clocks: Vec<ClockSkew> },
    Leave { nodes: Vec<NodeId>, join: Disk },
    Join { node: NodeId },
    Retire { node: NodeId },
    Replace { node: NodeId, by: NodeId },
    Custom { nodes: Vec<NodeId>, name: FaultName },
    Upgrade { nodes: Vec<NodeId>, gap_ms: u64, recover_within_ms: u64 },
    ReplaceAndReturn { node: NodeId, by: NodeId },
}

impl From<&Fault> for v2::Fault {
    #[inline]
    fn from(fault: &Fault) -> v2::Fault {
        fault.clone().into()
    }
}

impl Fault {
    /// See [`v2::Fault::title`].
    #[inline]
    pub fn title(&self) -> String {
        v2::Fault::from(self).title()
    }

    /// See [`v2::Fault::kind`].
    #[inline]
    pub fn kind(&self) -> &'static str {
        v2::Fault::from(self).kind()
    }

    /// See [`v2::Fault::restarts`].
    #[inline]
    pub fn restarts(&self) -> bool {
        v2::Fault::from(self).restarts()
    }

    /// See [`v2::Fault::is_background`].
    #[inline]
    pub fn is_background(&self) -> bool {
        v2::Fault::from(self).is_background()
    }

    /// See [`v2::Fault::acts_during_injection`].
    #[inline]
    pub fn acts_during_injection(&self) -> bool {
        v2::Fault::from(self).acts_during_injection()
    }

    /// See [`v2::Fault::is_procedure`].
    #[inline]
    pub fn is_procedure(&self) -> bool {
        v2::Fault::from(self).is_procedure()
    }

    /// See [`v2::Fault::needs_disks`].
    #[inline]
    pub fn needs_disks(&self) -> bool {
        v2::Fault::from(self).needs_disks()
    }

    /// See [`v2::Fault::ring_change`].
    #[inline]
    pub fn ring_change(&self) -> Option<RingChange> {
        v2::Fault::from(self).ring_change()
    }

    /// See [`v2::Fault::name`].
    #[inline]
    pub fn name(&self) -> String {
        v2::Fault::from(self).name()
    }

    /// See [`v2::Fault::changes_ring`].
    #[inline]
    pub fn changes_ring(&self) -> bool {
        v2::Fault::from(self).changes_ring()
    }

    /// See [`v2::Fault::processes`].
    #[inline]
    pub fn processes(&self) -> Vec<NodeId> {
        v2::Fault::from(self).processes()
    }

    /// See [`v2::Fault::only_node`].
    #[inline]
    pub fn only_node(&self) -> Option<NodeId> {
        v2::Fault::from(self).only_node()
    }

    /// See [`v2::Fault::problems`].
    #[inline]
    pub fn problems(&self, duration_ms: u64) -> Vec<String> {
        v2::Fault::from(self).problems(duration_ms)
    }

    /// See [`v2::Fault::require`].
    #[inline]
    pub fn require(&self, required: &mut Requirements) {
        v2::Fault::from(self).require(required);
    }

    /// See [`v2::Fault::same_kind`].
    #[inline]
    pub fn same_kind(&self, other: &Fault) -> bool {
        v2::Fault::from(self).same_kind(&other.into())
    }

    /// See [`v2::Fault::effect_summary`].
    #[inline]
    pub fn effect_summary(&self, injected: &Evidence, healed: Option<&Evidence>) -> String {
        v2::Fault::from(self).effect_summary(injected, healed)
    }

    /// See [`v2::Fault::heal_summary`].
    #[inline]
    pub fn heal_summary(&self, healed: &Evidence) -> String {
        v2::Fault::from(self).heal_summary(healed)
    }

    /// See [`v2::Fault::set_ring_change`].
    #[inline]
    pub fn set_ring_change(&mut self, change: RingChange) {
        self.change(|fault| fault.set_ring_change(change));
    }

    /// See [`v2::Fault::set_processes`].
    #[inline]
    pub fn set_processes(&mut self, nodes: &[NodeId]) {
        self.change(|fault| fault.set_processes(nodes));
    }

    /// See [`v2::Fault::exchange`].
    #[inline]
    pub fn exchange(&mut self, one: NodeId, other: NodeId) {
        self.change(|fault| fault.exchange(one, other));
    }

    /// See [`v2::Fault::pairs`].
    #[inline]
    pub fn pairs(&self) -> Option<Pairs<'_>> {
        let fault = v2::Fault::from(self);
        fault.pairs().map(|Pairs { does, alone, .. }| Pairs { does, alone, pairs: self.targets().pairs() })
    }

    /// See [`v2::Fault::empties`].
    #[inline]
    pub fn empties(&self) -> &[NodeId] {
        if v2::Fault::from(self).empties().is_empty() { &[] } else { self.targets().node_slice() }
    }

    /// See [`v2::Fault::custom_name`].
    #[inline]
    pub fn custom_name(&self) -> Option<&str> {
        if let Fault::Custom { name, .. } = self { Some(name.as_str()) } else { None }
    }

    fn change(&mut self, change: impl FnOnce(&mut v2::Fault)) {
        let mut fault = v2::Fault::from(&*self);
        change(&mut fault);
        *self = fault.try_into().expect("a fault keeps its kind");
    }
}

impl ActiveFaults {
    /// The released form of [`Self::combined`].
    pub fn of<'a>(faults: impl IntoIterator<Item = &'a Fault>) -> ActiveFaults {
        ActiveFaults::combined(&faults.into_iter().map(v2::Fault::from).collect::<Vec<_>>())
    }
}

impl Injector {
    /// The released form of [`Self::inject_fault`].
    ///
    /// # Errors
    /// Returns the error of that function.
    pub async fn inject(&self, primitives: &dyn Primitives, id: &str, fault: &Fault) -> HarnessResult<Evidence> {
        self.inject_fault(primitives, id, &fault.into()).await
    }
}
