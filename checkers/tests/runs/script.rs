//! Builds the history of a run from a short script.

use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::{Case, CheckOptions, Phase, Verdict, judge};
use serde_json::{Value, json};

pub(super) const MILLISECOND: u64 = 1_000_000;

/// Parses operations that are separated by `;`. Each is `function [argument] [=result]` with JSON
/// values, followed by any of `fail`, `info`, `p<process>`, `#<key>`, `@<node>` and `<from>..<to>` in
/// milliseconds. By default, an operation succeeds after all earlier ones, in a process of its own.
/// The word `final` starts the final reads. After a read, it marks that read. `@` alone means no node.
pub(super) fn run(script: &str) -> Case {
    let mut phases = vec![Phase { name: "warmup".to_owned(), from: 0, to: u64::MAX }];
    let mut records = Vec::new();
    let mut now = 0;
    for (number, line) in (1000_u64..).zip(script.split(';')) {
        let mut words = line.split_whitespace();
        let Some(f) = words.next() else { continue };
        if f == "final" {
            phases.push(Phase { name: "final-reads".to_owned(), from: (now + 1) * MILLISECOND, to: u64::MAX });
            continue;
        }

        let parse = |text: &str| serde_json::from_str::<Value>(&text.replace('\'', "\"")).expect(text);
        let mut record = json!({ "type": "invoke", "process": number, "f": f, "node": "n1", "value": null });
        let mut outcome = "ok";
        let mut result = None;
        let mut times = (now + 1, now + 2);
        for word in words {
            match (word.split_at(1), word.split_once("..")) {
                _ if matches!(word, "fail" | "info") => outcome = word,
                _ if word == "final" => record["final?"] = true.into(),
                (("@", ""), _) => record["node"] = Value::Null,
                (("p", process), _) => record["process"] = parse(process),
                (("#", key), _) => record["key"] = key.into(),
                (("@", node), _) => record["node"] = node.into(),
                (("=", value), _) => result = Some(parse(value)),
                (_, Some((from, to))) => times = (from.parse().unwrap(), to.parse().unwrap()),
                _ => record["value"] = parse(word),
            }
        }

        records.push((times.0, record.clone()));
        record["type"] = outcome.into();
        record["value"] = result.unwrap_or_else(|| record["value"].clone());
        records.push((times.1, record));
        now = now.max(times.1);
    }

    records.sort_by_key(|(time, _)| *time);
    let mut text = String::new();
    for (index, (time, mut record)) in records.into_iter().enumerate() {
        record["index"] = index.into();
        record["time"] = (time * MILLISECOND).into();
        text += &format!("{record}\n");
    }

    let recording = read_recording(text.as_bytes(), &ImportOptions { format: None, keyed: Some(false) }).unwrap();
    Case { recording: Some(recording), phases, ..Case::default() }
}

/// Like [`run`], but without phases.
pub(super) fn imported(script: &str) -> Case {
    Case { phases: Vec::new(), ..run(script) }
}

/// Returns the first kind of violation, or else `holds` or `unknown`.
pub(super) fn summary(verdict: &Verdict) -> String {
    let name = verdict.kinds.first().map_or_else(|| verdict.judgement.to_string(), |found| found.kind.clone());
    if verdict.liveness { format!("{name} (liveness)") } else { name }
}

pub(super) fn verdict(model: &str, case: &Case) -> Verdict {
    judge(case, &[model], &CheckOptions::default()).unwrap().remove(0)
}

#[track_caller]
pub(super) fn expect(model: &str, script: &str, expected: &str) {
    let verdict = verdict(model, &run(script));
    assert_eq!(summary(&verdict), expected, "{model}: {script}\n{:#?}", verdict.explanation);
}
