//! Reads the Test Anything Protocol, versions 12 to 14.

use std::collections::BTreeMap;

use super::events::{Events, Kind, is_fixture};
use super::summaries::compile;

const MESSAGE_LINES: usize = 10;

/// A line such as `not ok 3 - name # TODO reason`.
struct Point<'a> {
    kind: Kind,
    number: Option<u64>,
    description: &'a str,
}

impl Point<'_> {
    fn parse(line: &str) -> Option<Point<'_>> {
        let line = line.trim();
        let is_ok = line.starts_with("ok");
        let rest = line
            .strip_prefix("ok")
            .or(line.strip_prefix("not ok"))
            .filter(|it| it.is_empty() || it.starts_with(' '))?;
        let is_directive =
            |comment: &str| ["skip", "todo"].iter().any(|word| comment.trim().to_lowercase().starts_with(word));
        // Only the first comment is a directive. Bats does not escape a `#` in the name of a skipped test.
        let has_directive = rest.split(" #").skip(1).take(if is_ok { usize::MAX } else { 1 }).any(is_directive);

        let text = rest.split(" # ").next().unwrap_or_default().trim();
        let (first, others) = text.split_once(' ').unwrap_or((text, ""));
        let number = first.parse().ok();
        let description = if number.is_some() { others } else { text }.trim_start_matches([' ', '-']);
        let kind = match (has_directive, is_ok) {
            (true, _) => Kind::Skipped,
            (false, true) => Kind::Passed,
            (false, false) => Kind::Failed,
        };
        Some(Point { kind, number, description: if description.is_empty() { line } else { description } })
    }
}

/// The plans and the test points at one depth. Several streams may follow each other at the top.
#[derive(Default)]
struct Tally {
    plans: Vec<u64>,
    count: u64,
    numbers: BTreeMap<u64, usize>,
}

impl Tally {
    /// Describes the way in which the test points contradict the plans.
    fn mismatch(&self) -> Option<String> {
        let Tally { plans, count, numbers } = self;
        let planned = plans.iter().copied().reduce(u64::saturating_add);
        if planned != Some(*count) {
            let plan = planned.map_or("no plan".to_owned(), |planned| format!("a plan of {planned}"));
            return Some(format!("its TAP output has {count} results and {plan}"));
        }
        let mut plans = plans.clone();
        plans.sort_unstable();
        numbers.iter().find_map(|(number, uses)| match plans.len() - plans.partition_point(|last| last < number) {
            allowed if allowed == 0 || *number == 0 => {
                Some(format!("its TAP output has a test {number} outside its plan"))
            }
            allowed => (*uses > allowed).then(|| format!("its TAP output repeats test {number}")),
        })
    }
}

/// A failure or an error, which the directive of an enclosing test point can still excuse.
struct Finding {
    depth: usize,
    kind: Kind,
    name: String,
    message: String,
}

fn indentation(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// Returns the lines without the YAML blocks, each with its index.
fn outside_blocks<'a>(lines: &'a [&str]) -> impl Iterator<Item = (usize, &'a str)> {
    let mut block_depth = None;
    lines.iter().copied().enumerate().filter(move |(_, line)| {
        let depth = indentation(line);
        if block_depth.is_some_and(|block| depth >= block || line.is_empty()) {
            block_depth.take_if(|block| *block == depth && line.trim() == "...");
            return false;
        }
        block_depth = (depth > 0 && line.trim() == "---").then_some(depth);
        true
    })
}

/// Returns the comments and the YAML block that follow a test point at `depth`.
fn diagnostics(following: &[&str], depth: usize) -> String {
    let is_detail = |line: &&&str| indentation(line) > depth || line.trim_start().starts_with('#');
    let details = following.iter().take(2 * MESSAGE_LINES).take_while(is_detail);
    let details = details.map(|line| line.trim_start_matches([' ', '#'])).filter(|it| !["---", "..."].contains(it));
    Vec::from_iter(details).join("\n")
}

/// Reads the standard output of a program. A stream that `has_ended` by itself must match its plans.
pub(super) fn read_tap(output: &str, has_ended: bool, events: &mut Events) {
    let lines = Vec::from_iter(output.lines());
    // `bats --timing` ends the description of every test that it has run with its duration.
    let duration = compile(r" in \d+(ms|sec)$");
    let mut points = outside_blocks(&lines).filter_map(|(_, line)| Point::parse(line));
    let has_durations = points.all(|point| {
        point.kind == Kind::Skipped || duration.is_match(point.description) || is_fixture(point.description)
    });
    let name_of = |description: &str| {
        let end = if has_durations && let Some(found) = duration.find(description) {
            found.start()
        } else {
            description.len()
        };
        description[..end].replace("\\#", "#").replace("\\\\", "\\")
    };

    let mut tallies: BTreeMap<usize, Tally> = BTreeMap::from([(0, Tally::default())]);
    let mut findings: Vec<Finding> = Vec::new();
    // The results that precede their subtests, which are then in braces.
    let mut open_groups = Vec::new();
    // The number of findings before the subtests at each depth.
    let mut starts: BTreeMap<usize, usize> = BTreeMap::new();
    let mut has_bailed_out = false;
    for (index, line) in outside_blocks(&lines) {
        let depth = indentation(line);
        let text = line.trim();
        let plan = text.strip_prefix("1..").and_then(|rest| rest.split(' ').next()?.parse().ok());
        let point = match Point::parse(line) {
            _ if text.get(.."Bail out!".len()).is_some_and(|words| words.eq_ignore_ascii_case("Bail out!")) => {
                events.add(Kind::Error, "", text);
                has_bailed_out = true;
                break;
            }
            _ if let Some(last) = plan => {
                starts.entry(depth).or_insert(findings.len());
                tallies.entry(depth).or_default().plans.push(last);
                events.add(Kind::Suite, "", "");
                continue;
            }
            Some(point) if text.ends_with(" {") => {
                open_groups.push(point);
                continue;
            }
            None if text == "}" => open_groups.pop(),
            point => point,
        };
        let Some(Point { kind, number, description }) = point else { continue };
        events.add(Kind::Suite, "", "");

        let subtests = tallies.split_off(&(depth + 1));
        let first_finding = starts.split_off(&(depth + 1)).into_values().min().unwrap_or(findings.len());
        starts.entry(depth).or_insert(first_finding);
        let tally = tallies.entry(depth).or_default();
        tally.count += 1;
        if let Some(number) = number {
            *tally.numbers.entry(number).or_default() += 1;
        }

        let name = name_of(description.trim_end_matches(" {"));
        let has_failed_subtest = findings[first_finding..].iter().any(|it| it.depth > depth && it.kind == Kind::Failed);
        let mismatch = subtests.values().filter(|subtests| !subtests.plans.is_empty()).find_map(Tally::mismatch);
        let mut add = |kind, message: String| findings.push(Finding { depth, kind, name: name.clone(), message });
        match kind {
            Kind::Failed if has_failed_subtest => {}
            Kind::Failed if text == "}" => add(Kind::Error, "the group failed outside its tests".to_owned()),
            Kind::Failed => add(kind, diagnostics(&lines[index + 1..], depth)),
            Kind::Passed if let Some(message) = mismatch => add(Kind::Error, message),
            Kind::Passed if subtests.values().any(|subtests| subtests.count > 0) => {}
            _ => {
                findings.truncate(first_finding);
                events.add(kind, &index.to_string(), "");
            }
        }
    }

    for finding in &findings {
        events.add(finding.kind, &finding.name, &finding.message);
    }
    if has_ended
        && !has_bailed_out
        && events.has(Kind::Suite)
        && let Some(mismatch) = tallies[&0].mismatch()
    {
        events.add(Kind::Error, "", &mismatch);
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
