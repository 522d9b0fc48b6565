//! [`Variant`], which describes a fault in a campaign before its targets are chosen.

use rand::Rng;

use super::dynamic::Constants;
use super::fault::Fault;
use crate::kind::{FAULT_MIN_MS, Kind};
use crate::kinds::*;
use crate::link::LinkScope;
use crate::lookups::LookupFailure;
use crate::packets::PacketChoice;
use crate::reading::{Node, Reader, Span};
use crate::{Disk, FaultName, PartitionShape, Size, Target, When};

/// Defines [`Variant`], and the functions that convert it to and from the [`Kind::Variant`] of each kind.
macro_rules! variants {
    ($($(#[$of_kind:meta])? $Kind:ident $fields:tt => [
        $($Name:ident $(($($item:ident: $Item:ty),*))? $({ $($field:ident: $Field:ty),* })? = $value:tt),+
    ],)* ; $($derived:tt)*) => {
        /// The parameters of a fault, before its targets are chosen.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[expect(missing_docs, reason = "the `Kind::Variant` of each kind documents its fields")]
        pub enum Variant {
            $($(
                #[doc = concat!("A `", stringify!($Kind), "` with the variant `", stringify!($value), "`.")]
                $Name $(($($Item),*))? $({ $($field: $Field),* })?,
            )+)*
        }

        /// Reads the parameters of the kind `name`. `nodes` is the size of the cluster, or `None` if that
        /// is invalid.
        ///
        /// # Panics
        /// Panics if `name` is not in [`KINDS`](super::KINDS).
        pub fn read_kind(name: &str, parameters: &Node, nodes: Option<u16>, reader: &mut Reader) -> Option<FaultKind> {
            match name {
                $($Kind::NAME => {
                    let wrap = |value| match value { $($value => Variant::$Name $(($($item),*))? $({ $($field),* })?,)+ };
                    read::<$Kind>(parameters, nodes, wrap, reader)
                })*
                _ => unreachable!("{name} was read as one of the kinds"),
            }
        }

        impl Variant {
            /// A number that identifies the variant, independently of the campaign's other variants.
            pub fn code(&self) -> u64 {
                match *self {
                    $($(Variant::$Name $(($($item),*))? $({ $($field),* })? => <$Kind as Kind>::code(&$value),)+)*
                }
            }

            /// Chooses random targets in a cluster of `nodes` nodes.
            pub fn draw(&self, nodes: u16, random: &mut impl Rng) -> Fault {
                match *self {
                    $($(Variant::$Name $(($($item),*))? $({ $($field),* })? => {
                        <$Kind as Kind>::draw(&$value, nodes, random).into()
                    })+)*
                }
            }

            pub(crate) fn constants(&self) -> Constants {
                match self { $($(Variant::$Name { .. } => Constants::of::<$Kind>(),)+)* }
            }
        }
    };
}

with_kinds!(variants);

impl Variant {
    /// Whether the fault acts on TCP connections.
    pub fn disrupts_connections(&self) -> bool {
        self.constants().disrupts_connections
    }

    /// Whether the fault may overlap with all others.
    pub fn is_background(&self) -> bool {
        self.constants().is_background
    }
}

/// One entry in a campaign's list of faults, with its variants and scheduling parameters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultKind {
    /// The variants to choose from. They are all of the same kind.
    pub variants: Vec<Variant>,
    /// The time from injection to healing.
    pub duration: Span,
    /// The time before injection and after healing during which no other fault is active.
    pub quiet_ms: u64,
    /// The minimum number of these faults in every plan. The variants are used in rotation.
    pub at_least: u32,
    /// The relative probability of this kind among the faults that fill the rest of the phase.
    pub weight: u32,
    /// The nodes among which the faults choose. `None` leaves that to the schedule.
    pub target: Option<Target>,
    /// The event for which the faults wait.
    pub when: Option<When>,
    /// The nodes whose connections to the target are disrupted. `None` stands for the clients. For a
    /// partition or degraded links, they are the other side, and `None` stands for all other nodes.
    pub callers: Option<Target>,
    /// Whether the entry is a partition without `shapes`, which separates its entire target from the other nodes.
    pub separates_target: bool,
    /// The packets that a partition or degraded links affect.
    pub packets: PacketChoice,
}

impl FaultKind {
    /// Creates an entry that occurs once for each variant, and has no quiet time, target or trigger.
    pub fn new(variants: Vec<Variant>, duration: Span) -> FaultKind {
        let at_least = u32::try_from(variants.len()).unwrap_or(u32::MAX);
        FaultKind {
            variants,
            duration,
            quiet_ms: 0,
            at_least,
            weight: 1,
            target: None,
            when: None,
            callers: None,
            separates_target: false,
            packets: PacketChoice::All,
        }
    }

    /// Whether these faults may overlap with all others ([`Kind::IS_BACKGROUND`]). A quiet time forbids that.
    pub fn is_background(&self) -> bool {
        self.quiet_ms == 0 && self.variants.iter().any(Variant::is_background)
    }
}

/// Reads the variants of kind `K` and the scheduling parameters that all kinds share.
fn read<K: Kind>(
    parameters: &Node,
    nodes: Option<u16>,
    variant: fn(K::Variant) -> Variant,
    reader: &mut Reader,
) -> Option<FaultKind> {
    let fields = reader.section(parameters, K::NAME, K::PARAMETERS)?;
    let variants = K::read(&fields, nodes, reader);
    let duration = fields.span("for", reader);

    let quiet_ms = fields.number_or("quiet", variants.as_ref().map_or(0, |variants| K::quiet_ms(variants)), reader);
    let once_each =
        variants.as_ref().map(|variants| u32::try_from(variants.len()).expect("the number of variants fits in a u32"));
    let at_least = fields.number_or("at_least", once_each.unwrap_or(0), reader);
    let weight = if fields.knows("weight") { fields.number("weight", reader) } else { Some(0) };

    let when = fields.knows("when").then(|| When::read(fields.get("when")?, reader)).flatten();
    // The quiet time leaves room for the crash that provokes the event.
    let quiet_ms = quiet_ms.map(|quiet_ms| if when.is_some() { quiet_ms + FAULT_MIN_MS + 1 } else { quiet_ms });

    Some(FaultKind {
        packets: PacketChoice::read(&fields, reader)?,
        variants: variants?.into_iter().map(variant).collect(),
        duration: duration?,
        quiet_ms: quiet_ms?,
        at_least: at_least?,
        weight: weight?,
        // The campaign parser reads `target`, because only it knows the subject's roles.
        target: None,
        callers: None,
        separates_target: false,
        when,
    })
}
