//! [`Variant`], which describes a fault in a campaign before its targets are chosen.

use rand::Rng;

use super::fault::Fault;
use crate::Target;
use crate::kind::{FAULT_MIN_MS, Kind};
use crate::kinds::bit_rot::BitRot;
use crate::kinds::clock::Clock;
use crate::kinds::connection_reset::ConnectionReset;
use crate::kinds::crash::Crash;
use crate::kinds::custom::Custom;
use crate::kinds::failing_disk::FailingDisk;
use crate::kinds::full_disk::FullDisk;
use crate::kinds::join::Join;
use crate::kinds::leave::Leave;
use crate::kinds::links::{LinkRanges, Links};
use crate::kinds::lost_replies::LostReplies;
use crate::kinds::partition::Partition;
use crate::kinds::pause::Pause;
use crate::kinds::power_cut::PowerCut;
use crate::kinds::replace::Replace;
use crate::kinds::replace_and_return::ReplaceAndReturn;
use crate::kinds::restore::Restore;
use crate::kinds::retire::Retire;
use crate::kinds::slow_disk::SlowDisk;
use crate::kinds::upgrade::Upgrade;
use crate::kinds::wipe::Wipe;
use crate::link::LinkScope;
use crate::reading::{Node, Reader, Span};
use crate::{Disk, FaultName, PartitionShape, Size, When};

/// The parameters of a fault, before its targets are chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "the `Kind::Variant` of each kind documents its fields")]
#[non_exhaustive]
pub enum Variant {
    /// A [`Partition`].
    Partition(PartitionShape),
    /// A [`Crash`].
    Crash(Size),
    /// A [`Pause`].
    Pause(Size),
    /// A [`Wipe`].
    Wipe,
    /// A [`PowerCut`] that may tear unsynced writes.
    PowerCut(Size),
    /// A [`PowerCut`] that loses unsynced writes completely.
    UntornPowerCut(Size),
    /// A [`SlowDisk`].
    SlowDisk(Size, Span),
    /// A [`FailingDisk`].
    FailingDisk(Size),
    /// A [`FullDisk`].
    FullDisk(Size),
    /// A [`BitRot`].
    BitRot,
    /// A [`Links`].
    Links(LinkScope, LinkRanges),
    /// A [`Clock`].
    Clock { size: Size, offset_ns: (i64, i64), drift_ppb: (i64, i64) },
    /// A [`Leave`].
    Leave(Size, Disk),
    /// A [`Join`].
    Join,
    /// A [`Retire`].
    Retire,
    /// A [`Replace`].
    Replace,
    /// A [`Custom`] fault.
    Custom(FaultName, Size),
    /// An [`Upgrade`].
    Upgrade { size: Size, gap_ms: u64, recover_within_ms: u64 },
    /// A [`ReplaceAndReturn`].
    ReplaceAndReturn,
    /// A [`Restore`], with the ages of its backups.
    Restore(Span),
    /// A [`LostReplies`], with the percentage of replies.
    LostReplies(Size, u8),
    /// A [`ConnectionReset`], with the percentage of replies.
    ConnectionReset(Size, u8),
}

/// Calls `function::<K>(variant, arguments...)`, where `K` is the kind and `variant` is its
/// [`Kind::Variant`].
macro_rules! dispatch {
    ($variant:expr, $function:ident $(, $argument:expr)*) => {
        match $variant {
            Variant::Partition(shape) => $function::<Partition>(shape $(, $argument)*),
            Variant::Crash(size) => $function::<Crash>(size $(, $argument)*),
            Variant::Pause(size) => $function::<Pause>(size $(, $argument)*),
            Variant::Wipe => $function::<Wipe>(() $(, $argument)*),
            Variant::Restore(age) => $function::<Restore>(age $(, $argument)*),
            Variant::PowerCut(size) => $function::<PowerCut>((size, true) $(, $argument)*),
            Variant::UntornPowerCut(size) => $function::<PowerCut>((size, false) $(, $argument)*),
            Variant::SlowDisk(size, sync) => $function::<SlowDisk>((size, sync) $(, $argument)*),
            Variant::FailingDisk(size) => $function::<FailingDisk>(size $(, $argument)*),
            Variant::FullDisk(size) => $function::<FullDisk>(size $(, $argument)*),
            Variant::LostReplies(size, percent) => $function::<LostReplies>((size, percent) $(, $argument)*),
            Variant::ConnectionReset(size, percent) => $function::<ConnectionReset>((size, percent) $(, $argument)*),
            Variant::BitRot => $function::<BitRot>(() $(, $argument)*),
            Variant::Links(scope, ranges) => $function::<Links>((scope, ranges) $(, $argument)*),
            Variant::Clock { size, offset_ns, drift_ppb } => $function::<Clock>((size, offset_ns, drift_ppb) $(, $argument)*),
            Variant::Leave(size, join) => $function::<Leave>((size, join) $(, $argument)*),
            Variant::Join => $function::<Join>(() $(, $argument)*),
            Variant::Retire => $function::<Retire>(() $(, $argument)*),
            Variant::Replace => $function::<Replace>(() $(, $argument)*),
            Variant::ReplaceAndReturn => $function::<ReplaceAndReturn>(() $(, $argument)*),
            Variant::Custom(name, size) => $function::<Custom>((name, size) $(, $argument)*),
            Variant::Upgrade { size, gap_ms, recover_within_ms } => $function::<Upgrade>((size, gap_ms, recover_within_ms) $(, $argument)*),
        }
    };
}

/// Reads the parameters of the kind `name`. `nodes` is the size of the cluster, or `None` if that
/// is invalid.
///
/// # Panics
/// Panics if `name` is not in [`KINDS`](crate::internal::KINDS).
pub fn read_kind(name: &str, parameters: &Node, nodes: Option<u16>, reader: &mut Reader) -> Option<FaultKind> {
    match name {
        Partition::NAME => read::<Partition>(parameters, nodes, Variant::Partition, reader),
        Crash::NAME => read::<Crash>(parameters, nodes, Variant::Crash, reader),
        Pause::NAME => read::<Pause>(parameters, nodes, Variant::Pause, reader),
        Wipe::NAME => read::<Wipe>(parameters, nodes, |()| Variant::Wipe, reader),
        Restore::NAME => read::<Restore>(parameters, nodes, Variant::Restore, reader),
        PowerCut::NAME => read::<PowerCut>(
            parameters,
            nodes,
            |(size, torn)| if torn { Variant::PowerCut(size) } else { Variant::UntornPowerCut(size) },
            reader,
        ),
        SlowDisk::NAME => read::<SlowDisk>(parameters, nodes, |(size, sync)| Variant::SlowDisk(size, sync), reader),
        FailingDisk::NAME => read::<FailingDisk>(parameters, nodes, Variant::FailingDisk, reader),
        FullDisk::NAME => read::<FullDisk>(parameters, nodes, Variant::FullDisk, reader),
        BitRot::NAME => read::<BitRot>(parameters, nodes, |()| Variant::BitRot, reader),
        Links::NAME => read::<Links>(parameters, nodes, |(scope, ranges)| Variant::Links(scope, ranges), reader),
        LostReplies::NAME => {
            read::<LostReplies>(parameters, nodes, |(size, percent)| Variant::LostReplies(size, percent), reader)
        }
        ConnectionReset::NAME => read::<ConnectionReset>(
            parameters,
            nodes,
            |(size, percent)| Variant::ConnectionReset(size, percent),
            reader,
        ),
        Clock::NAME => read::<Clock>(
            parameters,
            nodes,
            |(size, offset_ns, drift_ppb)| Variant::Clock { size, offset_ns, drift_ppb },
            reader,
        ),
        Leave::NAME => read::<Leave>(parameters, nodes, |(size, join)| Variant::Leave(size, join), reader),
        Join::NAME => read::<Join>(parameters, nodes, |()| Variant::Join, reader),
        Retire::NAME => read::<Retire>(parameters, nodes, |()| Variant::Retire, reader),
        Replace::NAME => read::<Replace>(parameters, nodes, |()| Variant::Replace, reader),
        ReplaceAndReturn::NAME => read::<ReplaceAndReturn>(parameters, nodes, |()| Variant::ReplaceAndReturn, reader),
        Custom::NAME => read::<Custom>(parameters, nodes, |(name, size)| Variant::Custom(name, size), reader),
        Upgrade::NAME => read::<Upgrade>(
            parameters,
            nodes,
            |(size, gap_ms, recover_within_ms)| Variant::Upgrade { size, gap_ms, recover_within_ms },
            reader,
        ),
        _ => unreachable!("{name} was read as one of the kinds"),
    }
}

impl Variant {
    /// A number that identifies the variant, independently of the campaign's other variants.
    pub fn code(&self) -> u64 {
        fn code<K: Kind>(variant: K::Variant) -> u64 {
            K::code(&variant)
        }
        dispatch!(*self, code)
    }

    /// Chooses random targets in a cluster of `nodes` nodes.
    pub fn draw(&self, nodes: u16, random: &mut impl Rng) -> Fault {
        fn draw<K: Kind + Into<Fault>>(variant: K::Variant, nodes: u16, random: &mut impl Rng) -> Fault {
            K::draw(&variant, nodes, random).into()
        }
        dispatch!(*self, draw, nodes, random)
    }

    /// Whether the fault acts on TCP connections.
    pub fn disrupts_connections(&self) -> bool {
        matches!(self, Variant::LostReplies(..) | Variant::ConnectionReset(..))
    }

    /// Whether the fault may overlap with all others.
    pub fn is_background(&self) -> bool {
        fn is_background<K: Kind>(_variant: K::Variant) -> bool {
            K::IS_BACKGROUND
        }
        dispatch!(*self, is_background)
    }
}

/// One entry in a campaign's list of faults, with its variants and scheduling parameters.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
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
