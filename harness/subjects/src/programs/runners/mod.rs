//! Obtains the results of a program as data.
//!
//! ```text
//! table.rs      the known runners: their options, their reports and their response to SIGTERM
//! commands.rs   finds the runner in a command
//! scripts.rs    finds the commands in a shell script or a makefile
//! hooks/        the files that runtimes and runners load in order to report their results
//! streams.rs, tap.rs, documents.rs, summaries.rs  convert the other reports to events
//! deno.rs, failures.rs  separate the failed tests in those reports from the errors of fixtures
//! ending.rs     classifies a process by its events and its exit code
//! ```

mod commands;
mod deno;
mod documents;
mod ending;
mod events;
mod failures;
mod scripts;
mod streams;
mod summaries;
mod table;
mod tap;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::mem::discriminant;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use hearsay_engine::facts::{Ending, TestResults};
use hearsay_workloads::ResultSource;

use commands::{Invocation, invocations};
pub(super) use ending::Ended;
pub(super) use events::without_colors;
use events::{Events, Kind};
use scripts::Scripts;
pub(super) use scripts::shell_script;
use table::{HOOK_OPTIONS, OnSignal, Report, Runner, runners};

const HOOKS: [(&str, &str); 15] = [
    ("sitecustomize.py", include_str!("hooks/sitecustomize.py")),
    ("preload.cjs", include_str!("hooks/preload.cjs")),
    ("report.cjs", include_str!("hooks/report.cjs")),
    ("jest.cjs", include_str!("hooks/jest.cjs")),
    ("mocha.cjs", include_str!("hooks/mocha.cjs")),
    ("node-test.cjs", include_str!("hooks/node-test.cjs")),
    ("vitest.cjs", include_str!("hooks/vitest.cjs")),
    ("playwright.cjs", include_str!("hooks/playwright.cjs")),
    ("bun.cjs", include_str!("hooks/bun.cjs")),
    ("deno.mjs", include_str!("hooks/deno.mjs")),
    ("rspec.rb", include_str!("hooks/rspec.rb")),
    ("HearsayProve.pm", include_str!("hooks/HearsayProve.pm")),
    ("bin/deno", include_str!("hooks/deno.sh")),
    ("go-exec.sh", include_str!("hooks/go-exec.sh")),
    ("init.gradle", include_str!("hooks/init.gradle")),
];
/// The name of the JUnit file that replaces the Python hook. It sorts after the events of the hook.
const PYTEST_REPORT: &str = "pytest.xml";
const K6_SUMMARY: &str = "K6_SUMMARY_EXPORT";
/// The depth to which the modules of a project are searched.
const MODULE_DEPTH_MAX: usize = 4;
const REPORT_BYTES_MAX: u64 = 1 << 30;

/// The reason why a report cannot be read.
#[derive(Debug, thiserror::Error)]
enum ReportError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Xml(#[from] quick_xml::Error),
}

/// Writes the hooks to a new directory.
pub(super) fn install_hooks(directory: &Path) -> io::Result<()> {
    fs::create_dir_all(directory.join("bin"))?;
    HOOKS.iter().try_for_each(|(name, text)| {
        fs::write(directory.join(name), text)?;
        fs::set_permissions(directory.join(name), Permissions::from_mode(0o755))
    })
}

/// The directories of one process.
pub(super) struct Directories<'a> {
    pub(super) working: &'a Path,
    pub(super) hooks: &'a Path,
    /// The directory to which the hooks write. It exists as long as the [`Collector`].
    pub(super) results: PathBuf,
    /// The directory in the stored run that receives Maven's reports.
    pub(super) output: &'a Path,
}

/// Configures one process of a program, and reads its results.
pub(super) struct Collector<'a> {
    directories: Directories<'a>,
    commands: Vec<Invocation>,
    scripts: Scripts,
    /// The runners that must report results.
    runners: Vec<Runner>,
    /// The runners that need not report, because they may not run or a JUnit file replaces them. Their own
    /// reports still identify the errors of fixtures.
    optional: Vec<Runner>,
    id: String,
    /// The patterns of the JUnit files.
    patterns: Vec<String>,
    k6_summary: PathBuf,
    /// The reports that existed before the process, with their modification times.
    old_reports: BTreeMap<PathBuf, Option<SystemTime>>,
    /// The command, and the text of the shell scripts that it names.
    code: String,
    /// Whether Gradle runs without the script that makes it repeat its tests.
    may_reuse_results: bool,
}

impl<'a> Collector<'a> {
    pub(super) fn new(
        source: &ResultSource,
        words: &[String],
        is_in_image: bool,
        directories: Directories<'a>,
    ) -> io::Result<Self> {
        fs::create_dir_all(&directories.results)?;
        let commands = invocations(words, directories.working);
        let scripts = if is_in_image { Scripts::default() } else { Scripts::behind(&commands) };
        let paths = words.iter().flat_map(|word| word.split([' ', ';'])).map(|word| directories.working.join(word));
        let code = Vec::from_iter(words.iter().cloned().chain(paths.filter_map(|path| shell_script(&path)))).join("\n");
        let optional = Vec::from_iter(runners().into_iter().filter(|runner| {
            let is_named = commands.iter().any(|command| command.runs(runner));
            match (source, runner.report) {
                (ResultSource::Junit(_), Report::Summary(_) | Report::Deno) if is_named => true,
                // The wrapper finds the tests in a task or a script, and changes no other command.
                (ResultSource::Auto | ResultSource::Junit(_), Report::Deno) => {
                    !is_named && code.split_whitespace().any(|word| word == "deno")
                }
                _ => false,
            }
        }));
        let runners = Vec::from_iter(runners().into_iter().filter_map(|runner| match source {
            // The build directories of an image are not visible here.
            ResultSource::Auto if is_in_image && matches!(runner.report, Report::BuildFiles(_)) => None,
            ResultSource::Auto if commands.iter().any(|command| command.runs(&runner)) => Some(runner),
            // The wrapper of Deno reports its own start.
            ResultSource::Auto if matches!(runner.report, Report::Deno) => None,
            ResultSource::Auto => scripts.commands.iter().any(|it| it.runs(&runner)).then(|| runner.in_script()),
            named => (discriminant(named) == discriminant(&runner.source)).then_some(runner),
        }));

        let id = format!("hearsay{}", UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos());
        let literal = |path: &Path| glob::Pattern::escape(&path.to_string_lossy());
        let mut patterns = Vec::new();
        if let ResultSource::Junit(pattern) = source {
            let pattern = literal(Path::new(pattern)).replace("[*]", "*");
            patterns.push(Path::new(&literal(directories.working)).join(pattern).display().to_string());
        }
        for runner in &runners {
            let Report::BuildFiles(pattern) = runner.report else { continue };
            let pattern = pattern.replace("{id}", &id);
            let builds = scripts.commands.iter().filter(|command| command.runs(runner));
            for project in commands.iter().chain(builds).map(Invocation::project) {
                let at_depth = |depth| format!("{}/{}{pattern}", literal(&project), "*/".repeat(depth));
                patterns.extend((0..=MODULE_DEPTH_MAX).map(at_depth));
            }
        }

        let k6_summary = directories.results.join("k6.json");
        Ok(Collector {
            directories,
            commands,
            scripts,
            runners,
            optional,
            id,
            patterns,
            k6_summary,
            old_reports: BTreeMap::new(),
            code,
            may_reuse_results: false,
        })
    }

    /// Returns whether SIGTERM could discard the failure of a test.
    pub(super) fn loses_results_on_signal(&self) -> bool {
        self.runners.iter().any(|runner| runner.on_signal == OnSignal::LosesResults)
    }

    /// Returns whether a report is on the standard output, so that the standard error must be kept apart.
    pub(super) fn reads_standard_output(&self) -> bool {
        self.runners.iter().any(|runner| matches!(runner.report, Report::Tap))
    }

    /// Adds the options of the hooks and the runners to the variables that the process sets or has `inherited`.
    pub(super) fn configure(
        &mut self,
        words: &mut Vec<String>,
        environment: &mut BTreeMap<String, String>,
        inherited: impl Fn(&str) -> Option<String>,
    ) {
        let value_of =
            |name: &str| environment.get(name).cloned().or_else(|| inherited(name)).filter(|it| !it.is_empty());
        let own_summary =
            self.all_commands().find_map(|it| Some(it.directory.join(it.values("--summary-export").next()?)));
        if let Some(path) = own_summary.or_else(|| Some(self.directories.working.join(value_of(K6_SUMMARY)?))) {
            self.k6_summary = path;
        }
        let reports = self.junit_files().into_iter().chain([self.k6_summary.clone()]);
        self.old_reports = reports.map(|path| (path.clone(), modified(&path))).collect();

        // No variable can name an init script.
        let init_script = format!("--init-script={}/init.gradle", self.directories.hooks.display());
        let builds = self.commands.iter().filter(|it| it.is_gradle());
        let inserted = Vec::from_iter(builds.map(|build| build.insert_option(words, &init_script)));
        self.may_reuse_results = inserted.contains(&false)
            || (inserted.is_empty() && (self.code.contains("gradle") || self.scripts.code.contains("gradle")));

        let configured = || self.runners.iter().chain(&self.optional);
        if let Some(deno) = configured().find(|runner| matches!(runner.report, Report::Deno)) {
            let wrapper = format!("{}/bin/deno", self.directories.hooks.display());
            for it in self.commands.iter().filter(|it| it.runs(deno)) {
                it.wrap_path(words, &wrapper);
            }
        }

        let mut variables = vec![
            ("HEARSAY_RESULTS", self.directories.results.display().to_string()),
            (K6_SUMMARY, self.k6_summary.display().to_string()),
        ];
        variables
            .extend(self.runners.iter().filter_map(|it| it.variable).map(|(name, value)| (name, value.to_owned())));
        // pytest can still report if a script removes the hook. A second command would overwrite that report.
        let pytest = self.runners.iter().find(|runner| runner.source == ResultSource::Pytest);
        if self.scripts.replace("PYTHONPATH")
            && pytest.is_some_and(|pytest| self.all_commands().filter(|it| it.runs(pytest)).count() == 1)
        {
            let report = self.directories.results.join(PYTEST_REPORT);
            let earlier = value_of("PYTEST_ADDOPTS").unwrap_or_default();
            variables.push(("PYTEST_ADDOPTS", format!("--junitxml={} {earlier}", report.display())));
        }
        for (name, options) in HOOK_OPTIONS.into_iter().chain(configured().filter_map(|runner| runner.options)) {
            // The permission model of Node.js refuses to load the hook.
            if name == "NODE_OPTIONS"
                && self
                    .commands
                    .iter()
                    .flat_map(|it| &it.arguments)
                    .chain([&self.code])
                    .any(|it| it.contains("-permission"))
            {
                continue;
            }
            let mut addition =
                options.replace("{hooks}", &self.directories.hooks.to_string_lossy()).replace("{id}", &self.id);
            addition.push(if name.ends_with("PATH") { ':' } else { ' ' });
            let earlier = value_of(name).or_else(|| if name == "GOFLAGS" { stored_go_flags(&value_of) } else { None });
            variables
                .push((name, earlier.map_or(addition[..addition.len() - 1].to_owned(), |it| addition.clone() + &it)));
            extend_assignments(words, name, &addition);
        }
        environment.extend(variables.into_iter().map(|(name, value)| (name.to_owned(), value)));
    }

    /// Reads the results of the process, and classifies its end.
    pub(super) fn finish(self, ended: &Ended<'_>) -> (Ending, Option<TestResults>) {
        let mut events = Events::default();
        let is_new = |path: &PathBuf| self.old_reports.get(path) != Some(&modified(path));
        let mut reports = self.junit_files();
        if self.may_reuse_results
            && let Some(old) = reports.iter().find(|path| !is_new(path))
        {
            let old = old.strip_prefix(self.directories.working).unwrap_or(old).display();
            let reason = format!(
                "Gradle may have skipped tests that were up to date. Run `cleanTest` first, or delete the old report {old}"
            );
            events.add(Kind::Error, "", &reason);
        }
        reports.push(self.k6_summary.clone());
        reports.retain(is_new);
        reports.extend(fs::read_dir(&self.directories.results).into_iter().flatten().flatten().map(|it| it.path()));
        reports.sort();
        reports.dedup();

        for runner in &self.optional {
            let mut own = Events::default();
            self.read_output(runner, ended, &mut own);
            // A JUnit file names the failed tests, but it could confuse one with a broken test of the same name.
            if own.has(Kind::Broken) || matches!(runner.report, Report::Deno) {
                for event in own.of(Kind::Broken).chain(own.of(Kind::Failed)) {
                    events.insert(event.clone());
                }
            }
        }

        // The hooks come first, because a JUnit file would repeat their tests under other names.
        reports.sort_by_key(|path| !path.starts_with(&self.directories.results));
        let mut has_hooked_suite = events.has(Kind::Failed);
        for path in reports {
            let name = path.file_name().unwrap_or_default();
            let is_from_hook = path.starts_with(&self.directories.results);
            let is_repeated = has_hooked_suite && !is_from_hook && events.has(Kind::Failed);
            if !is_repeated && let Err(error) = self.read_report(&path, ended, &mut events) {
                events.add(Kind::Error, "", &format!("the report {} cannot be read: {error}", name.display()));
            }
            has_hooked_suite |= is_from_hook && events.has(Kind::Suite);
            // Reports with unique names would accumulate in the project.
            if name.to_string_lossy().contains(&self.id) {
                let _ = fs::copy(&path, self.directories.output.join(name)).and_then(|_| fs::remove_file(&path));
            }
        }
        for runner in &self.runners {
            self.read_output(runner, ended, &mut events);
        }
        if !self.runners.is_empty()
            && !events.has(Kind::Suite)
            && !events.has(Kind::Load)
            && let Some((name, _)) = HOOK_OPTIONS.iter().find(|(name, _)| self.scripts.replace(name))
        {
            let reason = format!(
                "it reported no test. A script replaces `{name}`, which loads Hearsay's hook, so add `${name}` to the \
                 new value"
            );
            events.add(Kind::Error, "", &reason);
        }

        if let [command] = &self.commands[..]
            && let Some(ending) = ended.behind_build_tool(command)
        {
            return (ending, None);
        }

        // Java has no hook, and a script can replace `PYTHONPATH`.
        let lacks_hook = self.code.contains("java") || (self.code.contains("python") && !events.has(Kind::Hooked));
        ended.classify(&self.runners, &events, lacks_hook)
    }

    fn read_output(&self, runner: &Runner, ended: &Ended<'_>, events: &mut Events) {
        match runner.report {
            Report::Libtest => streams::read_libtest(ended.output, events),
            Report::Tap => tap::read_tap(ended.standard_output, !ended.is_signalled, events),
            Report::Go => streams::read_go_packages(ended.output, events),
            Report::Deno => deno::read_uncaught_errors(ended.output, events),
            Report::Summary(format) => {
                let program = runner.programs[0];
                let commands = self.all_commands().filter(|command| command.runs(runner));
                let queries = commands.clone().filter(|command| command.arguments == ["--version"]).count();
                let output = format.without_banners(ended.output, queries);
                if !format.read(program, commands.count() - queries, &output, events) {
                    events.add(Kind::Error, "", &ended.missing_summary(program));
                }
            }
            Report::Hook | Report::BuildFiles(_) | Report::Junit => {}
        }
    }

    fn read_report(&self, path: &Path, ended: &Ended<'_>, events: &mut Events) -> Result<(), ReportError> {
        let text = || read_text(path, REPORT_BYTES_MAX);
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        match Vec::from_iter(name.rsplitn(3, '.'))[..] {
            _ if path == self.k6_summary => {
                documents::read_k6(&serde_json::from_str(&text()?)?, ended.output, ended.is_check, events)
            }
            _ if name == PYTEST_REPORT && events.has(Kind::Suite) => {}
            ["xml", ..] => documents::read_junit(&text()?.replace(&format!("({})", self.id), ""), events)?,
            ["go", _process, package] => {
                let status = fs::read_to_string(path.with_extension("status")).unwrap_or_default();
                streams::read_go(package, &text()?, status.trim().parse().ok(), events);
            }
            ["prove", _] => tap::read_prove(&text()?, ended.output, events),
            ["events"] => {
                for line in text()?.lines() {
                    events.insert(serde_json::from_str(line)?);
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn all_commands(&self) -> impl Iterator<Item = &Invocation> + Clone {
        self.commands.iter().chain(&self.scripts.commands)
    }

    fn junit_files(&self) -> Vec<PathBuf> {
        self.patterns.iter().filter_map(|pattern| glob::glob(pattern).ok()).flatten().flatten().collect()
    }
}

impl Drop for Collector<'_> {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.directories.results);
    }
}

/// Inserts `addition` where a command sets the variable `name` itself, as an argument of `env` or in shell code.
fn extend_assignments(words: &mut [String], name: &str, addition: &str) {
    let assignment = format!("{name}=");
    for index in 1..words.len() {
        let has_program = |suffix: &str| words[..index].iter().any(|word| word.ends_with(suffix));
        let is_code = has_program("sh") && words[index - 1].starts_with('-') && words[index - 1].ends_with('c');
        let word = &words[index];
        if is_code && !word.contains(&format!("${name}")) && !word.contains(&format!("${{{name}")) {
            let extended = format!("{assignment}{}", addition.replace(' ', "\\ "));
            words[index] = summaries::compile(&format!(r"\b{assignment}"))
                .replace_all(word, regex::NoExpand(&extended))
                .into_owned();
        } else if !is_code && has_program("env") && word.starts_with(&assignment) {
            words[index].insert_str(assignment.len(), addition);
        }
    }
}

/// Returns the flags that `go env -w` has stored, which the variable `GOFLAGS` would replace.
fn stored_go_flags(value_of: &impl Fn(&str) -> Option<String>) -> Option<String> {
    let directory = value_of("XDG_CONFIG_HOME").or_else(|| Some(value_of("HOME")? + "/.config"));
    let settings = fs::read_to_string(value_of("GOENV").or_else(|| Some(directory? + "/go/env"))?).ok()?;
    settings.lines().find_map(|line| line.strip_prefix("GOFLAGS=")).map(str::to_owned)
}

fn read_text(path: &Path, bytes_max: u64) -> io::Result<String> {
    let metadata = fs::metadata(path)?;
    if !metadata.is_file() || metadata.len() > bytes_max {
        return Err(io::Error::other(format!("it is not a file of at most {bytes_max} bytes")));
    }
    let mut bytes = Vec::new();
    File::open(path)?.take(bytes_max).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn modified(path: &Path) -> Option<SystemTime> {
    fs::metadata(path).and_then(|metadata| metadata.modified()).ok()
}
