//! The store's own record, on which the scorecard relies.

use hearsay_engine::exit::Outcome;
use hearsay_simulated_subject::{Case, Coordination, Design, DesignError, RunError};

use crate::cases::{Expect, LIGHT_LOAD, plan, run};

#[test]
fn the_loss_of_the_last_copy_is_an_effect_even_without_a_bug() {
    let scenario = |last_step: &str| {
        format!(
            "steps:\n  - partition: n1\n  - write: {{key: x, via: n1}}\n  - {last_step}\n  - heal\n\
             expect: {{convergence: holds}}"
        )
    };
    let lost = run(&Case::default(), &scenario("wipe: n1"));
    assert!(lost.effect.unwrap().starts_with("a fault destroyed the last copy of an acknowledged write at 0."));
    assert_eq!(run(&Case::default(), &scenario("crash: n1")).expect(Outcome::AsExpected).effect, None);
}

#[test]
fn a_design_that_cannot_keep_its_promises_is_refused() {
    let plan = plan(&Case::default(), &format!("{LIGHT_LOAD}\nphases: {{warmup: 1s}}"));
    for (design, expected) in [
        (Design { write_copies: 0, ..Design::default() }, DesignError::Counts),
        (Design { replicas: 4, ..Design::default() }, DesignError::Counts),
        (Design { coordination: Coordination::Leader, ..Design::default() }, DesignError::Minority),
    ] {
        let result = Case { design, ..Case::default() }.run(&plan);
        assert!(matches!(result, Err(RunError::Design(error)) if error == expected), "{result:?}");
    }
}
