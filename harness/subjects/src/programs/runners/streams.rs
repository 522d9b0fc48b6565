//! Reads the line-based reports of Go's `testing` and Rust's libtest.

use std::collections::{BTreeMap, BTreeSet};

use super::events::{Events, Kind};

/// Go's `testing` starts its own lines with this character.
const GO_MARKER: char = '\x16';
/// Since Go 1.27, the first two characters enclose the message of `t.Error`. The third escapes a marker in a message.
const GO_ERROR_START: char = '\x0f';
const GO_ERROR_END: char = '\x0e';
const GO_ESCAPE: char = '\x1b';
const MESSAGE_LINES: usize = 10;

/// Reads the verbose output of a Go test binary, which exited with `status` or was killed.
pub(super) fn read_go(package: &str, output: &str, status: Option<i32>, events: &mut Events) {
    let markers = [GO_MARKER, GO_ERROR_START, GO_ERROR_END];
    let output =
        markers.iter().fold(output.replace("\x1b\x1b", ""), |text, it| text.replace(&format!("{GO_ESCAPE}{it}"), ""));
    let has_markers = output.contains(GO_MARKER);
    let mut results = BTreeMap::new();
    let mut logs: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    let mut current = "";
    for line in output.lines() {
        let own = if has_markers { line.rsplit_once(GO_MARKER).map_or("", |(_, own)| own) } else { line };
        match Vec::from_iter(own.split_whitespace().take(3))[..] {
            ["===", action, ref name @ ..] => {
                current = name.first().copied().unwrap_or_default();
                if action == "RUN" {
                    results.entry(current).or_insert(None);
                }
            }
            ["---", result @ ("PASS:" | "FAIL:" | "SKIP:"), name] => {
                let kind = match result {
                    "PASS:" => Kind::Passed,
                    "FAIL:" => Kind::Failed,
                    _ => Kind::Skipped,
                };
                // With `-count`, a later pass must not replace a failure.
                let known = results.entry(name).or_default();
                *known = known.filter(|known| *known == Kind::Failed).or(Some(kind));
                current = name;
            }
            ["PASS" | "FAIL"] => current = "",
            _ => logs.entry(current).or_default().push(line),
        }
    }

    // A parent fails if a subtest fails, and it passes even if all subtests are skipped.
    let parents = BTreeSet::from_iter(results.iter().flat_map(|(name, result)| {
        name.match_indices('/').map(|(end, _)| (&name[..end], *result == Some(Kind::Failed)))
    }));
    events.add(Kind::Suite, "", "");
    for (name, result) in &results {
        let log = logs.get(name).map_or(&[][..], Vec::as_slice);
        let is_entry = |line: &&str| {
            let line = line.trim_start_matches(GO_ERROR_START);
            line.starts_with("    ") && line.split(": ").next().is_some_and(|it| it.contains(".go:"))
        };
        let error = log.iter().position(|line| line.starts_with(GO_ERROR_START) && is_entry(line));
        let panic = log.iter().position(|line| line.starts_with("panic: "));
        // The last entry is the most likely reason, and the earlier entries follow it.
        let start = panic.or(error).or(log.iter().rposition(is_entry)).unwrap_or(log.len().saturating_sub(1));
        let lines = log[start..].iter().take(MESSAGE_LINES).chain(&log[start.saturating_sub(MESSAGE_LINES)..start]);
        let message = Vec::from_iter(lines.map(|line| line.replace(markers, "").trim().to_owned())).join("\n");

        let test = format!("{package}.{name}");
        match result {
            Some(kind) if parents.contains(&(name, *kind == Kind::Failed)) => {}
            Some(kind) => events.add(*kind, &test, &message),
            // `log.Fatal` ends the binary without a result.
            None if status == Some(1) && *name == current => events.add(Kind::Failed, &test, &message),
            None if error.is_some() => events.add(Kind::Failed, &test, &message),
            None if panic.is_some() => events.add(Kind::Error, &test, &message),
            None if log.iter().any(|line| is_entry(line) || line.contains(GO_ERROR_START)) => {
                let reason =
                    "it was stopped after a call of `t.Log` or `t.Error`, which look the same. Set `stop: wait`";
                events.add(Kind::Error, &test, reason);
            }
            None => events.add(Kind::Began, &test, ""),
        }
    }
    if status == Some(1) {
        events.add(Kind::Error, package, "the package failed outside its tests");
    }
}

/// Reads the results that `go test` prints for the packages without a binary.
pub(super) fn read_go_packages(output: &str, events: &mut Events) {
    for (package, reason) in
        output.lines().filter_map(|line| line.strip_prefix("FAIL\t")?.strip_suffix(']')?.split_once(" ["))
    {
        events.add(Kind::Error, package, reason);
    }
}

/// Reads the output of `cargo test`. Stable Rust has no other format for its results.
pub(super) fn read_libtest(output: &str, events: &mut Events) {
    let lines = Vec::from_iter(output.lines());
    let mut failed = BTreeSet::new();
    let mut messages = BTreeMap::new();
    let mut running = None;
    let mut binary_start = 0;
    for (index, line) in lines.iter().enumerate() {
        let paragraph = || {
            let rest = lines[index + 1..].iter().take(MESSAGE_LINES).skip_while(|line| line.is_empty());
            Vec::from_iter(rest.take_while(|line| !line.is_empty() && !line.starts_with("note: run ")).copied())
                .join("\n")
        };

        if let Some((name, result)) = line.strip_prefix("test ").and_then(|rest| rest.split_once(" ... ")) {
            // With `--nocapture`, the test's output can precede its result.
            running = (result != "ok").then_some(name.trim_end_matches(" - should panic"));
            failed.extend(running.take_if(|_| result == "FAILED"));
        } else if *line == "FAILED" {
            failed.extend(running.take());
        } else if let Some(name) = line.strip_suffix(" --- FAILED") {
            failed.insert(name);
        } else if let Some(name) = line.strip_prefix("---- ").and_then(|rest| rest.strip_suffix(" stdout ----")) {
            messages.insert(name, paragraph());
        } else if let Some((name, _)) = line.strip_prefix("thread '").and_then(|rest| rest.split_once('\'')) {
            messages.insert(name, paragraph());
        }

        match Vec::from_iter(line.split(' ').take(9))[..] {
            ["running", count, "test" | "tests"] if count.parse::<u64>().is_ok() => {
                events.add(Kind::Suite, "", "");
                binary_start = index;
                events.add(Kind::Began, &binary_start.to_string(), "");
            }
            ["test", "result:", _, passed, "passed;", failures, "failed;", ignored, _] => {
                // The list before the summary is complete, and no test printed it.
                let list = lines[binary_start..index].iter().rev().skip(1).map_while(|line| line.strip_prefix("    "));
                for name in list.take(failures.parse().unwrap_or(0)) {
                    events.add(Kind::Failed, name, messages.get(name).map_or("", String::as_str));
                }
                for (kind, count) in [(Kind::Passed, passed), (Kind::Skipped, ignored)] {
                    // Each test takes at least one byte of the output.
                    let count = count.parse().unwrap_or(0).min(output.len());
                    for number in 0..count {
                        events.add(kind, &format!("{index}.{number}"), "");
                    }
                }
                events.add(Kind::Finished, &binary_start.to_string(), "");
                failed.clear();
                binary_start = index;
            }
            _ => {}
        }
    }

    for name in failed {
        let message = messages.get(name).map_or("the suite was stopped before it printed the reason", String::as_str);
        events.add(Kind::Failed, name, message);
    }
}
