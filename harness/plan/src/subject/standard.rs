//! The campaign of a subject that has none of its own: what it promises, under the faults that every program understands.

use hearsay_faults::reading::{Node, Value};

use super::Subject;

/// Whether the text of a file describes a system, not a campaign.
pub(crate) fn is_subject(text: &str) -> bool {
    let Ok(Node { value: Value::Map(entries), .. }) = Node::parse(text) else { return false };
    let has = |name: &str| entries.iter().any(|(key, _)| key.name == name);
    (has("start") || has("client")) && !has("campaign")
}

/// The text of that campaign; `path` is where the subject is found.
pub(crate) fn standard_campaign(subject: &Subject, path: &str) -> String {
    // One that every fault can break comes first.
    let plain = ["register", "cas", "set", "counter", "list-append"];
    let promised = plain.into_iter().find(|workload| subject.promises.contains_key(*workload));
    let workload = promised.or(subject.promises.keys().next().map(String::as_str)).unwrap_or("register");
    // A file that promises nothing yet can be tried out, and is judged by the model that most people mean.
    let expect = if subject.promises.is_empty() { "expect: {linearizable: holds}\n" } else { "" };
    let crowd = if subject.nodes > 1 {
        "    - partition: {shapes: [isolate-one, halves], for: [3s, 6s]}\n    - pause: {nodes: one, for: [1s, 4s]}\n"
    } else {
        ""
    };
    let path = format!("{path:?}");
    format!(
        "campaign: {name}\n\
         about: checks the guarantees of {name} under partitions, crashes, pauses and power cuts\n\
         subject: {path}\n\
         workload:\n  {workload}: {{keys: 5, clients: 6, rate: 100}}\n\
         phases: {{warmup: 3s, faults: 40s, healed: 5s}}\n\
         faults:\n  between: [1s, 3s]\n  kinds:\n{crowd}\
         \x20   - crash: {{nodes: [one, all], for: [1s, 3s]}}\n\
         \x20   - power-cut: {{nodes: [one, all], for: [1s, 3s]}}\n{expect}",
        name = subject.name,
    )
}
