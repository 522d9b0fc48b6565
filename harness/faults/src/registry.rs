//! Makes, of the list in [`super::kinds`], the types that hold any kind of fault, and hands each question on to the kind that it is about.
//!
//! Programs build and match a [`Fault`] by its fields, `Fault::Crash { nodes }`, while a kind is a struct in a file of its own. So a kind is
//! asked on a copy of those fields. What plans ask again and again is answered without one, since pairs may be many.

use super::kind::{AT_LEAST_MAX, FAULT_MIN_MS, Kind, WEIGHT_MAX};
use super::{ActiveFaults, Fault, Variant};
use crate::reading::{DURATION_MAX_MS, KeyDoc, Node, Reader, Span};

/// A [`Variant`] as its kind has it, as a pattern or a value: a tuple of its fields, unless the list says otherwise.
macro_rules! of_kind {
    ($given:tt; $($field:ident)*) => { $given };
    (; $field:ident) => { $field };
    (; $($field:ident)*) => { ($($field),*) };
}

macro_rules! registry {
    ($(
        $file:ident::$Kind:ident { $targets:ident: $Targets:ty $(, $field:ident: $Field:ty)* }
        <- $($Variant:ident $(($($part:ident: $Part:ty),*))? $({ $($named:ident: $Named:ty),* })? $(as $given:tt)?)|+;
    )*) => {
        use futures::future::LocalBoxFuture;
        use serde::{Deserialize, Serialize};

        use $crate::kind::{FaultContext, Kind, Pairs};
        use $crate::reading::{KeyDoc, KeySpec, Node, Reader};
        use $crate::registry::{FaultKind, of_kind, read};
        use $crate::targets::Targets;
        use $crate::{ActiveFaults, Done, Evidence, KindDoc, Requirements, RingChange};

        $(pub use $file::$Kind;)*

        /// What can be done to a cluster, as a plan has it.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(from = "AnyKind", into = "AnyKind")]
        #[expect(missing_docs, reason = "the fields are explained with the struct of each kind")]
        pub enum Fault {
            $(#[doc = concat!("A [`", stringify!($Kind), "`].")] $Kind { $targets: $Targets $(, $field: $Field)* },)*
        }

        /// A fault as the struct of its kind, which says how it is stored.
        #[derive(Serialize, Deserialize)]
        #[serde(rename = "Fault", rename_all = "kebab-case", expecting = "enum Fault")]
        enum AnyKind {
            $($Kind($Kind),)*
        }

        /// What a fault may be, before its targets are drawn.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[expect(missing_docs, reason = "the fields are explained with the `Kind::Variant` of each kind")]
        pub enum Variant {
            $($(#[doc = concat!("Of a [`", stringify!($Kind), "`].")] $Variant $(($($Part),*))? $({ $($named: $Named),* })?,)+)*
        }

        /// What a fault in force remembers.
        #[derive(Debug)]
        pub(super) enum State {
            $($Kind(<$Kind as Kind>::State),)*
        }

        /// All kinds, in the order in which people meet them.
        pub const KINDS: &[KindDoc] = &[$(KindDoc { name: $Kind::NAME, about: $Kind::ABOUT, keys: $Kind::KEYS },)*];

        /// Their names, each with what it does.
        pub const FAULT_KINDS: &[KeyDoc] = &[$(($Kind::NAME, $Kind::ABOUT),)*];

        /// All kinds with the types and defaults of their parameters.
        pub const FAULT_SPECS: &[KeySpec] = &[$(KeySpec::alternative($Kind::NAME, $Kind::PARAMETERS, $Kind::ABOUT),)*];

        /// Reads the parameters of the kind of this name, in a cluster of so many nodes (unknown after a mistake there).
        pub fn read_kind(name: &str, parameters: &Node, nodes: Option<u16>, reader: &mut Reader) -> Option<FaultKind> {
            $(if name == $Kind::NAME {
                let variant = |variant| match variant {
                    $(of_kind!($($given)?; $($($part)*)? $($($named)*)?) => Variant::$Variant $(($($part),*))? $({ $($named),* })?,)+
                };
                return read::<$Kind>(parameters, nodes, variant, reader);
            })*
            unreachable!("{name} was read as one of the kinds")
        }

        impl Variant {
            /// A number that stays the same when the variants of a campaign change.
            pub fn code(&self) -> u64 {
                match *self {
                    $($(Variant::$Variant $(($($part),*))? $({ $($named),* })? => {
                        $Kind::code(&of_kind!($($given)?; $($($part)*)? $($($named)*)?))
                    })+)*
                }
            }

            /// Draws its targets among so many nodes.
            pub fn draw(&self, nodes: u16, random: &mut impl rand::Rng) -> Fault {
                match *self {
                    $($(Variant::$Variant $(($($part),*))? $({ $($named),* })? => {
                        $Kind::draw(&of_kind!($($given)?; $($($part)*)? $($($named)*)?), nodes, random).into()
                    })+)*
                }
            }

            /// Whether it is in force beside all others.
            pub fn is_background(&self) -> bool {
                match self { $($(Variant::$Variant { .. })|+ => $Kind::IS_BACKGROUND,)* }
            }
        }

        $(impl From<$Kind> for Fault {
            fn from($Kind { $targets $(, $field)* }: $Kind) -> Fault {
                Fault::$Kind { $targets $(, $field)* }
            }
        })*

        impl From<AnyKind> for Fault {
            fn from(fault: AnyKind) -> Fault {
                match fault { $(AnyKind::$Kind(fault) => fault.into(),)* }
            }
        }

        impl From<Fault> for AnyKind {
            fn from(fault: Fault) -> AnyKind {
                match fault { $(Fault::$Kind { $targets $(, $field)* } => AnyKind::$Kind($Kind { $targets $(, $field)* }),)* }
            }
        }

        impl Fault {
            fn to_kind(&self) -> AnyKind {
                self.clone().into()
            }

            pub(super) fn targets(&self) -> &dyn Targets {
                match self { $(Fault::$Kind { $targets, .. } => $targets,)* }
            }

            pub(super) fn targets_mut(&mut self) -> &mut dyn Targets {
                match self { $(Fault::$Kind { $targets, .. } => $targets,)* }
            }

            /// Its name with what matters of its parameters, such as `partition halves`.
            pub fn title(&self) -> String {
                match self.to_kind() { $(AnyKind::$Kind(fault) => fault.title(),)* }
            }

            /// The name of its kind.
            pub fn kind(&self) -> &'static str {
                match self { $(Fault::$Kind { .. } => $Kind::NAME,)* }
            }

            /// The directed pairs that it cuts or impairs.
            pub fn pairs(&self) -> Option<Pairs<'_>> {
                let words = match self { $(Fault::$Kind { .. } => $Kind::OF_PAIRS,)* };
                words.map(|words| Pairs { pairs: self.targets().pairs(), ..words })
            }

            /// The nodes whose disk may be empty afterwards. They have to catch up, and nothing else may happen meanwhile.
            pub fn empties(&self) -> &[NodeId] {
                let nodes = self.targets().node_slice();
                if !nodes.is_empty() && match self.to_kind() { $(AnyKind::$Kind(fault) => fault.empties(),)* } { nodes } else { &[] }
            }

            /// Whether healing it starts processes again.
            pub fn restarts(&self) -> bool {
                match self { $(Fault::$Kind { .. } => $Kind::TAKES_DOWN,)* }
            }

            /// Whether it is in force beside all others: it takes no process and no data away, and does not count for `at_once`.
            pub fn is_background(&self) -> bool {
                match self { $(Fault::$Kind { .. } => $Kind::IS_BACKGROUND,)* }
            }

            /// Whether it does nothing where nodes' disks are plain directories.
            pub fn needs_disks(&self) -> bool {
                match self { $(Fault::$Kind { .. } => $Kind::NEEDS_DISKS,)* }
            }

            /// How it changes who is on the ring.
            pub fn ring_change(&self) -> Option<RingChange> {
                self.targets().node_slice().first()?;
                match self.to_kind() { $(AnyKind::$Kind(fault) => fault.ring_change(),)* }
            }

            /// Names who comes and who goes; the nodes of a change are known when all faults before it are.
            pub fn take_ring_change(&mut self, change: RingChange) {
                *self = match self.to_kind() {
                    $(AnyKind::$Kind(mut fault) => {
                        fault.take_ring_change(change);
                        fault.into()
                    })*
                };
            }

            /// What keeps it from being carried out, a sentence each that follows its id; `duration_ms` is how long it lasts.
            pub fn problems(&self, duration_ms: u64) -> Vec<String> {
                match self.to_kind() { $(AnyKind::$Kind(fault) => fault.problems(duration_ms),)* }
            }

            pub(super) fn take_effect(&self, active: &mut ActiveFaults) {
                match self.to_kind() { $(AnyKind::$Kind(fault) => fault.take_effect(&self.processes(), active),)* }
            }

            /// What the cluster has to show once it is healed.
            pub fn require(&self, required: &mut Requirements) {
                match self.to_kind() { $(AnyKind::$Kind(fault) => fault.require(&self.processes(), required),)* }
            }

            // Boxed, since a future is compiled again in each crate that awaits it.
            pub(super) fn make<'a>(&'a self, context: &'a FaultContext<'_>, evidence: &'a mut Evidence) -> LocalBoxFuture<'a, Done<State>> {
                Box::pin(async move {
                    Ok(match self.to_kind() { $(AnyKind::$Kind(fault) => State::$Kind(fault.make(context, evidence).await?),)* })
                })
            }

            pub(super) fn heal<'a>(
                &'a self,
                state: State,
                context: &'a FaultContext<'_>,
                evidence: &'a mut Evidence,
            ) -> LocalBoxFuture<'a, Done<()>> {
                Box::pin(async move {
                    match (self.to_kind(), state) {
                        $((AnyKind::$Kind(fault), State::$Kind(state)) => fault.heal(state, context, evidence).await,)*
                        (_, state) => unreachable!("{} remembers {state:?}", self.kind()),
                    }
                })
            }

            pub(super) fn bit_words(&self, made: &Evidence, healed: Option<&Evidence>) -> String {
                match self.to_kind() { $(AnyKind::$Kind(fault) => fault.bit_words(made, healed),)* }
            }

            pub(super) fn healed_words(&self, healed: &Evidence) -> String {
                match self.to_kind() { $(AnyKind::$Kind(fault) => fault.healed_words(healed),)* }
            }
        }
    };
}

pub(super) use {of_kind, registry};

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

impl ActiveFaults {
    /// What all these faults together do.
    pub fn of<'a>(faults: impl IntoIterator<Item = &'a Fault>) -> ActiveFaults {
        let mut active = ActiveFaults::default();
        faults.into_iter().for_each(|fault| fault.take_effect(&mut active));
        active
    }
}

/// A family of faults in a campaign.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultKind {
    /// What it may be. All of the same kind.
    pub variants: Vec<Variant>,
    /// From start to healing.
    pub duration: Span,
    /// No other fault for so long before its start and after its healing.
    pub quiet_ms: u64,
    /// So many of them are in every plan; the variants take turns.
    pub at_least: u32,
    /// Weight among the kinds that fill the rest of the phase.
    pub weight: u32,
}

impl FaultKind {
    /// Whether its faults are in force beside all others ([`Kind::IS_BACKGROUND`]).
    pub fn is_background(&self) -> bool {
        self.variants.iter().any(Variant::is_background)
    }

    /// The name of earlier releases.
    #[deprecated(note = "use `is_background`")]
    pub fn is_beside(&self) -> bool {
        self.is_background()
    }
}

/// Reads a kind with what all kinds have in common.
pub(super) fn read<K: Kind>(
    parameters: &Node,
    nodes: Option<u16>,
    variant: fn(K::Variant) -> Variant,
    reader: &mut Reader,
) -> Option<FaultKind> {
    let fields = reader.section(parameters, K::NAME, K::PARAMETERS)?;
    let variants = K::read(&fields, nodes, reader);
    let duration = fields.need("for", reader).and_then(|node| reader.span(node, "for", FAULT_MIN_MS..=DURATION_MAX_MS));
    let given = |key: &str| if fields.knows(key) { fields.get(key) } else { None };
    let quiet_ms = match given("quiet") {
        Some(node) => reader.duration_ms(node, "quiet", 0..=DURATION_MAX_MS),
        None => Some(variants.as_ref().map_or(0, |variants| K::quiet_ms(variants))),
    };
    let once_each = variants.as_ref().map(|variants| u32::try_from(variants.len()).expect("few variants"));
    let at_least = match given("at_least") {
        Some(node) => reader.number(node, "at_least", 0..=AT_LEAST_MAX),
        None => once_each,
    };
    let weight = match given("weight") {
        Some(node) => reader.number(node, "weight", 0..=WEIGHT_MAX),
        None => Some(u32::from(fields.knows("weight"))),
    };
    Some(FaultKind {
        variants: variants?.into_iter().map(variant).collect(),
        duration: duration?,
        quiet_ms: quiet_ms?,
        at_least: at_least?,
        weight: weight?,
    })
}
