//! Checks the weaker register models of a long history where it is not linearizable ([`crate::registers::focus`]).

use hearsay_history::History;
use hearsay_history::event::Function;
use hearsay_history::recording::interpretation::NilReads;
use hearsay_history::util::text::counted;

use super::preparation::{PreparedCase, check_history};
use crate::checker::Checker;
use crate::checker::context::Context;
use crate::registers::atomicity::linearizable;
use crate::registers::focus::Focus;
use crate::verdict::options::CheckOptions;
use crate::verdict::{Judgement, Verdict};

/// A case with the focus of its history.
pub(super) struct FocusedCase<'p, 'c> {
    prepared: &'p PreparedCase<'c>,
    focus: Focus<'p>,
    /// The history, with an index of only the operations in the focus.
    history: History<'c>,
}

impl<'p, 'c> FocusedCase<'p, 'c> {
    /// Returns `None` unless the models would check the history as it is, and it has a focus.
    pub(super) fn of(prepared: &'p PreparedCase<'c>, options: &CheckOptions) -> Option<FocusedCase<'p, 'c>> {
        let history = prepared.history();
        let is_plain = !prepared.case.is_run()
            && prepared.case.history.operations.is_empty()
            && history.source.reading.alternatives.is_none()
            && options.clock_error == 0
            && !options.siblings
            && history.function_names().iter().all(|f| Function::of_register(f).is_some())
            && linearizable::OPERATIONS.problems(history).is_empty()
            && history.nil_reads(options.nil_reads) == NilReads::Absent
            && !history.starts_at_zero()
            && history.has_sessions()
            && history.with_continued_sessions().is_none();
        if !is_plain {
            return None;
        }
        let focus = Focus::of(history.registers().ok()?)?;
        Some(FocusedCase { prepared, history: history.with_registers(focus.registers.clone()), focus })
    }

    /// Returns the verdict of a register model, or `None` if only the complete history can decide it.
    pub(super) fn check(&self, checker: &Checker, options: &CheckOptions) -> Option<Verdict> {
        let mut verdict = check_history(checker, &self.history, &Context::new(self.prepared.case, options));
        let by_key = checker.register_properties()?.by_key;
        let operations = counted(self.focus.registers.ops.len() as u64, "operation");
        let sentence = match verdict.judgement {
            Judgement::Holds if by_key => {
                format!(
                    "The {operations} around the violations of `linearizable` satisfy this model, and all others are linearizable."
                )
            }
            Judgement::Holds if self.focus.has_common_order() => {
                "One order of all writes explains the reads of every session.".to_owned()
            }
            Judgement::Violated => {
                verdict.assume(format!("The counts cover the {operations} around the violations of `linearizable`."));
                return Some(verdict);
            }
            Judgement::Holds | Judgement::Unknown => return None,
        };
        Some(Verdict {
            assumptions: verdict.assumptions,
            ..Verdict::new(checker.name).because(Judgement::Holds, sentence)
        })
    }
}
