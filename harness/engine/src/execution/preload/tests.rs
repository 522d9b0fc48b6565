//! Tests of the rules for the final state of a preloaded key.

use std::collections::BTreeSet;

use hearsay_checkers::Judgement;
use hearsay_core::NodeId;
use hearsay_plan::Preload;

use super::data::{Change, Data};
use super::survey::Survey;
use crate::client::{FOREIGN_VALUE, encode_value_of};
use crate::execution::client::preload::number_in;
use crate::facts::{PreloadCheck, PreloadFacts};
use crate::judgment::models::preload::check as judge_preload;

const OVERWRITE: Change = Change { is_delete: false, is_required: true, time: 0, acknowledged: 0 };
const DELETE: Change = Change { is_delete: true, ..OVERWRITE };

/// Returns the kinds of violation of one key. A copy lists its values as offsets from the first value.
fn kinds(change: Option<Change>, copies: &[&[u64]]) -> String {
    let mut data = Data::new(7, false);
    data.keys = 1;
    data.changes.extend(change.map(|change| (0, change)));
    let mut survey = Survey::new(&data, true);
    for (node, offsets) in (1..).map(NodeId).zip(copies) {
        survey.examine(&data, 0, node, &Vec::from_iter(offsets.iter().map(|offset| data.first_value(0) + offset)));
    }
    let verdict = judge_preload(Some(&PreloadFacts { keys: 1, check: Some(survey.finish()), ..Default::default() }));
    assert_eq!(verdict.judgement == Judgement::Holds, verdict.kinds.is_empty());
    verdict.kinds.into_iter().map(|found| found.kind).collect()
}

#[test]
fn each_wrong_copy_has_its_kind() {
    assert_eq!(kinds(None, &[&[0], &[0, 0]]), "");
    assert_eq!(kinds(None, &[&[0], &[]]), "lost");
    assert_eq!(kinds(None, &[&[0], &[1]]), "unwritten");
    assert_eq!(kinds(Some(OVERWRITE), &[&[1], &[1]]), "");
    assert_eq!(kinds(Some(OVERWRITE), &[&[0], &[1]]), "stale");
    assert_eq!(kinds(Some(OVERWRITE), &[&[1], &[0, 1]]), "stale");
    assert_eq!(kinds(Some(OVERWRITE), &[&[], &[]]), "lost");
    assert_eq!(kinds(Some(DELETE), &[&[], &[]]), "");
    assert_eq!(kinds(Some(DELETE), &[&[0], &[0]]), "resurrected");
    assert_eq!(kinds(Some(DELETE), &[&[], &[1]]), "unwritten");
}

#[test]
fn replicas_only_have_to_agree_on_an_unanswered_change() {
    for (change, changed) in [(OVERWRITE, &[1][..]), (DELETE, &[])] {
        let change = Some(Change { is_required: false, ..change });
        assert_eq!(kinds(change, &[&[0], &[0]]), "");
        assert_eq!(kinds(change, &[changed, changed]), "");
        assert_eq!(kinds(change, &[&[0], changed]), "replicas-differ");
    }
}

#[test]
fn a_lost_disk_excuses_only_the_changes_that_have_not_settled() {
    let mut data = Data::new(1, true);
    data.changes.extend([(0, OVERWRITE), (1, DELETE)]);
    data.settled.insert(0);
    assert_eq!(data.unsettled(), [1]);
    data.allow_loss_of_changes(0);
    assert_eq!([data.count_required(false), data.count_required(true)], [1, 0]);

    let facts =
        PreloadFacts { deletes: 1, optional_deletes: 1, check: Some(PreloadCheck::default()), ..Default::default() };
    let verdict = judge_preload(Some(&facts));
    assert_eq!(verdict.evidence["keys_deleted"], 0.0);
    assert!(verdict.explanation[0].contains("did not require 1 acknowledged change"));
}

#[test]
fn a_missing_or_incomplete_check_is_unknown() {
    for check in [None, Some(PreloadCheck { is_incomplete: true, ..Default::default() })] {
        let facts = PreloadFacts { keys: 5, check, ..Default::default() };
        assert_eq!(judge_preload(Some(&facts)).judgement, Judgement::Unknown);
    }
}

#[test]
fn values_differ_between_keys_and_seeds() {
    let data = Data::new(1, false);
    let values = BTreeSet::from_iter((0..10_000).map(|index| data.first_value(index * 1_000)));
    assert_eq!(values.len(), 10_000);
    assert!(values.iter().all(|value| i32::try_from(value + 1).is_ok()));
    assert_ne!(data.first_value(0), Data::new(2, false).first_value(0));
    assert_eq!(Preload::index_of(Preload::key(9_999_999).as_bytes()), Some(9_999_999));
    assert_eq!(Preload::index_of(b"hearsay-speed-1"), None);
}

#[test]
fn a_value_of_another_length_is_corrupt() {
    assert_eq!(number_in(&encode_value_of(1_234, 100), 100), 1_234);
    assert_eq!(number_in(&encode_value_of(1_234, 2), 2), 1_234);
    assert_eq!(number_in(&encode_value_of(1_234, 99), 100), FOREIGN_VALUE);
}
