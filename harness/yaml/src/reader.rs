//! Converts tree nodes to values, and collects all errors instead of stopping at the first.
//!
//! Every function returns `None` after it records an error. Checks that depend on the value are
//! then skipped, which avoids follow-up errors.

use std::ops::RangeInclusive;

use hearsay_support::durations::parse_time;
pub use hearsay_support::durations::show_ms;
use hearsay_support::suggest::nearest;

use super::mistakes::{Mistake, Place};
use super::spec::{KeySpec, Omitted, Shape};
use super::tree::{Key, Node, Value};

/// An inclusive range of durations, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Span {
    /// The minimum.
    pub min_ms: u64,
    /// The maximum.
    pub max_ms: u64,
}

/// The name and description of an allowed key.
pub type KeyDoc = (&'static str, &'static str);

/// The maximum duration of any wait, in milliseconds: one hour.
pub const DURATION_MAX_MS: u64 = 3_600_000;

const DURATIONS_ALLOWED: &str = "a duration with a unit, such as 1500ms, 1.5s or 1m 30s; the resolution is 1ms";

/// Converts nodes to values and collects errors.
#[derive(Default)]
pub struct Reader {
    /// The errors found so far.
    pub mistakes: Vec<Mistake>,
}

/// A map whose keys are known.
pub struct Fields<'a> {
    /// Where the map begins.
    pub place: Place,
    /// The name of the map, such as `cluster`.
    name: &'a str,
    keys: Vec<KeySpec>,
    entries: &'a [(Key, Node)],
}

impl KeySpec {
    fn matches(&self, key: &Key) -> bool {
        self.name == key.name || self.alias == Some(key.name.as_str())
    }
}

impl<'a> Fields<'a> {
    pub(crate) fn known(&self, key: &str) -> &KeySpec {
        let known = self.keys.iter().find(|known| known.name == key);
        known.unwrap_or_else(|| panic!("{key} is missing in the keys of {}", self.name))
    }

    /// The value of a key, given under its name or its alias.
    pub fn get(&self, key: &str) -> Option<&'a Node> {
        let known = self.known(key);
        self.entries.iter().find(|(found, _)| known.matches(found)).map(|(_, node)| node)
    }

    /// Whether the map allows this key.
    pub fn knows(&self, key: &str) -> bool {
        self.keys.iter().any(|known| known.name == key)
    }

    /// The value of a required key. Notes an error if the key is missing.
    pub fn need(&self, key: &'static str, reader: &mut Reader) -> Option<&'a Node> {
        let found = self.get(key);
        if found.is_none() {
            let mistake = Mistake::new(self.place, format!("missing key `{key}` in {}", quote_key_name(self.name)));
            reader.note(mistake.help(format!("add `{key}`. {}", self.known(key).description)));
        }
        found
    }
}

impl Reader {
    /// Records an error.
    pub fn note(&mut self, mistake: Mistake) {
        self.mistakes.push(mistake);
    }

    /// Records an error and suggests the candidate that is closest to `word`.
    pub fn note_nearest(&mut self, mistake: Mistake, word: &str, candidates: &[&str]) {
        self.note(suggest_nearest(mistake, word, candidates.iter().copied()));
    }

    /// Records that the node has the wrong type.
    pub fn wrong_type(&mut self, node: &Node, name: &str, allowed: impl Into<String>) {
        let message = format!("{} cannot be {}", quote_key_name(name), node.describe());
        self.note(Mistake::new(node.place, message).allowed(allowed));
    }

    /// Reads a map with the given keys and records an error for each unknown key.
    pub fn fields<'a>(&mut self, node: &'a Node, name: &'a str, keys: &'static [KeyDoc]) -> Option<Fields<'a>> {
        let keys = keys.iter().map(|&(name, description)| {
            KeySpec::new(name, Shape::Any("value"), Omitted::Unset("not set"), description, description)
        });
        self.known_fields(node, name, keys.collect())
    }

    /// A map with the keys of a table. Notes unknown keys, and keys that are given under both their
    /// name and their alias.
    pub fn section<'a>(&mut self, node: &'a Node, name: &'a str, keys: &[KeySpec]) -> Option<Fields<'a>> {
        self.known_fields(node, name, keys.to_vec())
    }

    fn known_fields<'a>(&mut self, node: &'a Node, name: &'a str, keys: Vec<KeySpec>) -> Option<Fields<'a>> {
        let names = || keys.iter().map(|known| known.name);
        let Value::Map(entries) = &node.value else {
            self.wrong_type(node, name, format!("a map with the keys {}", join(names())));
            return None;
        };
        for (position, (key, _)) in entries.iter().enumerate() {
            match keys.iter().find(|known| known.matches(key)) {
                None => {
                    let mistake =
                        Mistake::new(key.place, format!("unknown key `{}` in {}", key.name, quote_key_name(name)));
                    self.note(suggest_nearest(mistake.allowed(join(names())), &key.name, names()));
                }
                Some(known @ KeySpec { alias: Some(alias), .. })
                    if entries[..position].iter().any(|(earlier, _)| known.matches(earlier)) =>
                {
                    let message = format!("`{}` and `{alias}` are two names for the same key", known.name);
                    self.note(Mistake::new(key.place, message).help(format!("remove `{alias}`")));
                }
                Some(_) => {}
            }
        }
        // The position of an empty or nested map is that of its first key. Only the line matters.
        Some(Fields { place: node.place, name, keys, entries })
    }

    /// Reads a map with exactly one key out of `choices`. Returns the key and its value.
    pub fn choice<'a>(
        &mut self,
        node: &'a Node,
        name: &str,
        choices: &'static [KeyDoc],
    ) -> Option<(&'a Key, &'a Node)> {
        let allowed = || format!("one of {}", join(choices.iter().map(|(key, _)| *key)));
        let Value::Map(entries) = &node.value else {
            let example = choices[0].0;
            let allowed = format!("{}, with its parameters, such as {{{example}: {{...}}}}", allowed());
            let message = format!("a {name} must be a map, but this is {}", node.describe());
            self.note(Mistake::new(node.place, message).allowed(allowed));
            return None;
        };

        let mut known = None;
        for (key, value) in entries {
            if !choices.iter().any(|(choice, _)| *choice == key.name) {
                let mistake = Mistake::new(key.place, format!("unknown {name} `{}`", key.name)).allowed(allowed());
                self.note(suggest_nearest(mistake, &key.name, choices.iter().map(|(key, _)| *key)));
            } else if known.is_some() {
                let mistake = Mistake::new(key.place, format!("`{}` is a second {name} in the same map", key.name));
                self.note(
                    mistake
                        .allowed(allowed())
                        .help(format!("give only one {name} here; in a list, start each item with `-`")),
                );
            } else {
                known = Some((key, value));
            }
        }

        if entries.is_empty() {
            self.note(Mistake::new(node.place, format!("no {name} is given")).allowed(allowed()));
        }
        known
    }

    /// Reads a non-empty list.
    pub fn list<'a>(&mut self, node: &'a Node, name: &str, allowed: &str) -> Option<&'a [Node]> {
        match &node.value {
            Value::List(items) if items.is_empty() => {
                self.note(Mistake::new(node.place, format!("`{name}` is empty")).allowed(allowed));
                None
            }
            Value::List(items) => Some(items),
            _ => {
                self.wrong_type(node, name, allowed);
                None
            }
        }
    }

    /// A list, or a single item without the brackets.
    pub fn one_or_more<'a>(&mut self, node: &'a Node, name: &str, allowed: &str) -> Option<&'a [Node]> {
        match &node.value {
            Value::List(_) => self.list(node, name, allowed),
            _ => Some(std::slice::from_ref(node)),
        }
    }

    /// Reads a non-empty map with arbitrary keys.
    pub fn map<'a>(&mut self, node: &'a Node, name: &str, allowed: &str) -> Option<&'a [(Key, Node)]> {
        match &node.value {
            Value::Map(entries) if !entries.is_empty() => Some(entries),
            _ => {
                self.wrong_type(node, name, allowed);
                None
            }
        }
    }

    /// An integer in a range. It may be quoted.
    pub fn number<T>(&mut self, node: &Node, name: &str, range: RangeInclusive<u64>) -> Option<T>
    where
        T: TryFrom<u64>,
    {
        let allowed = format!("an integer from {} to {}", range.start(), range.end());
        let Some(number) = integer_value(node) else {
            self.wrong_type(node, name, allowed);
            return None;
        };
        let inside = u64::try_from(number).ok().filter(|number| range.contains(number));
        if inside.is_none() {
            self.note(Mistake::new(node.place, format!("`{name}` cannot be {number}")).allowed(allowed));
        }
        inside.and_then(|number| T::try_from(number).ok())
    }

    /// Reads an integer, or a minimum and maximum such as `[3, 7]`.
    pub fn range<T>(&mut self, node: &Node, name: &str, range: RangeInclusive<u64>) -> Option<(T, T)>
    where
        T: TryFrom<u64> + Copy + PartialOrd,
    {
        let Value::List(ends) = &node.value else {
            return self.number(node, name, range).map(|number: T| (number, number));
        };
        let allowed =
            format!("an integer from {} to {}, or a range [min, max] such as [3, 7]", range.start(), range.end());
        let [minimum, maximum] = ends.as_slice() else {
            self.note(Mistake::range_length(node.place, name, ends.len()).allowed(allowed));
            return None;
        };
        let minimum = self.number::<T>(minimum, name, range.clone());
        let maximum = self.number::<T>(maximum, name, range);
        let minimum = minimum?;
        let maximum = maximum?;
        if minimum > maximum {
            self.note(Mistake::range_order(node.place, name).allowed(allowed));
            return None;
        }
        Some((minimum, maximum))
    }

    /// Reads a string.
    pub fn text<'a>(&mut self, node: &'a Node, name: &str, allowed: &str) -> Option<&'a str> {
        match &node.value {
            Value::Text(text) => Some(text),
            _ => {
                self.wrong_type(node, name, allowed);
                None
            }
        }
    }

    /// Reads a string or an integer and converts its text with `parse`.
    pub fn word<T>(&mut self, node: &Node, name: &str, allowed: &str, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
        let word = match &node.value {
            Value::Text(text) => text.clone(),
            Value::Integer(number) => number.to_string(),
            _ => {
                self.wrong_type(node, name, allowed);
                return None;
            }
        };
        let parsed = parse(&word);
        if parsed.is_none() {
            let mistake = Mistake::new(node.place, format!("`{name}` cannot be `{word}`")).allowed(allowed);
            self.note(suggest_nearest(mistake, &word, allowed.split(", ")));
        }
        parsed
    }

    /// Reads a boolean.
    pub fn flag(&mut self, node: &Node, name: &str) -> Option<bool> {
        match &node.value {
            Value::Bool(flag) => Some(*flag),
            _ => {
                self.wrong_type(node, name, "true, false");
                None
            }
        }
    }

    /// A duration in milliseconds.
    pub fn duration_ms(&mut self, node: &Node, name: &str, range_ms: RangeInclusive<u64>) -> Option<u64> {
        let (Value::Text(text), None) = (&node.value, integer_value(node)) else {
            self.wrong_type(node, name, DURATIONS_ALLOWED);
            if let Some(number) = integer_value(node)
                && let Some(mistake) = self.mistakes.last_mut()
            {
                mistake.mend = Some(format!("add a unit: {number}s or {number}ms"));
            }
            return None;
        };
        let Some(duration_ms) = parse_duration_ms(text) else {
            self.note(Mistake::new(node.place, format!("`{name}` cannot be `{text}`")).allowed(DURATIONS_ALLOWED));
            return None;
        };
        if !range_ms.contains(&duration_ms) {
            let allowed = format!("a duration from {} to {}", show_ms(*range_ms.start()), show_ms(*range_ms.end()));
            let direction = if duration_ms < *range_ms.start() { "short" } else { "long" };
            self.note(Mistake::new(node.place, format!("`{name}` is too {direction}: {text}")).allowed(allowed));
            return None;
        }
        Some(duration_ms)
    }

    /// Reads a duration such as `3s`, or a range such as `[2s, 4s]`.
    pub fn span(&mut self, node: &Node, name: &str, range_ms: RangeInclusive<u64>) -> Option<Span> {
        const ALLOWED: &str = "a duration such as 3s, or a range [min, max] such as [2s, 4s]";
        match &node.value {
            Value::List(ends) => {
                let [shortest, longest] = ends.as_slice() else {
                    self.note(Mistake::range_length(node.place, name, ends.len()).allowed(ALLOWED));
                    return None;
                };
                let min_ms = self.duration_ms(shortest, name, range_ms.clone());
                let max_ms = self.duration_ms(longest, name, range_ms);
                let span = Span { min_ms: min_ms?, max_ms: max_ms? };
                if span.min_ms > span.max_ms {
                    self.note(Mistake::range_order(node.place, name).allowed(ALLOWED));
                    return None;
                }
                Some(span)
            }
            Value::Text(_) => {
                self.duration_ms(node, name, range_ms).map(|length_ms| Span { min_ms: length_ms, max_ms: length_ms })
            }
            _ => {
                self.wrong_type(node, name, ALLOWED);
                None
            }
        }
    }
}

/// The value of an integer, whether or not it is quoted.
fn integer_value(node: &Node) -> Option<i128> {
    match &node.value {
        Value::Integer(number) => Some(*number),
        Value::Text(text) => text.parse().ok(),
        _ => None,
    }
}

/// Puts the name of a key in backticks. A phrase such as "the campaign" stays as it is.
fn quote_key_name(name: &str) -> String {
    if name.contains(' ') { name.to_owned() } else { format!("`{name}`") }
}

/// Joins words with commas.
pub fn join<'a>(words: impl IntoIterator<Item = &'a str>) -> String {
    words.into_iter().collect::<Vec<_>>().join(", ")
}

/// Parses a duration such as `1500ms`, `1.5s`, `1h 30m` or `10 days`, as on the command line.
/// Returns `None` unless it is a non-negative integer number of milliseconds.
fn parse_duration_ms(text: &str) -> Option<u64> {
    let exact = parse_time(text).ok()?;
    if exact.subsec_nanos() % 1_000_000 == 0 { u64::try_from(exact.as_millis()).ok() } else { None }
}

fn suggest_nearest<'a>(mistake: Mistake, word: &str, candidates: impl Iterator<Item = &'a str>) -> Mistake {
    match nearest(word, candidates) {
        Some(candidate) => mistake.help(format!("did you mean `{candidate}`?")),
        None => mistake,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_numbers_with_a_unit() {
        let good =
            [("1500ms", 1500), ("5s", 5_000), ("2m", 120_000), ("1h", 3_600_000), ("10d", 864_000_000), ("0s", 0)];
        let spelled = [("1.5s", 1_500), ("5 s", 5_000), ("5sec", 5_000), ("1h 30m", 5_400_000), ("2min", 120_000)];
        for (text, duration_ms) in good.into_iter().chain(spelled) {
            assert_eq!(parse_duration_ms(text), Some(duration_ms), "{text}");
        }
        for bad in ["", "5", "s", "-5s", "1500us", "1 month", "99999999999999999999s", "18446744073709551615d"] {
            assert_eq!(parse_duration_ms(bad), None, "{bad}");
        }
        for (duration_ms, text) in [(0, "0ms"), (1500, "1500ms"), (60_000, "1m"), (61_000, "61s"), (38_240, "38.2s")] {
            assert_eq!(show_ms(duration_ms), text);
        }
    }
}
