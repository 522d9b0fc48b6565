//! Generates the standard campaign for a subject. It checks one of the subject's guarantees under
//! faults that apply to any program.

use super::Subject;
use super::load::has_key;

/// Returns whether `text` is a subject file rather than a campaign file.
pub(crate) fn is_subject(text: &str) -> bool {
    (has_key(text, "start") || has_key(text, "client")) && !has_key(text, "campaign")
}

/// Returns the YAML text of the standard campaign. `path` is the path of the subject file.
pub(crate) fn standard_campaign(subject: &Subject, path: &str) -> String {
    // Prefer a workload whose guarantee any fault can violate.
    let preferred = ["register", "cas", "set", "counter", "list-append"];
    let mut promised = subject.promised_workloads();
    // Only a campaign can define the operations of a custom workload.
    promised.remove("custom");
    let workload = preferred.into_iter().find(|workload| promised.contains(workload));
    let workload = workload.or(promised.first().copied()).unwrap_or("register");
    // A subject without guarantees can still be tried out. It is checked for linearizability, the
    // most commonly intended model.
    let expect = if promised.is_empty() { "expect: {linearizable: holds}\n" } else { "" };

    // A failure detector needs several seconds to notice a failure.
    let (fault_phase, [partition, pause, crash]) = match workload {
        "membership" => ("70s", ["[10s, 12s]"; 3]),
        _ => ("40s", ["[3s, 6s]", "[1s, 4s]", "[1s, 3s]"]),
    };
    let multi_node_faults = if subject.nodes > 1 {
        format!(
            "    - partition: {{shapes: [isolate-one, halves], for: {partition}}}\n\
             \x20   - pause: {{nodes: one, for: {pause}}}\n"
        )
    } else {
        String::new()
    };

    // A gossip layer may write nothing to its disk, and a power cut would then have no effect.
    let (parameters, last_faults, last_fault) = match workload {
        "membership" => ("{}", "graceful restarts", "leave: {nodes: one"),
        "broadcast" => ("{clients: 3, rate: 10}", "graceful restarts", "leave: {nodes: one"),
        "unique-ids" => ("{clients: 6, rate: 100}", "power cuts", "power-cut: {nodes: [one, all]"),
        _ => ("{keys: 5, clients: 6, rate: 100}", "power cuts", "power-cut: {nodes: [one, all]"),
    };

    let path = format!("{path:?}");
    format!(
        "campaign: {name}\n\
         about: checks the guarantees of {name} under partitions, crashes, pauses and {last_faults}\n\
         subject: {path}\n\
         workload:\n  {workload}: {parameters}\n\
         phases: {{warmup: 3s, faults: {fault_phase}, healed: 5s}}\n\
         faults:\n  between: [1s, 3s]\n  kinds:\n{multi_node_faults}\
         \x20   - crash: {{nodes: [one, all], for: {crash}}}\n\
         \x20   - {last_fault}, for: [1s, 3s]}}\n{expect}",
        name = subject.name,
    )
}
