//! Reads the line-based reports of Go's `testing`, Rust's libtest and TAP.

use std::collections::{BTreeMap, BTreeSet};

use super::events::{Events, Kind};

/// Go's `testing` starts its own lines with this character.
const GO_MARKER: char = '\x16';
const MESSAGE_LINES: usize = 10;

/// Reads the verbose output of a Go test binary, which exited with `status` or was killed.
pub(super) fn read_go(package: &str, output: &str, status: Option<i32>, events: &mut Events) {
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
        let is_entry =
            |line: &&str| line.starts_with("    ") && line.split(": ").next().is_some_and(|it| it.contains(".go:"));
        let panic = log.iter().position(|line| line.starts_with("panic: "));
        // The last entry is the most likely reason, and the earlier entries follow it.
        let start = panic.or(log.iter().rposition(is_entry)).unwrap_or(log.len().saturating_sub(1));
        let lines = log[start..].iter().take(MESSAGE_LINES).chain(&log[start.saturating_sub(MESSAGE_LINES)..start]);
        let message = Vec::from_iter(lines.map(|line| line.trim())).join("\n");

        let test = format!("{package}.{name}");
        match result {
            Some(kind) if parents.contains(&(name, *kind == Kind::Failed)) => {}
            Some(kind) => events.add(*kind, &test, &message),
            // `log.Fatal` ends the binary without a result.
            None if status == Some(1) && *name == current => events.add(Kind::Failed, &test, &message),
            None if panic.is_some() => events.add(Kind::Error, &test, &message),
            None if log.iter().any(is_entry) => {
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
            running = Some(name.trim_end_matches(" - should panic")).filter(|_| result != "ok");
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
                    (0..count).for_each(|number| events.add(kind, &format!("{index}.{number}"), ""));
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

/// Reads the Test Anything Protocol. A stream that `has_ended` by itself must match its plans.
pub(super) fn read_tap(output: &str, has_ended: bool, events: &mut Events) {
    let lines = Vec::from_iter(output.lines());
    let indentation = |line: &str| line.len() - line.trim_start().len();
    let mut planned: Option<u64> = None;
    let mut count = 0;
    let mut previous_depth = 0;
    // The depths of the failed subtests whose parents have not ended.
    let mut failed_depths = BTreeSet::new();
    let mut block_depth = None;
    for (index, line) in lines.iter().enumerate() {
        let depth = indentation(line);
        if block_depth.is_some_and(|block| depth >= block || line.is_empty()) {
            block_depth.take_if(|block| *block == depth && line.trim() == "...");
            continue;
        }
        block_depth = Some(depth).filter(|_| depth > 0 && line.trim() == "---");

        if let Some(plan) = line.strip_prefix("1..").and_then(|rest| rest.split(' ').next()?.parse().ok()) {
            planned = Some(planned.unwrap_or(0).saturating_add(plan));
            events.add(Kind::Suite, "", "");
        } else if line.trim() == "}" && previous_depth > depth {
            previous_depth = depth;
            failed_depths.clear();
        } else if line.trim_start().starts_with("Bail out!") {
            events.add(Kind::Error, "", line.trim());
        } else if let Some((kind, name)) = test_point(line) {
            count += u64::from(depth == 0);
            let is_parent = depth < std::mem::replace(&mut previous_depth, depth);
            let has_failed_subtest = !failed_depths.split_off(&(depth + 1)).is_empty();
            events.add(Kind::Suite, "", "");

            // A parent can also precede its subtests, which are then in braces.
            if line.ends_with(" {") {
                if kind == Kind::Failed {
                    events.add(Kind::Error, name, "the group failed outside its tests");
                }
            } else if kind != Kind::Failed && !is_parent {
                events.add(kind, &index.to_string(), "");
            } else if kind == Kind::Failed && !has_failed_subtest {
                let is_detail = |line: &&&str| indentation(line) > depth || line.trim_start().starts_with('#');
                let details = lines[index + 1..].iter().take(2 * MESSAGE_LINES).take_while(is_detail);
                let details =
                    details.map(|line| line.trim_start_matches([' ', '#'])).filter(|it| !["---", "..."].contains(it));
                events.add(kind, name, &Vec::from_iter(details).join("\n"));
            }
            failed_depths.extend((kind == Kind::Failed).then_some(depth));
        }
    }

    if has_ended && events.has(Kind::Suite) && planned != Some(count) {
        let plan = planned.map_or("no plan".to_owned(), |planned| format!("a plan of {planned}"));
        events.add(Kind::Error, "", &format!("its TAP output has {count} results and {plan}"));
    }
}

/// Reads the file that `hooks/HearsayProve.pm` wrote for one script. Perl prints its diagnostics to the `output`.
pub(super) fn read_prove(copy: &str, output: &str, events: &mut Events) {
    let (script, tap) = copy.split_once('\n').unwrap_or_default();
    let mut results = Events::default();
    read_tap(tap, true, &mut results);
    events.add(Kind::Suite, "", "");
    events.unnamed_passes += results.of(Kind::Passed).count() as u64;
    events.unnamed_skips += results.of(Kind::Skipped).count() as u64;
    // The harness tolerates the failures inside a group that is marked TODO.
    if tap.ends_with("\nPASS\n") {
        return;
    }

    for test in results.of(Kind::Failed) {
        let rest = output.split_once(&format!("Failed test '{}'\n", test.name)).unwrap_or_default().1;
        let lines = rest.lines().map_while(|line| line.trim_start().strip_prefix('#')).take(MESSAGE_LINES);
        let diagnostics = Vec::from_iter(lines.map(str::trim).take_while(|it| !it.starts_with("Looks like"))).join(" ");
        let message = if diagnostics.is_empty() { &test.message } else { &diagnostics };
        events.add(Kind::Failed, &format!("{script} > {}", test.name), message);
    }
    let reason = results.of(Kind::Error).next().map_or("the script failed outside its tests", |it| &it.message);
    events.add(Kind::Error, script, reason);
}

/// Parses a line such as `not ok 3 - name # TODO reason`.
fn test_point(line: &str) -> Option<(Kind, &str)> {
    let line = line.trim();
    let rest =
        line.trim_start_matches("not ").strip_prefix("ok").filter(|rest| rest.is_empty() || rest.starts_with(' '))?;
    let is_directive =
        |comment: &str| ["skip", "todo"].iter().any(|word| comment.trim().to_lowercase().starts_with(word));
    let description = rest.split(" # ").next().unwrap_or_default().trim();
    let name = description.trim_start_matches(|letter: char| letter.is_ascii_digit()).trim_start_matches([' ', '-']);

    let kind = if rest.split(" #").skip(1).any(is_directive) {
        Kind::Skipped
    } else if line.starts_with("ok") {
        Kind::Passed
    } else {
        Kind::Failed
    };
    Some((kind, if name.is_empty() { line } else { name }))
}
