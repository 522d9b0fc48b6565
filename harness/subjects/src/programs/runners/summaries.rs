//! Reads the counts that a runner prints at its end, if it has no other report.
//!
//! A test can print anything, but it prints it before the runner's summary. Only the last summary counts.

use std::borrow::Cow;

use regex::{Regex, RegexBuilder};

use super::events::{Events, Kind};
use super::failures;

/// The format of a runner's summary.
#[derive(Clone, Copy, Debug)]
pub(super) struct Format {
    /// The pattern of a complete summary.
    summary: &'static str,
    /// The pattern that ends the output of a project, if each project has its own summary.
    project: Option<&'static str>,
    /// The pattern of a line that the runner prints once for each summary, before its tests.
    banner: Option<&'static str>,
    /// Reads the names and the messages of the failed tests.
    failures: fn(&Summary<'_>, &mut Events),
    /// Whether the number of failed tests includes the errors of fixtures, which `failures` identifies.
    counts_fixtures: bool,
    count: fn(&Summary<'_>) -> Counts,
}

pub(super) const AVA: Format = Format {
    summary: r"^  ─\n\n(  \S.*\n+)*",
    project: None,
    banner: None,
    failures: failures::read_ava,
    counts_fixtures: false,
    count: |it| Counts {
        passed: it.sum(r"(\d+) tests? passed"),
        failed: it.sum(r"(\d+) tests? failed"),
        skipped: it.sum(r"(\d+) (tests? skipped|tests? todo|known failure)"),
        errors: it.sum(r"(\d+) (hooks? failed|lifecycle functions? failed|uncaught|unhandled|tests? remained)")
            + sum(r"^  . Exiting due to process\.exit\(\)", it.preceding),
    },
};

pub(super) const BUN: Format = Format {
    summary: r"^ *\d+ pass\n(.+\n){1,9}?Ran \d+ tests? across.*|^Bailed out after \d+ failure",
    project: None,
    banner: Some(r"bun test v\d"),
    failures: failures::read_bun,
    counts_fixtures: true,
    count: |it| Counts {
        passed: it.sum(r"(\d+) pass$"),
        // A file that does not load is both an error and a failure.
        failed: it.sum(r"(\d+) fail(ure)?$") - it.sum(r"(\d+) errors?$"),
        skipped: it.sum(r"(\d+) (skip|todo)$"),
        errors: it.sum(r"(\d+) errors?$"),
    },
};

pub(super) const CTEST: Format = Format {
    summary: concat!(
        r"^No tests were found!!!|^\d+% tests passed.*\n",
        r"(\n|.*(Time Summary:|sec\*proc.*)\n|(Total Test time|The following|\t).*\n)*"
    ),
    project: None,
    banner: None,
    failures: failures::read_ctest,
    counts_fixtures: true,
    count: |it| Counts {
        // The total includes the skipped tests, but not the disabled tests.
        passed: it.sum(r"\A.* out of (\d+)")
            - it.sum(r"\A.*, (\d+) tests failed|^\t.*\(Skipped\)")
            - count_passed_fixtures(it),
        failed: it.sum(r"\A.*, (\d+) tests failed") - it.sum(r"^\t.*\(Not Run\)"),
        skipped: it.sum(r"^\t.*\((?:Skipped|Disabled)\)"),
        errors: it.sum(r"^\t.*\(Not Run\)"),
    },
};

fn count_passed_fixtures(summary: &Summary<'_>) -> i64 {
    let mut fixtures = failures::ctest_fixtures(summary);
    let passed = compile(r" Test +#\d+: (.+?) \.+ +Passed ");
    passed.captures_iter(summary.preceding).map(|test| i64::from(fixtures.remove(&test[1]))).sum()
}

/// The short and the verbose summary of VSTest, and the summary of Microsoft.Testing.Platform.
const DOTNET_SUMMARY: &str = r"^\w+! +- Failed: +\d+, Passed:.*|^(Total tests|Test run summary): .*(\n+ +\S.*)+";

/// VSTest prints this line after the summary if a test ends its process.
const DOTNET_ABORT: &str = "\nTest Run Aborted";

pub(super) const DOTNET: Format = Format {
    summary: DOTNET_SUMMARY,
    project: Some(DOTNET_SUMMARY),
    banner: None,
    failures: failures::read_dotnet,
    counts_fixtures: true,
    count: |it| Counts {
        passed: it.sum(r"(?:Passed|succeeded): +(\d+)"),
        failed: it.sum(r"[Ff]ailed: +(\d+)"),
        skipped: it.sum(r"[Ss]kipped: +(\d+)"),
        errors: it.sum(r"error: +(\d+)"),
    },
};

pub(super) const MIX: Format = Format {
    summary: r"^(\d+ \w+, )*\d+ failures?(, \d+ \w+| \(\d+ excluded\))*$|^Result: (0 tests|[\d/]+ passed).*",
    project: Some(r"^==> \w+$"),
    banner: Some(r"Running ExUnit with seed: "),
    failures: failures::read_mix,
    counts_fixtures: true,
    count: |it| {
        let skipped = it.sum(r"(\d+) (skipped|excluded)");
        let errors = it.sum(r"(\d+) invalid");
        if it.text.starts_with("Result") {
            let failed = it.sum(r"/(\d+) passed") - it.sum(r"Result: (\d+)/");
            return Counts { passed: it.sum(r"Result: (\d+)"), failed, skipped, errors };
        }
        // A total for each type of test precedes the failures. The totals omit a count that is in parentheses.
        let others = it.sum(r"(?:^| )(\d+) (failure|skipped|excluded|invalid)");
        let total = it.sum(r"(?:^| )(\d+)") - others;
        Counts { passed: total - others, failed: it.sum(r"(\d+) failure"), skipped, errors }
    },
};

pub(super) const PHPUNIT: Format = Format {
    summary: r"^(No tests executed!|OK \(\d+ tests?, \d+ assertions?\)|Tests: \d+, Assertions: \d+.*)",
    project: None,
    banner: Some(r"PHPUnit \d\S* by Sebastian"),
    failures: failures::read_phpunit,
    counts_fixtures: false,
    count: |it| Counts {
        // PHPUnit 9 counts a class without tests as a test with a warning.
        passed: it.sum(r"^(?:OK \(|Tests: )(\d+)")
            - it.sum(r"(?:Failures|Errors|Skipped|Incomplete|Assertions: 0, Warnings): (\d+)"),
        failed: it.sum(r"Failures: (\d+)"),
        skipped: it.sum(r"(?:Skipped|Incomplete): (\d+)"),
        errors: it.sum(r"Errors: (\d+)"),
    },
};

impl Format {
    /// Reads the summaries of a `program` that ran up to `starts` times, and returns whether none is missing.
    pub(super) fn read(&self, program: &str, starts: usize, output: &str, events: &mut Events) -> bool {
        let summaries = self.last_summaries(starts, output);
        for summary in &summaries {
            let counts = (self.count)(summary);
            let line = Vec::from_iter(summary.text.split_whitespace().filter(|it| !it.starts_with('─'))).join(" ");
            events.add(Kind::Suite, "", "");
            events.unnamed_passes += u64::try_from(counts.passed).unwrap_or(0);
            events.unnamed_skips += u64::try_from(counts.skipped).unwrap_or(0);
            let mut listed = Events::default();
            if counts.failed > 0 || counts.errors > 0 {
                (self.failures)(summary, &mut listed);
            }
            let problems =
                Vec::from_iter([Kind::Failed, Kind::Broken, Kind::Error].into_iter().flat_map(|it| listed.of(it)));
            if !problems.is_empty() {
                for event in problems {
                    events.insert(event.clone());
                }
            } else if counts.failed > 0 && !self.counts_fixtures {
                events.add(Kind::Failed, program, &line);
            } else if counts.failed > 0 || counts.errors > 0 {
                events.add(
                    Kind::Error,
                    "",
                    &format!("`{program}` reported an error or exited early, but it named no failed test: {line}"),
                );
            }
        }
        let banners = self.banner.map_or(0, |banner| compile(banner).find_iter(output).count());
        compile(self.summary).find_iter(output).count() >= banners.max(1) && !output.contains(DOTNET_ABORT)
    }

    /// Removes the banners of `count` commands that only printed the runner's version.
    pub(super) fn without_banners<'a>(&self, output: &'a str, count: usize) -> Cow<'a, str> {
        match self.banner {
            Some(banner) if count > 0 => compile(banner).replacen(output, count, ""),
            _ => output.into(),
        }
    }

    fn last_summaries<'a>(&self, starts: usize, output: &'a str) -> Vec<Summary<'a>> {
        let mut bounds = vec![0];
        if let Some(project) = self.project {
            bounds.extend(compile(project).find_iter(output).map(|found| found.end()));
        }
        bounds.push(output.len());

        let pattern = compile(self.summary);
        let mut summaries = Vec::new();
        for project in bounds.windows(2).map(|pair| &output[pair[0]..pair[1]]) {
            let all = Vec::from_iter(pattern.find_iter(project));
            let mut start = 0;
            for found in &all[all.len().saturating_sub(starts)..] {
                summaries.push(Summary { text: found.as_str(), preceding: &project[start..found.start()] });
                start = found.end();
            }
        }
        summaries
    }
}

pub(super) struct Summary<'a> {
    pub(super) text: &'a str,
    /// The output since the previous summary that counts.
    pub(super) preceding: &'a str,
}

impl Summary<'_> {
    pub(super) fn sum(&self, pattern: &str) -> i64 {
        sum(pattern, self.text)
    }
}

/// The numbers of tests in a summary. A negative number counts as 0.
struct Counts {
    passed: i64,
    failed: i64,
    skipped: i64,
    errors: i64,
}

/// Adds the numbers in the first group of each match. A match without that group counts as 1.
fn sum(pattern: &str, text: &str) -> i64 {
    compile(pattern)
        .captures_iter(text)
        .map(|groups| groups.get(1).map_or(1, |number| number.as_str().parse().unwrap_or(u32::MAX)))
        .map(i64::from)
        .sum()
}

pub(super) fn compile(pattern: &str) -> Regex {
    RegexBuilder::new(pattern).multi_line(true).build().expect("the patterns of the summaries are valid")
}
