//! Qualifies the passes of a run that is checked without its plan or its records.
//!
//! A history does not show which processes are one client, or how the system ordered concurrent
//! writes. A model that depends on those facts can therefore miss a violation. Its pass stands only if
//! the history is linearizable, because one order of the operations then suits every session.

use std::cell::OnceCell;

use hearsay_checkers::{Case, CheckOptions, Judgement, Reason, Verdict, depends_on_sessions, judge};

use crate::evidence::add_note;
use crate::semantics::USE_WRITE_ORDER;

const LINEARIZABLE: &str = "linearizable";

/// Returns whether a model depends on the sessions of a run or on its order of writes.
pub fn needs_run_evidence(model: &str) -> bool {
    depends_on_sessions(model) || USE_WRITE_ORDER.contains(&model)
}

/// The evidence that a check lacks, and the way to provide it.
#[derive(Clone, Copy)]
pub(crate) struct Lack {
    pub(crate) description: &'static str,
    pub(crate) help: &'static str,
}

/// A run, and the evidence that its check lacks.
pub(crate) struct MissingEvidence<'a> {
    case: &'a Case,
    options: &'a dyn Fn(&str) -> CheckOptions,
    lack: Lack,
    is_linearizable: OnceCell<bool>,
}

impl<'a> MissingEvidence<'a> {
    pub(crate) fn new(case: &'a Case, options: &'a dyn Fn(&str) -> CheckOptions, lack: Lack) -> Self {
        MissingEvidence { case, options, lack, is_linearizable: OnceCell::new() }
    }

    /// Names the missing evidence in a pass, and withdraws a pass that depends on it.
    pub(crate) fn qualify(&self, verdict: &mut Verdict) {
        if verdict.judgement != Judgement::Holds {
            return;
        }

        let Lack { description, help } = self.lack;
        if needs_run_evidence(&verdict.checker) && !self.is_linearizable() {
            let reason = format!("The history alone shows no violation. {description} {help}");
            verdict.explanation.clear();
            *verdict = verdict.clone().unknown(Reason::NotObserved, reason);
        } else {
            add_note(verdict, description);
        }
    }

    fn is_linearizable(&self) -> bool {
        *self.is_linearizable.get_or_init(|| {
            let verdicts = judge(self.case, &[LINEARIZABLE], &(self.options)(LINEARIZABLE));
            verdicts.is_ok_and(|verdicts| verdicts[0].judgement == Judgement::Holds)
        })
    }
}
