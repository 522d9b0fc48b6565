//! Compares `sequential` and `removals` with a search of all orders, on small random histories.

use hearsay_checkers::{Judgement, has_nothing_to_judge};

use super::script::{imported, verdict};
use crate::soak;
use crate::support::database::draw;

/// An operation on a register. For a set, the register says whether the only element is present.
#[derive(Clone, Copy)]
struct Step {
    process: usize,
    times: (usize, usize),
    expects: Option<usize>,
    stores: Option<usize>,
    is_ok: bool,
}

/// Whether all successful steps and some of the others can be executed in a permitted order.
fn has_order(steps: &[Step], value: usize, precedes: fn(&Step, &Step) -> bool) -> bool {
    let can_start = |(at, step): (usize, &Step)| {
        step.expects.is_none_or(|expected| expected == value)
            && !steps.iter().any(|other| other.is_ok && precedes(other, step))
            && has_order(&[&steps[..at], &steps[at + 1..]].concat(), step.stores.unwrap_or(value), precedes)
    };
    steps.iter().all(|step| !step.is_ok) || steps.iter().enumerate().any(can_start)
}

fn line(action: &str, step: &Step) -> String {
    format!("{action} p{} {}..{} {};", step.process, step.times.0, step.times.1, if step.is_ok { "" } else { "info" })
}

#[test]
fn sequential_matches_its_definition() {
    for mut seed in 0..soak::seeds(4000) {
        let mut draw = |below| draw(&mut seed, below);
        let mut steps = Vec::new();
        let mut script = String::new();
        for at in 0..3 + draw(6) {
            let from = draw(4);
            let to = 1 + draw(3);
            let old = ["null", "1", "2", "3"][from];
            let (action, expects, stores) = match if at == 1 { 0 } else { draw(4) } {
                0 => (format!("cas [{old},{to}]"), Some(from), Some(to)),
                1 => (format!("read ={old}"), Some(from), None),
                _ => (format!("write {to}"), None, Some(to)),
            };

            let step = Step { process: draw(3), times: (2 * at, 2 * at + 1), expects, stores, is_ok: draw(5) > 0 };
            script += &line(&action, &step);
            steps.push(step);
        }

        let is_valid =
            has_order(&steps, 0, |first, second| first.process == second.process && first.times < second.times);
        let verdict = verdict("sequential", &imported(&script));
        assert_eq!(verdict.judgement != Judgement::Violated, is_valid, "{script}");
        assert!(verdict.judgement != Judgement::Unknown || has_nothing_to_judge(&verdict), "{script}");
    }
}

/// A linearizable set never violates the model, and a read that no order explains always does.
#[test]
fn removals_lie_between_regular_and_linearizable() {
    for mut seed in 0..soak::seeds(4000) {
        let mut draw = |below| draw(&mut seed, below);
        let mut steps = Vec::new();
        let mut script = String::new();
        for process in 0..3 + draw(6) {
            let (action, expects, stores) = [
                ("add 1", None, Some(1)),
                ("remove 1", None, Some(0)),
                ("read =[1]", Some(1), None),
                ("read =[]", Some(0), None),
            ][draw(4)];
            let times = (2 * process, 2 * (process + draw(2) * draw(4)) + 1);

            let step = Step { process, times, expects, stores, is_ok: draw(6) > 0 };
            script += &line(action, &step);
            steps.push(step);
        }

        let is_linearizable = |steps: &[Step]| has_order(steps, 0, |first, second| first.times.1 < second.times.0);
        let (reads, changes): (Vec<Step>, Vec<Step>) = steps.iter().partition(|step| step.expects.is_some());
        if verdict("removals", &imported(&script)).judgement == Judgement::Violated {
            assert!(!is_linearizable(&steps), "{script}");
        } else {
            assert!(reads.iter().all(|read| is_linearizable(&[&changes[..], &[*read]].concat())), "{script}");
        }
    }
}
