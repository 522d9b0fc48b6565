//! One record of a file as named cells, before the cells have a meaning. CSV, JSON and EDN readers
//! all produce rows.

use std::collections::BTreeMap;

use super::roles::{FieldMap, Role, normalize, suggested_role};
use crate::source::{Parsed, syntax_error};
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::names::Names;

/// The maximum number of different field names in one history.
pub(crate) const FIELDS_MAX: usize = 1024;

/// The names of containers of keys.
pub(crate) const NAMESPACES: [&str; 6] = ["bucket", "namespace", "table", "collection", "keyspace", "tenant"];

/// A field of the file.
#[derive(Clone, Debug)]
pub(crate) struct Field {
    /// The name in the file. A nested field has a dotted name, such as `Input.Key`.
    pub(crate) name: Box<str>,
    /// The bytes of the name as an integer, with their mask. It is set if the name is short, and is
    /// written the same way in a JSON string and in an EDN keyword.
    pattern: Option<(u128, u128)>,
    /// The last part of the name, normalized.
    pub(crate) word: String,
    /// The field that contains this field.
    pub(crate) parent: Option<usize>,
    /// The role that the name suggests, with its rank.
    pub(crate) suggested: Option<(Role, u8)>,
    is_log_level: bool,
}

impl Field {
    /// Creates the field with the dotted name `path`, whose last part is `name`.
    pub(crate) fn new(path: &str, name: &str, parent: Option<usize>) -> Field {
        let word = normalize(name);
        let level = word.trim_start_matches("log").trim_start_matches('-');
        let is_log_level =
            matches!(level, "level" | "lvl" | "levelname" | "level-name" | "severity" | "severity-text" | "sev");
        Field {
            name: path.into(),
            pattern: pattern(path),
            suggested: suggested_role(&word),
            word,
            parent,
            is_log_level,
        }
    }

    /// The role that `--map` or the name gives the field, before its values are considered.
    pub(crate) fn role(&self, map: &FieldMap) -> Option<Role> {
        map.role_of(&self.name).or(self.suggested.map(|(role, _)| role))
    }

    pub(crate) fn is_log_level(&self) -> bool {
        self.is_log_level
    }

    /// Whether the field is one of the usual names of a process that can serve several sessions.
    pub(crate) fn is_thread(&self) -> bool {
        self.word.split('-').any(|word| word.starts_with("thread") || word.starts_with("worker"))
    }

    pub(crate) fn is_message(&self) -> bool {
        matches!(self.word.as_str(), "msg" | "message")
    }

    pub(crate) fn is_timeout(&self) -> bool {
        self.word.split('-').any(|word| word == "timeout")
    }

    /// The name without a suffix such as that of `bucket_name`.
    fn stem(&self) -> &str {
        self.word.trim_end_matches("-name").trim_end_matches("-id")
    }

    /// Whether equal keys with different values in this field are different objects.
    pub(crate) fn is_namespace(&self) -> bool {
        NAMESPACES.contains(&self.stem())
    }

    /// Whether the field could be a part of the key.
    pub(crate) fn may_be_namespace(&self) -> bool {
        const NAMES: &str =
            "cf column dir directory family field folder ns prefix project schema scope sort-key space subkey";
        self.is_namespace() || self.may_share_objects() || NAMES.split(' ').any(|name| name == self.stem())
    }

    /// Whether the field could be a part of the key, but could also name a replica or a caller.
    pub(crate) fn may_share_objects(&self) -> bool {
        matches!(self.stem(), "account" | "container" | "database" | "db" | "org" | "partition" | "shard" | "user")
    }

    /// Whether the field names a group of consumers that receives its own copy of each message.
    pub(crate) fn is_consumer_group(&self) -> bool {
        matches!(self.stem(), "group" | "consumer-group" | "subscription")
    }

    /// Whether the field names the destination of a message.
    pub(crate) fn is_topic(&self) -> bool {
        matches!(self.stem(), "topic" | "queue" | "stream")
    }
}

/// The fields of a history, numbered in the order of their first appearance.
#[derive(Debug, Default)]
pub(crate) struct Fields {
    pub(crate) all: Vec<Field>,
    numbers: BTreeMap<Box<str>, usize>,
    /// The fields of the previous row. The next row usually has the same fields in the same order.
    previous: Vec<usize>,
    /// Interned texts of the file.
    pub(crate) names: Names,
    /// An empty buffer that the EDN parser reuses for each row.
    pub(crate) spare_items: Vec<Datum>,
}

impl Fields {
    /// The number of the field that is at `position` in its row. `at` is the byte offset for an
    /// error.
    pub(crate) fn number(&mut self, name: &str, position: usize, at: usize) -> Parsed<usize> {
        if let Some(&field) = self.previous.get(position)
            && *self.all[field].name == *name
        {
            return Ok(field);
        }
        if position >= FIELDS_MAX {
            return too_many(at);
        }
        let field = self.find_or_add(name, name, None, at)?;
        self.previous.resize(self.previous.len().max(position + 1), field);
        self.previous[position] = field;
        Ok(field)
    }

    /// The field that the previous row had at `position`, with the length of its name, if `bytes`
    /// start with that name. The result is `None` for a long name and near the end of `bytes`.
    ///
    /// This spares the readers from parsing and validating the same names in every record.
    #[inline]
    pub(crate) fn predicted(&self, position: usize, bytes: &[u8]) -> Option<(usize, usize)> {
        let field = *self.previous.get(position)?;
        let (pattern, mask) = self.all[field].pattern?;
        let is_prefix = u128::from_le_bytes(*bytes.first_chunk()?) & mask == pattern;
        is_prefix.then_some((field, self.all[field].name.len()))
    }

    /// The number of a field inside another field.
    pub(crate) fn nested(&mut self, parent: usize, name: &str, at: usize) -> Parsed<usize> {
        let path = format!("{}.{name}", self.all[parent].name);
        self.find_or_add(&path, name, Some(parent), at)
    }

    fn find_or_add(&mut self, path: &str, name: &str, parent: Option<usize>, at: usize) -> Parsed<usize> {
        if let Some(field) = self.numbers.get(path) {
            return Ok(*field);
        }
        if self.all.len() == FIELDS_MAX {
            return too_many(at);
        }
        self.numbers.insert(path.into(), self.all.len());
        self.all.push(Field::new(path, name, parent));
        Ok(self.all.len() - 1)
    }

    /// Whether the field is inside a wrapper that is not a response.
    pub(crate) fn is_in_request(&self, field: usize) -> bool {
        self.all[field].parent.map(|parent| &self.all[parent]).is_some_and(|parent| {
            !matches!(parent.suggested, Some((Role::Result, _))) && !matches!(parent.word.as_str(), "resp" | "reply")
        })
    }

    /// Whether the field's texts repeat so often that they should share their memory.
    pub(crate) fn repeats(&self, field: usize) -> bool {
        let role = self.all[field].suggested.map(|(role, _)| role);
        matches!(role, Some(Role::Process | Role::Function | Role::Outcome | Role::Key | Role::Node))
    }
}

/// Returns [`Field::pattern`] for a name.
fn pattern(name: &str) -> Option<(u128, u128)> {
    let mut bytes = [0; size_of::<u128>()];
    bytes.get_mut(..name.len())?.copy_from_slice(name.as_bytes());

    let is_simple = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    is_simple.then(|| (u128::from_le_bytes(bytes), u128::MAX >> (8 * (bytes.len() - name.len()))))
}

fn too_many<T>(at: usize) -> Parsed<T> {
    syntax_error(
        at,
        format!("the history has more than {FIELDS_MAX} fields\nhelp: give all records the same field names"),
    )
}

/// The value of one field in one row.
#[derive(Clone, Debug)]
pub(crate) struct Cell {
    pub(crate) field: usize,
    /// The byte offset of the value from the start of the row.
    pub(crate) at: usize,
    pub(crate) value: Datum,
}

/// One record of the file.
#[derive(Clone, Debug, Default)]
pub(crate) struct Row {
    pub(crate) cells: Vec<Cell>,
    /// The text of a line that has no fields, such as a title.
    pub(crate) prose: Option<Box<str>>,
    /// The line on which the row starts, from 1.
    pub(crate) line: u64,
    /// The number of bytes before the row on that line.
    pub(crate) column: usize,
    /// The byte offsets of the newlines inside the row.
    pub(crate) newlines: Vec<usize>,
    /// Whether the row comes from a table, where values have no types.
    pub(crate) is_text: bool,
    /// Whether a comma in a time is a decimal comma.
    pub(crate) has_decimal_comma: bool,
    /// Set for the last row of a table if it has no line end, so that its last cell may be
    /// incomplete.
    pub(crate) unterminated: Option<Unterminated>,
}

/// Facts about the last cell of a row without a line end.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Unterminated {
    /// Whether an earlier cell of the same column is longer.
    pub(crate) is_short: bool,
}

impl Row {
    pub(crate) fn get(&self, field: usize) -> Option<&Datum> {
        self.cells.iter().find(|cell| cell.field == field).map(|cell| &cell.value)
    }

    /// The line and the column, both from 1, of a byte offset in the row.
    pub(crate) fn place(&self, at: usize) -> (u64, usize) {
        match self.newlines.partition_point(|newline| *newline < at) {
            0 => (self.line, self.column + at + 1),
            lines => (self.line + lines as u64, at - self.newlines[lines - 1]),
        }
    }
}
