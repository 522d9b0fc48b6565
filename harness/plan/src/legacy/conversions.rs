//! Defines the conversions between a frozen struct and its successor.

use hearsay_core::{ClusterConfig, internal};

use crate::Zones;

/// Converts the settings of a cluster. The released types hold `near_neighbors` in their zones.
#[inline]
pub(super) fn freeze_cluster(mut cluster: internal::ClusterConfig, zones: &mut Zones) -> Result<ClusterConfig, String> {
    if !zones.is_empty() {
        zones.near_neighbors = std::mem::take(&mut cluster.near_neighbors);
    }
    ClusterConfig::try_from(cluster).map_err(|error| error.0)
}

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Implements `From` and `TryFrom` for the frozen struct `$Name` and `v2::$Name`. The field `$nested`
/// contains a frozen type, which `$up` and `$down` convert. The other fields are copied. A new field
/// of the successor does not compile until the conversion handles it. A field `$added` after the
/// semicolon exists only in the successor, and must have its default value there.
macro_rules! conversions {
    ($Name:ident { $nested:ident: ($up:expr, $down:expr), $($field:ident),* $(,)? $(; $added:ident)? }) => {
        impl From<$Name> for v2::$Name {
            #[inline]
            fn from($Name { $nested, $($field),* }: $Name) -> v2::$Name {
                v2::$Name { $nested: $up, $($field,)* $($added: Default::default())? }
            }
        }

        impl From<&$Name> for v2::$Name {
            #[inline]
            fn from(frozen: &$Name) -> v2::$Name {
                frozen.clone().into()
            }
        }

        impl TryFrom<v2::$Name> for $Name {
            type Error = String;

            #[inline]
            fn try_from(v2::$Name { $nested, $($field,)* $($added)? }: v2::$Name) -> Result<$Name, String> {
                $(if !$crate::legacy::conversions::is_default(&$added) {
                    return Err(format!("`{}` needs `v2::{}`", stringify!($added), stringify!($Name)));
                })?
                Ok($Name { $nested: $down?, $($field),* })
            }
        }
    };
}

pub(crate) use conversions;
