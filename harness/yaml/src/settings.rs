//! Reads the value of a key with the type, the bounds and the default that its [`KeySpec`](crate::KeySpec) declares.
//!
//! Each method returns `None` after it records an error, and for an omitted key without a default.
//! A method panics if the table lacks the key or gives it another type, which is a bug in the caller.

use std::ops::RangeInclusive;

use serde::de::DeserializeOwned;
use serde::de::value::{Error, StrDeserializer};

use super::reader::{Fields, Reader, Span};
use super::spec::{Omitted, Shape};
use super::tree::Node;

impl Fields<'_> {
    /// Returns the given value of a key or its default. Records an error for a missing required key.
    pub fn value(&self, key: &str, reader: &mut Reader) -> Option<Node> {
        let spec = self.known(key);
        match (self.get(key), spec.omitted) {
            (None, Omitted::Default(yaml)) => Some(Node::parse(yaml).expect("a default is valid YAML")),
            (None, Omitted::Required) => self.need(spec.name, reader).cloned(),
            (given, _) => given.cloned(),
        }
    }

    /// Returns the type of a key's value, or of each element if the value may be a range or a list.
    fn element_shape(&self, key: &str) -> Shape {
        match self.known(key).shape {
            Shape::Range(element) | Shape::OneOrMore(element) => *element,
            shape => shape,
        }
    }

    /// Returns the bounds of an integer, or of a duration in milliseconds.
    pub fn bounds(&self, key: &str) -> RangeInclusive<u64> {
        match self.element_shape(key) {
            Shape::Integer(min, max) | Shape::Duration(min, max) => min..=max,
            _ => panic!("`{key}` has no bounds"),
        }
    }

    /// Returns the words that a key allows.
    pub fn words(&self, key: &str) -> &'static [&'static str] {
        let Shape::Word(words) = self.element_shape(key) else { panic!("`{key}` is not a word") };
        words
    }

    /// Reads an integer, or a duration in milliseconds.
    pub fn number<T: TryFrom<u64>>(&self, key: &str, reader: &mut Reader) -> Option<T> {
        self.number_up_to(key, None, reader)
    }

    /// Reads a number whose maximum is the value of another setting, if that value is known.
    pub fn number_up_to<T: TryFrom<u64>>(&self, key: &str, max: Option<u64>, reader: &mut Reader) -> Option<T> {
        let node = self.value(key, reader)?;
        let declared = self.bounds(key);
        let bounds = *declared.start()..=max.unwrap_or(*declared.end());
        match self.element_shape(key) {
            Shape::Duration(..) => reader.duration_ms(&node, key, bounds)?.try_into().ok(),
            _ => reader.number(&node, key, bounds),
        }
    }

    /// Reads a number without applying a default. The inner value is `None` if the key is omitted, or if
    /// this kind of map does not have the key.
    pub fn optional_number<T: TryFrom<u64>>(&self, key: &str, reader: &mut Reader) -> Option<Option<T>> {
        if self.knows(key) && self.get(key).is_some() { self.number(key, reader).map(Some) } else { Some(None) }
    }

    /// Reads a number like [`Fields::optional_number`], with a default that the table cannot express.
    pub fn number_or<T: TryFrom<u64>>(&self, key: &str, omitted: T, reader: &mut Reader) -> Option<T> {
        Some(self.optional_number(key, reader)?.unwrap_or(omitted))
    }

    /// Reads an integer or a range of integers.
    pub fn range<T: TryFrom<u64> + Copy + PartialOrd>(&self, key: &str, reader: &mut Reader) -> Option<(T, T)> {
        let node = self.value(key, reader)?;
        reader.range(&node, key, self.bounds(key))
    }

    /// Reads a duration or a range of durations.
    pub fn span(&self, key: &str, reader: &mut Reader) -> Option<Span> {
        let node = self.value(key, reader)?;
        reader.span(&node, key, self.bounds(key))
    }

    /// Reads a boolean.
    pub fn flag(&self, key: &str, reader: &mut Reader) -> Option<bool> {
        let node = self.value(key, reader)?;
        reader.flag(&node, key)
    }

    /// Reads one of the allowed words, as a string or as the enum variant of that name.
    pub fn word<T: DeserializeOwned>(&self, key: &str, reader: &mut Reader) -> Option<T> {
        self.word_in(&self.value(key, reader)?, key, reader)
    }

    /// Reads a word like [`Fields::word`] from `node`, which may be an element of the key's list.
    pub fn word_in<T: DeserializeOwned>(&self, node: &Node, key: &str, reader: &mut Reader) -> Option<T> {
        let words = self.words(key);
        reader.word(node, key, &words.join(", "), |word| {
            if words.contains(&word) { T::deserialize(StrDeserializer::<Error>::new(word)).ok() } else { None }
        })
    }
}
