//! Reads the output of `hearsay logs`.

use serde_json::Value;

use crate::TestDirectory;

/// Returns the entries that `hearsay logs` prints, which must be in order of time.
pub fn logs(place: &TestDirectory, arguments: &str) -> Vec<Value> {
    let ended = place.run_line(&format!("logs --json {arguments}"));
    let entries: Vec<Value> = ended.expect_code(0).stdout.lines().map(|it| serde_json::from_str(it).unwrap()).collect();
    assert!(entries.is_sorted_by_key(time), "{}", ended.stdout);
    entries
}

/// Returns the time of an entry. An entry without a time sorts last.
pub fn time(entry: &Value) -> i64 {
    entry["time"].as_i64().unwrap_or(i64::MAX)
}

/// Returns the text of an entry.
pub fn text(entry: &Value) -> &str {
    entry["text"].as_str().unwrap()
}

/// Returns the texts of the wanted entries.
pub fn texts(entries: &[Value], is_wanted: impl Fn(&Value) -> bool) -> Vec<&str> {
    entries.iter().filter(|entry| is_wanted(entry)).map(text).collect()
}

/// Returns the first entry whose text contains `part`.
#[track_caller]
pub fn find<'a>(entries: &'a [Value], part: &str) -> &'a Value {
    entries.iter().find(|entry| text(entry).contains(part)).unwrap_or_else(|| panic!("no `{part}` in {entries:?}"))
}
