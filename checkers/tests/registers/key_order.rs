//! Tests that a verdict depends neither on the order of the keys nor, unless it is `unknown`, on the budget.

use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::{Case, CheckOptions, Event, Judgement, REGISTER_MODELS, judge};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::stream::{history, steps, text};
use crate::soak;

fn judgements(events: &[Event], steps_max: u64) -> Vec<Judgement> {
    let recording = read_recording(text(events.to_vec()).as_slice(), &ImportOptions::default()).unwrap();
    let case = Case { recording: Some(recording), ..Case::default() };
    let mut options = CheckOptions::default();
    options.budget.steps_max = steps_max;
    let models: Vec<&str> = REGISTER_MODELS.iter().map(|model| model.name).collect();
    judge(&case, &models, &options).unwrap().iter().map(|verdict| verdict.judgement).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: soak::cases(1_000), rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn keys_can_have_any_order(
        steps in steps(80),
        stale in proptest::collection::vec(1..20_usize, 0..3),
        names in Just(vec!["a", "b", "c"]).prop_shuffle(),
        steps_max in 1..60_u64,
    ) {
        // One key repeats its values, so that the keys need different algorithms.
        let mut events = history(&steps, &stale, 1);
        for event in events.iter_mut().filter(|event| event.key == "y") {
            event.value = event.value.map(|value| 1 + value % 3);
        }
        let mut renamed = events.clone();
        for event in &mut renamed {
            event.key = names[usize::from(event.key.as_bytes()[0] - b'x')].to_owned();
        }

        let expected = judgements(&events, u64::MAX);
        prop_assert_eq!(&judgements(&renamed, u64::MAX), &expected);
        for (limited, expected) in judgements(&renamed, steps_max).into_iter().zip(expected) {
            prop_assert!(limited == expected || limited == Judgement::Unknown, "{limited} instead of {expected}");
        }
    }
}
