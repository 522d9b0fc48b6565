//! The table of function names that all models share.
//!
//! The models know a few standard names. Most other names have one meaning and are translated in
//! each record. The rest depend on the data type: `remove` deletes a key among puts and gets, but it
//! removes an element from a set. Those names are translated once the entire history is known.

use super::functions;
use super::reading::Reading;
use hearsay_history::recording::datum::Datum;

/// A standard name, and the names that mean the same, in lower case and without separators.
pub(crate) type Translations = &'static [(&'static str, &'static [&'static str])];

/// Names with one meaning.
const EVERYWHERE: Translations = &[
    (
        "get",
        &[
            "select",
            "find",
            "query",
            "lookup",
            "load",
            "retrieve",
            "findone",
            "getitem",
            "getobject",
            "getdata",
            "hget",
        ],
    ),
    ("put", &["upsert", "store", "save", "putitem", "putobject", "setdata", "hset", "setex", "psetex"]),
    ("delete", &["erase", "unlink", "unset", "rm", "deleteone", "deleteitem", "deleteobject", "hdel"]),
    ("cas", &["compareandswap", "compareandset", "checkandset"]),
    (functions::PUT_IF_ABSENT, &["putifabsent", "setnx"]),
    ("insert", &["insertone"]),
    ("update", &["updateone", "replaceone"]),
    ("increment", &["incrby", "hincrby", "incrementby"]),
    ("decrement", &["decrby", "decrementby"]),
    ("add", &["sadd"]),
    ("remove", &["srem"]),
    ("read", &["smembers"]),
    ("publish", &["sendmessage", "basicpublish"]),
    ("consume", &["receive", "recv", "receivemessage", "basicget"]),
    ("enqueue", &["enq", "lpush", "rpush"]),
    ("dequeue", &["deq", "lpop", "rpop", "blpop", "brpop"]),
];

/// Names in a history whose reads return one value for each key.
pub(crate) const IN_REGISTERS: Translations = &[
    ("get", &["get", "read", "r", "fetch"]),
    ("put", &["put", "write", "w", "insert", "create", "update", "replace"]),
    ("delete", &["delete", "d", "remove"]),
    ("cas", &["cas", "compare-and-set"]),
];

/// Names in a history whose reads return all elements.
pub(crate) const IN_SETS: Translations =
    &[("read", &["read", "get", "fetch"]), ("add", &["add", "insert"]), ("remove", &["remove", "delete"])];

/// Names in a history whose messages have no offsets.
pub(crate) const IN_QUEUES: Translations = &[
    ("enqueue", &["enqueue", "publish", "produce", "send", "offer", "push", "put"]),
    ("dequeue", &["dequeue", "consume", "poll", "take", "fetch"]),
    ("drain", &["drain"]),
];

/// Names in a history whose messages have offsets.
pub(crate) const IN_LOGS: Translations = &[
    ("send", &["send", "produce", "append", "publish", "enqueue"]),
    ("poll", &["poll", "consume", "dequeue"]),
    ("fetch", &["fetch", "read"]),
];

/// Looks a name up in a table, in any letter case.
pub(crate) fn standard_name(table: Translations, name: &str) -> Option<&'static str> {
    table.iter().find(|(_, names)| names.iter().any(|known| known.eq_ignore_ascii_case(name))).map(|(known, _)| *known)
}

/// Returns the standard name of a function that has only one meaning.
pub(crate) fn unambiguous(name: &str) -> Option<&'static str> {
    if name.len() > 24 || matches!(name, "read" | "write" | "get" | "put" | "cas" | "compare-and-set" | "add") {
        return None;
    }
    standard_name(EVERYWHERE, &name.replace(['-', '_', ' '], ""))
}

/// Selects the functions that are translated. A user's own model needs the names of the file.
#[derive(Clone, Debug, Default)]
pub struct Synonyms {
    pub(crate) is_enabled: bool,
    /// The functions that the user excluded from the check. They keep their names.
    pub(crate) ignored: Vec<String>,
    /// The meanings that the user stated. They apply to all models.
    pub stated: Reading,
}

impl Synonyms {
    #[inline]
    pub(crate) fn applies_to(&self, name: &str) -> bool {
        self.is_enabled && !self.ignored.iter().any(|ignored| ignored == name)
    }

    /// Returns the name by which the rows of a function are decoded.
    pub(crate) fn decode<'n>(&'n self, name: &'n str) -> &'n str {
        let spelled = functions::function(name).unwrap_or(name);
        let built_in = Some(spelled).filter(|name| self.applies_to(name)).and_then(unambiguous).unwrap_or(spelled);
        let Some(stated) = self.stated_name(name) else { return built_in };

        // A name such as `insert` says more about the reply than its meaning does.
        let refines = |table: &Translations| standard_name(table, built_in) == Some(functions::base(stated));
        let is_specific =
            !functions::is_write(built_in) && [IN_REGISTERS, IN_SETS, IN_QUEUES, IN_LOGS].iter().any(refines);
        if is_specific { built_in } else { stated }
    }

    /// Returns the function that the user gave to a number or a flag.
    pub(crate) fn decode_code(&self, code: &Datum) -> Option<&str> {
        self.stated_name(&code.to_string())
    }

    /// Returns the most specific of the stated meanings of a function.
    #[inline]
    fn stated_name(&self, name: &str) -> Option<&str> {
        self.stated.function(name)?.1.iter().map(String::as_str).max_by_key(|meaning| meaning.len())
    }
}

/// Returns the note that reports a translation.
pub(crate) fn note(name: &str, standard: &str) -> String {
    format!("`{name}` is read as `{standard}`.")
}
