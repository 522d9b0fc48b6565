//! Parses the `custom` workload: its model program, its operations and their argument generators.

use std::path::{Path, PathBuf};

use hearsay_core::ClusterConfig;
use hearsay_faults::reading::{Key, Mistake, Node, Reader, Value};
use hearsay_workloads::{CustomOperation, CustomSpec, Generator, WorkloadSpec};

use super::workload::{ParsedWorkload, read_load};
use crate::campaign::keys::workload::{CUSTOM_KEYS, OPERATION_KEYS};

/// The maximum length of a generated list.
const LIST_LENGTH_MAX: u64 = 1_000;
/// The maximum number of scalars and containers in one argument.
const ARGUMENT_SIZE_MAX: u64 = 10_000;
/// The keys that select a generator.
const GENERATORS: [&str; 5] = ["range", "choice", "list", "map", "const"];
const GENERATORS_ALLOWED: &str = "a constant, unique, key, [GENERATOR, ...], {range: [MIN, MAX]}, \
    {choice: [GENERATOR, ...]}, {list: GENERATOR, length: [MIN, MAX]}, {map: {NAME: GENERATOR}} or {const: VALUE}";

/// Reads `workload.custom`. `directory` is the directory of the campaign file.
pub(super) fn read_custom_workload(
    node: &Node,
    cluster: Option<&ClusterConfig>,
    directory: &Path,
    reader: &mut Reader,
) -> Option<ParsedWorkload> {
    let fields = reader.section(node, "custom", CUSTOM_KEYS)?;
    let load = read_load("custom", node.place, &fields, cluster, true, reader);
    let model = fields.need("model", reader).and_then(|node| read_command(node, "model", reader));
    let operations = fields.need("operations", reader).and_then(|node| read_operations(node, reader));
    let (load, _, rate_place) = load?;
    let spec = WorkloadSpec::Custom(CustomSpec::new(load, model?, working_directory(directory), operations?));
    Some(ParsedWorkload { spec, rate_place })
}

/// Reads every item, so that all errors are reported, and returns the results if all are valid.
pub(super) fn read_all<I, T>(items: impl IntoIterator<Item = I>, read: impl FnMut(I) -> Option<T>) -> Option<Vec<T>> {
    items.into_iter().map(read).collect::<Vec<_>>().into_iter().collect()
}

/// Returns an absolute path, so that the stored plan can be replayed from any directory.
pub(super) fn working_directory(directory: &Path) -> PathBuf {
    std::path::absolute(Path::new(".").join(directory)).unwrap_or_else(|_| directory.to_owned())
}

pub(super) fn read_command(node: &Node, key: &str, reader: &mut Reader) -> Option<Vec<String>> {
    let allowed = format!("a program and its arguments, such as [python3, {key}.py]");
    read_all(reader.list(node, key, &allowed)?, |item| match item.value {
        Value::Integer(number) => Some(number.to_string()),
        _ => reader.text(item, key, "a string; put the value in quotes").map(str::to_owned),
    })
}

fn read_operations(node: &Node, reader: &mut Reader) -> Option<Vec<CustomOperation>> {
    let allowed = "a map from names to operations, such as {push: {value: unique}, pop: {}}";
    let entries = reader.map(node, "operations", allowed)?;
    let operations = read_all(entries, |(name, node)| read_operation(name, node, reader))?;
    if operations.iter().all(|operation| operation.weight == 0) {
        reader.note(Mistake::new(node.place, "`operations` has no operation with a weight above 0").allowed(allowed));
        return None;
    }
    Some(operations)
}

fn read_operation(name: &Key, node: &Node, reader: &mut Reader) -> Option<CustomOperation> {
    if !CustomOperation::is_valid_name(&name.name) {
        let error = Mistake::new(name.place, format!("invalid operation name `{}`", name.name));
        reader.note(error.allowed("1 to 64 letters, digits and any of - _ ."));
        return None;
    }
    let null = Generator::Constant(serde_json::Value::Null);
    if matches!(node.value, Value::Null) {
        return Some(CustomOperation::new(name.name.clone(), 1, false, null));
    }
    let fields = reader.section(node, &name.name, OPERATION_KEYS)?;
    let weight = fields.number("weight", reader);
    let read_only = fields.flag("read_only", reader);
    let value = fields.get("value").map_or(Some(null), |node| read_generator(node, reader))?;
    if value.size_max() > ARGUMENT_SIZE_MAX {
        let message = format!("the argument of `{}` can have more than {ARGUMENT_SIZE_MAX} elements", name.name);
        reader.note(Mistake::new(node.place, message).help("lower the `length` of its lists"));
        return None;
    }
    Some(CustomOperation::new(name.name.clone(), weight?, read_only?, value))
}

fn read_generator(node: &Node, reader: &mut Reader) -> Option<Generator> {
    match &node.value {
        Value::Text(word) if word == "unique" => Some(Generator::Unique),
        Value::Text(word) if word == "key" => Some(Generator::Key),
        Value::List(items) => read_all(items, |item| read_generator(item, reader)).map(Generator::Tuple),
        Value::Map(entries) => read_named_generator(node, entries, reader),
        _ => read_constant(node, reader).map(Generator::Constant),
    }
}

/// Reads a generator of the form `{KIND: PARAMETER}`.
fn read_named_generator(node: &Node, entries: &[(Key, Node)], reader: &mut Reader) -> Option<Generator> {
    let find = |name: &str| entries.iter().find(|(key, _)| key.name == name).map(|(_, value)| value);
    let Some((kind, parameter)) = GENERATORS.into_iter().find_map(|kind| Some((kind, find(kind)?))) else {
        let name = entries.first().map_or("{}", |(key, _)| key.name.as_str());
        let error = Mistake::new(node.place, format!("unknown generator `{name}`")).allowed(GENERATORS_ALLOWED);
        reader.note_nearest(error, name, &GENERATORS);
        return None;
    };

    let belongs = |key: &Key| key.name == kind || (kind == "list" && key.name == "length");
    if let Some((key, _)) = entries.iter().find(|(key, _)| !belongs(key)) {
        let message = format!("the generator `{kind}` has no key `{}`", key.name);
        reader.note(Mistake::new(key.place, message).allowed(GENERATORS_ALLOWED));
        return None;
    }

    match kind {
        "range" => read_range(parameter, reader),
        "choice" => {
            let choices = reader.list(parameter, "choice", "a list of generators, such as [1, 2, unique]")?;
            read_all(choices, |choice| read_generator(choice, reader)).map(Generator::Choice)
        }
        "list" => {
            let Some(length) = find("length") else {
                let error = Mistake::new(node.place, "the generator `list` needs a `length`");
                reader.note(error.help("add `length: 3` or `length: [1, 4]`"));
                return None;
            };
            let item = read_generator(parameter, reader);
            let (min, max) = match length.value {
                Value::List(_) => reader.range(length, "length", 0..=LIST_LENGTH_MAX)?,
                _ => reader.number(length, "length", 0..=LIST_LENGTH_MAX).map(|length: u32| (length, length))?,
            };
            Some(Generator::List(Box::new(item?), min, max))
        }
        "map" => {
            let fields = reader.map(parameter, "map", "a map from names to generators, such as {id: unique}")?;
            read_all(fields, |(key, value)| Some((key.name.clone(), read_generator(value, reader)?)))
                .map(Generator::Map)
        }
        _ => read_constant(parameter, reader).map(Generator::Constant),
    }
}

fn read_range(node: &Node, reader: &mut Reader) -> Option<Generator> {
    if let Value::List(bounds) = &node.value
        && let [Node { value: Value::Integer(min), .. }, Node { value: Value::Integer(max), .. }] = bounds[..]
        && let Ok(min) = i64::try_from(min)
        && let Ok(max) = i64::try_from(max)
        && min <= max
    {
        return Some(Generator::Range(min, max));
    }
    let error = Mistake::new(node.place, "invalid `range`");
    reader.note(error.allowed("two 64-bit integers in ascending order, such as [-5, 5]"));
    None
}

/// Converts a YAML value to JSON.
pub(super) fn read_constant(node: &Node, reader: &mut Reader) -> Option<serde_json::Value> {
    let number = match &node.value {
        Value::Null => return Some(serde_json::Value::Null),
        Value::Bool(flag) => return Some((*flag).into()),
        Value::Text(text) => return Some(text.as_str().into()),
        Value::List(items) => return read_all(items, |item| read_constant(item, reader)).map(Into::into),
        Value::Map(entries) => {
            let entries = read_all(entries, |(key, value)| Some((key.name.clone(), read_constant(value, reader)?)))?;
            return Some(serde_json::Value::Object(entries.into_iter().collect()));
        }
        Value::Integer(number) => i64::try_from(*number).ok().map(serde_json::Number::from),
        Value::Float(number) => serde_json::Number::from_f64(*number),
    };
    if number.is_none() {
        let error = Mistake::new(node.place, "this number cannot be an argument");
        reader.note(error.allowed("a 64-bit integer or a finite decimal number"));
    }
    number.map(Into::into)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use crate::campaign::{Campaign, parse};
    use crate::{Plan, make_plan};

    fn campaign(operations: &str) -> Result<Campaign, String> {
        let directory = tempfile::tempdir().unwrap();
        let subject = directory.path().join("subject.yaml");
        std::fs::write(&subject, "subject: any\nstart: [node]\nclient: {program: [client]}\n").unwrap();
        let workload = format!("{{custom: {{clients: 2, rate: 50, model: [model], operations: {operations}}}}}");
        let text = format!("campaign: c\nsubject: {subject:?}\nworkload: {workload}\nphases: {{warmup: 2s}}\n");
        parse("c.yaml", &text).map_err(|error| error.to_string())
    }

    #[test]
    fn a_stored_plan_has_the_same_generators_and_operations() {
        let operations = r#"{
            get: {read_only: true}, pop: null, put: {weight: 3, value: [key, unique, {range: [-2, 2]}, 1.5, "null"]},
            pick: {value: {choice: ["a: b # c", true, {const: {key: [unique]}}, {choice: [7, ""]}, []]}},
            batch: {value: {list: {map: {id: unique, tags: {list: x, length: 2}}}, length: [0, 3]}}}"#;
        let plan = make_plan(&campaign(operations).unwrap(), 1);
        assert_eq!(Plan::from_yaml(Path::new("plan.yaml"), &plan.to_yaml()).unwrap(), plan);
        let has = |text: &str| plan.operations.iter().any(|operation| operation.to_string().contains(text));
        assert!(has(r#"call put =["k0","#) && has(r#"call pick ={"key":["unique"]}"#) && has(r#""tags":["x","x"]"#));
    }

    #[test]
    fn the_size_of_arguments_is_limited_in_total() {
        let texts = |length| format!("a: {{value: {{list: {{const: [{}]}}, length: {length}}}}}", "x".repeat(10_000));
        assert!(campaign(&format!("{{{}}}", texts(100))).is_ok());
        assert!(campaign(&format!("{{{}, b: {{weight: 9}}}}", texts(200))).is_ok());

        for (length, expected) in [(200, "the arguments of 100 operations can need 192 MiB"), (999, "limit is 4 MiB")] {
            let error = campaign(&format!("{{{}}}", texts(length))).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn invalid_operations_are_errors() {
        for (operations, expected) in [
            ("{a: {weight: 0}}", "no operation with a weight above 0"),
            ("{'a b': {}}", "invalid operation name"),
            ("{a: {value: {rnage: [1, 2]}}}", "did you mean `range`"),
            ("{a: {value: {range: [2, 1]}}}", "invalid `range`"),
            ("{a: {value: {range: [1, 2], length: 3}}}", "has no key `length`"),
            ("{a: {value: {list: unique}}}", "needs a `length`"),
            ("{a: {value: {choice: []}}}", "`choice`"),
            ("{a: {value: {list: {list: 1, length: 999}, length: 999}}}", "more than 10000 elements"),
        ] {
            let error = campaign(operations).unwrap_err();
            assert!(error.contains(expected), "{operations}: {error}");
        }
    }
}
