//! Reports the progress of a check to its caller.

use std::fmt;
use std::sync::Arc;

use super::{Judgement, Verdict};

/// A step of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckEvent {
    /// The check of a model has begun.
    Began(&'static str),
    /// The check of a model has ended. Other evidence may still revise the result.
    Ended(&'static str, Judgement),
}

/// A callback for each [`CheckEvent`]. It cannot affect a verdict, so all observers are equal. The default does nothing.
#[derive(Clone, Default)]
pub struct Observer(Option<Arc<dyn Fn(CheckEvent) + Send + Sync>>);

impl Observer {
    /// Creates an observer from a function.
    pub fn new(observe: impl Fn(CheckEvent) + Send + Sync + 'static) -> Observer {
        Observer(Some(Arc::new(observe)))
    }

    /// Runs the check of a model, and reports its start and its end.
    pub(crate) fn around(&self, model: &'static str, check: impl FnOnce() -> Verdict) -> Verdict {
        self.report(CheckEvent::Began(model));
        let verdict = check();
        self.report(CheckEvent::Ended(model, verdict.judgement));
        verdict
    }

    fn report(&self, event: CheckEvent) {
        if let Some(observe) = &self.0 {
            observe(event);
        }
    }
}

impl fmt::Debug for Observer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Observer")
    }
}

impl PartialEq for Observer {
    fn eq(&self, _: &Observer) -> bool {
        true
    }
}
