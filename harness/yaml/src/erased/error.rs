//! The error that a target type sees, and its conversion to the parser's error.

use std::fmt;

use serde::de::{self, Expected, Unexpected};

use super::Names;

/// A recorded call of a constructor of `de::Error`. The parser words and locates each kind differently.
#[derive(Debug)]
pub(super) struct Error(Box<Kind>);

#[derive(Debug)]
enum Kind {
    Parser(String),
    Custom(String),
    InvalidType { found: String, expected: String },
    InvalidValue { found: String, expected: String },
    InvalidLength { len: usize, expected: String },
    UnknownVariant(String, Names),
    UnknownField(String, Names),
    MissingField(&'static str),
}

impl Error {
    /// Repeats the recorded call for another type of error.
    pub(super) fn replay<E: de::Error>(&self) -> E {
        match &*self.0 {
            Kind::Parser(message) | Kind::Custom(message) => E::custom(message),
            Kind::InvalidType { found, expected } => E::invalid_type(Unexpected::Other(found), &expected.as_str()),
            Kind::InvalidValue { found, expected } => E::invalid_value(Unexpected::Other(found), &expected.as_str()),
            Kind::InvalidLength { len, expected } => E::invalid_length(*len, &expected.as_str()),
            Kind::UnknownVariant(name, expected) => E::unknown_variant(name, expected),
            Kind::UnknownField(name, expected) => E::unknown_field(name, expected),
            Kind::MissingField(name) => E::missing_field(name),
        }
    }
}

impl de::Error for Error {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Error(Box::new(Kind::Custom(message.to_string())))
    }

    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Error(Box::new(Kind::InvalidType { found: found.to_string(), expected: expected.to_string() }))
    }

    fn invalid_value(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Error(Box::new(Kind::InvalidValue { found: found.to_string(), expected: expected.to_string() }))
    }

    fn invalid_length(len: usize, expected: &dyn Expected) -> Self {
        Error(Box::new(Kind::InvalidLength { len, expected: expected.to_string() }))
    }

    fn unknown_variant(name: &str, expected: Names) -> Self {
        Error(Box::new(Kind::UnknownVariant(name.to_owned(), expected)))
    }

    fn unknown_field(name: &str, expected: Names) -> Self {
        Error(Box::new(Kind::UnknownField(name.to_owned(), expected)))
    }

    fn missing_field(name: &'static str) -> Self {
        Error(Box::new(Kind::MissingField(name)))
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.replay::<serde_yaml::Error>().fmt(f)
    }
}

impl std::error::Error for Error {}

/// Holds an error of the parser while an [`Error`] passes through the target type in its place.
pub(super) struct Held<E>(Option<E>);

impl<E: de::Error> Held<E> {
    pub(super) fn new() -> Self {
        Held(None)
    }

    /// Keeps the parser's error, and returns its substitute.
    pub(super) fn keep(&mut self, error: E) -> Error {
        Error(Box::new(Kind::Parser(self.0.insert(error).to_string())))
    }

    /// Converts the result of the target type for the parser.
    pub(super) fn restore(self, result: Result<(), Error>) -> Result<(), E> {
        result.map_err(|error| match (&*error.0, self.0) {
            (Kind::Parser(_), Some(original)) => original,
            _ => error.replay(),
        })
    }
}
