//! Passes the output of the nodes to a [`LogChecker`] during a run.
//!
//! The checker gets the output before it is redacted, limited or written, so neither the size limit
//! nor a full store hides a line from it.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use anyhow::Context;
use hearsay_checkers::Verdict;
use hearsay_engine::LogChecker;
use hearsay_plan::{FORBIDDEN_LOGS, Plan};

use crate::logs::{self, Log};

/// A check of the logs of a run.
pub(crate) struct LogWatch {
    began: Instant,
    checker: Arc<Mutex<LogChecker>>,
    logs: Vec<Arc<Log>>,
}

impl LogWatch {
    /// Opens the logs in `directory` and follows them. The nodes must not have started yet.
    pub(crate) fn start(plan: &Plan, directory: &Path) -> anyhow::Result<LogWatch> {
        let checker = LogChecker::from_plan(plan, 1)?;
        let nodes = checker.nodes();
        let began = Instant::now();
        let mut watch = LogWatch { began, checker: Arc::new(Mutex::new(checker)), logs: Vec::new() };

        for node in nodes {
            let path = directory.join(format!("{node}.log"));
            let log = logs::open(&path).with_context(|| format!("cannot create {}", path.display()))?;
            let checker = Arc::clone(&watch.checker);
            log.follow(
                FORBIDDEN_LOGS,
                Some(Box::new(move |bytes| {
                    if let Ok(mut checker) = checker.lock() {
                        checker.feed(node, bytes, began.elapsed());
                    }
                })),
            );
            watch.logs.push(log);
        }
        Ok(watch)
    }

    /// Checks the rest of the logs after all nodes have stopped. Returns `None` if the check failed.
    pub(crate) fn finish(self, load_began: Option<Instant>, shutdown_began: Instant) -> Option<Verdict> {
        for log in &self.logs {
            log.follow(FORBIDDEN_LOGS, None);
        }

        let checker = Arc::into_inner(self.checker)?.into_inner().ok()?;
        let since_start = |instant: Instant| instant.saturating_duration_since(self.began);
        Some(checker.finish(load_began.map(since_start), since_start(shutdown_began)))
    }
}
