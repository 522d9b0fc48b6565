//! The custom workload: operations that the campaign defines, each with a weight and a generator of
//! arguments. The user's model program checks the history.
//!
//! Times, keys and nodes come from a register workload. Each generated operation is stored in the
//! plan with its argument, so replaying or shrinking a plan does not generate arguments again.

use std::path::PathBuf;

use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::contention::by_time;
use crate::register::{RegisterSpec, Weighted, key_name};
use crate::{Action, GeneratedOperation, stream};

/// The name of the checker that runs the user's model program.
pub const MODEL_PROGRAM: &str = "model-program";

/// Parameters of the custom workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CustomSpec {
    /// The timing and the keys. The mix consists only of reads.
    pub load: RegisterSpec,
    /// The model program and its arguments.
    pub model: Vec<String>,
    /// The working directory of the model program.
    pub directory: PathBuf,
    /// The operations, in the order of the campaign.
    pub operations: Vec<CustomOperation>,
}

/// One kind of operation of a custom workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CustomOperation {
    /// The name, which the client and the model program receive.
    pub name: String,
    /// The relative frequency.
    pub weight: u32,
    /// Whether the operation never changes the state.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub read_only: bool,
    /// The generator of the argument.
    pub value: Generator,
}

/// A generator of JSON values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Generator {
    /// Always the same value.
    Constant(#[serde(with = "json_text")] Value),
    /// An integer between two inclusive bounds.
    Range(i64, i64),
    /// The value of one of these generators, which are equally likely.
    Choice(Vec<Generator>),
    /// A positive integer that occurs only once in a run.
    Unique,
    /// The name of a key.
    Key,
    /// A list with one value of each generator.
    Tuple(Vec<Generator>),
    /// A list of values of one generator, with a length between two inclusive bounds.
    List(Box<Generator>, u32, u32),
    /// An object with one value of each generator.
    Map(Vec<(String, Generator)>),
}

/// Stores a value as JSON text, because YAML could change the type of a scalar.
pub(crate) mod json_text {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};
    use serde_json::Value;

    pub(crate) fn serialize<S: Serializer>(value: &Value, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&value.to_string())
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
        serde_json::from_str(&String::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

/// The sources from which generators take their values.
struct Sources<'a, R> {
    random: R,
    keys: &'a Weighted<u32>,
    /// The number of the first key that is in use.
    first_key: u64,
    last_unique: u64,
}

impl Generator {
    /// Returns the largest number of scalars and containers in a generated value.
    pub fn size_max(&self) -> u64 {
        let sum = |sizes: &mut dyn Iterator<Item = u64>| sizes.fold(1, u64::saturating_add);
        match self {
            Generator::Constant(_) | Generator::Range(..) | Generator::Unique | Generator::Key => 1,
            Generator::Choice(choices) => choices.iter().map(Generator::size_max).max().unwrap_or(1),
            Generator::Tuple(items) => sum(&mut items.iter().map(Generator::size_max)),
            Generator::List(item, _, max) => item.size_max().saturating_mul(u64::from(*max)).saturating_add(1),
            Generator::Map(entries) => sum(&mut entries.iter().map(|(_, value)| value.size_max())),
        }
    }

    fn uses_keys(&self) -> bool {
        match self {
            Generator::Key => true,
            Generator::Constant(_) | Generator::Range(..) | Generator::Unique => false,
            Generator::Choice(items) | Generator::Tuple(items) => items.iter().any(Generator::uses_keys),
            Generator::List(item, ..) => item.uses_keys(),
            Generator::Map(entries) => entries.iter().any(|(_, value)| value.uses_keys()),
        }
    }

    /// Generates a value. An edited plan may have reversed bounds or no choices, which do not panic.
    fn generate(&self, sources: &mut Sources<'_, impl Rng>) -> Value {
        match self {
            Generator::Constant(value) => value.clone(),
            Generator::Range(min, max) => sources.random.random_range(*min..=*max.max(min)).into(),
            Generator::Choice(choices) => {
                let position = sources.random.random_range(0..choices.len().max(1));
                choices.get(position).map_or(Value::Null, |choice| choice.generate(sources))
            }
            Generator::Unique => {
                sources.last_unique += 1;
                sources.last_unique.into()
            }
            Generator::Key => key_name(sources.first_key + u64::from(sources.keys.draw(&mut sources.random))).into(),
            Generator::Tuple(items) => items.iter().map(|item| item.generate(sources)).collect(),
            Generator::List(item, min, max) => {
                let length = sources.random.random_range(*min..=*max.max(min));
                (0..length).map(|_| item.generate(sources)).collect()
            }
            Generator::Map(entries) => {
                Value::Object(entries.iter().map(|(name, value)| (name.clone(), value.generate(sources))).collect())
            }
        }
    }
}

impl CustomOperation {
    /// Creates a kind of operation.
    pub fn new(name: String, weight: u32, read_only: bool, value: Generator) -> CustomOperation {
        CustomOperation { name, weight, read_only, value }
    }

    /// Returns whether `name` can name an operation.
    pub fn is_valid_name(name: &str) -> bool {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
        (1..=64).contains(&name.len()) && name.chars().all(is_allowed)
    }
}

impl CustomSpec {
    /// The checkers that apply to this workload.
    pub const CHECKERS: &'static [&'static str] = &[MODEL_PROGRAM, "availability"];

    /// Creates the parameters.
    pub fn new(
        load: RegisterSpec,
        model: Vec<String>,
        directory: PathBuf,
        operations: Vec<CustomOperation>,
    ) -> CustomSpec {
        CustomSpec { load, model, directory, operations }
    }

    /// Returns whether each key is a separate object. If arguments contain keys, an operation can
    /// affect several keys, so all keys form one object and operations have no key of their own.
    pub fn has_independent_keys(&self) -> bool {
        !self.operations.iter().any(|operation| operation.value.uses_keys())
    }

    /// Returns the kind of operation called `name`.
    pub fn operation(&self, name: &str) -> Option<&CustomOperation> {
        self.operations.iter().find(|operation| operation.name == name)
    }

    /// Returns the first read-only operation, which serves as the readiness probe and final read.
    pub fn read(&self) -> Option<&CustomOperation> {
        self.operations.iter().find(|operation| operation.read_only)
    }

    /// Returns an argument for `operation`, which is the same in every call.
    pub fn example_value(&self, operation: &CustomOperation) -> Value {
        let random = stream(0, "custom-example", 0);
        let keys = &self.load.weighted_keys();
        operation.value.generate(&mut Sources { random, keys, first_key: 0, last_unique: 0 })
    }

    /// Generates all operations, sorted by client and then time.
    ///
    /// # Panics
    /// Panics if every weight is zero, and in the same cases as [`RegisterSpec::generate`].
    pub fn generate(&self, nodes: u16, load_ms: u64, seed: u64) -> Vec<GeneratedOperation> {
        let kinds = Weighted::new(self.operations.iter().map(|operation| (operation, u64::from(operation.weight))));
        let random = stream(seed, "custom", 0);
        let keys = &self.load.weighted_keys();
        let mut sources = Sources { random, keys, first_key: 0, last_unique: self.load.settings.first_value() - 1 };
        let has_independent_keys = self.has_independent_keys();
        let mut operations = self.load.generate(nodes, load_ms, seed);
        // Unique values increase over time, which makes histories easier to read.
        for operation in by_time(&mut operations) {
            let generation = operation.at_ms.checked_div(self.load.key_life_ms).unwrap_or(0);
            sources.first_key = generation * u64::from(self.load.keys);
            let kind = kinds.draw(&mut sources.random);
            let key = if has_independent_keys { operation.action.key().to_owned() } else { String::new() };
            let call = Call { name: kind.name.clone(), key, value: kind.value.generate(&mut sources) };
            operation.action = Action::Call(Box::new(call));
        }
        operations
    }
}

/// A generated operation with its complete argument.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// The name of the operation.
    pub name: String,
    /// The key, which is empty if all keys form one object.
    pub key: String,
    /// The argument.
    pub value: Value,
}

impl Call {
    /// Returns the action that makes this call.
    pub fn action(name: &str, key: &str, value: Value) -> crate::Action {
        crate::Action::Call(Box::new(Call { name: name.to_owned(), key: key.to_owned(), value }))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::json;

    use super::*;
    use crate::level::Level;

    fn calls(operations: &[(&str, u32, Generator)]) -> Vec<Call> {
        let load = RegisterSpec {
            keys: 3,
            clients: 4,
            rate_per_s: 100,
            read_level: Level::One,
            write_level: Level::One,
            client_timeout_ms: 2_000,
            ..RegisterSpec::minimal()
        };

        let operation = |(name, weight, value): &(&str, u32, Generator)| {
            CustomOperation::new((*name).to_owned(), *weight, false, value.clone())
        };
        let spec = CustomSpec::new(load, Vec::new(), PathBuf::new(), operations.iter().map(operation).collect());

        let generated = spec.generate(3, 10_000, 7);
        assert_eq!(generated, spec.generate(3, 10_000, 7));
        let call = |operation: GeneratedOperation| {
            assert_eq!(operation.action.to_string().parse().as_ref(), Ok(&operation.action));
            let Action::Call(call) = operation.action else { panic!("{operation:?} is not a call") };
            *call
        };
        generated.into_iter().map(call).collect()
    }

    #[test]
    fn operations_follow_their_weights_and_generators() {
        let text = Generator::Constant(json!("a = \"b\"\n"));
        let choice = Generator::Choice(vec![Generator::Range(-1, 1), text]);
        let all = calls(&[("push", 3, Generator::Unique), ("pick", 1, choice), ("never", 0, Generator::Unique)]);
        let values = |name: &str| -> Vec<String> {
            all.iter().filter(|call| call.name == name).map(|call| call.value.to_string()).collect()
        };
        let pushed = values("push");
        let picked = values("pick");
        assert!((2 * picked.len()..4 * picked.len()).contains(&pushed.len()) && values("never").is_empty());
        assert_eq!(pushed.iter().collect::<BTreeSet<_>>().len(), pushed.len());
        assert_eq!(picked.iter().collect::<BTreeSet<_>>().len(), 4);
        assert_eq!(all.iter().map(|call| call.key.as_str()).collect::<BTreeSet<_>>(), ["k0", "k1", "k2"].into());
    }

    #[test]
    fn keys_in_arguments_make_all_keys_one_object() {
        let entry = Generator::Map(vec![("key".to_owned(), Generator::Key)]);
        let all = calls(&[("batch", 1, Generator::List(Box::new(entry), 1, 2)), ("other", 1, Generator::Unique)]);
        assert!(all.iter().all(|call| call.key.is_empty()));
        let lists: Vec<&Vec<Value>> = all.iter().filter_map(|call| call.value.as_array()).collect();
        assert_eq!(lists.iter().map(|list| list.len()).collect::<BTreeSet<_>>(), [1, 2].into());
        let keys = lists.iter().flat_map(|list| list.iter().filter_map(|entry| entry["key"].as_str()));
        assert_eq!(keys.collect::<BTreeSet<_>>(), ["k0", "k1", "k2"].into());
    }
}
