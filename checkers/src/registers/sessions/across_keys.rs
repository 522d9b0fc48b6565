//! Checks the session guarantees that span keys, in a history whose sessions are its processes.

use super::monotonic_reads;
use crate::checker::case::Case;
use crate::checker::semantics::Semantics;
use crate::registers::versions::check::check_guarantee_with;
use crate::registers::visibility::check::{Model, UNMATCHED_READS, check_visibility};
use crate::registers::visibility::vector_clocks::SessionEdges;
use crate::verdict::options::CheckOptions;
use crate::verdict::{Judgement, Verdict};

/// Checks the guarantee that `edges` defines. It includes monotonic reads, whose check also covers the
/// `null` reads that several deletes can explain.
pub(super) fn check(checker: &str, edges: SessionEdges, case: &Case, options: &CheckOptions) -> Verdict {
    let verdict = match case.registers() {
        Ok(registers) => check_visibility(checker, Model::Session(edges), &registers, options),
        Err(unknown) => return unknown.verdict(checker),
    };
    if verdict.judgement == Judgement::Violated || verdict.evidence.get(UNMATCHED_READS) == Some(&0.0) {
        return verdict;
    }
    let reads = check_guarantee_with(checker, monotonic_reads::GUARANTEE, case, options, &Semantics::default());
    if reads.judgement == Judgement::Violated { reads } else { verdict }
}
