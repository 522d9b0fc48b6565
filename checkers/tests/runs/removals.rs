//! Tests of sets from which clients remove elements.

use hearsay_checkers::applicable;

use super::script::{expect, run, summary, verdict};

#[test]
fn removals_eventually_reach_every_node() {
    for (script, expected) in [
        ("remove [1]; read =[1,2]; read =[2]; read =[2] @n2", "holds"),
        ("remove [1] info; read =[1,2]", "holds"),
        ("remove [1] info; read =[2]", "holds"),
        ("remove [1] fail; read =[2]", "lost"),
        ("remove [1]; read =[2]; read =[] @n2", "missing (liveness)"),
        ("remove [1]; read =[2]; read =[1,2] @n2", "resurrected (liveness)"),
        ("remove [1] info; remove [1]; read =[1,2]; read =[1,2] @n2", "resurrected"),
        ("remove [1]; read =[1,2] @n2; final; read =[2]", "holds"),
        ("remove [1]", "unknown"),
        ("remove [1]; add 1; read =[1,2]", "holds"),
        ("remove [1]; read =3", "unknown"),
    ] {
        expect("eventual", &format!("add 1; add 2; read =[1,2]; {script}"), expected);
    }
}

#[test]
fn eventual_is_not_selected_by_default() {
    assert_eq!(applicable(&run("add 1; read =[1]; remove [1]; read =[]").recording.unwrap()), ["removals"]);
}

#[test]
fn every_removed_element_counts_for_every_later_read() {
    let script: String =
        (0..2000).map(|element| format!("add {element}; read =[{element}]; remove [{element}];")).collect();
    let verdict = verdict("removals", &run(&script));

    assert_eq!(summary(&verdict), "holds");
    assert_eq!((verdict.evidence["held_as_due"], verdict.evidence["gone_as_due"]), (2000.0, 1999.0 * 1000.0));
}
