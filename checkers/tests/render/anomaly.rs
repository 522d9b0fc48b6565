//! Tests the anomaly diagrams, which have a box per transaction and an arrow per dependency.

use hearsay_checkers::transactions::{Anomaly, Scope, analyse, notation};
use hearsay_checkers::{CheckOptions, anomaly_svg};

#[test]
fn a_cycle_has_a_box_for_each_transaction_and_an_arrow_for_each_reason() {
    let text =
        "p0 txn r(x)=[] append(y,1) [0..10]\np1 txn r(y)=[] append(x,1) [0..10]\np2 txn r(x)=[1] r(y)=[1] [20..30]";
    let history = notation::transactions(text).unwrap();
    let analysis = analyse(&history, &CheckOptions::default());
    let skew = analysis.findings.iter().find(|finding| finding.anomaly == Anomaly::G2Item(Scope::Plain)).unwrap();
    let svg = anomaly_svg(&history, skew);
    assert_eq!((svg.matches("<rect x=").count(), svg.matches("<polygon").count()), (2, 2));
    assert!(svg.contains("rw: op 0 read x = [], which lacks the element 1 that op 1 appended"), "{svg}");
}

#[test]
fn a_non_cycle_is_explained_below_and_markup_is_escaped() {
    let text = "p0 txn append(a<b,1) [0..10] fail\np1 txn r(a<b)=[1] [20..30]";
    let history = notation::transactions(text).unwrap();
    let analysis = analyse(&history, &CheckOptions::default());
    let svg = anomaly_svg(&history, &analysis.findings[0]);
    assert!(svg.contains("a&lt;b = [1], but op 0") && !svg.contains("a<b"), "{svg}");
    assert_eq!((svg.matches("<rect x=").count(), svg.matches("<polygon").count()), (2, 0));
}
