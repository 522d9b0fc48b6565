//! Logging to stderr, and a rate limit for messages that a remote party could trigger repeatedly.

use std::io::IsTerminal;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

/// Starts logging to stderr. `RUST_LOG` overrides `filter`.
///
/// # Errors
/// Returns an error if the filter is invalid.
pub(crate) fn start(filter: &str) -> Result<(), String> {
    let (source, text) = match std::env::var("RUST_LOG") {
        Ok(text) if !text.is_empty() => ("RUST_LOG", text),
        _ => ("log", filter.to_owned()),
    };
    let filter: Targets = text.parse().map_err(|error| {
        format!("{source}: invalid log filter {text:?} ({error})\nhelp: use a level such as info or debug")
    })?;
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal())
        .with_target(false);
    // An existing subscriber is kept, because tests and embedding programs install their own.
    let _ = tracing_subscriber::registry().with(lines).with(filter).try_init();
    Ok(())
}

/// Makes a panic in any task exit the process, since a node without one of its tasks is only partly
/// alive.
pub(crate) fn exit_on_panic() {
    let default = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        default(info);
        std::process::exit(101);
    }));
}

/// Allows a limited number of log lines per second and counts the rest.
#[derive(Debug)]
pub(crate) struct LogRateLimiter {
    per_second: u32,
    state: Mutex<RateLimiterState>,
}

#[derive(Debug)]
struct RateLimiterState {
    second_began: Option<Instant>,
    passed: u32,
    suppressed: u64,
}

impl LogRateLimiter {
    pub(crate) fn new(per_second: u32) -> LogRateLimiter {
        LogRateLimiter {
            per_second,
            state: Mutex::new(RateLimiterState { second_began: None, passed: 0, suppressed: 0 }),
        }
    }

    /// If a line may be logged at `now`, returns the number of lines suppressed since the last one.
    pub(crate) fn pass(&self, now: Instant) -> Option<u64> {
        let mut state = self.state.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        let fresh = state.second_began.is_none_or(|began| now.duration_since(began) >= Duration::from_secs(1));
        if fresh {
            state.second_began = Some(now);
            state.passed = 0;
        }
        if state.passed >= self.per_second {
            state.suppressed += 1;
            return None;
        }
        state.passed += 1;
        Some(std::mem::take(&mut state.suppressed))
    }

    /// Logs a warning unless the rate limit is exceeded.
    pub(crate) fn warn(&self, line: std::fmt::Arguments<'_>) {
        match self.pass(Instant::now()) {
            Some(0) => tracing::warn!("{line}"),
            Some(more) => tracing::warn!("{line} ({more} similar lines were suppressed)"),
            None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limiter_suppresses_excess_lines_and_reports_their_number() {
        let limiter = LogRateLimiter::new(2);
        let start = Instant::now();
        let passed: Vec<_> = (0..5).map(|_| limiter.pass(start)).collect();
        assert_eq!(passed, [Some(0), Some(0), None, None, None]);
        assert_eq!(limiter.pass(start + Duration::from_secs(1)), Some(3));
        assert_eq!(limiter.pass(start + Duration::from_secs(1)), Some(0));
    }
}
