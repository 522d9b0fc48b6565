//! The events of one process of a program. The hooks write them as JSON lines, and the other reports are
//! converted to them.

use std::collections::BTreeMap;

use serde::Deserialize;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Kind {
    /// A test runner started.
    Suite,
    /// A load generator started.
    Load,
    /// A test or a suite began, which must also finish unless SIGTERM ends it.
    Began,
    Finished,
    Passed,
    Skipped,
    Failed,
    /// A test could not run, or its result is unknown.
    Error,
    /// An error that the runner reports as a failed test, such as the exception of a fixture.
    Broken,
    /// The runner repeats a test, and ignores its earlier failure.
    Retried,
    RequestPassed,
    RequestFailed,
    /// A Python process loaded the hook.
    Hooked,
    /// A process with a hook exited on purpose.
    Exited,
    /// A process died of a failed assertion.
    Asserted,
    /// A process died of another exception.
    Crashed,
    /// A thread, a child process or a task died of a failed assertion.
    WorkerFailed,
    WorkerCrashed,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct Event {
    #[serde(rename = "event")]
    pub(super) kind: Kind,
    pub(super) name: String,
    pub(super) message: String,
    /// The seconds since the Unix epoch.
    pub(super) time: Option<f64>,
}

/// The first event of each kind for each test.
#[derive(Debug, Default)]
pub(super) struct Events {
    by_kind: BTreeMap<Kind, BTreeMap<String, Event>>,
    /// The end of the last process that had a hook.
    pub(super) last_exit: Option<Event>,
    /// The passed tests that a summary only counts.
    pub(super) unnamed_passes: u64,
    pub(super) unnamed_skips: u64,
}

impl Events {
    pub(super) fn add(&mut self, kind: Kind, name: &str, message: &str) {
        let has_frame = |function: &&str| message.contains(&format!("from function `{function}' in test file"));
        let is_fixture = is_fixture(name) || ["setup", "teardown"].iter().any(has_frame);
        let kind = if is_fixture && kind == Kind::Failed { Kind::Error } else { kind };
        self.insert(Event { kind, name: name.to_owned(), message: message.to_owned(), time: None });
    }

    /// Adds an exception that is not an assertion, and that is not known to come from the body of its test.
    pub(super) fn add_unattributed(&mut self, name: &str, message: &str) {
        let reason = message.trim().lines().next().unwrap_or("it failed").trim_end_matches('.');
        let help = "This error may come from a fixture. If it is a violation, report it with an assertion";
        self.add(Kind::Broken, name, &format!("{reason}. {help}"));
    }

    pub(super) fn insert(&mut self, mut event: Event) {
        event.message = without_colors(&event.message);
        match event.kind {
            Kind::Retried => drop(self.by_kind.entry(Kind::Failed).or_default().remove(&event.name)),
            Kind::Exited | Kind::Asserted | Kind::Crashed => self.last_exit = Some(event.clone()),
            _ => {}
        }
        self.by_kind.entry(event.kind).or_default().entry(event.name.clone()).or_insert(event);
    }

    pub(super) fn of(&self, kind: Kind) -> impl Iterator<Item = &Event> {
        self.by_kind.get(&kind).into_iter().flat_map(BTreeMap::values)
    }

    /// Returns whether a hook has reported this failure of a JUnit case as an error.
    pub(super) fn has_hook_error(&self, case: &str, message: &str) -> bool {
        if self.of(Kind::Broken).any(|error| error.name.ends_with(case)) {
            return true;
        }
        // Only hooks report times. They qualify names differently, so the message must match too.
        self.of(Kind::Error).any(|error| {
            error.time.is_some()
                && error.name.ends_with(case)
                && message.contains(error.message.lines().next().unwrap_or_default())
        })
    }

    pub(super) fn has_unfinished(&self) -> bool {
        self.of(Kind::Began)
            .any(|began| self.by_kind.get(&Kind::Finished).is_none_or(|all| !all.contains_key(&began.name)))
    }

    pub(super) fn has(&self, kind: Kind) -> bool {
        self.of(kind).next().is_some()
    }
}

/// Returns whether a failed test has a name under which Mocha or Bats reports the error of a fixture.
pub(super) fn is_fixture(name: &str) -> bool {
    const OF_BATS: [&str; 5] =
        ["setup_file failed", "teardown_file failed", "setup_suite", "teardown_suite", "bats-gather-tests"];
    ["\"before all\" hook", "\"before each\" hook"].iter().any(|title| name.contains(title)) || OF_BATS.contains(&name)
}

/// Removes the escape sequences of terminals.
pub(in crate::programs) fn without_colors(text: &str) -> String {
    // The library would also remove tabs.
    if text.contains('\x1b') { strip_ansi_escapes::strip_str(text.replace('\t', "    ")) } else { text.to_owned() }
}
