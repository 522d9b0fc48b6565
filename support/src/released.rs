//! Converts between a released struct and its current form.

/// Implements `From` in both directions, and from a reference to the released struct. The `same`
/// fields are moved. Each further field has an expression that converts it in either direction.
/// A new field of the current struct does not compile until the conversion handles it.
#[doc(hidden)]
#[macro_export]
macro_rules! convert_released {
    ($Released:ident, $Current:path, same [$($same:ident),*] $(, $field:ident: $value:expr)* $(,)?) => {
        const _: () = {
            use $Current as Current;

            impl From<$Released> for Current {
                #[inline]
                fn from($Released { $($same,)* $($field,)* }: $Released) -> Self {
                    Self { $($same,)* $($field: $value,)* }
                }
            }

            impl From<&$Released> for Current {
                #[inline]
                fn from(released: &$Released) -> Self {
                    released.clone().into()
                }
            }

            impl From<Current> for $Released {
                #[inline]
                fn from(Current { $($same,)* $($field,)* }: Current) -> Self {
                    Self { $($same,)* $($field: $value,)* }
                }
            }
        };
    };
}
