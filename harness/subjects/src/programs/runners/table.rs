//! The test runners that Hearsay knows.

use hearsay_workloads::ResultSource;

use super::summaries::{self, Format};

/// The place in which a runner reports its results.
#[derive(Clone, Copy, Debug)]
pub(super) enum Report {
    /// The directory of results, which is read for every program.
    Hook,
    /// Like `Hook`, and the output names the packages that do not compile.
    Go,
    /// Like `Hook`, and the output has the errors outside tests.
    Deno,
    Libtest,
    Tap,
    /// The JUnit files that match this pattern in any module of the project.
    BuildFiles(&'static str),
    Junit,
    /// The counts at the end of the output.
    Summary(Format),
}

/// The effect of SIGTERM on a runner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OnSignal {
    /// The runner has reported the tests that ended.
    Dies,
    /// The runner reports its results, and exits with this code.
    Exits(i32),
    /// The runner loses results, so it gets time to finish first.
    LosesResults,
}

#[derive(Debug)]
pub(super) struct Runner {
    /// The value of `run_results` and `check_results` that selects the runner. With `Auto`, only its command does.
    pub(super) source: ResultSource,
    /// The names of the runner's programs.
    pub(super) programs: &'static [&'static str],
    /// The arguments that make the program run tests, if it needs any.
    pub(super) actions: &'static [&'static str],
    /// A variable, and the options that enable the report and disable caching. `{hooks}` is the directory of the
    /// hooks, and `{id}` identifies the process.
    pub(super) options: Option<(&'static str, &'static str)>,
    /// A variable, and the value that the report needs.
    pub(super) variable: Option<(&'static str, &'static str)>,
    pub(super) report: Report,
    pub(super) on_signal: OnSignal,
    /// Whether a script starts the runner. The script can go on after the tests, and has its own exit code.
    pub(super) is_in_script: bool,
}

impl Runner {
    /// Returns this runner as a part of a script. Hearsay stops a script with SIGTERM, because it may be a loop.
    pub(super) fn in_script(self) -> Runner {
        let on_signal = if self.on_signal == OnSignal::LosesResults { OnSignal::Dies } else { self.on_signal };
        Runner { on_signal, is_in_script: true, ..self }
    }
}

/// The options that every program gets, so that a runner also reports from inside a script.
pub(super) const HOOK_OPTIONS: [(&str, &str); 4] = [
    ("PYTHONPATH", "{hooks}"),
    ("NODE_OPTIONS", "--require={hooks}/preload.cjs"),
    ("GOFLAGS", "-count=1 -exec={hooks}/go-exec.sh"),
    ("SPEC_OPTS", "--require={hooks}/rspec.rb"),
];

const fn runner(source: ResultSource, programs: &'static [&'static str], actions: &'static [&'static str]) -> Runner {
    Runner {
        source,
        programs,
        actions,
        options: None,
        variable: None,
        report: Report::Hook,
        on_signal: OnSignal::Dies,
        is_in_script: false,
    }
}

pub(super) fn runners() -> [Runner; 24] {
    use ResultSource::{Auto, Cargo, Go, Jest, Junit, K6, Locust, Maven, Node, Pytest, Tap, Unittest};
    let uninterrupted =
        |programs, actions| Runner { on_signal: OnSignal::LosesResults, ..runner(Auto, programs, actions) };
    let summarized =
        |programs, actions, format| Runner { report: Report::Summary(format), ..uninterrupted(programs, actions) };
    [
        runner(Pytest, &["pytest", "py.test", "pytest-3"], &[]),
        runner(Unittest, &["unittest"], &[]),
        Runner { report: Report::Go, ..runner(Go, &["go"], &["test"]) },
        Runner { report: Report::Libtest, ..runner(Cargo, &["cargo"], &["test", "t"]) },
        Runner {
            options: Some(("MAVEN_OPTS", "-Dsurefire.reportNameSuffix={id} -Dmaven.build.cache.enabled=false")),
            report: Report::BuildFiles("*/*-reports/*{id}*"),
            on_signal: OnSignal::LosesResults,
            ..runner(
                Maven,
                &["mvn", "mvnw"],
                &["test", "verify", "integration-test", "surefire:test", "failsafe:verify"],
            )
        },
        Runner {
            // A daemon of an earlier build would run the tests outside the clients' network.
            options: Some(("GRADLE_OPTS", "-Dorg.gradle.caching=false -Dorg.gradle.daemon=false")),
            report: Report::BuildFiles("*/test-results/*/*.xml"),
            on_signal: OnSignal::LosesResults,
            ..runner(Auto, &["gradle", "gradlew"], &["test", "check", "integrationTest"])
        },
        runner(Auto, &["mocha", "_mocha"], &[]),
        uninterrupted(&["vitest"], &[]),
        runner(Jest, &["jest", "jest.js"], &[]),
        Runner { on_signal: OnSignal::Exits(1), ..runner(Node, &["node", "nodejs", "tsx"], &["--test"]) },
        runner(Locust, &["locust"], &[]),
        Runner { on_signal: OnSignal::Exits(105), ..runner(K6, &["k6"], &["run"]) },
        Runner { report: Report::Tap, ..runner(Tap, &["bats"], &[]) },
        Runner { report: Report::Junit, on_signal: OnSignal::LosesResults, ..runner(Junit(String::new()), &[], &[]) },
        Runner { options: Some(("PERL5OPT", "-I{hooks} -MHearsayProve")), ..uninterrupted(&["prove"], &[]) },
        Runner { options: Some(("PATH", "{hooks}/bin")), report: Report::Deno, ..uninterrupted(&["deno"], &["test"]) },
        uninterrupted(&["playwright"], &["test"]),
        uninterrupted(&["rspec"], &[]),
        summarized(&["ava"], &[], summaries::AVA),
        summarized(&["phpunit"], &[], summaries::PHPUNIT),
        summarized(&["ctest"], &[], summaries::CTEST),
        Runner {
            variable: Some(("DOTNET_CLI_UI_LANGUAGE", "en")),
            ..summarized(&["dotnet"], &["test"], summaries::DOTNET)
        },
        summarized(&["mix"], &["test"], summaries::MIX),
        Runner {
            options: Some(("BUN_OPTIONS", "--preload={hooks}/bun.cjs")),
            ..summarized(&["bun"], &["test"], summaries::BUN)
        },
    ]
}
