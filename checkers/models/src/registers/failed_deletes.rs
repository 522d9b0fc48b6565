//! Finds reads of a delete that was reported as failed. Only the version of a `null` read reveals them.

use std::collections::{BTreeMap, BTreeSet};

use crate::verdict::kind::Kind;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::event::{Function, Outcome, RunHistory};
use hearsay_history::versions::ReportedVersions;

/// Makes the verdict a violation if a read returned a tombstone that only a failed delete explains.
pub(crate) fn check(history: &RunHistory, versions: &ReportedVersions, mut verdict: Verdict) -> Verdict {
    let mut failed = BTreeMap::new();
    let mut possible = BTreeSet::new();
    for delete in history.operations.iter().filter(|operation| operation.f == Function::Delete) {
        if delete.outcome == Outcome::Fail {
            failed.entry(&delete.key).or_insert(delete);
        } else {
            possible.insert((&delete.key, versions.get(delete.index)));
        }
    }

    let nulls = history.operations.iter().filter(|read| read.f == Function::Read && read.value.is_none());
    let mut found = nulls.filter_map(|read| {
        let version = versions.get(read.index)?;
        let delete = failed.get(&read.key)?;
        let is_explained = [None, Some(version)].iter().any(|version| possible.contains(&(&read.key, *version)));
        (!is_explained && Some(delete.invoked) <= read.completed).then_some((read, delete))
    });
    let Some((read, delete)) = found.next() else { return verdict };

    verdict.violations = 1 + found.count() as u64;
    verdict.found(Kind::FailedWriteRead, verdict.violations);
    verdict.operations = vec![delete.index, read.index];
    verdict.explanation = Vec::new();
    let sentence = format!(
        "Key {}: {} read a tombstone ({}) whose version belongs to no successful delete. The other deletes, such as \
         {}, definitely failed.",
        read.key, read.process, read.index, delete.index
    );
    verdict.because(Judgement::Violated, sentence)
}
