//! The frozen [`Variant`] and [`FaultKind`], whose methods convert them to their successors.

use rand::Rng;

use super::fault::{Fault, KINDS};
use crate::kind::Kind;
use crate::kinds::{LinkRanges, Partition};
use crate::link::LinkScope;
use crate::packets::PacketChoice;
use crate::reading::{Mistake, Node, Reader, Span, Value};
use crate::{Disk, FaultName, PartitionShape, Size, Target, When, v2};

/// Defines the frozen [`Variant`] and its conversions. The fields of a tuple have names only here.
macro_rules! frozen_variants {
    ($($Name:ident $(($($item:ident: $Item:ty),*))? $({ $($field:ident: $Field:ty),* })?,)*) => {
        /// The parameters of a [`Fault`]. [`v2::Variant`] holds the parameters of a fault of any kind.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[expect(missing_docs, reason = "the successor documents the variants")]
        pub enum Variant { $($Name $(($($Item),*))? $({ $($field: $Field),* })?,)* }

        impl From<Variant> for v2::Variant {
            #[inline]
            fn from(variant: Variant) -> v2::Variant {
                match variant {
                    $(Variant::$Name $(($($item),*))? $({ $($field),* })? => v2::Variant::$Name $(($($item),*))? $({ $($field),* })?,)*
                }
            }
        }

        impl TryFrom<v2::Variant> for Variant {
            type Error = String;

            #[inline]
            fn try_from(variant: v2::Variant) -> Result<Variant, String> {
                match variant {
                    $(v2::Variant::$Name $(($($item),*))? $({ $($field),* })? => Ok(Variant::$Name $(($($item),*))? $({ $($field),* })?),)*
                    _ => Err(format!("the `{}` fault needs `v2::Variant`", variant.constants().name)),
                }
            }
        }
    };
}

frozen_variants! {
    Partition(shape: PartitionShape),
    Crash(size: Size),
    Pause(size: Size),
    Wipe,
    PowerCut(size: Size),
    UntornPowerCut(size: Size),
    SlowDisk(size: Size, sync: Span),
    FailingDisk(size: Size),
    FullDisk(size: Size),
    BitRot,
    Links(scope: LinkScope, ranges: LinkRanges),
    Clock { size: Size, offset_ns: (i64, i64), drift_ppb: (i64, i64) },
    Leave(size: Size, join: Disk),
    Join,
    Retire,
    Replace,
    Custom(name: FaultName, size: Size),
    Upgrade { size: Size, gap_ms: u64, recover_within_ms: u64 },
    ReplaceAndReturn,
}

impl Variant {
    /// See [`v2::Variant::code`].
    #[inline]
    pub fn code(&self) -> u64 {
        v2::Variant::from(*self).code()
    }

    /// See [`v2::Variant::draw`].
    pub fn draw(&self, nodes: u16, random: &mut impl Rng) -> Fault {
        v2::Variant::from(*self).draw(nodes, random).try_into().expect("a fault has the kind of its variant")
    }

    /// See [`v2::Variant::is_background`].
    #[inline]
    pub fn is_background(&self) -> bool {
        v2::Variant::from(*self).is_background()
    }
}

/// The frozen form of [`v2::FaultKind`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the successor documents the fields")]
pub struct FaultKind {
    pub variants: Vec<Variant>,
    pub duration: Span,
    pub quiet_ms: u64,
    pub at_least: u32,
    pub weight: u32,
    pub target: Option<Target>,
    pub when: Option<When>,
}

impl FaultKind {
    /// See [`v2::FaultKind::is_background`].
    #[inline]
    pub fn is_background(&self) -> bool {
        v2::FaultKind::from(self.clone()).is_background()
    }
}

impl From<FaultKind> for v2::FaultKind {
    #[inline]
    fn from(FaultKind { variants, duration, quiet_ms, at_least, weight, target, when }: FaultKind) -> v2::FaultKind {
        let variants = variants.into_iter().map(Into::into).collect();
        v2::FaultKind {
            variants,
            duration,
            quiet_ms,
            at_least,
            weight,
            target,
            when,
            callers: None,
            separates_target: false,
            packets: PacketChoice::All,
        }
    }
}

impl TryFrom<v2::FaultKind> for FaultKind {
    type Error = String;

    #[inline]
    fn try_from(kind: v2::FaultKind) -> Result<FaultKind, String> {
        let v2::FaultKind {
            variants,
            duration,
            quiet_ms,
            at_least,
            weight,
            target,
            when,
            callers,
            separates_target,
            packets,
        } = kind;
        let variants = variants.into_iter().map(Variant::try_from).collect::<Result<_, _>>()?;
        if callers.is_some() || separates_target {
            return Err("`from` and a partition without `shapes` need `v2::FaultKind`".to_owned());
        }
        if packets != PacketChoice::All {
            return Err("`protocol`, `ports`, `reject` and `mtu` need `v2::FaultKind`".to_owned());
        }
        Ok(FaultKind { variants, duration, quiet_ms, at_least, weight, target, when })
    }
}

/// The released form of [`v2::read_kind`].
///
/// # Panics
/// Panics if `name` is not in [`KINDS`].
#[inline]
pub fn read_kind(name: &str, parameters: &Node, nodes: Option<u16>, reader: &mut Reader) -> Option<FaultKind> {
    assert!(KINDS.iter().any(|kind| kind.name == name), "{name} is not a kind of `Fault`");
    if name == Partition::NAME
        && matches!(&parameters.value, Value::Map(keys) if keys.iter().all(|(key, _)| key.name != "shapes"))
    {
        // Only the successor can describe a partition without `shapes`.
        reader.section(parameters, name, Partition::PARAMETERS)?.need("shapes", reader)?;
    }
    let kind = FaultKind::try_from(v2::read_kind(name, parameters, nodes, reader)?);
    kind.map_err(|message| reader.note(Mistake::new(parameters.place, message))).ok()
}
