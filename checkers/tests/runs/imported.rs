//! Tests of the rules that imported histories need, each with correct and broken histories.

use hearsay_checkers::{CheckOptions, Judgement, NilReads, applicable, judge};

use super::script::{imported, summary, verdict};

/// Checks each script after `prefix`. An expectation is a verdict or a kind of violation.
#[track_caller]
fn expect_all(models: &str, prefix: &str, cases: &[(&str, &str)]) {
    for (script, expected) in cases {
        let case = imported(&format!("{prefix}; {script}"));
        for model in models.split(' ') {
            let verdict = verdict(model, &case);
            let matches = summary(&verdict) == *expected || verdict.judgement.to_string() == *expected;
            assert!(matches, "{model}: {script}: expected {expected}\n{verdict:#?}");
        }
    }
}

#[test]
fn every_final_read_counts_in_any_order() {
    expect_all(
        "set set-full eventual",
        "add 1; add 2",
        &[
            ("read =[1] final; read =[1,2] final @n2", "violated"),
            ("read =[1,2] final @n2; read =[1] final", "violated"),
            ("read =[1] final @; read =[1,2] final @", "violated"),
            ("read =[1] final; read =[1,2] final", "violated"),
            ("read =[1] 9000..9001 @; read =[1,2] @", "violated"),
            ("read =[1] 9000..9001; read =[1,2] @n2", "violated"),
            ("read =[1] 9000..9001; read =[1,2]", "holds"),
            ("read =[1] @; read =[1,2] 9000..9001 @", "holds"),
            ("read =[1] @n2; read =[1,2] final", "holds"),
            ("read =[1] 5..100; read =[1,2] final 50..60", "holds"),
            ("read =[1,2]; read =null final", "lost"),
        ],
    );
}

#[test]
fn an_early_read_is_not_final() {
    expect_all(
        "set set-full eventual",
        "add 1; add 2",
        &[
            ("read =[1]; read final info", "unknown"),
            ("read =[1,2]; read final fail", "unknown"),
            ("read =[1] @; read info @ 9000..9001", "unknown"),
            ("read final info; read =[1] final @n2", "lost"),
            ("read final info; read =[1,2] final", "holds"),
        ],
    );
}

#[test]
fn a_node_that_was_last_seen_behind_prevents_a_pass() {
    expect_all(
        "set set-full",
        "add 1; add 2",
        &[("read =[1]; read =[1,2] @n2", "unknown"), ("read =[1]; read =[1,2] @n2; read =[1,2]", "holds")],
    );
}

#[test]
fn an_element_can_be_added_again() {
    expect_all(
        "removals eventual",
        "add 1; remove 1",
        &[
            ("add 1; read =[1]", "holds"),
            ("add 1; read =[]", "lost"),
            ("add 1; read =null", "lost"),
            ("add 1 info; read =[]", "holds"),
            ("add 1 info; read =[1]", "holds"),
            ("add 1 fail; read =[1]", "resurrected"),
            ("add 1; remove [1]; read =[1]", "resurrected"),
            ("add 2 10..20; remove 2 11..19; read =[2]", "holds"),
            ("add 2 info; remove 2; read =[2]", "holds"),
            ("add 2 info; read =[2]; remove 2; read =[2]", "resurrected"),
            ("add [2,3]; remove [2,3]; read =[[2,3]]", "resurrected"),
            ("read =[]; read final info", "unknown"),
        ],
    );
}

#[test]
fn a_total_is_a_combination_of_the_adds() {
    expect_all(
        "counter eventual",
        "increment 5; increment",
        &[
            ("read =6", "holds"),
            ("read =5", "violated"),
            ("read =6; read =null", "violated"),
            ("decrement 6; read =null", "holds"),
            ("add 10 info; read =16", "holds"),
            ("add 10 info; read =9", "violated"),
            ("add 10 info; decrement 3 info; read =13", "holds"),
            ("add 10 info; decrement 3 info; read =12", "violated"),
            ("read =6; read final info", "unknown"),
        ],
    );
}

#[test]
fn a_counter_that_returned_values_must_exist() {
    expect_all(
        "counter",
        "read =null",
        &[
            ("incr =1; incr =2; read =2", "holds"),
            ("incr =1; incr =2; read =null", "violated"),
            ("incr 3 =3; incr 2 =5; read =5", "holds"),
            ("incr 3 =3; incr 2 =5; read =null", "violated"),
        ],
    );
}

#[test]
fn accounts_must_not_vanish() {
    expect_all(
        "bank",
        "read =null; read ={'a':5,'b':5}; transfer {'from':'a','to':'b','amount':1}",
        &[("read ={'a':4,'b':6}", "holds"), ("read =null", "wrong-total")],
    );
}

#[test]
fn a_read_after_an_own_write_needs_a_committed_writer() {
    expect_all(
        "read-committed",
        "txn [['w',1,5],['append',2,5]] fail; txn [['w',1,3],['w',1,4],['append',2,4]]",
        &[
            ("txn [['w',1,6],['r',1,4]]", "holds"),
            ("txn [['w',1,6],['r',1,5]]", "G1a"),
            ("txn [['w',1,6],['r',1,3]]", "G1b"),
            ("txn [['w',1,6],['r',1,99]]", "violated"),
            ("txn [['w',1,6],['r',1,7],['w',1,7]]", "violated"),
            ("txn [['w',1,6],['r',1,7]]; txn [['w',1,7],['r',1,6]]", "G1c"),
            ("txn [['w',1,4],['r',1,5]]", "G1a"),
            ("txn [['w',1,4],['r',1,99]]", "violated"),
            ("txn [['append',2,6],['r',2,[4]]]", "holds"),
            ("txn [['append',2,6],['r',2,[4,6,5]]]", "G1a"),
            ("txn [['append',2,6],['r',2,[99,4]]]", "violated"),
        ],
    );
}

#[test]
fn member_lists_are_views() {
    expect_all(
        "views",
        "view =['n1','n2','n3']; view ={'members':['n1','n3']} @n2",
        &[
            ("view =['n1','n2'] @n3; view info", "holds"),
            ("view =['n1','n2','a','b','c','d','e'] @n3", "holds"),
            ("view =['n1'] @n3", "asymmetric"),
            ("view =['n4'] @n4", "disconnected"),
            ("view =['n3'] @n4", "unknown"),
            ("view =3 @n3", "unknown"),
        ],
    );
}

#[test]
fn sequential_orders_compare_and_set() {
    expect_all(
        "sequential",
        "write 1 p0; cas [1,2] p1",
        &[
            ("read =2 p0", "holds"),
            ("read =1 p0; read =2 p0", "holds"),
            ("read =0 p2; read =2 p2", "holds"),
            ("read =2 p0; read =1 p0", "not-sequential"),
            ("cas [1,3] p2", "not-sequential"),
            ("cas [2,3] info; read =3; read =1", "holds"),
            ("cas [2,3] fail; read =3", "not-sequential"),
        ],
    );
}

#[test]
fn an_add_that_was_read_needs_no_acknowledgment() {
    let cases = [("read =[1] final", "holds"), ("read =[] final", "lost"), ("read =[1,1] final", "duplicated")];
    expect_all("eventual", "add 1 info; read =[1]", &cases);
}

#[test]
fn named_clients_may_ask_for_views() {
    let recording = imported("view =['n2'] p'n1'; view =['n1'] p'n2' @n2").recording.unwrap();
    assert_eq!(applicable(&recording), ["views"]);
}

#[test]
fn the_user_may_declare_nil_reads_unknown() {
    let case = imported("increment 2; read =2; read =null p'reader'");
    let options = CheckOptions { nil_reads: Some(NilReads::Unknown), ..CheckOptions::default() };
    assert_eq!(judge(&case, &["counter"], &options).unwrap()[0].judgement, Judgement::Holds);
}
