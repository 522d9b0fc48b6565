//! Reads the counts that a runner prints at its end, if it has no other report.
//!
//! A test can print anything, but it prints it before the runner's summary. Only the last summary counts.

use regex::{Regex, RegexBuilder};

use super::events::{Events, Kind};

/// The format of a runner's summary.
#[derive(Clone, Copy, Debug)]
pub(super) struct Format {
    /// The pattern of a complete summary.
    summary: &'static str,
    /// The pattern that starts the output of a project, if each project has its own summary.
    project: Option<&'static str>,
    count: fn(&Summary<'_>) -> Counts,
}

pub(super) const AVA: Format = Format {
    summary: r"^  ─\n\n(  \S.*\n+)*",
    project: None,
    count: |it| Counts {
        passed: it.sum(r"(\d+) tests? passed"),
        failed: it.sum(r"(\d+) tests? failed"),
        skipped: it.sum(r"(\d+) (tests? skipped|tests? todo|known failure)"),
        errors: it.sum(r"(\d+) (hooks? failed|uncaught|unhandled|tests? remained)"),
    },
};

pub(super) const BUN: Format = Format {
    summary: r"^ +\d+ pass\n(.+\n){1,9}?Ran \d+ tests? across.*",
    project: None,
    count: |it| Counts {
        passed: it.sum(r"(\d+) pass$"),
        // A file that does not load is both an error and a failure.
        failed: it.sum(r"(\d+) fail$") - it.sum(r"(\d+) errors?$"),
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
    count: |it| Counts {
        // The total includes the skipped tests, but not the disabled tests.
        passed: it.sum(r"\A.* out of (\d+)") - it.sum(r"\A.*, (\d+) tests failed|^\t.*\(Skipped\)"),
        failed: it.sum(r"\A.*, (\d+) tests failed") - it.sum(r"^\t.*\(Not Run\)"),
        skipped: it.sum(r"^\t.*\((?:Skipped|Disabled)\)"),
        errors: it.sum(r"^\t.*\(Not Run\)"),
    },
};

/// With `--parallel`, the names of the parents replace the indentation.
const DENO_RESULT: &str = r"^(\S.* => .* \.\.\. | *)\S.* \.\.\. (?:(ignored)|ok|FAILED) \(.*\)$";

pub(super) const DENO: Format = Format {
    summary: r"^( FAILURES \n\n(.+\n)+\n)?(ok|FAILED) \| \d+ passed.*",
    project: None,
    count: |it| Counts {
        passed: it.sum(r"\| (\d+) passed") - it.count_skipped_groups(DENO_RESULT),
        failed: it.sum(r"\| (\d+) failed") - it.sum(r"\(uncaught error\)$"),
        skipped: it.sum(r"\| (\d+) ignored") + it.count_skipped_groups(DENO_RESULT),
        errors: it.sum(r"\(uncaught error\)$"),
    },
};

/// The short and the verbose summary of VSTest, and the summary of Microsoft.Testing.Platform.
const DOTNET_SUMMARY: &str = r"^\w+! +- Failed: +\d+, Passed:.*|^(Total tests|Test run summary): .*(\n+ +\S.*)+";

pub(super) const DOTNET: Format = Format {
    summary: DOTNET_SUMMARY,
    project: Some(DOTNET_SUMMARY),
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
    count: |it| Counts {
        // PHPUnit 9 counts a class without tests as a test with a warning.
        passed: it.sum(r"^(?:OK \(|Tests: )(\d+)")
            - it.sum(r"(?:Failures|Errors|Skipped|Incomplete|Assertions: 0, Warnings): (\d+)"),
        failed: it.sum(r"Failures: (\d+)"),
        skipped: it.sum(r"(?:Skipped|Incomplete): (\d+)"),
        errors: it.sum(r"Errors: (\d+)"),
    },
};

pub(super) const PLAYWRIGHT: Format = Format {
    summary: r"^(  \d+ (failed|interrupted|flaky|skipped|did not run|passed \(.*\)|errors? \w+ not a part.*)\n(    .*\n)*)+",
    project: None,
    count: |it| Counts {
        passed: it.sum(r"^  (\d+) (passed|flaky)"),
        failed: it.sum(r"^  (\d+) failed"),
        skipped: it.sum(r"^  (\d+) (skipped|did not run)"),
        errors: it.sum(r"^  (\d+) (interrupted|error)"),
    },
};

/// Test2 prints the result of a group before its subtests, so the closing brace stands for that result.
const TAP_RESULT: &str =
    r"^( *)(?:(ok .*[^\\]# (?i:skip)|not ok .*[^\\]# TODO|1\.\.0).*|(?:not )?ok \d(?:.*[^{\n])?|\})$";

pub(super) const PROVE: Format = Format {
    summary: r"^(Test Summary Report\n-+\n(.*\(Wstat: .*\n| .*\n|Displayed .*\n|Re-run .*\n)*)?Files=\d+, Tests=\d+",
    project: None,
    count: |it| {
        let failed = it.sum(r" Failed: (\d+)\)$");
        // Only the TAP lines distinguish a skipped test from a passed test.
        let skipped =
            sum(r"^ok .*[^\\]# (?i:skip)|^not ok .*[^\\]# TODO", it.preceding) + it.count_skipped_groups(TAP_RESULT);
        let hides_skips = it.sum(r"Tests=(\d+)") > 0 && sum(r"^(?:not )?ok \d", it.preceding) == 0;
        let errors = it.sum(r"^  (?:Parse errors|Non-zero \w+ status):") + i64::from(hides_skips);
        Counts { passed: it.sum(r"Tests=(\d+)") - failed - skipped, failed, skipped, errors }
    },
};

pub(super) const RSPEC: Format = Format {
    summary: r"^\d+ examples?, \d+ failures?(, \d+ pending)?(, \d+ errors? occurred outside of examples)?$",
    project: None,
    count: |it| Counts {
        passed: it.sum(r"(\d+) example") - it.sum(r"(\d+) (failure|pending)"),
        failed: it.sum(r"(\d+) failure"),
        skipped: it.sum(r"(\d+) pending"),
        errors: it.sum(r"(\d+) error"),
    },
};

impl Format {
    /// Reads the summaries of a `program` that ran up to `starts` times, and returns whether there are any.
    pub(super) fn read(&self, program: &str, starts: usize, output: &str, events: &mut Events) -> bool {
        let summaries = self.last_summaries(starts, output);
        for summary in &summaries {
            let counts = (self.count)(summary);
            let line = Vec::from_iter(summary.text.split_whitespace().filter(|it| !it.starts_with('─'))).join(" ");
            events.add(Kind::Suite, "", "");
            events.unnamed_passes += u64::try_from(counts.passed).unwrap_or(0);
            events.unnamed_skips += u64::try_from(counts.skipped).unwrap_or(0);
            if counts.failed > 0 {
                events.add(Kind::Failed, program, &line);
            } else if counts.errors > 0 {
                events.add(
                    Kind::Error,
                    "",
                    &format!(
                        "`{program}` reported an error or omitted results, but no test failed. Read its output, and \
                         remove any option that hides results: {line}"
                    ),
                );
            }
        }
        !summaries.is_empty()
    }

    fn last_summaries<'a>(&self, starts: usize, output: &'a str) -> Vec<Summary<'a>> {
        let mut bounds = vec![0];
        if let Some(project) = self.project {
            bounds.extend(compile(project).find_iter(output).map(|found| found.start()));
        }
        bounds.push(output.len());

        let pattern = compile(self.summary);
        let mut summaries = Vec::new();
        for project in bounds.windows(2).map(|pair| &output[pair[0]..pair[1]]) {
            let all = Vec::from_iter(pattern.find_iter(project).zip(pattern.split(project)));
            let last = all.into_iter().rev().take(starts);
            summaries.extend(last.map(|(found, preceding)| Summary { text: found.as_str(), preceding }));
        }
        summaries
    }
}

struct Summary<'a> {
    text: &'a str,
    /// The output since the previous summary.
    preceding: &'a str,
}

impl Summary<'_> {
    fn sum(&self, pattern: &str) -> i64 {
        sum(pattern, self.text)
    }

    /// Counts the tests that skipped all their subtests, which a summary reports as passed.
    ///
    /// The pattern `result` captures the indentation of a result line and the mark of a skipped test. The
    /// result of a group follows the indented results of its subtests.
    fn count_skipped_groups(&self, result: &str) -> i64 {
        let mut count = 0;
        let mut previous_depth = 0;
        let mut has_run = false;
        for line in compile(result).captures_iter(self.preceding) {
            let depth = line[1].len();
            let is_skipped = line.get(2).is_some();
            has_run |= !is_skipped && depth >= previous_depth;
            if depth == 0 {
                count += i64::from(!is_skipped && !has_run);
                has_run = false;
            }
            previous_depth = depth;
        }
        count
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

fn compile(pattern: &str) -> Regex {
    RegexBuilder::new(pattern).multi_line(true).build().expect("the patterns of the summaries are valid")
}
