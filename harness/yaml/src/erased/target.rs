//! Implements Serde's traits for the trait objects. This code is compiled for each target type.

use serde::de::{self, DeserializeSeed, Deserializer, EnumAccess, MapAccess, SeqAccess, VariantAccess, Visitor};

use super::{CALLED_ONCE, Content, Entries, Error, Found, Items, Names, Seed, Source, Variant, Visit, Wanted};

/// Defines methods of `Deserializer`. Each row has the request to the parser, and the function that
/// passes the answer to the visitor.
macro_rules! methods {
    ($($method:ident($($argument:ident: $type:ty),*) => $wanted:expr, $dispatch:ident;)*) => {$(
        fn $method<V: Visitor<'de>>(self, $($argument: $type,)* visitor: V) -> Result<V::Value, Error> {
            with_visitor(visitor, $dispatch, |visit| self.read($wanted, visit))
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut (dyn Source + '_) {
    type Error = Error;

    methods! {
        deserialize_any() => Wanted::Any, any;
        deserialize_bool() => Wanted::Bool, any;
        deserialize_i8() => Wanted::I8, any;
        deserialize_i16() => Wanted::I16, any;
        deserialize_i32() => Wanted::I32, any;
        deserialize_i64() => Wanted::I64, any;
        deserialize_u8() => Wanted::U8, any;
        deserialize_u16() => Wanted::U16, any;
        deserialize_u32() => Wanted::U32, any;
        deserialize_u64() => Wanted::U64, any;
        deserialize_f32() => Wanted::F32, any;
        deserialize_f64() => Wanted::F64, any;
        deserialize_char() => Wanted::Char, any;
        deserialize_str() => Wanted::Str, any;
        deserialize_string() => Wanted::String, any;
        deserialize_bytes() => Wanted::Bytes, any;
        deserialize_option() => Wanted::Option, option;
        deserialize_unit() => Wanted::Unit, any;
        deserialize_seq() => Wanted::Seq, seq;
        deserialize_map() => Wanted::Map, map;
        deserialize_identifier() => Wanted::Identifier, text;
        deserialize_byte_buf() => Wanted::Bytes, any;
        deserialize_ignored_any() => Wanted::Ignored, any;
        deserialize_unit_struct(name: &'static str) => Wanted::UnitStruct(name), any;
        deserialize_newtype_struct(name: &'static str) => Wanted::Newtype(name), any;
        deserialize_tuple(len: usize) => Wanted::Tuple(len), seq;
        deserialize_tuple_struct(name: &'static str, len: usize) => Wanted::TupleStruct(name, len), seq;
        deserialize_struct(name: &'static str, fields: Names) => Wanted::Struct(name, fields), map;
        deserialize_enum(name: &'static str, variants: Names) => Wanted::Enum(name, variants), variant;
    }
}

impl<'de> SeqAccess<'de> for &mut (dyn Items + '_) {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        with_seed(seed, &mut |seed| self.item(seed))
    }
}

impl<'de> MapAccess<'de> for &mut (dyn Entries + '_) {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        with_seed(seed, &mut |seed| self.key(seed))
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        Ok(with_seed(seed, &mut |seed| self.value(seed))?.expect(CALLED_ONCE))
    }
}

impl<'de> EnumAccess<'de> for &mut (dyn Variant + '_) {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Error> {
        Ok((with_seed(seed, &mut |seed| self.name(seed))?.expect(CALLED_ONCE), self))
    }
}

impl<'de> VariantAccess<'de> for &mut (dyn Variant + '_) {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        self.content(Content::Unit)
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        Ok(with_seed(seed, &mut |seed| self.content(Content::Newtype(seed)))?.expect(CALLED_ONCE))
    }

    fn tuple_variant<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Error> {
        with_visitor(visitor, seq, |visit| self.content(Content::Tuple(len, visit)))
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: Names, visitor: V) -> Result<V::Value, Error> {
        with_visitor(visitor, map, |visit| self.content(Content::Struct(fields, visit)))
    }
}

/// Lends a seed to the parser. Returns its value, unless the parser did not call it.
fn with_seed<'de, S: DeserializeSeed<'de>>(
    seed: S,
    parse: &mut dyn FnMut(Seed<'_>) -> Result<(), Error>,
) -> Result<Option<S::Value>, Error> {
    let mut seed = Some(seed);
    let mut value = None;
    parse(&mut |source| {
        value = Some(seed.take().expect(CALLED_ONCE).deserialize(source)?);
        Ok(())
    })?;
    Ok(value)
}

/// Lends a visitor to the parser, and returns its value.
fn with_visitor<V, T>(
    visitor: V,
    dispatch: fn(V, Found<'_>) -> Result<T, Error>,
    parse: impl FnOnce(Visit<'_>) -> Result<(), Error>,
) -> Result<T, Error> {
    let mut visitor = Some(visitor);
    let mut value = None;
    parse(&mut |found| {
        value = Some(dispatch(visitor.take().expect(CALLED_ONCE), found)?);
        Ok(())
    })?;
    Ok(value.expect(CALLED_ONCE))
}

fn any<'de, V: Visitor<'de>>(visitor: V, found: Found<'_>) -> Result<V::Value, Error> {
    match found {
        Found::Bool(value) => visitor.visit_bool(value),
        Found::Signed(value) => visitor.visit_i64(value),
        Found::Unsigned(value) => visitor.visit_u64(value),
        Found::Float(value) => visitor.visit_f64(value),
        Found::Str(value) => visitor.visit_str(value),
        Found::Bytes(value) => visitor.visit_bytes(value),
        Found::Unit => visitor.visit_unit(),
        Found::None => visitor.visit_none(),
        Found::Some(source) => visitor.visit_some(source),
        Found::Newtype(source) => visitor.visit_newtype_struct(source),
        Found::Seq(items) => visitor.visit_seq(items),
        Found::Map(entries) => visitor.visit_map(entries),
        Found::Enum(variant) => visitor.visit_enum(variant),
    }
}

// The parser answers the following requests with the wanted kind of value or with an error, so the
// visitor's other methods need not be compiled.

fn text<'de, V: Visitor<'de>>(visitor: V, found: Found<'_>) -> Result<V::Value, Error> {
    match found {
        Found::Str(value) => visitor.visit_str(value),
        _ => Err(mismatch(&visitor)),
    }
}

fn option<'de, V: Visitor<'de>>(visitor: V, found: Found<'_>) -> Result<V::Value, Error> {
    match found {
        Found::None => visitor.visit_none(),
        Found::Some(source) => visitor.visit_some(source),
        _ => Err(mismatch(&visitor)),
    }
}

fn seq<'de, V: Visitor<'de>>(visitor: V, found: Found<'_>) -> Result<V::Value, Error> {
    match found {
        Found::Seq(items) => visitor.visit_seq(items),
        _ => Err(mismatch(&visitor)),
    }
}

fn map<'de, V: Visitor<'de>>(visitor: V, found: Found<'_>) -> Result<V::Value, Error> {
    match found {
        Found::Map(entries) => visitor.visit_map(entries),
        _ => Err(mismatch(&visitor)),
    }
}

fn variant<'de, V: Visitor<'de>>(visitor: V, found: Found<'_>) -> Result<V::Value, Error> {
    match found {
        Found::Enum(variant) => visitor.visit_enum(variant),
        _ => Err(mismatch(&visitor)),
    }
}

fn mismatch(expected: &dyn de::Expected) -> Error {
    de::Error::invalid_type(de::Unexpected::Other("another kind of value"), expected)
}
