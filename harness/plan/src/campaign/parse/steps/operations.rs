//! Parses the steps that send an operation of a client.

use hearsay_faults::key;
use hearsay_faults::reading::{Fields, Key, KeySpec, Mistake, Node, Shape, join};
use hearsay_workloads::{Action, Call, KEY_LENGTH_MAX};
use serde_json::{Value, json};

use super::{Parser, WAIT, WITHIN, expanded, json_of, result_of};
use crate::script::verbs::{self, Arguments};
use crate::script::{EXTRA_CLIENT, IntendedOutcome, MAIN_CLIENT, Operation, Step, Task, VALUE_MAX};

const NUMBER: Shape = Shape::Integer(0, VALUE_MAX);
const KEY: KeySpec = key!("key", Shape::Scalar, required, "The key, such as `x`.");
const VALUE: KeySpec = key!("value", NUMBER, unset "the next unused number", "The number to write or add.");
const COMMON_KEYS: &[KeySpec] = &[
    key!("via", Shape::Text("node"), unset "the first node", "The node that receives the request."),
    key!("client", Shape::Scalar, unset "`main`", "The name of the client."),
    key!("level", Shape::Scalar, unset "the level of the workload", "The consistency level."),
    key!("outcome", Shape::Word(&["ok", "error", "any", "accepted", "refused", "unacknowledged"]), default "ok",
        "The outcome that the scenario needs, or that a correct system has."),
    key!("returns", Shape::Any("value"), unset "any result", "The result that a correct system returns."),
    WITHIN,
    WAIT,
];
/// The operations whose result `returns` can check.
const WITH_RESULT: [&str; 7] = ["read", "scan", "txn", "dequeue", "watch", "revision", "call"];

/// Returns the keys of an operation's arguments. The first is that of the short form, as in `read: x`.
fn argument_keys(arguments: Arguments) -> &'static [KeySpec] {
    const COMPARISON: &[KeySpec] = &[
        KEY,
        key!("from", NUMBER, required, "The value that the register must have."),
        key!("to", NUMBER, required, "The new value."),
    ];
    const RANGE: &[KeySpec] =
        &[KEY, key!("limit", Shape::Integer(1, 1_000), default "100", "The most rows to return.")];
    const KEYS: &[KeySpec] = &[KEY, key!("to", Shape::Scalar, required, "The last key of the range.")];
    const TRANSACTION: &[KeySpec] =
        &[key!("ops", Shape::Any("list"), required, "The reads and writes, such as `[[r, x], [append, x, 1]]`.")];
    const CALL: &[KeySpec] = &[
        key!("name", Shape::Scalar, required, "The name of an operation of the workload."),
        key!("key", Shape::Scalar, unset "no key", "The key."),
        key!("value", Shape::Any("value"), unset "null", "The argument."),
    ];
    match arguments {
        Arguments::None => &[],
        Arguments::Key => &[KEY],
        Arguments::Value => &[VALUE],
        Arguments::KeyAndValue => &[KEY, VALUE],
        Arguments::Comparison => COMPARISON,
        Arguments::Range => RANGE,
        Arguments::Keys => KEYS,
        Arguments::Transaction => TRANSACTION,
        Arguments::Call => CALL,
    }
}

/// Converts the value of `returns`. The results of a custom operation and the keys in a transaction may be strings.
fn expected_result(verb: &str, node: &Node) -> Value {
    let mut result = if verb == "call" { json_of(node) } else { result_of(node) };
    if verb == "txn"
        && let Some(steps) = result.as_array_mut()
    {
        for key in steps.iter_mut().filter_map(|step| step.get_mut(1)) {
            *key = key.as_str().map_or_else(|| key.to_string(), str::to_owned).into();
        }
    }
    result
}

impl Parser<'_> {
    pub(super) fn read_operation(&mut self, key: &Key, parameters: &Node) -> Option<()> {
        let verb = key.name.as_str();
        let workload = self.context.workload;
        let Some(arguments) = verbs::arguments(workload, verb) else {
            let error = Mistake::new(key.place, format!("the `{workload}` workload has no `{verb}` step"));
            let error = match verbs::of_workload(workload) {
                [] => error.help("this workload can run only in the background; choose another `workload`"),
                known => error.allowed(join(known.iter().map(|(name, _)| *name))).help("a run has only one workload"),
            };
            self.reader.note(error);
            return None;
        };

        let mut keys = [argument_keys(arguments), COMMON_KEYS].concat();
        // A lock is released through the node that granted it.
        keys.retain(|key| {
            (key.name != "returns" || WITH_RESULT.contains(&verb)) && (key.name, verb) != ("via", "release")
        });
        let parameters = expanded(parameters, keys[0].name);
        let fields = self.reader.section(&parameters, verb, &keys)?;
        let given = |name: &str| fields.knows(name).then(|| fields.get(name)).flatten();

        let action = self.read_action(verb, arguments, &fields);
        let via = self.read_choice(given("via"), "via");
        let waits = self.read_waits(&fields);
        let level = given("level").map(|node| self.read_name(node, "level"));
        let client = given("client").map(|node| self.read_name(node, "client"));
        let outcome: IntendedOutcome = fields.word("outcome", self.reader)?;
        let within_ms = fields.optional_number("within", self.reader)?;
        let returns = given("returns").map(|node| expected_result(verb, node).to_string());
        let unused = ["within", "returns"].into_iter().filter(|name| *name == "within" || outcome.excludes_success());
        if let Some(node) = unused.filter_map(given).find(|_| !outcome.needs_success()) {
            return self.refuse(
                node.place,
                "this key applies only to an operation that must succeed",
                "remove the key",
            );
        }

        let waits = waits?;
        let client = client.unwrap_or_else(|| Some(self.unnamed_client(waits)))?;
        let level = match level {
            Some(level) => Some(level?),
            None => None,
        };
        let operation =
            Operation { client, via: via?, verb: verb.to_owned(), action: action?, level, outcome, returns };
        self.push(key, Step { waits, within_ms, ..Step::new(Task::Operation(operation)) })
    }

    /// Returns the client of an operation that names none. Concurrent operations need their own clients.
    fn unnamed_client(&mut self, waits: bool) -> String {
        if waits {
            return MAIN_CLIENT.to_owned();
        }
        self.extra_clients += 1;
        format!("{EXTRA_CLIENT}{}", self.extra_clients)
    }

    pub(super) fn read_name(&mut self, node: &Node, key: &str) -> Option<String> {
        let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
        let parse =
            |word: &str| ((1..=64).contains(&word.len()) && word.chars().all(is_allowed)).then(|| word.to_owned());
        self.reader.word(node, key, "1 to 64 letters and digits, and any of - _ .", parse)
    }

    /// Reads a key. Within `repeat`, `$i` is the number of the repetition.
    pub(super) fn read_key(&mut self, node: &Node) -> Option<String> {
        let round = self.round;
        let parse = |word: &str| {
            let key = round.map_or_else(|| word.to_owned(), |round| word.replace("$i", &round.to_string()));
            format!("read {key}").parse::<Action>().ok().map(|_| key)
        };
        let allowed = format!("1 to {KEY_LENGTH_MAX} letters and digits and any of - _ . : /; `$i` inside `repeat`");
        self.reader.word(node, "key", &allowed, parse)
    }

    fn read_action(&mut self, verb: &str, arguments: Arguments, fields: &Fields<'_>) -> Option<Action> {
        let key = match arguments {
            Arguments::None | Arguments::Value | Arguments::Transaction => Some(String::new()),
            Arguments::Call => fields.get("key").map_or(Some(String::new()), |node| self.read_key(node)),
            _ => fields.need("key", self.reader).and_then(|node| self.read_key(node)),
        };
        let value = match arguments {
            Arguments::None | Arguments::Key if matches!(verb, "acquire" | "release" | "generate") => {
                self.take_value(None)
            }
            Arguments::None | Arguments::Key => Value::Null,
            Arguments::Value | Arguments::KeyAndValue => {
                let given = fields.optional_number("value", self.reader)?;
                self.take_value(given)
            }
            Arguments::Comparison => {
                let from = fields.number::<u64>("from", self.reader);
                let to = fields.number::<u64>("to", self.reader);
                json!([from?, self.take_value(Some(to?))])
            }
            Arguments::Range => fields.number::<u64>("limit", self.reader)?.into(),
            Arguments::Keys => {
                let node = fields.need("to", self.reader)?;
                let last = self.read_key(node)?;
                if key.as_ref().is_some_and(|first| last < *first) {
                    return self.refuse(node.place, "the range ends before its first key", "exchange `key` and `to`");
                }
                last.into()
            }
            Arguments::Transaction => {
                let ops = fields.need("ops", self.reader)?;
                self.read_transaction(ops)?
            }
            Arguments::Call => {
                let name = fields.need("name", self.reader)?;
                let name = self.read_name(name, "name")?;
                let value = fields.get("value").map_or(Value::Null, json_of);
                return Some(Call::action(&name, &key?, value));
            }
        };
        verbs::action(self.context.workload, verb, &key?, &value)
    }

    /// Returns the given value, or else one that is larger than all earlier values.
    fn take_value(&mut self, given: Option<u64>) -> Value {
        let value = given.unwrap_or(self.last_value + 1);
        self.last_value = self.last_value.max(value);
        value.into()
    }

    fn read_transaction(&mut self, node: &Node) -> Option<Value> {
        let write = if self.context.workload == "list-append" { "append" } else { "w" };
        let allowed = format!("[r, KEY], [{write}, KEY] or [{write}, KEY, NUMBER]");
        let mut steps = Vec::new();
        for item in self.reader.list(node, "ops", &format!("a list of {allowed}"))? {
            let parts = self.reader.list(item, "ops", &allowed)?;
            let function = json_of(&parts[0]);
            let value = match &parts[1..] {
                [_] if function == "r" => Value::Null,
                [_] if function == write => self.take_value(None),
                [_, number] if function == write => {
                    let number = self.reader.number(number, "value", 0..=VALUE_MAX)?;
                    self.take_value(Some(number))
                }
                _ => {
                    let message = format!("this is not a read or a write of the `{}` workload", self.context.workload);
                    self.reader.note(Mistake::new(item.place, message).allowed(allowed));
                    return None;
                }
            };
            steps.push(json!([function, self.read_key(&parts[1])?, value]));
        }
        Some(steps.into())
    }
}
