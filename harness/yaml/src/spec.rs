//! Tables that describe the keys of a YAML file: name, type, default and meaning.
//!
//! The parsers take their keys, bounds and defaults from these tables. The JSON Schemas and the
//! reference pages are generated from them.

use std::fmt;

use super::reader::{DURATION_MAX_MS, KeyDoc, show_ms};

/// The description of one key of a YAML map. Build it with [`key!`](crate::key).
#[derive(Clone, Copy, Debug)]
pub struct KeySpec {
    /// The documented name.
    pub name: &'static str,
    /// An earlier name that is still accepted.
    pub alias: Option<&'static str>,
    /// The type of the value.
    pub shape: Shape,
    /// What happens if the key is omitted.
    pub omitted: Omitted,
    /// The meaning of the key, in complete sentences.
    pub description: &'static str,
    /// The description followed by the default, for output that has only one column.
    summary: &'static str,
}

/// What happens if a key is omitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Omitted {
    /// It is an error.
    Required,
    /// The key takes this value, written as YAML.
    Default(&'static str),
    /// The key takes a value that depends on other keys, as the text describes.
    Derived(&'static str),
    /// The key has no value. The text describes the resulting behavior.
    Unset(&'static str),
}

/// The type of a YAML value.
#[derive(Clone, Copy, Debug)]
pub enum Shape {
    /// `true` or `false`.
    Boolean,
    /// An integer between two inclusive bounds. It may be quoted.
    Integer(u64, u64),
    /// A duration with a unit, between two inclusive bounds in milliseconds.
    Duration(u64, u64),
    /// A string. The field names its kind, such as `path`.
    Text(&'static str),
    /// Any scalar, which is read as a string.
    Scalar,
    /// A string with a fixed syntax.
    Pattern {
        /// The name of the syntax, with its bounds.
        label: &'static str,
        /// A regular expression that every valid value matches.
        regex: &'static str,
        /// A valid value.
        example: &'static str,
    },
    /// One of these words.
    Word(&'static [&'static str]),
    /// Earlier spellings of words, which are still accepted.
    FormerWord(&'static [&'static str]),
    /// A single value, or a list `[min, max]`.
    Range(&'static Shape),
    /// A single value, or a list of one or more.
    OneOrMore(&'static Shape),
    /// A list.
    List(&'static Shape),
    /// A map with these keys.
    Map(&'static [KeySpec]),
    /// A map with exactly one of these keys.
    Choice(&'static [KeySpec]),
    /// A map with arbitrary keys. The first field names the kind of the keys.
    Dictionary(&'static str, &'static Shape),
    /// Any value. The field names its kind.
    Any(&'static str),
    /// Any of these types.
    Either(&'static [Shape]),
}

impl Shape {
    /// A duration from `min_ms` up to the general limit of one hour.
    pub const fn duration_from(min_ms: u64) -> Shape {
        Shape::Duration(min_ms, DURATION_MAX_MS)
    }
}

impl KeySpec {
    /// Describes a key without an alias.
    pub const fn new(
        name: &'static str,
        shape: Shape,
        omitted: Omitted,
        description: &'static str,
        summary: &'static str,
    ) -> KeySpec {
        KeySpec { name, alias: None, shape, omitted, description, summary }
    }

    /// One alternative of a [`Shape::Choice`], with its own keys.
    pub const fn alternative(name: &'static str, keys: &'static [KeySpec], description: &'static str) -> KeySpec {
        KeySpec::new(name, Shape::Map(keys), Omitted::Unset("not used"), description, description)
    }

    /// Also accepts the key under an earlier name.
    pub const fn formerly(self, alias: &'static str) -> KeySpec {
        KeySpec { alias: Some(alias), ..self }
    }

    /// The name and summary of each key. `N` is the length of `keys`;
    /// [`key_docs!`](crate::key_docs) supplies it.
    pub const fn docs<const N: usize>(keys: &[KeySpec]) -> [KeyDoc; N] {
        let mut docs = [("", ""); N];
        let mut index = 0;
        while index < N {
            docs[index] = (keys[index].name, keys[index].summary);
            index += 1;
        }
        docs
    }
}

/// Builds a [`KeySpec`] from a name, a shape, the behavior if omitted, and a description.
///
/// The third argument is `required`, `default "YAML"`, `derived "text"` or `unset "text"`.
#[macro_export]
macro_rules! key {
    ($name:literal, $shape:expr, required, $text:literal $(,)?) => {
        $crate::KeySpec::new($name, $shape, $crate::Omitted::Required, $text, $text)
    };
    ($name:literal, $shape:expr, default $value:literal, $text:literal $(,)?) => {
        $crate::key!(@optional $name, $shape, Default $value, $text)
    };
    ($name:literal, $shape:expr, derived $value:literal, $text:literal $(,)?) => {
        $crate::key!(@optional $name, $shape, Derived $value, $text)
    };
    ($name:literal, $shape:expr, unset $value:literal, $text:literal $(,)?) => {
        $crate::key!(@optional $name, $shape, Unset $value, $text)
    };
    (@optional $name:literal, $shape:expr, $omitted:ident $value:literal, $text:literal) => {
        $crate::KeySpec::new(
            $name,
            $shape,
            $crate::Omitted::$omitted($value),
            $text,
            concat!($text, " Default: ", $value, "."),
        )
    };
}

/// Converts a constant slice of [`KeySpec`] to a constant slice of [`KeyDoc`].
#[macro_export]
macro_rules! key_docs {
    ($keys:expr) => {
        &const { $crate::KeySpec::docs::<{ $keys.len() }>($keys) }
    };
}

/// Describes the type in Markdown, for the reference pages.
impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quoted = |words: &[&str]| words.iter().map(|word| format!("`{word}`")).collect::<Vec<_>>().join(", ");
        match *self {
            Shape::Boolean => f.write_str("boolean"),
            Shape::Integer(min, u64::MAX) => write!(f, "integer, {min} or more"),
            Shape::Integer(min, max) => write!(f, "integer, {min} to {max}"),
            Shape::Duration(min_ms, max_ms) => write!(f, "duration, {} to {}", show_ms(min_ms), show_ms(max_ms)),
            Shape::Text(label) | Shape::Any(label) | Shape::Pattern { label, .. } => f.write_str(label),
            Shape::Scalar => f.write_str("string"),
            Shape::Word(words) => f.write_str(&quoted(words)),
            Shape::FormerWord(words) => write!(f, "the aliases {}", quoted(words)),
            Shape::Range(item) => write!(f, "{item}; or `[min, max]`"),
            Shape::OneOrMore(item) => write!(f, "one or a list of: {item}"),
            Shape::List(Shape::Scalar) => f.write_str("list of strings"),
            Shape::List(Shape::List(Shape::Scalar)) => f.write_str("list of lists of strings"),
            Shape::List(item) => write!(f, "list of: {item}"),
            Shape::Map(_) => f.write_str("map"),
            Shape::Choice(_) => f.write_str("map with one key"),
            Shape::Dictionary(key, value) => write!(f, "map from {key} to {value}"),
            Shape::Either(shapes) => {
                let mut labels: Vec<String> = shapes.iter().map(Shape::to_string).collect();
                labels.dedup();
                f.write_str(&labels.join(", or "))
            }
        }
    }
}
