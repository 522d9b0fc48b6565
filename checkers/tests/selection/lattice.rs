//! Tests the lattice of models, as a table and as a diagram.

use hearsay_checkers::History;
use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::transactions::{Level, TransactionHistory};
use hearsay_checkers::{
    Case, CheckEvent, CheckOptions, Judgement, Observer, checkers, dsl, judge, strongest, timeline_svg,
};

fn lattice(text: &str) -> (Vec<&'static str>, Vec<&'static str>) {
    let lattice = strongest(&dsl::case(text).unwrap(), &CheckOptions::default());
    (lattice.strongest(), lattice.weakest_broken())
}

#[test]
fn litmus_tests_match_the_papers() {
    // With a single copy, every model holds.
    let (strongest, broken) = lattice("p1 w x=1 [0..10]\np1 w x=2 [20..30]\np2 r x=2 [40..50]\np2 r x=2 [60..70]");
    assert_eq!((strongest, broken), (vec!["linearizable"], vec![]));
    // Sessions see two concurrent writes in different orders. Causal memory holds, but no model
    // with a single version order does.
    let (strongest, broken) = lattice(
        "p1 w x=1 [0..10]\np2 w x=2 [0..10]\np3 r x=1 [20..30]\np3 r x=2 [40..50]\np4 r x=2 [20..30]\np4 r x=1 [40..50]",
    );
    assert_eq!(strongest, ["two-atomic", "regular", "causal-memory"]);
    assert_eq!(broken, ["monotonic-reads"]);
    // CCv, but not CM (Bouajjani et al. 2017).
    let (strongest, broken) = lattice(
        "p1 w z=1 [0..10]\np1 w x=1 [20..30]\np1 w y=1 [40..50]\np2 w x=2 [0..10]\np2 r z=null [20..30]\n\
         p2 r y=1 [60..70]\np2 r x=2 [80..90]",
    );
    assert!(strongest.contains(&"causal-convergence") && !strongest.contains(&"causal-memory"), "{strongest:?}");
    assert!(broken.contains(&"pram"), "{broken:?}");
    // The reads are stale but ordered: sequential per key, but not regular.
    let (strongest, broken) = lattice(
        "p1 w x=1 [0..10]\np1 w x=2 [20..30]\np2 r x=1 [40..50]\np2 r x=1 [51..52]\np2 r x=2 [60..70]\np2 r x=2 [80..90]",
    );
    assert!(strongest.contains(&"sequential") && strongest.contains(&"two-atomic"), "{strongest:?}");
    assert_eq!(broken, ["safe"]);
}

#[test]
fn every_model_has_a_checker_and_appears_in_the_table_and_diagram() {
    let case = dsl::case("p1 w x=1 [0..10]\np1 w x=2 [20..30]\np2 r x=2 [40..50]\np2 r x=1 [60..70]").unwrap();
    let lattice = strongest(&case, &CheckOptions::default());
    let text = lattice.to_text();
    let svg = lattice.to_svg();
    for standing in &lattice.standings {
        assert!(checkers().iter().any(|checker| checker.name == standing.model));
        assert!(text.contains(standing.model) && svg.contains(standing.model), "{}", standing.model);
    }
    assert!(text.contains("Weakest models that are violated:"), "{text}");
    println!("{text}");
    // Save the diagram for inspection.
    std::fs::write(concat!(env!("CARGO_TARGET_TMPDIR"), "/lattice.svg"), svg).unwrap();
}

#[test]
fn a_long_history_infers_violations_that_each_model_also_finds_alone() {
    let mut text = String::from("p1 w x=1 [0..10]\np1 w x=2 [20..30]\np2 r x=2 [40..50]\np2 r x=1 [60..70]\n");
    for value in 10..2_100 {
        text += &format!("p3 w y={value} [{value}0..{value}5]\n");
    }
    let case = dsl::case(&text).unwrap();
    let (sender, events) = std::sync::mpsc::channel();
    let observer = Observer::new(move |event| sender.send(event).unwrap());
    let lattice = strongest(&case, &CheckOptions { observer, ..CheckOptions::default() });

    let events = Vec::from_iter(events.try_iter());
    assert_eq!(
        events[..2],
        [CheckEvent::Began("linearizable"), CheckEvent::Ended("linearizable", Judgement::Violated)]
    );
    assert!(!events.contains(&CheckEvent::Began("causal-memory")), "{events:?}");

    for inferred in lattice.verdicts().iter().filter(|verdict| verdict.judgement == Judgement::Violated) {
        let alone = judge(&case, &[&inferred.checker], &CheckOptions::default()).unwrap().remove(0);
        assert_eq!(alone.judgement, Judgement::Violated, "{}", inferred.checker);
        assert!(!inferred.operations.is_empty(), "{inferred:?}");
    }
}

#[test]
fn transaction_histories_use_the_isolation_lattice() {
    // Write skew: each transaction reads what the other overwrites.
    let skew = "{:process 0, :type :invoke, :f :txn, :value [[:append x 1] [:r y nil]]}\n\
                {:process 1, :type :invoke, :f :txn, :value [[:append y 1] [:r x nil]]}\n\
                {:process 0, :type :ok, :f :txn, :value [[:append x 1] [:r y []]]}\n\
                {:process 1, :type :ok, :f :txn, :value [[:append y 1] [:r x []]]}\n\
                {:process 2, :type :invoke, :f :txn, :value [[:r x nil] [:r y nil]]}\n\
                {:process 2, :type :ok, :f :txn, :value [[:r x [1]] [:r y [1]]]}\n";

    let lattice_of = |text: &str| {
        let recording = read_recording(text.as_bytes(), &ImportOptions::default()).unwrap();
        let transactions = TransactionHistory::of(&History::of(&recording)).unwrap();
        let converted = strongest(&Case { transactions, ..Case::default() }, &CheckOptions::default());
        // Pass only the recording, as `hearsay check` does.
        let recorded = Case { recording: Some(recording), ..Case::default() };
        assert_eq!(strongest(&recorded, &CheckOptions::default()), converted);
        converted
    };

    let lattice = lattice_of(skew);
    assert_eq!(lattice.strongest(), ["strong-snapshot-isolation"], "{}", lattice.to_text());
    assert_eq!(lattice.weakest_broken(), ["serializable"]);

    let text = lattice.to_text();
    let svg = lattice.to_svg();
    for level in Level::ALL {
        assert!(text.contains(level.name()) && svg.contains(level.name()), "{}", level.name());
    }
    // Save the diagram for inspection.
    std::fs::write(concat!(env!("CARGO_TARGET_TMPDIR"), "/levels.svg"), svg).unwrap();

    // If one transaction saw the other, the history is serializable in that order.
    let lattice = lattice_of(&skew.replacen("[:r x []]", "[:r x [1]]", 1));
    assert_eq!((lattice.strongest(), lattice.weakest_broken()), (vec!["strict-serializable"], vec![]));
    assert!(lattice.to_text().contains("strict-serializable holds and implies this model"));
}

#[test]
fn a_timeline_shows_only_the_cited_operations_and_their_neighbors() {
    let mut text = String::from("p1 w x=1 [0..10]\np1 w x=2 [20..30]\np2 r x=2 [40..50]\np2 r x=1 [60..70]\n");
    for other in 0..50 {
        text += &format!("p{} r y=null [{}..{}]\n", 10 + other, other, other + 100);
    }
    text += "p2 r y=null [80..90]\np2 w x=<3 [95..99]\n".replace('<', "").as_str();
    let case: Case = dsl::case(&text).unwrap();
    let verdict = judge(&case, &["monotonic-reads"], &CheckOptions::default()).unwrap().remove(0);
    assert_eq!(verdict.judgement, Judgement::Violated);
    let svg = timeline_svg(&case, &verdict).unwrap();
    assert_eq!(svg.matches("height=\"12\"").count(), 5, "four named, one neighbour: {svg}");
    assert_eq!(svg.matches("read x = 1").count(), 1);
    // Save the diagram for inspection.
    std::fs::write(concat!(env!("CARGO_TARGET_TMPDIR"), "/timeline.svg"), svg).unwrap();
    let nothing = judge(&case, &["availability"], &CheckOptions::default()).unwrap().remove(0);
    assert!(timeline_svg(&case, &nothing).is_none(), "a verdict that cites no operation has no diagram");
}
