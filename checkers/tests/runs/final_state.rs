//! Checks of the final state of replicas that use the facts of a run.

use hearsay_checkers::Judgement::{Holds, Violated};
use hearsay_checkers::gossip::{Facts, check_final_state};
use hearsay_checkers::{ClockFault, Semantics, dsl};

const NS_PER_MS: u64 = 1_000_000;

#[test]
fn replicas_that_are_scanned_excuse_only_the_clock_of_a_coordinator() {
    let history = "p1 w x=5 [0..10]\np1 d x [20..30]\nfinal replication=1 converged=1 deadline=9";
    let fault = ClockFault { to: u64::MAX, behind: 50 * NS_PER_MS, ..ClockFault::default() };
    let semantics = Semantics { real_time_writes: true, clock_faults: vec![fault], ..Semantics::default() };

    let run = |entries: &str, skewed: u16| {
        let mut case = dsl::case(&format!("{history}\n{entries}")).unwrap();
        for operation in &mut case.history.operations {
            operation.node = Some("n1".to_owned());
        }
        let mut facts = Facts::new(&semantics);
        facts.clocks = Some([(skewed, semantics.clone())].into());
        check_final_state(&case, &Default::default(), &facts).judgement
    };
    assert_eq!([run("final n1 x=5", 1), run("final n1 x=5", 2), run("", 2)], [Holds, Violated, Holds]);
}
