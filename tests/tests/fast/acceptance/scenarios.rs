//! Runs scenarios on Hearsay's own nodes and on a subject.

use std::fs;

use hearsay_tests::scenarios::{gossip, run};
use hearsay_tests::{TestDirectory, require};

const CROSSED: &str = "write: {key: x, via: n1} ; wait: converged ; partition: {target: n1} ; \
                       delete: {key: x, via: n1} ; write: {key: x, via: n2} ; heal";

const AT_ONE: &str =
    "cluster: {nodes: 3}\nworkload: {register: {read_level: one, write_level: one}}\nexpect: {convergence: holds}";

#[test]
fn a_crossed_delete_converges_on_the_own_node() {
    let place = TestDirectory::new();
    run(&place, CROSSED, AT_ONE, "--sim --seeds 10 --matrix conflict=lww,dcc --junit junit.xml").expect_code(0);
    assert!(fs::read_to_string(place.path().join("junit.xml")).unwrap().contains("steps"));

    run(&place, CROSSED, AT_ONE, "").expect_code(0).expect_output("n2 acknowledged it");
    assert!(fs::read_to_string(place.latest().join("report.html")).unwrap().contains("partition: n1"));
    place.run_line("check store/latest").expect_code(0).expect_output("Every step had its intended effect");
    place.run_line("run --plan store/latest --sim").expect_code(0);
}

#[test]
fn commands_and_waits_tell_a_correct_subject_from_a_broken_one() {
    require!(python);
    let place = TestDirectory::new();
    place.file("marker", "");
    let steps = "write: {key: x, via: n1} ; wait: converged ; partition: n1 ; write: {key: x, via: n2} ; wait: 1s ; heal ; \
                 check: 'test -e marker -a -d {data}'";
    let expect = "expect: {convergence: holds}";
    run(&place, steps, &(gossip(true) + expect), "").expect_code(0);
    run(&place, steps, &(gossip(false) + expect), "").expect_code(3).expect_output("write 2 via n2");
    let listed = place.run_line("check store/latest --list-keys --json").expect_code(3).json();
    assert_eq!(listed["violating_keys"][0]["key"], "x", "{listed}");

    run(&place, "check: 'echo it differs; exit 1'", &gossip(true), "").expect_code(1).expect_output("it differs");
    run(&place, "check: no-such-program", &gossip(true), "").expect_code(2).expect_output("could not run");
}
