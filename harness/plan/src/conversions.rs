//! Defines the conversions between a frozen struct and its successor.

/// Implements `From` and `TryFrom` for the frozen struct `$Name` and `v2::$Name`. The field `$nested`
/// contains a frozen type, which `$up` and `$down` convert. The other fields are copied. A new field
/// of the successor does not compile until the conversion handles it.
macro_rules! conversions {
    ($Name:ident { $nested:ident: ($up:expr, $down:expr), $($field:ident),* $(,)? }) => {
        impl From<$Name> for v2::$Name {
            fn from($Name { $nested, $($field),* }: $Name) -> v2::$Name {
                v2::$Name { $nested: $up, $($field),* }
            }
        }

        impl From<&$Name> for v2::$Name {
            fn from(frozen: &$Name) -> v2::$Name {
                frozen.clone().into()
            }
        }

        impl TryFrom<v2::$Name> for $Name {
            type Error = String;

            fn try_from(v2::$Name { $nested, $($field),* }: v2::$Name) -> Result<$Name, String> {
                Ok($Name { $nested: $down?, $($field),* })
            }
        }
    };
}

pub(crate) use conversions;
