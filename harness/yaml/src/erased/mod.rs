//! Deserializes any type with one compiled copy of the YAML deserializer.
//!
//! `serde_yaml::from_str::<T>` compiles about 15 kB of machine code for each struct and enum in `T`.
//! Here, the parser and the target type see each other only through trait objects. [`parser`] wraps
//! the parser and is compiled once. [`target`] is the thin part that is compiled for each type.
//!
//! The `erased-serde` crate has the same purpose, but it converts the parser's errors to text, which
//! loses their positions.

mod error;
mod parser;
mod target;
#[cfg(test)]
mod tests;

use serde::de::DeserializeOwned;

use error::Error;

/// Deserializes a document like `serde_yaml::from_str_with_options` with `coerce_quoted_scalars`, except that
/// a YAML tag does not
/// name a variant inside a flattened or untagged value.
///
/// # Errors
///
/// Returns the parser's error if the text is not valid YAML or does not match `T`.
pub fn deserialize<T: DeserializeOwned>(text: &str, options: serde_yaml::Options) -> Result<T, serde_yaml::Error> {
    let mut value = None;
    parser::parse(text, options, &mut |source| {
        value = Some(T::deserialize(source)?);
        Ok(())
    })?;
    Ok(value.expect(CALLED_ONCE))
}

const CALLED_ONCE: &str = "Serde uses each deserializer, seed and visitor exactly once";

/// A `DeserializeSeed` that stores its own result.
type Seed<'a> = &'a mut dyn FnMut(&mut dyn Source) -> Result<(), Error>;

/// A `Visitor` that stores its own result.
type Visit<'a> = &'a mut dyn FnMut(Found<'_>) -> Result<(), Error>;

/// A `Deserializer`.
trait Source {
    fn read(&mut self, wanted: Wanted, visit: Visit<'_>) -> Result<(), Error>;
}

/// A `SeqAccess`. After the last item, it does not call the seed.
trait Items {
    fn item(&mut self, seed: Seed<'_>) -> Result<(), Error>;
}

/// A `MapAccess`. After the last key, it does not call the seed.
trait Entries {
    fn key(&mut self, seed: Seed<'_>) -> Result<(), Error>;
    fn value(&mut self, seed: Seed<'_>) -> Result<(), Error>;
}

/// An `EnumAccess`, which becomes its `VariantAccess` once the name has been read.
trait Variant {
    fn name(&mut self, seed: Seed<'_>) -> Result<(), Error>;
    fn content(&mut self, content: Content<'_>) -> Result<(), Error>;
}

/// A method of `VariantAccess`, with its arguments.
enum Content<'a> {
    Unit,
    Newtype(Seed<'a>),
    Tuple(usize, Visit<'a>),
    Struct(Names, Visit<'a>),
}

/// The fields of a struct or the variants of an enum.
type Names = &'static [&'static str];

/// A method of `Deserializer`, with its arguments.
#[derive(Clone, Copy)]
enum Wanted {
    Any,
    Bool,
    I8,
    I16,
    I32,
    I64,
    U8,
    U16,
    U32,
    U64,
    F32,
    F64,
    Char,
    Str,
    String,
    Bytes,
    Option,
    Unit,
    UnitStruct(&'static str),
    Newtype(&'static str),
    Seq,
    Tuple(usize),
    TupleStruct(&'static str, usize),
    Map,
    Struct(&'static str, Names),
    Enum(&'static str, Names),
    Identifier,
    Ignored,
}

/// A method of `Visitor`, with its argument. Numbers are widened after the parser has checked their range.
enum Found<'a> {
    Bool(bool),
    Signed(i64),
    Unsigned(u64),
    Float(f64),
    Str(&'a str),
    Bytes(&'a [u8]),
    Unit,
    None,
    Some(&'a mut dyn Source),
    Newtype(&'a mut dyn Source),
    Seq(&'a mut dyn Items),
    Map(&'a mut dyn Entries),
    Enum(&'a mut dyn Variant),
}
