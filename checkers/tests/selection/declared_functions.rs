//! The functions that the models declare.
//!
//! These are not unit tests, because a unit test that uses the registry compiles every model again.

use hearsay_checkers::{checkers, declares_its_functions, find, have_same_functions};

#[test]
fn models_of_one_workload_have_the_same_functions() {
    let groups = [["queue", "total-queue"], ["linearizable", "regular"], ["set", "set-full"]];
    for (first, second) in groups.iter().flat_map(|first| groups.iter().map(move |second| (first, second))) {
        let [a, b] = [first[0], second[1]].map(|name| find(name).unwrap());
        assert_eq!(have_same_functions(a, b), first == second, "{} and {}", a.name, b.name);
        assert_eq!(have_same_functions(b, a), first == second, "{} and {}", b.name, a.name);
    }
}

#[test]
fn every_model_declares_its_functions() {
    for checker in checkers() {
        assert!(declares_its_functions(checker), "{}", checker.name);
    }
}
