//! Function names as other tools spell them, and what the importer needs to know about each
//! function.

use super::synonyms;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::names::Names;

/// Functions that models know. Other functions keep their spelling.
const FUNCTIONS: [&str; 58] = [
    "acquire",
    "add",
    "append",
    "assign",
    "broadcast",
    "cas",
    "compare-and-set",
    "consume",
    "crash",
    "dec",
    "decr",
    "decrement",
    "delete",
    "deliver",
    "dequeue",
    "drain",
    "enqueue",
    "extract",
    "fetch",
    "find",
    "generate",
    "get",
    "inc",
    "incr",
    "increment",
    "insert",
    "lock",
    "offer",
    "peek",
    "poll",
    "pop",
    "produce",
    "publish",
    "push",
    "put",
    "r",
    "read",
    "release",
    "remove",
    "scan",
    "send",
    "subscribe",
    "take",
    "top",
    "transfer",
    "truncate",
    "try-lock",
    "txn",
    "unlock",
    "update",
    "view",
    "w",
    "write",
    "lead",
    "elect",
    "become-leader",
    "step-down",
    "resign",
];

/// A write that requires an absent key.
pub(crate) const PUT_IF_ABSENT: &str = "put-if-absent";
/// A write that requires an existing key.
pub(crate) const PUT_IF_PRESENT: &str = "put-if-present";
/// A write that may report success without an effect if its key is absent.
pub(crate) const UPDATE: &str = "update";
/// An increment and a decrement by 1 whose value is the new total.
pub(crate) const TO_TOTAL: [&str; 2] = ["increment-to", "decrement-to"];

/// Returns the function that the models see for a meaning.
pub(crate) fn base(meaning: &str) -> &str {
    match meaning {
        PUT_IF_ABSENT | PUT_IF_PRESENT | UPDATE => "put",
        _ if meaning == TO_TOTAL[0] || meaning == TO_TOTAL[1] => meaning.trim_end_matches("-to"),
        _ => meaning,
    }
}

/// Whether the name suggests a write that creates its key.
pub(crate) fn is_insert(f: &str) -> bool {
    ["insert", "create", PUT_IF_ABSENT].iter().any(|name| name.eq_ignore_ascii_case(f))
}

/// Whether the name suggests a write that needs its key.
pub(crate) fn is_update(f: &str) -> bool {
    [UPDATE, "replace", PUT_IF_PRESENT].iter().any(|name| name.eq_ignore_ascii_case(f))
}

/// The standard spelling of a function. Returns `None` if the name is already standard or is
/// unknown.
pub(crate) fn function(name: &str) -> Option<&'static str> {
    // Nearly all names are in lower case.
    let is_plain = !name.bytes().any(|byte| byte.is_ascii_uppercase() || matches!(byte, b':' | b' '));
    if is_plain && !matches!(name, "set" | "del" | "read-init") {
        return None;
    }
    let name = name.trim().trim_start_matches(':');
    let synonym = [("set", "write"), ("del", "delete"), ("read-init", "read")]
        .into_iter()
        .find(|(other, _)| other.eq_ignore_ascii_case(name));
    synonym.map(|(_, known)| known).or_else(|| FUNCTIONS.into_iter().find(|known| known.eq_ignore_ascii_case(name)))
}

/// Whether a model knows the function, in any spelling.
pub(crate) fn is_function(name: &str) -> bool {
    function(name).is_some() || FUNCTIONS.contains(&name) || synonyms::unambiguous(name).is_some()
}

/// Whether the function reads one key.
#[inline]
pub(crate) fn is_read(f: &str) -> bool {
    matches!(f, "read" | "r" | "get")
}

/// Whether the value of the function is a result, which is not known when the operation starts.
#[inline]
pub(crate) fn returns_value(f: &str) -> bool {
    is_read(f)
        || matches!(f, "fetch" | "scan" | "dequeue" | "pop" | "poll" | "take" | "peek" | "top" | "drain" | "generate")
        || matches!(f, "consume" | "final-read")
}

pub(crate) fn is_write(f: &str) -> bool {
    matches!(f, "write" | "w" | "put" | PUT_IF_ABSENT | PUT_IF_PRESENT)
}

pub(crate) fn is_delete(f: &str) -> bool {
    matches!(f, "delete" | "d" | "remove")
}

/// Returns 1 for an increment and -1 for a decrement.
pub(crate) fn counter_step(f: &str) -> Option<i64> {
    match base(f) {
        "inc" | "incr" | "increment" => Some(1),
        "dec" | "decr" | "decrement" => Some(-1),
        _ => None,
    }
}

/// Whether the function is a compare-and-set.
#[inline]
pub fn is_cas(f: &str) -> bool {
    matches!(f, "cas" | "compare-and-set")
}

/// Whether the function is meaningless without an argument.
#[inline]
pub(crate) fn needs_value(f: &str) -> bool {
    is_write(f) || is_cas(f) || matches!(f, "add" | "append" | "enqueue" | "push" | "insert" | "transfer" | "txn")
}

/// Gives the micro-operations of a transaction their standard spelling: `["W" 1 2]` becomes `["w" 1
/// 2]`.
pub(crate) fn respell_micro_operations(value: &mut Datum, names: &mut Names) {
    let known = |operation: &Datum| operation.as_list()?.first()?.as_name().and_then(function);
    let Datum::List(all) = value else { return };
    // A file that spells the first name in lower case spells all of them that way.
    if all.first().and_then(known).is_none() {
        return;
    }
    for operation in all {
        if let Some(f) = known(operation)
            && let Datum::List(parts) = operation
        {
            let f = names.get(f);
            parts[0] = if matches!(parts[0], Datum::Str(_)) { Datum::Str(f) } else { Datum::Keyword(f) };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::function;

    #[test]
    fn functions_get_their_standard_spelling() {
        assert_eq!(
            ["READ", ":Cas", "SET", "set", "read", "MyOp"].map(function),
            [Some("read"), Some("cas"), Some("write"), Some("write"), None, None]
        );
    }
}
