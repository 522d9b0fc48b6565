//! Wraps the parser's types as trait objects. Nothing here depends on the target type.

use std::fmt;

use serde::de::{self, DeserializeSeed, Deserializer, EnumAccess, MapAccess, SeqAccess, VariantAccess, Visitor};

use super::error::{Error, Held};
use super::{CALLED_ONCE, Content, Entries, Found, Items, Seed, Source, Variant, Visit, Wanted};

/// Passes the only document in `text` to `seed`.
pub(super) fn parse(text: &str, mut options: serde_yaml::Options, seed: Seed<'_>) -> Result<(), serde_yaml::Error> {
    // Templates often put numbers in quotes.
    options.coerce_quoted_scalars = true;
    serde_yaml::with_deserializer_from_str_with_options(text, options, |parser| AnySeed(seed).deserialize(parser))
}

/// A part of the parser, with its latest error.
struct Wrapped<P, E> {
    parser: P,
    error: Held<E>,
}

impl<'de, D: Deserializer<'de>> Source for Wrapped<Option<D>, D::Error> {
    fn read(&mut self, wanted: Wanted, visit: Visit<'_>) -> Result<(), Error> {
        let parser = self.parser.take().expect(CALLED_ONCE);
        let visitor = AnyVisitor(visit);
        let result = match wanted {
            Wanted::Any => parser.deserialize_any(visitor),
            Wanted::Bool => parser.deserialize_bool(visitor),
            Wanted::I8 => parser.deserialize_i8(visitor),
            Wanted::I16 => parser.deserialize_i16(visitor),
            Wanted::I32 => parser.deserialize_i32(visitor),
            Wanted::I64 => parser.deserialize_i64(visitor),
            Wanted::U8 => parser.deserialize_u8(visitor),
            Wanted::U16 => parser.deserialize_u16(visitor),
            Wanted::U32 => parser.deserialize_u32(visitor),
            Wanted::U64 => parser.deserialize_u64(visitor),
            Wanted::F32 => parser.deserialize_f32(visitor),
            Wanted::F64 => parser.deserialize_f64(visitor),
            Wanted::Char => parser.deserialize_char(visitor),
            Wanted::Str => parser.deserialize_str(visitor),
            Wanted::String => parser.deserialize_string(visitor),
            Wanted::Bytes => parser.deserialize_bytes(visitor),
            Wanted::Option => parser.deserialize_option(visitor),
            Wanted::Unit => parser.deserialize_unit(visitor),
            Wanted::Seq => parser.deserialize_seq(visitor),
            Wanted::Map => parser.deserialize_map(visitor),
            Wanted::Identifier => parser.deserialize_identifier(visitor),
            Wanted::Ignored => parser.deserialize_ignored_any(visitor),
            Wanted::UnitStruct(name) => parser.deserialize_unit_struct(name, visitor),
            Wanted::Newtype(name) => parser.deserialize_newtype_struct(name, visitor),
            Wanted::Tuple(len) => parser.deserialize_tuple(len, visitor),
            Wanted::TupleStruct(name, len) => parser.deserialize_tuple_struct(name, len, visitor),
            Wanted::Struct(name, fields) => parser.deserialize_struct(name, fields, visitor),
            Wanted::Enum(name, variants) => parser.deserialize_enum(name, variants, visitor),
        };
        result.map_err(|error| self.error.keep(error))
    }
}

impl<'de, A: SeqAccess<'de>> Items for Wrapped<A, A::Error> {
    fn item(&mut self, seed: Seed<'_>) -> Result<(), Error> {
        self.parser.next_element_seed(AnySeed(seed)).map(drop).map_err(|error| self.error.keep(error))
    }
}

impl<'de, A: MapAccess<'de>> Entries for Wrapped<A, A::Error> {
    fn key(&mut self, seed: Seed<'_>) -> Result<(), Error> {
        self.parser.next_key_seed(AnySeed(seed)).map(drop).map_err(|error| self.error.keep(error))
    }

    fn value(&mut self, seed: Seed<'_>) -> Result<(), Error> {
        self.parser.next_value_seed(AnySeed(seed)).map_err(|error| self.error.keep(error))
    }
}

struct WrappedEnum<'de, A: EnumAccess<'de>> {
    before_name: Option<A>,
    after_name: Option<A::Variant>,
    error: Held<A::Error>,
}

impl<'de, A: EnumAccess<'de>> Variant for WrappedEnum<'de, A> {
    fn name(&mut self, seed: Seed<'_>) -> Result<(), Error> {
        let parser = self.before_name.take().expect(CALLED_ONCE);
        let ((), rest) = parser.variant_seed(AnySeed(seed)).map_err(|error| self.error.keep(error))?;
        self.after_name = Some(rest);
        Ok(())
    }

    fn content(&mut self, content: Content<'_>) -> Result<(), Error> {
        let parser = self.after_name.take().expect(CALLED_ONCE);
        let result = match content {
            Content::Unit => parser.unit_variant(),
            Content::Newtype(seed) => parser.newtype_variant_seed(AnySeed(seed)),
            Content::Tuple(len, visit) => parser.tuple_variant(len, AnyVisitor(visit)),
            Content::Struct(fields, visit) => parser.struct_variant(fields, AnyVisitor(visit)),
        };
        result.map_err(|error| self.error.keep(error))
    }
}

/// The only type of seed that the parser sees.
struct AnySeed<'a>(Seed<'a>);

impl<'de> DeserializeSeed<'de> for AnySeed<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, parser: D) -> Result<(), D::Error> {
        let mut source = Wrapped { parser: Some(parser), error: Held::new() };
        let result = self.0(&mut source);
        source.error.restore(result)
    }
}

/// The only type of visitor that the parser sees.
struct AnyVisitor<'a>(Visit<'a>);

impl AnyVisitor<'_> {
    fn scalar<E: de::Error>(self, found: Found<'_>) -> Result<(), E> {
        self.0(found).map_err(|error| error.replay())
    }
}

impl<'de> Visitor<'de> for AnyVisitor<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a YAML value")
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<(), E> {
        self.scalar(Found::Bool(value))
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> Result<(), E> {
        self.scalar(Found::Signed(value))
    }

    fn visit_u64<E: de::Error>(self, value: u64) -> Result<(), E> {
        self.scalar(Found::Unsigned(value))
    }

    fn visit_f64<E: de::Error>(self, value: f64) -> Result<(), E> {
        self.scalar(Found::Float(value))
    }

    fn visit_str<E: de::Error>(self, value: &str) -> Result<(), E> {
        self.scalar(Found::Str(value))
    }

    fn visit_bytes<E: de::Error>(self, value: &[u8]) -> Result<(), E> {
        self.scalar(Found::Bytes(value))
    }

    fn visit_unit<E: de::Error>(self) -> Result<(), E> {
        self.scalar(Found::Unit)
    }

    fn visit_none<E: de::Error>(self) -> Result<(), E> {
        self.scalar(Found::None)
    }

    fn visit_some<D: Deserializer<'de>>(self, parser: D) -> Result<(), D::Error> {
        AnySeed(&mut |source| self.0(Found::Some(source))).deserialize(parser)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, parser: D) -> Result<(), D::Error> {
        AnySeed(&mut |source| self.0(Found::Newtype(source))).deserialize(parser)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, parser: A) -> Result<(), A::Error> {
        let mut items = Wrapped { parser, error: Held::new() };
        let result = self.0(Found::Seq(&mut items));
        items.error.restore(result)
    }

    fn visit_map<A: MapAccess<'de>>(self, parser: A) -> Result<(), A::Error> {
        let mut entries = Wrapped { parser, error: Held::new() };
        let result = self.0(Found::Map(&mut entries));
        entries.error.restore(result)
    }

    fn visit_enum<A: EnumAccess<'de>>(self, parser: A) -> Result<(), A::Error> {
        let mut variant = WrappedEnum { before_name: Some(parser), after_name: None, error: Held::new() };
        let result = self.0(Found::Enum(&mut variant));
        variant.error.restore(result)
    }
}
