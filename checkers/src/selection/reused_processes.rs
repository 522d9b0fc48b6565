//! Continues the session of an imported process that is used again after an indeterminate operation.
//!
//! The forms of a history start a new session there, because the linearizability checks need that.

use std::collections::{BTreeMap, BTreeSet};

use crate::checker::case::Case;
use crate::checker::per_key::has_nothing_to_judge;
use crate::checker::{Checker, TimeOrder};
use crate::history::event::{EventType, Outcome};
use crate::history::recording::Process;
use crate::history::registers::Sessions;
use crate::verdict::options::CheckOptions;
use crate::verdict::{Judgement, Verdict};

/// Runs a checker. A session model of registers must also hold across indeterminate operations.
pub(super) fn check(checker: &Checker, case: &Case, options: &CheckOptions) -> Verdict {
    check_if(reuses_a_process, checker, case, options)
}

/// Like [`check`], for some keys of a history. The indeterminate operation may belong to another key.
pub(super) fn check_part(checker: &Checker, case: &Case, options: &CheckOptions) -> Verdict {
    check_if(splits_a_process, checker, case, options)
}

fn check_if(is_reused: fn(&Case) -> bool, checker: &Checker, case: &Case, options: &CheckOptions) -> Verdict {
    let verdict = (checker.check)(case, options);
    let applies = checker.order == TimeOrder::Sessions && checker.register_properties().is_some();
    if !applies || verdict.judgement == Judgement::Violated || !is_reused(case) {
        return verdict;
    }
    let Ok(registers) = case.registers() else { return verdict };
    let mut registers = registers.into_owned();
    let mut sessions = Sessions::default();
    for op in &mut registers.ops {
        op.session = sessions.of(op.process);
    }
    registers.sessions = sessions.count;

    let continued = (checker.check)(&Case { registers: Some(registers), ..Case::default() }, options);
    match continued.judgement {
        Judgement::Violated => continued,
        // The longer sessions have more reads that could have been stale.
        Judgement::Holds
            if !case.is_run() && (verdict.judgement == Judgement::Holds || has_nothing_to_judge(&verdict)) =>
        {
            continued
        }
        _ => verdict,
    }
}

/// Returns whether the operations of a process belong to several sessions.
fn splits_a_process(case: &Case) -> bool {
    let mut sessions = BTreeMap::new();
    let mut operations = case.registers.iter().flat_map(|registers| &registers.ops);
    operations.any(|op| *sessions.entry(op.process).or_insert(op.session) != op.session)
}

fn reuses_a_process(case: &Case) -> bool {
    fn any_follows_a_timeout<P: Ord>(mut steps: impl Iterator<Item = (P, bool)>) -> bool {
        let mut retired = BTreeSet::new();
        steps.any(
            |(process, is_indeterminate)| {
                if is_indeterminate { !retired.insert(process) } else { retired.contains(&process) }
            },
        )
    }

    if let Some(registers) = &case.registers {
        return any_follows_a_timeout(registers.ops.iter().map(|op| (op.process, op.outcome == Outcome::Info)));
    }
    let records = case.recording.iter().flat_map(|recording| recording.client_records());
    let named = records.filter(|record| record.process != Process::Unnamed);
    any_follows_a_timeout(named.map(|record| (&record.process, record.kind == EventType::Info)))
}
