//! Checks the session guarantees that span keys, in a history whose sessions are its processes.

use super::monotonic_reads;
use crate::checker::context::Context;
use crate::checker::semantics::Semantics;
use crate::registers::input::with_registers;
use crate::registers::versions::check::check_guarantee_with;
use crate::registers::visibility::check::{Model, UNMATCHED_READS, check_visibility};
use crate::registers::visibility::vector_clocks::SessionEdges;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;

/// Checks the guarantee that `edges` defines. It includes monotonic reads, whose check also covers the
/// `null` reads that several deletes can explain.
pub(super) fn check(checker: &str, edges: SessionEdges, history: &History<'_>, context: &Context<'_>) -> Verdict {
    with_registers(checker, history, |registers| {
        let verdict = check_visibility(checker, Model::Session(edges), registers, context.options);
        if verdict.judgement == Judgement::Violated || verdict.evidence.get(UNMATCHED_READS) == Some(&0.0) {
            return verdict;
        }
        let reads =
            check_guarantee_with(checker, monotonic_reads::GUARANTEE, registers, context, &Semantics::default());
        if reads.judgement == Judgement::Violated { reads } else { verdict }
    })
}
